//! The entries of a list of exposures.

use node_domain::State;
use node_domain::areas::exposures::ExposureCause;
use node_domain::decide::Trigger;
use node_domain::ids::PrincipalName;
use node_domain::policy::vault_settings::{ADMINISTRATORS, DIRECTORIES};
use node_domain::state::{Exposed, ValuePlace};
use node_services::api::known_values::KnownValues;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// In the order of the list.
const STATES: [&str; 6] = ["open", "rotating", "signed-off", "known", "deleted", "replaced"];
/// Writing such a secret directly would change nothing in the system that accepts it.
const STORED_CREDENTIALS: [(&str, &str); 2] = [
    (ADMINISTRATORS, "the Vault API replaces it with database/rotate-root/NAME"),
    (DIRECTORIES, "change it at the provider, and then in auth/MOUNT/config"),
];

/// The exposed values that are in use, or not revoked yet.
pub(super) fn current(state: &State) -> Vec<v1::ExposedValue> {
    let current =
        state.exposures(|_| true).into_iter().filter(|(place, _)| place.is_current() || state.awaits_revocation(*place));
    sorted(current.map(|(place, exposed)| recorded(state, place, exposed)).collect())
}

/// What the logins of one person know, and what has become of it since they left.
pub(super) fn checklist(state: &State, known: &BTreeMap<PrincipalName, KnownValues>) -> Vec<v1::ExposedValue> {
    let theirs = state.exposures(|cause| cause.principal().is_some_and(|name| known.contains_key(name)));
    let mut entries: Vec<_> = theirs.into_iter().map(|(place, exposed)| recorded(state, place, exposed)).collect();
    for (login, values) in known {
        let (cause, who) = (ExposureCause::Leaver(login.clone()), state.label(login));
        for (value, access) in values.iter().filter(|(value, _)| !state.is_exposed_by(**value, &cause)) {
            let places =
                state.places_of(*value).into_iter().filter(|place| place.is_current() || state.awaits_revocation(*place));
            entries.extend(places.map(|place| entry(state, place, &cause, "known", format!("{who} {} it", access.word()))));
        }
    }
    sorted(entries)
}

/// Keeps one entry for each secret and cause.
fn sorted(mut entries: Vec<v1::ExposedValue>) -> Vec<v1::ExposedValue> {
    let key = |entry: &v1::ExposedValue| (entry.environment.clone(), entry.path.clone(), entry.cause.clone());
    entries.sort_by_cached_key(|entry| (STATES.iter().position(|state| *state == entry.state), key(entry)));
    let mut listed = BTreeSet::new();
    entries.retain(|entry| listed.insert(key(entry)));
    entries
}

fn recorded(state: &State, place: ValuePlace<'_>, Exposed { cause, exposure, sign_off }: Exposed<'_>) -> v1::ExposedValue {
    let (rotation, id) = (state.rotation().of(place.environment), &place.secret.id);
    let is_running = rotation.runs.get(id).is_some_and(|run| !run.is_finished() && !run.is_given_up);
    let stage = match sign_off {
        None if state.awaits_revocation(place) => "rotating",
        Some(_) if state.awaits_revocation(place) => "signed-off",
        _ if place.secret.live().is_none() => "deleted",
        _ if !place.is_current() => "replaced",
        Some(_) => "signed-off",
        None if is_running || rotation.wishes.contains_key(id) => "rotating",
        None => "open",
    };
    v1::ExposedValue {
        opened_at_ms: exposure.since.as_ms(),
        signed_off_by: sign_off.map(|signed| state.label(&signed.by)).unwrap_or_default(),
        signed_off_at_ms: sign_off.map_or(0, |signed| signed.at.as_ms()),
        sign_off_reason: sign_off.map(|signed| signed.reason.clone()).unwrap_or_default(),
        ..entry(state, place, cause, stage, cause.describe(exposure.access, |name| state.label(name)))
    }
}

fn entry(state: &State, place: ValuePlace<'_>, cause: &ExposureCause, stage: &str, detail: String) -> v1::ExposedValue {
    let ValuePlace { environment, secret, .. } = place;
    let is_pinned = state.is_rotated_only_by_name(environment, secret, true);
    let objection = state.custody(environment, secret).objection(Trigger::Schedule);
    let stored = STORED_CREDENTIALS.into_iter().find(|(folder, _)| secret.path.as_str().starts_with(folder));
    let objection = objection.map(|why| stored.map_or(why, |(_, remedy)| remedy));
    v1::ExposedValue {
        environment: environment.to_string(),
        path: secret.path.to_string(),
        version: secret.newest,
        cause: cause.to_string(),
        detail,
        state: stage.to_owned(),
        manual_reason: objection.or(is_pinned.then_some("someone has chosen to keep its value")).unwrap_or_default().to_owned(),
        ..Default::default()
    }
}
