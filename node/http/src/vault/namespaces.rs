//! Resolves namespaces. A namespace's mounts, auth methods, roles and policies are stored cluster-wide, under paths and names
//! prefixed with the namespace. Requests that name the namespace omit this prefix.

use super::call::{Call, Verb};
use super::mounts::MOUNT_KIND;
use super::paths::to_holdfast;
use super::reply::{Refusal, Reply};
use super::sys::policies::{is_written, resolve_policy};
use super::{Vault, auth};
use node_domain::folder::Folder;
use node_domain::policy::PolicyView;
use node_domain::policy::vault_settings::{FOLDER, UNMOUNTED};
use node_domain::state::namespaces::environment_name;
use serde_json::Value;

/// Fields that name policies.
const POLICY_FIELDS: [&str; 3] = ["identity_policies", "policies", "token_policies"];
/// Policies that are the same everywhere.
const CLUSTER_WIDE: [&str; 2] = ["default", "root"];

/// The kind of entries for namespaces, by the name of their environment. Not every namespace has one.
pub(super) const NAMESPACE_KIND: &str = "namespaces";
/// Setting of a namespace: it was deleted. If its environment remains, that is hidden from Vault clients.
pub(super) const DELETED: &str = "deleted";

impl Vault {
    /// Whether Vault clients can use this environment as a namespace.
    pub(super) fn has_namespace(&self, environment: &str) -> bool {
        self.has_environment(environment) && !self.is_deleted_namespace(environment)
    }

    pub(super) fn is_deleted_namespace(&self, environment: &str) -> bool {
        // The entry outlives `env delete`, and must not hide a native environment that reuses the name.
        self.entry(NAMESPACE_KIND, environment).is_some_and(|entry| entry.contains_key(DELETED))
            && self.environment(environment).is_none_or(|found| found.namespace_path().is_some())
    }

    /// The path of the namespace of an environment, such as `team/app`.
    pub(super) fn namespace_path(&self, environment: &str) -> String {
        self.services.view().state.namespace_path(environment).to_owned()
    }

    /// The environment of the namespace at `path`, if that exists.
    pub(super) fn namespace_at(&self, path: &str) -> Option<String> {
        Some(environment_name(path)).filter(|name| self.has_namespace(name) && self.namespace_path(name) == path)
    }

    /// Resolves a namespace whose path differs from its environment's name, and updates the request. The namespace path may be in
    /// the header, a prefix of the request path, or split between them.
    pub(super) fn resolve_nested(&self, call: &mut Call) {
        call.path = call.path.trim_start_matches('/').to_owned();
        let mut path = call.namespace.clone();
        if let Some(found) = path.as_deref().and_then(|path| self.namespace_at(path)) {
            call.namespace = Some(found);
        }
        let full_path = call.path.clone();
        let mut rest = full_path.as_str();
        while let Some((first, after)) = rest.split_once('/') {
            let child = path.map_or_else(|| first.to_owned(), |path| format!("{path}/{first}"));
            let Some(found) = self.namespace_at(&child) else { return };
            if found != child {
                call.namespace = Some(found);
                call.path = after.to_owned();
            }
            path = Some(child);
            rest = after;
        }
    }

    /// Collapses repeated slashes, as Vault does with a redirect. The path is left unchanged if an earlier release stored secrets
    /// under it.
    pub(super) fn clean_path(&self, call: &mut Call) {
        if !call.path.contains("//") || self.has_secrets_at(call) {
            return;
        }
        let end = if call.path.ends_with('/') { "/" } else { "" };
        call.path = call.path.split('/').filter(|segment| !segment.is_empty()).collect::<Vec<_>>().join("/") + end;
    }

    fn has_secrets_at(&self, call: &Call) -> bool {
        let Some((mount, rest)) = self.mount_of(call, &call.path).filter(|(mount, _)| mount.engine().is_none()) else {
            return false;
        };
        let Some(env) = self.environment(&mount.location.environment) else { return false };
        let rest = if mount.is_versioned { rest.split_once('/').map_or("", |(_, rest)| rest) } else { &rest };
        let path = format!("{}{}", mount.location.folder, to_holdfast(rest.strip_suffix('/').unwrap_or(rest)));
        let is_folder = || Folder::parse(&path).is_ok_and(|folder| env.under(&folder, "").next().is_some());
        env.secrets.contains_key(path.as_str()) || is_folder()
    }

    /// Rewrites a request for a namespace's own mount or auth method to the fully qualified path, without a namespace.
    pub(super) fn qualify_path(&self, call: &mut Call) {
        let Some(namespace) = call.namespace.clone() else { return };
        // An entry without a folder is no mount.
        let is_mount = |path: &str| {
            let entries = self.entries_above(&format!("{MOUNT_KIND}/{namespace}"), path);
            entries.iter().any(|(_, entry)| entry.contains_key(FOLDER) && !entry.contains_key(UNMOUNTED))
        };
        let is_auth_mount = |path: &str| auth::is_in_namespace(self, &namespace, path);
        let path = call.path.clone();
        let is_write = call.verb == Verb::Write;
        let is_new = |path: &str| is_write && !path.is_empty() && !path.ends_with("/tune");
        let parts: Vec<&str> = path.splitn(3, '/').collect();
        let qualified = match parts.as_slice() {
            ["sys", "mounts", path] if path.strip_prefix("auth/").is_some_and(is_auth_mount) => {
                format!("sys/mounts/auth/{namespace}/{}", &path["auth/".len()..])
            }
            ["sys", "mounts", path] if is_mount(path) => format!("sys/mounts/{namespace}/{path}"),
            ["sys", "auth", path] if is_auth_mount(path) || is_new(path) => format!("sys/auth/{namespace}/{path}"),
            ["auth", "token", operation] if operation.starts_with("create") => {
                return self.qualify_policies(call, &namespace, false);
            }
            ["auth", rest @ ..] if is_auth_mount(&rest.join("/")) => format!("auth/{namespace}/{}", rest.join("/")),
            ["auth" | "cubbyhole" | "identity" | "sys", ..] => return,
            _ if is_mount(&path) => format!("{namespace}/{path}"),
            _ => return,
        };
        call.namespace = None;
        call.path = qualified;
        if path.starts_with("auth/") {
            self.qualify_policies(call, &namespace, true);
        }
    }

    /// Qualifies the request's policy names with the namespace. For roles (`is_role`), this applies even to policies that do not
    /// exist yet.
    fn qualify_policies(&self, call: &mut Call, namespace: &str, is_role: bool) {
        for field in POLICY_FIELDS {
            let Ok(Some(names)) = call.texts(field) else { continue };
            let qualified = |name: String| {
                let qualified = self.resolve_policy_name(&format!("{namespace}/{name}"));
                if CLUSTER_WIDE.iter().any(|known| name.eq_ignore_ascii_case(known)) {
                    name
                } else if is_role {
                    qualified
                } else {
                    resolve_policy(self, qualified, &self.resolve_policy_name(&name))
                }
            };
            call.body.insert(field.to_owned(), names.into_iter().map(qualified).collect::<Vec<_>>().into());
        }
    }

    /// Rejects a namespace's role or user that names a policy which exists only cluster-wide and contains denials. That policy
    /// would not apply: the role would reference a missing namespace policy, and be denied nothing.
    pub(super) async fn check_policy_names(&self, call: &Call, namespace: &str) -> Result<(), Refusal> {
        // The request is for a token or a cluster-wide auth method, neither of which references missing namespace policies.
        if call.namespace.is_some() {
            return Ok(());
        }
        let prefix = format!("{namespace}/");
        let names = POLICY_FIELDS.into_iter().filter_map(|field| call.texts(field).ok().flatten()).flatten();
        let missing: Vec<String> =
            names.filter(|qualified| qualified.starts_with(&prefix) && !is_written(self, qualified)).collect();
        // A caller who may not list cluster-wide policies must not learn their names.
        if missing.is_empty() || self.authorize(call, "policies", "", "").await.is_err() {
            return Ok(());
        }
        let view = self.services.view();
        let is_shadowed = |policy: &PolicyView<'_>| {
            let name = policy.name().as_str();
            policy.has_denials() && missing.iter().any(|qualified| qualified[prefix.len()..].eq_ignore_ascii_case(name))
        };
        let Some(policy) = view.state.policies().find(is_shadowed) else { return Ok(()) };
        let why =
            "contains a denial and does not apply to logins in a namespace: first write a policy of that name in the namespace";
        Err(Refusal::invalid(format!("policy {:?} of the whole cluster {why}", policy.name().as_str())).recorded())
    }
}

/// Removes the namespace prefix from the policy names in an auth response.
pub(super) fn unqualify_policies(namespace: &str, reply: Reply) -> Reply {
    let Reply::Enveloped(mut envelope) = reply else { return reply };
    let prefix = format!("{namespace}/");
    for part in [&mut envelope.data, &mut envelope.auth] {
        let lists =
            POLICY_FIELDS.into_iter().filter_map(|field| part.get(field)?.as_array().cloned().map(|names| (field, names)));
        for (field, names) in lists.collect::<Vec<_>>() {
            let strip = |name: &Value| name.as_str().and_then(|name| name.strip_prefix(&prefix)).map(Value::from);
            part[field] = names.iter().map(|name| strip(name).unwrap_or_else(|| name.clone())).collect();
        }
    }
    Reply::Enveloped(envelope)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::reply::Envelope;
    use serde_json::json;

    #[test]
    fn policy_names_are_shown_relative_to_the_requested_namespace() {
        let data = json!({ "token_policies": ["default", "staging/app", "other"], "policies": "none" });
        let Reply::Enveloped(shown) = unqualify_policies("staging", Envelope { data, ..Envelope::default() }.into()) else {
            panic!()
        };
        assert_eq!(shown.data, json!({ "token_policies": ["default", "app", "other"], "policies": "none" }));
    }
}
