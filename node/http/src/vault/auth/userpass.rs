//! `auth/userpass/`: users, who log in with a password.

use super::entities::link_entity;
use super::grants::{grants_to_json, is_unchanged, parse_grants, period_ms, write_reply};
use super::lifetimes::{Lifetimes, USER_PERIOD};
use super::tokens::owner_mount;
use super::{Mount, NAME, auth_reply, ensure_policies, login_error, require_root_namespace, role_updates, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Refusal, Reply, ignore_code, or_not_found};
use crate::vault::settings_store::{Entry, encode_flag, encode_number, number, set_field};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_core::status::Refused;
use node_domain::Command;
use node_domain::identity::{Grants, RoleUpdate, User};
use node_domain::ids::{IdentityName, PrincipalName};
use node_domain::mount_names::is_hashed;
use node_domain::operation::Operation;
use node_domain::state::AuthMount;
use node_services::api::{identity, leavers};
use node_services::authn::queue::{LOGIN_DEADLINE, Waiter};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// The settings store entry kind for settings that Holdfast users lack (`vault_settings::USERS` in the domain).
pub(super) const USERS: &str = "users";

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Reply, Refusal> {
    let mut segments = rest.splitn(3, '/');
    let mut next = || segments.next().unwrap_or_default();
    let resource = next();
    let name = next();
    let part = next();
    let user = mount.identity(&mount.stored_name(name));
    if resource == "users" {
        mount.check_ownership(vault, &user)?;
    }
    match (resource, part, call.verb) {
        ("login", "", Verb::Write) => login(vault, call, mount, name).await,
        ("users", "", Verb::List) if name.is_empty() => {
            let stored = list_users(call).await?.into_iter().filter_map(|user| mount.stored_name_of(vault, &user.name));
            Reply::keys(stored.map(|name| mount.client_name(vault, &name)).collect())
        }
        ("users", "", Verb::Read) => {
            let request = v1::UserRequest { name: user.clone() };
            let grants =
                or_not_found(client!(call.requester(), users_client::UsersClient).get(request).await)?.grants.unwrap_or_default();
            Ok(Reply::data(user_to_json(&grants, &vault.entry(USERS, &user).unwrap_or_default())))
        }
        ("users", "" | "password" | "policies", Verb::Write) => {
            let limited = match part {
                "password" => Some(call.limited_to(&["password", "password_hash"])),
                "policies" => Some(call.limited_to(&["policies", "token_policies"])),
                _ => None,
            };
            write(vault, limited.as_ref().unwrap_or(call), user, name, part).await
        }
        ("users", "", Verb::Delete) => delete(vault, call, user).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn login(vault: &Vault, call: &Call, mount: &Mount<'_>, name: &str) -> Result<Reply, Refusal> {
    let request = v1::LoginPasswordRequest {
        user: mount.identity(&mount.stored_name(name)),
        password: call.text("password")?.ok_or_else(|| Refusal::invalid("missing password"))?,
        // The second factor, if the user has one.
        code: call.text("passcode")?.unwrap_or_default(),
    };
    let response = client!(call.requester(), login_client::LoginClient).password(request).await;
    let response = response.map_err(|status| login_error(status, "invalid username or password"))?.into_inner();
    let token = response.details.unwrap_or_default();
    let mounts = vault.auth_mounts_for(&token.principal);
    let (owner, stored) = owner_mount(&mounts, mount.kind, &token.principal);
    link_entity(vault, &owner, &token, &owner.client_name(vault, stored)).await?;
    Ok(auth_reply(vault, &response.token, &token, json!({ "username": name }), call.now))
}

/// Builds the response data for a user.
fn user_to_json(grants: &v1::Grants, settings: &Entry) -> Value {
    let mut data = grants_to_json(grants);
    token_settings::add_to(&mut data, settings);
    Lifetimes::load(grants, settings).add_to(&mut data);
    data["token_period"] = number(settings, USER_PERIOD).into();
    data["policies"] = data["token_policies"].clone();
    data
}

/// Returns a user's grants and settings entry after this request. The entry is empty if the grants capture everything.
fn apply_request(call: &Call, before: Option<&Grants>, mut settings: Entry) -> Result<(v1::Grants, Entry), Refusal> {
    let lifetimes =
        before.map(|grants| Lifetimes::load(&identity::grants_to_proto(grants), &settings)).unwrap_or_default().merge(call)?;
    let mut wanted = parse_grants(call, before)?;
    token_settings::update(call, &wanted, &mut settings)?;
    set_field(&mut settings, USER_PERIOD, period_ms(call)?.map(|ms| encode_number(ms.div_ceil(1000))));
    lifetimes.apply(&mut wanted, number(&settings, USER_PERIOD).saturating_mul(1000));
    // Without a TTL the grants get the maximum. The entry records that none was set, so that the mount's default applies.
    set_field(&mut settings, AuthMount::NO_TTL, Some(encode_flag(lifetimes.ttl_ms == 0 && wanted.ttl_ms < LEASE_SECONDS * 1000)));
    lifetimes.store(&wanted, &mut settings);
    Ok((wanted, if token_settings::has_settings(&settings) { settings } else { Entry::new() }))
}

/// Writes the entry of a user. A caller who may not write it can still change the user, unless the entry restricts tokens.
async fn save_settings(vault: &Vault, call: &Call, user: &str, settings: Entry) -> Result<(), Refusal> {
    let before = vault.entry(USERS, user).unwrap_or_default();
    if settings == before {
        return Ok(());
    }
    let restricts_tokens = [&settings, &before].into_iter().any(token_settings::has_limits);
    let result = if settings.is_empty() {
        vault.delete_entry(call, USERS, user).await
    } else {
        vault.put_entry(call, USERS, user, settings, "").await
    };
    match result {
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN && !restricts_tokens => Ok(()),
        result => result,
    }
}

async fn list_users(call: &Call) -> Result<Vec<v1::User>, Refusal> {
    let listed = client!(call.requester(), users_client::UsersClient).list(v1::ListUsersRequest {}).await?;
    Ok(listed.into_inner().users)
}

/// Creates or updates a user. If `part` names a single setting, the user must exist.
async fn write(vault: &Vault, call: &Call, user: String, name: &str, part: &str) -> Result<Reply, Refusal> {
    require_root_namespace(call)?;
    // Authorize first, so that errors do not reveal whether the user exists.
    vault.authorize(call, "identities", "", &user).await?;
    call.refuse_any(&["password_hash"], "Send the password itself").map_err(Refusal::recorded)?;
    let password = call.text("password")?;
    let view = vault.services.view();
    let existing = IdentityName::parse(&user).ok().and_then(|name| view.state.identity().user(&name).cloned());
    if existing.is_none() && !part.is_empty() {
        return Err(Refusal::invalid("username does not exist").recorded());
    }
    // A new user gets no settings of a deleted one with the same name.
    let mut before = existing.as_ref().and_then(|_| vault.entry(USERS, &user)).unwrap_or_default();
    set_field(&mut before, NAME, is_hashed(&user).then(|| name.to_owned()));
    let (mut wanted, settings) = apply_request(call, existing.as_ref().map(|user| &user.grants), before)?;
    ensure_policies(vault, call, &mut wanted.policies).await?;
    let Some(existing) = existing else {
        let password = password.ok_or_else(|| Refusal::invalid("missing password"))?;
        // Save the settings first, so that a user never exists without their limits.
        save_settings(vault, call, &user, settings).await?;
        let request = v1::CreateUserRequest { name: user.clone(), password, grants: Some(wanted), requires_totp: false };
        let created = client!(call.requester(), users_client::UsersClient).create(request).await;
        if created.as_ref().is_err_and(|status| matches!(status.code(), Code::PermissionDenied | Code::InvalidArgument)) {
            drop(save_settings(vault, call, &user, Entry::new()).await);
        }
        call.warn_all(created?.into_inner().warnings);
        return write_reply(call);
    };
    let grants = identity::parse_grants(Some(&wanted)).map_err(|why| Refusal::invalid(why.to_string()))?;
    let update = RoleUpdate::User { name: existing.name.clone(), grants };
    let is_changed = !is_unchanged(&existing.grants, &wanted);
    if is_changed || password.is_some() {
        // Otherwise the settings and the password would be changed by a request that is refused.
        vault.check_command(call, &Command::Identity(Box::new(update.clone().into_revoking_command()))).await?;
    }
    save_settings(vault, call, &user, settings).await?;
    let new_password = match password {
        Some(password) if should_set_password(vault, call, &existing, &password).await? => Some(password),
        _ => None,
    };
    if let Some(password) = new_password {
        let request = v1::SetPasswordRequest { name: user.clone(), password, current: String::new() };
        client!(call.requester(), users_client::UsersClient).set_password(request).await?;
    } else if !is_changed {
        // Nothing changes, but the service must still check the caller's permission.
        client!(call.requester(), users_client::UsersClient).get(v1::UserRequest { name: user.clone() }).await?;
    }
    if is_changed {
        role_updates::submit(vault, call, Operation::UserGrant, &user, Ok(update)).await?;
    }
    write_reply(call)
}

/// Whether the password must be set: it differs from the current one, or the user is locked out. Setting a password revokes the
/// user's tokens, and Terraform resends the same one with every change.
async fn should_set_password(vault: &Vault, call: &Call, user: &User, password: &str) -> Result<bool, Refusal> {
    let waiter = Waiter::new(call.token_and_ip().1, LOGIN_DEADLINE);
    let is_same = vault.services.authn.passwords.verify(password, user.password.as_ref(), waiter).await.map_err(Refused::from)?;
    Ok(!is_same || user.failures.is_locked_at(call.now))
}

async fn delete(vault: &Vault, call: &Call, user: String) -> Result<Reply, Refusal> {
    require_root_namespace(call)?;
    let request = v1::UserRequest { name: user.clone() };
    let deleted = client!(call.requester(), users_client::UsersClient).delete(request).await;
    // Vault policies cannot express which of the user's leftover credentials and settings the caller may see, so the warning
    // gives only their number.
    let leaver = PrincipalName::parse(&user).ok().filter(|_| deleted.is_ok());
    call.warn_all(leaver.and_then(|name| leavers::leftover_warning(&vault.services.view().state, &name, |_| false)));
    ignore_code(deleted, Code::NotFound)?;
    save_settings(vault, call, &user, Entry::new()).await.map(|()| Reply::NoContent)
}

pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    for user in list_users(call).await? {
        if mount.stored_name_of(vault, &user.name).is_some() {
            delete(vault, call, user.name).await?;
        }
    }
    Ok(())
}
