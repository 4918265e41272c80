//! Writing and deleting profiles.

use super::{readiness, recorded};
use crate::areas::break_glass::{BreakGlassEvent, Profile, Requester, profile_path};
use crate::decide::guard::alerts;
use crate::decide::{Answer, Decided, Desk, quota};
use crate::guard::{AlertKind, Severity};
use crate::ids::IdentityName;
use crate::policy::Capability;
use crate::rejection::Rejection;
use std::sync::Arc;

pub(super) fn put(desk: &Desk<'_>, profile: &Profile) -> Decided {
    let (state, name, who) = (desk.state, &profile.name, &desk.token.principal);
    permit(desk, name)?;
    profile.check()?;
    // The author chooses who gets these policies, so they must be allowed to give them.
    desk.check_grants(&profile.policies, &[])?;
    let old = state.areas.break_glass.profile(name);
    if old.is_none() {
        let (profiles, logins) = (state.areas.break_glass.profiles(), state.areas.entities.all_logins_of(who));
        quota::BREAK_GLASS_PROFILES
            .check(profiles.len(), who, || profiles.filter(|known| logins.contains(&known.updated_by)).count())?;
    }
    let version = old.map_or(1, |old| old.version + 1);
    let profile = Profile { version, updated: desk.context.stamp, updated_by: who.clone(), ..profile.clone() };
    check_people(desk, &profile)?;
    let text = format!("{who} wrote version {version} of the break-glass profile {name}");
    let alert =
        alerts::alert(state, AlertKind::BreakGlass, Severity::Warning, &format!("break-glass profile {name} v{version}"), text);
    let put = recorded(BreakGlassEvent::ProfilePut { subject: profile_path(name.as_str()), profile: Arc::new(profile) });
    Ok((std::iter::once(put).chain(alert).collect(), Answer::Done))
}

pub(super) fn delete(desk: &Desk<'_>, name: &IdentityName) -> Decided {
    permit(desk, name)?;
    desk.state.areas.break_glass.profile(name).ok_or_else(|| not_found(name))?;
    let text = format!("{} deleted the break-glass profile {name}", desk.token.principal);
    let subject = format!("break-glass profile {name} deleted");
    let alert = alerts::alert(desk.state, AlertKind::BreakGlass, Severity::Warning, &subject, text);
    let deleted = recorded(BreakGlassEvent::ProfileDeleted { subject: profile_path(name.as_str()), name: name.clone() });
    Ok((std::iter::once(deleted).chain(alert).collect(), Answer::Done))
}

pub(super) fn permit(desk: &Desk<'_>, name: &IdentityName) -> Result<(), Rejection> {
    desk.permit_system(Capability::Governance, &profile_path(name.as_str())).map(drop)
}

pub(super) fn check_visible(desk: &Desk<'_>, name: &IdentityName) -> Result<(), Rejection> {
    let known = desk.state.areas.break_glass.profile(name);
    known.filter(|profile| desk.state.may_see_profile(&desk.asking(), profile)).map(drop).ok_or_else(|| not_found(name))
}

pub(super) fn not_found(name: &IdentityName) -> Rejection {
    Rejection::not_found("break-glass profile", name)
}

/// Refuses a profile that names someone who cannot take part, or with which a request could not succeed.
fn check_people(desk: &Desk<'_>, profile: &Profile) -> Result<(), Rejection> {
    let state = desk.state;
    let mut deciders = profile.approvers.iter().map(|approver| &approver.name).chain(&profile.reviewers);
    if let Some(name) = deciders.find(|name| !readiness::is_present(state, profile, name)) {
        return Err(Rejection::invalid(format!(
            "{name} cannot approve or review: that needs an enabled user, or an OIDC or LDAP login"
        )));
    }
    readiness::check_threshold(state, profile, None)?;
    for requester in &profile.requesters {
        match requester {
            Requester::Role(role) => state.role(role).map(drop).ok_or_else(|| Rejection::not_found("role", role))?,
            Requester::Person(name) if !readiness::can_request(state, profile, name) => {
                return Err(Rejection::invalid(format!(
                    "{name} cannot request emergency access: that needs an enabled user, or a login through a directory or an issuer"
                )));
            }
            Requester::Person(name) if profile.reviewers == std::slice::from_ref(name) => {
                return Err(Rejection::invalid(format!("{name} cannot review their own request: add another reviewer")));
            }
            Requester::Person(name) => readiness::check_threshold(state, profile, Some(name))?,
        }
    }
    Ok(())
}
