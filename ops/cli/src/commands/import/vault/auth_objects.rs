//! Imports policies, AppRole roles and userpass users. Each is one JSON document in the Vault API.

use std::{cell::RefCell, collections::BTreeSet};

use serde_json::{Value, json};

use super::{
    api::{ApiError, ListedItem, VaultApi},
    differences::is_stock_default,
    report::Outcome,
    source::Source,
    target::Target,
};
use crate::input::GenerateSpec;

/// Holdfast's maximum login TTL, 32 days. It also applies when no limit is set.
const TTL_SECONDS_MAX: u64 = 32 * 24 * 60 * 60;

/// The kind of object to import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Policies,
    Roles,
    Users,
}

/// Imports the objects of one kind.
pub(super) struct AuthObjects<'a> {
    pub(super) source: &'a Source,
    pub(super) target: &'a Target,
    pub(super) kind: Kind,
    /// The API path of the objects, ending in `/`.
    pub(super) path: &'a str,
    pub(super) overwrite: bool,
    /// Policies with deny rules that Holdfast rejected. Policies are imported before roles and users.
    pub(super) rejected: &'a RefCell<BTreeSet<String>>,
}

impl AuthObjects<'_> {
    /// Predicts the outcome of importing an object.
    pub(super) async fn preview(&self, name: &ListedItem) -> Result<Outcome, ApiError> {
        Ok(self.compare(name).await?.0)
    }

    /// Returns a warning if a role's or user's TTL exceeds Holdfast's maximum.
    pub(super) async fn ttl_warning(&self, name: &ListedItem) -> Option<String> {
        if self.kind == Kind::Policies {
            return None;
        }
        let response = self.source.read(&format!("{}{}", self.path, name.path)).await.ok()??;
        let is_longer = |field: &&str| response[*field].as_u64().is_some_and(|seconds| seconds > TTL_SECONDS_MAX);
        let field = ["token_ttl", "token_max_ttl"].into_iter().find(is_longer)?;
        Some(format!("its {field} of more than 32 days: no login lasts longer here"))
    }

    pub(super) async fn import(&self, name: &ListedItem) -> Result<Outcome, ApiError> {
        let (outcome, document) = self.compare(name).await?;
        if !matches!(outcome, Outcome::New | Outcome::Updated) {
            return Ok(outcome);
        }
        if let Some(policy) = find_rejected_policy(&document, &self.rejected.borrow()) {
            return Ok(Outcome::Skipped(format!(
                "it uses the policy {policy}, which contains a denial and was not imported: fix that first"
            )));
        }
        let path = format!("{}{}", self.path, name.path);
        let mut body = write_body(self.kind, &document);
        if self.kind == Kind::Users && outcome == Outcome::New {
            // The random password is never shown, so the user cannot log in until it is reset.
            let password = GenerateSpec::parse("40").map_err(ApiError::Refused)?.generate();
            body["password"] = String::from_utf8_lossy(&password.raw()).into();
        }
        let written = self.target.write(&path, &body).await;
        let denies = document["policy"].as_str().is_some_and(|text| text.contains("deny"));
        if denies && matches!(written, Err(ApiError::Refused(_))) {
            self.rejected.borrow_mut().insert(name.path.clone());
        }
        written?;
        if self.kind == Kind::Roles {
            self.target.write(&format!("{path}/role-id"), &json!({ "role_id": document["role_id"] })).await?;
        }
        Ok(outcome)
    }

    /// Compares source and target. Returns the outcome and the document to write.
    async fn compare(&self, name: &ListedItem) -> Result<(Outcome, Value), ApiError> {
        if self.kind == Kind::Policies && name.path == "root" {
            return Ok((Outcome::Unchanged, Value::Null));
        }
        let Some((incoming, unsupported)) = self.read(self.source, &name.path).await? else {
            return Ok((Outcome::Unchanged, Value::Null));
        };
        if !unsupported.is_empty() {
            return Ok((
                Outcome::Skipped(format!("the import does not copy {}: write it with `vault write`", unsupported.join(" or "))),
                incoming,
            ));
        }
        // Both servers have a policy `default` from the start. It is copied only if it was changed in Vault.
        let is_default = self.kind == Kind::Policies && name.path == "default";
        let is_stock = |document: &Value| is_default && document["policy"].as_str().is_some_and(is_stock_default);
        if is_stock(&incoming) {
            return Ok((Outcome::Unchanged, Value::Null));
        }
        let existing = if name.in_target || is_default { self.read(self.target, &name.path).await? } else { None };
        let outcome = match existing {
            None => Outcome::New,
            Some((existing, _)) if existing == incoming => Outcome::Unchanged,
            Some((existing, _)) if self.overwrite || is_stock(&existing) => Outcome::Updated,
            Some(_) => {
                Outcome::Skipped("a different one with this name exists here: --overwrite replaces it with Vault's".to_owned())
            }
        };
        Ok((outcome, incoming))
    }

    /// Reads an object. Returns its normalized document, and the names of the settings that the import cannot copy.
    async fn read(&self, server: &impl VaultApi, name: &str) -> Result<Option<(Value, Vec<&'static str>)>, ApiError> {
        let path = format!("{}{name}", self.path);
        let Some(response) = server.read(&path).await? else { return Ok(None) };
        if self.kind == Kind::Policies {
            return Ok(Some((json!({ "policy": response["policy"] }), Vec::new())));
        }
        let mut document = normalize_grants(&response);
        if self.kind == Kind::Roles {
            let response = server.read(&format!("{path}/role-id")).await?.unwrap_or_default();
            document["role_id"] = response["role_id"].clone();
        }
        Ok(Some((document, unsupported_settings(&response))))
    }
}

/// Normalizes token and secret id settings, which the two servers can express in several equivalent ways.
fn normalize_grants(response: &Value) -> Value {
    let seconds = |name: &str| response[name].as_u64().filter(|seconds| (1..TTL_SECONDS_MAX).contains(seconds));
    let max_ttl = [seconds("token_max_ttl"), seconds("token_explicit_max_ttl")].into_iter().flatten().min();
    // Without a TTL of its own, the default of the mount applies.
    let token_ttl = seconds("token_ttl").map(|ttl| ttl.min(max_ttl.unwrap_or(ttl)));
    let mut policies = string_set(response, "token_policies");
    policies.remove("default");
    json!({
        "token_policies": policies,
        "token_ttl": token_ttl.unwrap_or(0),
    "token_no_default_policy": response["token_no_default_policy"] == true,
    "token_type": response["token_type"].as_str().filter(|kind| ["batch", "service"].contains(kind)).unwrap_or("default"),
        "token_max_ttl": max_ttl.unwrap_or(0),
        "token_bound_cidrs": cidr_set(response, "token_bound_cidrs"),
    "secret_id_bound_cidrs": cidr_set(response, "secret_id_bound_cidrs"),
        "secret_id_ttl": response["secret_id_ttl"].as_u64().unwrap_or(0),
        "secret_id_num_uses": response["secret_id_num_uses"].as_u64().unwrap_or(0),
    })
}

/// Omits the fields that the endpoint would warn about: a role id has its own endpoint, and users have no secret ids.
fn write_body(kind: Kind, document: &Value) -> Value {
    let mut fields = document.as_object().cloned().unwrap_or_default();
    fields.retain(|name, _| name != "role_id" && (kind == Kind::Roles || !name.starts_with("secret_id_")));
    Value::Object(fields)
}

/// Finds a rejected policy that the role or user has. Without its deny rules, the other policies would allow more than in Vault.
fn find_rejected_policy(document: &Value, rejected: &BTreeSet<String>) -> Option<String> {
    let default = (document["token_no_default_policy"] == false).then(|| "default".to_owned());
    string_set(document, "token_policies").into_iter().chain(default).find(|policy| rejected.contains(policy))
}

/// Lists the settings that would behave differently after the import, or be ignored.
fn unsupported_settings(response: &Value) -> Vec<&'static str> {
    let networks = ["token_bound_cidrs", "secret_id_bound_cidrs"].map(|name| cidr_set(response, name));
    let is_set = |name: &str| response[name].as_u64().is_some_and(|count| count > 0);
    let unsupported = [
        (is_set("token_period"), "token_period"),
        (is_set("token_num_uses"), "token_num_uses"),
        (response["token_strictly_bind_ip"] == true, "token_strictly_bind_ip"),
        (response["bind_secret_id"] == false, "bind_secret_id=false"),
        (networks.iter().all(|networks| !networks.is_empty()) && networks[0] != networks[1], "networks for secret ids alone"),
    ];
    unsupported.into_iter().filter_map(|(applies, name)| applies.then_some(name)).collect()
}

fn string_set(response: &Value, name: &str) -> BTreeSet<String> {
    response[name].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Reads a list of CIDRs, and strips the prefix length from single addresses.
fn cidr_set(response: &Value, name: &str) -> BTreeSet<String> {
    let normalize = |cidr: &str| cidr.strip_suffix(if cidr.contains(':') { "/128" } else { "/32" }).unwrap_or(cidr).to_owned();
    string_set(response, name).iter().map(String::as_str).map(normalize).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_single_addresses_lose_their_prefix_length() {
        let cidrs = ["10.0.0.1/32", "2001:db8::/32", "fd00::1/128"];
        let grants = normalize_grants(&json!({ "token_policies": ["team/32"], "token_bound_cidrs": cidrs }));
        assert_eq!(grants["token_bound_cidrs"], json!(["10.0.0.1", "2001:db8::/32", "fd00::1"]));
        assert_eq!(grants["token_policies"], json!(["team/32"]));
    }

    #[test]
    fn a_write_has_only_the_fields_of_its_endpoint() {
        let document = json!({ "role_id": "web", "secret_id_ttl": 60, "token_ttl": 30 });
        assert_eq!(write_body(Kind::Roles, &document), json!({ "secret_id_ttl": 60, "token_ttl": 30 }));
        assert_eq!(write_body(Kind::Users, &document), json!({ "token_ttl": 30 }));
    }

    #[test]
    fn the_same_grants_are_known_in_the_words_of_both_servers() {
        let theirs = json!({
            "token_policies": ["b", "a", "default"], "token_ttl": 0, "token_max_ttl": 7_776_000, "token_explicit_max_ttl": 3600,
            "token_bound_cidrs": [], "secret_id_bound_cidrs": ["10.0.0.1/32"], "secret_id_ttl": 60, "bind_secret_id": true,
        });
        let ours = json!({
            "token_policies": ["a", "b"], "token_ttl": 0, "token_max_ttl": 3600, "token_explicit_max_ttl": 0,
            "token_bound_cidrs": [], "secret_id_bound_cidrs": ["10.0.0.1"], "secret_id_ttl": 60, "secret_id_num_uses": 0,
        });
        assert_eq!(normalize_grants(&theirs), normalize_grants(&ours));
        assert!(unsupported_settings(&theirs).is_empty());
    }

    #[test]
    fn a_login_with_a_deny_policy_that_was_not_imported_is_rejected() {
        let untaken = BTreeSet::from(["no-payroll".to_owned()]);
        let held =
            |policies: [&str; 2]| find_rejected_policy(&normalize_grants(&json!({ "token_policies": policies })), &untaken);
        assert_eq!((held(["no-payroll", "staff"]), held(["app", "staff"])), (Some("no-payroll".to_owned()), None));
    }

    #[test]
    fn what_would_count_otherwise_is_named() {
        let response = json!({
            "token_period": 60, "token_num_uses": 0, "token_strictly_bind_ip": true, "bind_secret_id": false,
            "token_bound_cidrs": ["10.0.0.0/8"], "secret_id_bound_cidrs": ["192.0.2.0/24"],
        });
        let named = ["token_period", "token_strictly_bind_ip", "bind_secret_id=false", "networks for secret ids alone"];
        assert_eq!(unsupported_settings(&response), named);
    }
}
