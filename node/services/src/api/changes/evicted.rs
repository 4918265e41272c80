//! Rebuilds a closed request from its audit records, after the state has evicted it.
//!
//! A request's id is the number of the record that proposed it, and that record contains all that the permission check needs. Its
//! approvals and its outcome are searched for only after that check.

use super::{command, to_proto};
use crate::api::audit::lookup;
use crate::request::{Caller, Reply, ServiceContext};
use node_domain::Event;
use node_domain::areas::AreaEvent;
use node_domain::areas::changes::{ChangeRequest, ChangesCommand, ChangesEvent, Closure, Outcome, RequestRef};
use node_domain::ids::PrincipalName;
use node_domain::operation::Operation;
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The operations that approve or close a request.
const STEPS: [Operation; 5] =
    [Operation::ChangeApprove, Operation::ChangeApply, Operation::ChangeReject, Operation::ChangeCancel, Operation::ChangeExpire];

/// Answers `Get` for an evicted request. Returns `None`, and records nothing, if the id is not that of one.
pub(super) async fn get(
    services: &Arc<ServiceContext>,
    caller: &Caller,
    message: &v1::ChangeRequestId,
) -> Reply<Option<v1::ChangeRequest>> {
    if !may_be_evicted(services, message.id) || services.check_authenticated(caller).await.is_err() {
        return Ok(None);
    }
    let leaf = match lookup::record(services, message.id).await {
        Ok(leaf) => leaf,
        Err(unreadable) => {
            // The call must be recorded. The leader would only say that the request does not exist, which may be false.
            let read = command(ChangesCommand::Read { id: message.id });
            drop(services.try_submit(caller, message, Ok(read)).await?);
            return Err(unreadable);
        }
    };
    let Some((_, ChangesEvent::Proposed { proposal, .. })) = leaf.and_then(|leaf| decode(&leaf)) else { return Ok(None) };
    let done = services.submit(caller, message, Ok(command(ChangesCommand::ReadEvicted(proposal.clone())))).await?;
    let request = replay(services, *proposal, done.index).await?;
    let access = caller.token_for_reply(&done.view).ok().map(|token| caller.access(&done.view, token));
    Ok(Some(to_proto::request(&done.view.state, access.as_ref(), &request, done.index)))
}

fn may_be_evicted(services: &ServiceContext, id: u64) -> bool {
    let view = services.view();
    let state = &view.state;
    (1..=state.revision().0).contains(&id) && state.areas().changes.request(id).is_none()
}

/// Adds the approvals and the outcome from the records up to `head`.
async fn replay(services: &ServiceContext, mut request: ChangeRequest, head: u64) -> Reply<ChangeRequest> {
    let subject = RequestRef::to(&request).subject;
    let first = request.id;
    let visit = |leaf: &[u8]| {
        match decode(leaf) {
            Some((actor, ChangesEvent::Approved { .. })) => request.approved_by.extend(actor),
            Some((by, ChangesEvent::Closed { outcome, .. })) => {
                request.closure = Some(Closure { by, outcome });
                return ControlFlow::Break(());
            }
            _ => {}
        }
        ControlFlow::Continue(())
    };
    lookup::visit(services, &subject, &STEPS, first..=head, visit).await?;
    // Only closed requests are evicted, and only offboarding closes one without a record of its own.
    request.closure.get_or_insert(Closure { by: None, outcome: Outcome::Cancelled });
    Ok(request)
}

/// The actor and the event of a record about changes. `None` for any other record.
fn decode(leaf: &[u8]) -> Option<(Option<PrincipalName>, ChangesEvent)> {
    let leaf = Leaf::decode(leaf).ok()?;
    let Ok(Event::Area(AreaEvent::Changes(event))) = codec::decode::<Event>(Kind::Event, leaf.detail) else { return None };
    Some((PrincipalName::parse(leaf.actor).ok(), event))
}
