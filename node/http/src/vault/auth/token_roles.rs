//! `auth/token/roles/`: token roles, which set the properties of new tokens and limit what their creators may choose.

use super::DEFAULT;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, encode_number, entry, number, set_field};
use node_domain::glob;
use serde_json::{Value, json};

/// The settings store entry kind for token roles.
pub(in crate::vault) const KIND: &str = "token-roles";

/// Key in a role's entry: its namespace. A role in a namespace is stored as `NAMESPACE/NAME`, and its policy names refer to that
/// namespace's policies.
const NAMESPACE: &str = "namespace";

/// Settings that are lists, by their names in Vault.
const LISTS: [&str; 6] = [
    "allowed_entity_aliases",
    "allowed_policies",
    "allowed_policies_glob",
    "disallowed_policies",
    "disallowed_policies_glob",
    "token_bound_cidrs",
];

/// Types that a role can give its tokens. An empty one means `default-service`.
const TYPES: [&str; 5] = ["", "service", "batch", "default-service", "default-batch"];

/// Duration settings: the deprecated name, under which they are stored, and the current one.
const DURATIONS: [(&str, &str); 2] = [("period", "token_period"), ("explicit_max_ttl", "token_explicit_max_ttl")];

/// A token role. An empty one means that no role is used, and restricts nothing.
#[derive(Clone, Default)]
pub(super) struct Role(Entry);

impl Role {
    /// Finds the role in the request's namespace, falling back to the root namespace.
    pub(super) fn find(vault: &Vault, call: &Call, name: &str) -> Option<Role> {
        Role::find_in_namespace(vault, call, name).or_else(|| Role::find_in_namespace(vault, &call.with_namespace(None), name))
    }

    pub(super) fn find_in_namespace(vault: &Vault, call: &Call, name: &str) -> Option<Role> {
        vault.entry(KIND, &call.qualify(name)).filter(|role| role.get(NAMESPACE) == call.namespace.as_ref()).map(Role)
    }

    pub(super) fn is_none(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, flag: &str) -> bool {
        self.0.contains_key(flag)
    }

    /// Whether the role, rather than the caller's own policies, limits the policies of its tokens. A deny list only does so in
    /// the role's own namespace, because the policies of other namespaces are stored under prefixed names.
    pub(super) fn limits_policies(&self, call: &Call) -> bool {
        let is_own = self.0.get(NAMESPACE) == call.namespace.as_ref();
        self.has("allowed_policies")
            || self.has("allowed_policies_glob")
            || (is_own && (self.has("disallowed_policies") || self.has("disallowed_policies_glob")))
    }

    /// Returns a numeric setting, or `None` if it is unset or 0.
    pub(super) fn number(&self, name: &str) -> Option<u64> {
        Some(number(&self.0, name)).filter(|number| *number > 0)
    }

    pub(super) fn list(&self, name: &str) -> Vec<String> {
        self.0.get(name).iter().flat_map(|text| text.split(',')).map(str::to_owned).collect()
    }

    fn lowercase_list(&self, name: &str) -> Vec<String> {
        self.list(name).iter().map(|text| text.to_lowercase()).collect()
    }

    /// Whether a new token is a batch token. The `requested` type applies unless the role forces one.
    pub(super) fn is_batch(&self, requested: Option<String>) -> Result<bool, Refusal> {
        let requested = requested.filter(|kind| !kind.is_empty());
        let role_type = self.0.get("token_type").map_or("", String::as_str);
        match (role_type, requested.as_deref()) {
            ("service", _) => Ok(false),
            ("batch", _) | ("default-batch", None) => Ok(true),
            (_, None | Some("service")) => Ok(false),
            (_, Some("batch")) => Ok(true),
            _ => Err(Refusal::invalid("invalid 'token_type' value").recorded()),
        }
    }

    /// Whether a token may belong to the entity with this alias. `alias` is in lower case, and the case of the role's patterns
    /// makes no difference.
    pub(super) fn allows_alias(&self, alias: &str) -> bool {
        matches_any(&self.lowercase_list("allowed_entity_aliases"), alias)
    }

    /// Returns a new token's policies: the requested ones, if the role allows them. If none are requested, the token gets the
    /// role's allowed policies, or the parent's if the role has no allow list.
    pub(super) fn choose_policies(
        &self,
        requested: Option<Vec<String>>,
        parent: impl FnOnce() -> Vec<String>,
    ) -> Result<Vec<String>, Refusal> {
        let Some(namespace) = self.0.get(NAMESPACE) else { return self.choose_unqualified(requested, parent) };
        let prefix = format!("{namespace}/");
        let unqualify = |names: &[String]| -> Vec<String> {
            names.iter().map(|name| name.strip_prefix(&prefix).unwrap_or(name).to_owned()).collect()
        };
        let mut inherited: Option<Vec<String>> = None;
        let chosen =
            self.choose_unqualified(requested.as_deref().map(unqualify), || unqualify(inherited.insert(parent()).as_slice()))?;
        let qualify = |name: String| if name == DEFAULT { name } else { format!("{prefix}{name}") };
        Ok(inherited.unwrap_or_else(|| chosen.into_iter().map(qualify).collect()))
    }

    fn choose_unqualified(
        &self,
        requested: Option<Vec<String>>,
        parent: impl FnOnce() -> Vec<String>,
    ) -> Result<Vec<String>, Refusal> {
        let allowed = self.list("allowed_policies");
        let globs = self.list("allowed_policies_glob");
        let allows_all = allowed.is_empty() && globs.is_empty();
        let matches_glob =
            |name: &str| matches_any(&globs, name) || matches_any(&self.lowercase_list("allowed_policies_glob"), name);
        let may_have = |name: &String| allows_all || name == DEFAULT || allowed.contains(name) || matches_glob(name);
        let chosen = match requested.filter(|requested| !requested.is_empty() || self.is_none()) {
            Some(requested) => match requested.iter().find(|name| !may_have(name)) {
                Some(other) => {
                    let why = format!("token policies ({other}) must be subset of the role's allowed policies");
                    return Err(Refusal::invalid(why).recorded());
                }
                None => requested,
            },
            None if allows_all => parent(),
            None => allowed,
        };
        let refused = self.lowercase_list("disallowed_policies");
        let globs = self.lowercase_list("disallowed_policies_glob");
        let is_refused = |name: &String| refused.contains(name) || matches_any(&globs, name);
        match chosen.iter().find(|name| is_refused(&name.to_lowercase())) {
            Some(name) => Err(Refusal::invalid(format!("token policy {name:?} is disallowed by this role")).recorded()),
            None => Ok(chosen),
        }
    }

    /// Applies a write request to the role. Omitted settings are unchanged.
    fn update(self, call: &Call) -> Result<Entry, Refusal> {
        call.refuse_any(&["token_strictly_bind_ip"], "Set token_bound_cidrs on a token role")?;
        let mut role = self.0;
        let mut put = |name: &str, value: Option<String>| set_field(&mut role, name, value);
        let flag = |is_set: bool| if is_set { "true".to_owned() } else { String::new() };
        for name in LISTS {
            let older = if name == "token_bound_cidrs" { call.texts("bound_cidrs")? } else { None };
            put(name, call.texts(name)?.or(older).map(|texts| texts.join(",")));
        }
        for (name, current) in DURATIONS {
            let value = call.duration_ms(current)?.or(call.duration_ms(name)?);
            put(name, value.map(encode_number));
        }
        put("num_uses", call.number("token_num_uses")?.map(encode_number));
        put("orphan", call.flag("orphan")?.map(flag));
        put("not_renewable", call.flag("renewable")?.map(|is_set| flag(!is_set)));
        put("path_suffix", call.text("path_suffix")?);
        let kind = call.text("token_type")?.map(|kind| if kind == "default" { String::new() } else { kind });
        if let Some(other) = kind.as_ref().filter(|kind| !TYPES.contains(&kind.as_str())) {
            return Err(Refusal::invalid(format!("invalid 'token_type' value {other:?}")));
        }
        put("token_type", kind);
        put("no_default_policy", call.flag("token_no_default_policy")?.map(flag));
        Role(role).validate_batch()
    }

    /// Refuses a batch token role with settings that batch tokens cannot have.
    fn validate_batch(self) -> Result<Entry, Refusal> {
        let is_batch = self.0.get("token_type").is_some_and(|kind| kind == "batch");
        let conflicts = [
            (!self.has("orphan"), "non-orphan tokens"),
            (self.has("period"), "periodic tokens"),
            (!self.has("not_renewable"), "renewable tokens"),
            (self.has("explicit_max_ttl"), "tokens with an explicit max TTL"),
        ];
        match conflicts.into_iter().find(|(is_set, _)| is_batch && *is_set) {
            Some((_, what)) => {
                Err(Refusal::invalid(format!("'token_type' cannot be 'batch' when role is set to generate {what}")).recorded())
            }
            None => Ok(self.0),
        }
    }

    fn to_json(&self, name: &str) -> Value {
        let text = |name: &str| self.0.get(name).cloned().unwrap_or_default();
        let kind = text("token_type");
        let mut data = json!({
            "name": name,
            "orphan": self.has("orphan"),
            "renewable": !self.has("not_renewable"),
            "path_suffix": text("path_suffix"),
            "token_no_default_policy": self.has("no_default_policy"),
            "token_type": if kind.is_empty() { "default-service" } else { kind.as_str() },
        });
        for list in LISTS.into_iter().filter(|list| *list != "token_bound_cidrs" || self.has(list)) {
            data[list] = self.list(list).into();
        }
        // Also return the deprecated names, because some clients read only those.
        for (name, current) in DURATIONS {
            let seconds = self.number(name).unwrap_or(0) / 1000;
            data[name] = seconds.into();
            data[current] = seconds.into();
        }
        if let Some(uses) = self.number("num_uses") {
            data["token_num_uses"] = uses.into();
        }
        data
    }
}

fn matches_any(globs: &[String], name: &str) -> bool {
    globs.iter().any(|pattern| glob::is_match(pattern, name))
}

pub(super) async fn route(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let full_name = call.qualify(name);
    let is_own = |role: &Entry| role.get(NAMESPACE) == call.namespace.as_ref();
    if matches!(call.verb, Verb::Write | Verb::Delete) && vault.entry(KIND, &full_name).is_some_and(|role| !is_own(&role)) {
        return Err(Refusal::invalid(format!("the token role {full_name:?} belongs to another namespace: change it there")));
    }
    match (call.verb, name) {
        (Verb::List, "") => {
            vault.authorize(call, "tokens", "", "").await?;
            let roles = vault.entries(KIND).into_iter().filter(|(_, role)| is_own(role));
            let prefix = call.qualify("");
            Reply::keys(roles.filter_map(|(name, _)| name.strip_prefix(&prefix).map(str::to_owned)).collect())
        }
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Read, name) => {
            vault.authorize(call, "tokens", "", &full_name).await?;
            Role::find(vault, call, name).map(|role| Reply::data(role.to_json(name))).ok_or_else(Refusal::not_found)
        }
        (Verb::Delete, _) => vault.delete_entry(call, KIND, &full_name).await.map(|()| Reply::NoContent),
        (Verb::Write, name) => {
            let mut role = Role::find_in_namespace(vault, call, name).unwrap_or_default().update(call)?;
            // An empty entry would mean "no role".
            role.extend(entry([("name", name.to_owned()), (NAMESPACE, call.namespace.clone().unwrap_or_default())]));
            vault.put_entry(call, KIND, &full_name, role, "").await.map(|()| Reply::NoContent)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn role(body: Value) -> Role {
        Role(Role::default().update(&Call::test_write(body).await).unwrap())
    }

    #[tokio::test]
    async fn a_role_says_which_policies_a_token_may_have() {
        let role = role(json!({
            "allowed_policies": ["app"], "allowed_policies_glob": "Team-*", "disallowed_policies_glob": ["*-Admin"],
        }));
        let role = role.await;
        let choose =
            |named: &[&str]| role.choose_policies(Some(named.iter().map(|name| (*name).to_owned()).collect()), Vec::new).ok();
        assert_eq!(choose(&[]), Some(vec!["app".to_owned()]));
        for (name, may) in [
            ("app", true),
            ("App", false),
            ("team-a", true),
            (DEFAULT, true),
            ("other", false),
            ("team-admin", false),
            ("Team-ADMIN", false),
        ] {
            assert_eq!(choose(&[name]).is_some(), may, "{name}");
        }
        let aliases = Role(Role::default().update(&Call::test_write(json!({ "allowed_entity_aliases": "CI-*" })).await).unwrap());
        assert!(aliases.allows_alias("ci-1") && !aliases.allows_alias("other"));
        let own = || vec!["own".to_owned()];
        assert_eq!(Role::default().choose_policies(None, own).ok(), Some(own()));
        assert_eq!(Role::default().choose_policies(Some(Vec::new()), own).ok(), Some(Vec::new()), "none at all were named");
    }

    #[tokio::test]
    async fn what_a_request_does_not_name_stays() {
        let before = role(json!({ "orphan": true, "token_period": "1h", "path_suffix": "a", "renewable": false })).await;
        let call = Call::test_write(json!({ "orphan": false, "token_num_uses": 3 })).await;
        let shown = Role(before.update(&call).unwrap()).to_json("ci");
        let values = ["orphan", "period", "path_suffix", "renewable", "token_num_uses"].map(|name| shown[name].clone());
        assert_eq!(values, [json!(false), json!(3600), json!("a"), json!(false), json!(3)]);
        let batch = json!({ "token_type": "batch", "orphan": true, "renewable": false });
        assert!(Role::default().update(&Call::test_write(json!({ "token_type": "batch" })).await).is_err());
        assert!(role(batch).await.is_batch(None).unwrap() && !Role::default().is_batch(None).unwrap());
    }
}
