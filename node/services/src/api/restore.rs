//! Restoring in place: the differences are shown, and what comes back is written in the caller's name.

mod destroyed;
pub(crate) mod in_place;
mod not_restored;
mod objects;

use crate::request::{Asked, Caller, Reply, ServiceContext};
use in_place::{Change, InPlace, Scope, bring_back, changes};
use node_core::backups::Saving;
use node_core::restore::{Point, look_back};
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

/// One of these is enough to be told that a secret differs from what it was.
const SEEN_BY: [Capability; 3] = [Capability::List, Capability::Create, Capability::Update];
/// What is told of a restore and not read yet.
pub(crate) const QUEUE_MAX: usize = 256;

impl Asked for v1::RestoreInPlaceRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.path
    }
}

/// Where a restore tells what it does.
pub(crate) type Told = mpsc::Sender<Reply<v1::RestoreInPlaceEvent>>;

/// What the request asks for, once it is on the journal that it was asked.
pub(crate) async fn permitted(
    door: &ServiceContext,
    caller: &Caller,
    message: &v1::RestoreInPlaceRequest,
) -> Result<InPlace, Refused> {
    let wish = parse(message);
    let command = wish.clone().map(|wish| {
        let subject = wish.scope.as_str().to_owned();
        Command::Recovery(Box::new(RecoveryCommand::Restore { environment: wish.environment, subject }))
    });
    door.submit(caller, message, command).await?;
    wish.map_err(Refused::from)
}

fn parse(message: &v1::RestoreInPlaceRequest) -> Result<InPlace, Rejection> {
    let environment = EnvironmentName::parse(&message.environment)?;
    let scope = if message.is_prefix || message.path.is_empty() {
        Scope::Below(Folder::parse(&message.path)?)
    } else {
        Scope::One(SecretPath::parse(&message.path)?)
    };
    Ok(InPlace { environment, scope, delete_newer: message.delete_newer, include_destroyed: message.include_destroyed })
}

/// Compares, tells the differences, and writes what comes back unless it is a dry run.
pub(crate) async fn restore(
    door: &Arc<ServiceContext>,
    saving: &Saving,
    caller: &Caller,
    (message, wish): (&v1::RestoreInPlaceRequest, &InPlace),
    told: &Told,
) -> Result<(), Refused> {
    let place = saving.place().ok_or_else(|| Refused::failed_precondition("this node has no backup location: set backup.to"))?;
    let at = match (message.at_revision, message.at_time_us) {
        // The continuous backup already has the accident that is to be undone.
        (0, 0) => saving
            .newest_snapshot()
            .await
            .map_err(|error| Refused::failed_precondition(error.to_string()))?
            .map_or(Point::Newest, Point::Revision),
        (0, time) => Point::Time(time),
        (revision, 0) => Point::Revision(revision),
        _ => return Err(Refused::invalid_argument("give a record or a time, not both")),
    };
    if (message.at_revision, message.at_time_us) != (0, 0) {
        saving.flush().await;
    }
    // A test copy saves nothing, so it reads the snapshots of the live timeline.
    let epoch = door.check_live().is_ok().then(|| door.view().state.epoch());
    let folded =
        look_back(&door.sealing, &saving.backups.disk(), place, at, epoch).await.map_err(Refused::failed_precondition)?;
    let then = &folded.standing.state;
    let point = v1::RestorePoint { revision: then.revision().0, stamp_us: then.stamp().0, epoch: then.epoch() };
    let mut changes = seen(door, caller, wish, then)?;
    destroyed::mark(door, &wish.environment, then, &mut changes).await?;
    tell(told, Event::Point(point)).await?;
    let now = door.view();
    for change in &changes {
        tell(told, Event::Difference(change.show(&now.state, wish))).await?;
    }
    for objects in not_restored::report(door, caller, wish, then, &changes).await? {
        tell(told, Event::NotRestored(objects)).await?;
    }
    if message.dry_run {
        return tell(told, Event::Done(0)).await;
    }
    let (wrote, mut written) = mpsc::channel(1);
    let progress = told.clone();
    let forwarding = tokio::spawn(async move {
        while let Some(count) = written.recv().await {
            // The restore goes on even if the caller has disconnected.
            let _ = tell(&progress, Event::Written(count)).await;
        }
    });
    let done = bring_back(door, caller, wish, folded, changes, wrote).await;
    let _ = forwarding.await;
    tell(told, Event::Done(done?)).await
}

/// What differs, as far as it is there for the caller.
fn seen(door: &ServiceContext, caller: &Caller, wish: &InPlace, then: &State) -> Result<Vec<Change>, Refused> {
    let view = door.view();
    let token = caller.token_of_answer(&view)?;
    let (asking, environment) = (caller.asking(&view, token), &wish.environment);
    // As in a listing: what the caller may neither list nor write is not there for him.
    let may = |capability, path: &SecretPath| view.state.authorize(&asking, capability, Some(environment), path.as_str()).is_ok();
    let changes = changes(then, &view.state, wish, |path| may(Capability::Read, path));
    let mut changes = changes?;
    changes.retain(|change| SEEN_BY.iter().any(|capability| may(*capability, &change.path)));
    Ok(changes)
}

async fn tell(told: &Told, event: Event) -> Result<(), Refused> {
    let gone = |_| Refused::cancelled("the client that requested the restore disconnected");
    told.send(Ok(v1::RestoreInPlaceEvent { event: Some(event) })).await.map_err(gone)
}
