//! The gate: the single set of checks that a secret value passes before it leaves the cluster.
//!
//! | step | function | what it does |
//! |---|---|---|
//! | for each secret | [`Gate::admit`] | checks policies, suspension, and operator and protective seals |
//! | for each request | [`review`] | finds the secrets that a change forwards, and enforces read limits |
//! | for each decision | [`consequences`] | counts reads, trips canaries, adds to a break-glass report |
//! | on the node | [`Clearance`] | the only type that decryption accepts |
//!
//! `tests/it/spec/disclosure/matrix.rs` specifies how each control affects each kind of disclosure.

mod clearance;
mod forwarding;
mod read_access;

pub use clearance::{Clearance, Purpose, Readable};
pub(in crate::decide) use forwarding::Scope;

use super::areas::break_glass;
use super::areas::protection::{self, ReadBudget};
use super::areas::stores::check_fresh;
use super::secrets::check_not_expired;
use super::two_person::next_login;
use super::{Context, RequestContext};
use crate::event::Event;
use crate::identity::Wrapped;
use crate::ids::{Accessor, EnvironmentName, Revision, SecretPath, Stamp};
use crate::policy::{AccessContext, Capability};
use crate::rejection::Rejection;
use crate::secret::{Secret, Version};
use crate::state::State;
use crate::token::Token;

/// Who is to get a value.
#[derive(Clone, Copy)]
pub(in crate::decide) enum Recipient<'a> {
    /// The caller of a request, or a destination that the caller chooses.
    Caller(&'a RequestContext<'a>),
    /// A caller who gets only keyed tags of the value.
    Scanner(&'a AccessContext<'a>),
    /// The holder of a wrapping token, on the authority of its creator.
    Bearer(&'a Wrapped),
    /// A store that has no copy of the secret yet.
    NewStore,
    /// A store or webhook that must stay current for applications to work, even under a protective seal.
    Integration,
    /// The upstream server of a proxy, for the caller with this token. The caller's `use` is checked on the proxy.
    Proxy(Option<&'a Accessor>),
}

/// Decides whether one recipient may get values.
pub(in crate::decide) struct Gate<'a> {
    state: &'a State,
    now: Stamp,
    recipient: Recipient<'a>,
}

/// A secret that has passed the gate.
pub(in crate::decide) struct Admitted<'a> {
    environment: &'a EnvironmentName,
    pub(in crate::decide) secret: &'a Secret,
}

impl<'a> Gate<'a> {
    pub(in crate::decide) fn new(state: &'a State, now: Stamp, recipient: Recipient<'a>) -> Gate<'a> {
        Gate { state, now, recipient }
    }

    /// Permissions come before the lookup, so that a denial does not show whether the secret exists.
    pub(in crate::decide) fn admit(&self, environment: &EnvironmentName, path: &SecretPath) -> Result<Admitted<'a>, Rejection> {
        match self.recipient {
            Recipient::Caller(ctx) => drop(ctx.permit(Capability::Read, environment, path.clone())?),
            Recipient::Scanner(access) => {
                self.state.authorize(access, Capability::Scan, Some(environment), path.as_str())?;
                self.check_unsealed(environment, path.as_str())?;
            }
            Recipient::Bearer(wrapped) => {
                self.check_unsealed(environment, path.as_str())?;
                self.check_creator(wrapped, environment, path)?;
            }
            Recipient::NewStore | Recipient::Integration | Recipient::Proxy(_) => {
                self.check_unsealed(environment, path.as_str())?
            }
        }
        let env = self.state.environment(environment)?;
        Ok(Admitted { environment: &env.metadata.name, secret: env.secret(path)? })
    }

    /// An operator's seal stops every recipient. A protective seal spares break-glass and integrations.
    pub(in crate::decide) fn check_unsealed(&self, environment: &EnvironmentName, path: &str) -> Result<(), Rejection> {
        self.state.check_unsealed_at(environment, path)?;
        let credential = match self.recipient {
            Recipient::Caller(ctx) => Some(&ctx.token.accessor),
            Recipient::Scanner(access) => Some(&access.token.accessor),
            Recipient::Bearer(wrapped) => Some(&wrapped.accessor),
            Recipient::Proxy(caller) => caller,
            Recipient::NewStore => None,
            Recipient::Integration => return Ok(()),
        };
        self.state.check_protective_seal(credential, environment, self.now)
    }

    /// Denies unwrapping if the wrapping's creator has lost read access. A wrapping outlives the token that created it, and
    /// unrelated tokens can have the same name. So the access is considered lost only if the creator still has a login, or a
    /// token whose policies have changed since, and cannot read the secret.
    fn check_creator(&self, wrapped: &Wrapped, environment: &EnvironmentName, path: &SecretPath) -> Result<(), Rejection> {
        let state = self.state;
        let creator = &wrapped.created_by;
        let has_changed =
            |token: &Token| state.policy_stamps(token).iter().any(|stamp| stamp.is_none_or(|at| at > wrapped.created));
        let has_credential = || {
            next_login(&state.identity, creator).is_some()
                || state
                    .tokens()
                    .any(|token| token.principal == *creator && state.is_active_at(token, self.now) && has_changed(token))
        };
        if state.could_access(creator, Capability::Read, environment, &[path.as_str()], self.now) || !has_credential() {
            return Ok(());
        }
        Err(Rejection::Denied {
            principal: creator.to_string(),
            capability: "share".to_owned(),
            subject: wrapped.about.clone(),
            environment: environment.to_string(),
            why: "they wrapped it, and no longer have permission to read it".to_owned(),
        })
    }
}

impl Admitted<'_> {
    /// The record of the disclosure.
    pub(in crate::decide) fn record(&self, version: u64) -> Event {
        read_record(self.environment, self.secret, version)
    }

    /// The record, which will have the number `index`, and the answer that lets a node decrypt the version.
    pub(in crate::decide) fn disclose(&self, version: &Version, index: Revision) -> (Event, Readable) {
        (self.record(version.number), self.readable(version, index))
    }

    /// The answer that lets a node decrypt the version, for the record with the number `index`.
    pub(in crate::decide) fn readable(&self, version: &Version, index: Revision) -> Readable {
        Readable { secret: self.secret.id, version: version.clone(), index }
    }
}

impl State {
    /// The version with this number, or else the newest, unless it is deleted, expired or stale.
    pub(in crate::decide) fn served_version<'a>(
        &self,
        environment: &EnvironmentName,
        secret: &'a Secret,
        number: Option<u64>,
        now: Stamp,
    ) -> Result<&'a Version, Rejection> {
        let version = secret.readable(number)?;
        // An expired value stays readable while its rotation is overdue, so that readers do not suffer for the delay.
        if let Err(expired) = check_not_expired(secret, version, now)
            && !self.awaits_successor(environment, secret, version.number)
        {
            return Err(expired);
        }
        check_fresh(self, environment, &secret.path, version.number, now)?;
        Ok(version)
    }
}

impl RequestContext<'_> {
    pub(in crate::decide) fn gate(&self) -> Gate<'_> {
        Gate::new(self.state, self.context.stamp, Recipient::Caller(self))
    }
}

/// The record of a read. Used directly only where a caller can confirm a value without receiving it.
pub(in crate::decide) fn read_record(environment: &EnvironmentName, secret: &Secret, version: u64) -> Event {
    Event::SecretRead { environment: environment.clone(), path: secret.path.clone(), secret: secret.id, version }
}

/// Adds the records of what a request forwards, and refuses it if all that it discloses exceeds the caller's limits.
pub(super) fn review(ctx: &RequestContext<'_>, events: &mut Vec<Event>) -> Result<(), Rejection> {
    let mut budget = ReadBudget::new(ctx.state, ctx.token, ctx.context.stamp);
    events.iter().try_for_each(|event| budget.charge(event))?;
    let forwarded = forwarding::records(ctx, events, &mut budget)?;
    events.extend(forwarded);
    Ok(())
}

/// Adds the records that follow from what the holder of this valid token did or was refused.
pub(crate) fn consequences(state: &State, context: &Context, token: &Token, events: &mut Vec<Event>) {
    events.extend(break_glass::accompanying_records(state, token, events));
    events.extend(protection::accompanying_records(state, context, token, events));
}
