//! Records what is done under a grant, alongside the records of each request.

use super::step_event;
use crate::areas::break_glass::{Action, Effect, ExposureKey, Incident, RequestKind, Step, Usage};
use crate::event::{Cause, Event};
use crate::identity::IdentityEvent;
use crate::ids::{EnvironmentName, Revision, SecretId, SecretPath};
use crate::limits;
use crate::operation::{self, Operation};
use crate::redaction::mask_tokens;
use crate::rejection::Rejection;
use crate::secret::{MetadataPatch, Secret, SecretMetadata, VersionState};
use crate::state::State;
use crate::token::Token;
use proto_record::leaf::Outcome;
use proto_record::source::Source;

/// The source of a decision's records. It names the grant from which the presented token derives, even after the grant has ended.
pub(crate) fn tagged_source(state: &State, token: Option<&Token>, source: String) -> String {
    let Some(incident) = token.and_then(|token| incident_of(state, token)) else {
        return limits::truncate(source, limits::SOURCE_BYTES_MAX);
    };
    let grant = Some(incident.id());
    let source = limits::truncate(source, limits::SOURCE_BYTES_MAX - Source { grant, ..Source::default() }.to_string().len());
    Source { grant, ..Source::parse(&source) }.to_string()
}

/// What break-glass records in addition to `events`, which the holder of this valid token caused.
pub(crate) fn accompanying_records(state: &State, token: &Token, events: &[Event]) -> Vec<Event> {
    incident_of(state, token).and_then(|incident| usage(state, incident, events)).into_iter().collect()
}

/// Refuses a chosen token ID that would tie the new token to an earlier grant. A later grant can take over the ID of a child token.
pub(in crate::decide) fn check_token_id(state: &State, creator: &Token, token: &Token) -> Result<(), Rejection> {
    let Some(earlier) = state.restricting_grant(&token.accessor) else { return Ok(()) };
    let is_taken_over = incident_of(state, creator).is_some_and(|incident| is_derived(incident, token));
    if is_taken_over && earlier.token() != Some(token.accessor) {
        return Ok(());
    }
    Err(Rejection::Invalid(format!("this token ID was used under break-glass grant {}: choose another", earlier.id())))
}

/// Whether a token that was created under this request belongs to it.
fn is_derived(incident: &Incident, token: &Token) -> bool {
    // A root token often creates the tokens of other people, whose work does not belong in its report.
    let is_for_others = incident.request.kind == RequestKind::Root && token.principal != incident.request.requester;
    token.terms.parent.is_some() && !is_for_others
}

/// The request whose report shows what this token does. A root token may stay in use after its review.
fn incident_of<'a>(state: &'a State, token: &Token) -> Option<&'a Incident> {
    let incident = state.areas.break_glass.origin_of(&token.accessor)?;
    (incident.request.kind != RequestKind::Root || incident.closure.is_none()).then_some(&**incident)
}

fn usage(state: &State, incident: &Incident, events: &[Event]) -> Option<Event> {
    let activity = state.areas.break_glass.activity(incident.id())?;
    // A grant is refused once its report is full. A root token never is, so its report may omit records.
    let has_capacity = incident.request.kind != RequestKind::Root || activity.entries() < limits::BREAK_GLASS_ENTRIES_MAX;
    let has_refusal_capacity = activity.entries() < limits::BREAK_GLASS_ENTRIES_FOR_REFUSALS_MAX;
    let sweeps_tokens = events.iter().any(|event| event.new_token().is_some() || event.operation() == Operation::BreakGlassEnd);
    let mut usage = Usage::default();
    let mut fingerprints = Vec::new();
    for (index, event) in events.iter().enumerate().filter(|(_, event)| is_reported(event, sweeps_tokens)) {
        let record = Revision(state.revision.0 + 1 + index as u64);
        for (key, path, fingerprint) in exposed_versions(state, event) {
            if has_capacity || activity.exposures.contains_key(&key) {
                usage.reads.push((key, path, record));
                fingerprints.push(fingerprint);
            } else {
                usage.omitted += 1;
            }
        }
        if matches!(event, Event::SecretRead { .. }) {
            continue;
        }
        let action = action(state, incident, event);
        let can_add = if action.outcome == Outcome::Done { has_capacity } else { has_refusal_capacity };
        if can_add || activity.actions.contains_key(&action) {
            usage.actions.push((action, record));
        } else {
            usage.omitted += 1;
        }
    }
    (usage != Usage::default()).then(|| step_event(incident.id(), Step::Used { usage, fingerprints }))
}

/// Excludes housekeeping that the caller did not request, such as the removal of expired tokens, and reads of break-glass
/// requests and reports.
fn is_reported(event: &Event, sweeps_tokens: bool) -> bool {
    use Operation as O;
    let is_sweep = sweeps_tokens && matches!(event, Event::TokenRevoked { .. });
    let is_noise = matches!(event.operation(), O::CatchUp | O::TokenUse | O::WrapEnd | O::BreakGlassRead | O::BreakGlassReport);
    !is_sweep && !is_noise && !event.is_side_effect()
}

/// The versions that the requester may know after this event. A copy or a move can put a value where their own login reads it.
fn exposed_versions(state: &State, event: &Event) -> Vec<(ExposureKey, SecretPath, Option<[u8; 16]>)> {
    let key = |environment: &EnvironmentName, secret, version| ExposureKey { environment: environment.clone(), secret, version };
    let stored = |environment: &EnvironmentName, path: &SecretPath, secret: SecretId, version: u64| {
        let fingerprint = state.stored_version(environment, secret, version).and_then(|version| version.reuse.whole());
        (key(environment, secret, version), path.clone(), fingerprint)
    };
    match event {
        Event::SecretVersionAdded {
            environment,
            path,
            secret,
            version,
            sealed,
            cause: Cause::Copy { .. } | Cause::Promotion(_),
            ..
        } => {
            let copy = (key(environment, *secret, *version), path.clone(), sealed.reuse.whole());
            // The source of a copy has a record of its own.
            let source = promoted_from(state, event).map(|(from, path, secret, version)| stored(from, path, secret, version));
            std::iter::once(copy).chain(source).collect()
        }
        Event::SecretRenamed { environment, from, secret, .. } => {
            let versions = secret_by_id(state, environment, *secret).into_iter().flat_map(|moved| moved.versions.iter());
            let moved = versions.filter(|version| version.state != VersionState::Destroyed);
            moved.map(|version| stored(environment, from, *secret, version.number)).collect()
        }
        _ => event
            .disclosed()
            .map(|(environment, path, secret, version)| stored(environment, path, secret, version))
            .into_iter()
            .collect(),
    }
}

fn promoted_from<'a>(state: &State, event: &'a Event) -> Option<(&'a EnvironmentName, &'a SecretPath, SecretId, u64)> {
    let Event::SecretVersionAdded { cause: Cause::Promotion(from), .. } = event else { return None };
    let secret = state.environment(&from.environment).ok()?.secret(&from.path).ok()?;
    Some((&from.environment, &from.path, secret.id, from.version))
}

fn action(state: &State, incident: &Incident, event: &Event) -> Action {
    let outcome = match event {
        Event::Refused { rejection, .. } if rejection.is_denial() => Outcome::Denied,
        Event::Refused { .. } => Outcome::Refused,
        _ => Outcome::Done,
    };
    let target = event.audit_target();
    let operation = event.operation() as u16;
    let environment = target.environment.to_owned();
    let subject = target.subject.to_owned();
    Action { operation, environment, subject, version: target.version, outcome, effect: effect(state, incident, event) }
}

fn effect(state: &State, incident: &Incident, event: &Event) -> Effect {
    if let Some(token) = event.new_token() {
        return if is_derived(incident, token) { Effect::Derived(token.accessor) } else { Effect::LastingToken(token.accessor) };
    }
    match event {
        Event::Identity(IdentityEvent::Wrapped { wrapped } | IdentityEvent::SecretWrapped { wrapped, .. }) => {
            Effect::Derived(wrapped.accessor)
        }
        Event::SecretVersionAdded { environment, secret, .. } => {
            let before = secret_by_id(state, environment, *secret).and_then(Secret::live);
            before.map_or(Effect::Created, |before| Effect::Overwrote(before.number))
        }
        Event::SecretVersionsDeleted { versions, .. }
        | Event::SecretVersionsUndeleted { versions, .. }
        | Event::SecretVersionsDestroyed { versions, .. } => Effect::Versions(versions.clone()),
        Event::SecretRenamed { to, .. } => Effect::MovedTo(to.clone()),
        Event::SecretMetadataChanged { environment, secret, about: metadata, .. } => {
            let before = secret_by_id(state, environment, *secret).and_then(|secret| previous_metadata(&secret.about, metadata));
            before.map_or(Effect::Changed, Effect::Metadata)
        }
        Event::PolicyPut { version: 1, .. } | Event::RolePut { version: 1, .. } => Effect::Created,
        // These records change no state, but nodes act on them.
        Event::Observed { operation, .. }
            if operation.is_cluster_request() || operation.is_key_request() || operation.is_snapshot_request() =>
        {
            if operation.effect() == operation::Effect::Query { Effect::Unchanged } else { Effect::Changed }
        }
        // Signing changes only the record of who holds certificates.
        event if event.is_change() && event.operation() != Operation::SshSign => Effect::Changed,
        _ => Effect::Unchanged,
    }
}

/// The values that a change of metadata replaces; `None` if it also changes fields that only the audit log keeps.
fn previous_metadata(before: &SecretMetadata, change: &MetadataPatch) -> Option<Vec<(String, String)>> {
    let mut fields = Vec::new();
    fields.extend(change.description.as_ref().map(|_| ("description", before.description.as_str())));
    fields.extend(change.owner.as_ref().map(|_| ("owner", before.owner.as_str())));
    fields.extend(change.kind.map(|_| ("type", before.kind.word())));
    if change.tags.is_some() {
        let tags = before.tags.iter().map(String::as_str).chain(before.tags.is_empty().then_some(""));
        fields.extend(tags.map(|tag| ("tag", tag)));
    }
    let is_complete = change.custom.is_none() && change.max_versions.is_none() && change.ttl_ms.is_none();
    is_complete.then(|| fields.into_iter().map(|(field, value)| (field.to_owned(), mask_tokens(value.to_owned()))).collect())
}

fn secret_by_id<'a>(state: &'a State, environment: &EnvironmentName, secret: SecretId) -> Option<&'a Secret> {
    state.environments.get(environment)?.secret_by_id(secret).map(|secret| &**secret)
}
