//! Discovers Vault's mounts, maps them to Holdfast mounts, and creates the missing ones.

use serde_json::{Value, json};

use super::{
    api::{ApiError, VaultApi},
    auth_objects::Kind,
    differences,
    metadata::{VERSIONS_MAX, kv_settings},
    source::Source,
    target::Target,
};
use crate::{
    exit::{Exit, Failure},
    transfer::join_truncated,
};

/// The kind of data in a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// KV version 2 secrets.
    KvV2,
    /// KV version 1 secrets, which have no versions.
    KvV1,
    Auth(Kind),
}

/// One unit of an import: a KV mount, the roles or users of an auth mount, or the policies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Section {
    pub(super) content: Content,
    /// The API path on both servers, such as `secret/` or `auth/approle/role/`.
    pub(super) path: String,
    /// The path of the mount to create, if Holdfast does not have it yet.
    missing: Option<String>,
}

impl Section {
    /// Whether its mount existed in Holdfast before this import.
    pub(super) fn in_target(&self) -> bool {
        self.missing.is_none()
    }

    pub(super) fn name(&self) -> String {
        match self.content {
            Content::Auth(Kind::Policies) => "policies".to_owned(),
            Content::Auth(Kind::Roles) => format!("roles of {}", self.path.strip_suffix("role/").unwrap_or(&self.path)),
            Content::Auth(Kind::Users) => format!("users of {}", self.path.strip_suffix("users/").unwrap_or(&self.path)),
            Content::KvV2 | Content::KvV1 => self.path.clone(),
        }
    }
}

/// What can and cannot be imported from Vault.
pub(super) struct ImportPlan {
    /// The sections to import, in dependency order.
    pub(super) sections: Vec<Section>,
    /// What is not imported, each with the reason.
    pub(super) omissions: Vec<(String, String)>,
    /// The environment that `secret/` is imported into, unless it is the default for Vault clients.
    pub(super) environment: Option<String>,
}

/// Other Vault objects, which are not imported: the path that lists them, their name, and a hint.
const NOT_IMPORTED: [(&str, &str, &str); 5] = [
    ("sys/namespaces", "namespaces", "import each one separately: --vault-namespace NAME -e ENVIRONMENT"),
    ("auth/token/roles", "token roles", "write them again: vault write auth/token/roles/NAME"),
    ("identity/entity/name", "entities", "write them again, with their aliases: vault write identity/entity/name/NAME"),
    ("identity/group/name", "groups", "write them again: vault write identity/group/name/NAME"),
    ("sys/quotas/rate-limit", "quotas", "set rate limits with the nodes' limits.* settings"),
];

/// Compares the mounts of both servers, and plans the import.
pub(super) async fn discover(source: &Source, target: &Target, environment: Option<String>) -> Result<ImportPlan, Failure> {
    let vault = list_mounts(source, "set VAULT_TOKEN, or log in there with `vault login`").await?;
    let holdfast = list_mounts(target, "`holdfast login` gets a token; or set HOLDFAST_TOKEN").await?;
    let environment =
        environment.map(|name| is_non_default(&name, &holdfast).map(|differs| differs.then_some(name))).transpose()?.flatten();
    let mut plan = ImportPlan { sections: Vec::new(), omissions: Vec::new(), environment };
    match &plan.environment {
        None => {
            plan.sections.push(Section {
                content: Content::Auth(Kind::Policies),
                path: "sys/policies/acl/".into(),
                missing: None,
            });
            for (path, mount) in vault["auth"].as_object().into_iter().flatten() {
                plan.add_section(path, auth_section(path, mount, &holdfast["auth"]));
                plan.omit(&format!("auth/{path}"), differences::compare_auth_mount(path, mount, &holdfast["auth"][path]));
            }
        }
        Some(name) => {
            let why = format!("they apply to all environments, and `secret/` in them does not mean {name}: import without -e");
            plan.omissions.push(("policies, roles and users".into(), why));
        }
    }
    for (path, mount) in vault["secret"].as_object().into_iter().flatten() {
        let mapped = match &plan.environment {
            Some(name) if path != "secret/" => Err(format!("only secret/ goes into the environment {name}: import without -e")),
            _ => kv_section(path, mount, &holdfast["secret"]),
        };
        if let Ok(Some(section @ Section { content: Content::KvV2, .. })) = &mapped {
            let reports = config_differences(source, &target.with_environment(plan.environment.as_deref()), section).await;
            plan.omit(&format!("{path}config"), reports);
        }
        plan.add_section(path, mapped);
    }
    for (api_path, what, why) in NOT_IMPORTED {
        // Ignore errors: the token may lack permission, or this Vault release may lack the endpoint.
        let names = source.list(api_path).await.unwrap_or_default();
        if !names.is_empty() {
            plan.omissions.push((format!("{what} {}", join_truncated(&names)), why.to_owned()));
        }
    }
    Ok(plan)
}

/// Describes the settings of a KV mount that [`ensure_mount`] will not copy.
async fn config_differences(source: &Source, target: &Target, section: &Section) -> Vec<String> {
    let api_path = format!("{}config", section.path);
    let Ok(Some(vault)) = source.read(&api_path).await else {
        return vec!["it cannot be read, so its max_versions, cas_required and delete_version_after are unknown".to_owned()];
    };
    let holdfast =
        if section.in_target() { target.read(&api_path).await.ok().flatten().unwrap_or_default() } else { Value::Null };
    let conflicts = kv_settings(&holdfast) != kv_settings(&vault) && kv_settings(&holdfast) != kv_settings(&Value::Null);
    let conflict =
        conflicts.then(|| format!("the mount has other settings here, and keeps them. Compare with `vault read {api_path}`"));
    differences::unsupported_kv_settings(&vault, VERSIONS_MAX).into_iter().chain(conflict).collect()
}

impl ImportPlan {
    fn omit(&mut self, what: &str, reasons: impl IntoIterator<Item = String>) {
        self.omissions.extend(reasons.into_iter().map(|why| (what.to_owned(), why)));
    }

    fn add_section(&mut self, path: &str, mapped: Result<Option<Section>, String>) {
        match mapped {
            Ok(section) => self.sections.extend(section),
            Err(why) => self.omissions.push((path.to_owned(), why)),
        }
    }
}

async fn list_mounts(server: &impl VaultApi, hint: &str) -> Result<Value, Failure> {
    let not_found = || {
        Failure::usage(
            format!("{} is not there", server.name()),
            "the server at that address is not Holdfast",
            "check the address",
        )
    };
    match server.read("sys/internal/ui/mounts").await {
        Ok(mounts) => mounts.ok_or_else(not_found),
        Err(ApiError::Fatal(failure)) => Err(failure),
        Err(ApiError::Refused(why)) => {
            Err(Failure::new(Exit::NotAuthenticated, format!("{} does not list its mounts", server.name()), why).hint(hint))
        }
    }
}

/// Whether environment `name` differs from the one that `secret/` maps to by default. Fails if it does not exist.
fn is_non_default(name: &str, holdfast: &Value) -> Result<bool, Failure> {
    let environment_at = |path: &str| environment_of(&holdfast["secret"][path]);
    match environment_at(&format!("{name}/")) {
        None => {
            let hint = format!(
                "create it with `holdfast env create {name}`; without -e, the environment that Vault clients see is used"
            );
            Err(Failure::new(Exit::NotFound, format!("there is no environment {name}"), "the cluster does not have it")
                .hint(hint))
        }
        environment => Ok(environment != environment_at("secret/")),
    }
}

/// Identifies the environment that a mount maps to.
fn environment_of(mount: &Value) -> Option<&str> {
    mount["environment"].as_str()
}

fn kv_version(mount: &Value) -> Content {
    if mount["options"]["version"] == "2" { Content::KvV2 } else { Content::KvV1 }
}

/// Maps a secrets engine mount to a section. Returns `None` for built-in mounts, and an error with the reason if it cannot be
/// imported.
fn kv_section(path: &str, mount: &Value, holdfast: &Value) -> Result<Option<Section>, String> {
    match mount["type"].as_str().unwrap_or_default() {
        "kv" | "generic" => {}
        "system" | "identity" | "cubbyhole" | "ns_system" | "ns_identity" | "ns_cubbyhole" => return Ok(None),
        kind => return Err(format!("the import copies only kv mounts, and this is a {kind} mount")),
    }
    let content = kv_version(mount);
    let existing = &holdfast[path];
    match existing {
        Value::Null if path == "secret/" => {
            Err("it maps to no environment: name one with -e, or create `production` (holdfast env create)".to_owned())
        }
        existing
            if path != "secret/"
                && environment_of(existing)
                    .is_some_and(|name| !name.is_empty() && environment_of(&holdfast["secret/"]) == Some(name)) =>
        {
            Err(format!(
                "here it is another name for secret/, so the two would merge. Run `vault secrets disable {path}` on Holdfast, and import again"
            ))
        }
        existing if !existing.is_null() && kv_version(existing) != content => {
            let hint = if content == Content::KvV1 { ": `vault kv enable-versioning` upgrades it in Vault too" } else { "" };
            let number = |content| if content == Content::KvV2 { 2 } else { 1 };
            Err(format!("it is version {} of KV in Vault, and {} here{hint}", number(content), number(kv_version(existing))))
        }
        existing => Ok(Some(Section { content, path: path.to_owned(), missing: existing.is_null().then(|| path.to_owned()) })),
    }
}

/// Maps an auth mount to the section for its roles or users.
fn auth_section(path: &str, mount: &Value, holdfast: &Value) -> Result<Option<Section>, String> {
    let (kind, part) = match mount["type"].as_str().unwrap_or_default() {
        "approle" => (Kind::Roles, "role/"),
        "userpass" => (Kind::Users, "users/"),
        "token" | "ns_token" => return Ok(None),
        "jwt" | "kubernetes" | "aws" => return Err("write its config and roles again, as they were written in Vault".to_owned()),
        "cert" => return Err("write its roles again, as they were written in Vault".to_owned()),
        kind => return Err(format!("the import copies only approle and userpass, and this is a {kind} auth method")),
    };
    let missing = holdfast[path].is_null().then(|| format!("auth/{path}"));
    Ok(Some(Section { content: Content::Auth(kind), path: format!("auth/{path}{part}"), missing }))
}

/// Creates a section's mount with Vault's settings if it is missing. Also copies the KV v2 configuration, if Holdfast's is the
/// default.
pub(super) async fn ensure_mount(source: &Source, target: &Target, section: &Section) -> Result<(), ApiError> {
    if let Some(path) = &section.missing {
        let mount = source.read(&format!("sys/internal/ui/mounts/{path}")).await?.unwrap_or_default();
        let (kind, api_path) = match section.content {
            Content::Auth(Kind::Roles) => ("approle", format!("sys/{path}")),
            Content::Auth(_) => ("userpass", format!("sys/{path}")),
            Content::KvV2 | Content::KvV1 => ("kv", format!("sys/mounts/{path}")),
        };
        let mut settings = json!({
            "type": kind, "description": mount["description"], "options": mount["options"],
            "config": { "default_lease_ttl": mount["config"]["default_lease_ttl"], "max_lease_ttl": mount["config"]["max_lease_ttl"] },
        });
        if kind != "kv" {
            settings["config"]["token_type"] = mount["config"]["token_type"].clone();
        }
        match target.write(api_path.trim_end_matches('/'), &settings).await {
            // An earlier attempt succeeded, but its response was lost.
            Err(ApiError::Refused(why)) if why == format!("path is already in use at {}", path.trim_start_matches("auth/")) => {}
            result => result?,
        }
    }
    if section.content != Content::KvV2 {
        return Ok(());
    }
    let api_path = format!("{}config", section.path);
    // A token that can read secrets may be unable to read the configuration. Holdfast's settings then stay as they are.
    let Ok(Some(vault)) = source.read(&api_path).await else { return Ok(()) };
    let holdfast = target.read(&api_path).await?.unwrap_or_default();
    if kv_settings(&vault) != kv_settings(&holdfast) && kv_settings(&holdfast) == kv_settings(&Value::Null) {
        target.write(&api_path, &kv_settings(&vault)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kv(version: &str, environment: &str) -> Value {
        json!({ "type": "kv", "options": { "version": version }, "environment": environment })
    }

    #[test]
    fn a_mount_goes_to_the_one_of_its_name_and_one_that_is_missing_is_made() {
        let ours = json!({ "secret/": kv("2", "production") });
        let area = |content, at: &str, missing: Option<&str>| {
            Ok(Some(Section { content, path: at.to_owned(), missing: missing.map(str::to_owned) }))
        };
        assert_eq!(kv_section("secret/", &kv("2", ""), &ours), area(Content::KvV2, "secret/", None));
        assert_eq!(kv_section("old/", &json!({ "type": "kv" }), &ours), area(Content::KvV1, "old/", Some("old/")));
        assert_eq!(kv_section("identity/", &json!({ "type": "identity" }), &ours), Ok(None));
        let refused = |path, mount, ours| kv_section(path, &mount, ours).unwrap_err();
        assert!(refused("secret/", kv("1", ""), &ours).contains("enable-versioning"));
        assert!(refused("pki/", json!({ "type": "pki" }), &ours).contains("this is a pki mount"));
        assert!(refused("secret/", kv("2", ""), &json!({})).contains("name one with -e"));
        let roles = auth_section("ci/", &json!({ "type": "approle" }), &json!({ "approle/": {} }));
        assert_eq!(roles, area(Content::Auth(Kind::Roles), "auth/ci/role/", Some("auth/ci/")));
        assert_eq!(
            auth_section("approle/", &json!({ "type": "approle" }), &json!({})).unwrap().unwrap().name(),
            "roles of auth/approle/"
        );
        assert!(auth_section("k8s/", &json!({ "type": "kubernetes" }), &json!({})).unwrap_err().contains("again"));
    }

    #[test]
    fn an_environment_is_named_only_where_it_is_another() {
        let ours = json!({ "secret": { "secret/": kv("2", "a"), "a/": kv("2", "a"), "b/": kv("2", "b") } });
        assert_eq!([is_non_default("a", &ours).unwrap(), is_non_default("b", &ours).unwrap()], [false, true]);
        assert_eq!(is_non_default("c", &ours).unwrap_err().exit, Exit::NotFound);
    }
}
