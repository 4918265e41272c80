//! What a namespace has of its own: mounts, ways to log in with their roles, and policies. All of it is kept in one place for the whole cluster,
//! under paths and names that begin with that of the namespace. Whoever names the namespace leaves this out.

use super::answer::{Answer, Refusal};
use super::call::{Call, Verb};
use super::mounts::SHELF;
use super::sys::policies::{is_written, meant};
use super::{Vault, auth};
use node_domain::policy::Policy;
use node_domain::policy::vault_settings::{FOLDER, OFF};
use serde_json::Value;

/// Fields that name policies.
const POLICIES: [&str; 3] = ["identity_policies", "policies", "token_policies"];
/// Policies that are the same everywhere.
const EVERYWHERE: [&str; 2] = ["default", "root"];

impl Vault {
    /// Gives a request the whole path of what its namespace has of its own: then it needs no namespace.
    pub(super) fn lead(&self, call: &mut Call) {
        let Some(namespace) = call.namespace.clone() else { return };
        let mut own = self.shelf(&format!("{SHELF}/{namespace}"));
        // An entry without a folder is no mount.
        own.retain(|(_, about)| about.contains_key(FOLDER) && !about.contains_key(OFF));
        let is_mount = |path: &str| own.iter().any(|(own, _)| format!("{path}/").starts_with(&format!("{own}/")));
        let is_login = |path: &str| auth::is_of_namespace(self, &namespace, path);
        let (path, is_writing) = (call.path.clone(), call.verb == Verb::Write);
        let is_new = |path: &str| is_writing && !path.is_empty() && !path.ends_with("/tune");
        let parts: Vec<&str> = path.splitn(3, '/').collect();
        let whole = match parts.as_slice() {
            ["sys", "mounts", path] if is_mount(path) => format!("sys/mounts/{namespace}/{path}"),
            ["sys", "auth", path] if is_login(path) || is_new(path) => format!("sys/auth/{namespace}/{path}"),
            ["auth", "token", work] if work.starts_with("create") => return self.name_policies(call, &namespace, false),
            ["auth", rest @ ..] if is_login(&rest.join("/")) => format!("auth/{namespace}/{}", rest.join("/")),
            ["auth" | "cubbyhole" | "identity" | "sys", ..] => return,
            _ if is_mount(&path) => format!("{namespace}/{path}"),
            _ => return,
        };
        (call.namespace, call.path) = (None, whole);
        if path.starts_with("auth/") {
            self.name_policies(call, &namespace, true);
        }
    }

    /// Gives policies of the namespace their whole names. Roles (`can_wait`) name only these, also before they are written.
    fn name_policies(&self, call: &mut Call, namespace: &str, can_wait: bool) {
        for field in POLICIES {
            let Ok(Some(names)) = call.texts(field) else { continue };
            let whole = |name: String| {
                let whole = self.spelt(&format!("{namespace}/{name}"));
                if EVERYWHERE.iter().any(|known| name.eq_ignore_ascii_case(known)) {
                    name
                } else if can_wait {
                    whole
                } else {
                    meant(self, whole, &self.spelt(&name))
                }
            };
            call.body.insert(field.to_owned(), names.into_iter().map(whole).collect::<Vec<_>>().into());
        }
    }

    /// Refuses a role or user of a namespace by a policy that only the whole cluster has, if that denies something. It does not count there: the role
    /// would wait for one of the namespace, and be denied nothing.
    pub(super) async fn check_named(&self, call: &Call, namespace: &str) -> Result<(), Refusal> {
        // About a token, or a way to log in of the whole cluster: these do not wait.
        if call.namespace.is_some() {
            return Ok(());
        }
        let start = format!("{namespace}/");
        let named = POLICIES.into_iter().filter_map(|field| call.texts(field).ok().flatten()).flatten();
        let awaited: Vec<String> = named.filter(|whole| whole.starts_with(&start) && !is_written(self, whole)).collect();
        // Whoever may not list the policies of the whole cluster does not learn of them.
        if awaited.is_empty() || self.check_may(call, "policies", "", "").await.is_err() {
            return Ok(());
        }
        let view = self.door.view();
        let is_meant = |policy: &&Policy| {
            let name = policy.name.as_str();
            policy.rules.iter().any(|rule| rule.deny)
                && awaited.iter().any(|whole| whole[start.len()..].eq_ignore_ascii_case(name))
        };
        let Some(policy) = view.state.policies().find(is_meant) else { return Ok(()) };
        let why =
            "contains a denial and does not apply to logins in a namespace: first write a policy of that name in the namespace";
        Err(Refusal::bad(format!("policy {:?} of the whole cluster {why}", policy.name.as_str())).recorded())
    }
}

/// An answer about logins in a namespace: its policies have the names that they have there.
pub(super) fn shown_in(namespace: &str, answer: Answer) -> Answer {
    let Answer::Enveloped(mut envelope) = answer else { return answer };
    let start = format!("{namespace}/");
    for part in [&mut envelope.data, &mut envelope.auth] {
        let named = POLICIES.into_iter().filter_map(|field| part.get(field)?.as_array().cloned().map(|names| (field, names)));
        for (field, names) in named.collect::<Vec<_>>() {
            let short = |name: &Value| name.as_str().and_then(|name| name.strip_prefix(&start)).map(Value::from);
            part[field] = names.iter().map(|name| short(name).unwrap_or_else(|| name.clone())).collect();
        }
    }
    Answer::Enveloped(envelope)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::answer::Envelope;
    use serde_json::json;

    #[test]
    fn whoever_names_a_namespace_sees_the_names_that_policies_have_there() {
        let data = json!({ "token_policies": ["default", "staging/app", "other"], "policies": "none" });
        let Answer::Enveloped(shown) = shown_in("staging", Envelope { data, ..Envelope::default() }.into()) else { panic!() };
        assert_eq!(shown.data, json!({ "token_policies": ["default", "app", "other"], "policies": "none" }));
    }
}
