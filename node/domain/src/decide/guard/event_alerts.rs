//! Raises alerts for events that operators should know about: changes of seals and keys, lockouts, repairs, and failed backups or
//! rotations.

use super::alerts::alert;
use crate::decide::identity::triggers_lockout;
use crate::decide::{Context, SYSTEM_PRINCIPAL};
use crate::event::Event;
use crate::guard::{AlertKind, Severity, with_manual};
use crate::identity::IdentityEvent;
use crate::ids::Stamp;
use crate::keys::KeysEvent;
use crate::limits;
use crate::recovery::RecoveryEvent;
use crate::repair::{RepairEvent, RepairPart, RepairStep};
use crate::rotation::{RotationEvent, RunStep};
use crate::state::State;
use crate::token::Token;

const OLD_SEAL_HINT: &str = "; run a drill with the kit from your safe, because earlier copies open only with the old seal";
const OLD_KMS_KEY_HINT: &str = "; back up a node's seal.json again before you disable an old version of its KMS key";
const OLD_SEAL_SECTION: &str = "operate/alerts.md#the-copy-of-the-seal-is-old";

/// The alert that goes with an event, decided on `state`.
pub(super) fn alert_for(state: &State, context: &Context, token: Option<&Token>, event: &Event) -> Option<Event> {
    match event {
        Event::Keys(event) => keys_alert(state, token, event),
        Event::Recovery(event) => recovery_alert(state, event),
        Event::Rotation(event) => rotation_alert(state, context, event)
            .or_else(|| emergency_alert(state, event))
            .or_else(|| leftover_keys_alert(state, event)),
        Event::Repair(RepairEvent::Repair { node, part, step }) => repair_alert(state, node, *part, step),
        Event::Identity(IdentityEvent::LoginFailed { user: Some(name), cause, .. })
            if triggers_lockout(state, context, name, *cause) =>
        {
            let text = format!("{name} failed to log in too often and is temporarily locked out");
            alert(state, AlertKind::Lockout, Severity::Warning, &format!("user {name}"), text)
        }
        _ => None,
    }
}

/// Opposite events, such as seal and unseal, have different subjects, because a deduplicated alert keeps its first text.
fn keys_alert(state: &State, token: Option<&Token>, event: &KeysEvent) -> Option<Event> {
    let who = token.map_or(SYSTEM_PRINCIPAL, |token| token.principal.as_str());
    let (kind, severity, subject, text) = match event {
        KeysEvent::EnvironmentSealed { environment } => {
            let text = format!("{who} sealed {environment}: its secrets cannot be read or written until it is unsealed");
            (AlertKind::Seal, Severity::Warning, format!("{environment} sealed"), text)
        }
        KeysEvent::EnvironmentUnsealed { environment } => {
            (AlertKind::Seal, Severity::Warning, format!("{environment} unsealed"), format!("{who} unsealed {environment}"))
        }
        KeysEvent::NodeSealed { subject } => {
            (AlertKind::Seal, Severity::Warning, format!("{subject} sealed"), format!("{who} sealed {subject}"))
        }
        KeysEvent::RootMinted { subject } => {
            let text = format!("a root token ({subject}) was generated with the unseal keys: revoke it if this was not expected");
            (AlertKind::Key, Severity::Critical, format!("root token {subject}"), text)
        }
        KeysEvent::NodeSealedAlone { subject, accessor, .. } => {
            let principal = state.token_by_accessor(accessor).map(|token| token.principal.to_string());
            let by = principal.unwrap_or_else(|| format!("the holder of token {accessor}"));
            let text = format!("{by} sealed {subject} while the cluster had no quorum, so this is recorded only now");
            (AlertKind::Seal, Severity::Warning, format!("{subject} sealed alone"), text)
        }
        KeysEvent::NodeUnsealed { subject, kind } => {
            (AlertKind::Seal, Severity::Note, format!("{subject} unsealed"), format!("{subject} was unsealed ({kind})"))
        }
        KeysEvent::SealChanged { seal } => {
            // Rotating the root key also changes the seal file, but raises its own alert about backing that file up.
            let is_new_seal = state.keys.seal().is_some_and(|before| (&before.kind, &before.set) != (&seal.kind, &seal.set));
            let has_kms = !matches!(seal.kind.as_str(), "key-file" | "passphrase" | "shamir");
            let hint = if is_new_seal { Some(OLD_SEAL_HINT) } else { has_kms.then_some(OLD_KMS_KEY_HINT) };
            let text = format!("the seal was changed: it is {} now, generation {}", seal.kind, seal.generation);
            let message = match hint {
                Some(hint) => with_manual(&format!("{text}{hint}"), OLD_SEAL_SECTION),
                None => text.into(),
            };
            return alert(
                state,
                AlertKind::Seal,
                Severity::Warning,
                &format!("the seal, generation {}", seal.generation),
                message,
            );
        }
        KeysEvent::EnvironmentKeyAdded { environment, version, .. } => {
            let text = format!("{who} rotated the key of {environment} to v{version}");
            (AlertKind::Key, Severity::Note, format!("the key of {environment} v{version}"), text)
        }
        // Version 1 is created at initialization, not by a rotation.
        KeysEvent::SystemKeyAdded { version, .. } if *version > 1 => {
            let text = format!("{who} rotated the system key to v{version}");
            (AlertKind::Key, Severity::Note, format!("the key of the system v{version}"), text)
        }
        KeysEvent::RootRotated { version, .. } if *version > state.keys.root() => {
            let text = format!(
                "the root key was rotated to v{version}: copy a node's seal.json again for restores on Kubernetes, and for snapshots \
                 outside backup.to"
            );
            let message = with_manual(&text, OLD_SEAL_SECTION);
            return alert(state, AlertKind::Key, Severity::Warning, &format!("the root key v{version}"), message);
        }
        // A repeated `RootRotated` with the same version only covers keys that were wrapped meanwhile.
        KeysEvent::RootRotated { .. }
        | KeysEvent::SystemKeyAdded { .. }
        | KeysEvent::SealInitialized { .. }
        | KeysEvent::Rewrapped { .. }
        | KeysEvent::EnvironmentDeleted { .. }
        | KeysEvent::EnvironmentKeyRetired { .. } => return None,
    };
    alert(state, kind, severity, &subject, text)
}

fn recovery_alert(state: &State, event: &RecoveryEvent) -> Option<Event> {
    match event {
        RecoveryEvent::SnapshotFailed { to, why } => {
            let text = format!("a snapshot that was due was not saved to {to}: {why}");
            alert(state, AlertKind::Snapshot, Severity::Critical, &format!("snapshots in {to}"), text)
        }
        RecoveryEvent::DrillReported(drill) if !drill.passed => {
            let text = format!("a restore drill with the snapshots in {} failed: read its report", drill.from);
            alert(state, AlertKind::Snapshot, Severity::Critical, &format!("drill with {}", drill.from), text)
        }
        // The first records after a restore are written before there is a leader, so the restore code raises that alert itself.
        _ => None,
    }
}

/// Even repairable corruption raises an alert, because the disk is likely to fail again.
fn repair_alert(state: &State, node: &str, part: RepairPart, step: &RepairStep) -> Option<Event> {
    let part = part.word();
    match step {
        RepairStep::Began { found } => {
            let text = format!("{node} found damage in its {part} and is repairing it: {found}");
            alert(state, AlertKind::Damage, Severity::Warning, &format!("{node} {part}"), text)
        }
        RepairStep::Failed { why } => {
            let text = format!("{node} could not repair its {part}: {why}");
            alert(state, AlertKind::Damage, Severity::Critical, &format!("{node} {part} not repaired"), text)
        }
        RepairStep::Done => None,
    }
}

/// Warns at the second consecutive failure, and raises a critical alert for each further day that the rotation is overdue.
fn rotation_alert(state: &State, context: &Context, event: &RotationEvent) -> Option<Event> {
    let RotationEvent::RunStepped { environment, path, secret, step: RunStep::Failed { why } | RunStep::Refused { why }, .. } =
        event
    else {
        return None;
    };
    let run = state.rotation.environment(environment).runs.get(secret)?;
    // Once readers have the new value, it is the revocation of the old one that can be overdue.
    let due = if run.is_published() { run.since } else { run.beginning.due };
    let days_late = |at: Stamp| at.0.saturating_sub(due.0) / (limits::LATE_MS * 1000);
    let before = days_late(run.failed);
    let now = days_late(context.stamp);
    let severity = match run.failures + 1 {
        _ if now > before => Severity::Critical,
        2 => Severity::Warning,
        _ => return None,
    };
    let days = if now == 1 { "a day".to_owned() } else { format!("{now} days") };
    let what = match (run.is_published(), severity) {
        (false, Severity::Critical) => {
            format!("the rotation of {path} in {environment} is {days} late; readers still get the current value")
        }
        (false, _) => format!("the rotation of {path} in {environment} failed; readers still get the current value"),
        (true, Severity::Critical) => {
            format!("the old value of {path} in {environment} should have been revoked {days} ago, and may still log in")
        }
        (true, _) => format!("the old value of {path} in {environment} could not be revoked, and may still log in"),
    };
    let text = format!("{what} (`holdfast rotate resume {path} -e {environment}` retries now): {why}");
    let text = with_manual(&text, "operate/alerts.md#a-secret-does-not-change");
    alert(state, AlertKind::Rotation, severity, &format!("{environment}:{path} {}", severity.word()), text)
}

/// Raises an alert about keys that a rotation will not revoke, because it cannot prove that they belong to the secret. They are
/// not reported anywhere else.
fn leftover_keys_alert(state: &State, event: &RotationEvent) -> Option<Event> {
    let RotationEvent::RunStepped { environment, path, secret, step, .. } = event else { return None };
    let (severity, subject, text) = match step {
        RunStep::KeysLeft { ids } => {
            let text = format!(
                "a rotation of {path} in {environment} may have left a key behind, and Holdfast cannot prove that it created it. If \
                 nobody else did, delete it in the rotation target: {}",
                ids.join(", ")
            );
            (Severity::Warning, "key left", text)
        }
        // A value that fails its test may still work for others: from another address, or without a stray line break.
        RunStep::KeyRequested { ledger } if ledger.current.is_none() => {
            let others: Vec<&str> = ledger.before.iter().filter(|id| !ledger.owned.contains(id)).map(String::as_str).collect();
            let run = state.rotation.environment(environment).runs.get(secret).filter(|_| !others.is_empty())?;
            let text = format!(
                "the old value of {path} in {environment} fails its test, so Holdfast cannot tell which key it is, and will not \
                 revoke it. If it is one of these, delete it in the rotation target: {}",
                others.join(", ")
            );
            (if run.is_emergency() { Severity::Critical } else { Severity::Warning }, "key not revoked", text)
        }
        _ => return None,
    };
    let text = limits::truncate(text, limits::ALERT_TEXT_BYTES_MAX);
    alert(state, AlertKind::Rotation, severity, &format!("{environment}:{path} {subject}"), text)
}

/// Raises a critical alert when an emergency rotation ends without a new value. The leaked value may still be in use then.
fn emergency_alert(state: &State, event: &RotationEvent) -> Option<Event> {
    let (environment, path, why) = match event {
        RotationEvent::RunStepped {
            environment,
            path,
            secret,
            step: RunStep::GivenUp { why } | RunStep::Cancelled { why },
            ..
        } => {
            let rotation = state.rotation.environment(environment);
            (rotation.runs.get(secret)?.is_emergency() && !rotation.is_urgent(*secret)).then_some((environment, path, why))?
        }
        RotationEvent::Unwanted { environment, path, secret, why } => {
            state.rotation.environment(environment).is_urgent(*secret).then_some((environment, path, why))?
        }
        _ => return None,
    };
    let rotation = state.rotation.environment(environment);
    let is_issued = matches!(event, RotationEvent::RunStepped { secret, .. }
        if rotation.runs.get(secret).is_some_and(|run| rotation.issuer_of(&run.beginning).is_some()));
    let unless = if is_issued {
        "the old key may still work. Revoke it at its issuer, or if it is still the current value"
    } else {
        "unless the value was replaced in another way"
    };
    let text = format!(
        "the emergency rotation of {path} in {environment} did not happen ({why}): {unless}, run \
         `holdfast rotate now {path} -e {environment} --emergency` with a reason"
    );
    alert(state, AlertKind::Rotation, Severity::Critical, &format!("{environment}:{path} emergency ended"), text)
}
