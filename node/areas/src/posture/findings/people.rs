//! Findings about people who may have left without Holdfast being told: they are dormant, or their logins go on without their
//! identity provider.

use super::access::begin_section;
use super::finding::{Finding, Kind, time_between};
use super::{Inputs, Survey};
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::guard::Severity;
use node_domain::identity::{Issuer, LoginSource};
use node_domain::ids::{PrincipalName, Stamp};
use node_domain::policy::Capability;
use node_domain::state::{ListedPerson, PersonStatus};
use node_domain::token::Login;
use node_domain::{State, limits};
use proto_text::shell_word;
use std::collections::{BTreeMap, BTreeSet};

const NOT_TRACKED: &str = "activity has not been tracked for that long: use a shorter --unused-after";

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    let state = viewer.state();
    let mut findings = Vec::new();
    if begin_section(inputs, &[Kind::DormantPerson], "users", Capability::Identities, survey) {
        let people = state.people_after(None, usize::MAX, viewer.now);
        let visible = people.iter().filter(|person| viewer.may_see(Capability::Identities, person.name.as_str()));
        for person in visible.filter(|person| person.status == PersonStatus::Active) {
            match is_dormant(inputs, person) {
                Ok(is_dormant) => findings.extend(is_dormant.then(|| dormant_person(inputs, person))),
                Err(why) => survey.skip(format!("dormant people, because {why}")),
            }
        }
    }
    if begin_section(inputs, &[Kind::LongLivedLogin], "logins", Capability::Identities, survey) {
        findings.extend(long_lived_logins(state, viewer.now));
    }
    survey.findings.extend(findings.into_iter().filter(|found| viewer.may_see(Capability::Identities, &found.subject)));
}

/// An error says why that is unknown.
fn is_dormant(Inputs { viewer, usage, .. }: &Inputs<'_>, person: &ListedPerson) -> Result<bool, &'static str> {
    let state = viewer.state();
    let joined = person.logins.iter().filter_map(|login| match state.identity().login_source(login) {
        Some(LoginSource::User(user)) => Some(user.created),
        _ => state.areas().people.profile(login).map(|profile| profile.updated),
    });
    let active = person.last_activity.map(|at| at.plus_ms(limits::ACTIVITY_RESOLUTION_MS));
    if joined.chain(active).any(|at| at >= usage.since) {
        return Ok(false);
    }
    usage.check_no_gap()?;
    state.activity_tracked_since().filter(|since| *since <= usage.since).ok_or(NOT_TRACKED)?;
    Ok(true)
}

fn dormant_person(Inputs { viewer, usage, .. }: &Inputs<'_>, person: &ListedPerson) -> Finding {
    let state = viewer.state();
    let name = person.name.as_str();
    let idle = time_between(person.last_activity.unwrap_or(usage.since), viewer.now);
    let detail = format!("{} is enabled, but has not logged in or made a request in the last {idle}", state.label(&person.name));
    let command = match state.areas().entities.entity_for(&person.name) {
        Some(_) => "entity disable",
        None if state.issuer_of(&person.name).is_none() => "user disable",
        None => "offboard",
    };
    Finding::new(Kind::DormantPerson, Severity::Warning, name, detail, format!("holdfast {command} {}", shell_word(name)))
        .needs("a check that they have left, or no longer need access")
}

/// Reports the roles whose logins can last for more than a day. Shortening a role keeps its tokens, so those are reported afterwards.
fn long_lived_logins(state: &State, now: Stamp) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut short_roles = BTreeSet::new();
    // The mappings of an LDAP mount only add policies.
    let is_mapping = |issuer: &Issuer| issuer.is_ldap() && !issuer.bound_claims.is_empty();
    for issuer in state.identity().issuers().filter(|issuer| state.identifies_people(issuer) && !is_mapping(issuer)) {
        match state.longest_login_ms(issuer) {
            longest_ms if longest_ms > DAY_MS => findings.push(long_lived_role(state, issuer, longest_ms)),
            _ => drop(short_roles.insert(&issuer.name)),
        }
    }
    let mut latest = BTreeMap::<&PrincipalName, Stamp>::new();
    for token in state.tokens().filter(|token| token.login == Login::Jwt && token.is_valid_at(now)) {
        let end = if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires };
        let Some(end) = end.filter(|end| *end > now.plus_ms(DAY_MS)) else { continue };
        if state.issuer_of(&token.principal).is_some_and(|issuer| short_roles.contains(&issuer.name)) && !state.is_disabled(token)
        {
            latest.entry(&token.principal).and_modify(|known| *known = end.max(*known)).or_insert(end);
        }
    }
    findings.extend(latest.into_iter().map(|(login, end)| {
        let detail = format!(
            "{} has a login that can last for another {} without the identity provider",
            state.label(login),
            time_between(now, end)
        );
        let fix = format!("holdfast user sign-out {}", shell_word(login.as_str()));
        Finding::new(Kind::LongLivedLogin, Severity::Warning, login.as_str(), detail, fix)
    }));
    findings
}

fn long_lived_role(state: &State, issuer: &Issuer, longest_ms: u64) -> Finding {
    let detail = format!(
        "its logins can last for {}, so someone who is removed at the identity provider keeps their access for that long",
        proto_time::duration::approximate(longest_ms)
    );
    let fix = match state.vault_path_of_role(issuer) {
        Some(path) => format!("bao write {} token_ttl=8h token_max_ttl=24h", shell_word(&path)),
        None => format!("holdfast issuer update {} --ttl 8h", issuer.name),
    };
    Finding::new(Kind::LongLivedLogin, Severity::Warning, issuer.name.as_str(), detail, fix)
}
