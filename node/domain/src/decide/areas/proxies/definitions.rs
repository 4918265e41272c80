//! Writing, showing and deleting proxies. A proxy's author chooses the server that gets the key, so they must be allowed to read it.

use super::calls::permit_use;
use super::{permit, to_event, without_version_advice};
use crate::areas::proxies::{FOLDER, ProxiesEvent, Proxy, ProxySettings, SHOWING, proxy_path};
use crate::decide::{RequestContext, quota};
use crate::event::Event;
use crate::ids::{EnvironmentName, IdentityName, SecretPath};
use crate::policy::vault_settings::is_setting;
use crate::policy::{AccessContext, Capability};
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

impl State {
    /// Whether the caller may see this proxy and its settings.
    #[must_use]
    pub fn may_see_proxy(&self, access: &AccessContext<'_>, environment: &EnvironmentName, name: &IdentityName) -> bool {
        let path = proxy_path(name.as_str());
        SHOWING.iter().any(|capability| self.evaluate(access, *capability, Some(environment), &path).is_allowed())
    }
}

pub(super) fn put(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    name: &IdentityName,
    path: &SecretPath,
    settings: &ProxySettings,
) -> Result<Event, Rejection> {
    permit(ctx, Capability::Governance, environment, name)?;
    let subject = proxy_path(name.as_str());
    let gate = ctx.gate();
    let admitted = gate.admit(environment, path);
    let secret =
        admitted.map_err(|denial| denial.with_detail(&format!("; this change would send its value to {subject}")))?.secret;
    if is_setting(environment, path) {
        return Err(Rejection::invalid("a proxy cannot send a setting of the Vault API: name an ordinary secret"));
    }
    // Without a value there would be no record of the disclosure.
    secret.readable(None).map_err(without_version_advice)?;
    let proxies = &ctx.state.areas.proxies;
    if proxies.get(environment, name).is_none() {
        quota::PROXIES.check(proxies.all().len(), environment, || proxies.of(environment).count())?;
    }
    let proxy = Proxy {
        environment: environment.clone(),
        name: name.clone(),
        secret: secret.id,
        path: path.clone(),
        settings: settings.clone(),
        is_paused: false,
        version: ctx.seq(0).0,
        updated: ctx.context.stamp,
    };
    Ok(to_event(ProxiesEvent::Put { subject, proxy: Arc::new(proxy) }))
}

pub(super) fn delete(ctx: &RequestContext<'_>, environment: &EnvironmentName, name: &IdentityName) -> Result<Event, Rejection> {
    permit(ctx, Capability::Governance, environment, name)?;
    ctx.state.areas.proxies.named(environment, name)?;
    let subject = proxy_path(name.as_str());
    Ok(to_event(ProxiesEvent::Deleted { subject, environment: environment.clone(), name: name.clone() }))
}

/// A denial names `use`, because most callers look up a proxy in order to call it.
pub(super) fn permit_read(ctx: &RequestContext<'_>, environment: &EnvironmentName, name: &IdentityName) -> Result<(), Rejection> {
    if !ctx.state.may_see_proxy(&ctx.access(), environment, name) {
        permit_use(ctx, environment, name)?;
    }
    ctx.state.environment(environment)?;
    ctx.state.areas.proxies.named(environment, name).map(drop)
}

pub(super) fn permit_list(ctx: &RequestContext<'_>, environment: &EnvironmentName) -> Result<(), Rejection> {
    let access = ctx.access();
    if !SHOWING.iter().any(|capability| ctx.state.evaluate_under(&access, *capability, environment, FOLDER).is_allowed()) {
        let permit = ctx.state.authorize_under(&access, Capability::Use, environment, FOLDER.to_owned());
        permit.map_err(|rejection| ctx.classify_denial(environment, FOLDER, rejection))?;
    }
    ctx.state.environment(environment).map(drop)
}
