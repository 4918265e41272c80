//! The system's own paths in a policy: what decides about users, policies and the cluster.

use super::SIGNED_TOKENS;
use super::acl_paths::Lines;
use super::patterns::{below, decided};
use crate::vault::settings_store::HOME;
use node_domain::policy::vault_settings::{ORPHANS, ORPHANS_APART, OWN_TOKENS};
use proto::v1;
use std::collections::BTreeSet;

/// A part of the system that a policy allows as a whole or not at all: Holdfast divides the rights in it differently than Vault.
struct Area {
    start: &'static str,
    needs_sudo: bool,
    capabilities: &'static str,
    /// The names in the system that its rules are about.
    names: &'static [&'static str],
    /// Paths in the environment `vault` that belong to it, with capabilities. The same environment holds the secrets of mounts.
    kept: &'static [(&'static str, &'static str)],
}

pub(super) const WHOLE: &str = "read,create,update,list,metadata,delete,destroy";

static AREAS: [Area; 4] = [
    Area {
        start: "sys/policies/acl/",
        needs_sudo: false,
        capabilities: "policies",
        names: &["*"],
        kept: &[("policies/*", WHOLE)],
    },
    Area {
        start: "identity/",
        needs_sudo: false,
        capabilities: "identities",
        names: &["entity/*", "group/*"],
        kept: &[("oidc/*", WHOLE), ("transit/keys/identity/*", "create,read,update,list,destroy")],
    },
    Area {
        start: "auth/",
        needs_sudo: true,
        capabilities: "tokens,identities",
        names: &["*"],
        kept: &[
            ("logins/*", WHOLE),
            ("approles/*", WHOLE),
            ("users/*", WHOLE),
            ("role-ids/*", WHOLE),
            ("token-roles/*", WHOLE),
            ("logins-elsewhere/*", WHOLE),
            ("roles-elsewhere/*", WHOLE),
            // Whoever names the password of a directory is not shown it.
            ("~directories/*", "create,update,list,metadata,delete,destroy"),
        ],
    },
    Area {
        start: "sys/",
        needs_sudo: true,
        capabilities: "policies,environments,cluster,keys,audit",
        names: &["*"],
        kept: &[
            ("mounts/*", WHOLE),
            ("logins/*", WHOLE),
            ("policies/*", WHOLE),
            ("config/*", WHOLE),
            ("audits/*", WHOLE),
            ("quotas/*", WHOLE),
            // Whoever removes a mount deletes its secrets, but may not read them.
            ("kv/*", "list,metadata,delete,destroy"),
            ("transit/keys/*", "list,destroy"),
            ("ssh/*", "list,delete,destroy"),
            ("pki/+/all", "destroy"),
        ],
    },
];

impl Area {
    fn is_full(&self, words: &BTreeSet<String>) -> bool {
        EVERYTHING.iter().all(|word| words.contains(*word)) && (!self.needs_sudo || words.contains("sudo"))
    }
}

/// Paths that every token may use, whatever its policies say, and one that has rules of its own.
const FREE: [&str; 22] = [
    SIGNED_TOKENS,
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

fn is_free(pattern: &str) -> bool {
    FREE.iter().any(|free| pattern == *free || (free.ends_with('/') && pattern.starts_with(free)))
}

/// Warnings about paths of the system at which the policy has no effect.
pub(super) fn without_effect(lines: &Lines, is_of_cluster: bool) -> Vec<String> {
    // People write patterns such as `*` for secrets, and need no warning about the system.
    let is_of_system = |pattern: &str| ["sys/", "auth/", "identity/"].iter().any(|start| pattern.starts_with(start));
    let gives_in_cluster = |pattern: &str, words: &BTreeSet<String>| {
        let area = AREAS.iter().find(|area| below(pattern, area.start).is_some());
        pattern == POLICIES || below(pattern, SIGNED_TOKENS).is_some() || area.is_none_or(|area| area.is_full(words))
    };
    let gives = |pattern: &str, words: &BTreeSet<String>| {
        words.is_empty()
            || ["auth/token/create", "auth/token/create-orphan"].contains(&pattern)
            || (is_of_cluster && gives_in_cluster(pattern, words))
    };
    let remedy = if is_of_cluster {
        "allow create, read, update, delete and list on \"sys/policies/acl/*\" or \"identity/*\", or these and sudo on \
         \"auth/*\" or \"sys/*\""
    } else {
        "its system permissions apply to the whole cluster: write such a policy without a namespace"
    };
    let lost = |(pattern, words): (&String, &BTreeSet<String>)| {
        if words.contains("deny") {
            return Some(format!(
                "path {pattern:?} does not deny what another policy grants: use a native Holdfast deny rule for that"
            ));
        }
        (!gives(pattern, words)).then(|| format!("path {pattern:?} grants nothing: {remedy}"))
    };
    lines.iter().filter(|(pattern, _)| is_of_system(pattern) && !is_free(pattern)).filter_map(lost).collect()
}

/// Where the names of all policies are.
const POLICIES: &str = "sys/policies/acl";

const EVERYTHING: [&str; 5] = ["create", "read", "update", "delete", "list"];

pub(super) fn allows_everything(lines: &Lines) -> bool {
    lines.len() == 1 && lines.get("*").is_some_and(|words| AREAS.iter().all(|area| area.is_full(words)))
}

pub(super) fn of_system(lines: &Lines) -> Result<Vec<v1::Rule>, String> {
    let is_given = |area: &&Area| decided(lines, area.start, "*").is_some_and(|(_, words)| area.is_full(words));
    let given: Vec<&Area> = AREAS.iter().filter(is_given).collect();
    for (pattern, words) in lines {
        let is_within = |area: &&Area| below(pattern, area.start).is_some();
        // A pattern matters only within a part that the policy allows as a whole. There it is an exception, which Holdfast cannot
        // express.
        if is_free(pattern) || !given.iter().any(is_within) {
            continue;
        }
        let is_whole = |area: &Area| area.is_full(words) && given.iter().any(|one| one.start == area.start);
        if AREAS.iter().find(is_within).is_some_and(|area| !is_whole(area)) {
            return Err(format!(
                "path {pattern:?}: this exception is not supported by Holdfast: take it out, or do not allow the whole of \
                 \"identity/*\", \"auth/*\" or \"sys/*\""
            ));
        }
    }
    let mut rules = Vec::new();
    rules.extend(of_tokens(lines));
    // Vault takes the path of a list with the slash at its end and without it.
    let of_names = ["acl", "acl/"].map(|names| decided(lines, "sys/policies/", names));
    let says = |word: &str| of_names.iter().flatten().any(|(_, words)| words.contains(word));
    if says("list") && !says("deny") {
        rules.push(system_rule(HOME, "policies/*", "list"));
    }
    for area in given {
        rules.extend(area.names.iter().map(|name| system_rule("*", name, area.capabilities)));
        rules.extend(area.kept.iter().map(|(path, capabilities)| system_rule(HOME, path, capabilities)));
    }
    Ok(rules)
}

/// Which tokens somebody may make by paths of Vault.
pub(super) fn of_tokens(lines: &Lines) -> Vec<v1::Rule> {
    let has = |path: &str, word: &str| decided(lines, "auth/token/", path).is_some_and(|(_, words)| words.contains(word));
    let (makes, makes_orphans) = (has("create", "update"), has("create-orphan", "update"));
    let own = (makes || makes_orphans).then(|| system_rule(HOME, OWN_TOKENS, "tokens"));
    // With `sudo`, the first path makes them as well.
    let orphans = if makes && has("create", "sudo") { Some(ORPHANS) } else { makes_orphans.then_some(ORPHANS_APART) };
    own.into_iter().chain(orphans.map(|path| system_rule(HOME, path, "identities"))).collect()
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
