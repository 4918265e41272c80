//! Creates and withdraws break-glass requests.

use super::{alerts, check_status, cleanup, parse_line, people, profiles, readiness, step_event, to_event};
use crate::areas::break_glass::{
    AccessRequest, BreakGlassEvent, ClosureKind, Grant, Incident, Profile, RequestKind, Requester, Status, Step, audit_tag,
};
use crate::decide::{CommandReply, DecideResult, RequestContext, quota};
use crate::event::Event;
use crate::ids::{IdentityName, Stamp};
use crate::limits;
use crate::policy::{PolicyView, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::Token;
use proto_record::codec::{self, Kind};
use proto_time::duration::single_unit;
use std::sync::Arc;

/// Hangul fillers: letters that show as blanks.
const FILLERS: [char; 4] = ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'];

pub(super) fn create(
    ctx: &RequestContext<'_>,
    name: &IdentityName,
    reason: &str,
    ttl_ms: u64,
    is_drill: bool,
    nonce: [u8; 16],
) -> DecideResult {
    let state = ctx.state;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    let profile = state.areas.break_glass.profile(name).ok_or_else(|| profiles::not_found(name))?;
    check_requester(ctx, profile, is_drill)?;
    let reason = parse_line("reason", reason)?;
    if !reason.chars().any(|character| character.is_alphanumeric() && !FILLERS.contains(&character)) {
        return Err(Rejection::invalid("a request for emergency access needs a reason: say what is broken and what you will do"));
    }
    let ttl_ms = if ttl_ms == 0 { profile.ttl_ms_max } else { ttl_ms };
    if ttl_ms > profile.ttl_ms_max || !ttl_ms.is_multiple_of(1000) {
        let max = single_unit(profile.ttl_ms_max);
        return Err(Rejection::invalid(format!("profile {name} allows a duration of 1s to {max}, in whole seconds")));
    }
    let kind = if is_drill { RequestKind::Drill } else { RequestKind::Access };
    check_no_open_request(ctx, name, kind)?;
    readiness::check_threshold(state, profile, Some(who))?;
    check_quota(ctx, name)?;
    let replaces = eviction_candidate(state, now);
    let id = ctx.seq(0).0;
    let request = AccessRequest {
        id,
        kind,
        profile: profile.clone(),
        requester: who.clone(),
        makers: ctx.state.recorded_creators(ctx.token),
        reason,
        ttl_ms,
        nonce,
        terms: terms_digest(state, profile)?,
        epoch: state.epoch,
        requested: now,
    };
    let alert = alerts::approval_alert(state, &request, "requested", profile.approvals as usize);
    let requested = to_event(BreakGlassEvent::Requested { subject: audit_tag(id), request: Arc::new(request), replaces });
    Ok((std::iter::once(requested).chain(alert).collect(), CommandReply::Written { version: id, expires: None }))
}

pub(super) fn withdraw(ctx: &RequestContext<'_>, incident: &Incident, reason: &str) -> DecideResult {
    check_withdraw(ctx, incident)?;
    cleanup::close_by_caller(ctx, incident, ClosureKind::Withdrawn, reason)
}

pub(super) fn check_withdraw(ctx: &RequestContext<'_>, incident: &Incident) -> Result<(), Rejection> {
    if !people::is_own(ctx.state, incident, ctx.token) {
        return Err(people::denial(ctx, "withdraw", incident, "only the requester can, with the token of their own login"));
    }
    check_status(ctx, incident, &[Status::Pending, Status::Approved])
}

/// The records that open the review of a root token from `operator root`. They follow `earlier` other records of the same decision.
pub(in crate::decide) fn open_root_review(state: &State, token: &Token, earlier: usize) -> Result<Vec<Event>, Rejection> {
    let id = state.revision.0 + 1 + earlier as u64;
    let now = token.created;
    let profile = Profile::empty(IdentityName::parse(ROOT)?, token.principal.clone());
    let request = AccessRequest {
        id,
        kind: RequestKind::Root,
        profile: Arc::new(Profile { policies: token.policies.clone(), approvals: 0, ..profile }),
        requester: token.principal.clone(),
        makers: Vec::new(),
        reason: "a root token was generated with the unseal keys".to_owned(),
        ttl_ms: token.expires.map_or(0, |end| end.as_ms().saturating_sub(now.as_ms())),
        nonce: [0; 16],
        terms: [0; 32],
        epoch: state.epoch,
        requested: now,
    };
    let opened = BreakGlassEvent::Requested {
        subject: audit_tag(id),
        request: Arc::new(request),
        replaces: eviction_candidate(state, now),
    };
    let grant = Grant { token: Some(token.accessor), activated: now, ends: token.expires, approved_by: Vec::new() };
    Ok(vec![to_event(opened), step_event(id, Step::Activated(grant))])
}

/// Refuses a caller who may not request or activate access with this profile now.
pub(super) fn check_requester(ctx: &RequestContext<'_>, profile: &Profile, is_drill: bool) -> Result<(), Rejection> {
    let state = ctx.state;
    let who = &ctx.token.principal;
    let logins = state.areas.entities.all_logins_of(who);
    let is_overdue = |incident: &&Arc<Incident>| {
        let requester = &incident.request.requester;
        !is_drill && (requester == who || logins.contains(requester)) && state.is_review_overdue(incident, ctx.context.stamp)
    };
    let why = if let Some(why) = people::why_weak_login(ctx.token, profile) {
        why.to_owned()
    } else if !people::is_requester(state, profile, ctx.token) {
        let has_group = profile.requesters.iter().any(|requester| matches!(requester, Requester::Group(_)));
        let advice = if has_group { ". If you have just joined one of its groups at your provider, log in again" } else { "" };
        format!("the profile does not name you as a requester{advice}")
    } else if let Some(id) = state.areas.break_glass.incidents().find(is_overdue).map(|overdue| overdue.id()) {
        format!("the review of your request {id} is overdue: ask a reviewer to run `holdfast break-glass review {id}`")
    } else {
        return Ok(());
    };
    Err(Rejection::Denied {
        principal: who.to_string(),
        capability: "request".to_owned(),
        subject: "emergency access".to_owned(),
        environment: format!("profile {}", profile.name),
        why,
    })
}

fn check_no_open_request(ctx: &RequestContext<'_>, profile: &IdentityName, kind: RequestKind) -> Result<(), Rejection> {
    let is_open = |incident: &&Arc<Incident>| {
        let request = &incident.request;
        let is_same = request.requester == ctx.token.principal && request.profile.name == *profile && request.kind == kind;
        is_same && incident.grant.is_none() && ctx.state.break_glass_closure(incident, ctx.context.stamp).is_none()
    };
    let Some(id) = ctx.state.areas.break_glass.incidents().find(is_open).map(|open| open.id()) else { return Ok(()) };
    Err(Rejection::Conflict {
        path: format!("your break-glass request {id} for profile {profile}"),
        found: "still open".to_owned(),
        expected: format!("activated or withdrawn first (`holdfast break-glass cancel {id}`)"),
    })
}

/// Binds a signature to the profile and to the rules of its policies.
fn terms_digest(state: &State, profile: &Profile) -> Result<[u8; 32], Rejection> {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&codec::encode(Kind::Event, profile));
    for name in &profile.policies {
        let policy = state.policy(name).ok_or_else(|| Rejection::missing(ObjectKind::Policy, name))?;
        hasher.update(&match policy {
            PolicyView::Native(policy) => codec::encode(Kind::Event, &policy.rules),
            PolicyView::Vault(policy, _) => codec::encode(Kind::Event, policy),
        });
    }
    Ok(*hasher.finalize().as_bytes())
}

/// Refuses a request beyond the quota of its profile or its requester. Each request alerts the approvers.
fn check_quota(ctx: &RequestContext<'_>, profile: &IdentityName) -> Result<(), Rejection> {
    let state = ctx.state;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    let logins = state.areas.entities.all_logins_of(who);
    let in_profile = || state.areas.break_glass.incidents().filter(|incident| incident.request.profile.name == *profile);
    let unused = in_profile()
        .filter(|incident| logins.contains(&incident.request.requester) && is_recent_and_unused(incident, now))
        .count();
    if unused >= limits::BREAK_GLASS_UNUSED_REQUESTS_MAX {
        return Err(Rejection::Limit(format!(
            "{} made {unused} requests with profile {profile} within an hour and activated none of them: wait, or let \
             another requester ask",
            state.label(who)
        )));
    }
    let is_unfinished = |incident: &&Arc<Incident>| !is_finished(state, incident, now);
    let used = state.areas.break_glass.incidents().filter(is_unfinished).count();
    quota::BREAK_GLASS_REQUESTS.check(used, format_args!("profile {profile}"), || in_profile().filter(is_unfinished).count())
}

fn is_recent_and_unused(incident: &Incident, now: Stamp) -> bool {
    incident.grant.is_none() && now < incident.request.requested.plus_ms(limits::BREAK_GLASS_PENDING_MS)
}

pub(crate) fn is_finished(state: &State, incident: &Incident, now: Stamp) -> bool {
    // Wrapping tokens created under the grant last until its planned expiry. Keep the request until then, because they are
    // rejected only while it is stored.
    let has_wrappings =
        incident.request.kind == RequestKind::Access && incident.grant.as_ref().is_some_and(|grant| grant.ends > Some(now));
    let is_settled = incident.review.is_some() && state.open_exposures(incident) == 0 && !has_wrappings;
    incident.closure.is_some() && (incident.token().is_none() || is_settled)
}

/// The finished request to evict if the limit is reached. Requests without a grant go first, so that frequent requests do not
/// displace reports. Recent unused ones go last, because they count towards their requester's quota.
fn eviction_candidate(state: &State, now: Stamp) -> Option<u64> {
    let is_full = state.areas.break_glass.incidents().count() >= limits::BREAK_GLASS_INCIDENTS_MAX;
    let finished = state.areas.break_glass.incidents().filter(|incident| is_full && is_finished(state, incident, now));
    finished
        .min_by_key(|incident| (is_recent_and_unused(incident, now), incident.token().is_some(), incident.id()))
        .map(|incident| incident.id())
}
