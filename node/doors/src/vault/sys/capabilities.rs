//! What a token may at a path, as capabilities of Vault.

use crate::vault::Vault;
use crate::vault::acl::{SIGNED_TOKENS, rights, signed_tokens};
use crate::vault::answer::{Answer, Refusal};
use crate::vault::call::Call;
use crate::vault::mounts::Mount;
use node_domain::ids::{Accessor, EnvironmentName};
use node_domain::policy::{Asking, Capability};
use node_domain::token::Token;
use serde_json::{Map, Value};
use std::sync::Arc;

pub(super) async fn answer(vault: &Vault, call: &Call, area: &str) -> Result<Answer, Refusal> {
    let own = vault.recognize(call).await?;
    let view = vault.door.view();
    let accessor = match area {
        "capabilities-self" => Accessor::parse(&own.accessor),
        "capabilities" => Ok(Accessor::of(&vault.door.sealing.token_hash(&call.text("token")?.unwrap_or_default()))),
        _ => Accessor::parse(&call.text("accessor")?.unwrap_or_default()),
    };
    // Whose rights others have is for those to know who may see tokens.
    let is_own = accessor.as_ref().is_ok_and(|accessor| accessor.to_string() == own.accessor);
    let is_root = own.policies.iter().any(|policy| policy == "root");
    let found = accessor.ok().filter(|_| is_own || is_root).and_then(|accessor| view.state.token_by_accessor(&accessor).cloned());
    let token = Arc::new(found.ok_or_else(|| Refusal::bad("invalid token").recorded())?);
    let paths = call.texts("paths")?.or(call.texts("path")?).unwrap_or_default();
    if paths.is_empty() {
        return Err(Refusal::bad("paths must be supplied").recorded());
    }
    let mut all = Map::new();
    for path in &paths {
        all.insert(path.clone(), of_path(vault, call, &token, path).into());
    }
    if let [only] = paths.as_slice() {
        all.insert("capabilities".into(), all[only].clone());
    }
    Ok(Answer::open(Value::Object(all)))
}

fn of_path(vault: &Vault, call: &Call, token: &Token, path: &str) -> Vec<&'static str> {
    if token.policies.iter().any(|policy| policy.as_str() == "root") {
        return vec!["root"];
    }
    if path.starts_with("cubbyhole/") {
        return vec!["create", "delete", "list", "read", "update"];
    }
    let view = vault.door.view();
    let asking = Asking { token, address: None, now: view.state.stamp() };
    let signed = path.strip_prefix(SIGNED_TOKENS).map(|role| (signed_tokens(), role.to_owned()));
    let database = || Some((Mount::of_databases(&vault.environment_of(call)?), path.strip_prefix("database/")?.to_owned()));
    let found = signed.or_else(|| vault.mount_of(call, path.trim_end_matches('/'))).or_else(database);
    let found = found.and_then(|(mount, rest)| {
        let environment = EnvironmentName::parse(&mount.place.environment).ok()?;
        let may = |capability: &str, subject: &str| {
            Capability::parse(capability)
                .is_ok_and(|capability| view.state.authorize(&asking, capability, Some(&environment), subject).is_ok())
        };
        let rights = rights(&mount, &rest).into_iter();
        let mut words: Vec<_> =
            rights.filter(|(_, needed, subject)| needed.split(',').all(|one| may(one, subject))).map(|(word, ..)| word).collect();
        words.sort_unstable();
        words.dedup();
        Some(words)
    });
    found.filter(|words| !words.is_empty()).unwrap_or_else(|| vec!["deny"])
}
