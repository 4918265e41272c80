//! Decides one call through a proxy. A call is no read: it counts against no read limit, and opens no exposure.

use super::{permit, to_event, without_version_advice};
use crate::areas::proxies::{AllowRule, Origin, ProxiesEvent, Proxy, ProxyRequest, SecretUse, proxy_path};
use crate::decide::disclosure::{Admitted, Gate, Recipient};
use crate::decide::{CommandReply, DecideResult, Readable, RequestContext};
use crate::ids::{Accessor, EnvironmentName, IdentityName, PrincipalName, Stamp};
use crate::policy::{AccessContext, Capability};
use crate::rejection::{Access, Reason, Rejection};
use crate::secret::Version;
use crate::state::State;
use crate::token::Token;
use proto_time::duration::exact;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The answer to a recorded call. It allows one upstream request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProxyCall {
    /// The version to send, and the number of the call's record.
    pub readable: Readable,
    /// The proxy as it was when the call was decided. A node must not use a later one, which may have another origin.
    pub proxy: Arc<Proxy>,
}

impl State {
    /// Why every call of this proxy would be refused now, if that is so.
    #[must_use]
    pub fn proxy_blocked(&self, proxy: &Proxy, now: Stamp) -> Option<Rejection> {
        self.proxy_key(proxy, None, now).err()
    }

    /// Whether the caller has the permission to call this proxy now.
    #[must_use]
    pub fn may_use_proxy(&self, access: &AccessContext<'_>, proxy: &Proxy) -> bool {
        let is_held = self.areas.pipelines.run_of_token(&access.token.accessor).is_some_and(|run| run.end.is_some());
        !is_held && self.authorize(access, Capability::Use, Some(&proxy.environment), proxy_path(proxy.name.as_str())).is_ok()
    }

    /// Whose limits a call with this token counts against. Child tokens share their parent's allowance, and a person's logins share
    /// one, or callers could multiply theirs. The exception is a token that an administrator of the proxy has issued in another name:
    /// they could lift the limit anyway.
    #[must_use]
    pub fn proxy_allowance(&self, token: &Token, proxy: &Proxy) -> PrincipalName {
        let path = proxy_path(proxy.name.as_str());
        let mut holder = &token.principal;
        for ancestor in self.lineage(token) {
            if ancestor.principal != *holder
                && self.token_could(ancestor, Capability::Governance, Some(&proxy.environment), &path)
            {
                break;
            }
            holder = &ancestor.principal;
        }
        self.areas.entities.all_logins_of(holder).pop_first().unwrap_or_else(|| holder.clone())
    }

    /// The secret and the version that a call would send.
    fn proxy_key<'a>(
        &'a self,
        proxy: &Proxy,
        caller: Option<&'a Accessor>,
        now: Stamp,
    ) -> Result<(Admitted<'a>, &'a Version), Rejection> {
        let environment = &proxy.environment;
        if proxy.is_paused {
            return Err(Reason::ProxyPaused { name: proxy.name.to_string(), environment: environment.to_string() }.into());
        }
        let secret = self.environment(environment)?.secret_by_id(proxy.secret);
        let secret = secret.ok_or_else(|| Rejection::not_found("the secret of proxy", &proxy.name))?;
        let admitted = Gate::new(self, now, Recipient::Proxy(caller)).admit(environment, &secret.path)?;
        Ok((admitted, self.served_version(environment, secret, None, now).map_err(without_version_advice)?))
    }
}

pub(super) fn call(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    name: &IdentityName,
    request: &ProxyRequest,
    origin: Option<&Origin>,
) -> DecideResult {
    permit_use(ctx, environment, name)?;
    let proxy = ctx.state.areas.proxies.named(environment, name)?;
    if let Some(expected) = origin.filter(|origin| **origin != proxy.settings.origin) {
        return Err(Rejection::Conflict {
            path: format!("proxy {name}"),
            found: format!("for {} now", proxy.settings.origin),
            expected: format!("for {expected}: start the program again"),
        });
    }
    let (admitted, version) = ctx.state.proxy_key(proxy, Some(&ctx.token.accessor), ctx.context.stamp)?;
    let rule = check_rules(ctx, proxy, request)?;
    let used = SecretUse {
        environment: environment.clone(),
        path: admitted.secret.path.clone(),
        secret: proxy.secret,
        version: version.number,
        proxy: name.clone(),
        method: request.method().to_owned(),
        rule: rule.to_string(),
        allowance: check_rate(ctx, proxy)?,
    };
    let call = ProxyCall { readable: admitted.readable(version, ctx.seq(0)), proxy: proxy.clone() };
    Ok((vec![to_event(ProxiesEvent::SecretUsed(used))], CommandReply::Proxy(Box::new(call))))
}

pub(super) fn permit_use(ctx: &RequestContext<'_>, environment: &EnvironmentName, name: &IdentityName) -> Result<(), Rejection> {
    permit(ctx, Capability::Use, environment, name).map_err(|denial| match denial.reason() {
        Some(Reason::NoRule { .. }) => {
            denial.with_detail(&format!("; it needs the policy rule {environment}:{}:use", proxy_path(name.as_str())))
        }
        _ => denial,
    })
}

/// The denial is recorded, so it names the method but not the path.
fn check_rules<'a>(ctx: &RequestContext<'_>, proxy: &'a Proxy, request: &ProxyRequest) -> Result<&'a AllowRule, Rejection> {
    proxy.settings.rule_for(request).ok_or_else(|| {
        let access = Access {
            principal: ctx.token.principal.to_string(),
            capability: format!("send this {} request through", request.method()),
            subject: proxy_path(proxy.name.as_str()),
            environment: proxy.environment.to_string(),
        };
        Reason::ProxyRule { access, detail: request.forbidden().map(|why| format!("; {why}")).unwrap_or_default() }.into()
    })
}

/// Returns whose allowance the call counts against, if the proxy has a rate limit.
fn check_rate(ctx: &RequestContext<'_>, proxy: &Proxy) -> Result<Option<PrincipalName>, Rejection> {
    let Some(limit) = proxy.settings.rate_limit else { return Ok(None) };
    let allowance = ctx.state.proxy_allowance(ctx.token, proxy);
    let usage = ctx.state.areas.proxies.usage(proxy);
    let Some(retry_ms) = usage.and_then(|usage| usage.wait_ms(&allowance, limit, ctx.context.stamp)) else {
        return Ok(Some(allowance));
    };
    let detail =
        format!("the caller has reached the rate limit of proxy {}, {}/{}", proxy.name, limit.calls, exact(limit.window_ms));
    Err(Reason::ProxyRateLimit { detail, retry_ms }.into())
}
