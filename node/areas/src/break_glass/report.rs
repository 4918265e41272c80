//! The data of the incident report. Clients render it.

use super::service::{BreakGlassService, break_glass};
use super::{signatures, undo, views};
use node_domain::State;
use node_domain::areas::break_glass::{
    Action, Activity, BreakGlassCommand, Effect, Exposure, ExposureKey, ExposureState, Incident, Tally, audit_tag,
};
use node_domain::decide::Trigger;
use node_domain::operation::Operation;
use node_domain::secret::Secret;
use node_services::request::{Call, Reply};
use proto::v1;
use storage_crypto::hex;

impl BreakGlassService {
    pub(super) async fn report(&self, call: Call<v1::GetBreakGlassRequest>) -> Reply<v1::BreakGlassReport> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassReport);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::Report { id: message.id }))).await?;
        let state = &committed.view.state;
        let incident = views::incident(&committed, message.id)?;
        let activity = state.areas().break_glass.activity(message.id).cloned().unwrap_or_default();
        let mut exposures: Vec<_> =
            activity.exposures.iter().map(|(key, entry)| exposure_to_proto(state, incident, key, entry)).collect();
        exposures.sort_by_key(|exposure| exposure.record);
        let mut actions: Vec<_> = activity.actions.iter().collect();
        actions.sort_by_key(|(_, tally)| tally.record);
        let (others, changes): (Vec<_>, Vec<_>) = actions.into_iter().partition(|(action, _)| action.effect == Effect::Unchanged);
        Ok(v1::BreakGlassReport {
            request: Some(views::response(&caller, &committed, message.id)?),
            cluster: hex::encode(state.cluster()),
            generated_at_ms: state.stamp().as_ms(),
            exposures,
            changes: changes.into_iter().map(|(entry, tally)| action(&activity, entry, tally)).collect(),
            other_actions: others.into_iter().map(|(entry, tally)| action(&activity, entry, tally)).collect(),
            omitted: incident.omitted,
            signature_namespace: signatures::NAMESPACE.to_owned(),
            allowed_signers: allowed_signers(incident),
            audit_tag: audit_tag(incident.id()),
            index: committed.index,
        })
    }
}

fn exposure_to_proto(state: &State, incident: &Incident, key: &ExposureKey, exposure: &Exposure) -> v1::BreakGlassExposure {
    let secret = state.environment(&key.environment).ok().and_then(|env| env.secret_by_id(key.secret));
    let (detail, command) = secret.map(|secret| explain_state(state, incident, key, exposure.state, secret)).unwrap_or_default();
    v1::BreakGlassExposure {
        environment: key.environment.to_string(),
        path: exposure.path.to_string(),
        version: key.version,
        first_read_at_ms: exposure.reads.at.as_ms(),
        reads: exposure.reads.count,
        record: exposure.reads.record.0,
        state: exposure.state.word().to_owned(),
        detail,
        command,
        current_version: secret.map_or(0, |secret| secret.newest),
    }
}

/// Returns why an exposure is in its state, and the command for the next step.
fn explain_state(
    state: &State,
    incident: &Incident,
    key: &ExposureKey,
    stage: ExposureState,
    secret: &Secret,
) -> (String, String) {
    let rotation = state.rotation().environment(&key.environment);
    let run = rotation.runs.get(&secret.id);
    let command = |verb: &str, rest: &str| undo::secret_command(verb, key.environment.as_str(), secret.path.as_str(), rest);
    let rotate_now = || command("rotate now", &format!(" --emergency --reason {}", audit_tag(incident.id())));
    let custody = state.custody(&key.environment, secret);
    let is_confirmed = rotation.in_target.get(&secret.id).is_some_and(|versions| versions.contains(&key.version));
    let (detail, command) = match (stage, run) {
        (ExposureState::Rotated, _) if is_confirmed => (
            "Holdfast replaced it in its rotation target, which confirmed the change; no other system was checked",
            String::new(),
        ),
        (ExposureState::Rotated, _) => (
            "readers get a new value, but Holdfast has no confirmation from any other system: make sure that the old value no longer works",
            String::new(),
        ),
        (ExposureState::SignedOff, _) => ("it was signed off; `holdfast exposure list` shows by whom, and why", String::new()),
        (ExposureState::Replaced, _) => {
            ("it was replaced or destroyed; make sure that the old value no longer works", String::new())
        }
        (ExposureState::Exposed, _) if incident.closure.is_none() => ("the clean-up starts when the grant ends", String::new()),
        (ExposureState::Exposed, _) if incident.cleaned_up.is_none() => ("the clean-up is about to start", String::new()),
        (ExposureState::Exposed, Some(_)) => ("its rotation starts when the previous one has ended", rotate_now()),
        (ExposureState::Exposed, None) => ("its rotation starts as soon as its environment is unsealed", String::new()),
        (ExposureState::Rotating, Some(run)) if run.failures > 0 => {
            ("its rotation failed and is being retried; `holdfast rotate status` shows why", command("rotate resume", ""))
        }
        (ExposureState::Rotating, Some(run)) if run.is_published() => {
            ("readers get a new value; the exposed one is still in its grace period", rotate_now())
        }
        (ExposureState::Rotating, _) => ("its rotation is in progress", String::new()),
        (ExposureState::NeedsReplacement, _) if state.is_still_forwarded(incident, key, secret) => (
            "the grant sent it to a store or connection that would also get a new value: undo that change first, then replace it",
            String::new(),
        ),
        (ExposureState::NeedsReplacement, _) if secret.live().is_some() && custody.is_rotatable() => {
            let why = custody
                .objection(Trigger::BreakGlass)
                .map(|why| format!(": {why}. If data is encrypted with it, keep it with `holdfast exposure sign-off`"))
                .unwrap_or_default();
            return (format!("it was not rotated automatically{why}"), command("rotate now", ""));
        }
        (ExposureState::NeedsReplacement, _) if secret.live().is_none() => {
            ("it was deleted in Holdfast, but may still work where it was issued: revoke it there", String::new())
        }
        (ExposureState::NeedsReplacement, _) => {
            ("Holdfast cannot rotate it: change it where it was issued, then store the new value", command("put", ""))
        }
    };
    (detail.to_owned(), command)
}

fn action(activity: &Activity, action: &Action, tally: &Tally) -> v1::BreakGlassAction {
    let operation = Operation::from_number(action.operation);
    let (undo_command, undo_note) = operation.map(|operation| undo::for_action(operation, action, activity)).unwrap_or_default();
    v1::BreakGlassAction {
        record: tally.record.0,
        at_ms: tally.at.as_ms(),
        operation: operation.map_or_else(|| action.operation.to_string(), |operation| operation.word().to_owned()),
        environment: action.environment.clone(),
        subject: action.subject.clone(),
        version: action.version,
        outcome: action.outcome.word().to_owned(),
        count: tally.count,
        undo_command,
        undo_note: undo_note.to_owned(),
    }
}

fn allowed_signers(incident: &Incident) -> String {
    let signed = incident.approvals.iter().filter_map(|approval| Some((&approval.by, &approval.signature.as_ref()?.key)));
    let lines: Vec<_> = signed.map(|(name, key)| format!("{name} namespaces=\"{}\" {key}\n", signatures::NAMESPACE)).collect();
    lines.concat()
}
