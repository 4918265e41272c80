//! `sys/leases/`: handles token leases, and routes database, SSH and PKI leases to their engines. A token's lease id is its
//! creation path followed by its accessor.

use crate::vault::auth::{find, is_renewable, revoke, token_path};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{DATABASE, PKI, SSH};
use crate::vault::paths::entries;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::{Vault, client, database, pki, ssh};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use proto::v1;

/// How many tokens are revoked concurrently.
const CONCURRENCY: usize = 32;

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let (operation, rest) = path.split_once('/').unwrap_or((path, ""));
    let lease_id = if rest.is_empty() { call.text("lease_id")?.unwrap_or_default() } else { rest.to_owned() };
    // Lease ids of a namespace's own mounts already start with its name.
    let at_root =
        call.namespace.as_ref().filter(|name| lease_id.starts_with(&format!("{name}/"))).map(|_| call.with_namespace(None));
    let call = at_root.as_ref().unwrap_or(call);
    if let Some((mount, _)) = vault.mount_of(call, &lease_id) {
        match mount.engine() {
            Some(DATABASE) => return database::route_leases(vault, call, &mount, operation, &lease_id).await,
            Some(SSH) => return ssh::leases::route(vault, call, &mount, operation, &lease_id).await,
            Some(PKI) => return pki::leases::route(vault, call, &mount, operation, &lease_id).await,
            _ => {}
        }
    }
    if lease_id.starts_with("database/") || lease_id == "database" {
        return database::leases::route(vault, call, operation, &lease_id).await;
    }
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let folder = if rest.is_empty() { String::new() } else { format!("{}/", rest.trim_end_matches('/')) };
            let mut leases: Vec<String> = fetch_all(vault, call).await?.into_iter().map(|(lease, _)| lease).collect();
            if vault.services.view().state.areas().leases.count() > 0 {
                leases.push(database::CREDENTIALS.to_owned());
            }
            leases.extend(ssh::leases::paths(vault, call).into_iter().chain(pki::leases::paths(vault, call)));
            Reply::keys(entries(leases.iter().map(String::as_str), &folder))
        }
        ("lookup", Verb::Write) => look_up(vault, call, &require_id(lease_id)?).await,
        ("renew", Verb::Write) => {
            vault.authenticate(call).await?;
            Err(Refusal::invalid("no lease has this id; to renew a token, use auth/token/renew").recorded())
        }
        ("revoke", Verb::Write) => {
            let lease = require_id(lease_id)?;
            // A Vault policy may allow revoking only one auth method's leases, so the whole lease id in the path must match the
            // token.
            let is_misnamed = call.acl().is_some() && !rest.is_empty() && !is_token_lease(vault, call, &lease).await?;
            match accessor(&lease).filter(|_| !is_misnamed) {
                Some(accessor) => revoke(call, accessor.to_owned()).await,
                None => vault.authenticate(call).await.map(|_| Reply::NoContent),
            }
        }
        ("revoke-prefix" | "revoke-force", Verb::Write) => revoke_prefix(vault, call, rest).await,
        ("tidy", Verb::Write) => vault.authenticate(call).await.map(|_| Reply::tidy()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Rejects a request that has no lease id in its path or its body.
fn require_id(lease_id: String) -> Result<String, Refusal> {
    if lease_id.is_empty() { Err(Refusal::invalid("lease_id must be specified")) } else { Ok(lease_id) }
}

/// The accessor of the token that has this lease.
fn accessor(lease: &str) -> Option<&str> {
    lease.starts_with("auth/").then(|| lease.rsplit('/').next())?
}

/// Whether the whole lease id matches a token, and not only its accessor.
async fn is_token_lease(vault: &Vault, call: &Call, lease: &str) -> Result<bool, Refusal> {
    let Some(accessor) = accessor(lease) else { return Ok(false) };
    match find(call, accessor).await {
        Ok(token) => Ok(format!("{}/{accessor}", token_path(&vault.token_auth_mounts(&token), &token)) == lease),
        Err(status) if matches!(status.code(), tonic::Code::NotFound | tonic::Code::InvalidArgument) => Ok(false),
        Err(status) => Err(status.into()),
    }
}

/// Fetches every token lease with its accessor. A token that never expires, such as the initial root token, has no lease.
async fn fetch_all(vault: &Vault, call: &Call) -> Result<Vec<(String, String)>, Refusal> {
    let listed = client!(call.requester(), tokens_client::TokensClient).list(v1::ListTokensRequest {}).await?.into_inner();
    let lease = |token: v1::Token| {
        (format!("{}/{}", token_path(&vault.token_auth_mounts(&token), &token), token.accessor), token.accessor)
    };
    Ok(listed.tokens.into_iter().filter(|token| token.expires_at_ms > 0).map(lease).collect())
}

async fn look_up(vault: &Vault, call: &Call, lease: &str) -> Result<Reply, Refusal> {
    let invalid = || Refusal::invalid("invalid lease").recorded();
    let Some(accessor) = accessor(lease) else {
        vault.authenticate(call).await?;
        return Err(invalid());
    };
    let token = find(call, accessor).await.map_err(|status| match status.code() {
        tonic::Code::NotFound | tonic::Code::InvalidArgument => invalid(),
        _ => status.into(),
    })?;
    Ok(Reply::lease(lease, token.created_at_ms, token.expires_at_ms, is_renewable(&token), call.now))
}

/// Revokes every token whose lease id is under `prefix`.
async fn revoke_prefix(vault: &Vault, call: &Call, prefix: &str) -> Result<Reply, Refusal> {
    let folder = format!("{}/", prefix.trim_end_matches('/'));
    // The remaining engines have no leases.
    if !folder.starts_with("auth/") {
        return vault.authenticate(call).await.map(|_| Reply::NoContent);
    }
    let matching = fetch_all(vault, call).await?.into_iter().filter(|(lease, _)| format!("{lease}/").starts_with(&folder));
    // Revoke the caller's own token last, because it authorizes the other revocations.
    let own = vault.authenticate(call).await?.accessor;
    let (own_token, others): (Vec<_>, Vec<_>) = matching.map(|(_, accessor)| accessor).partition(|accessor| *accessor == own);
    for accessors in [others, own_token] {
        let revocations = stream::iter(accessors).map(|accessor| revoke(call, accessor)).buffer_unordered(CONCURRENCY);
        revocations.try_for_each(|_| async { Ok(()) }).await?;
    }
    Ok(Reply::NoContent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_are_listed_by_where_their_tokens_were_asked_for() {
        let leases = ["auth/approle/login/0a", "auth/approle/login/0b", "auth/token/create/0c"];
        let below = |folder: &str| entries(leases.into_iter(), folder);
        assert_eq!(below(""), ["auth/"]);
        assert_eq!(
            (below("auth/"), below("auth/approle/login/")),
            (vec!["approle/".into(), "token/".into()], vec!["0a".into(), "0b".into()])
        );
        assert_eq!((accessor(leases[2]), accessor("pki/issue/x/0c")), (Some("0c"), None));
    }
}
