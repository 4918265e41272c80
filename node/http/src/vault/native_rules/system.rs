//! Translates the `sys/`, `auth/` and `identity/` paths of a policy.

use super::IDENTITY_TOKENS;
use super::acl_paths::AclPaths;
use super::patterns::{best_match, relative_to};
use crate::vault::settings_store::VAULT_ENV;
use node_domain::policy::vault_settings::{ORPHAN_ENDPOINT, ORPHANS, OWN_TOKENS};
use proto::v1;
use std::collections::BTreeSet;

/// A group of system paths that a policy must allow entirely or not at all, because Holdfast divides its permissions differently
/// from Vault.
struct SystemPathGroup {
    prefix: &'static str,
    needs_sudo: bool,
    capabilities: &'static str,
    /// The paths of its native system rules.
    names: &'static [&'static str],
    /// Where its settings are stored in the environment `vault`, with the capabilities granted there. That environment also holds
    /// the secrets of mounts.
    storage: &'static [(&'static str, &'static str)],
}

pub(super) const FULL_ACCESS: &str = "read,create,update,list,metadata,delete,destroy";

static PATH_GROUPS: [SystemPathGroup; 4] = [
    SystemPathGroup {
        prefix: "sys/policies/acl/",
        needs_sudo: false,
        capabilities: "policies",
        names: &["*"],
        storage: &[("policies/*", FULL_ACCESS)],
    },
    SystemPathGroup {
        prefix: "identity/",
        needs_sudo: false,
        capabilities: "identities",
        names: &["entity/*", "group/*"],
        storage: &[("oidc/*", FULL_ACCESS), ("transit/keys/identity/*", "create,read,update,list,destroy")],
    },
    SystemPathGroup {
        prefix: "auth/",
        needs_sudo: true,
        capabilities: "tokens,identities",
        names: &["*"],
        storage: &[
            ("logins/*", FULL_ACCESS),
            ("approles/*", FULL_ACCESS),
            ("users/*", FULL_ACCESS),
            ("role-ids/*", FULL_ACCESS),
            ("token-roles/*", FULL_ACCESS),
            ("logins-elsewhere/*", FULL_ACCESS),
            ("roles-elsewhere/*", FULL_ACCESS),
            // LDAP bind passwords are write-only.
            ("~directories/*", "create,update,list,metadata,delete,destroy"),
        ],
    },
    SystemPathGroup {
        prefix: "sys/",
        needs_sudo: true,
        capabilities: "policies,environments,cluster,keys,audit",
        names: &["*"],
        storage: &[
            ("mounts/*", FULL_ACCESS),
            ("logins/*", FULL_ACCESS),
            ("policies/*", FULL_ACCESS),
            ("config/*", FULL_ACCESS),
            ("audits/*", FULL_ACCESS),
            ("quotas/*", FULL_ACCESS),
            // Disabling a mount deletes its secrets, but must not allow reading them.
            ("kv/*", "list,metadata,delete,destroy"),
            ("transit/keys/*", "list,destroy"),
            ("ssh/*", "list,delete,destroy"),
            ("pki/+/all", "destroy"),
        ],
    },
];

impl SystemPathGroup {
    fn is_fully_granted(&self, caps: &BTreeSet<String>) -> bool {
        CRUD_AND_LIST.iter().all(|cap| caps.contains(*cap)) && (!self.needs_sudo || caps.contains("sudo"))
    }
}

/// Paths that every token may use regardless of its policies, and the identity token path, which is translated separately.
const EXEMPT: [&str; 22] = [
    IDENTITY_TOKENS,
    "auth/token/lookup-self",
    "auth/token/renew-self",
    "auth/token/revoke-self",
    "cubbyhole/",
    "sys/auth",
    "sys/capabilities",
    "sys/capabilities-self",
    "sys/health",
    "sys/init",
    "sys/internal/",
    "sys/leader",
    "sys/leases/",
    "sys/mounts",
    "sys/namespaces",
    "sys/renew",
    "sys/seal-status",
    "sys/wrapping/",
    "sys/control-group/",
    "sys/tools/",
    "sys/license",
    "sys/host-info",
];

fn is_exempt(pattern: &str) -> bool {
    EXEMPT.iter().any(|exempt| pattern == *exempt || (exempt.ends_with('/') && pattern.starts_with(exempt)))
}

const CRUD_AND_LIST: [&str; 5] = ["create", "read", "update", "delete", "list"];

pub(super) fn allows_everything(policy: &AclPaths) -> bool {
    policy.len() == 1 && policy.get("*").is_some_and(|caps| PATH_GROUPS.iter().all(|group| group.is_fully_granted(caps)))
}

pub(super) fn system_rules(policy: &AclPaths) -> Result<Vec<v1::Rule>, String> {
    let is_granted =
        |group: &&SystemPathGroup| best_match(policy, group.prefix, "*").is_some_and(|(_, caps)| group.is_fully_granted(caps));
    let granted: Vec<&SystemPathGroup> = PATH_GROUPS.iter().filter(is_granted).collect();
    for (pattern, caps) in policy {
        let is_within = |group: &&SystemPathGroup| relative_to(pattern, group.prefix).is_some();
        // A pattern matters only within a part that the policy allows as a whole. There it is an exception, which Holdfast cannot
        // express.
        if is_exempt(pattern) || !granted.iter().any(is_within) {
            continue;
        }
        let is_whole =
            |group: &SystemPathGroup| group.is_fully_granted(caps) && granted.iter().any(|other| other.prefix == group.prefix);
        if PATH_GROUPS.iter().find(is_within).is_some_and(|group| !is_whole(group)) {
            return Err(format!(
                "path {pattern:?}: this exception is not supported by Holdfast: take it out, or do not allow the whole of \
                 \"identity/*\", \"auth/*\" or \"sys/*\""
            ));
        }
    }
    let mut rules = Vec::new();
    rules.extend(token_rules(policy));
    // Vault accepts a list path with or without a trailing slash.
    let list_matches = ["acl", "acl/"].map(|names| best_match(policy, "sys/policies/", names));
    let has = |cap: &str| list_matches.iter().flatten().any(|(_, caps)| caps.contains(cap));
    if has("list") && !has("deny") {
        rules.push(system_rule(VAULT_ENV, "policies/*", "list"));
    }
    for group in granted {
        rules.extend(group.names.iter().map(|name| system_rule("*", name, group.capabilities)));
        rules.extend(group.storage.iter().map(|(path, capabilities)| system_rule(VAULT_ENV, path, capabilities)));
    }
    Ok(rules)
}

/// Translates the paths that create tokens.
pub(super) fn token_rules(policy: &AclPaths) -> Vec<v1::Rule> {
    let has = |path: &str, cap: &str| best_match(policy, "auth/token/", path).is_some_and(|(_, caps)| caps.contains(cap));
    let creates = has("create", "update");
    let creates_orphans = has("create-orphan", "update");
    let own = (creates || creates_orphans).then(|| system_rule(VAULT_ENV, OWN_TOKENS, "tokens"));
    // With `sudo`, `auth/token/create` can also create orphans.
    let orphans = if creates && has("create", "sudo") { Some(ORPHANS) } else { creates_orphans.then_some(ORPHAN_ENDPOINT) };
    own.into_iter().chain(orphans.map(|path| system_rule(VAULT_ENV, path, "identities"))).collect()
}

pub(super) fn system_rule(environment: &str, path: &str, capabilities: &str) -> v1::Rule {
    v1::Rule {
        environment: environment.to_owned(),
        path: path.to_owned(),
        capabilities: capabilities.split(',').map(str::to_owned).collect(),
        deny: false,
        conditions: None,
    }
}
