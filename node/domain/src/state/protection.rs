//! Enforces protective measures. They never lock out break-glass, or the last administrator.

use super::State;
use crate::areas::protection::{Action, Measure, measure_path};
use crate::identity::{Wrapped, user_principal};
use crate::ids::{Accessor, EnvironmentName, PrincipalName, Stamp};
use crate::policy::{AccessContext, Capability};
use crate::rejection::{Access, Reason, Rejection, SYSTEM};
use crate::token::Token;
use std::collections::BTreeSet;

impl State {
    /// Whether a token derives from break-glass: from a grant, or from a root token that was generated with the unseal keys.
    pub(crate) fn is_break_glass(&self, token: &Token) -> bool {
        self.areas.break_glass.origin_of(&token.accessor).is_some()
    }

    /// Denies a caller who is suspended.
    pub(crate) fn check_not_suspended(&self, access: &AccessContext<'_>) -> Result<(), Rejection> {
        let Some(measure) = self.suspension(access.token, access.now) else { return Ok(()) };
        Err(suspension_error(&access.token.principal, measure, access.now))
    }

    /// Denies unwrapping while the creator of the wrapping is suspended, unless it derives from break-glass.
    pub(crate) fn check_creator_not_suspended(&self, wrapped: &Wrapped, now: Stamp) -> Result<(), Rejection> {
        let measure = self.areas.protection.measure_against(&wrapped.created_by, Action::Suspend, now);
        let measure = measure.filter(|_| self.areas.break_glass.origin_of(&wrapped.accessor).is_none());
        measure.map_or(Ok(()), |measure| Err(suspension_error(&wrapped.created_by, measure, now)))
    }

    /// Refuses a request in an environment that a measure has sealed.
    ///
    /// The keys of the environment stay in memory, unlike under an operator's seal: break-glass and rotation need them.
    pub(crate) fn check_protective_seal(
        &self,
        credential: Option<&Accessor>,
        environment: &EnvironmentName,
        now: Stamp,
    ) -> Result<(), Rejection> {
        let is_break_glass = || credential.is_some_and(|accessor| self.areas.break_glass.origin_of(accessor).is_some());
        match self.areas.protection.seal_of(environment, now).filter(|_| !is_break_glass()) {
            Some(measure) => {
                Err(Reason::ProtectiveSeal { environment: environment.to_string(), detail: describe_measure(measure, now) }
                    .into())
            }
            None => Ok(()),
        }
    }

    /// Whether this principal can lift measures, and every other principal who can is suspended.
    pub(crate) fn is_last_administrator(&self, principal: &PrincipalName, now: Stamp) -> bool {
        !self.has_other_administrator(principal, now) && self.administrators(now).any(|name| name == *principal)
    }

    /// Whether one of these principals can lift measures, and no other principal can.
    pub(crate) fn are_last_administrators(&self, principals: &BTreeSet<PrincipalName>, now: Stamp) -> bool {
        let mut administrators = self.administrators(now).peekable();
        administrators.peek().is_some() && administrators.all(|name| principals.contains(&name))
    }

    /// The measure that suspends this token.
    ///
    /// The other administrators may have gone since the measure was imposed, so this is checked with each request.
    #[must_use]
    pub fn suspension(&self, token: &Token, now: Stamp) -> Option<&Measure> {
        let measure = self.areas.protection.measure_against(&token.principal, Action::Suspend, now)?;
        let is_last = || self.token_can_lift(token) && !self.has_other_administrator(&token.principal, now);
        (!self.is_break_glass(token) && !is_last()).then_some(&**measure)
    }

    fn has_other_administrator(&self, principal: &PrincipalName, now: Stamp) -> bool {
        let is_free = |name: &PrincipalName| self.areas.protection.measure_against(name, Action::Suspend, now).is_none();
        self.administrators(now).any(|name| name != *principal && is_free(&name))
    }

    /// The users and the holders of valid tokens who can lift measures. This may scan every token, so it is called rarely.
    fn administrators(&self, now: Stamp) -> impl Iterator<Item = PrincipalName> + '_ {
        let users = self.identity.users().filter(|user| !user.disabled).filter_map(|user| {
            let name = user_principal(&user.name);
            self.login_could(&name, &user.grants, Capability::Governance, None, &measure_path(0)).then_some(name)
        });
        let tokens = self.tokens().filter(move |token| self.token_can_lift(token) && self.is_active_at(token, now));
        users.chain(tokens.map(|token| token.principal.clone()))
    }

    fn token_can_lift(&self, token: &Token) -> bool {
        self.token_could(token, Capability::Governance, None, &measure_path(0))
    }
}

fn suspension_error(principal: &PrincipalName, measure: &Measure, now: Stamp) -> Rejection {
    let access = Access {
        principal: principal.to_string(),
        capability: "make".to_owned(),
        subject: "requests".to_owned(),
        environment: SYSTEM.to_owned(),
    };
    Reason::Suspended { access, detail: describe_measure(measure, now) }.into()
}

/// Which measure it is, when it ends, and how it is lifted.
fn describe_measure(measure: &Measure, now: Stamp) -> String {
    let id = measure.id;
    let minutes = measure.ends.as_ms().saturating_sub(now.as_ms()).div_ceil(60_000);
    format!(
        " by protective measure {id}, which ends in {minutes}m; an administrator can lift it with `holdfast protect lift {id}`"
    )
}
