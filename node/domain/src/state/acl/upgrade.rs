//! Policies that earlier releases translated into native rules, and what changes when their text is evaluated instead.
//!
//! The comparison evaluates both states on a sample path for each rule and each overlap of two rules, for every set of policies
//! in use.

use super::evaluation::AclDecision;
use super::routes::Route;
use crate::ids::{EnvironmentName, PolicyName};
use crate::limits;
use crate::policy::acl::{AclCapability, AclPolicy, AclRequest, AclRule, Scope, pattern};
use crate::policy::vault_settings::{
    ADMINISTRATORS, CONNECTIONS, ORPHAN_ENDPOINT, ORPHANS, OWN_TOKENS, POLICY_TEXTS, STATIC_ROLES, VAULT_ENV,
};
use crate::policy::{AccessContext, Capability, PathPattern, Policy, PolicyView};
use crate::state::State;
use crate::token::{Token, synthetic_token};
use std::collections::{BTreeMap, BTreeSet};

/// Representative system paths, for patterns such as `*` that reach them.
const SYSTEM_PATHS: [&str; 7] = [
    "auth/+/role/+",
    "auth/token/create",
    "auth/token/revoke",
    "identity/entity/name/+",
    "sys/auth/+",
    "sys/mounts/+",
    "sys/policies/acl/+",
];

/// System paths that earlier releases allowed to every token.
const OPEN_TO_ALL: [&str; 12] = [
    "auth/token/lookup-self",
    "auth/token/renew-self",
    "auth/token/revoke-self",
    "sys/auth",
    "sys/capabilities-self",
    "sys/health",
    "sys/internal/*",
    "sys/mounts",
    "sys/namespaces",
    "sys/seal-status",
    "sys/tools/*",
    "sys/wrapping/*",
];

/// A policy that was written through the Vault API and is still enforced as its translation.
#[derive(Clone, Debug)]
pub struct TranslatedPolicy<'a> {
    /// The translation.
    pub policy: &'a Policy,
    /// The namespace in which it was written.
    pub namespace: Option<EnvironmentName>,
    /// The secret in the environment `vault` that contains its text.
    pub text_path: String,
}

/// A permission that holders of some policies gain or lose.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    /// One policy, or several if only their combination changes.
    pub policies: Vec<PolicyName>,
    /// Whether it is gained.
    pub is_gain: bool,
    /// Whether it concerns only gRPC and REST. Then the path and the capabilities are native ones.
    pub is_native: bool,
    /// A pattern.
    pub path: String,
    /// The names of the capabilities.
    pub capabilities: BTreeSet<&'static str>,
}

/// Gain or loss, native or not, the pattern, and one capability.
type Change = (bool, bool, String, &'static str);

impl State {
    /// The policies that are still enforced as translations, until their upgrade is confirmed or they are rewritten. Ordered by
    /// name.
    pub fn translated_policies(&self) -> impl Iterator<Item = TranslatedPolicy<'_>> {
        self.policies().filter_map(PolicyView::native).filter(|policy| self.is_translated(policy)).map(|policy| {
            let text_path = format!("{POLICY_TEXTS}{}", policy.name);
            let entry = self.environments.get(VAULT_ENV).and_then(|env| env.secrets.get(text_path.as_str()));
            let namespace = entry.and_then(|entry| EnvironmentName::parse(entry.about.custom.get("namespace")?).ok());
            TranslatedPolicy { policy, namespace, text_path }
        })
    }

    /// Whether the policy is the translation of a stored text, and was not changed by other means since.
    pub(crate) fn is_translated(&self, policy: &Policy) -> bool {
        let entry =
            self.environments.get(VAULT_ENV).and_then(|env| env.secrets.get(format!("{POLICY_TEXTS}{}", policy.name).as_str()));
        entry.is_some_and(|entry| {
            let field = |name: &str| entry.about.custom.get(name);
            entry.live().is_some_and(|text| text.created > policy.updated)
                && field("version") == Some(&policy.version.to_string())
                && field("updated").is_none_or(|time| *time == policy.updated.as_ms().to_string())
        })
    }

    /// Returns what changes if these policies are evaluated as Vault does, and whether the list is complete.
    #[must_use]
    pub fn upgrade_differences(&self, upgraded: &[AclPolicy]) -> (Vec<Difference>, bool) {
        if upgraded.is_empty() {
            return (Vec::new(), true);
        }
        let after = self.with_acl_policies(upgraded);
        let alone: BTreeMap<&PolicyName, BTreeSet<Change>> =
            upgraded.iter().map(|policy| (&policy.name, self.changes(&after, std::slice::from_ref(&policy.name)))).collect();
        let mut differences: Vec<Difference> =
            alone.iter().flat_map(|(name, changes)| group_changes(std::slice::from_ref(*name), changes)).collect();
        let sets = self.held_sets(|name| alone.contains_key(name));
        for set in sets.iter().take(limits::UPGRADE_SETS_MAX) {
            let mut changes = self.changes(&after, set);
            changes.retain(|change| set.iter().filter_map(|name| alone.get(name)).all(|known| !known.contains(change)));
            differences.extend(group_changes(set, &changes));
        }
        let is_complete = sets.len() <= limits::UPGRADE_SETS_MAX && differences.len() <= limits::UPGRADE_DIFFERENCES_MAX;
        differences.truncate(limits::UPGRADE_DIFFERENCES_MAX);
        (differences, is_complete)
    }

    /// The combinations of several policies that tokens and logins hold, and that include an upgraded policy.
    fn held_sets(&self, is_upgraded: impl Fn(&PolicyName) -> bool) -> BTreeSet<Vec<PolicyName>> {
        let identity = &self.identity;
        let logins = identity.users().map(|user| &user.grants).chain(identity.machines().map(|machine| &machine.grants));
        let logins =
            logins.chain(identity.issuers().map(|issuer| &issuer.grants)).chain(identity.cert_roles().map(|role| &role.grants));
        let login_sets = logins.map(|grants| (grants.policies.clone(), &grants.roles));
        let token_sets =
            self.tokens().map(|token| ([token.policies.clone(), self.policies_by_entity(token)].concat(), &token.roles));
        let sets = login_sets.chain(token_sets).map(|(policies, roles)| {
            let names: BTreeSet<_> = self.policies_of(&policies, roles).map(|policy| policy.name().clone()).collect();
            Vec::from_iter(names)
        });
        sets.filter(|set| set.len() > 1 && set.iter().any(&is_upgraded)).collect()
    }

    fn changes(&self, after: &State, policies: &[PolicyName]) -> BTreeSet<Change> {
        let Ok(token) = synthetic_token(policies.to_vec(), Vec::new(), self.stamp) else { return BTreeSet::new() };
        let mut changes = BTreeSet::new();
        let mut compared = Vec::new();
        let access = AccessContext::at(&token, self.stamp);
        let patterns: Vec<String> = after.rules_with_prefix(policies).map(|(prefix, rule)| prefix + &rule.pattern).collect();
        for rule in self.policies_of(policies, &[]).flat_map(PolicyView::native_rules) {
            let glob = rule.path.to_string();
            let environment = rule.environment.as_ref();
            let subject = pattern::sample(&glob);
            if environment.is_some_and(|env| is_internal(env, &subject)) {
                continue;
            }
            for (capability, word) in Capability::ALL.into_iter().filter(|(capability, _)| rule.capabilities.has(*capability)) {
                let requests = self.former_requests(capability, environment, &subject);
                let whole = self.changes_at(after, &access, capability, word, environment, &glob);
                let is_new = |part: &Change| !whole.iter().any(|known| (known.0, known.1, known.3) == (part.0, part.1, part.3));
                for part in overlapping_parts(&glob, &requests, &patterns) {
                    changes
                        .extend(self.changes_at(after, &access, capability, word, environment, &part).into_iter().filter(is_new));
                }
                changes.extend(whole);
                compared.extend(requests);
            }
        }
        changes.extend(self.changes_of_patterns(after, &access, &compared));
        changes
    }

    /// What changes for one capability on a native pattern.
    fn changes_at(
        &self,
        after: &State,
        access: &AccessContext<'_>,
        capability: Capability,
        word: &'static str,
        environment: Option<&EnvironmentName>,
        glob: &str,
    ) -> Vec<Change> {
        let subject = pattern::sample(glob);
        let [was_allowed, is_allowed] =
            [self, after].map(|state| state.evaluate(access, capability, environment, &subject).is_allowed());
        let mut changes = Vec::new();
        let mut is_reported = false;
        for request in self.former_requests(capability, environment, &subject) {
            let vault_allows = after.vault_api_allows(access.token, &request).unwrap_or(is_allowed);
            if vault_allows != was_allowed {
                changes.push((vault_allows, false, restore_wildcards(request.path(), glob), request.operation.word()));
                is_reported |= vault_allows == is_allowed;
            }
        }
        if was_allowed != is_allowed && !is_reported {
            changes.push((is_allowed, true, format!("{}:{glob}", environment.map_or("*", EnvironmentName::as_str)), word));
        }
        changes
    }

    /// The rules of the Vault policies with these names, each with the prefix of its namespace.
    fn rules_with_prefix<'a>(&'a self, names: &'a [PolicyName]) -> impl Iterator<Item = (String, &'a AclRule)> {
        names.iter().filter_map(|name| self.areas.acl.get(name.as_str())).flat_map(|policy| {
            let prefix = policy.namespace.as_ref().map(|name| self.namespace_prefix(name.as_str())).unwrap_or_default();
            policy.rules.iter().map(move |rule| (prefix.clone(), rule))
        })
    }

    /// Changes on system paths, and on paths for which the translation has no rule. `compared` has the Vault requests that
    /// correspond to the translation's rules.
    fn changes_of_patterns(&self, after: &State, access: &AccessContext<'_>, compared: &[AclRequest]) -> Vec<Change> {
        let mut changes = Vec::new();
        for (prefix, rule) in after.rules_with_prefix(&access.token.policies) {
            let is_system = ["auth/", "identity/", "sys/"].iter().any(|start| rule.pattern.starts_with(start));
            let reached =
                SYSTEM_PATHS.into_iter().filter(|path| !is_system && pattern::matches(&rule.pattern, &pattern::sample(path)));
            for relative in reached.chain(is_system.then_some(rule.pattern.as_str())) {
                let glob = format!("{prefix}{relative}");
                let sample = pattern::sample(relative);
                let was_allowed = self.allowed_system_path(access, &sample);
                for operation in [
                    AclCapability::Create,
                    AclCapability::Delete,
                    AclCapability::List,
                    AclCapability::Read,
                    AclCapability::Update,
                ] {
                    let request = AclRequest::new(operation, &format!("{prefix}{sample}"), Scope::Other);
                    let is_allowed = after.vault_api_allows(access.token, &request).unwrap_or(was_allowed);
                    // Where one path was allowed, it had only the operation that the rule names.
                    let is_lost =
                        was_allowed && !is_allowed && (rule.capabilities.is_deny() || self.allowed_system_area(access, &sample));
                    if is_lost || (is_allowed && !was_allowed && rule.capabilities.has(operation)) {
                        changes.push((is_allowed, false, glob.clone(), operation.word()));
                    }
                }
            }
            let whole = format!("{prefix}{}", rule.pattern);
            for operation in rule.capabilities.iter().filter(|_| !is_system && rule.capabilities.allows_something()) {
                if !was_granted(&whole, operation, compared) {
                    changes.push((true, false, whole.clone(), operation.word()));
                }
            }
        }
        changes
    }

    /// The requests to the Vault API that a capability of the translation allowed.
    fn former_requests(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> Vec<AclRequest> {
        let routes = environment.map(|env| self.former_routes(capability, env, subject)).unwrap_or_default();
        let request = |route: Route| AclRequest { paths: route.paths, ..AclRequest::new(route.operation, "", Scope::Other) };
        routes.into_iter().map(request).collect()
    }

    fn former_routes(&self, capability: Capability, environment: &EnvironmentName, subject: &str) -> Vec<Route> {
        use AclCapability::{Create, Delete, Read, Update};
        let mut routes = self.routes(capability, environment, subject);
        let Some(found) = self.mounted_secret(environment, subject) else { return routes };
        let more: &[(&str, AclCapability)] = match capability {
            Capability::List => &[("metadata", Read)],
            Capability::Metadata => &[("metadata", Create)],
            Capability::Delete => &[("delete", Update), ("undelete", Update)],
            Capability::Destroy => &[("metadata", Delete)],
            _ => &[],
        };
        if capability == Capability::List {
            routes.push(found.folder());
        }
        routes.extend(more.iter().filter(|_| found.is_versioned).map(|(part, operation)| found.secret(part, *operation)));
        routes
    }

    /// `None` if the token's native policies decide.
    fn vault_api_allows(&self, token: &Token, request: &AclRequest) -> Option<bool> {
        match self.acl(token, request)?.evaluate(request) {
            AclDecision::NativeRules => None,
            decision => Some(!matches!(decision, AclDecision::Refused(_))),
        }
    }

    /// Whether the translated rules allowed requests to a system path.
    fn allowed_system_path(&self, access: &AccessContext<'_>, path: &str) -> bool {
        let allows = |capability: Capability, subject: &str| {
            EnvironmentName::parse(VAULT_ENV).is_ok_and(|env| self.evaluate(access, capability, Some(&env), subject).is_allowed())
        };
        let is_granted = match path.trim_end_matches('/') {
            "auth/token/create" => allows(Capability::Tokens, OWN_TOKENS),
            "auth/token/create-orphan" => [ORPHANS, ORPHAN_ENDPOINT].iter().any(|path| allows(Capability::Identities, path)),
            "sys/policies/acl" => allows(Capability::List, &format!("{POLICY_TEXTS}any")),
            path => match path.strip_prefix("identity/oidc/token/") {
                Some(role) => allows(Capability::Read, &format!("oidc/roles/{role}")),
                None => OPEN_TO_ALL.iter().any(|open| pattern::matches(open, path)),
            },
        };
        is_granted || self.allowed_system_area(access, path)
    }

    /// Whether the translated rules allowed the whole API area (such as `auth/` or `identity/`) that contains a system path.
    fn allowed_system_area(&self, access: &AccessContext<'_>, path: &str) -> bool {
        let (capability, subject) = match path.split('/').next() {
            Some("auth") => (Capability::Identities, "any"),
            Some("identity") => (Capability::Identities, "entity/any"),
            _ if path.starts_with("sys/polic") => (Capability::Policies, "any"),
            _ => (Capability::Cluster, "any"),
        };
        self.evaluate(access, capability, None, subject).is_allowed()
    }
}

/// The parts of a native pattern that overlap one of these Vault patterns. `requests` are for its sample path.
fn overlapping_parts(glob: &str, requests: &[AclRequest], patterns: &[String]) -> BTreeSet<String> {
    let mut parts = BTreeSet::new();
    for spelling in requests.iter().flat_map(|request| &request.paths) {
        // Both spellings end with the name in the mount. Native patterns are ASCII, so the cut is between characters.
        let whole = restore_wildcards(&spelling.path, glob);
        let suffix_len = glob.bytes().rev().zip(whole.bytes().rev()).take_while(|(left, right)| left == right).count();
        let Some((folder, mount)) = glob.get(..glob.len() - suffix_len).zip(whole.get(..whole.len() - suffix_len)) else {
            continue;
        };
        let overlaps = patterns.iter().filter_map(|other| pattern::overlap(&whole, other));
        parts.extend(overlaps.filter_map(|both| Some(format!("{folder}{}", both.strip_prefix(mount)?))));
    }
    parts.retain(|part| part != glob && PathPattern::parse(part).is_ok());
    parts
}

/// Whether a translated rule corresponded to this operation on a path that the pattern matches.
fn was_granted(pattern: &str, operation: AclCapability, compared: &[AclRequest]) -> bool {
    let counterpart = match operation {
        AclCapability::Patch => AclCapability::Update,
        AclCapability::Scan => AclCapability::List,
        operation => operation,
    };
    let is_matched = |request: &AclRequest| {
        request.paths.iter().any(|spelling| {
            pattern::matches(pattern, &spelling.path) || pattern::matches(pattern, spelling.path.trim_end_matches('/'))
        })
    };
    // `sudo` means nothing in a mount, and neither does `list` on values.
    let is_meaningless = operation == AclCapability::Sudo || (operation.is_listing() && pattern.contains("/data/"));
    is_meaningless || compared.iter().any(|request| request.operation == counterpart && is_matched(request))
}

/// Whether a path is one at which the Vault API stores its own settings. No client asks for these.
fn is_internal(environment: &EnvironmentName, subject: &str) -> bool {
    let mount_folders = ["kv/", "transit/", "ssh/", "pki/", "creds/", STATIC_ROLES, ADMINISTRATORS, CONNECTIONS];
    environment.as_str() == VAULT_ENV && !mount_folders.iter().any(|folder| subject.starts_with(folder))
}

/// A sample path with the wildcards of the pattern that it was made from.
fn restore_wildcards(path: &str, pattern: &str) -> String {
    let any = pattern::sample("*");
    let path =
        path.strip_suffix(&any).filter(|_| pattern.ends_with('*')).map_or_else(|| path.to_owned(), |stem| format!("{stem}*"));
    path.replace(&any, "+")
}

fn group_changes(policies: &[PolicyName], changes: &BTreeSet<Change>) -> Vec<Difference> {
    let mut groups: BTreeMap<(bool, bool, &str), BTreeSet<&'static str>> = BTreeMap::new();
    for (is_gain, is_native, path, word) in changes {
        groups.entry((*is_gain, *is_native, path)).or_default().insert(word);
    }
    let difference = |((is_gain, is_native, path), capabilities): ((bool, bool, &str), _)| Difference {
        policies: policies.to_vec(),
        is_gain,
        is_native,
        path: path.to_owned(),
        capabilities,
    };
    groups.into_iter().map(difference).collect()
}
