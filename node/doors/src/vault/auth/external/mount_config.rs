//! Writes the configuration of a mount, and applies it to the mount's roles.

use super::role_settings::added;
use super::{MOUNTS, Role, aws, config_validation, issuers, kubernetes, names, oidc, said_of, schema};
use crate::vault::Vault;
use crate::vault::auth::{AWS, Mount, has_browsers, only_without_namespace};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::entry;
use node_domain::identity::Issuer;
use node_domain::state::AuthMount;
use node_services::authn::trust;
use proto::v1;
use serde_json::Value;

pub(super) async fn set_mount(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    vault.check_may(call, "identities", "", mount.path).await?;
    let call = &schema::mount(mount.kind, call).map_err(Refusal::recorded)?;
    let has_before = ["cert", AWS].contains(&mount.kind) || !names(vault, mount).is_empty();
    let before = if has_before { said_of(vault, call, MOUNTS, mount.path).await? } else { None };
    let said = match mount.kind {
        "cert" => added(call, before.clone()),
        AWS => aws::checked_config(call, added(call, before.clone())).map_err(Refusal::recorded)?,
        // As in Vault, all of it is said anew.
        kind => config_validation::checked(vault, kind, call).await.map_err(Refusal::recorded)?,
    };
    let stored = vault.shelved(MOUNTS, mount.path).and_then(|mut about| about.remove(AuthMount::TRUST));
    let trust = if has_browsers(mount.kind) { trust::after_write(stored, before.as_ref(), &said) } else { String::new() };
    // Some roles may have the new settings already, if an earlier request ended halfway.
    let settings: Vec<Call> = before.into_iter().chain([said.clone()]).map(|about| call.with_body(about)).collect();
    let whole = call.with_body(said.clone());
    let usual = whole.text("default_role").map_err(Refusal::recorded)?;
    let source = issuers::source(mount.kind, &whole).map_err(Refusal::recorded)?;
    let mut about = entry([
        ("default_role", usual.unwrap_or_default()),
        (Issuer::SOURCE, source.unwrap_or_default()),
        (AuthMount::TRUST, trust),
    ]);
    let is_first = vault.shelved(MOUNTS, mount.path).is_none();
    if has_browsers(mount.kind) {
        about.extend(trust::details(&said));
        oidc::keep_secret(vault, call, mount).await?;
    }
    if mount.kind == "kubernetes" {
        kubernetes::check_ca(call)?;
        kubernetes::store_reviewer(vault, call, mount).await?;
    }
    vault.shelve(call, MOUNTS, mount.path, about, &Value::Object(said).to_string()).await?;
    if mount.kind == "cert" {
        return Ok(Answer::Nothing);
    }
    let mut warnings = Vec::new();
    for name in names(vault, mount) {
        warnings.extend(put_again(&Role { vault, call, mount, name }, &settings, is_first).await?);
    }
    warnings.extend(vault.door.view().state.unconfirmed_provider_warning(mount.path));
    Ok(Answer::done(warnings))
}

/// Puts a role in force under the new settings of its mount. Returns a warning where nobody can log in by the role then, or where it
/// was not changed.
///
/// The role may have been put under each of `settings`: the old ones and the new ones. `is_first` says that the mount had none before.
async fn put_again(role: &Role<'_>, settings: &[Call], is_first: bool) -> Result<Option<String>, Refusal> {
    let kept = role.said().await?.unwrap_or_default();
    let is_own = role.is_word_of_caller(&kept);
    let said = role.call.with_body(role.confirmed(kept)?);
    // If the new settings refuse what was said, `put` refuses it below, too, and the role ends.
    if role.is_other(settings, &said).unwrap_or(false) {
        let name = &role.name;
        return Ok(Some(format!("role {name:?} was created or changed outside the Vault API, and was left unchanged")));
    }
    // Some settings let nobody in by it: its people may come with a browser, and this cluster may be no client of their issuer.
    let lets_in = |mount: Option<&Call>| {
        let issuer = issuers::issuer(role.mount.kind, role.identity(), mount, &said, v1::Grants::default());
        !matches!(issuer, Ok(None))
    };
    let is_out = role.given().is_none() && lets_in(settings.last());
    let is_first = is_first || !lets_in(settings.first());
    let why = if is_out && !is_first {
        "it already allowed no logins before".to_owned()
    } else if is_out && !is_own {
        "it was written by someone else or by an earlier release, and its author's permission to grant it has not been checked"
            .to_owned()
    } else {
        let put = async { role.put(&said, role.wanted(&said).await?).await };
        match put.await {
            Ok(warning) => return Ok(warning),
            // It was kept by a release that took what this one refuses.
            Err(refusal) if refusal.is_own => {
                role.shut_out().await?;
                refusal.errors.join("; ")
            }
            Err(refusal) => return Err(refusal),
        }
    };
    Ok(Some(format!("role {:?} allows no logins until it is written again: {why}", role.name)))
}
