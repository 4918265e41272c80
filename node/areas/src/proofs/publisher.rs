//! The leader publishes the newest checkpoint to each destination, at least once. A checkpoint commits to all earlier ones, so those
//! that an outage skipped are not sent later.

use super::checkpoints::{Checkpoints, signed_note};
use node_core::backups::BackupLocation;
use node_core::config::CheckpointsConfig;
use node_domain::areas::proofs::{Destination, ProofsSystemCommand};
use node_services::outgoing::{Outgoing, error_chain};
use proto_proof::Checkpoint;
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;

const POLL: Backoff = Backoff::from_millis(500, 30_000);
const TIMEOUT: Duration = Duration::from_secs(20);
const LATEST: &str = "latest.checkpoint";

/// The destinations that the settings name.
pub(super) fn destinations(config: &CheckpointsConfig) -> Vec<Destination> {
    let named = [(Destination::Store, &config.to), (Destination::Webhook, &config.webhook)];
    named.into_iter().filter(|(_, setting)| setting.is_some()).map(|(destination, _)| destination).collect()
}

pub(super) async fn publish_checkpoints(checkpoints: Arc<Checkpoints>) {
    let tasks =
        destinations(&checkpoints.context.checkpoints).into_iter().map(|destination| publish_to(&checkpoints, destination));
    futures::future::join_all(tasks).await;
}

async fn publish_to(checkpoints: &Checkpoints, destination: Destination) {
    let context = &checkpoints.context;
    let mut backoff = POLL;
    let location = BackupLocation::new(context.checkpoints.to.clone());
    loop {
        tokio::time::sleep(backoff.next_delay()).await;
        let Some((round, note)) = unpublished(checkpoints, destination) else {
            checkpoints.record_result(destination.word(), Ok(()));
            backoff = POLL;
            continue;
        };
        let send = async {
            match destination {
                Destination::Store => store(&location, &note).await,
                Destination::Webhook => post(&context.services.outgoing, &context.checkpoints, &note).await,
            }
        };
        let mut sent = tokio::time::timeout(TIMEOUT, send).await.unwrap_or_else(|_| Err(format!("no answer within {TIMEOUT:?}")));
        let result = if sent.is_ok() { "ok" } else { "failed" };
        metrics::counter!("holdfast_checkpoint_publications_total", "destination" => destination.word(), "result" => result)
            .increment(1);
        if sent.is_ok() {
            sent = checkpoints
                .submit(ProofsSystemCommand::Publish { round, destination })
                .await
                .map_err(|refused| refused.to_string());
        }
        if sent.is_ok() {
            backoff = POLL;
        }
        checkpoints.record_result(destination.word(), sent);
    }
}

fn unpublished(checkpoints: &Checkpoints, destination: Destination) -> Option<(u64, Checkpoint)> {
    checkpoints.context.services.check_live().ok()?;
    let view = checkpoints.context.services.view();
    let state = &view.state;
    let proofs = &view.state.areas().proofs;
    // A checkpoint from before a restore may be older than what the destination has.
    let latest = proofs.latest().filter(|latest| latest.epoch == state.epoch() && !proofs.is_published(latest, destination))?;
    checkpoints.context.replica.is_leader().then(|| (latest.round, signed_note(state, latest)))
}

async fn store(location: &BackupLocation, note: &Checkpoint) -> Result<(), String> {
    let store = location.store().await.map_err(|error| error.to_string())?;
    let origin = note.head.origin;
    for name in [&format!("e{}-r{}/{:020}.checkpoint", origin.epoch, origin.first, note.head.last()), LATEST] {
        store.write_unless_stored(name, note.to_string().into_bytes()).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Posts the checkpoint to the webhook. The body is signed, so the receiver needs no shared secret. Errors omit the URL, which
/// may contain a secret.
async fn post(outgoing: &Outgoing, config: &CheckpointsConfig, note: &Checkpoint) -> Result<(), String> {
    let request = outgoing.client(|builder| builder)?.post(config.webhook.as_deref().unwrap_or_default());
    let sent = request.header("content-type", "text/plain; charset=utf-8").body(note.to_string()).send().await;
    let status = sent.map_err(|error| error_chain(&error.without_url()))?.status();
    if status.is_success() { Ok(()) } else { Err(format!("the webhook answered {status}")) }
}
