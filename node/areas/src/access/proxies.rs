//! Credential proxies in the access inventory. A proxy's upstream server receives the secret, so the proxy is an entry that can read
//! it. Its callers can only use it.

use super::query::Target;
use super::{rules, strings};
use node_domain::State;
use node_domain::areas::proxies::{FOLDER, Proxy};
use node_domain::ids::IdentityName;
use node_domain::policy::Capability;
use proto::v1;
use std::sync::Arc;

/// The entries of all proxies, or of those that send the secret at the queried path.
pub(super) fn entries(state: &State, target: Option<&Target>) -> Vec<v1::AccessEntry> {
    let Some(target) = target else { return state.areas().proxies.all().map(|proxy| entry(state, proxy)).collect() };
    let is_wanted = target.capabilities.contains(&Capability::Read) && target.blocked_reason(state).is_none();
    let sending = of_secret(state, target).filter(|proxy| is_wanted && !proxy.is_paused);
    sending.map(|proxy| v1::AccessEntry { capabilities: strings([Capability::Read.word()]), ..entry(state, proxy) }).collect()
}

/// The proxies that accept calls, and that either send the secret at the queried path or have that path themselves.
pub(super) fn callable<'a>(state: &'a State, target: &Target) -> Vec<&'a Arc<Proxy>> {
    let name = target.path.as_str().strip_prefix(FOLDER).and_then(|name| IdentityName::parse(name).ok());
    let named = name.and_then(|name| state.areas().proxies.get(&target.environment, &name));
    let sending = of_secret(state, target).filter(|proxy| named.is_none_or(|named| named.name != proxy.name));
    named.into_iter().chain(sending).filter(|proxy| !proxy.is_paused).collect()
}

fn of_secret<'a>(state: &'a State, target: &Target) -> impl Iterator<Item = &'a Arc<Proxy>> + use<'a> {
    target.secret(state).into_iter().flat_map(|secret| state.areas().proxies.of_secret(secret.id))
}

fn entry(state: &State, proxy: &Proxy) -> v1::AccessEntry {
    let origin = &proxy.settings.origin;
    v1::AccessEntry {
        kind: v1::AccessKind::Proxy.to_string(),
        name: proxy.name.to_string(),
        conditions: vec![format!("access to the server at {origin}")],
        blocked: if proxy.is_paused { v1::BlockedReason::Paused.to_string() } else { String::new() },
        rules: vec![rules::with_text(v1::AccessRule {
            via: strings([origin]),
            language: "native".to_owned(),
            environment: proxy.environment.to_string(),
            path: state.proxy_secret_path(proxy).to_string(),
            capabilities: strings([Capability::Read.word()]),
            ..Default::default()
        })],
        ..Default::default()
    }
}
