//! The rules of audit streams, audit retention and snapshot names.

use crate::areas::audit_streams::{
    ApplicationEvent, AuditStreamsCommand, AuditStreamsEvent, AuditStreamsSystemCommand, Destination, Stream, StreamKind,
};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{IdentityName, Revision};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::redaction::contains_token;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &AuditStreamsCommand) -> DecideResult {
    use AuditStreamsCommand as C;
    let (operation, _, subject) = command.describe();
    if !matches!(command, C::RecordEvent(_)) {
        ctx.permit_system(super::required_capability(operation)?, &subject)?;
    }
    let event = match command {
        C::Put { name, description, destination, from } => {
            // The receiver gets the whole journal.
            ctx.permit_system(Capability::Audit, "")?;
            let stream = Box::new(build_stream(ctx, name, description, destination, *from)?);
            to_event(AuditStreamsEvent::Put { subject, stream, digest: *blake3::hash(&destination.sealed).as_bytes() })
        }
        C::Delete { name } => to_event(AuditStreamsEvent::deleted(&find_stream(ctx.state, name)?.name)),
        C::SetRetention { environment, keep_ms } => {
            // A retention minimum outlives its environment, as the audit records do, so it can still be changed after the
            // environment is deleted.
            if !ctx.state.areas.audit_streams.retention_ms().any(|(name, _)| name == environment) {
                ctx.state.environment(environment)?;
            }
            if *keep_ms > limits::AUDIT_RETENTION_MS_MAX {
                return Err(Rejection::invalid("the retention of audit records is at most 100 years"));
            }
            to_event(AuditStreamsEvent::RetentionSet { subject, environment: environment.clone(), keep_ms: *keep_ms })
        }
        C::NameSnapshot { name } | C::UnnameSnapshot { name } => {
            check_snapshot_name(name)?;
            Event::Observed { operation, environment: None, subject }
        }
        C::RecordEvent(event) => return application_event(ctx, event),
        C::List | C::ReadRetention => Event::Observed { operation, environment: None, subject },
    };
    Ok((vec![event], CommandReply::Done))
}

pub(super) fn system_command(state: &State, _context: &Context, system_command: &AuditStreamsSystemCommand) -> DecideResult {
    let (_, _, subject) = system_command.describe();
    let (AuditStreamsSystemCommand::Delivered { name, version, .. } | AuditStreamsSystemCommand::Failed { name, version, .. }) =
        system_command;
    let stream = find_stream(state, name)?;
    let name = name.clone();
    if stream.version != *version {
        return Err(Rejection::invalid(format!("the audit stream {name} was replaced")));
    }
    let event = match system_command {
        AuditStreamsSystemCommand::Delivered { through, .. } => {
            if *through > state.revision() || state.areas().audit_streams.pending(stream, *through) == 0 {
                return Err(Rejection::invalid(format!("record {} does not advance the audit stream {name}", through.0)));
            }
            AuditStreamsEvent::Delivered { subject, name, through: *through }
        }
        AuditStreamsSystemCommand::Failed { error, .. } => {
            AuditStreamsEvent::Failed { subject, name, error: limits::truncate(error.clone(), limits::TEXT_BYTES_MAX) }
        }
    };
    Ok((vec![to_event(event)], CommandReply::Done))
}

/// Records an application's event about a secret that the caller may read.
fn application_event(ctx: &RequestContext<'_>, event: &ApplicationEvent) -> DecideResult {
    let ApplicationEvent { environment, path, principal, action, result, details } = event;
    ctx.permit_operation(Operation::ApplicationEvent, environment, path.clone())?;
    if action.is_empty() || result.is_empty() {
        return Err(Rejection::invalid("an event needs an action and a result"));
    }
    let texts = [principal.as_str(), action.as_str(), result.as_str(), details.as_str()];
    if texts.iter().any(|text| text.len() > limits::TEXT_BYTES_MAX) {
        return Err(Rejection::invalid(format!("each text of an event is at most {} bytes", limits::TEXT_BYTES_MAX)));
    }
    if texts.into_iter().chain([path.as_str()]).any(contains_token) {
        return Err(Rejection::invalid("the event contains what looks like a token, and audit records are permanent"));
    }
    let mut events = vec![to_event(AuditStreamsEvent::Application(Box::new(event.clone())))];
    if result == "violation" {
        // The subject has no text of the caller's choice, so that one application cannot fill the list of alerts.
        let reporter = &ctx.token.principal;
        let text = format!(
            "{reporter} reports that it blocked a caller from another environment: {principal} tried to {action} {path} in {environment}"
        );
        events.extend(alert(
            ctx.state,
            AlertKind::Violation,
            Severity::Critical,
            &format!("via {reporter} in {environment}"),
            text,
        ));
    }
    Ok((events, CommandReply::Done))
}

fn build_stream(
    ctx: &RequestContext<'_>,
    name: &IdentityName,
    description: &str,
    destination: &Destination,
    from: Option<Revision>,
) -> Result<Stream, Rejection> {
    let streams = &ctx.state.areas().audit_streams;
    let version = ctx.seq(0);
    let old = streams.get(name.as_str());
    if old.is_none() && streams.all().count() >= limits::AUDIT_STREAMS_MAX {
        return Err(Rejection::Limit(format!("the limit of {} audit streams is reached: delete one", limits::AUDIT_STREAMS_MAX)));
    }
    if description.len().max(destination.address.len()) > limits::TEXT_BYTES_MAX {
        let max = limits::TEXT_BYTES_MAX;
        return Err(Rejection::invalid(format!("the address and the description of an audit stream are at most {max} bytes")));
    }
    if destination.sealed.len() > limits::AUDIT_STREAM_BYTES_MAX {
        let max = limits::AUDIT_STREAM_BYTES_MAX;
        return Err(Rejection::Limit(format!("the credentials and certificates of an audit stream are at most {max} bytes")));
    }
    let writes_same_file = |other: &&Stream| {
        let kinds = [other.destination.kind, destination.kind];
        other.name != *name && kinds == [StreamKind::File; 2] && other.destination.address == destination.address
    };
    if let Some(other) = streams.all().find(writes_same_file) {
        return Err(Rejection::invalid(format!("the audit stream {} already writes to {}", other.name, destination.address)));
    }
    let delivered = match (from, old) {
        (Some(from), _) if from > version => {
            return Err(Rejection::invalid(format!("record {} does not exist yet; the next one is {}", from.0, version.0)));
        }
        (None, Some(old)) => old.delivered,
        (from, _) => Revision(from.unwrap_or(version).0.saturating_sub(1)),
    };
    let name = name.clone();
    let description = description.to_owned();
    let destination = destination.clone();
    Ok(Stream { name, version, description, destination, delivered, failure: None })
}

/// The name becomes part of a file name in the backup store.
fn check_snapshot_name(name: &str) -> Result<(), Rejection> {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    if name.is_empty() || name.len() > limits::SNAPSHOT_NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        let max = limits::SNAPSHOT_NAME_BYTES_MAX;
        return Err(Rejection::invalid(format!("a snapshot's name has 1 to {max} letters, digits, dots, dashes or underscores")));
    }
    if contains_token(name) {
        return Err(Rejection::invalid(
            "the name contains what looks like a token: choose another name, and revoke the token if it is real",
        ));
    }
    Ok(())
}

fn find_stream<'a>(state: &'a State, name: &IdentityName) -> Result<&'a Stream, Rejection> {
    state.areas().audit_streams.get(name.as_str()).ok_or_else(|| Rejection::missing(ObjectKind::AuditStream, name))
}

fn to_event(event: AuditStreamsEvent) -> Event {
    Event::Area(AreaEvent::AuditStreams(event))
}
