//! `auth/userpass/`: users, who log in with a password.

use super::entities::meet;
use super::grants::{grants, is_given, period_ms, show_grants, written};
use super::lifetimes::{Lifetimes, USER_PERIOD};
use super::tokens::place_of;
use super::{Mount, NAME, await_policies, granted, not_logged_in, only_without_namespace, role_updates, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Answer, Refusal, done_or, found};
use crate::vault::settings_store::{Entry, count, mark, number, put};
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

/// The kind of entries for settings that users do not have themselves (`vault_settings::USERS` in the domain).
pub(super) const KEPT: &str = "users";

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Answer, Refusal> {
    let mut segments = rest.splitn(3, '/');
    let mut next = || segments.next().unwrap_or_default();
    let (area, name, part) = (next(), next(), next());
    let user = mount.identity(&mount.stored_name(name));
    if area == "users" {
        mount.check_own(vault, &user)?;
    }
    match (area, part, call.verb) {
        ("login", "", Verb::Write) => login(vault, call, mount, name).await,
        ("users", "", Verb::List) if name.is_empty() => {
            let stored = users(call).await?.into_iter().filter_map(|user| mount.name_of(vault, &user.name));
            Answer::keys(stored.map(|name| mount.written_name(vault, &name)).collect())
        }
        ("users", "", Verb::Read) => {
            let asked = v1::UserRequest { name: user.clone() };
            let grants = found(client!(call.asker(), users_client::UsersClient).get(asked).await)?.grants.unwrap_or_default();
            Ok(Answer::data(shown(&grants, &vault.shelved(KEPT, &user).unwrap_or_default())))
        }
        ("users", "" | "password" | "policies", Verb::Write) => {
            let limited = match part {
                "password" => Some(call.limited_to(&["password", "password_hash"])),
                "policies" => Some(call.limited_to(&["policies", "token_policies"])),
                _ => None,
            };
            write(vault, limited.as_ref().unwrap_or(call), (user, name), part).await
        }
        ("users", "", Verb::Delete) => delete(vault, call, user).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn login(vault: &Vault, call: &Call, mount: &Mount<'_>, name: &str) -> Result<Answer, Refusal> {
    let asked = v1::LoginPasswordRequest {
        user: mount.identity(&mount.stored_name(name)),
        password: call.text("password")?.ok_or_else(|| Refusal::bad("missing password"))?,
        // A second factor, where the user has one.
        code: call.text("passcode")?.unwrap_or_default(),
    };
    let made = client!(call.asker(), login_client::LoginClient).password(asked).await;
    let made = made.map_err(|status| not_logged_in(status, "invalid username or password"))?.into_inner();
    let token = made.details.unwrap_or_default();
    let logins = vault.logins_naming(&token.principal);
    let (own, known_as) = place_of(&logins, mount.kind, &token.principal);
    meet(vault, &own, &token, &own.written_name(vault, known_as)).await?;
    Ok(granted(vault, &made.token, &token, json!({ "username": name }), call.now))
}

/// A user as Vault shows him.
fn shown(grants: &v1::Grants, kept: &Entry) -> Value {
    let mut shown = show_grants(grants);
    token_settings::show(&mut shown, kept);
    Lifetimes::of(grants, kept).show(&mut shown);
    shown["token_period"] = number(kept, USER_PERIOD).into();
    shown["policies"] = shown["token_policies"].clone();
    shown
}

/// The grants and the entry of a user after this request. The entry is empty where the grants say everything.
fn updated(call: &Call, before: Option<&Grants>, mut kept: Entry) -> Result<(v1::Grants, Entry), Refusal> {
    let lifetimes =
        before.map(|grants| Lifetimes::of(&identity::show_grants(grants), &kept)).unwrap_or_default().updated(call)?;
    let mut wanted = grants(call, before)?;
    token_settings::update(call, &wanted, &mut kept)?;
    put(&mut kept, USER_PERIOD, period_ms(call)?.map(|ms| count(ms.div_ceil(1000))));
    lifetimes.apply(&mut wanted, number(&kept, USER_PERIOD).saturating_mul(1000));
    // Without a TTL a user gets the maximum as one. The entry says so, because the default of the mount then applies.
    put(&mut kept, AuthMount::NO_TTL, Some(mark(lifetimes.ttl_ms == 0 && wanted.ttl_ms < LEASE_SECONDS * 1000)));
    lifetimes.store(&wanted, &mut kept);
    Ok((wanted, if token_settings::says_something(&kept) { kept } else { Entry::new() }))
}

/// Writes the entry of a user. A caller who may not write it can still change the user, unless the entry restricts tokens.
async fn keep(vault: &Vault, call: &Call, user: &str, kept: Entry) -> Result<(), Refusal> {
    let before = vault.shelved(KEPT, user).unwrap_or_default();
    if kept == before {
        return Ok(());
    }
    let is_limit = [&kept, &before].into_iter().any(token_settings::limits);
    let done =
        if kept.is_empty() { vault.unshelve(call, KEPT, user).await } else { vault.shelve(call, KEPT, user, kept, "").await };
    match done {
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN && !is_limit => Ok(()),
        done => done,
    }
}

async fn users(call: &Call) -> Result<Vec<v1::User>, Refusal> {
    let listed = client!(call.asker(), users_client::UsersClient).list(v1::ListUsersRequest {}).await?;
    Ok(listed.into_inner().users)
}

/// Makes a user, or changes one: all of it, or `part`, for which it has to be there.
async fn write(vault: &Vault, call: &Call, (user, name): (String, &str), part: &str) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    // Before anything is said that differs for a user who is there.
    vault.check_may(call, "identities", "", &user).await?;
    call.refuse_any(&["password_hash"], "Send the password itself").map_err(Refusal::recorded)?;
    let password = call.text("password")?;
    let view = vault.door.view();
    let known = IdentityName::parse(&user).ok().and_then(|name| view.state.identity().user(&name).cloned());
    if known.is_none() && !part.is_empty() {
        return Err(Refusal::bad("username does not exist").recorded());
    }
    // A new user gets no settings of a deleted one with the same name.
    let mut before = known.as_ref().and_then(|_| vault.shelved(KEPT, &user)).unwrap_or_default();
    put(&mut before, NAME, is_hashed(&user).then(|| name.to_owned()));
    let (mut wanted, kept) = updated(call, known.as_ref().map(|user| &user.grants), before)?;
    await_policies(vault, call, &mut wanted.policies).await?;
    let Some(known) = known else {
        let password = password.ok_or_else(|| Refusal::bad("missing password"))?;
        // First, so that a user never exists without his limits.
        keep(vault, call, &user, kept).await?;
        let asked = v1::CreateUserRequest { name: user.clone(), password, grants: Some(wanted), requires_totp: false };
        let created = client!(call.asker(), users_client::UsersClient).create(asked).await;
        if created.as_ref().is_err_and(|status| matches!(status.code(), Code::PermissionDenied | Code::InvalidArgument)) {
            drop(keep(vault, call, &user, Entry::new()).await);
        }
        call.warn_all(created?.into_inner().warnings);
        return written(call);
    };
    let grants = identity::grants(Some(&wanted)).map_err(|why| Refusal::bad(why.to_string()))?;
    let update = RoleUpdate::User { name: known.name.clone(), grants };
    let is_changed = !is_given(&known.grants, &wanted);
    if is_changed || password.is_some() {
        // Otherwise the settings and the password would be changed by a request that is refused.
        vault.check_command(call, &Command::Identity(Box::new(update.clone().revoking()))).await?;
    }
    keep(vault, call, &user, kept).await?;
    let new_password = match password {
        Some(password) if is_new_password(vault, call, &known, &password).await? => Some(password),
        _ => None,
    };
    if let Some(password) = new_password {
        let asked = v1::SetPasswordRequest { name: user.clone(), password, current: String::new() };
        client!(call.asker(), users_client::UsersClient).set_password(asked).await?;
    } else if !is_changed {
        // Nothing changes. Whether the caller may ask for it is for the service to say.
        client!(call.asker(), users_client::UsersClient).get(v1::UserRequest { name: user.clone() }).await?;
    }
    if is_changed {
        role_updates::submit(vault, call, (Operation::UserGrant, &user), Ok(update)).await?;
    }
    written(call)
}

/// Setting a password revokes the user's tokens, and Terraform sends the same one with every change. So the same one is set again only
/// to end a lockout.
async fn is_new_password(vault: &Vault, call: &Call, user: &User, password: &str) -> Result<bool, Refusal> {
    let waiter = Waiter::new(call.introduction().1, LOGIN_DEADLINE);
    let is_same = vault.door.authn.passwords.fits(password, user.password.as_ref(), waiter).await.map_err(Refused::from)?;
    Ok(!is_same || user.failures.is_locked_at(call.now))
}

async fn delete(vault: &Vault, call: &Call, user: String) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    let asked = v1::UserRequest { name: user.clone() };
    let deleted = client!(call.asker(), users_client::UsersClient).delete(asked).await;
    // A Vault policy does not say which of the items its holder may know, so they are only counted.
    let leaver = PrincipalName::parse(&user).ok().filter(|_| deleted.is_ok());
    call.warn_all(leaver.and_then(|name| leavers::remaining(&vault.door.view().state, &name, |_| false)));
    done_or(deleted, Code::NotFound)?;
    keep(vault, call, &user, Entry::new()).await.map(|()| Answer::Nothing)
}

pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    for user in users(call).await? {
        if mount.name_of(vault, &user.name).is_some() {
            delete(vault, call, user.name).await?;
        }
    }
    Ok(())
}
