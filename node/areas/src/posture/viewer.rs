//! The viewer of a report, which contains only what they may see.

use super::service::PostureContext;
use super::value_dates::ValueDates;
use node_core::engine::View;
use node_domain::areas::protection::CANARIES_PATH;
use node_domain::ids::{ClockTime, EnvironmentName, Stamp};
use node_domain::policy::vault_settings::is_setting_or_copy;
use node_domain::policy::{AccessContext, Capability};
use node_domain::secret::Secret;
use node_domain::state::Environment;
use node_domain::token::Token;
use node_domain::{Rejection, State};
use node_services::request::Caller;
use std::net::IpAddr;
use std::sync::Arc;

/// A state, as one caller or the cluster itself sees it.
#[derive(Clone)]
pub(super) struct Viewer {
    view: Arc<View>,
    /// `None` is the cluster itself, which sees everything except what depends on values.
    caller: Option<(Token, Option<IpAddr>, ClockTime)>,
    pub(super) now: Stamp,
    pub(super) dates: Arc<ValueDates>,
}

impl Viewer {
    /// `view` contains the record of the caller's request.
    pub(super) fn caller(shared: &PostureContext, caller: &Caller, view: &Arc<View>) -> Result<Viewer, Rejection> {
        let AccessContext { token, address, now, clock, .. } = caller.access(view, caller.token_for_reply(view)?);
        Ok(Viewer { view: view.clone(), caller: Some((token.clone(), address, clock)), now, dates: shared.dates.clone() })
    }

    pub(super) fn cluster(shared: &PostureContext, view: Arc<View>, now: Stamp) -> Viewer {
        Viewer { view, caller: None, now, dates: shared.dates.clone() }
    }

    pub(super) fn state(&self) -> &State {
        &self.view.state
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.caller.is_none()
    }

    /// Checks a permission. Without an environment, it is a system permission.
    pub(super) fn may(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> bool {
        self.access_context().is_none_or(|access| self.state().evaluate(&access, capability, environment, subject).is_allowed())
    }

    /// Whether the viewer may read the whole journal, which names every secret and identity.
    pub(super) fn is_auditor(&self) -> bool {
        self.may(Capability::Audit, None, "")
    }

    /// Whether the viewer may see an object of the system that `capability` manages.
    pub(super) fn may_see(&self, capability: Capability, subject: &str) -> bool {
        self.is_auditor() || self.may(capability, None, subject)
    }

    /// Whether the capability applies to every path of an environment.
    pub(super) fn may_everywhere(&self, capability: Capability, environment: &EnvironmentName) -> bool {
        self.access_context().is_none_or(|access| self.state().authorize_all_under(&access, capability, environment, "").is_ok())
    }

    pub(super) fn may_list(&self, environment: &EnvironmentName) -> bool {
        self.access_context().is_none_or(|access| {
            let may_audit = || self.state().authorize_under(&access, Capability::Audit, environment, String::new()).is_ok();
            self.state().evaluate_listing(&access, environment, "").is_allowed() || (self.is_auditor() && may_audit())
        })
    }

    /// The secrets with a current value that the viewer may list or audit, excluding the Vault API settings that are stored as
    /// secrets.
    pub(super) fn secrets<'a>(&'a self, env: &'a Environment) -> impl Iterator<Item = &'a Arc<Secret>> {
        let name = &env.metadata.name;
        let is_listed = self.may_list(&env.metadata.name);
        let is_visible = self.secret_filter(env);
        let all = env.secrets.values().take_while(move |_| is_listed);
        all.filter(move |secret| secret.live().is_some() && !is_setting_or_copy(name, &secret.path) && is_visible(secret))
    }

    /// Returns a predicate for whether the viewer may list or audit a secret.
    pub(super) fn secret_filter<'a>(&'a self, env: &'a Environment) -> impl Fn(&Secret) -> bool {
        let state = self.state();
        let name = &env.metadata.name;
        let is_listed = self.may_list(name) && state.keys().sealed(name).is_none();
        let visibility =
            self.access_context().map(|access| state.list_filter(&access, name)).filter(|visibility| !visibility.allows_all(""));
        // Canaries are meant to go unused, so omit them, but only for viewers who may list canaries. For anyone else, the
        // omission would reveal which secrets are canaries.
        let knows_canaries = self.may(Capability::Governance, None, CANARIES_PATH);
        let is_auditor = self.is_auditor();
        move |secret: &Secret| {
            let path = secret.path.as_str();
            is_listed
                && !(knows_canaries && state.areas().protection.is_canary(secret.id))
                && visibility.as_ref().is_none_or(|visibility| {
                    visibility.allows(path) || (is_auditor && self.may(Capability::Audit, Some(name), path))
                })
                && state.check_unsealed_at(name, path).is_ok()
        }
    }

    pub(super) fn access_context(&self) -> Option<AccessContext<'_>> {
        self.caller.as_ref().map(|(token, address, clock)| AccessContext {
            token,
            address: *address,
            now: self.now,
            clock: *clock,
            vault: None,
        })
    }
}
