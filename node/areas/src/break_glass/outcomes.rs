//! The outcomes of the caller's own requests, for the inbox.

use node_domain::areas::changes::{ChangeRequest, Outcome};
use node_domain::guard::{Promotion, PromotionState};
use node_domain::ids::{PrincipalName, Stamp};
use node_domain::policy::AccessContext;
use node_domain::{State, limits};
use proto::v1;
use std::cmp::Reverse;

const OUTCOMES_SHOWN: usize = 10;
/// How long an outcome is shown, measured from the request's creation. It exceeds a request's lifetime, so that expired requests
/// appear too.
const SHOWN_FOR_MS: u64 = 2 * limits::CHANGE_AGE_MS;

/// Returns the outcomes of the caller's recent requests, newest first. Omits requests that the caller closed, unless an
/// approval may have applied them in the caller's name.
pub(super) fn for_caller(state: &State, access: &AccessContext<'_>) -> Vec<v1::RequestOutcome> {
    let caller = &access.token.principal;
    let now = access.now;
    let is_own = |requester: &PrincipalName, created: Stamp| requester == caller && now < created.plus_ms(SHOWN_FOR_MS);
    let changes = state.areas().changes.requests().filter(|request| is_own(&request.requested_by, request.created));
    let changes =
        changes.filter(|request| state.may_see_change(access, request)).map(|request| change_outcome(state, request, now));
    let plans = state.guard().promotions.plans().filter(|plan| is_own(&plan.requested_by, plan.created));
    let plans = plans.filter(|plan| state.may_see_promotion(access, plan)).map(|plan| promotion_outcome(state, plan, now));
    let mut outcomes: Vec<_> = changes.chain(plans).collect();
    let may_be_automatic =
        |id| state.areas().changes.requests().any(|request| request.id == id && state.allows_auto_apply(&request.change));
    outcomes.retain(|outcome| {
        !matches!(outcome.state(), Some(v1::RequestState::Open | v1::RequestState::Cancelled))
            && (outcome.closed_by != caller.as_str() || may_be_automatic(outcome.id))
    });
    outcomes.sort_by_key(|outcome| Reverse(outcome.id));
    outcomes.truncate(OUTCOMES_SHOWN);
    outcomes
}

fn change_outcome(state: &State, request: &ChangeRequest, now: Stamp) -> v1::RequestOutcome {
    let closure = request.closure.as_ref().filter(|closure| closure.outcome != Outcome::Expired);
    v1::RequestOutcome {
        kind: "change".to_owned(),
        id: request.id,
        summary: request.change.summary(),
        state: state.change_status(request, now).word().to_owned(),
        closed_by: closure.and_then(|closure| closure.by.as_ref()).map(ToString::to_string).unwrap_or_default(),
        rejection_reason: match closure.map(|closure| &closure.outcome) {
            Some(Outcome::Rejected { reason }) => reason.clone(),
            _ => String::new(),
        },
    }
}

fn promotion_outcome(state: &State, plan: &Promotion, now: Stamp) -> v1::RequestOutcome {
    let (closed_by, rejection_reason) = match &plan.state {
        PromotionState::Applied { by, .. } => (by.to_string(), String::new()),
        PromotionState::Rejected { by, reason } => (by.to_string(), reason.clone()),
        PromotionState::Open | PromotionState::Cancelled => (String::new(), String::new()),
    };
    // `Promotion::word` includes lapsed approvals in its count, so raise the threshold by their number.
    let lapsed = u32::try_from(state.approvals(plan, now).lapsed.len()).unwrap_or(u32::MAX);
    v1::RequestOutcome {
        kind: "promotion".to_owned(),
        id: plan.id,
        summary: format!("promote from {} to {}", plan.from, plan.to),
        state: plan.word(state.approvals_needed(plan).saturating_add(lapsed), now).to_owned(),
        closed_by,
        rejection_reason,
    }
}
