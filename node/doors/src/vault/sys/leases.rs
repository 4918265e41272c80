//! `sys/leases/`: of tokens, each named by where the token was asked for, and its accessor; credentials of databases,
//! passwords for SSH, and certificates.

use crate::vault::auth::{find, is_renewable, path_of, revoke};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{DATABASE, PKI, SSH};
use crate::vault::paths::entries;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::{Vault, client, database, pki, ssh};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use proto::v1;

/// How many tokens are ended at the same time.
const AT_ONCE: usize = 32;

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let (operation, rest) = path.split_once('/').unwrap_or((path, ""));
    let named = if rest.is_empty() { call.text("lease_id")?.unwrap_or_default() } else { rest.to_owned() };
    // Leases of what a namespace has of its own begin with its name.
    let outside = call.namespace.as_ref().filter(|name| named.starts_with(&format!("{name}/"))).map(|_| call.within(None));
    let call = outside.as_ref().unwrap_or(call);
    if let Some((mount, _)) = vault.mount_of(call, &named) {
        match mount.engine() {
            Some(DATABASE) => return database::of_leases(vault, call, &mount, (operation, &named)).await,
            Some(SSH) => return ssh::leases::answer(vault, call, &mount, (operation, &named)).await,
            Some(PKI) => return pki::leases::answer(vault, call, &mount, (operation, &named)).await,
            _ => {}
        }
    }
    if named.starts_with("database/") || named == "database" {
        return database::leases::answer(vault, call, operation, &named).await;
    }
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let folder = if rest.is_empty() { String::new() } else { format!("{}/", rest.trim_end_matches('/')) };
            let mut leases: Vec<String> = all(vault, call).await?.into_iter().map(|(lease, _)| lease).collect();
            if vault.door.view().state.areas().leases.count() > 0 {
                leases.push(database::CREDENTIALS.to_owned());
            }
            leases.extend(ssh::leases::paths(vault, call).into_iter().chain(pki::leases::paths(vault, call)));
            Answer::keys(entries(leases.iter().map(String::as_str), &folder))
        }
        ("lookup", Verb::Write) => look_up(vault, call, &lease(named)?).await,
        ("renew", Verb::Write) => {
            vault.recognize(call).await?;
            Err(Refusal::bad("no lease has this id; to renew a token, use auth/token/renew").recorded())
        }
        ("revoke", Verb::Write) => {
            let lease = lease(named)?;
            // A Vault policy may allow only the leases of one auth method.
            let is_misnamed = call.acl().is_some() && !rest.is_empty() && !is_of_token(vault, call, &lease).await?;
            match accessor(&lease).filter(|_| !is_misnamed) {
                Some(accessor) => revoke(call, accessor.to_owned()).await,
                None => vault.recognize(call).await.map(|_| Answer::Nothing),
            }
        }
        ("revoke-prefix" | "revoke-force", Verb::Write) => revoke_below(vault, call, rest).await,
        ("tidy", Verb::Write) => vault.recognize(call).await.map(|_| Answer::tidied()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The lease that a request names, in its address or beside it.
fn lease(named: String) -> Result<String, Refusal> {
    if named.is_empty() { Err(Refusal::bad("lease_id must be specified")) } else { Ok(named) }
}

/// The accessor of the token that has this lease.
fn accessor(lease: &str) -> Option<&str> {
    lease.starts_with("auth/").then(|| lease.rsplit('/').next())?
}

/// Whether a token has exactly this lease, and not only its accessor.
async fn is_of_token(vault: &Vault, call: &Call, lease: &str) -> Result<bool, Refusal> {
    let Some(accessor) = accessor(lease) else { return Ok(false) };
    match find(call, accessor).await {
        Ok(token) => Ok(format!("{}/{accessor}", path_of(&vault.logins_of(&token), &token)) == lease),
        Err(status) if matches!(status.code(), tonic::Code::NotFound | tonic::Code::InvalidArgument) => Ok(false),
        Err(status) => Err(status.into()),
    }
}

/// Every lease, with the accessor of its token. A token without an end, such as the first, has none.
async fn all(vault: &Vault, call: &Call) -> Result<Vec<(String, String)>, Refusal> {
    let listed = client!(call.asker(), tokens_client::TokensClient).list(v1::ListTokensRequest {}).await?.into_inner();
    let lease = |token: v1::Token| (format!("{}/{}", path_of(&vault.logins_of(&token), &token), token.accessor), token.accessor);
    Ok(listed.tokens.into_iter().filter(|token| token.expires_at_ms > 0).map(lease).collect())
}

async fn look_up(vault: &Vault, call: &Call, lease: &str) -> Result<Answer, Refusal> {
    let invalid = || Refusal::bad("invalid lease").recorded();
    let Some(accessor) = accessor(lease) else {
        vault.recognize(call).await?;
        return Err(invalid());
    };
    let token = find(call, accessor).await.map_err(|status| match status.code() {
        tonic::Code::NotFound | tonic::Code::InvalidArgument => invalid(),
        _ => status.into(),
    })?;
    Ok(Answer::lease(lease, (token.created_at_ms, token.expires_at_ms), is_renewable(&token), call.now))
}

/// Ends every token that was asked for there.
async fn revoke_below(vault: &Vault, call: &Call, prefix: &str) -> Result<Answer, Refusal> {
    let folder = format!("{}/", prefix.trim_end_matches('/'));
    // All other engines have none.
    if !folder.starts_with("auth/") {
        return vault.recognize(call).await.map(|_| Answer::Nothing);
    }
    let below = all(vault, call).await?.into_iter().filter(|(lease, _)| format!("{lease}/").starts_with(&folder));
    // The caller's own last: the others are ended in its name.
    let own = vault.recognize(call).await?.accessor;
    let (mine, theirs): (Vec<_>, Vec<_>) = below.map(|(_, accessor)| accessor).partition(|accessor| *accessor == own);
    for accessors in [theirs, mine] {
        let ended = stream::iter(accessors).map(|accessor| revoke(call, accessor)).buffer_unordered(AT_ONCE);
        ended.try_for_each(|_| async { Ok(()) }).await?;
    }
    Ok(Answer::Nothing)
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
