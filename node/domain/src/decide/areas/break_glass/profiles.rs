//! Writing and deleting profiles.

use super::{readiness, to_event};
use crate::areas::break_glass::{BreakGlassEvent, Profile, Requester, profile_path};
use crate::areas::entities::is_group_reference;
use crate::decide::guard::alerts;
use crate::decide::{CommandReply, DecideResult, RequestContext, quota};
use crate::guard::{AlertKind, Severity};
use crate::ids::IdentityName;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use std::sync::Arc;

pub(super) fn put(ctx: &RequestContext<'_>, profile: &Profile) -> DecideResult {
    let state = ctx.state;
    let name = &profile.name;
    let who = &ctx.token.principal;
    permit(ctx, name)?;
    profile.check()?;
    // The author chooses who gets these policies, so they must be allowed to give them.
    ctx.check_grants(&profile.policies, &[])?;
    let old = state.areas.break_glass.profile(name);
    if old.is_none() {
        let profiles = state.areas.break_glass.profiles();
        let logins = state.areas.entities.all_logins_of(who);
        quota::BREAK_GLASS_PROFILES
            .check(profiles.len(), who, || profiles.filter(|existing| logins.contains(&existing.updated_by)).count())?;
    }
    let version = old.map_or(1, |old| old.version + 1);
    let profile = Profile { version, updated: ctx.context.stamp, updated_by: who.clone(), ..profile.clone() };
    check_people(ctx, &profile)?;
    let text = format!("{who} wrote version {version} of the break-glass profile {name}");
    let alert =
        alerts::alert(state, AlertKind::BreakGlass, Severity::Warning, &format!("break-glass profile {name} v{version}"), text);
    let put = to_event(BreakGlassEvent::ProfilePut { subject: profile_path(name.as_str()), profile: Arc::new(profile) });
    Ok((std::iter::once(put).chain(alert).collect(), CommandReply::Done))
}

pub(super) fn delete(ctx: &RequestContext<'_>, name: &IdentityName) -> DecideResult {
    permit(ctx, name)?;
    ctx.state.areas.break_glass.profile(name).ok_or_else(|| not_found(name))?;
    let text = format!("{} deleted the break-glass profile {name}", ctx.token.principal);
    let subject = format!("break-glass profile {name} deleted");
    let alert = alerts::alert(ctx.state, AlertKind::BreakGlass, Severity::Warning, &subject, text);
    let deleted = to_event(BreakGlassEvent::ProfileDeleted { subject: profile_path(name.as_str()), name: name.clone() });
    Ok((std::iter::once(deleted).chain(alert).collect(), CommandReply::Done))
}

pub(super) fn permit(ctx: &RequestContext<'_>, name: &IdentityName) -> Result<(), Rejection> {
    ctx.permit_system(Capability::Governance, &profile_path(name.as_str())).map(drop)
}

pub(super) fn check_visible(ctx: &RequestContext<'_>, name: &IdentityName) -> Result<(), Rejection> {
    let existing = ctx.state.areas.break_glass.profile(name);
    existing.filter(|profile| ctx.state.may_see_profile(&ctx.access(), profile)).map(drop).ok_or_else(|| not_found(name))
}

pub(super) fn not_found(name: &IdentityName) -> Rejection {
    Rejection::missing(ObjectKind::BreakGlassProfile, name)
}

/// Refuses a profile that names someone who cannot take part, or with which a request could not succeed.
fn check_people(ctx: &RequestContext<'_>, profile: &Profile) -> Result<(), Rejection> {
    let state = ctx.state;
    for group in profile.groups() {
        state.referenced_group(group, profile.updated).ok_or_else(|| Rejection::missing(ObjectKind::Group, group))?;
    }
    let mut deciders = profile.approvers.iter().map(|approver| &approver.name).chain(&profile.reviewers);
    if let Some(name) = deciders.find(|name| !is_group_reference(name) && !readiness::is_present(state, profile, name)) {
        return Err(Rejection::invalid(format!(
            "{} cannot approve or review: that needs an enabled user, or an OIDC or LDAP login",
            state.label(name)
        )));
    }
    readiness::check_threshold(state, profile, None)?;
    for requester in &profile.requesters {
        match requester {
            Requester::Role(role) => state.role(role).map(drop).ok_or_else(|| Rejection::missing(ObjectKind::Role, role))?,
            Requester::Person(name) if !readiness::can_request(state, profile, name) => {
                return Err(Rejection::invalid(format!(
                    "{name} cannot request emergency access: that needs an enabled user, or a login through a directory or an issuer"
                )));
            }
            Requester::Person(name) if profile.reviewers == std::slice::from_ref(name) => {
                return Err(Rejection::invalid(format!(
                    "{} cannot review their own request: add another reviewer",
                    state.label(name)
                )));
            }
            Requester::Person(name) => readiness::check_threshold(state, profile, Some(name))?,
            // Its members change, so one who cannot get enough approvals is only a warning.
            Requester::Group(_) => {}
        }
    }
    Ok(())
}
