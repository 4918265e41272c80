//! Which requests their last approval applies, and with whose login.
//!
//! The node that receives the approval then submits an ordinary `Apply` with the token and address from which the request was
//! proposed. So the write passes exactly the checks of the requester's own `change apply`, its records name the requester, and the
//! approver neither writes nor reads anything. It is a separate decision, so its failure cannot undo the approval.
//! `promote` has the one permission that the option adds to those checks.
//!
//! # Rejected alternatives
//!
//! - Apply as the approver or as the cluster: an approver needs no write permission, and the cluster's writes skip all checks.
//! - Apply with the requester's newest or next login: revoking a stolen token would not stop what was proposed with it.
//! - Apply within the approval's decision: only a node can decrypt a value to check it against the current value rules.

use super::to_event;
use crate::areas::administration::AdminRequest;
use crate::areas::changes::{Change, ChangeItem, ChangeRequest, ChangeRule, ChangesEvent, ProposingLogin, RequestRef};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::{Stamp, TokenHash};
use crate::state::State;
use std::net::IpAddr;

/// What follows the last approval of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoApply {
    /// Nothing: the request is closed, or one of its rules lacks the option.
    Off,
    /// Nothing: its rules got the option after it was proposed, so its requester expects to choose when it is applied.
    ProposedEarlier,
    /// Nothing: the token with which it was proposed is no longer valid.
    LoginEnded,
    /// It is applied as a request of this caller.
    As {
        /// The requester's token.
        credential: TokenHash,
        /// The address from which they proposed it.
        address: Option<IpAddr>,
    },
}

impl State {
    /// Whether the change is a request for access, or a rule covers it and all that do have the option.
    #[must_use]
    pub fn allows_auto_apply(&self, change: &Change) -> bool {
        let changes = &self.areas.changes;
        let rules: Vec<&ChangeRule> = match change {
            Change::Secrets { environment, items } => {
                items.iter().flat_map(ChangeItem::changed_paths).flat_map(|path| changes.covering(environment, path)).collect()
            }
            Change::Rule { before, .. } => changes.rule(&before.environment, &before.folder).into_iter().collect(),
            Change::Admin(change) => return matches!(change.request, AdminRequest::Access(_)),
        };
        !rules.is_empty() && rules.into_iter().all(ChangeRule::has_auto_apply)
    }

    /// Whether the last approval applies a request. It says nothing about whether the request has its approvals yet.
    #[must_use]
    pub fn auto_apply(&self, request: &ChangeRequest, now: Stamp) -> AutoApply {
        if !request.is_open(now) || !self.allows_auto_apply(&request.change) {
            return AutoApply::Off;
        }
        let Some(ProposingLogin { accessor, address }) = self.areas.changes.proposing_login(request.id) else {
            return AutoApply::ProposedEarlier;
        };
        match self.token_since(&accessor, request.created) {
            Some(token) if self.authenticate(Some(&token.hash), address, now).is_ok() => {
                AutoApply::As { credential: token.hash, address }
            }
            _ => AutoApply::LoginEnded,
        }
    }
}

/// The record that accompanies a proposal whose rules have the option.
pub(super) fn record(ctx: &RequestContext<'_>, request: &ChangeRequest) -> Option<Event> {
    let login = ProposingLogin { accessor: ctx.token.accessor, address: ctx.context.address };
    ctx.state
        .allows_auto_apply(&request.change)
        .then(|| to_event(ChangesEvent::AutoApplyRequested { request: RequestRef::to(request), login }))
}
