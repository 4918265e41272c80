//! `holdfast snapshot prune`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use proto_client::v1;
use serde_json::json;
use storage_backup::{Entry, Keep, Restorable};

use super::{existing, list, refused, restorable};
use crate::{
    commands::confirm,
    exit::{Doing, Exit, Failure},
    settings::Session,
};

/// What is to go.
pub(super) struct Prune {
    pub(super) keep: u32,
    pub(super) older_than: Duration,
    pub(super) from: Option<String>,
    pub(super) dry_run: bool,
}

/// The location, its deleted snapshots, and what the rest restores.
type Pruned = (String, Vec<Entry>, Option<Restorable>);

pub(super) async fn run(session: &Session, prune: &Prune) -> Result<(), Failure> {
    let (place, gone, restorable) = match &prune.from {
        Some(place) => here(session, prune, place).await?,
        None => there(session, prune).await?,
    };
    let bytes: u64 = gone.iter().map(|entry| entry.bytes).sum();
    let document =
        json!({ "place": place, "dry_run": prune.dry_run, "bytes": bytes, "snapshots": gone, "restorable": restorable });
    session.out.show(&document, |out| {
        list::rows(out, &gone)?;
        let word = if prune.dry_run { "would be deleted from" } else { "deleted from" };
        writeln!(out, "{} snapshots, {bytes} bytes {word} {place}", gone.len())?;
        restorable.iter().try_for_each(|restorable| writeln!(out, "{restorable}"))
    })
}

async fn here(session: &Session, prune: &Prune, place: &str) -> Result<Pruned, Failure> {
    let store = existing(place)?;
    let set = store.whole_set().await.map_err(refused)?;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64);
    let since_ms = now_ms.saturating_sub(prune.older_than.as_millis() as u64);
    let (mut doomed, mut left) = (Vec::new(), set.clone());
    for cluster in restorable::clusters(&set) {
        let followed = restorable::followed(&store, &set, cluster, None).await?.map_err(|why| {
            Failure::new(Exit::Integrity, format!("cannot prune {place}"), why)
                .next("let the live cluster prune it: leave out --from")
        })?;
        // Snapshots of a later epoch than the live one must not count as the ones to keep.
        let live = followed.entries.last().map_or(0, |entry| entry.epoch);
        let mut own = set.of_cluster(cluster).filtered(|entry| entry.epoch <= live);
        doomed.extend(store.prunable(&mut own, Keep { fulls: prune.keep as usize, since_ms }).await.map_err(refused)?);
        left.faults.extend(own.faults);
    }
    let restorable = restorable::of_set(&store, &left.filtered(|entry| !doomed.contains(entry)), None).await?;
    let snapshots: Vec<Entry> = doomed.iter().filter(|entry| !entry.is_continuous).cloned().collect();
    if !prune.dry_run && !snapshots.is_empty() {
        confirm(session, &format!("Delete {} snapshots from {}?", snapshots.len(), store.place()))?;
        for entry in &doomed {
            store.remove(entry).await.map_err(refused)?;
        }
    }
    Ok((store.place().to_owned(), snapshots, Some(restorable)))
}

async fn there(session: &Session, prune: &Prune) -> Result<Pruned, Failure> {
    let client = session.client_for_long_calls().await?;
    let older_than_ms = prune.older_than.as_millis() as u64;
    let mut request = v1::PruneSnapshotsRequest { keep: prune.keep, older_than_ms, dry_run: true };
    let mut answer = client.snapshots().prune(request).await.doing(|| "list the snapshots that would be deleted".to_owned())?;
    if !prune.dry_run && !answer.entries.is_empty() {
        confirm(session, &format!("Delete {} snapshots from {}?", answer.entries.len(), answer.place))?;
        request.dry_run = false;
        answer = client.snapshots().prune(request).await.doing(|| "delete snapshots".to_owned())?;
    }
    Ok((answer.place, list::entries(&answer.entries)?, answer.restorable.map(restorable::from_message)))
}
