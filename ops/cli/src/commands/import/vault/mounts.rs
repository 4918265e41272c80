//! Which mounts Vault has, and where what is in them belongs here.

use serde_json::{Value, json};

use super::{
    api::{Server, Trouble},
    auth_objects::Kind,
    differences,
    metadata::{KEPT_MAX, about},
    source::Source,
    target::Target,
};
use crate::{
    exit::{Exit, Failure},
    transfer::several,
};

/// What one mount has, or the policies, which have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// Secrets with versions.
    Versioned,
    /// Secrets without.
    Plain,
    Documents(Kind),
}

/// Things of one kind that are imported one after the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Area {
    pub(super) content: Content,
    /// Where they stand on both sides: `secret/`, `auth/approle/role/`.
    pub(super) at: String,
    /// The mount, where there is none here yet.
    missing: Option<String>,
}

impl Area {
    /// Whether its mount was here before this import.
    pub(super) fn is_here(&self) -> bool {
        self.missing.is_none()
    }

    pub(super) fn name(&self) -> String {
        match self.content {
            Content::Documents(Kind::Policies) => "policies".to_owned(),
            Content::Documents(Kind::Roles) => format!("roles of {}", self.at.strip_suffix("role/").unwrap_or(&self.at)),
            Content::Documents(Kind::Users) => format!("users of {}", self.at.strip_suffix("users/").unwrap_or(&self.at)),
            Content::Versioned | Content::Plain => self.at.clone(),
        }
    }
}

/// What Vault has.
pub(super) struct Found {
    /// In the order in which one may need the other.
    pub(super) areas: Vec<Area>,
    /// What is not taken, and why.
    pub(super) lacking: Vec<(String, String)>,
    /// The environment that `secret/` is, where it is not the one for clients that name none.
    pub(super) environment: Option<String>,
}

/// What else Vault may have: where it is listed, what it is, and what to do about it.
const OTHERS: [(&str, &str, &str); 5] = [
    ("sys/namespaces", "namespaces", "import each one separately: --vault-namespace NAME -e ENVIRONMENT"),
    ("auth/token/roles", "token roles", "write them again: vault write auth/token/roles/NAME"),
    ("identity/entity/name", "entities", "write them again, with their aliases: vault write identity/entity/name/NAME"),
    ("identity/group/name", "groups", "write them again: vault write identity/group/name/NAME"),
    ("sys/quotas/rate-limit", "quotas", "set rate limits with the nodes' limits.* settings"),
];

/// Finds all that can be brought, and all that cannot.
pub(super) async fn find(source: &Source, target: &Target, environment: Option<String>) -> Result<Found, Failure> {
    let theirs = mounts(source, "set VAULT_TOKEN, or log in there with `vault login`").await?;
    let ours = mounts(target, "`holdfast login` gets a token; or set HOLDFAST_TOKEN").await?;
    let environment = environment.map(|name| elsewhere(&name, &ours).map(|is_so| is_so.then_some(name))).transpose()?.flatten();
    let mut found = Found { areas: Vec::new(), lacking: Vec::new(), environment };
    match &found.environment {
        None => {
            found.areas.push(Area { content: Content::Documents(Kind::Policies), at: "sys/policies/acl/".into(), missing: None });
            for (path, mount) in theirs["auth"].as_object().into_iter().flatten() {
                found.place(path, login(path, mount, &ours["auth"]));
                found.report(&format!("auth/{path}"), differences::of_auth_mount(path, mount, &ours["auth"][path]));
            }
        }
        Some(name) => {
            let why = format!("they apply to all environments, and `secret/` in them does not mean {name}: import without -e");
            found.lacking.push(("policies, roles and users".into(), why));
        }
    }
    for (path, mount) in theirs["secret"].as_object().into_iter().flatten() {
        let placed = match &found.environment {
            Some(name) if path != "secret/" => Err(format!("only secret/ goes into the environment {name}: import without -e")),
            _ => secrets(path, mount, &ours["secret"]),
        };
        if let Ok(Some(area @ Area { content: Content::Versioned, .. })) = &placed {
            let reports = config_differences(source, &target.within(found.environment.as_deref()), area).await;
            found.report(&format!("{path}config"), reports);
        }
        found.place(path, placed);
    }
    for (at, what, why) in OTHERS {
        // What may not be seen, or is not there in this release, says nothing.
        let names = source.list(at).await.unwrap_or_default();
        if !names.is_empty() {
            found.lacking.push((format!("{what} {}", several(&names)), why.to_owned()));
        }
    }
    Ok(found)
}

/// The settings of a KV mount that [`make`] will not copy.
async fn config_differences(source: &Source, target: &Target, area: &Area) -> Vec<String> {
    let at = format!("{}config", area.at);
    let Ok(Some(theirs)) = source.read(&at).await else {
        return vec!["it cannot be read, so its max_versions, cas_required and delete_version_after are unknown".to_owned()];
    };
    let ours = if area.is_here() { target.read(&at).await.ok().flatten().unwrap_or_default() } else { Value::Null };
    let is_kept = about(&ours) != about(&theirs) && about(&ours) != about(&Value::Null);
    let kept = is_kept.then(|| format!("the mount has other settings here, and keeps them. Compare with `vault read {at}`"));
    differences::of_kv_settings(&theirs, KEPT_MAX).into_iter().chain(kept).collect()
}

impl Found {
    fn report(&mut self, what: &str, reasons: impl IntoIterator<Item = String>) {
        self.lacking.extend(reasons.into_iter().map(|why| (what.to_owned(), why)));
    }

    fn place(&mut self, path: &str, placed: Result<Option<Area>, String>) {
        match placed {
            Ok(area) => self.areas.extend(area),
            Err(why) => self.lacking.push((path.to_owned(), why)),
        }
    }
}

async fn mounts(server: &impl Server, next: &str) -> Result<Value, Failure> {
    let strange = || {
        Failure::usage(
            format!("{} is not there", server.name()),
            "the server at that address is not Holdfast",
            "check the address",
        )
    };
    match server.read("sys/internal/ui/mounts").await {
        Ok(mounts) => mounts.ok_or_else(strange),
        Err(Trouble::Over(failure)) => Err(failure),
        Err(Trouble::Refused(why)) => {
            Err(Failure::new(Exit::NotAuthenticated, format!("{} does not list its mounts", server.name()), why).next(next))
        }
    }
}

/// Whether this environment is another than `secret/` is for clients that name none.
fn elsewhere(name: &str, ours: &Value) -> Result<bool, Failure> {
    let shown = |path: &str| environment_of(&ours["secret"][path]);
    match shown(&format!("{name}/")) {
        None => {
            let next = format!(
                "create it with `holdfast env create {name}`; without -e, the environment that Vault clients see is used"
            );
            Err(Failure::new(Exit::NotFound, format!("there is no environment {name}"), "the cluster does not have it")
                .next(next))
        }
        own => Ok(own != shown("secret/")),
    }
}

/// What identifies the environment that a mount shows. Earlier releases name it only in the description.
fn environment_of(mount: &Value) -> Option<&str> {
    mount["environment"].as_str().or(mount["description"].as_str())
}

fn version(mount: &Value) -> Content {
    if mount["options"]["version"] == "2" { Content::Versioned } else { Content::Plain }
}

/// Where the secrets of a mount belong; none where it holds nothing to bring.
fn secrets(path: &str, mount: &Value, ours: &Value) -> Result<Option<Area>, String> {
    match mount["type"].as_str().unwrap_or_default() {
        "kv" | "generic" => {}
        "system" | "identity" | "cubbyhole" | "ns_system" | "ns_identity" | "ns_cubbyhole" => return Ok(None),
        kind => return Err(format!("the import copies only kv mounts, and this is a {kind} mount")),
    }
    let (content, here) = (version(mount), &ours[path]);
    match here {
        Value::Null if path == "secret/" => {
            Err("it maps to no environment: name one with -e, or create `production` (holdfast env create)".to_owned())
        }
        here if path != "secret/"
            && environment_of(here).is_some_and(|name| !name.is_empty() && environment_of(&ours["secret/"]) == Some(name)) =>
        {
            Err(format!(
                "here it is another name for secret/, so the two would merge. Run `vault secrets disable {path}` on Holdfast, and import again"
            ))
        }
        here if !here.is_null() && version(here) != content => {
            let next = if content == Content::Plain { ": `vault kv enable-versioning` upgrades it in Vault too" } else { "" };
            let number = |content| if content == Content::Versioned { 2 } else { 1 };
            Err(format!("it is version {} of KV in Vault, and {} here{next}", number(content), number(version(here))))
        }
        here => Ok(Some(Area { content, at: path.to_owned(), missing: here.is_null().then(|| path.to_owned()) })),
    }
}

/// Where the roles or users of a way to log in belong.
fn login(path: &str, mount: &Value, ours: &Value) -> Result<Option<Area>, String> {
    let (kind, part) = match mount["type"].as_str().unwrap_or_default() {
        "approle" => (Kind::Roles, "role/"),
        "userpass" => (Kind::Users, "users/"),
        "token" | "ns_token" => return Ok(None),
        "jwt" | "kubernetes" | "aws" => return Err("write its config and roles again, as they were written in Vault".to_owned()),
        "cert" => return Err("write its roles again, as they were written in Vault".to_owned()),
        kind => return Err(format!("the import copies only approle and userpass, and this is a {kind} auth method")),
    };
    let missing = ours[path].is_null().then(|| format!("auth/{path}"));
    Ok(Some(Area { content: Content::Documents(kind), at: format!("auth/{path}{part}"), missing }))
}

/// Makes the mount of an area where it is missing, with the settings that Vault's has.
pub(super) async fn make(source: &Source, target: &Target, area: &Area) -> Result<(), Trouble> {
    if let Some(path) = &area.missing {
        let told = source.read(&format!("sys/internal/ui/mounts/{path}")).await?.unwrap_or_default();
        let (kind, at) = match area.content {
            Content::Documents(Kind::Roles) => ("approle", format!("sys/{path}")),
            Content::Documents(_) => ("userpass", format!("sys/{path}")),
            Content::Versioned | Content::Plain => ("kv", format!("sys/mounts/{path}")),
        };
        let mut settings = json!({
            "type": kind, "description": told["description"], "options": told["options"],
            "config": { "default_lease_ttl": told["config"]["default_lease_ttl"], "max_lease_ttl": told["config"]["max_lease_ttl"] },
        });
        if kind != "kv" {
            settings["config"]["token_type"] = told["config"]["token_type"].clone();
        }
        match target.write(at.trim_end_matches('/'), &settings).await {
            // The answer to the request before was lost.
            Err(Trouble::Refused(why)) if why == format!("path is already in use at {}", path.trim_start_matches("auth/")) => {}
            made => made?,
        }
    }
    if area.content != Content::Versioned {
        return Ok(());
    }
    let at = format!("{}config", area.at);
    // Who may read secrets may not always read this; then what is said here holds.
    let Ok(Some(theirs)) = source.read(&at).await else { return Ok(()) };
    let ours = target.read(&at).await?.unwrap_or_default();
    if about(&theirs) != about(&ours) && about(&ours) == about(&Value::Null) {
        target.write(&at, &about(&theirs)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kv(version: &str, description: &str) -> Value {
        json!({ "type": "kv", "options": { "version": version }, "description": description })
    }

    #[test]
    fn a_mount_goes_to_the_one_of_its_name_and_one_that_is_missing_is_made() {
        let ours = json!({ "secret/": kv("2", "production") });
        let area = |content, at: &str, missing: Option<&str>| {
            Ok(Some(Area { content, at: at.to_owned(), missing: missing.map(str::to_owned) }))
        };
        assert_eq!(secrets("secret/", &kv("2", ""), &ours), area(Content::Versioned, "secret/", None));
        assert_eq!(secrets("old/", &json!({ "type": "kv" }), &ours), area(Content::Plain, "old/", Some("old/")));
        assert_eq!(secrets("identity/", &json!({ "type": "identity" }), &ours), Ok(None));
        let refused = |path, mount, ours| secrets(path, &mount, ours).unwrap_err();
        assert!(refused("secret/", kv("1", ""), &ours).contains("enable-versioning"));
        assert!(refused("pki/", json!({ "type": "pki" }), &ours).contains("this is a pki mount"));
        assert!(refused("secret/", kv("2", ""), &json!({})).contains("name one with -e"));
        let roles = login("ci/", &json!({ "type": "approle" }), &json!({ "approle/": {} }));
        assert_eq!(roles, area(Content::Documents(Kind::Roles), "auth/ci/role/", Some("auth/ci/")));
        assert_eq!(
            login("approle/", &json!({ "type": "approle" }), &json!({})).unwrap().unwrap().name(),
            "roles of auth/approle/"
        );
        assert!(login("k8s/", &json!({ "type": "kubernetes" }), &json!({})).unwrap_err().contains("again"));
    }

    #[test]
    fn an_environment_is_named_only_where_it_is_another() {
        let ours = json!({ "secret": { "secret/": kv("2", "of a"), "a/": kv("2", "of a"), "b/": kv("2", "of b") } });
        assert_eq!([elsewhere("a", &ours).unwrap(), elsewhere("b", &ours).unwrap()], [false, true]);
        assert_eq!(elsewhere("c", &ours).unwrap_err().exit, Exit::NotFound);
    }
}
