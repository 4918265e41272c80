//! What a token may at a path, as capabilities of Vault.

use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::legacy_policies::{SIGNED_TOKENS, rights, signed_tokens};
use crate::vault::mounts::Mount;
use crate::vault::reply::{Answer, Refusal};
use node_domain::ids::{Accessor, EnvironmentName};
use node_domain::policy::acl::{AclCapability, AclRequest, Scope, default_capabilities};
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
    let namespace = call.acl().and_then(|request| request.namespace.as_ref());
    let by_acl = |token: &Token| {
        area != "capabilities-self"
            && vault.acl_sudo(call).is_some()
            && namespace.is_none_or(|name| view.state.is_token_of(name, token))
    };
    let found = accessor.ok().and_then(|accessor| view.state.token_by_accessor(&accessor).cloned());
    let found = found.filter(|token| is_own || is_root || by_acl(token));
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
    let view = vault.door.view();
    let asking = Asking { token, address: None, now: view.state.stamp(), clock: call.clock, vault: None };
    // Unlike a request, this path is looked up as it is: a final slash is neither added nor removed.
    let verb = if path.ends_with('/') { Verb::List } else { Verb::Read };
    let (mut request, led) = vault.locate(&call.at(verb, path.trim_start_matches('/')));
    for spelling in request.paths.iter_mut().filter(|_| verb == Verb::Read) {
        spelling.path.truncate(spelling.path.trim_end_matches('/').len());
    }
    let mut words = Vec::new();
    let acl = view.state.acl(token, &request);
    let granted = acl.as_ref().map(|acl| acl.capabilities(&request.paths)).unwrap_or_default();
    if granted.allows_something() {
        let forbidden = native_words(vault, &led, &led.path, |rights| {
            rights.iter().any(|(right, home, path)| view.state.forbids(&asking, *right, home, path))
        });
        words.extend(granted.each().map(AclCapability::word).filter(|word| !forbidden.contains(word)));
    }
    // Without a Vault policy, a token has the permissions of the built-in `default`.
    if acl.is_none() && !view.state.identity().token_note(&token.accessor).is_some_and(|note| note.is_bare) {
        words.extend(default_capabilities(path.trim_start_matches('/')).iter().copied().map(AclCapability::word));
    }
    if !granted.is_deny() && acl.is_none_or(|acl| acl.has_native_rules()) {
        // Only the native policies are asked: they decide where the Vault policies allow nothing.
        let nothing = AclRequest::new(AclCapability::Deny, "", Scope::Other);
        let asking = Asking { vault: Some(&nothing), ..asking };
        let may = |(right, home, path): &Right| view.state.authorize(&asking, *right, Some(home), path).is_ok();
        words.extend(native_words(vault, call, path, |rights| rights.iter().all(may)));
    }
    words.sort_unstable();
    words.dedup();
    if words.is_empty() { vec!["deny"] } else { words }
}

/// A native capability on a path of an environment.
type Right = (Capability, EnvironmentName, String);

/// The words of Vault at a path for which the native capabilities that they take pass the test.
fn native_words(vault: &Vault, call: &Call, path: &str, passes: impl Fn(&[Right]) -> bool) -> Vec<&'static str> {
    let signed = path.strip_prefix(SIGNED_TOKENS).map(|role| (signed_tokens(), role.to_owned()));
    let database = || Some((Mount::of_databases(&vault.environment_of(call)?), path.strip_prefix("database/")?.to_owned()));
    let found = signed.or_else(|| vault.mount_of(call, path.trim_end_matches('/'))).or_else(database);
    let Some((mount, rest)) = found else { return Vec::new() };
    let Ok(home) = EnvironmentName::parse(&mount.place.environment) else { return Vec::new() };
    let is_passed = |(_, needed, subject): &(&str, &str, String)| {
        let each = needed.split(',').filter_map(|word| Some((Capability::parse(word).ok()?, home.clone(), subject.clone())));
        passes(&each.collect::<Vec<_>>())
    };
    rights(&mount, &rest).into_iter().filter(is_passed).map(|(word, ..)| word).collect()
}
