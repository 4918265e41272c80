//! `sys/policies/password`: rules for generated passwords. Each namespace has its own.

mod generator;

use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{Entry, HOME, names_below};
use axum::http::StatusCode;
use generator::PasswordPolicy;
use node_services::transit::from_base64;
use serde_json::json;

const SHELF: &str = "password-policies";

/// For the fuzz target: a password that satisfies a policy, if it parses.
#[doc(hidden)]
#[must_use]
pub fn password_of_policy(text: &str) -> Option<String> {
    let policy = PasswordPolicy::parse(text).ok()?;
    Some(policy.generate(&storage_crypto::entropy::SeededEntropy::new(1)).to_string())
}

/// `path` is what follows `sys/policies/password`.
pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    match (parts.as_slice(), call.verb) {
        ([""], Verb::List) => {
            let names = names_below(call, HOME, &format!("{SHELF}/{}", call.whole(""))).await?;
            Answer::keys(names.into_iter().filter(|name| !name.contains('/')).collect())
        }
        ([""], _) => Err(Refusal::unsupported_operation()),
        ([name], Verb::Read) => Ok(Answer::data(json!({ "policy": text_of(vault, call, name).await? }))),
        ([name], Verb::Write) => write(vault, call, name).await,
        ([name], Verb::Delete) => vault.unshelve(call, SHELF, &call.whole(name)).await.map(|()| Answer::Nothing),
        ([name, "generate"], Verb::Read) => {
            let policy = parse(&text_of(vault, call, name).await?)?;
            Ok(Answer::data(json!({ "password": policy.generate(vault.door.sealing.entropy()).as_str() })))
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    let name = call.whole(name);
    let path = format!("{SHELF}/{}", to_holdfast(&name));
    vault.check_any(call, HOME, &[("create", &path), ("update", &path)]).await?;
    let text = call.nonempty_text("policy")?.ok_or_else(|| Refusal::bad("missing policy"))?;
    // Vault also accepts the text in base64.
    let text = from_base64(&text).ok().and_then(|bytes| String::from_utf8(bytes.to_vec()).ok()).unwrap_or(text);
    parse(&text)?;
    vault.shelve(call, SHELF, &name, Entry::new(), &text).await?;
    Ok(Answer::Nothing)
}

async fn text_of(vault: &Vault, call: &Call, name: &str) -> Result<String, Refusal> {
    let text = vault.shelved_text(call, SHELF, &call.whole(name)).await?;
    text.ok_or_else(|| Refusal::new(StatusCode::NOT_FOUND, vec!["policy does not exist".to_owned()]).recorded())
}

fn parse(text: &str) -> Result<PasswordPolicy, Refusal> {
    PasswordPolicy::parse(text).map_err(|why| Refusal::bad(format!("invalid password policy: {why}")))
}
