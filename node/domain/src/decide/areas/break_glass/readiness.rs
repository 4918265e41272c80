//! Checks whether a break-glass (emergency access) profile is usable: whether the people it names can still log in, and whether
//! each requester has enough independent approvers.

use super::groups;
use crate::areas::administration::Grantee;
use crate::areas::break_glass::{Approver, Profile, Requester};
use crate::areas::entities::is_group_reference;
use crate::decide::two_person::{Party, Purpose};
use crate::identity::{Issuer, LoginSource, user_principal};
use crate::ids::{PrincipalName, RoleName};
use crate::limits;
use crate::rejection::Rejection;
use crate::state::{NameMatch, State};
use std::collections::BTreeSet;

impl State {
    /// Returns one warning for each problem that could currently block a break-glass request under this profile.
    #[must_use]
    pub fn break_glass_warnings(&self, profile: &Profile) -> Vec<String> {
        let missing = profile.policies.iter().filter(|name| self.policy(name).is_none());
        let mut warnings: Vec<String> = missing.map(|name| format!("policy {name} does not exist")).collect();
        let approvers = groups::approvers(self, profile);
        warnings.extend(approvers.iter().filter_map(|approver| why_unavailable(self, profile, approver)));
        let absent = profile.reviewers.iter().filter(|name| !is_group_reference(name) && !is_present(self, profile, name));
        warnings.extend(absent.map(|name| why_absent(self, profile, "reviewer", name)));
        warnings.extend(unmatched_names(self, profile));
        let external = requesters(self, profile).into_iter().filter(|name| profile.require_mfa && self.issuer_of(name).is_some());
        warnings.extend(
            external
                .filter_map(|name| why_no_second_factor(self, &name))
                .filter(|why| !warnings.contains(why))
                .collect::<Vec<_>>(),
        );
        match check_threshold_among(self, profile, &approvers, None) {
            Err(rejection) => warnings.push(rejection.to_string()),
            Ok(()) => {
                let stuck = requesters(self, profile)
                    .into_iter()
                    .filter_map(|name| check_threshold_among(self, profile, &approvers, Some(&name)).err());
                warnings.extend(stuck.map(|rejection| rejection.to_string()));
            }
        }
        warnings.extend(unproven_factors(self, profile));
        warnings.extend(unconfirmed_providers(self, profile));
        warnings
    }
}

/// Warns of each principal, role and group that matches nobody.
fn unmatched_names(state: &State, profile: &Profile) -> Vec<String> {
    let mut named: BTreeSet<_> = profile.approvers.iter().map(|approver| &approver.name).chain(&profile.reviewers).collect();
    let mut warnings = Vec::new();
    for requester in &profile.requesters {
        match requester {
            // The login of a job leaves no trace once its token has expired.
            Requester::Person(name) if state.issuer_of(name).is_some_and(Issuer::is_interactive) => {
                named.insert(name);
            }
            Requester::Role(role) if !is_role_given(state, role) => warnings.push(format!(
                "role:{role} matches nobody, because no user or login role has that role. Name a provider's group as group:NAME"
            )),
            _ => {}
        }
    }
    let is_unseen = |name: &&PrincipalName| {
        !is_group_reference(name)
            && state.find_person(name.as_str()).ok().flatten().is_some_and(|found| found.matched == NameMatch::Unseen)
    };
    warnings.extend(named.into_iter().filter(is_unseen).map(|name| format!("{name} has never logged in: check the name")));
    warnings.extend(profile.groups().into_iter().filter_map(|group| groups::why_empty(state, profile, group)));
    warnings
}

fn is_role_given(state: &State, role: &RoleName) -> bool {
    let identity = &state.identity;
    identity.users().any(|user| !user.disabled && user.grants.roles.contains(role))
        || identity.issuers().any(|issuer| issuer.grants.roles.contains(role))
}

/// Warns of unconfirmed identity provider changes, after which the two-person rule treats new logins through that provider as one
/// person. This is only a warning, because sessions from before the change are still independent.
fn unconfirmed_providers(state: &State, profile: &Profile) -> BTreeSet<String> {
    let mut people = requesters(state, profile);
    people.extend(groups::approvers(state, profile).into_iter().map(|approver| approver.name));
    let changes = people.iter().filter_map(Grantee::from_principal).filter_map(|role| state.unconfirmed_change(&role));
    changes.map(|change| format!("new logins count as one person, because {}", state.explain_provider_change(change))).collect()
}

/// Warns about people whose last login proved no second factor, although the profile requires one and their identity provider
/// supports it. Approvers are included only if too few would remain without them.
///
/// This is only a warning, because their next login may prove a second factor.
fn unproven_factors(state: &State, profile: &Profile) -> Vec<String> {
    if !profile.require_mfa {
        return Vec::new();
    }
    let is_unproven =
        |name: &PrincipalName| state.has_second_factor(name) == Some(false) && why_no_second_factor(state, name).is_none();
    let approvers = groups::approvers(state, profile);
    let mut proven = approvers.clone();
    let mut needed = requesters(state, profile);
    proven.retain(|approver| !is_unproven(&approver.name));
    if needed.iter().map(Some).chain([None]).any(|requester| check_threshold_among(state, profile, &proven, requester).is_err()) {
        needed.extend(approvers.into_iter().map(|approver| approver.name));
    }
    needed.retain(is_unproven);
    let advice = "check that the provider sends the role's mfa_claims";
    needed.iter().map(|name| format!("the last login of {} proved no second factor: {advice}", state.label(name))).collect()
}

/// Whether the person whom the profile names can still log in. A user who was created again under the same name is someone else,
/// and so is the same subject at another provider.
pub(super) fn is_present(state: &State, profile: &Profile, name: &PrincipalName) -> bool {
    let is_disabled = state.areas.entities.entity_for(name).is_some_and(|(_, entity)| entity.disabled);
    match state.identity.login_source(name).filter(|_| !is_disabled) {
        Some(LoginSource::User(user)) => !user.disabled && user.created <= profile.updated,
        Some(LoginSource::Issuer(issuer)) => issuer.is_interactive() && !state.may_be_reassigned(name, profile.updated),
        _ => false,
    }
}

/// Whether a requester can still log in. Unlike `is_present`, this accepts JWT logins. They may request access but never
/// approve it, because a JWT login does not distinguish people from machines.
pub(super) fn can_request(state: &State, profile: &Profile, name: &PrincipalName) -> bool {
    is_present(state, profile, name) || matches!(state.identity.login_source(name), Some(LoginSource::Issuer(_)))
}

/// Checks that the profile has enough eligible, independent approvers. If `requester` is given, approvers who may be the same
/// person as the requester are excluded.
pub(super) fn check_threshold(state: &State, profile: &Profile, requester: Option<&PrincipalName>) -> Result<(), Rejection> {
    check_threshold_among(state, profile, &groups::approvers(state, profile), requester)
}

/// Like `check_threshold`, with only these of the profile's approvers. The named ones come first.
pub(super) fn check_threshold_among(
    state: &State,
    profile: &Profile,
    approvers: &[Approver],
    requester: Option<&PrincipalName>,
) -> Result<(), Rejection> {
    let mut reasons = Vec::new();
    let mut candidates: Vec<&PrincipalName> = Vec::new();
    for approver in approvers {
        let name = &approver.name;
        // This runs for each requester, so a large group is not examined to its end.
        if profile.approver(name).is_none() && has_enough(state, profile, &candidates) {
            break;
        }
        let tie = || candidates.iter().find_map(|other| groups::why_tied(state, profile, name, other));
        match why_ineligible(state, profile, approver, requester).or_else(tie) {
            Some(why) => reasons.push(why),
            None => candidates.push(name),
        }
    }
    let (people, ties) = state.different_people(candidates, profile.approvals as usize);
    reasons.extend(ties);
    if people.len() >= profile.approvals as usize {
        return Ok(());
    }
    let named_groups = profile.approvers.iter().map(|approver| &approver.name).filter(|name| is_group_reference(name));
    reasons.extend(named_groups.filter_map(|group| groups::why_empty(state, profile, group)));
    let request = requester.map_or_else(|| "a request".to_owned(), |name| format!("a request of {}", state.label(name)));
    let reasons = if reasons.is_empty() { String::new() } else { format!(" ({})", reasons.join("; ")) };
    Err(Rejection::invalid(format!(
        "profile {} needs {} approvals, but {request} can get only {}{reasons}: add approvers",
        profile.name,
        profile.approvals,
        people.len()
    )))
}

fn has_enough(state: &State, profile: &Profile, candidates: &[&PrincipalName]) -> bool {
    let needed = profile.approvals as usize;
    candidates.len() >= needed && state.different_people(candidates.to_vec(), needed).0.len() >= needed
}

/// Returns the reason why an approver cannot approve, or `None` if they can. Without a `requester`, only the approver's own
/// login, second factor and SSH keys are checked.
pub(super) fn why_ineligible(
    state: &State,
    profile: &Profile,
    approver: &Approver,
    requester: Option<&PrincipalName>,
) -> Option<String> {
    why_unavailable(state, profile, approver)
        .or_else(|| why_related(state, &approver.name, requester?))
        .or_else(|| groups::why_tied(state, profile, &approver.name, requester?))
}

fn why_unavailable(state: &State, profile: &Profile, Approver { name, ssh_keys }: &Approver) -> Option<String> {
    if profile.approver(name).is_some() && !is_present(state, profile, name) {
        return Some(why_absent(state, profile, "approver", name));
    }
    let without_mfa = profile.require_mfa.then(|| why_no_second_factor(state, name)).flatten();
    without_mfa
        .or_else(|| (profile.require_signature && ssh_keys.is_empty()).then(|| format!("{} has no SSH key", state.label(name))))
}

fn why_absent(state: &State, profile: &Profile, role: &str, name: &PrincipalName) -> String {
    let label = state.label(name);
    if state.may_be_reassigned(name, profile.updated) {
        return format!(
            "the {role} {label} has another identity provider or LDAP entry than when the profile was written: write it again"
        );
    }
    format!("the {role} {label} was disabled or deleted")
}

fn why_no_second_factor(state: &State, name: &PrincipalName) -> Option<String> {
    let why = match state.identity.login_source(name)? {
        LoginSource::User(user) if user.totp.is_none() => "",
        LoginSource::Issuer(issuer) if issuer.is_ldap() => ", because an LDAP login never proves one",
        LoginSource::Issuer(issuer) if !state.proves_mfa(issuer) => ", because their role has no mfa_claims",
        _ => return None,
    };
    Some(format!("{} has no second factor{why}", state.label(name)))
}

/// Returns the reason why the approver and the requester may be the same person, or `None` if they are independent.
fn why_related(state: &State, approver: &PrincipalName, requester: &PrincipalName) -> Option<String> {
    let tie = state.tie(Purpose::Approval, Party::named(approver), Party::requester(requester, &[]).with_any_session())?;
    let approver = state.label(approver);
    Some(if tie.is_same_entity() {
        format!("{approver} is the requester")
    } else {
        format!("{approver} and {} count as one person, because {}", state.label(requester), state.explain_tie(&tie, ""))
    })
}

/// Returns the requesters whom the profile names directly, the enabled users who hold one of its requester roles, and the
/// first members of its groups.
pub(super) fn requesters(state: &State, profile: &Profile) -> BTreeSet<PrincipalName> {
    let expand = |requester: &Requester| match requester {
        Requester::Person(name) => vec![name.clone()],
        Requester::Group(group) => {
            groups::members(state, profile, group).into_iter().take(limits::BREAK_GLASS_PEOPLE_MAX).collect()
        }
        Requester::Role(role) => {
            let users = state.identity.users().filter(|user| !user.disabled && user.grants.roles.contains(role));
            users.map(|user| user_principal(&user.name)).collect()
        }
    };
    profile.requesters.iter().flat_map(expand).collect()
}
