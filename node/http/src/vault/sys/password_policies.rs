//! `sys/policies/password`: rules for generated passwords. Each namespace has its own.

mod generator;

use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, VAULT_ENV, names_below};
use axum::http::StatusCode;
use generator::PasswordPolicy;
use node_services::transit::from_base64;
use serde_json::json;

const KIND: &str = "password-policies";

/// For the fuzz target: a password that satisfies a policy, if it parses.
#[doc(hidden)]
#[must_use]
pub fn password_of_policy(text: &str) -> Option<String> {
    let policy = PasswordPolicy::parse(text).ok()?;
    Some(policy.generate(&storage_crypto::entropy::SeededEntropy::new(1)).to_string())
}

/// `path` is what follows `sys/policies/password`.
pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    match (parts.as_slice(), call.verb) {
        ([""], Verb::List) => {
            let names = names_below(call, VAULT_ENV, &format!("{KIND}/{}", call.qualify(""))).await?;
            Reply::keys(names.into_iter().filter(|name| !name.contains('/')).collect())
        }
        ([""], _) => Err(Refusal::unsupported_operation()),
        ([name], Verb::Read) => Ok(Reply::data(json!({ "policy": read_text(vault, call, name).await? }))),
        ([name], Verb::Write) => write(vault, call, name).await,
        ([name], Verb::Delete) => vault.delete_entry(call, KIND, &call.qualify(name)).await.map(|()| Reply::NoContent),
        ([name, "generate"], Verb::Read) => {
            let policy = parse(&read_text(vault, call, name).await?)?;
            Ok(Reply::data(json!({ "password": policy.generate(vault.services.barrier.entropy()).as_str() })))
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    let name = call.qualify(name);
    let path = format!("{KIND}/{}", to_holdfast(&name));
    vault.authorize_any(call, VAULT_ENV, &[("create", &path), ("update", &path)]).await?;
    let text = call.nonempty_text("policy")?.ok_or_else(|| Refusal::invalid("missing policy"))?;
    // Vault also accepts the text in base64.
    let text = from_base64(&text).ok().and_then(|bytes| String::from_utf8(bytes.to_vec()).ok()).unwrap_or(text);
    parse(&text)?;
    vault.put_entry(call, KIND, &name, Entry::new(), &text).await?;
    Ok(Reply::NoContent)
}

async fn read_text(vault: &Vault, call: &Call, name: &str) -> Result<String, Refusal> {
    let text = vault.entry_text(call, KIND, &call.qualify(name)).await?;
    text.ok_or_else(|| Refusal::new(StatusCode::NOT_FOUND, vec!["policy does not exist".to_owned()]).recorded())
}

fn parse(text: &str) -> Result<PasswordPolicy, Refusal> {
    PasswordPolicy::parse(text).map_err(|why| Refusal::invalid(format!("invalid password policy: {why}")))
}
