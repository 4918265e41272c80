//! Shows an approver the values of a request.
//!
//! Stored versions are ordinary reads. A pending value has no version yet, so the request remembers its viewers, and applying it records
//! each of them as a reader of the new versions.

use super::{kinds, record};
use crate::areas::changes::{Change, ChangeItem, ChangeRequest, ChangesEvent, RequestRef, Step};
use crate::areas::exposures::VersionId;
use crate::decide::{Answer, Context, Decided, Desk, Readable};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::{Asking, Capability};
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

impl State {
    /// Whether the caller may see the values of a request now.
    #[must_use]
    pub fn may_reveal_change(&self, asking: &Asking<'_>, request: &ChangeRequest) -> bool {
        let context = Context { address: asking.address, clock: asking.clock, ..Context::at(asking.now) };
        request.is_open(asking.now)
            && self.check_level(Operation::ChangeReveal).is_ok()
            && self.restricting_grant(&asking.token.accessor).is_none()
            && decide(&Desk { state: self, context: &context, token: &Arc::new(asking.token.clone()) }, request).is_ok()
    }
}

/// The answer has two entries for each item that adds a version: the current version, and the source of a rollback or copy.
pub(super) fn decide(desk: &Desk<'_>, request: &ChangeRequest) -> Decided {
    let items: Vec<_> = request.change.items().iter().filter(|item| item.step.adds_version()).collect();
    let environment = match &request.change {
        Change::Secrets { environment, .. } if !items.is_empty() => environment,
        _ => return Err(Rejection::invalid(format!("{} proposes no value", request.name()))),
    };
    kinds::permit_approval(desk, request)?;
    items.iter().try_for_each(|item| desk.permit(Capability::Read, environment, item.path.clone()).map(drop))?;
    kinds::check_fresh(desk.state, &request.change)?;
    let (operation, subject) = (Operation::ChangeReveal, RequestRef::to(request).subject);
    let mut events = vec![Event::Observed { operation, environment: Some(environment.clone()), subject }];
    let mut versions = Vec::new();
    for item in &items {
        versions.extend(stored_versions(desk, environment, item, &mut events)?);
    }
    let bytes: usize = versions.iter().flatten().map(|readable| readable.version.seal.size_bytes as usize).sum();
    if bytes > limits::REVEALED_BYTES_MAX {
        let most = limits::REVEALED_BYTES_MAX;
        return Err(Rejection::Limit(format!("at most {most} bytes of stored values can be revealed: ask for smaller requests")));
    }
    let (viewers, viewer) = (desk.state.areas.changes.viewers(request.id), desk.token.principal.clone());
    if !viewers.contains(&viewer) {
        let most = limits::CHANGE_VIEWS_MAX / items.len();
        if viewers.len() >= most {
            return Err(Rejection::Limit(format!("a request of this size can be revealed to at most {most} people")));
        }
        events.push(record(ChangesEvent::ViewerAdded { environment: environment.clone(), id: request.id, viewer }));
    }
    Ok((events, Answer::Readable(versions)))
}

/// A record for each viewer of the request `id` and each version that `effects` add.
pub(super) fn seen_records(state: &State, id: u64, effects: &[Event]) -> Vec<Event> {
    let mut records = Vec::new();
    for event in effects {
        let Event::SecretVersionAdded { environment, secret, version, .. } = event else { continue };
        let version = VersionId { secret: *secret, number: *version };
        for viewer in state.areas.changes.viewers(id) {
            records.push(record(ChangesEvent::Seen { environment: environment.clone(), id, viewer: viewer.clone(), version }));
        }
    }
    records
}

/// A version, or why there is none.
type Stored = Result<Readable, Rejection>;

fn stored_versions(
    desk: &Desk<'_>,
    environment: &EnvironmentName,
    item: &ChangeItem,
    events: &mut Vec<Event>,
) -> Result<[Stored; 2], Rejection> {
    let mut read = |path: &SecretPath, version: Option<u64>| -> Stored {
        let (event, readable) = desk.read_one(environment.clone(), path.clone(), version, events.len())?;
        events.push(event);
        Ok(readable)
    };
    let current = match read(&item.path, None) {
        Ok(readable) => Ok(readable),
        // A patch contains the other fields of the current value, so it is not shown without that read.
        Err(absent @ (Rejection::NotFound { .. } | Rejection::NotReadable { .. })) if item.step != Step::Patch => Err(absent),
        Err(refusal) => return Err(refusal),
    };
    let source = match &item.step {
        Step::Rollback { to } => Some(read(&item.path, Some(*to))?),
        Step::Copy { from } => Some(read(from, None)?),
        _ => None,
    };
    Ok([current, source.ok_or_else(|| Rejection::not_found("stored source of", &item.path))])
}
