//! Writes the configuration of a mount, and applies it to the mount's roles.

use super::role_settings::merge_settings;
use super::{MOUNTS, Role, aws, config_validation, issuers, kubernetes, load_settings, oidc, schema, stored_roles};
use crate::vault::Vault;
use crate::vault::auth::{Mount, require_root_namespace, supports_oidc};
use crate::vault::call::Call;
use crate::vault::pending_credential::undo_on_error;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::entry;
use node_domain::auth_type::AuthType;
use node_domain::identity::Issuer;
use node_domain::state::AuthMount;
use node_services::authn::trust_digest;
use proto::v1;
use serde_json::Value;

pub(super) async fn write_config(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    require_root_namespace(call)?;
    vault.authorize(call, "identities", "", mount.path).await?;
    let call = &schema::filter_config(mount.kind, call).map_err(Refusal::recorded)?;
    let needs_previous = [AuthType::Cert, AuthType::Aws].contains(&mount.kind) || !stored_roles(vault, mount).is_empty();
    let before = if needs_previous { load_settings(vault, call, MOUNTS, mount.path).await? } else { None };
    let config = match mount.kind {
        AuthType::Cert => merge_settings(call, before.clone()),
        AuthType::Aws => aws::validate_config(call, merge_settings(call, before.clone())).map_err(Refusal::recorded)?,
        // As in Vault, the request replaces the whole configuration.
        kind => config_validation::validate(vault, kind, call).await.map_err(Refusal::recorded)?,
    };
    let stored = vault.entry(MOUNTS, mount.path).and_then(|mut fields| fields.remove(AuthMount::TRUST));
    let trust =
        if supports_oidc(mount.kind) { trust_digest::updated_digest(stored, before.as_ref(), &config) } else { String::new() };
    // Some roles may already use the new configuration, if an earlier request failed partway.
    let configs: Vec<Call> = before.into_iter().chain([config.clone()]).map(|fields| call.with_body(fields)).collect();
    let params = call.with_body(config.clone());
    let default_role = params.text("default_role").map_err(Refusal::recorded)?;
    let source = issuers::source(mount.kind, &params).map_err(Refusal::recorded)?;
    let mut fields = entry([
        ("default_role", default_role.unwrap_or_default()),
        (Issuer::SOURCE, source.unwrap_or_default()),
        (AuthMount::TRUST, trust),
    ]);
    let is_first = vault.entry(MOUNTS, mount.path).is_none();
    let mut credential = None;
    if supports_oidc(mount.kind) {
        fields.extend(trust_digest::details(&config));
        credential = oidc::store_client_secret(vault, call, mount).await?;
    }
    if mount.kind == AuthType::Kubernetes {
        kubernetes::check_ca(call)?;
        credential = kubernetes::store_reviewer(vault, call, mount).await?;
    }
    let put = vault.put_entry(call, MOUNTS, mount.path, fields, &Value::Object(config).to_string()).await;
    undo_on_error(vault, call, credential, put).await?;
    if mount.kind == AuthType::Cert {
        return Ok(Reply::NoContent);
    }
    let mut warnings = Vec::new();
    for name in stored_roles(vault, mount) {
        warnings.extend(reactivate(&Role { vault, call, mount, name }, &configs, is_first).await?);
    }
    warnings.extend(vault.services.view().state.unconfirmed_provider_warning(mount.path));
    Ok(Reply::done(warnings))
}

/// Reactivates a role under its mount's new configuration. Returns a warning if the role then allows no logins, or was left
/// unchanged.
///
/// The role may have been activated under any of `configs`: the old one or the new one. `is_first` means that the mount had none
/// before.
async fn reactivate(role: &Role<'_>, configs: &[Call], is_first: bool) -> Result<Option<String>, Refusal> {
    let stored = role.load().await?.unwrap_or_default();
    let is_by_caller = role.has_caller_proof(&stored);
    let settings = role.call.with_body(role.sanitize(stored)?);
    // If the new configuration rejects the role's settings, so does `activate` below, and the role is deactivated.
    if role.has_diverged(configs, &settings).unwrap_or(false) {
        let name = &role.name;
        return Ok(Some(format!("role {name:?} was created or changed outside the Vault API, and was left unchanged")));
    }
    // A configuration may allow no logins with this role: for example, an OIDC role needs an OIDC client.
    let allows_logins = |mount: Option<&Call>| {
        let issuer = issuers::build_issuer(role.mount.kind, role.identity(), mount, &settings, v1::Grants::default());
        !matches!(issuer, Ok(None))
    };
    let is_inactive = role.active_grants().is_none() && allows_logins(configs.last());
    let is_first = is_first || !allows_logins(configs.first());
    let why = if is_inactive && !is_first {
        "it already allowed no logins before".to_owned()
    } else if is_inactive && !is_by_caller {
        "it was written by someone else or by an earlier release, and its author's permission to grant it has not been checked"
            .to_owned()
    } else {
        let activation = async { role.activate(&settings, role.prepare_grants(&settings).await?).await };
        match activation.await {
            Ok(warning) => return Ok(warning),
            // An earlier release stored settings that this one rejects.
            Err(refusal) if refusal.needs_record => {
                role.deactivate().await?;
                refusal.errors.join("; ")
            }
            Err(refusal) => return Err(refusal),
        }
    };
    Ok(Some(format!("role {:?} allows no logins until it is written again: {why}", role.name)))
}
