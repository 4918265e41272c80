//! In-place restore: reports the differences from a restore point, and writes the old values as the caller.

mod destroyed;
pub(crate) mod in_place;
mod not_restored;
mod objects;

use crate::request::{Caller, Reply, RequestScope, ServiceContext};
use in_place::{Change, RestoreSpec, Scope, apply, diff};
use node_core::backups::BackupManager;
use node_core::restore::{RestorePoint, read_state_at};
use node_core::status::Refused;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::Capability;
use node_domain::recovery::RecoveryCommand;
use node_domain::{Command, Rejection, State};
use proto::v1;
use proto::v1::restore_in_place_event::Event;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Any of these capabilities lets a caller see that a secret differs from the restore point.
const VISIBLE_WITH: [Capability; 3] = [Capability::List, Capability::Create, Capability::Update];
/// The maximum number of events that wait for the client to read them.
pub(crate) const QUEUE_MAX: usize = 256;

impl RequestScope for v1::RestoreInPlaceRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.path
    }
}

/// Sends the events of a restore to the client.
pub(crate) type EventSender = mpsc::Sender<Reply<v1::RestoreInPlaceEvent>>;

/// Parses, authorizes and records a restore request.
pub(crate) async fn authorize(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::RestoreInPlaceRequest,
) -> Result<RestoreSpec, Refused> {
    let spec = parse(message);
    let command = spec.clone().map(|spec| {
        let subject = spec.scope.as_str().to_owned();
        Command::Recovery(Box::new(RecoveryCommand::Restore { environment: spec.environment, subject }))
    });
    services.submit(caller, message, command).await?;
    spec.map_err(Refused::from)
}

fn parse(message: &v1::RestoreInPlaceRequest) -> Result<RestoreSpec, Rejection> {
    let environment = EnvironmentName::parse(&message.environment)?;
    let scope = if message.is_prefix || message.path.is_empty() {
        Scope::Folder(Folder::parse(&message.path)?)
    } else {
        Scope::Secret(SecretPath::parse(&message.path)?)
    };
    Ok(RestoreSpec { environment, scope, delete_newer: message.delete_newer, include_destroyed: message.include_destroyed })
}

/// Compares the states, streams the differences, and writes the old values unless this is a dry run.
pub(crate) async fn restore(
    services: &Arc<ServiceContext>,
    manager: &BackupManager,
    caller: &Caller,
    message: &v1::RestoreInPlaceRequest,
    spec: &RestoreSpec,
    events: &EventSender,
) -> Result<(), Refused> {
    let location =
        manager.location().ok_or_else(|| Refused::no_backup_location("this node has no backup location: set backup.to"))?;
    let at = match (message.at_revision, message.at_time_us) {
        // Default to the newest snapshot: the continuous backup already contains the mistake that is to be undone.
        (0, 0) => manager
            .newest_snapshot()
            .await
            .map_err(|error| Refused::failed_precondition(error.to_string()))?
            .map_or(RestorePoint::Newest, RestorePoint::Revision),
        (0, time) => RestorePoint::Time(time),
        (revision, 0) => RestorePoint::Revision(revision),
        _ => return Err(Refused::invalid_argument("give a record or a time, not both")),
    };
    if (message.at_revision, message.at_time_us) != (0, 0) {
        manager.flush().await;
    }
    // A test copy of a cluster writes no backups, so it reads the live cluster's snapshots.
    let epoch = services.check_live().is_ok().then(|| services.view().state.epoch());
    let snapshot = read_state_at(&services.barrier, &manager.backups.disk(), location, at, epoch)
        .await
        .map_err(Refused::failed_precondition)?;
    let past = &snapshot.applied.state;
    let point = v1::RestorePoint { revision: past.revision().0, stamp_us: past.stamp().0, epoch: past.epoch() };
    let mut changes = visible_changes(services, caller, spec, past)?;
    destroyed::mark(services, &spec.environment, past, &mut changes).await?;
    send(events, Event::Point(point)).await?;
    let now = services.view();
    for change in &changes {
        send(events, Event::Difference(change.to_proto(&now.state, spec))).await?;
    }
    for objects in not_restored::report(services, caller, spec, past, &changes).await? {
        send(events, Event::NotRestored(objects)).await?;
    }
    if message.dry_run {
        return send(events, Event::Done(0)).await;
    }
    let (counts, mut written) = mpsc::channel(1);
    let progress = events.clone();
    let forwarder = tokio::spawn(async move {
        while let Some(count) = written.recv().await {
            // The restore goes on even if the caller has disconnected.
            let _ = send(&progress, Event::Written(count)).await;
        }
    });
    let done = apply(services, caller, spec, snapshot, changes, counts).await;
    let _ = forwarder.await;
    send(events, Event::Done(done?)).await
}

/// Returns the differences that the caller may see.
fn visible_changes(services: &ServiceContext, caller: &Caller, spec: &RestoreSpec, past: &State) -> Result<Vec<Change>, Refused> {
    let view = services.view();
    let token = caller.token_for_reply(&view)?;
    let access = caller.access(&view, token);
    let environment = &spec.environment;
    // As in a listing, secrets that the caller may neither list nor write are hidden.
    let may = |capability, path: &SecretPath| view.state.authorize(&access, capability, Some(environment), path.as_str()).is_ok();
    let changes = diff(past, &view.state, spec, |path| may(Capability::Read, path));
    let mut changes = changes?;
    changes.retain(|change| VISIBLE_WITH.iter().any(|capability| may(*capability, &change.path)));
    Ok(changes)
}

async fn send(events: &EventSender, event: Event) -> Result<(), Refused> {
    let disconnected = |_| Refused::cancelled("the client that requested the restore disconnected");
    events.send(Ok(v1::RestoreInPlaceEvent { event: Some(event) })).await.map_err(disconnected)
}
