//! Converts proxies to API messages.

use node_domain::State;
use node_domain::areas::offboarding::{ItemId, ItemKind};
use node_domain::areas::proxies::{Proxy, Usage};
use node_domain::policy::{AccessContext, Capability};
use node_services::api::people;
use node_services::request::{Caller, Committed};
use proto::v1;
use std::cmp::Reverse;

/// Shows proxies to one caller.
pub(super) struct Viewer<'a> {
    state: &'a State,
    /// `None` if the caller's token has become invalid since the request was decided.
    access: Option<AccessContext<'a>>,
    index: u64,
}

impl<'a> Viewer<'a> {
    pub(super) fn new(caller: &'a Caller, committed: &'a Committed) -> Viewer<'a> {
        let view = &*committed.view;
        let access = caller.token_for_reply(view).ok().map(|token| caller.access(view, token));
        Viewer { state: &view.state, access, index: committed.index }
    }

    pub(super) fn may_see(&self, proxy: &Proxy) -> bool {
        self.access.as_ref().is_some_and(|access| self.state.may_see_proxy(access, &proxy.environment, &proxy.name))
    }

    /// The proxy without its callers.
    pub(super) fn proxy(&self, proxy: &Proxy) -> v1::Proxy {
        let state = self.state;
        let settings = settings(state, proxy);
        let (owner, owner_state) = state.owner_of(&ItemId::within(ItemKind::Proxy, &proxy.environment, &proxy.name));
        let usage = state.areas().proxies.usage(proxy);
        v1::Proxy {
            caller_can_read: self.may(Capability::Read, proxy, &settings.secret),
            caller_can_use: self.access.as_ref().is_some_and(|access| state.may_use_proxy(access, proxy)),
            environment: settings.environment,
            name: settings.name,
            secret: settings.secret,
            field: settings.field,
            url: settings.url,
            allow: settings.allow,
            header: settings.header,
            basic_user: settings.basic_user,
            upstream_ca: settings.upstream_ca,
            variables: settings.variables,
            url_variables: settings.url_variables,
            rate_limit: settings.rate_limit,
            rate_window_ms: settings.rate_window_ms,
            secret_id: proxy.secret.0,
            updated_at_ms: proxy.updated.as_ms(),
            owner,
            owner_state: owner_state.word().to_owned(),
            paused: proxy.is_paused,
            blocked: state.proxy_blocked(proxy, state.stamp()).map(|why| why.to_string()).unwrap_or_default(),
            use_count: usage.map_or(0, |usage| usage.count),
            last_used_at_ms: usage.map_or(0, |usage| usage.last_used.as_ms()),
            callers: Vec::new(),
            index: self.index,
        }
    }

    /// Who else has called is part of the audit log, so it needs that permission.
    pub(super) fn callers(&self, proxy: &Proxy) -> Vec<v1::ProxyCaller> {
        let Some(access) = &self.access else { return Vec::new() };
        let is_auditor = self.state.evaluate(access, Capability::Audit, None, "").is_allowed()
            || self.may(Capability::Audit, proxy, self.state.proxy_secret_path(proxy).as_str());
        let all = self.state.areas().proxies.usage(proxy).into_iter().flat_map(Usage::callers);
        let mut callers: Vec<_> = all
            .filter(|(principal, _)| is_auditor || **principal == access.token.principal)
            .map(|(principal, usage)| v1::ProxyCaller {
                principal: principal.to_string(),
                display_name: people::display_name(self.state, principal.as_str()),
                use_count: usage.count,
                last_used_at_ms: usage.last_used.as_ms(),
            })
            .collect();
        callers.sort_by_key(|caller| Reverse(caller.last_used_at_ms));
        callers
    }

    fn may(&self, capability: Capability, proxy: &Proxy, path: &str) -> bool {
        let is_allowed = |access| self.state.evaluate(access, capability, Some(&proxy.environment), path).is_allowed();
        self.access.as_ref().is_some_and(is_allowed)
    }
}

/// The request that would write the proxy as it is.
pub(crate) fn settings(state: &State, proxy: &Proxy) -> v1::PutProxyRequest {
    let settings = &proxy.settings;
    v1::PutProxyRequest {
        environment: proxy.environment.to_string(),
        name: proxy.name.to_string(),
        secret: state.proxy_secret_path(proxy).to_string(),
        field: settings.field.clone(),
        url: settings.origin.to_string(),
        allow: settings.allow.iter().map(ToString::to_string).collect(),
        header: settings.header.header_text(),
        basic_user: settings.header.basic_user().to_owned(),
        upstream_ca: settings.upstream_ca.clone(),
        variables: settings.variables.clone(),
        url_variables: settings.url_variables.iter().map(ToString::to_string).collect(),
        rate_limit: settings.rate_limit.map_or(0, |limit| limit.calls),
        rate_window_ms: settings.rate_limit.map_or(0, |limit| limit.window_ms),
    }
}
