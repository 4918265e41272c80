//! Shows an approver the values of a request.
//!
//! Stored versions are ordinary reads. A pending value has no version yet, so the request remembers its viewers, and applying it records
//! each of them as a reader of the new versions.

use super::{kinds, to_event};
use crate::areas::changes::{Change, ChangeItem, ChangeRequest, ChangesEvent, RequestRef, Step};
use crate::areas::exposures::VersionId;
use crate::decide::{CommandReply, Context, DecideResult, Readable, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::{AccessContext, Capability};
use crate::rejection::{Rejection, RejectionKind};
use crate::state::State;
use std::sync::Arc;

impl State {
    /// Whether the caller may see the values of a request now.
    #[must_use]
    pub fn may_reveal_change(&self, access: &AccessContext<'_>, request: &ChangeRequest) -> bool {
        let context = Context { address: access.address, clock: access.clock, ..Context::at(access.now) };
        request.is_open(access.now)
            && self.restricting_grant(&access.token.accessor).is_none()
            && decide(&RequestContext { state: self, context: &context, token: &Arc::new(access.token.clone()) }, request).is_ok()
    }
}

/// The answer has two entries for each item that adds a version: the current version, and the source of a rollback or copy.
pub(super) fn decide(ctx: &RequestContext<'_>, request: &ChangeRequest) -> DecideResult {
    let items: Vec<_> = request.change.items().iter().filter(|item| item.step.adds_version()).collect();
    let environment = match &request.change {
        Change::Secrets { environment, .. } if !items.is_empty() => environment,
        _ => return Err(Rejection::invalid(format!("{} proposes no value", request.name()))),
    };
    kinds::permit_approval(ctx, request)?;
    items.iter().try_for_each(|item| ctx.permit(Capability::Read, environment, item.path.clone()).map(drop))?;
    kinds::check_fresh(ctx.state, &request.change)?;
    let operation = Operation::ChangeReveal;
    let subject = RequestRef::to(request).subject;
    let mut events = vec![Event::Observed { operation, environment: Some(environment.clone()), subject }];
    let mut versions = Vec::new();
    for item in &items {
        versions.extend(stored_versions(ctx, environment, item, &mut events)?);
    }
    let bytes: usize = versions.iter().flatten().map(|readable| readable.version.seal.size_bytes as usize).sum();
    if bytes > limits::REVEALED_BYTES_MAX {
        let max = limits::REVEALED_BYTES_MAX;
        return Err(Rejection::Limit(format!("at most {max} bytes of stored values can be revealed: ask for smaller requests")));
    }
    let viewers = ctx.state.areas.changes.viewers(request.id);
    let viewer = ctx.token.principal.clone();
    if !viewers.contains(&viewer) {
        let max = limits::CHANGE_VIEWS_MAX / items.len();
        if viewers.len() >= max {
            return Err(Rejection::Limit(format!("a request of this size can be revealed to at most {max} people")));
        }
        events.push(to_event(ChangesEvent::ViewerAdded { environment: environment.clone(), id: request.id, viewer }));
    }
    Ok((events, CommandReply::Readable(versions)))
}

/// A record for each viewer of the request `id` and each version that `effects` add.
pub(super) fn seen_records(state: &State, id: u64, effects: &[Event]) -> Vec<Event> {
    let mut records = Vec::new();
    for event in effects {
        let Event::SecretVersionAdded { environment, secret, version, .. } = event else { continue };
        let version = VersionId { secret: *secret, number: *version };
        for viewer in state.areas.changes.viewers(id) {
            records.push(to_event(ChangesEvent::Seen { environment: environment.clone(), id, viewer: viewer.clone(), version }));
        }
    }
    records
}

/// A version, or why there is none.
type ReadResult = Result<Readable, Rejection>;

fn stored_versions(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    item: &ChangeItem,
    events: &mut Vec<Event>,
) -> Result<[ReadResult; 2], Rejection> {
    let mut read = |path: &SecretPath, version: Option<u64>| -> ReadResult {
        let (event, readable) = ctx.read_one(environment.clone(), path.clone(), version, events.len())?;
        events.push(event);
        Ok(readable)
    };
    let current = match read(&item.path, None) {
        Ok(readable) => Ok(readable),
        // A patch contains the other fields of the current value, so it is not shown without that read.
        Err(absent)
            if matches!(absent.kind(), RejectionKind::NotFound | RejectionKind::NotReadable) && item.step != Step::Patch =>
        {
            Err(absent)
        }
        Err(refusal) => return Err(refusal),
    };
    let source = match &item.step {
        Step::Rollback { to } => Some(read(&item.path, Some(*to))?),
        Step::Copy { from } => Some(read(from, None)?),
        _ => None,
    };
    Ok([current, source.ok_or_else(|| Rejection::not_found("stored source of", &item.path))])
}
