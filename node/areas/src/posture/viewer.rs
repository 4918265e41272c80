//! Who a report is for. It contains only what they may see.

use super::service::Shared;
use super::value_dates::ValueDates;
use node_core::engine::View;
use node_domain::areas::protection::CANARIES_PATH;
use node_domain::ids::{ClockTime, EnvironmentName, Stamp};
use node_domain::policy::vault_settings::is_setting;
use node_domain::policy::{Asking, Capability};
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
    pub(super) fn caller(shared: &Shared, caller: &Caller, view: &Arc<View>) -> Result<Viewer, Rejection> {
        let Asking { token, address, now, clock, .. } = caller.asking(view, caller.token_of_answer(view)?);
        Ok(Viewer { view: view.clone(), caller: Some((token.clone(), address, clock)), now, dates: shared.dates.clone() })
    }

    pub(super) fn cluster(shared: &Shared, view: Arc<View>, now: Stamp) -> Viewer {
        Viewer { view, caller: None, now, dates: shared.dates.clone() }
    }

    pub(super) fn state(&self) -> &State {
        &self.view.state
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.caller.is_none()
    }

    /// No environment is the system.
    pub(super) fn may(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> bool {
        self.asking().is_none_or(|asking| self.state().judge(&asking, capability, environment, subject).is_allowed())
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
        self.asking().is_none_or(|asking| self.state().authorize_all_under(&asking, capability, environment, "").is_ok())
    }

    pub(super) fn may_list(&self, environment: &EnvironmentName) -> bool {
        self.asking().is_none_or(|asking| {
            let may_audit = || self.state().authorize_under(&asking, Capability::Audit, environment, String::new()).is_ok();
            self.state().judge_listing(&asking, environment, "").is_allowed() || (self.is_auditor() && may_audit())
        })
    }

    /// The secrets with a current value that the viewer may list or audit. Settings of the Vault API are stored as secrets, but are none.
    pub(super) fn secrets<'a>(&'a self, home: &'a Environment) -> impl Iterator<Item = &'a Arc<Secret>> {
        let (name, is_listed, is_visible) = (&home.about.name, self.may_list(&home.about.name), self.sight(home));
        let all = home.secrets.values().take_while(move |_| is_listed);
        all.filter(move |secret| secret.live().is_some() && !is_setting(name, &secret.path) && is_visible(secret))
    }

    /// Tells whether the viewer may list or audit a secret.
    pub(super) fn sight<'a>(&'a self, home: &'a Environment) -> impl Fn(&Secret) -> bool {
        let (state, name) = (self.state(), &home.about.name);
        let is_listed = self.may_list(name) && state.keys().sealed(name).is_none();
        let sight = self.asking().map(|asking| state.sight(&asking, name)).filter(|sight| !sight.shows_all(""));
        // Canaries are meant to go unused. Leaving them out for everybody would show an intruder which they are.
        let knows_canaries = self.may(Capability::Governance, None, CANARIES_PATH);
        let is_auditor = self.is_auditor();
        move |secret: &Secret| {
            let path = secret.path.as_str();
            is_listed
                && !(knows_canaries && state.areas().protection.is_canary(secret.id))
                && sight
                    .as_ref()
                    .is_none_or(|sight| sight.shows(path) || (is_auditor && self.may(Capability::Audit, Some(name), path)))
                && state.check_open_at(name, path).is_ok()
        }
    }

    pub(super) fn asking(&self) -> Option<Asking<'_>> {
        self.caller.as_ref().map(|(token, address, clock)| Asking {
            token,
            address: *address,
            now: self.now,
            clock: *clock,
            vault: None,
        })
    }
}
