//! HashiCorp Vault and OpenBao: the KV engine (version 2), static roles of the database engine, and the transit engine.

mod kv;
mod session;
mod static_roles;
mod transit;

use reqwest::Method;
use serde_json::json;

use super::context::Node;
use super::http::{Effect, Http, items};
use super::login::Credential;
use super::{Access, Permissions, SecretStore, StoreError, StoreSettings, version_id};
use session::Session;
pub use transit::TransitClient;

pub(super) fn connect(
    settings: &StoreSettings,
    credential: Option<Credential>,
    http: Http,
    node: Node,
) -> Result<Box<dyn SecretStore>, StoreError> {
    let session = Session::new(settings, settings.option("engine").unwrap_or("kv"), credential, http, node)?;
    Ok(if settings.can_write() { Box::new(kv::Kv(session)) } else { Box::new(static_roles::StaticRoles(session)) })
}

/// The paths and capabilities that `access` needs for names that start with `prefix`. `rest` stands for the rest of a name.
pub(super) fn rules(settings: &StoreSettings, access: Access, prefix: &str, rest: &str) -> Vec<(String, Vec<&'static str>)> {
    let mount = settings.mount();
    let path = |section: &str| format!("{mount}/{section}/{prefix}{rest}");
    if !settings.can_write() {
        let mut rules = vec![(format!("{mount}/static-roles/"), vec!["list"])];
        rules.extend([(path("static-roles"), vec!["read"]), (path("static-creds"), vec!["read"])]);
        rules.extend(access.rotate.then(|| (path("rotate-role"), vec!["update"])));
        return rules;
    }
    let mut rules = if access.write {
        vec![(path("data"), vec!["create", "read", "update"]), (path("metadata"), vec!["list", "patch", "read"])]
    } else {
        vec![(path("data"), vec!["read"]), (path("metadata"), vec!["list", "read"])]
    };
    rules.extend((folder_of(prefix) != prefix).then(|| (format!("{mount}/metadata/{}", folder_of(prefix)), vec!["list"])));
    rules.extend(access.delete.then(|| (path("delete"), vec!["update"])));
    rules
}

/// The prefix up to and including its last slash.
fn folder_of(prefix: &str) -> &str {
    &prefix[..prefix.rfind('/').map_or(0, |slash| slash + 1)]
}

/// Asks the server which capabilities the token has.
async fn check(session: &Session, access: Access, prefix: &str) -> Result<Permissions, StoreError> {
    let settings = &session.settings;
    let probes = rules(settings, access, prefix, &version_id::probe_name(""));
    let body = json!({ "paths": probes.iter().map(|(path, _)| path).collect::<Vec<_>>() });
    let granted = session.send(Method::POST, "sys/capabilities-self", Some(&body), Effect::Reads).await?.into_body()?;
    let mut permissions = Permissions::default();
    for ((probe, needed), (path, _)) in probes.iter().zip(rules(settings, access, prefix, "*")) {
        let granted = items(&granted["data"][probe]);
        let lacking = needed.iter().filter(|capability| !granted.iter().any(|has| has == "root" || has == **capability));
        permissions.missing.extend(lacking.map(|capability| format!("{capability} on {path}")));
    }
    if permissions.missing.is_empty() {
        // Capabilities do not show whether the mount exists.
        let section = if settings.can_write() { "metadata" } else { "static-roles" };
        session.fetch(&session.path(section, &version_id::probe_name(prefix))).await?;
    }
    Ok(permissions)
}
