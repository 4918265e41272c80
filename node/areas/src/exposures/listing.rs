//! The entries of a list of exposures.

use node_domain::State;
use node_domain::areas::exposures::ExposureCause;
use node_domain::decide::Trigger;
use node_domain::ids::PrincipalName;
use node_domain::policy::AccessContext;
use node_domain::policy::vault_settings::{ADMINISTRATORS, PROVIDER_SECRETS};
use node_domain::state::{CredentialStatus, ExposedCredential, ExposureView, ValueLocation};
use node_services::api::known_values::KnownValues;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Folders of credentials for external systems, each with advice on replacing them. Overwriting such a secret would not change
/// the credential in that system.
const STORED_CREDENTIALS: [(&str, &str); 2] = [
    (ADMINISTRATORS, "the Vault API replaces it with database/rotate-root/NAME"),
    (PROVIDER_SECRETS, "change it at the provider, and then in auth/MOUNT/config"),
];

/// Lists the values known to `person`, or, without a person, all exposed values that are in use.
///
/// Also returns the reason, if any, why the list may be incomplete for this caller.
pub(super) fn entries(
    state: &State,
    access: &AccessContext<'_>,
    person: Option<&BTreeMap<PrincipalName, KnownValues>>,
) -> (Vec<v1::ExposedValue>, Option<&'static str>) {
    let view = ExposureView::for_caller(state, access);
    let wanted =
        |cause: &ExposureCause| person.is_none_or(|known| cause.principal().is_some_and(|name| known.contains_key(name)));
    let listed = view.list(wanted).into_iter().filter(|exposed| person.is_some() || exposed.status.is_in_use());
    let mut entries: Vec<_> = listed.map(|exposed| recorded_entry(state, exposed)).collect();
    if let Some(known) = person {
        entries.extend(unrecorded_entries(state, &view, known));
        entries.extend(state.causes_of_removed_secrets().into_iter().filter(|cause| wanted(cause)).map(|cause| {
            v1::ExposedValue {
                cause: cause.to_string(),
                detail: "they knew values of secrets that no longer exist".to_owned(),
                state: v1::ExposureState::Deleted.to_string(),
                ..Default::default()
            }
        }));
    }
    (sort_and_dedup(entries), view.gap(wanted))
}

/// Lists the values that a person knows but that have no recorded exposure, such as before their offboarding.
fn unrecorded_entries(
    state: &State,
    view: &ExposureView<'_>,
    known: &BTreeMap<PrincipalName, KnownValues>,
) -> Vec<v1::ExposedValue> {
    let mut entries = Vec::new();
    for (login, values) in known {
        let cause = ExposureCause::Leaver(login.clone());
        let who = state.label(login);
        for (value, access) in values.iter().filter(|(value, _)| !state.is_exposed_by(**value, &cause)) {
            let locations = view.uses_of(*value).into_iter();
            entries.extend(
                locations.map(|location| {
                    entry(state, location, &cause, v1::ExposureState::Known, format!("{who} {} it", access.word()))
                }),
            );
        }
    }
    entries
}

/// Keeps one entry for each secret and cause.
fn sort_and_dedup(mut entries: Vec<v1::ExposedValue>) -> Vec<v1::ExposedValue> {
    let key = |entry: &v1::ExposedValue| (entry.environment.clone(), entry.path.clone(), entry.cause.clone());
    let rank = |entry: &v1::ExposedValue| v1::ExposureState::ALL.iter().position(|state| Some(*state) == entry.state());
    entries.sort_by_cached_key(|entry| (entry.revoked, rank(entry), key(entry)));
    let mut listed = BTreeSet::new();
    entries.retain(|entry| listed.insert(key(entry)));
    entries
}

fn recorded_entry(
    state: &State,
    ExposedCredential { location, status, cause, exposure, sign_off }: ExposedCredential<'_>,
) -> v1::ExposedValue {
    let rotation = state.rotation().environment(location.environment);
    let id = &location.secret.id;
    let is_unrevoked = status == CredentialStatus::Unrevoked;
    let is_running = rotation.runs.get(id).is_some_and(|run| (is_unrevoked || !run.is_published()) && !run.is_given_up);
    let stage = match sign_off {
        _ if !status.is_in_use() && location.secret.live().is_none() => v1::ExposureState::Deleted,
        _ if !status.is_in_use() => v1::ExposureState::Replaced,
        Some(_) => v1::ExposureState::SignedOff,
        None if is_running || rotation.queued.contains_key(id) => v1::ExposureState::Rotating,
        None => v1::ExposureState::Open,
    };
    let mut entry = entry(state, location, cause, stage, cause.describe(exposure.access, |name| state.label(name)));
    if is_unrevoked {
        entry.detail.push_str("; readers no longer get it, but it is not revoked");
    } else if status == CredentialStatus::Current && location.secret.live().is_some_and(|live| live.credentials().len() > 1) {
        entry.detail.push_str("; several of its fields look like credentials, and each has to change");
    }
    if is_unrevoked && !is_running && !state.is_revoked_by_rotation(location) {
        "no rotation will revoke the old value, so revoke it in the rotation target and sign it off"
            .clone_into(&mut entry.manual_reason);
        entry.needs_proposal = Some(false);
    }
    v1::ExposedValue {
        revoked: status == CredentialStatus::Revoked,
        opened_at_ms: exposure.since.as_ms(),
        signed_off_by: sign_off.map(|signed| state.label(&signed.by)).unwrap_or_default(),
        signed_off_at_ms: sign_off.map_or(0, |signed| signed.at.as_ms()),
        sign_off_reason: sign_off.map(|signed| signed.reason.clone()).unwrap_or_default(),
        ..entry
    }
}

fn entry(
    state: &State,
    location: ValueLocation<'_>,
    cause: &ExposureCause,
    stage: v1::ExposureState,
    detail: String,
) -> v1::ExposedValue {
    let ValueLocation { environment, secret, .. } = location;
    let objection = state.objection(Trigger::Offboarding, environment, secret);
    let stored = STORED_CREDENTIALS.into_iter().find(|(folder, _)| secret.path.as_str().starts_with(folder));
    let objection = objection.map(|why| stored.map_or(why, |(_, remedy)| remedy));
    let is_protected = state.is_rotation_protected(environment, secret);
    let needs_proposal = Some(is_protected && objection.is_none());
    let objection =
        objection.or(is_protected.then_some("its folder is protected, so a new value needs `holdfast put --propose`"));
    v1::ExposedValue {
        environment: environment.to_string(),
        path: secret.path.to_string(),
        version: secret.newest,
        cause: cause.to_string(),
        detail,
        state: stage.to_string(),
        manual_reason: objection.unwrap_or_default().to_owned(),
        needs_proposal,
        ..Default::default()
    }
}
