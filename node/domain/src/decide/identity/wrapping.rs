//! Response wrapping: a payload that the holder of a wrapping token can unwrap once.

use crate::decide::disclosure::{Gate, Recipient};
use crate::decide::guard::alerts;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::{IdentityEvent, IdentityReply, WrapSource, WrapSpec, Wrapped};
use crate::ids::{Accessor, PrincipalName, Stamp, TokenHash};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::secret::VersionState;
use crate::state::State;

impl RequestContext<'_> {
    /// Needs no permission, because the caller already has the payload.
    pub(super) fn wrap(&self, spec: WrapSpec) -> DecideResult {
        let identity = &self.state.identity;
        let now = self.context.stamp;
        let expired: Vec<&Wrapped> = identity.expired_wrappings(now).take(limits::EXPIRED_SWEPT_MAX).collect();
        let [_, _, _, count, bytes, ..] = identity.counts();
        let freed: usize = expired.iter().map(|wrapped| wrapped.payload.len()).sum();
        if spec.payload.len() > limits::WRAPPED_BYTES_MAX || spec.about.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::Limit(format!(
                "the data to wrap has {} bytes after encryption; the limit is {}",
                spec.payload.len(),
                limits::WRAPPED_BYTES_MAX
            )));
        }
        let own = identity.all_wrapped().filter(|wrapped| wrapped.created_by == self.token.principal && now < wrapped.expires);
        let (own_count, own_bytes) = own.fold((0, 0), |(count, bytes), own| (count + 1, bytes + own.payload.len()));
        if own_count >= limits::OWN_WRAPPED_MAX || own_bytes + spec.payload.len() > limits::OWN_WRAPPED_BYTES_MAX {
            let who = &self.token.principal;
            return Err(Rejection::Limit(format!("{who} has too much wrapped data waiting to be unwrapped: unwrap some first")));
        }
        if count - expired.len() >= limits::WRAPPED_MAX || bytes - freed + spec.payload.len() > limits::ALL_WRAPPED_BYTES_MAX {
            return Err(Rejection::Limit(
                "the cluster holds too much wrapped data waiting to be unwrapped: unwrap some first".into(),
            ));
        }
        if spec.ttl_ms == 0 || spec.ttl_ms > limits::WRAP_TTL_MS_MAX {
            return Err(Rejection::invalid(format!("the TTL of a wrapping token must be 1 to {} ms", limits::WRAP_TTL_MS_MAX)));
        }
        if identity.wrapped(&spec.hash).is_some() {
            return Err(Rejection::Exists { what: "wrapping".into(), name: Accessor::from_hash(&spec.hash).to_string() });
        }
        let mut events: Vec<Event> = expired.iter().map(|wrapped| removal_event(wrapped)).collect();
        let grant_end = self.state.restricting_grant(&self.token.accessor).and_then(|incident| incident.grant.as_ref()?.ends);
        let created_by = self.rewrapped_from(&spec).unwrap_or(&self.token.principal).clone();
        let wrapped = Wrapped {
            hash: spec.hash,
            accessor: Accessor::from_hash(&spec.hash),
            digest: *blake3::hash(&spec.payload).as_bytes(),
            payload: spec.payload,
            about: spec.about,
            unwrapped: None,
            expires: now.plus_ms(spec.ttl_ms).min(grant_end.unwrap_or(Stamp(u64::MAX))),
            created: now,
            created_by,
        };
        let hash = wrapped.hash;
        let wrapped = Box::new(wrapped);
        events.push(Event::Identity(match spec.of {
            None => IdentityEvent::Wrapped { wrapped },
            Some((environment, secret, version)) => {
                IdentityEvent::SecretWrapped { wrapped, of: WrapSource { hash, environment, secret, version } }
            }
        }));
        Ok((events, CommandReply::Done))
    }

    /// For a rewrap, returns the creator of the original wrapping, whose read access continues to authorize the new one. A caller
    /// who may not read the secret can only be rewrapping it.
    fn rewrapped_from(&self, spec: &WrapSpec) -> Option<&PrincipalName> {
        let (environment, secret, _) = spec.of.as_ref()?;
        let path = self.state.environment(environment).ok()?.secret_by_id(*secret)?.path.as_str();
        let is_rewrap = self.context.vault.as_ref().is_some_and(|request| request.path().ends_with("sys/wrapping/rewrap"));
        if !is_rewrap && self.state.evaluate(&self.access(), Capability::Read, Some(environment), path).is_allowed() {
            return None;
        }
        let opened =
            self.state.identity.all_wrapped().filter(|wrapped| wrapped.unwrapped.is_some() && wrapped.about == spec.about);
        opened.max_by_key(|wrapped| wrapped.unwrapped).map(|wrapped| &wrapped.created_by)
    }

    /// A wrapping token has no principal of its own, so this takes the permission to revoke any token.
    pub(super) fn revoke_wrapped(&self, accessor: Accessor) -> DecideResult {
        self.permit_system(Capability::Tokens, "")?;
        let wrapped = self.state.identity.wrapped_by_accessor(&accessor, self.context.stamp);
        let wrapped = wrapped.ok_or_else(|| Rejection::missing(ObjectKind::Token, accessor))?;
        Ok((vec![removal_event(wrapped)], CommandReply::Done))
    }
}

pub(super) fn removal_event(wrapped: &Wrapped) -> Event {
    Event::Identity(IdentityEvent::WrappedEnded {
        accessor: wrapped.accessor,
        about: wrapped.about.clone(),
        was_unwrapped: wrapped.unwrapped.is_some(),
    })
}

/// Returns a wrapping that can still be unwrapped. A second attempt gets a distinct error, and its record is evidence of an
/// interception.
fn find_pending<'a>(state: &'a State, context: &Context, hash: &TokenHash) -> Result<&'a Wrapped, Rejection> {
    let wrapped = state.identity.wrapped(hash);
    let wrapped =
        wrapped.filter(|wrapped| context.stamp < wrapped.expires && !state.has_grant_ended(&wrapped.accessor, context.stamp));
    let wrapped =
        wrapped.ok_or_else(|| Rejection::NotLoggedIn("the wrapping token is unknown or has expired: ask for another".into()))?;
    if let Some(at) = wrapped.unwrapped {
        return Err(Rejection::UnwrappedBefore { at_ms: at.as_ms() });
    }
    state.check_creator_not_suspended(wrapped, context.stamp)?;
    check_readable(state, context, wrapped)?;
    Ok(wrapped)
}

/// Keeps a wrapped copy from bypassing later changes: it cannot be unwrapped while its environment is sealed, or its version is
/// deleted, destroyed or expired. The wrapping is not consumed.
fn check_readable(state: &State, context: &Context, wrapped: &Wrapped) -> Result<(), Rejection> {
    let Some(source) = state.identity.wrap_source(&wrapped.hash) else { return Ok(()) };
    let gate = Gate::new(state, context.stamp, Recipient::Bearer(wrapped));
    gate.check_unsealed(&source.environment, "")?;
    if source.secret == WrapSource::NO_SECRET {
        return Ok(());
    }
    let env = state.environment(&source.environment)?;
    // Looked up by id, because the secret may have been moved.
    let found = env.secret_by_id(source.secret).and_then(|secret| Some((secret, secret.version(source.version)?)));
    found.map_or(Ok(()), |(secret, _)| gate.admit(&source.environment, &secret.path).map(drop))?;
    let status = found.map_or(VersionState::Destroyed, |(_, version)| version.state);
    let expired = found.is_some_and(|(secret, version)| secret.expires_at(version).is_some_and(|end| end <= context.stamp));
    if status == VersionState::Live && !expired {
        return Ok(());
    }
    let hint = ": wrapped data from it cannot be unwrapped".into();
    let state = if status == VersionState::Live { "expired" } else { status.word() };
    Err(Rejection::NotReadable { path: wrapped.about.clone(), version: source.version, state: state.into(), hint })
}

pub(super) fn unwrap_once(state: &State, context: &Context, hash: &TokenHash) -> DecideResult {
    let wrapped = find_pending(state, context, hash)?;
    if wrapped.invitee().is_some() {
        return Err(Rejection::invalid("this token is an invitation: open its link, or run `holdfast user accept`"));
    }
    let event = IdentityEvent::Unwrapped { accessor: wrapped.accessor, about: wrapped.about.clone() };
    let reply = IdentityReply::Unwrapped(Box::new(wrapped.clone()));
    Ok((vec![Event::Identity(event)], CommandReply::Identity(Box::new(reply))))
}

pub(super) fn look_up(state: &State, context: &Context, hash: &TokenHash) -> DecideResult {
    let wrapped = find_pending(state, context, hash)?;
    let event = Event::Observed { operation: Operation::WrapLookup, environment: None, subject: wrapped.about.clone() };
    let metadata = Wrapped { payload: bytes::Bytes::new(), ..wrapped.clone() };
    Ok((vec![event], CommandReply::Identity(Box::new(IdentityReply::Unwrapped(Box::new(metadata))))))
}

/// The alert for a wrapping token that is presented after it was unwrapped.
pub(super) fn interception_alert(state: &State, context: &Context, hash: &TokenHash) -> Option<Event> {
    let wrapped =
        state.identity.wrapped(hash).filter(|wrapped| context.stamp < wrapped.expires && wrapped.unwrapped.is_some())?;
    let text = format!(
        "the wrapping token that {} created ({}) was presented again after it had been unwrapped: it may have been intercepted",
        wrapped.created_by, wrapped.about
    );
    // One subject for each creator, so that a caller cannot flood the sinks with alerts.
    let subject = format!("wrapped by {}", wrapped.created_by);
    alerts::alert(state, AlertKind::UnwrapTwice, Severity::Critical, &subject, text)
}
