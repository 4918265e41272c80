//! The operation of the journal that a request to this API stands for.

use super::Vault;
use super::call::{Call, Verb};
use super::mounts::{DATABASE, PKI, SSH};
use super::settings_store::HOME;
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

const OF_SYSTEM: Table = &[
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

const OF_TOKENS: Table = &[
    ("create", [TokenCreate; 4]),
    ("lookup-self", [TokenLookupSelf; 4]),
    ("lookup", [TokenLookup; 4]),
    ("renew", [TokenRenew; 4]),
    ("revoke", [TokenRevoke; 4]),
    ("roles", setting(TokenRolePut, TokenRoleDelete)),
    ("", [TokenList; 4]),
];

const OF_IDENTITY: Table = &[
    ("group", [GroupRead, GroupRead, GroupPut, GroupDelete]),
    ("lookup/group", [GroupRead; 4]),
    ("lookup", [EntityRead; 4]),
    ("entity/merge", [EntityMerge; 4]),
    ("entity/batch-delete", [EntityDelete; 4]),
    ("oidc/introspect", SECRETS),
    ("oidc", setting(IdentityTokenPut, IdentityTokenDelete)),
    ("", [EntityRead, EntityRead, EntityPut, EntityDelete]),
];

const OF_DATABASE: Table = &[
    ("config", [ConnectionList, ConnectionList, ConnectionPut, ConnectionDelete]),
    ("creds", [CredsCreate; 4]),
    ("roles", [CredsRoleList, CredsRoleList, CredsRolePut, CredsRoleDelete]),
    ("rotate", [RotationNow; 4]),
    ("static-roles", [ScheduleList, ScheduleList, SchedulePut, ScheduleDelete]),
    ("", SECRETS),
];

const OF_SSH: Table = &[
    ("config", [SshAuthorityRead, SshAuthorityRead, SshAuthorityPut, SshAuthorityDelete]),
    ("creds", [SshPasswordCreate; 4]),
    ("issue", [SshSign; 4]),
    ("lookup", [SshRoleList; 4]),
    ("sign", [SshSign; 4]),
    ("", [SshRoleRead, SshRoleList, SshRolePut, SshRoleDelete]),
];

const OF_PKI: Table = &[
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

const OF_TRANSIT: Table = &[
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

const OF_VERSIONED: Table = &[
    ("config", setting(MountPut, MountPut)),
    ("delete/", [SecretDelete; 4]),
    ("destroy/", [SecretDestroy; 4]),
    ("metadata/", [SecretHistory, SecretList, SecretSetMetadata, SecretDestroy]),
    ("undelete/", [SecretUndelete; 4]),
    ("", SECRETS),
];

/// What a record says of a request.
pub(super) struct Asked {
    pub(super) operation: Operation,
    pub(super) environment: String,
    /// The path of the request, unless a more exact subject is known.
    pub(super) subject: String,
    /// The verb and the path, for the reason.
    pub(super) request: String,
}

impl Asked {
    pub(super) fn by(vault: &Vault, call: &Call) -> Asked {
        let (first, rest) = call.path.split_once('/').unwrap_or((&call.path, ""));
        let (operations, environment) = match (first, vault.mount_of(call, &call.path)) {
            ("sys", _) => (find(OF_SYSTEM, rest), None),
            ("auth", _) => (of_login(vault, rest), None),
            ("cubbyhole", _) => ([CubbyholeRead, CubbyholeList, CubbyholeWrite, CubbyholeDelete], None),
            (_, Some((mount, rest))) => {
                let table = match mount.engine() {
                    None if mount.is_versioned => OF_VERSIONED,
                    None => &[],
                    Some(DATABASE) => OF_DATABASE,
                    Some(SSH) => OF_SSH,
                    Some(PKI) => OF_PKI,
                    Some(_) => OF_TRANSIT,
                };
                (find(table, &rest), Some(mount.place.environment))
            }
            ("database", None) => (find(OF_DATABASE, rest), vault.environment_of(call)),
            ("identity", None) => (find(OF_IDENTITY, rest), None),
            _ => (SECRETS, None),
        };
        let (column, verb) = match call.verb {
            Verb::Read => (0, "read"),
            Verb::List => (1, "list"),
            Verb::Write => (2, "write"),
            Verb::Patch => (2, "patch"),
            Verb::Delete => (3, "delete"),
        };
        let environment =
            environment.unwrap_or_else(|| if SECRETS.contains(&operations[column]) { HOME.to_owned() } else { String::new() });
        let subject = call.whole(vault_path_or_placeholder(without_credential(&call.path)));
        Asked { operation: operations[column], environment, request: format!("Vault API: {verb} {subject}"), subject }
    }
}

impl node_services::request::Asked for Asked {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn quotable_subject(&self, _operation: Operation) -> String {
        node_domain::limits::cut(vault_path_or_placeholder(&self.subject).to_owned(), node_domain::limits::PATH_BYTES_MAX)
    }
}

fn find(table: Table, path: &str) -> ByVerb {
    table.iter().find(|(start, _)| path.starts_with(start)).map_or(SECRETS, |(_, operations)| *operations)
}

fn of_login(vault: &Vault, rest: &str) -> ByVerb {
    let logins = vault.logins_above(rest);
    let mounts = logins
        .iter()
        .filter_map(|(path, about)| Some((rest.strip_prefix(path.as_str())?.strip_prefix('/')?, about.get("type")?)));
    match mounts.min_by_key(|(below, _)| below.len()).map(|(below, kind)| (kind.as_str(), below)) {
        Some(("token", below)) => find(OF_TOKENS, below),
        Some(("approle", below)) if below.ends_with("/destroy") => [MachineRevokeSecretId; 4],
        Some(("approle", below)) if below.ends_with("/lookup") => [MachineSecretIds; 4],
        Some(("approle", below)) if below.ends_with("secret-id") => {
            [MachineSecretIds, MachineSecretIds, MachineSecretId, MachineRevokeSecretId]
        }
        Some(("approle", below)) if below.matches('/').count() > 1 => [MachineList, MachineList, MachineGrant, MachineGrant],
        Some(("approle", _)) => [MachineList, MachineList, MachineCreate, MachineDelete],
        Some(("userpass", below)) if below.ends_with("/password") => [UserPassword; 4],
        Some(("userpass", below)) if below.ends_with("/policies") => [UserGrant; 4],
        Some(("userpass", _)) => [UserRead, UserList, UserCreate, UserDelete],
        Some(("cert", _)) => [CertRoleList, CertRoleList, CertRolePut, CertRoleDelete],
        _ => [IssuerList, IssuerList, IssuerPut, IssuerDelete],
    }
}

/// Old clients put a token at the end of the path: `auth/token/lookup/TOKEN`.
pub(super) fn without_credential(path: &str) -> &str {
    let takes_token = ["lookup", "renew", "revoke"]
        .iter()
        .any(|work| path.strip_prefix("auth/token/").is_some_and(|rest| rest.starts_with(work)));
    path.match_indices('/').nth(2).filter(|_| takes_token).map_or(path, |(end, _)| &path[..end])
}
