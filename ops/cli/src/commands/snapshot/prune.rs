//! `holdfast snapshot prune`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use proto_client::v1;
use serde_json::json;
use storage_backup::{Entry, Restorable, RetentionPolicy};

use super::{list, open_existing, restorable, store_failure};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    risk::{self, Risk},
    settings::Session,
};

/// The options of `snapshot prune`.
pub(super) struct Prune {
    pub(super) keep: u32,
    pub(super) older_than: Duration,
    pub(super) from: Option<String>,
    pub(super) dry_run: bool,
}

/// The location, its deleted snapshots, and the point to which the remaining ones can restore.
type PruneOutcome = (String, Vec<Entry>, Option<Restorable>);

pub(super) async fn run(session: &Session, prune: &Prune) -> Result<(), Failure> {
    let (location, deleted, restorable) = match &prune.from {
        Some(location) => prune_location(session, prune, location).await?,
        None => prune_on_node(session, prune).await?,
    };
    let bytes: u64 = deleted.iter().map(|entry| entry.bytes).sum();
    let document =
        json!({ "place": location, "dry_run": prune.dry_run, "bytes": bytes, "snapshots": deleted, "restorable": restorable });
    session.out.show(&document, |out| {
        list::write_table(out, &deleted)?;
        let verb = if prune.dry_run { "would be deleted from" } else { "deleted from" };
        writeln!(out, "{} snapshots, {bytes} bytes {verb} {location}", deleted.len())?;
        restorable.iter().try_for_each(|restorable| writeln!(out, "{restorable}"))
    })
}

async fn prune_location(session: &Session, prune: &Prune, location: &str) -> Result<PruneOutcome, Failure> {
    let store = open_existing(location)?;
    let set = store.whole_set().await.map_err(store_failure)?;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64);
    let since_ms = now_ms.saturating_sub(prune.older_than.as_millis() as u64);
    let mut prunable = Vec::new();
    let mut remaining = set.clone();
    for cluster in restorable::clusters(&set) {
        let timeline = restorable::follow_timeline(&store, &set, cluster, None).await?.map_err(|why| {
            Failure::new(Exit::Integrity, format!("cannot prune {location}"), why)
                .hint("let the live cluster prune it: leave out --from")
        })?;
        // Snapshots of a later epoch than the live one must not count as the ones to keep.
        let live = timeline.entries.last().map_or(0, |entry| entry.epoch);
        let mut candidates = set.for_cluster(cluster).filtered(|entry| entry.epoch <= live);
        prunable.extend(
            store
                .prunable(&mut candidates, RetentionPolicy { fulls: prune.keep as usize, since_ms })
                .await
                .map_err(store_failure)?,
        );
        remaining.faults.extend(candidates.faults);
    }
    let restorable = restorable::evaluate(&store, &remaining.filtered(|entry| !prunable.contains(entry)), None).await?;
    let snapshots: Vec<Entry> = prunable.iter().filter(|entry| !entry.is_continuous).cloned().collect();
    if !prune.dry_run && !snapshots.is_empty() {
        risk::confirm(session, &Risk::Loss(format!("Delete {} snapshots from {}?", snapshots.len(), store.location())))?;
        for entry in &prunable {
            store.remove(entry).await.map_err(store_failure)?;
        }
    }
    Ok((store.location().to_owned(), snapshots, Some(restorable)))
}

async fn prune_on_node(session: &Session, prune: &Prune) -> Result<PruneOutcome, Failure> {
    let client = session.client_for_long_calls().await?;
    let older_than_ms = prune.older_than.as_millis() as u64;
    let mut request = v1::PruneSnapshotsRequest { keep: prune.keep, older_than_ms, dry_run: true };
    let mut response =
        client.snapshots().prune(request).await.context(|| "list the snapshots that would be deleted".to_owned())?;
    if !prune.dry_run && !response.entries.is_empty() {
        risk::confirm(session, &Risk::Loss(format!("Delete {} snapshots from {}?", response.entries.len(), response.place)))?;
        request.dry_run = false;
        response = client.snapshots().prune(request).await.context(|| "delete snapshots".to_owned())?;
    }
    Ok((response.place, list::parse_entries(&response.entries)?, response.restorable.map(restorable::from_proto)))
}
