//! `auth/token/`: routes the token store's endpoints, and implements lookup, renewal and revocation.

use super::entities::TokenDetails;
use super::token_creation::create;
use super::{Mount, ROOT, auth_reply, is_renewable, seconds_left, token_policies, token_roles};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::Entry;
use crate::vault::sys::wrapping::creation_path;
use crate::vault::times::{rfc3339_ms, seconds_between};
use crate::vault::{Vault, client};
use node_domain::Command;
use node_domain::auth_type::AuthType;
use node_domain::identity::IdentityCommand;
use node_domain::ids::Accessor;
use node_domain::mount_names::name_in_mount;
use node_domain::operation::Operation;
use node_services::api::tokens::renew_token;
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tonic::{Code, Status};

pub(super) async fn route(vault: &Vault, call: &Call, rest: &str) -> Result<Reply, Refusal> {
    let (operation, name) = rest.split_once('/').unwrap_or((rest, ""));
    let is_write = call.verb == Verb::Write;
    match (operation, name) {
        ("create", role) if is_write => create(vault, call, (!role.is_empty()).then_some(role), false).await,
        ("create-orphan", "") if is_write => create(vault, call, None, true).await,
        ("lookup-self", "") => Ok(Reply::data(token_to_json(vault, call, &vault.lookup_self(call).await?, &call.token))),
        ("lookup", "") => lookup(vault, call).await,
        ("lookup-accessor", "") if is_write => {
            let accessor = required_accessor(call)?;
            match find(call, &accessor).await {
                Ok(found) => Ok(Reply::data(token_to_json(vault, call, &found, ""))),
                Err(status) => {
                    wrapping_token(vault, call, &accessor, &status).ok_or_else(|| lookup_error(status, "invalid accessor"))
                }
            }
        }
        ("renew-self" | "renew" | "renew-accessor", "") if is_write => renew(vault, call, operation).await,
        ("revoke-self", "") if is_write => revoke(call, String::new()).await,
        ("revoke", "") if is_write => revoke(call, token_accessor(vault, &call.text("token")?.unwrap_or_default())).await,
        ("revoke-accessor", "") if is_write => revoke_accessor(vault, call).await,
        ("revoke-orphan", "") if is_write => revoke_orphan(vault, call).await,
        ("accessors", "") if call.verb == Verb::List => {
            let all = client!(call.requester(), tokens_client::TokensClient).list(v1::ListTokensRequest {}).await?.into_inner();
            Reply::keys(all.tokens.into_iter().map(|token| token.accessor).collect())
        }
        ("tidy", "") if is_write => vault.authenticate(call).await.map(|_| Reply::tidy()),
        ("roles", name) => token_roles::route(vault, call, name).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Returns the `accessor` parameter. It must not be empty, which would mean the caller's own token.
fn required_accessor(call: &Call) -> Result<String, Refusal> {
    call.nonempty_text("accessor")?.ok_or_else(|| Refusal::invalid("missing accessor"))
}

/// The accessor of the token with this text.
fn token_accessor(vault: &Vault, text: &str) -> String {
    Accessor::from_hash(&vault.services.barrier.token_hash(text.trim())).to_string()
}

/// Builds the data of a token lookup response.
fn token_to_json(vault: &Vault, call: &Call, token: &v1::Token, text: &str) -> Value {
    let lifetime = |end_ms: u64| seconds_between(token.created_at_ms, end_ms);
    let is_explicit = |seconds: &u64| token.login() == Some(v1::LoginMethod::Token) && *seconds < LEASE_SECONDS;
    let explicit = Some(lifetime(token.expires_latest_at_ms)).filter(is_explicit).unwrap_or(0);
    let details = TokenDetails::load(vault, token);
    let mut data = json!({
        "accessor": token.accessor,
        "creation_time": token.created_at_ms / 1000,
        "creation_ttl": if token.renewal_ms > 0 { token.renewal_ms / 1000 } else { lifetime(token.expires_at_ms) },
        "display_name": token.principal,
        "expire_time": if token.expires_at_ms == 0 { Value::Null } else { rfc3339_ms(token.expires_at_ms).into() },
        "explicit_max_ttl": explicit,
        "id": text,
        "issue_time": rfc3339_ms(token.created_at_ms),
        "meta": metadata(vault, token),
        "num_uses": token.uses_left.unwrap_or(0),
        "orphan": token.parent.is_empty(),
        "path": token_path(&vault.token_auth_mounts(token), token),
        "policies": token_policies(token, details.attrs.as_ref()),
        "renewable": is_renewable(token),
        "ttl": seconds_left(token, call.now),
        "type": "service",
    });
    if details.is_periodic {
        data["period"] = (token.renewal_ms / 1000).into();
    }
    details.add_to(&mut data, token);
    data
}

/// Looks up a wrapping token by its accessor, if the ordinary lookup was permitted but `failed` with `NotFound`.
fn wrapping_token(vault: &Vault, call: &Call, accessor: &str, failed: &Status) -> Option<Reply> {
    let view = vault.services.view();
    let accessor = Accessor::parse(accessor).ok()?;
    let wrapped = view.state.identity().wrapped_by_accessor(&accessor, call.now).filter(|_| failed.code() == Code::NotFound)?;
    let created_ms = wrapped.created.as_ms();
    let expires_ms = wrapped.expires.as_ms();
    let seconds_from = |ms: u64| seconds_between(ms, expires_ms);
    Some(Reply::data(json!({
        "accessor": accessor.to_string(),
        "creation_time": created_ms / 1000,
        "creation_ttl": seconds_from(created_ms),
        "display_name": "",
        "entity_id": "",
        "expire_time": rfc3339_ms(expires_ms),
        "explicit_max_ttl": seconds_from(created_ms),
        "id": "",
        "issue_time": rfc3339_ms(created_ms),
        "meta": null,
        "num_uses": 1,
        "orphan": true,
        "path": creation_path(&wrapped.about),
        "policies": ["response-wrapping"],
        "renewable": false,
        "ttl": seconds_from(call.now.as_ms()),
        "type": "service",
    })))
}

/// Returns the metadata of a login token: its user or role name.
fn metadata(vault: &Vault, token: &v1::Token) -> Value {
    let mounts = vault.token_auth_mounts(token);
    let client_name = |(mount, stored): (Mount<'_>, &str)| mount.client_name(vault, stored);
    match (token.login(), token.principal.strip_prefix("machine/")) {
        (Some(v1::LoginMethod::Machine), Some(name)) => {
            json!({ "role_name": client_name(owner_mount(&mounts, AuthType::AppRole, name)) })
        }
        (Some(v1::LoginMethod::Password), _) => {
            json!({ "username": client_name(owner_mount(&mounts, AuthType::Userpass, &token.principal)) })
        }
        (Some(v1::LoginMethod::Jwt | v1::LoginMethod::Certificate), _) => {
            let (mount, stored) = login_role(&mounts, token);
            // The principal does not show whether the role belongs to `jwt/` or `kubernetes/`, so look for its client name in
            // both.
            let name = client_name((mount, stored));
            let kubernetes_name = || client_name((Mount { kind: AuthType::Kubernetes, path: "kubernetes" }, stored));
            json!({ "role": if name == stored { kubernetes_name() } else { name } })
        }
        _ => Value::Null,
    }
}

/// The name of the user, machine or role that a token has logged in with.
pub(super) fn login_identity(token: &v1::Token) -> Option<&str> {
    let principal = token.principal.as_str();
    match token.login() {
        Some(v1::LoginMethod::Password) => Some(principal),
        Some(v1::LoginMethod::Machine) => Some(principal.strip_prefix("machine/").unwrap_or(principal)),
        Some(v1::LoginMethod::Certificate | v1::LoginMethod::Jwt) => principal.split('/').nth(1),
        _ => None,
    }
}

/// Returns the API path that issued a token.
pub(in crate::vault) fn token_path(mounts: &BTreeMap<String, Entry>, token: &v1::Token) -> String {
    let principal = token.principal.as_str();
    let (Mount { kind, path }, name) = match token.login() {
        Some(v1::LoginMethod::Password) => owner_mount(mounts, AuthType::Userpass, principal),
        Some(v1::LoginMethod::Machine) => owner_mount(mounts, AuthType::AppRole, login_identity(token).unwrap_or_default()),
        Some(v1::LoginMethod::Certificate | v1::LoginMethod::Jwt) => login_role(mounts, token),
        // The initial root token also has no parent, so root tokens are not reported as `create-orphan`.
        _ if token.parent.is_empty() && !token.policies.iter().any(|policy| policy == ROOT) => {
            return "auth/token/create-orphan".to_owned();
        }
        _ => return "auth/token/create".to_owned(),
    };
    match kind {
        AuthType::Userpass => format!("auth/{path}/login/{name}"),
        AuthType::Ldap => format!("auth/{path}/login/{}", principal.splitn(3, '/').nth(2).unwrap_or_default()),
        _ => format!("auth/{path}/login"),
    }
}

/// Returns the mount and the stored name of the role that a certificate or JWT login used.
pub(super) fn login_role<'a>(mounts: &'a BTreeMap<String, Entry>, token: &'a v1::Token) -> (Mount<'a>, &'a str) {
    let kind = if token.login() == Some(v1::LoginMethod::Certificate) { AuthType::Cert } else { AuthType::Jwt };
    owner_mount(mounts, kind, token.principal.split('/').nth(1).unwrap_or_default())
}

/// Returns the mount that owns a user, machine or role, and its stored name there. `name` is its Holdfast name, which is prefixed
/// with the mount's path unless the mount is built in. The path of the login request is irrelevant.
pub(super) fn owner_mount<'a>(mounts: &'a BTreeMap<String, Entry>, kind: AuthType, name: &'a str) -> (Mount<'a>, &'a str) {
    let owner = mounts.iter().find_map(|(path, settings)| {
        let mount = Mount::new(path, settings)?;
        let is_same_kind = mount.kind == kind
            || (kind == AuthType::Jwt
                && [AuthType::Kubernetes, AuthType::Aws, AuthType::Ldap, AuthType::Oidc].contains(&mount.kind));
        if !is_same_kind || mount.is_built_in() {
            return None;
        }
        Some((mount, name_in_mount(path, name)?))
    });
    owner.unwrap_or((Mount { kind, path: kind.word() }, name))
}

pub(in crate::vault) async fn find(call: &Call, accessor: &str) -> Result<v1::Token, Status> {
    let request = v1::LookupTokenRequest { accessor: accessor.to_owned() };
    let found = client!(call.requester(), tokens_client::TokensClient).lookup(request).await?.into_inner();
    let has_expired = found.expires_at_ms > 0 && found.expires_at_ms <= call.now.as_ms();
    if has_expired { Err(Status::not_found("the token has expired or was revoked")) } else { Ok(found) }
}

fn lookup_error(status: Status, message: &str) -> Refusal {
    match status.code() {
        Code::NotFound | Code::InvalidArgument => Refusal::invalid(message).recorded(),
        _ => status.into(),
    }
}

async fn lookup(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let text = call.nonempty_text("token")?.unwrap_or_else(|| call.token.to_string());
    if text == *call.token {
        return Ok(Reply::data(token_to_json(vault, call, &vault.lookup_self(call).await?, &text)));
    }
    let found = find(call, &token_accessor(vault, &text)).await;
    let bad_token = |status: Status| match status.code() {
        Code::NotFound => Refusal::new(axum::http::StatusCode::FORBIDDEN, vec!["bad token".into()]).recorded(),
        _ => status.into(),
    };
    Ok(Reply::data(token_to_json(vault, call, &found.map_err(bad_token)?, &text)))
}

async fn renew(vault: &Vault, call: &Call, operation: &str) -> Result<Reply, Refusal> {
    let (text, accessor) = match operation {
        "renew-self" => (call.token.to_string(), String::new()),
        "renew" => {
            let text = call.text("token")?.unwrap_or_default();
            (text.clone(), token_accessor(vault, &text))
        }
        _ => (String::new(), required_accessor(call)?),
    };
    let increment_ms = call.duration_ms("increment")?.unwrap_or(0);
    let request = v1::RenewTokenRequest { accessor: accessor.clone(), increment_ms };
    let command = |accessor, increment_ms| IdentityCommand::ExtendToken { accessor, increment_ms };
    let renewed =
        match renew_token(&vault.services, vault.direct_call(call, &call.token, request), command).await.map_err(Status::from) {
            Err(status) if status.code() == Code::InvalidArgument && is_nonrenewable(vault, call, &accessor) => {
                let missing = |status| lookup_error(status, "token not found");
                let is_self = accessor.is_empty();
                let found =
                    if is_self { vault.lookup_self(call).await? } else { find(call, &accessor).await.map_err(missing)? };
                Some(found).filter(is_renewable).ok_or_else(|| Refusal::invalid("lease is not renewable").recorded())?
            }
            Err(status) if status.code() == Code::NotFound => return Err(Refusal::invalid("token not found").recorded()),
            renewed => renewed?,
        };
    let details = TokenDetails::load(vault, &renewed);
    if details.needs_new_login {
        call.warn(
            "the token was not extended: log in again before it expires. A JWT or Kubernetes role issues renewable tokens \
             once it is written again",
        );
    }
    let renewed_at = call.handled_at(vault.services.view().state.stamp());
    let mut reply = auth_reply(vault, &text, &renewed, metadata(vault, &renewed), renewed_at);
    // A renewal never shortens a token's life, because its children would outlive it. A client that requests less time gets that
    // duration in the response, and has at least that long. In Vault a periodic token always gets its full period.
    if let Reply::Enveloped(envelope) = &mut reply
        && increment_ms > 0
        && !details.is_periodic
    {
        let left = envelope.auth["lease_duration"].as_u64().unwrap_or(0);
        envelope.auth["lease_duration"] = left.min(increment_ms.div_ceil(1000)).into();
    }
    Ok(reply)
}

/// Whether the token has no renewal period in Holdfast. An empty accessor means the caller's own token.
fn is_nonrenewable(vault: &Vault, call: &Call, accessor: &str) -> bool {
    let own = || call.token_and_ip().0.as_ref().map(Accessor::from_hash);
    let accessor = if accessor.is_empty() { own() } else { Accessor::parse(accessor).ok() };
    let view = vault.services.view();
    accessor.and_then(|accessor| view.state.token_by_accessor(&accessor)).is_some_and(|token| token.terms.renewal_ms == 0)
}

/// Revokes a token. Succeeds if it no longer exists.
pub(in crate::vault) async fn revoke(call: &Call, accessor: String) -> Result<Reply, Refusal> {
    let revoked = client!(call.requester(), tokens_client::TokensClient).revoke(v1::RevokeTokenRequest { accessor }).await;
    call.warn_all(revoked.as_ref().ok().and_then(|revoked| revoked.get_ref().warning_text()));
    ignore_code(revoked, Code::NotFound)?;
    Ok(Reply::NoContent)
}

/// Revokes the token with the requested accessor. An unknown accessor only causes a warning.
async fn revoke_accessor(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let request = v1::RevokeTokenRequest { accessor: required_accessor(call)? };
    let revoked = client!(call.requester(), tokens_client::TokensClient).revoke(request.clone()).await;
    let is_wrapping =
        |accessor: &Accessor| vault.services.view().state.identity().wrapped_by_accessor(accessor, call.now).is_some();
    if let Some(accessor) = Accessor::parse(&request.accessor).ok().filter(is_wrapping) {
        let (caller, request) =
            vault.services.receive_change(vault.direct_call(call, &call.token, request), Operation::TokenRevoke);
        let command = Command::Identity(Box::new(IdentityCommand::RevokeWrapped { accessor }));
        vault.services.submit(&caller, &request, Ok(command)).await?;
        return Ok(Reply::NoContent);
    }
    match revoked {
        Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => {
            Ok(Reply::done(vec!["No token found with this accessor".to_owned()]))
        }
        revoked => Ok(Reply::done(revoked?.into_inner().warning_text().into_iter().collect())),
    }
}

/// Revokes a token, but not its children.
async fn revoke_orphan(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    let text = call.nonempty_text("token")?.ok_or_else(|| Refusal::invalid("missing token ID"))?;
    let accessor = Accessor::from_hash(&vault.services.barrier.token_hash(text.trim()));
    // A caller who may not look up the token must not learn whether it has children.
    let found = find(call, &accessor.to_string()).await.map_err(|status| lookup_error(status, "token to revoke not found"))?;
    if vault.services.view().state.children_count(&accessor) == 0 {
        return revoke(call, found.accessor).await;
    }
    let request = vault.direct_call(call, &call.token, v1::RevokeTokenRequest { accessor: found.accessor });
    let (caller, request) = vault.services.receive_change(request, Operation::TokenRevoke);
    let command = Command::Identity(Box::new(IdentityCommand::RevokeAlone { accessor }));
    vault.services.submit(&caller, &request, Ok(command)).await?;
    Ok(Reply::NoContent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::settings_store::entry;

    #[test]
    fn a_token_was_asked_for_at_the_mount_that_its_name_belongs_to() {
        let about = |kind: &str| entry([("type", kind.to_owned())]);
        let logins =
            [("approle", "approle"), ("team/ci", "approle"), ("people", "userpass"), ("userpass", "userpass"), ("corp", "ldap")];
        let logins = logins.into_iter().map(|(path, kind)| (path.to_owned(), about(kind))).collect();
        for (login, principal, path) in [
            ("machine", "machine/web", "auth/approle/login"),
            ("machine", "machine/team.ci.web", "auth/team/ci/login"),
            ("password", "ana", "auth/userpass/login/ana"),
            ("password", "people.ana", "auth/people/login/ana"),
            ("password", "team.ci.ana", "auth/userpass/login/team.ci.ana"),
            ("jwt", "jwt/github/repo:org/app", "auth/jwt/login"),
            ("jwt", "jwt/corp.people/ana", "auth/corp/login/ana"),
            ("token", "ana", "auth/token/create"),
        ] {
            let login = login.to_owned();
            let principal = principal.to_owned();
            let parent = "0a".to_owned();
            let token = v1::Token { login, principal, parent, ..Default::default() };
            assert_eq!(token_path(&logins, &token), path);
        }
        let orphan = v1::Token { login: "token".to_owned(), ..Default::default() };
        assert_eq!(token_path(&logins, &orphan), "auth/token/create-orphan");
    }
}
