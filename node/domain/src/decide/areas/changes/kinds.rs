//! What differs between the kinds of change. A new kind adds an arm to each function.

use super::{rules, secrets};
use crate::areas::changes::{Change, ChangeItem, ChangeRequest, PreparedItem};
use crate::decide::RequestContext;
use crate::decide::areas::administration::requests as admin;
use crate::event::Event;
use crate::ids::{PrincipalName, SecretPath, Stamp};
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;

/// Checks that the caller may propose the change. Returns it as it is stored, and the records of what was read for it.
pub(super) fn prepare_review(
    ctx: &RequestContext<'_>,
    change: &Change,
    prepared: &[PreparedItem],
) -> Result<(Change, Vec<Event>), Rejection> {
    match change {
        Change::Secrets { environment, items } => secrets::prepare_change(ctx, environment, items, prepared),
        Change::Admin(change) => Ok((Change::Admin(admin::prepare_review(ctx, change)?), Vec::new())),
        Change::Rule { before, after } => Ok((rules::prepare_change(ctx, before, after.as_ref())?, Vec::new())),
    }
}

/// The approvals that it needs under the current rules.
pub(super) fn required_approvals(state: &State, change: &Change) -> u32 {
    match change {
        Change::Secrets { environment, items } => {
            state.areas.changes.approvals_for(environment, items.iter().flat_map(ChangeItem::changed_paths)).max(1)
        }
        Change::Admin(_) => 1,
        Change::Rule { before, .. } => before.approvals,
    }
}

/// Checks the permission to approve or reject it.
pub(super) fn permit_approval(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Result<(), Rejection> {
    match &request.change {
        Change::Secrets { environment, items } => {
            let mut paths = items.iter().flat_map(ChangeItem::changed_paths);
            paths.try_for_each(|path| ctx.permit(Capability::Approve, environment, path.clone()).map(drop))
        }
        Change::Admin(change) => admin::permit_approval(ctx, change),
        Change::Rule { before, .. } => rules::permit(ctx, Capability::Approve, before),
    }
}

/// Whether a principal has the permission to approve the request, with an existing token or at its next login.
pub(super) fn could_approve(state: &State, request: &ChangeRequest, who: &PrincipalName, now: Stamp) -> bool {
    match &request.change {
        Change::Secrets { environment, items } => {
            let paths: Vec<_> = items.iter().flat_map(ChangeItem::changed_paths).map(SecretPath::as_str).collect();
            state.could_approve(who, environment, paths.as_slice(), now)
        }
        Change::Admin(change) => admin::could_approve(state, change, request, who, now),
        Change::Rule { before, .. } => rules::could_approve(state, before, who, now),
    }
}

/// Refuses a change if what its approvers reviewed has changed since.
pub(super) fn check_fresh(state: &State, change: &Change) -> Result<(), Rejection> {
    match change {
        Change::Secrets { environment, items } => secrets::check_fresh(state, environment, items),
        Change::Admin(change) => admin::check_fresh(state, change),
        Change::Rule { before, .. } => rules::check_fresh(state, before),
    }
}

/// Checks the permission to apply it once it is approved.
pub(super) fn permit_apply(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Result<(), Rejection> {
    match &request.change {
        Change::Secrets { environment, .. } => secrets::permit_apply(ctx, environment, request),
        Change::Admin(change) => admin::permit_request(ctx, change),
        Change::Rule { before, after } => rules::permit_change(ctx, before, after.as_ref()),
    }
}

/// The records that make the change, which are the first of their decision, and the new version of each item.
pub(super) fn effects(
    ctx: &RequestContext<'_>,
    request: &ChangeRequest,
    prepared: &[PreparedItem],
) -> Result<(Vec<Event>, Vec<u64>), Rejection> {
    match &request.change {
        Change::Secrets { environment, .. } => secrets::effects(ctx, environment, request, prepared),
        Change::Admin(change) => Ok((admin::effects(ctx, change, &request.requested_by)?, Vec::new())),
        Change::Rule { before, after } => Ok((rules::effects(ctx, before, after.as_ref())?, Vec::new())),
    }
}
