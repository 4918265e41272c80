//! `auth/userpass/`: users, who log in with a password.

use super::grants::{grants, is_given, period_ms, renewed_each, show_grants, written};
use super::known::meet;
use super::tokens::place_of;
use super::{Mount, await_policies, granted, not_logged_in, only_without_namespace, token_settings};
use crate::vault::answer::{Answer, Refusal, done_or, found};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::shelf::{Entry, mark, number, put};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_domain::Command;
use node_domain::identity::IdentityCommand;
use node_domain::ids::IdentityName;
use node_domain::state::AuthMount;
use node_services::api::identity;
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// The kind of entries for settings that users do not have themselves (`vault_settings::USERS` in the domain).
const KEPT: &str = "users";

/// Durations of a login: the current name and the older one. A period changes the durations that the user gets, so those that the
/// client wrote are kept in the entry.
const TIMES: [(&str, &str); 3] = [("token_ttl", "ttl"), ("token_max_ttl", "max_ttl"), ("token_period", "period")];

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Answer, Refusal> {
    let mut segments = rest.splitn(3, '/');
    let mut next = || segments.next().unwrap_or_default();
    let (area, name, part) = (next(), next(), next());
    let user = mount.identity(name);
    match (area, part, call.verb) {
        ("login", "", Verb::Write) => login(vault, call, mount, name).await,
        ("users", "", Verb::List) if name.is_empty() => {
            let logins = vault.logins();
            Answer::keys(users(call).await?.into_iter().filter_map(|user| mount.name_of(&user.name, &logins)).collect())
        }
        ("users", "", Verb::Read) => {
            let asked = v1::UserRequest { name: user.clone() };
            let grants = found(client!(call.asker(), users_client::UsersClient).get(asked).await)?.grants.unwrap_or_default();
            Ok(Answer::data(shown(&grants, &vault.shelved(KEPT, &user).unwrap_or_default())))
        }
        ("users", "" | "password" | "policies", Verb::Write) => write(vault, call, user, part).await,
        ("users", "", Verb::Delete) => delete(vault, call, user).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn login(vault: &Vault, call: &Call, mount: &Mount<'_>, name: &str) -> Result<Answer, Refusal> {
    let asked = v1::LoginPasswordRequest {
        user: mount.identity(name),
        password: call.text("password")?.ok_or_else(|| Refusal::bad("missing password"))?,
        // A second factor, where the user has one.
        code: call.text("passcode")?.unwrap_or_default(),
    };
    let made = client!(call.asker(), login_client::LoginClient).password(asked).await;
    let made = made.map_err(|status| not_logged_in(status, "invalid username or password"))?.into_inner();
    let token = made.details.unwrap_or_default();
    let logins = vault.logins();
    let (own, known_as) = place_of(&logins, mount.kind, &token.principal);
    meet(vault, &own, &token, known_as).await?;
    Ok(granted(vault, &made.token, &token, json!({ "username": name }), call.now))
}

/// A user as Vault shows him.
fn shown(grants: &v1::Grants, kept: &Entry) -> Value {
    let mut shown = show_grants(grants);
    token_settings::show(&mut shown, kept);
    if kept.contains_key(AuthMount::NO_TTL) {
        shown["token_ttl"] = 0.into();
    }
    if kept.contains_key("token_period") {
        TIMES.iter().for_each(|(name, _)| shown[*name] = number(kept, name).into());
    }
    shown["policies"] = shown["token_policies"].clone();
    shown
}

/// The entry of a user after this request; empty where he has all settings himself.
fn settings(call: &Call, mut kept: Entry, wanted: &v1::Grants) -> Result<Entry, Refusal> {
    token_settings::update(call, wanted, &mut kept)?;
    for (name, older) in TIMES {
        let said = call.span_ms(name)?.or(call.span_ms(older)?);
        put(&mut kept, name, said.map(|ms| if ms == 0 { String::new() } else { (ms / 1000).to_string() }));
    }
    let is_needed = token_settings::says_something(&kept) || kept.contains_key("token_period");
    Ok(if is_needed { kept } else { Entry::new() })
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
async fn write(vault: &Vault, call: &Call, user: String, part: &str) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    // Before anything is said that differs for a user who is there.
    vault.check_may(call, "identities", "", &user).await?;
    call.refuse_any(&["password_hash"], "Send the password itself").map_err(Refusal::recorded)?;
    let password = call.text("password")?;
    let has_password = password.is_some();
    let view = vault.door.view();
    let known = IdentityName::parse(&user).ok().and_then(|name| view.state.identity().user(&name).cloned());
    if known.is_none() && !part.is_empty() {
        return Err(Refusal::bad("username does not exist").recorded());
    }
    let mut wanted = grants(call, known.as_ref().map(|user| &user.grants))?;
    // A new user gets no settings of a deleted one with the same name.
    let mut before = known.as_ref().and_then(|_| vault.shelved(KEPT, &user)).unwrap_or_default();
    // Without a TTL a user gets the maximum as one. The entry says so, because the default of the mount then applies.
    let longest_ms = LEASE_SECONDS * 1000;
    let had_no_ttl = before.contains_key(AuthMount::NO_TTL) || known.as_ref().is_none_or(|user| user.grants.ttl_ms == longest_ms);
    let has_no_ttl = call.span_ms("token_ttl")?.or(call.span_ms("ttl")?).map_or(had_no_ttl, |ms| ms == 0);
    put(&mut before, AuthMount::NO_TTL, Some(mark(has_no_ttl && wanted.ttl_ms < longest_ms)));
    let kept = settings(call, before, &wanted)?;
    renewed_each(&mut wanted, period_ms(call)?.unwrap_or(0));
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
        created?;
        return written(call);
    };
    if !is_given(&known.grants, &wanted) {
        // Otherwise the settings and the password would be changed by a request that is refused.
        let grants = identity::grants(Some(&wanted)).map_err(|why| Refusal::bad(why.to_string()))?;
        let command = IdentityCommand::SetUserGrants { name: known.name.clone(), grants };
        vault.check_command(call, &Command::Identity(Box::new(command))).await?;
    }
    keep(vault, call, &user, kept).await?;
    if let Some(password) = password {
        let asked = v1::SetPasswordRequest { name: user.clone(), password, current: String::new() };
        client!(call.asker(), users_client::UsersClient).set_password(asked).await?;
    }
    if !is_given(&known.grants, &wanted) {
        let asked = v1::SetGrantsRequest { name: user, grants: Some(wanted) };
        client!(call.asker(), users_client::UsersClient).set_grants(asked).await?;
    } else if !has_password {
        // Nothing changes. Whether the caller may ask for it is for the service to say.
        client!(call.asker(), users_client::UsersClient).get(v1::UserRequest { name: user }).await?;
    }
    written(call)
}

async fn delete(vault: &Vault, call: &Call, user: String) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    let asked = v1::UserRequest { name: user.clone() };
    done_or(client!(call.asker(), users_client::UsersClient).delete(asked).await, Code::NotFound)?;
    keep(vault, call, &user, Entry::new()).await.map(|()| Answer::Nothing)
}

pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    let logins = vault.logins();
    for user in users(call).await? {
        if mount.name_of(&user.name, &logins).is_some() {
            delete(vault, call, user.name).await?;
        }
    }
    Ok(())
}
