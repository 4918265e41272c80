//! Converts break-glass requests to API messages.

use super::signatures;
use crate::access::rules;
use node_domain::areas::break_glass::{Approval, Incident};
use node_domain::ids::Stamp;
use node_domain::policy::AccessContext;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::people;
use node_services::request::{Caller, Committed};
use proto::v1;
use std::collections::BTreeMap;

/// Looks up the incident (a break-glass request with its history) in the state after the command.
pub(super) fn incident(committed: &Committed, id: u64) -> Result<&Incident, Rejection> {
    let found = committed.view.state.areas().break_glass.incident(id);
    found.map(|found| &**found).ok_or_else(|| Rejection::missing(ObjectKind::BreakGlassRequest, id))
}

/// Builds the response to a committed command. The caller's token may no longer exist, because a grant's token can be used to end
/// that grant.
pub(super) fn response(caller: &Caller, committed: &Committed, id: u64) -> Result<v1::BreakGlassRequest, Rejection> {
    let access = caller.token_for_reply(&committed.view).ok().map(|token| caller.access(&committed.view, token));
    let state = &committed.view.state;
    let incident = incident(committed, id)?;
    Ok(v1::BreakGlassRequest {
        rules: rules::for_request(state, &incident.request),
        ..to_proto(state, access.as_ref(), incident, committed.index)
    })
}

pub(super) fn to_proto(
    state: &State,
    access: Option<&AccessContext<'_>>,
    incident: &Incident,
    index: u64,
) -> v1::BreakGlassRequest {
    let request = &incident.request;
    let now = state.stamp();
    let profile = &request.profile;
    let grant = incident.grant.as_ref();
    let review = incident.review.as_ref();
    let closure = state.break_glass_closure(incident, now);
    let valid = state.valid_approvals(incident, now);
    let approvers = match (&closure, grant) {
        (None, None) => state.eligible_approvers(incident, now),
        _ => {
            profile.approvers.iter().map(|approver| &approver.name).filter(|name| **name != request.requester).cloned().collect()
        }
    };
    let signer = access
        .map(|access| &access.token.principal)
        .filter(|who| **who != request.requester && state.profile_approver(profile, who).is_some());
    let actions = access.map(|access| state.break_glass_actions(access, incident)).unwrap_or_default();
    let message = v1::BreakGlassRequest {
        id: request.id,
        kind: request.kind.word().to_owned(),
        state: state.break_glass_status(incident, now).word().to_owned(),
        profile: profile.name.to_string(),
        requester: request.requester.to_string(),
        reason: request.reason.clone(),
        policies: strings(&profile.policies),
        ttl_ms: request.ttl_ms,
        requested_at_ms: request.requested.as_ms(),
        expires_at_ms: ms(grant.is_none().then(|| incident.expires())),
        approvers: strings(&approvers),
        approvals_needed: profile.approvals,
        approvals: incident.approvals.iter().map(|given| approval(given, valid.contains(&&given.by))).collect(),
        require_mfa: profile.require_mfa,
        require_signature: profile.require_signature,
        text_to_sign: signer.map(|who| signatures::text_to_sign(state.cluster(), request, who)).unwrap_or_default(),
        activated_at_ms: ms(grant.map(|grant| grant.activated)),
        ends_at_ms: ms(grant.and_then(|grant| grant.ends)),
        closed_at_ms: ms(closure.as_ref().map(|closure| closure.at)),
        closed_by: closure.as_ref().and_then(|closure| closure.by.as_ref()).map(ToString::to_string).unwrap_or_default(),
        close_reason: closure.map(|closure| closure.reason).unwrap_or_default(),
        cleaned_up_at_ms: ms(incident.cleaned_up),
        reviewers: profile
            .all_reviewers()
            .into_iter()
            .filter(|name| **name != request.requester)
            .map(ToString::to_string)
            .collect(),
        review_due_at_ms: ms(state.break_glass_review_due(incident, now)),
        review_overdue: state.is_review_overdue(incident, now),
        reviewed_at_ms: ms(review.map(|review| review.at)),
        reviewed_by: review.map(|review| review.by.to_string()).unwrap_or_default(),
        review_notes: review.map(|review| review.notes.clone()).unwrap_or_default(),
        accessor: incident.token().map(|token| token.to_string()).unwrap_or_default(),
        open_exposures: u32::try_from(state.open_exposures(incident)).unwrap_or(u32::MAX),
        allowed_actions: actions.iter().map(|step| step.word().to_owned()).collect(),
        allow_permission_changes: profile.allow_permission_changes,
        allow_lasting_credentials: profile.allow_lasting_credentials,
        index,
        rules: Vec::new(),
        display_names: BTreeMap::new(),
    };
    v1::BreakGlassRequest { display_names: people::display_names(state, participants(&message)), ..message }
}

fn participants(request: &v1::BreakGlassRequest) -> impl Iterator<Item = &String> {
    let named = request.approvers.iter().chain(&request.reviewers).chain(request.approvals.iter().map(|given| &given.approver));
    named.chain([&request.requester, &request.closed_by, &request.reviewed_by])
}

fn approval(approval: &Approval, valid: bool) -> v1::BreakGlassApproval {
    let signature = approval.signature.as_ref();
    v1::BreakGlassApproval {
        approver: approval.by.to_string(),
        approved_at_ms: approval.at.as_ms(),
        comment: approval.comment.clone(),
        mfa: approval.mfa,
        signature: signature.map(|signature| signature.armored.clone()).unwrap_or_default(),
        signed_text: signature.map(|signature| signature.text.clone()).unwrap_or_default(),
        ssh_key: signature.map(|signature| signature.key.clone()).unwrap_or_default(),
        valid,
    }
}

pub(super) fn strings(names: &[impl ToString]) -> Vec<String> {
    names.iter().map(ToString::to_string).collect()
}

fn ms(stamp: Option<Stamp>) -> u64 {
    stamp.map_or(0, Stamp::as_ms)
}
