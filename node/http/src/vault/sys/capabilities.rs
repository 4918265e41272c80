//! `sys/capabilities`: reports a token's Vault capabilities on paths.

use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::Mount;
use crate::vault::native_rules::{IDENTITY_TOKENS, identity_token_mount, permissions};
use crate::vault::reply::{Refusal, Reply};
use node_domain::ids::{Accessor, EnvironmentName};
use node_domain::policy::acl::{AclCapability, AclRequest, Scope, default_capabilities};
use node_domain::policy::{AccessContext, Capability};
use node_domain::token::Token;
use serde_json::{Map, Value};
use std::sync::Arc;

pub(super) async fn respond(vault: &Vault, call: &Call, area: &str) -> Result<Reply, Refusal> {
    let caller = vault.authenticate(call).await?;
    let view = vault.services.view();
    let accessor = match area {
        "capabilities-self" => Accessor::parse(&caller.accessor),
        "capabilities" => Ok(Accessor::from_hash(&vault.services.barrier.token_hash(&call.text("token")?.unwrap_or_default()))),
        _ => Accessor::parse(&call.text("accessor")?.unwrap_or_default()),
    };
    // Only root, or a caller authorized by a Vault policy, may inspect another token.
    let is_own = accessor.as_ref().is_ok_and(|accessor| accessor.to_string() == caller.accessor);
    let is_root = caller.policies.iter().any(|policy| policy == "root");
    let namespace = call.acl().and_then(|request| request.namespace.as_ref());
    let by_acl = |token: &Token| {
        area != "capabilities-self"
            && vault.acl_sudo(call).is_some()
            && namespace.is_none_or(|name| view.state.is_token_of(name, token))
    };
    let found = accessor.ok().and_then(|accessor| view.state.token_by_accessor(&accessor).cloned());
    let found = found.filter(|token| is_own || is_root || by_acl(token));
    let token = Arc::new(found.ok_or_else(|| Refusal::invalid("invalid token").recorded())?);
    let paths = call.texts("paths")?.or(call.texts("path")?).unwrap_or_default();
    if paths.is_empty() {
        return Err(Refusal::invalid("paths must be supplied").recorded());
    }
    let mut all = Map::new();
    for path in &paths {
        all.insert(path.clone(), capabilities_at(vault, call, &token, path).into());
    }
    if let [only] = paths.as_slice() {
        all.insert("capabilities".into(), all[only].clone());
    }
    Ok(Reply::flattened(Value::Object(all)))
}

fn capabilities_at(vault: &Vault, call: &Call, token: &Token, path: &str) -> Vec<&'static str> {
    if token.policies.iter().any(|policy| policy.as_str() == "root") {
        return vec!["root"];
    }
    let view = vault.services.view();
    let access = AccessContext { token, address: None, now: view.state.stamp(), clock: call.clock, vault: None };
    // Unlike a request, this path is looked up as it is: a final slash is neither added nor removed.
    let verb = if path.ends_with('/') { Verb::List } else { Verb::Read };
    let (mut request, resolved) = vault.locate(&call.with_path(verb, path.trim_start_matches('/')));
    for variant in request.paths.iter_mut().filter(|_| verb == Verb::Read) {
        variant.path.truncate(variant.path.trim_end_matches('/').len());
    }
    let mut caps = Vec::new();
    let acl = view.state.acl(token, &request);
    let granted = acl.as_ref().map(|acl| acl.capabilities(&request.paths)).unwrap_or_default();
    if granted.allows_something() {
        let forbidden = filter_capabilities(vault, &resolved, &resolved.path, |permissions| {
            permissions.iter().any(|(capability, env, path)| view.state.forbids(&access, *capability, env, path))
        });
        caps.extend(granted.iter().map(AclCapability::word).filter(|cap| !forbidden.contains(cap)));
    }
    // Without a Vault policy, a token has the permissions of the built-in `default`.
    if acl.is_none() && !view.state.identity().token_attributes(&token.accessor).is_some_and(|attributes| attributes.is_bare) {
        caps.extend(default_capabilities(path.trim_start_matches('/')).iter().copied().map(AclCapability::word));
    }
    if !granted.is_deny() && acl.is_none_or(|acl| acl.has_native_rules()) {
        // Evaluate only the native policies, which apply where the Vault policies allow nothing.
        let nothing = AclRequest::new(AclCapability::Deny, "", Scope::Other);
        let access = AccessContext { vault: Some(&nothing), ..access };
        let may = |(capability, env, path): &Permission| view.state.authorize(&access, *capability, Some(env), path).is_ok();
        caps.extend(filter_capabilities(vault, call, path, |permissions| permissions.iter().all(may)));
    }
    caps.sort_unstable();
    caps.dedup();
    if caps.is_empty() { vec!["deny"] } else { caps }
}

/// A native capability on a path of an environment.
type Permission = (Capability, EnvironmentName, String);

/// Returns the Vault capabilities at a path whose required native permissions satisfy `passes`.
fn filter_capabilities(vault: &Vault, call: &Call, path: &str, passes: impl Fn(&[Permission]) -> bool) -> Vec<&'static str> {
    let identity = path.strip_prefix(IDENTITY_TOKENS).map(|role| (identity_token_mount(), role.to_owned()));
    let database = || Some((Mount::for_databases(&vault.environment_of(call)?), path.strip_prefix("database/")?.to_owned()));
    let found = identity.or_else(|| vault.mount_of(call, path.trim_end_matches('/'))).or_else(database);
    let Some((mount, rest)) = found else { return Vec::new() };
    let Ok(env) = EnvironmentName::parse(&mount.location.environment) else { return Vec::new() };
    let is_passed = |(_, needed, subject): &(&str, &str, String)| {
        let required = needed.split(',').filter_map(|cap| Some((Capability::parse(cap).ok()?, env.clone(), subject.clone())));
        passes(&required.collect::<Vec<_>>())
    };
    permissions(&mount, &rest).into_iter().filter(is_passed).map(|(cap, ..)| cap).collect()
}
