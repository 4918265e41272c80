//! The members of the groups that a profile names.
//!
//! The author of a profile vouches for the people whom it names, but not for a group's members: anyone who may edit the group, or link
//! a login to a member's entity, can add logins of their own. So a common creator, which does not tie named approvers, ties a member to
//! every other participant.

use super::readiness;
use crate::areas::break_glass::{Approver, Profile};
use crate::areas::entities::is_group_reference;
use crate::decide::two_person::{Party, Purpose};
use crate::identity::LoginSource;
use crate::ids::PrincipalName;
use crate::limits;
use crate::state::State;
use std::collections::BTreeSet;

impl State {
    /// The entry of an approver whom the profile names, or who is in one of its groups of approvers.
    #[must_use]
    pub fn profile_approver(&self, profile: &Profile, who: &PrincipalName) -> Option<Approver> {
        let named = profile.approver(who).filter(|_| !is_group_reference(who)).cloned();
        named.or_else(|| is_deciding_member(self, profile, approver_entries(profile), who).then(|| without_keys(who.clone())))
    }

    /// Whether a login may approve or review as a member of one of the profile's groups.
    pub(crate) fn decides_as_member(&self, profile: &Profile, who: &PrincipalName) -> bool {
        is_deciding_member(self, profile, approver_entries(profile).chain(&profile.reviewers), who)
    }
}

/// The approvers whom the profile names, and then the members of its groups. Of large groups only the first members are included,
/// because each is compared with all others. The rest can approve too.
pub(super) fn approvers(state: &State, profile: &Profile) -> Vec<Approver> {
    let named = profile.approvers.iter().filter(|approver| !is_group_reference(&approver.name)).cloned();
    let all: BTreeSet<PrincipalName> = approver_entries(profile).flat_map(|entry| members(state, profile, entry)).collect();
    let others = all.into_iter().filter(|who| profile.approver(who).is_none() && can_decide(state, profile, who));
    named.chain(others.take(limits::BREAK_GLASS_PEOPLE_MAX).map(without_keys)).collect()
}

/// The enabled logins of people in a group. Empty for an entry that is not a group.
pub(super) fn members(state: &State, profile: &Profile, entry: &PrincipalName) -> BTreeSet<PrincipalName> {
    let mut logins = state.referenced_group(entry, profile.updated).map(|group| state.group_logins(group)).unwrap_or_default();
    logins.retain(|who| {
        matches!(state.identity.login_source(who), Some(LoginSource::User(_) | LoginSource::Issuer(_)))
            && state.can_log_in(who)
            && state.is_referenced_member(entry, profile.updated, who)
    });
    logins
}

/// Whether a login may review a request of `requester` as a member of a group.
pub(super) fn reviews_as_member(state: &State, profile: &Profile, who: &PrincipalName, requester: &PrincipalName) -> bool {
    is_deciding_member(state, profile, profile.all_reviewers().into_iter(), who)
        && state.tie(Purpose::GroupMember, Party::named(who), Party::named(requester)).is_none()
}

/// Why one person may control both an approver who is only a member of a group, and another participant. `None` for a named approver.
pub(super) fn why_tied(state: &State, profile: &Profile, approver: &PrincipalName, other: &PrincipalName) -> Option<String> {
    if profile.approver(approver).is_some() {
        return None;
    }
    let tie = state.tie(Purpose::GroupMember, Party::named(approver), Party::named(other))?;
    let member = state.label(approver);
    let why = state.explain_tie(&tie, &format!(": name {member} in the profile"));
    Some(format!("{member} approves as a member of a group, and counts as one person with {}, because {why}", state.label(other)))
}

/// Like `why_tied`, for two approvers of whom either may be only a member.
pub(super) fn why_approvers_tied(state: &State, profile: &Profile, one: &PrincipalName, other: &PrincipalName) -> Option<String> {
    why_tied(state, profile, one, other).or_else(|| why_tied(state, profile, other, one))
}

/// Why a group of the profile matches nobody.
pub(super) fn why_empty(state: &State, profile: &Profile, reference: &PrincipalName) -> Option<String> {
    let why = match state.referenced_group(reference, profile.updated) {
        None => "it was deleted or renamed. Write the profile again",
        Some(group) if state.has_newer_alias(group, profile.updated) => {
            "its alias was changed after the profile was written. Check the alias, and write the profile again"
        }
        Some(_) if !members(state, profile, reference).is_empty() => return None,
        Some(group) if group.group().is_some_and(|group| group.is_external) => {
            "none of its members has logged in yet. If one has, check its alias"
        }
        Some(_) => "it has no enabled member",
    };
    Some(format!("{} matches nobody: {why}", state.label_text(reference.as_str())))
}

fn is_deciding_member<'a>(
    state: &State,
    profile: &Profile,
    mut entries: impl Iterator<Item = &'a PrincipalName>,
    who: &PrincipalName,
) -> bool {
    entries.any(|entry| state.is_referenced_member(entry, profile.updated, who)) && can_decide(state, profile, who)
}

/// Unlike a named user, a member may be newer than the profile.
fn can_decide(state: &State, profile: &Profile, who: &PrincipalName) -> bool {
    let is_user = matches!(state.identity.login_source(who), Some(LoginSource::User(_)));
    (is_user && state.can_log_in(who)) || readiness::is_present(state, profile, who)
}

fn approver_entries(profile: &Profile) -> impl Iterator<Item = &PrincipalName> {
    profile.approvers.iter().map(|approver| &approver.name)
}

fn without_keys(name: PrincipalName) -> Approver {
    Approver { name, ssh_keys: Vec::new() }
}
