//! Activating, ending and reviewing a grant.

use proto_time::duration::single_unit;

use super::{alerts, check_status, cleanup, groups, people, readiness, requests, step_event};
use crate::areas::break_glass::{Closure, ClosureKind, Effect, Grant, Incident, RequestKind, Review, Status, Step};
use crate::decide::characters::is_hidden;
use crate::decide::identity::admit;
use crate::decide::two_person::{Party, Purpose};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::guard::Severity;
use crate::ids::{Accessor, PrincipalName, TokenHash};
use crate::limits;
use crate::rejection::Rejection;
use crate::token::{Login, Token, TokenLimits, TokenSpec};

pub(super) fn activate(ctx: &RequestContext<'_>, incident: &Incident, hash: TokenHash) -> DecideResult {
    let state = ctx.state;
    let request = &incident.request;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    let approved_by = check_activate(ctx, incident)?;
    let id = request.id;
    if request.kind == RequestKind::Drill {
        let grant = Grant { token: None, activated: now, ends: Some(now), approved_by };
        let reason = "the drill is complete; nothing was granted".to_owned();
        let closure = Closure { ending: ClosureKind::Ended, at: now, by: Some(who.clone()), reason };
        let activated = std::iter::once(step_event(id, Step::Activated(grant)));
        return Ok((activated.chain(cleanup::close(state, incident, closure)).collect(), CommandReply::Done));
    }
    let token = grant_token(ctx, incident, hash)?;
    let names: Vec<&str> = approved_by.iter().map(PrincipalName::as_str).collect();
    let text = format!(
        "{who} has emergency access with profile {} for up to {}, approved by {}. End it early with `holdfast break-glass end {id}`. \
         Reason: {}",
        request.profile.name,
        single_unit(request.ttl_ms),
        names.join(", "),
        request.reason
    );
    let grant = Grant { token: Some(token.accessor), activated: now, ends: token.expires, approved_by };
    let mut events = vec![step_event(id, Step::Activated(grant))];
    events.extend(admit(state, ctx.context, token)?);
    events.extend(alerts::request_alert(state, request, Severity::Critical, "activated", &text));
    Ok((events, CommandReply::Done))
}

/// The approvers whose approvals are valid, if the caller can activate the request now.
pub(super) fn check_activate(ctx: &RequestContext<'_>, incident: &Incident) -> Result<Vec<PrincipalName>, Rejection> {
    let request = &incident.request;
    if ctx.token.principal != request.requester {
        return Err(people::denial(ctx, "activate", incident, "only the requester can"));
    }
    check_status(ctx, incident, &[Status::Approved])?;
    requests::check_requester(ctx, &request.profile, request.kind == RequestKind::Drill)?;
    let valid = ctx.state.valid_approvals(incident, ctx.context.stamp);
    if valid.len() < request.profile.approvals as usize {
        return Err(Rejection::Conflict {
            path: format!("break-glass request {}", request.id),
            found: format!("left with {} of {} valid approvals", valid.len(), request.profile.approvals),
            expected: "approved by another person first".to_owned(),
        });
    }
    Ok(valid.into_iter().cloned().collect())
}

/// Builds a child of the caller's login token, so that it also becomes invalid when the user is disabled. It keeps the login's
/// networks, but not its environments: reaching another environment is what the profile is for.
fn grant_token(ctx: &RequestContext<'_>, incident: &Incident, hash: TokenHash) -> Result<Token, Rejection> {
    let request = &incident.request;
    let who = &ctx.token.principal;
    let spec = TokenSpec::plain(hash, who.clone(), request.profile.policies.clone(), request.ttl_ms);
    let (expires, token_limits) = ctx.new_token_limits(&spec)?;
    Ok(Token {
        hash,
        accessor: Accessor::from_hash(&hash),
        principal: spec.principal,
        policies: spec.policies,
        roles: Vec::new(),
        created: ctx.context.stamp,
        created_by: who.clone(),
        login: Login::Token,
        mfa: ctx.token.mfa,
        expires,
        terms: TokenLimits { environments: Vec::new(), expires_latest: expires, ..token_limits },
    })
}

pub(super) fn end(ctx: &RequestContext<'_>, incident: &Incident, reason: &str) -> DecideResult {
    check_end(ctx, incident)?;
    cleanup::close_by_caller(ctx, incident, ClosureKind::Ended, reason)
}

pub(super) fn check_end(ctx: &RequestContext<'_>, incident: &Incident) -> Result<(), Rejection> {
    let state = ctx.state;
    let profile = &incident.request.profile;
    let is_involved = people::is_own(state, incident, ctx.token) || people::is_approver_or_reviewer(state, profile, ctx.token);
    if !is_involved && !people::governs(ctx, profile) {
        let why = "only the requester, approvers, reviewers and callers with governance on the profile can";
        return Err(people::denial(ctx, "end", incident, why));
    }
    check_status(ctx, incident, &[Status::Active])?;
    match incident.token().filter(|_| incident.request.kind == RequestKind::Root) {
        Some(token) => Err(Rejection::invalid(format!("this is a root token: end it with `holdfast token revoke {token}`"))),
        None => Ok(()),
    }
}

pub(super) fn review(ctx: &RequestContext<'_>, incident: &Incident, notes: &str) -> DecideResult {
    let state = ctx.state;
    let request = &incident.request;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    check_review(ctx, incident)?;
    let notes = notes.trim().replace("\r\n", "\n");
    let max = limits::BREAK_GLASS_NOTES_BYTES_MAX;
    if notes.is_empty() || notes.len() > max || notes.chars().any(|character| is_hidden(character) && !"\n\t".contains(character))
    {
        return Err(Rejection::invalid(format!("a review needs notes of 1 to {max} bytes without control characters")));
    }
    let text = format!("{who} signed off the review of break-glass request {} of {}", request.id, request.requester);
    let mut events = vec![step_event(request.id, Step::Reviewed(Review { by: who.clone(), at: now, notes }))];
    if incident.closure.is_none() {
        // The leader has not recorded the end yet, or it is a root token that stays valid.
        let reviewed =
            || Closure { ending: ClosureKind::Ended, at: now, by: Some(who.clone()), reason: "it was reviewed".to_owned() };
        events.extend(cleanup::closing_records(
            state,
            incident,
            state.break_glass_closure(incident, now).unwrap_or_else(reviewed),
        ));
    }
    events.extend(alerts::review_alert(state, request, Severity::Warning, "reviewed", &text));
    Ok((events, CommandReply::Done))
}

pub(super) fn check_review(ctx: &RequestContext<'_>, incident: &Incident) -> Result<(), Rejection> {
    if let Some(why) = why_not_reviewer(ctx, incident) {
        return Err(people::denial(ctx, "review", incident, why));
    }
    match incident.request.kind {
        RequestKind::Access => check_status(ctx, incident, &[Status::Ended]),
        RequestKind::Root => check_status(ctx, incident, &[Status::Active, Status::Ended]),
        RequestKind::Drill => Err(Rejection::invalid("a drill grants nothing, so it needs no review")),
    }
}

/// Callers with `governance` may review too. Otherwise a requester whose reviewers have left could never request again.
fn why_not_reviewer(ctx: &RequestContext<'_>, incident: &Incident) -> Option<String> {
    let state = ctx.state;
    let token = &**ctx.token;
    let request = &incident.request;
    let profile = &request.profile;
    let who = &token.principal;
    let requester = Party::named(&request.requester).since(request.requested);
    if request.kind != RequestKind::Root
        && let Some(tie) = state.tie(Purpose::IncidentReview, Party::holding(token), requester)
    {
        return Some(format!("a person other than the requester must, and {}", state.explain_tie(&tie, "")));
    }
    let is_requester =
        request.kind == RequestKind::Root && state.lineage(token).any(|token| is_from_root_token(ctx, incident, token.accessor));
    let is_named = profile.all_reviewers().contains(&who) && readiness::is_present(state, profile, who);
    let is_reviewer = people::is_login(token) && (is_named || groups::reviews_as_member(state, profile, who, &request.requester));
    if is_requester || state.restricting_grant(&token.accessor).is_some() {
        Some("a person other than the requester must, with a login that the requester did not create".to_owned())
    } else if !is_reviewer
        && state.has_indirect_login(token)
        && !(people::is_login(token) && readiness::is_present(state, profile, who))
    {
        Some("a person must, not a machine".to_owned())
    } else {
        (!is_reviewer && !people::governs(ctx, profile))
            .then(|| "only the profile's reviewers and callers with governance on it can".to_owned())
    }
}

/// Whether this is the root token under review, or a token that it created.
fn is_from_root_token(ctx: &RequestContext<'_>, incident: &Incident, token: Accessor) -> bool {
    let activity = ctx.state.areas.break_glass.activity(incident.id());
    let mut actions = activity.into_iter().flat_map(|activity| activity.actions.keys());
    Some(token) == incident.token() || actions.any(|action| action.effect == Effect::LastingToken(token))
}
