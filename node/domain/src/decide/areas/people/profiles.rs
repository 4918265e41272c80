//! The records that accompany a login through an identity provider.

use super::to_event;
use crate::areas::people::{LoginProfile, PeopleEvent};
use crate::decide::characters::is_hidden;
use crate::event::Event;
use crate::identity::Attributes;
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::redaction::mask_tokens;
use crate::state::State;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Stores what the provider stated. A login that states the same as the last one needs no record.
pub(in crate::decide) fn profile_records(
    state: &State,
    principal: &PrincipalName,
    stated: &Attributes,
    now: Stamp,
) -> Vec<Event> {
    let people = &state.areas.people;
    let stored = people.profile(principal);
    let attributes = with_earlier_names(sanitize(stated), stored.map(|stored| &stored.attributes));
    let provider = state.provider_path(principal).unwrap_or_default();
    if stored.is_some_and(|stored| stored.attributes == attributes && stored.provider == provider) {
        return Vec::new();
    }
    let is_full = stored.is_none() && people.profiles().len() >= limits::PROFILES_MAX;
    let oldest = is_full.then(|| people.profiles().min_by_key(|profile| profile.updated)).flatten();
    let forgotten = oldest.map(|oldest| PeopleEvent::ProfileForgotten(oldest.principal.clone()));
    let former_names = stored.map(|stored| former_names(stored, &attributes)).unwrap_or_default();
    let reassigned =
        stored.and_then(|stored| is_another_person(&stored.attributes, &attributes).then_some(now).or(stored.reassigned));
    let profile = LoginProfile { principal: principal.clone(), provider, attributes, former_names, reassigned, updated: now };
    forgotten.into_iter().chain([PeopleEvent::ProfileSet(Arc::new(profile))]).map(to_event).collect()
}

/// Records for the operator why a login was refused. The client does not get the cause.
pub(in crate::decide) fn refusal_record(subject: &str, cause: &str) -> Event {
    let [subject, cause] = [subject, cause].map(|text| printable(text, limits::REFUSAL_TEXT_BYTES_MAX));
    to_event(PeopleEvent::LoginRefused { subject, cause })
}

fn former_names(stored: &LoginProfile, current: &Attributes) -> Vec<String> {
    let is_same = |one: &String, other: &String| one.to_lowercase() == other.to_lowercase();
    let mut names: Vec<String> = Vec::new();
    for name in stored.former_names.iter().chain([&stored.attributes.email, &stored.attributes.username]) {
        if !name.is_empty() && !names.iter().chain([&current.email, &current.username]).any(|other| is_same(name, other)) {
            names.push(name.clone());
        }
    }
    // Remove from the middle, so that repeated renaming cannot evict the earliest names.
    while names.len() > limits::PROFILE_FORMER_NAMES_MAX {
        names.remove(limits::PROFILE_FORMER_NAMES_MAX / 2);
    }
    names
}

/// Whether both the directory entry's id and its name or email changed. Either alone is the same person, for example after a
/// directory migration or a marriage.
fn is_another_person(before: &Attributes, after: &Attributes) -> bool {
    let has_other_id = !before.entry_id.is_empty() && before.entry_id != after.entry_id;
    has_other_id && (&before.name, &before.email) != (&after.name, &after.email)
}

/// A login without a name, for example while the provider's userinfo is down, does not make the person nameless.
fn with_earlier_names(mut stated: Attributes, earlier: Option<&Attributes>) -> Attributes {
    let Some(earlier) = earlier else { return stated };
    if stated.email.is_empty() {
        stated.email = earlier.email.clone();
        stated.email_verified = earlier.email_verified;
    }
    let names = [(&mut stated.name, &earlier.name), (&mut stated.username, &earlier.username)];
    for (own, earlier) in names.into_iter().chain([(&mut stated.entry_id, &earlier.entry_id)]) {
        if own.is_empty() {
            own.clone_from(earlier);
        }
    }
    stated
}

fn sanitize(stated: &Attributes) -> Attributes {
    let text = |text: &String| printable(text, limits::PROFILE_TEXT_BYTES_MAX);
    let is_within_limit =
        |groups: &&Vec<String>| groups.iter().map(|name| name.len() + 1).sum::<usize>() <= limits::PROFILE_GROUPS_BYTES_MAX;
    // Group names are compared with those in roles, so they keep their characters. Providers list them in any order.
    let sorted = |groups: &Vec<String>| Vec::from_iter(groups.iter().cloned().map(mask_tokens).collect::<BTreeSet<_>>());
    Attributes {
        entry_id: text(&stated.entry_id),
        name: text(&stated.name),
        username: text(&stated.username),
        email: text(&stated.email),
        email_verified: stated.email_verified,
        groups: stated.groups.as_ref().filter(is_within_limit).map(sorted),
        factors: stated.factors.iter().take(limits::PROFILE_FACTORS_MAX).map(text).collect(),
        mfa: stated.mfa,
    }
}

/// Users choose these texts, and they are shown in terminals and alerts. So they have no control characters, and none that are invisible
/// or change the direction of text.
fn printable(text: &str, bytes_max: usize) -> String {
    let is_shown = |character: &char| !is_hidden(*character) && !matches!(character, '\u{ad}' | '\u{200c}'..='\u{200f}');
    let shown: String = text.chars().filter(is_shown).collect();
    limits::truncate(mask_tokens(shown.trim().to_owned()), bytes_max)
}
