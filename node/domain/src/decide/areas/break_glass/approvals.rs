//! Approves and denies break-glass requests. Several logins of one person give only one approval.

use super::{alerts, check_status, cleanup, groups, parse_line, people, readiness, step_event};
use crate::areas::break_glass::{Approval, Approver, ClosureKind, Incident, Signature, Status, Step};
use crate::decide::two_person::{ApprovalKind, ApprovalRequest};
use crate::decide::{Approvers, CommandReply, DecideResult, RequestContext};
use crate::guard::Severity;
use crate::ids::{PrincipalName, Stamp};
use crate::rejection::Rejection;
use crate::state::State;

impl State {
    /// The approvers whose approvals are valid at `now`, or were when the request was activated. An approver may have left since, and
    /// two names may have turned out to be one person.
    #[must_use]
    pub fn valid_approvals<'a>(&self, incident: &'a Incident, now: Stamp) -> Vec<&'a PrincipalName> {
        let given = incident.approvals.iter().map(|approval| &approval.by);
        match (&incident.grant, &incident.closure) {
            (Some(grant), _) => return grant.approved_by.iter().collect(),
            (None, Some(_)) => return given.collect(),
            (None, None) => {}
        }
        let profile = &incident.request.profile;
        let requester = &incident.request.requester;
        let mut valid: Vec<&PrincipalName> = Vec::new();
        for name in given {
            let is_eligible = |approver: Approver| readiness::why_ineligible(self, profile, &approver, Some(requester)).is_none();
            let is_tied = valid.iter().any(|other| groups::why_approvers_tied(self, profile, name, other).is_some());
            let is_another = !valid.iter().copied().chain([requester]).any(|other| self.are_one_person(name, other, now));
            if is_another && !is_tied && self.profile_approver(profile, name).is_some_and(is_eligible) {
                valid.push(name);
            }
        }
        valid
    }

    /// Who has validly approved a request that is waiting, or could.
    #[must_use]
    pub fn eligible_approvers(&self, incident: &Incident, now: Stamp) -> Vec<PrincipalName> {
        let listed = groups::approvers(self, &incident.request.profile);
        let names: Vec<&PrincipalName> = listed.iter().map(|approver| &approver.name).collect();
        let approvers = Approvers::among(self, names.iter().copied(), now, |_| true);
        let able = approvers.passing(|_| true, |ctx| check_approve(ctx, incident).is_ok(), usize::MAX);
        let valid = self.valid_approvals(incident, now);
        let unlisted = valid.iter().copied().filter(|name| !names.contains(name));
        names.iter().copied().filter(|name| valid.contains(name) || able.contains(name)).chain(unlisted).cloned().collect()
    }
}

pub(super) fn approve(
    ctx: &RequestContext<'_>,
    incident: &Incident,
    comment: &str,
    signature: Option<&Signature>,
) -> DecideResult {
    let state = ctx.state;
    let request = &incident.request;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    let approver = check_approve(ctx, incident)?;
    let comment = parse_line("comment", comment)?;
    if signature.is_some_and(|signature| !approver.ssh_keys.contains(&signature.key)) {
        return Err(people::denial(
            ctx,
            "approve",
            incident,
            format!("the profile does not list the signing key for {}", state.label(who)),
        ));
    }
    if signature.is_none() && request.profile.require_signature {
        return Err(people::denial(ctx, "approve", incident, "the profile requires an SSH signature: sign the request's text"));
    }
    let count = state.valid_approvals(incident, now).len() + 1;
    let needed = request.profile.approvals as usize;
    let id = request.id;
    let is_enough = count >= needed;
    let next = if is_enough {
        format!(". {} can now run `holdfast break-glass activate {id}`", request.requester)
    } else {
        String::new()
    };
    let text = format!("{who} approved break-glass request {id} of {} ({count} of {needed}){next}", request.requester);
    let approval = Approval { by: who.clone(), at: now, comment, mfa: ctx.token.mfa, signature: signature.cloned() };
    let mut events = vec![step_event(id, Step::Approved { approval, is_enough })];
    events.extend(alerts::request_alert(state, request, Severity::Warning, &format!("approved by {who}"), &text));
    Ok((events, CommandReply::Done))
}

/// The caller's entry in the profile, if they can approve now.
pub(super) fn check_approve(ctx: &RequestContext<'_>, incident: &Incident) -> Result<Approver, Rejection> {
    let state = ctx.state;
    let request = &incident.request;
    let now = ctx.context.stamp;
    let who = &ctx.token.principal;
    let denied = |why: String| people::denial(ctx, "approve", incident, why);
    if *who == request.requester {
        return Err(denied("the requester cannot approve their own request: other people must".to_owned()));
    }
    let approver = named_approver(ctx, incident, "approve")?;
    check_status(ctx, incident, &[Status::Pending, Status::Approved])?;
    let earlier: Vec<_> = incident.approvals.iter().map(|approval| approval.by.clone()).collect();
    let approval = ApprovalRequest {
        kind: ApprovalKind::BreakGlass,
        requested_by: &request.requester,
        creators: &request.makers,
        created: request.requested,
        approved_by: &earlier,
    };
    let why = people::why_weak_login(ctx.token, &request.profile)
        .map(str::to_owned)
        .or_else(|| readiness::why_ineligible(state, &request.profile, &approver, Some(&request.requester)))
        .or_else(|| ctx.check_approval(&approval).err().map(|refusal| refusal.to_string()));
    if let Some(why) = why {
        return Err(denied(why));
    }
    if incident.approvals.iter().any(|approval| approval.by == *who) {
        return Err(denied("you have already approved it, and each person counts once".to_owned()));
    }
    let valid = state.valid_approvals(incident, now);
    if let Some(other) = valid.iter().find(|other| state.are_one_person(who, other, now)) {
        return Err(denied(format!(
            "{} has already approved it, and you count as one person: one created the other's login or token, or both are logins \
             of one entity",
            state.label(other)
        )));
    }
    let tie = valid.iter().find_map(|other| groups::why_approvers_tied(state, &request.profile, who, other));
    tie.map_or(Ok(approver), |why| Err(denied(why)))
}

pub(super) fn deny(ctx: &RequestContext<'_>, incident: &Incident, reason: &str) -> DecideResult {
    check_deny(ctx, incident)?;
    cleanup::close_by_caller(ctx, incident, ClosureKind::Denied, reason)
}

pub(super) fn check_deny(ctx: &RequestContext<'_>, incident: &Incident) -> Result<(), Rejection> {
    if ctx.token.principal == incident.request.requester {
        return Err(people::denial(ctx, "deny", incident, "it is your own request: withdraw it instead"));
    }
    named_approver(ctx, incident, "deny")?;
    check_status(ctx, incident, &[Status::Pending, Status::Approved])
}

fn named_approver(ctx: &RequestContext<'_>, incident: &Incident, step: &str) -> Result<Approver, Rejection> {
    let profile = &incident.request.profile;
    let who = &ctx.token.principal;
    let is_absent = profile.approver(who).is_some() && !readiness::is_present(ctx.state, profile, who);
    let approver = ctx.state.profile_approver(profile, who).filter(|_| people::is_login(ctx.token) && !is_absent);
    approver
        .ok_or_else(|| people::denial(ctx, step, incident, "only the profile's approvers can, with the token of their own login"))
}
