//! Maps a Vault API request to the operation that the journal records for it.

use super::Vault;
use super::call::{Call, Verb};
use super::mounts::{DATABASE, PKI, SSH};
use super::settings_store::VAULT_ENV;
use node_domain::auth_type::AuthType;
use node_domain::operation::Operation::{self, *};
use node_domain::redaction::vault_path_or_placeholder;

/// The operations for reading, listing, writing and deleting.
type ByVerb = [Operation; 4];
/// Operations by the start of a path. The first match applies, and the last row matches everything.
type Table = &'static [(&'static str, ByVerb)];

const SECRETS: ByVerb = [SecretRead, SecretList, SecretPut, SecretDelete];

/// Settings are secrets of the environment `vault`, and reading them is recorded as such.
const fn setting(put: Operation, delete: Operation) -> ByVerb {
    [SecretRead, SecretList, put, delete]
}

const SYS_TABLE: Table = &[
    ("audit/", setting(AuditDevicePut, AuditDeviceDelete)),
    ("auth/", setting(AuthMethodPut, AuthMethodDelete)),
    ("capabilities", [PolicyTest; 4]),
    ("generate-root", [RootMint; 4]),
    ("key-status", [KeyStatus; 4]),
    ("leases/renew", [LeaseRenew; 4]),
    ("leases/revoke", [LeaseRevoke; 4]),
    ("leases", [LeaseList; 4]),
    ("mounts/auth/", setting(AuthMethodPut, AuthMethodDelete)),
    ("mounts/", setting(MountPut, MountDelete)),
    ("namespaces", [EnvironmentList, EnvironmentList, EnvironmentCreate, NamespaceDelete]),
    ("policies/password", setting(PasswordPolicyPut, PasswordPolicyDelete)),
    ("polic", [PolicyRead, PolicyList, PolicyPut, PolicyDelete]),
    ("quotas", setting(QuotaPut, QuotaDelete)),
    ("rekey", [SealRekey; 4]),
    ("remount", setting(MountPut, MountDelete)),
    ("renew", [LeaseRenew; 4]),
    ("revoke", [LeaseRevoke; 4]),
    ("rotate/root", [SealRekey; 4]),
    ("rotate", [KeyRotateRoot; 4]),
    ("seal", [SealSeal; 4]),
    ("step-down", [ClusterTransferLeader; 4]),
    ("storage/raft/remove-peer", [ClusterRemove; 4]),
    ("storage/raft/snapshot", [SnapshotSave, SnapshotList, SnapshotRestore, SnapshotPrune]),
    ("storage", [ClusterStatus; 4]),
    ("tools", [TransitHmac; 4]),
    ("wrapping/lookup", [WrapLookup; 4]),
    ("wrapping/unwrap", [Unwrap; 4]),
    ("wrapping", [Wrap; 4]),
    ("", SECRETS),
];

const TOKEN_TABLE: Table = &[
    ("create", [TokenCreate; 4]),
    ("lookup-self", [TokenLookupSelf; 4]),
    ("lookup", [TokenLookup; 4]),
    ("renew", [TokenRenew; 4]),
    ("revoke", [TokenRevoke; 4]),
    ("roles", setting(TokenRolePut, TokenRoleDelete)),
    ("", [TokenList; 4]),
];

const IDENTITY_TABLE: Table = &[
    ("group", [GroupRead, GroupRead, GroupPut, GroupDelete]),
    ("lookup/group", [GroupRead; 4]),
    ("lookup", [EntityRead; 4]),
    ("entity/merge", [EntityMerge; 4]),
    ("entity/batch-delete", [EntityDelete; 4]),
    ("oidc/introspect", SECRETS),
    ("oidc", setting(IdentityTokenPut, IdentityTokenDelete)),
    ("", [EntityRead, EntityRead, EntityPut, EntityDelete]),
];

const DATABASE_TABLE: Table = &[
    ("config", [ConnectionList, ConnectionList, ConnectionPut, ConnectionDelete]),
    ("creds", [CredsCreate; 4]),
    ("roles", [CredsRoleList, CredsRoleList, CredsRolePut, CredsRoleDelete]),
    ("rotate", [RotationNow; 4]),
    ("static-roles", [ScheduleList, ScheduleList, SchedulePut, ScheduleDelete]),
    ("", SECRETS),
];

const SSH_TABLE: Table = &[
    ("config", [SshAuthorityRead, SshAuthorityRead, SshAuthorityPut, SshAuthorityDelete]),
    ("creds", [SshPasswordCreate; 4]),
    ("issue", [SshSign; 4]),
    ("lookup", [SshRoleList; 4]),
    ("sign", [SshSign; 4]),
    ("", [SshRoleRead, SshRoleList, SshRolePut, SshRoleDelete]),
];

const PKI_TABLE: Table = &[
    ("intermediate/generate", [PkiCreate; 4]),
    ("issue/", [PkiIssue; 4]),
    ("revoke", [PkiRevoke; 4]),
    ("roles", [PkiRead, PkiList, PkiRolePut, PkiRoleDelete]),
    ("root/generate", [PkiCreate; 4]),
    ("root/sign", [PkiSignAny; 4]),
    ("sign", [PkiSign; 4]),
    ("tidy", [PkiTidy; 4]),
    ("", [PkiRead, PkiList, PkiConfigure, PkiDelete]),
];

const TRANSIT_TABLE: Table = &[
    ("backup", [TransitBackup; 4]),
    ("datakey", [TransitDataKey; 4]),
    ("decrypt", [TransitDecrypt; 4]),
    ("encrypt", [TransitEncrypt; 4]),
    ("export", [TransitExport; 4]),
    ("hmac", [TransitHmac; 4]),
    ("restore", [TransitRestore; 4]),
    ("rewrap", [TransitRewrap; 4]),
    ("sign", [TransitSign; 4]),
    ("verify", [TransitVerify; 4]),
    ("", [TransitRead, TransitList, TransitConfigure, TransitDelete]),
];

const KV_V2_TABLE: Table = &[
    ("config", setting(MountPut, MountPut)),
    ("delete/", [SecretDelete; 4]),
    ("destroy/", [SecretDestroy; 4]),
    ("metadata/", [SecretHistory, SecretList, SecretSetMetadata, SecretDestroy]),
    ("undelete/", [SecretUndelete; 4]),
    ("", SECRETS),
];

/// How an audit record describes a request.
pub(super) struct RequestSummary {
    pub(super) operation: Operation,
    pub(super) environment: String,
    /// The path of the request, unless a more exact subject is known.
    pub(super) subject: String,
    /// The verb and the path, for the record's reason field.
    pub(super) request: String,
}

impl RequestSummary {
    pub(super) fn new(vault: &Vault, call: &Call) -> RequestSummary {
        let (first, rest) = call.path.split_once('/').unwrap_or((&call.path, ""));
        let (operations, environment) = match (first, vault.mount_of(call, &call.path)) {
            ("sys", _) => (find(SYS_TABLE, rest), None),
            ("auth", _) => (auth_operations(vault, rest), None),
            ("cubbyhole", _) => ([CubbyholeRead, CubbyholeList, CubbyholeWrite, CubbyholeDelete], None),
            (_, Some((mount, rest))) => {
                let table = match mount.engine() {
                    None if mount.is_versioned => KV_V2_TABLE,
                    None => &[],
                    Some(DATABASE) => DATABASE_TABLE,
                    Some(SSH) => SSH_TABLE,
                    Some(PKI) => PKI_TABLE,
                    Some(_) => TRANSIT_TABLE,
                };
                (find(table, &rest), Some(mount.location.environment))
            }
            ("database", None) => (find(DATABASE_TABLE, rest), vault.environment_of(call)),
            ("identity", None) => (find(IDENTITY_TABLE, rest), None),
            _ => (SECRETS, None),
        };
        let (column, verb) = match call.verb {
            Verb::Read => (0, "read"),
            Verb::List => (1, "list"),
            Verb::Write => (2, "write"),
            Verb::Patch => (2, "patch"),
            Verb::Delete => (3, "delete"),
        };
        let environment = environment
            .unwrap_or_else(|| if SECRETS.contains(&operations[column]) { VAULT_ENV.to_owned() } else { String::new() });
        let subject = call.qualify(vault_path_or_placeholder(without_credential(&call.path)));
        RequestSummary { operation: operations[column], environment, request: format!("Vault API: {verb} {subject}"), subject }
    }
}

impl node_services::request::RequestScope for RequestSummary {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn quotable_subject(&self, _operation: Operation) -> String {
        node_domain::limits::truncate(vault_path_or_placeholder(&self.subject).to_owned(), node_domain::limits::PATH_BYTES_MAX)
    }
}

fn find(table: Table, path: &str) -> ByVerb {
    table.iter().find(|(prefix, _)| path.starts_with(prefix)).map_or(SECRETS, |(_, operations)| *operations)
}

fn auth_operations(vault: &Vault, rest: &str) -> ByVerb {
    let auth_mounts = vault.auth_mounts_above(rest);
    let mounts = auth_mounts
        .iter()
        .filter_map(|(path, entry)| Some((rest.strip_prefix(path.as_str())?.strip_prefix('/')?, entry.get("type")?)));
    match mounts.min_by_key(|(subpath, _)| subpath.len()).and_then(|(subpath, kind)| Some((AuthType::parse(kind).ok()?, subpath)))
    {
        Some((AuthType::Token, subpath)) => find(TOKEN_TABLE, subpath),
        Some((AuthType::AppRole, subpath)) if subpath.ends_with("/destroy") => [MachineRevokeSecretId; 4],
        Some((AuthType::AppRole, subpath)) if subpath.ends_with("/lookup") => [MachineSecretIds; 4],
        Some((AuthType::AppRole, subpath)) if subpath.ends_with("secret-id") => {
            [MachineSecretIds, MachineSecretIds, MachineSecretId, MachineRevokeSecretId]
        }
        Some((AuthType::AppRole, subpath)) if subpath.matches('/').count() > 1 => {
            [MachineList, MachineList, MachineGrant, MachineGrant]
        }
        Some((AuthType::AppRole, _)) => [MachineList, MachineList, MachineCreate, MachineDelete],
        Some((AuthType::Userpass, subpath)) if subpath.ends_with("/password") => [UserPassword; 4],
        Some((AuthType::Userpass, subpath)) if subpath.ends_with("/policies") => [UserGrant; 4],
        Some((AuthType::Userpass, _)) => [UserRead, UserList, UserCreate, UserDelete],
        Some((AuthType::Cert, _)) => [CertRoleList, CertRoleList, CertRolePut, CertRoleDelete],
        _ => [IssuerList, IssuerList, IssuerPut, IssuerDelete],
    }
}

/// Strips a token from the end of a path, where old clients put it: `auth/token/lookup/TOKEN`.
pub(super) fn without_credential(path: &str) -> &str {
    let takes_token = ["lookup", "renew", "revoke"]
        .iter()
        .any(|operation| path.strip_prefix("auth/token/").is_some_and(|rest| rest.starts_with(operation)));
    path.match_indices('/').nth(2).filter(|_| takes_token).map_or(path, |(end, _)| &path[..end])
}
