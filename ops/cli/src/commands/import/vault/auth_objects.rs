//! Policies, roles of AppRole and users: each is one document, which Holdfast takes as Vault tells it.

use std::{cell::RefCell, collections::BTreeSet};

use serde_json::{Value, json};

use super::{
    api::{Name, Server, Trouble},
    differences::is_stock_default,
    report::Fate,
    source::Source,
    target::Target,
};
use crate::input::Generate;

/// A login lasts so many seconds at most, which is what no limit means in Holdfast: 32 days.
const LONGEST_SECONDS: u64 = 32 * 24 * 60 * 60;

/// What a document is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Policies,
    Roles,
    Users,
}

/// The documents of one kind.
pub(super) struct Documents<'a> {
    pub(super) source: &'a Source,
    pub(super) target: &'a Target,
    pub(super) kind: Kind,
    /// Where they stand; it ends in `/`.
    pub(super) at: &'a str,
    pub(super) overwrite: bool,
    /// Policies that deny something, and that Holdfast refuses. Roles and users come after policies.
    pub(super) untaken: &'a RefCell<BTreeSet<String>>,
}

impl Documents<'_> {
    /// What an import would do with the document of this name.
    pub(super) async fn look(&self, name: &Name) -> Result<Fate, Trouble> {
        Ok(self.compare(name).await?.0)
    }

    /// How a role or user would differ from that in Vault after the import.
    pub(super) async fn difference(&self, name: &Name) -> Option<String> {
        if self.kind == Kind::Policies {
            return None;
        }
        let told = self.source.read(&format!("{}{}", self.at, name.text)).await.ok()??;
        let is_longer = |field: &&str| told[*field].as_u64().is_some_and(|seconds| seconds > LONGEST_SECONDS);
        let field = ["token_ttl", "token_max_ttl"].into_iter().find(is_longer)?;
        Some(format!("its {field} of more than 32 days: no login lasts longer here"))
    }

    pub(super) async fn bring(&self, name: &Name) -> Result<Fate, Trouble> {
        let (fate, document) = self.compare(name).await?;
        if !matches!(fate, Fate::New | Fate::Newer) {
            return Ok(fate);
        }
        if let Some(policy) = held(&document, &self.untaken.borrow()) {
            return Ok(Fate::Left(format!(
                "it uses the policy {policy}, which contains a denial and was not imported: fix that first"
            )));
        }
        let at = format!("{}{}", self.at, name.text);
        let mut sent = document.clone();
        if self.kind == Kind::Users && fate == Fate::New {
            // Nobody knows this one: whoever sets another lets the user in.
            let password = Generate::parse("40").map_err(Trouble::Refused)?.value();
            sent["password"] = String::from_utf8_lossy(&password.raw()).into();
        }
        let written = self.target.write(&at, &sent).await;
        let denies = document["policy"].as_str().is_some_and(|text| text.contains("deny"));
        if denies && matches!(written, Err(Trouble::Refused(_))) {
            self.untaken.borrow_mut().insert(name.text.clone());
        }
        written?;
        if self.kind == Kind::Roles {
            self.target.write(&format!("{at}/role-id"), &json!({ "role_id": document["role_id"] })).await?;
        }
        Ok(fate)
    }

    /// What becomes of a document, and what it says in Vault.
    async fn compare(&self, name: &Name) -> Result<(Fate, Value), Trouble> {
        if self.kind == Kind::Policies && name.text == "root" {
            return Ok((Fate::There, Value::Null));
        }
        let Some((theirs, strange)) = self.read(self.source, &name.text).await? else { return Ok((Fate::There, Value::Null)) };
        if !strange.is_empty() {
            return Ok((
                Fate::Left(format!("the import does not copy {}: write it with `vault write`", strange.join(" or "))),
                theirs,
            ));
        }
        // Both servers have a policy `default` from the start. It is copied only if it was changed in Vault.
        let is_default = self.kind == Kind::Policies && name.text == "default";
        let is_stock = |document: &Value| is_default && document["policy"].as_str().is_some_and(is_stock_default);
        if is_stock(&theirs) {
            return Ok((Fate::There, Value::Null));
        }
        let ours = if name.is_here || is_default { self.read(self.target, &name.text).await? } else { None };
        let fate = match ours {
            None => Fate::New,
            Some((ours, _)) if ours == theirs => Fate::There,
            Some((ours, _)) if self.overwrite || is_stock(&ours) => Fate::Newer,
            Some(_) => Fate::Left("a different one with this name exists here: --overwrite replaces it with Vault's".to_owned()),
        };
        Ok((fate, theirs))
    }

    /// A document in the form in which it is written and compared, and what of it has no equal.
    async fn read(&self, server: &impl Server, name: &str) -> Result<Option<(Value, Vec<&'static str>)>, Trouble> {
        let at = format!("{}{name}", self.at);
        let Some(told) = server.read(&at).await? else { return Ok(None) };
        if self.kind == Kind::Policies {
            return Ok(Some((json!({ "policy": told["policy"] }), Vec::new())));
        }
        let mut document = grants(&told);
        if self.kind == Kind::Roles {
            let told = server.read(&format!("{at}/role-id")).await?.unwrap_or_default();
            document["role_id"] = told["role_id"].clone();
        }
        Ok(Some((document, strange(&told))))
    }
}

/// What a login gives. Both servers tell the same in several ways; this is one of them.
fn grants(told: &Value) -> Value {
    let seconds = |name: &str| told[name].as_u64().filter(|seconds| (1..LONGEST_SECONDS).contains(seconds));
    let longest = [seconds("token_max_ttl"), seconds("token_explicit_max_ttl")].into_iter().flatten().min();
    // Without a TTL of its own, the default of the mount applies.
    let lasts = seconds("token_ttl").map(|ttl| ttl.min(longest.unwrap_or(ttl)));
    let mut policies = texts(told, "token_policies");
    policies.remove("default");
    json!({
        "token_policies": policies,
        "token_ttl": lasts.unwrap_or(0),
    "token_no_default_policy": told["token_no_default_policy"] == true,
    "token_type": told["token_type"].as_str().filter(|kind| ["batch", "service"].contains(kind)).unwrap_or("default"),
        "token_max_ttl": longest.unwrap_or(0),
        "token_bound_cidrs": texts(told, "token_bound_cidrs"),
    "secret_id_bound_cidrs": texts(told, "secret_id_bound_cidrs"),
        "secret_id_ttl": told["secret_id_ttl"].as_u64().unwrap_or(0),
        "secret_id_num_uses": told["secret_id_num_uses"].as_u64().unwrap_or(0),
    })
}

/// One of these policies that a login gives. Without its denials, the others would give more than in Vault.
fn held(document: &Value, untaken: &BTreeSet<String>) -> Option<String> {
    let default = (document["token_no_default_policy"] == false).then(|| "default".to_owned());
    texts(document, "token_policies").into_iter().chain(default).find(|policy| untaken.contains(policy))
}

/// What would count otherwise here, or not at all.
fn strange(told: &Value) -> Vec<&'static str> {
    let networks = ["token_bound_cidrs", "secret_id_bound_cidrs"].map(|name| texts(told, name));
    let is_set = |name: &str| told[name].as_u64().is_some_and(|count| count > 0);
    let strange = [
        (is_set("token_period"), "token_period"),
        (is_set("token_num_uses"), "token_num_uses"),
        (told["token_strictly_bind_ip"] == true, "token_strictly_bind_ip"),
        (told["bind_secret_id"] == false, "bind_secret_id=false"),
        (networks.iter().all(|networks| !networks.is_empty()) && networks[0] != networks[1], "networks for secret ids alone"),
    ];
    strange.into_iter().filter_map(|(is_so, name)| is_so.then_some(name)).collect()
}

/// Names or networks; one address stands without its `/32`.
fn texts(told: &Value, name: &str) -> BTreeSet<String> {
    let texts = told[name].as_array().into_iter().flatten().filter_map(Value::as_str);
    texts.map(|text| text.trim_end_matches("/32").trim_end_matches("/128").to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!(grants(&theirs), grants(&ours));
        assert!(strange(&theirs).is_empty());
    }

    #[test]
    fn nobody_comes_without_a_policy_that_denies_him_something() {
        let untaken = BTreeSet::from(["no-payroll".to_owned()]);
        let held = |policies: [&str; 2]| held(&grants(&json!({ "token_policies": policies })), &untaken);
        assert_eq!((held(["no-payroll", "staff"]), held(["app", "staff"])), (Some("no-payroll".to_owned()), None));
    }

    #[test]
    fn what_would_count_otherwise_is_named() {
        let told = json!({
            "token_period": 60, "token_num_uses": 0, "token_strictly_bind_ip": true, "bind_secret_id": false,
            "token_bound_cidrs": ["10.0.0.0/8"], "secret_id_bound_cidrs": ["192.0.2.0/24"],
        });
        let named = ["token_period", "token_strictly_bind_ip", "bind_secret_id=false", "networks for secret ids alone"];
        assert_eq!(strange(&told), named);
    }
}
