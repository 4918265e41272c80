//! Writes the beginning of a timeline into a data directory: a snapshot, and the log that follows it.
//!
//! One new node gets a snapshot one term and one entry past the restored one, with the other new members as learners. Its log has
//! two entries. The first has the record `cluster.restored`, the new root token and an alert. The second makes all members
//! voters, so nodes that have only the snapshot cannot elect a leader that would drop the first. The restored node wins the
//! election because the others are empty, and initializes them by Raft's snapshot transfer. The first record is committed and
//! chained like any other, so every node's audit log starts with the cluster's origin. The epoch increases. Messages between
//! nodes carry it, and data from another epoch is rejected in both directions. New nodes cannot reuse the old cluster's node ids.

use super::Progress;
use super::fold::FoldedState;
use super::options::operator;
use crate::bootstrap;
use crate::config::Config;
use crate::data_dir::{LocalNode, open_wal};
use crate::engine::applied_state::{AppliedState, Record, values_in, values_of};
use crate::engine::snapshots;
use crate::engine::state_check::write_checked;
use crate::engine::values::ValueKey;
use crate::feature_level::snapshot_format;
use crate::platform::Platform;
use crate::restore_markers::{RECOVERING, RESTORING};
use node_domain::areas::AreaEvent;
use node_domain::areas::audit_streams::AuditStreamsEvent;
use node_domain::guard::{AlertKind, GuardEvent, Severity};
use node_domain::ids::{Accessor, PolicyName, PrincipalName, TokenHash};
use node_domain::migration::start_at_level;
use node_domain::policy::ROOT;
use node_domain::recovery::{BOOTSTRAP_EPOCH, Fork, RecoveryEvent};
use node_domain::token::{Login, Token, TokenLimits};
use node_domain::{Batch, Decision, Event, State, limits};
use proto_record::codec::{self, Kind};
use std::collections::{BTreeSet, HashSet};
use std::io;
use std::path::{Path, PathBuf};
use storage::{Contents, Disk, SnapshotHeader, SnapshotReader, SnapshotWriter};
use storage_crypto::entropy::random;

/// The staging directory for a recovery's new snapshot.
const NEXT_SNAPSHOTS: &str = "snapshots.next";
/// The name prefix of the directory that keeps the files that a recovery replaced.
pub(super) const OLD_DATA_PREFIX: &str = "before-epoch-";
/// What a recovery replaces, in this order.
const REPLACED_DIRS: [&str; 2] = ["snapshots", "wal"];
/// What a promoted standby also sets aside, if it has records that the new epoch lacks.
pub(super) const JOURNAL_DIRS: [&str; 2] = ["journal", "index"];
/// Parts of a data directory that a node that never ran does not have.
pub(super) const DATA_DIRS: [&str; 5] = ["wal", "journal", "snapshots", "state", "index"];
/// Values between two progress reports.
const PROGRESS_VALUES: u64 = 4096;

/// The inputs for writing the start of a timeline.
pub(super) struct TimelineStart<'a> {
    pub(super) config: &'a Config,
    pub(super) platform: &'a Platform,
    pub(super) local: &'a LocalNode,
    /// The Raft log position of its snapshot.
    pub(super) position: Vec<u8>,
    /// The epoch that it starts.
    pub(super) epoch: u32,
    /// Its first record.
    pub(super) event: RecoveryEvent,
    /// The hash of the new root token, if one is created.
    pub(super) root_token: Option<TokenHash>,
    pub(super) fork: Fork,
    /// The record of a promotion, if it is one; then revocations and reserved version numbers from after the fork.
    pub(super) carried_over: Vec<Event>,
}

/// Builds the fork at `applied`. A live fork supersedes its ancestors and the `others`.
pub(super) fn fork_at(applied: &AppliedState, is_test_copy: bool, others: impl IntoIterator<Item = u32>) -> Fork {
    let recovery = applied.state.recovery();
    let mut epochs: BTreeSet<u32> = others.into_iter().chain([BOOTSTRAP_EPOCH, applied.state.epoch()]).collect();
    epochs.extend(recovery.timelines().iter().map(|timeline| timeline.epoch));
    epochs.extend(recovery.fork().into_iter().flat_map(|fork| &fork.supersedes));
    let surplus = epochs.len().saturating_sub(limits::TIMELINES_MAX);
    let supersedes = if is_test_copy { Vec::new() } else { epochs.into_iter().skip(surplus).collect() };
    Fork { revision: applied.state.revision(), chain: applied.chain, is_test_copy, supersedes }
}

/// Checks that a restore may write here: no node has run in the directory, or an earlier restore was interrupted.
pub(super) fn check_empty(disk: &dyn Disk, data: &Path) -> io::Result<()> {
    if data.join(bootstrap::FILE).exists() {
        return Err(io::Error::other(format!(
            "{} would initialize a new cluster: use a node that was added to a kit (holdfastd kit --add)",
            data.join(bootstrap::FILE).display()
        )));
    }
    if disk.exists(&data.join(RESTORING))? {
        return Ok(());
    }
    for part in DATA_DIRS {
        if data.join(part).exists() {
            return Err(io::Error::other(format!(
                "{} exists: a restore needs an empty data directory; move this one aside",
                data.join(part).display()
            )));
        }
    }
    Ok(())
}

/// Keeps the node from starting until [`begin`] has ended.
pub(super) fn mark_restoring(disk: &dyn Disk, data: &Path) -> io::Result<()> {
    storage::disk::replace(disk, &data.join(RESTORING), b"a restore writes here\n")
}

/// Writes the snapshot and the log, then removes the marker that blocks the node's start. Returns the number of missing values.
pub(super) fn begin(start: &TimelineStart<'_>, folded: FoldedState, progress: Progress<'_>) -> io::Result<u64> {
    let data = &start.config.node.data;
    let disk = &*start.platform.disk;
    for part in DATA_DIRS {
        remove(&data.join(part))?;
    }
    let (first, missing) = write_first_snapshot(start, &data.join("snapshots"), folded, progress)?;
    write_log(start, first)?;
    remove_marker(disk, data, RESTORING)?;
    Ok(missing)
}

/// Like [`begin`], over an existing node's data: its snapshots, its log and `more` move to a `before-epoch-N` directory. They
/// move only once the new snapshot is complete, and [`undo`] moves them back after an interruption.
pub(super) fn begin_in_place(
    start: &TimelineStart<'_>,
    folded: FoldedState,
    more: &[&str],
    progress: Progress<'_>,
) -> io::Result<()> {
    let data = &start.config.node.data;
    let disk = &*start.platform.disk;
    let next = prepare(disk, data, start.epoch)?;
    let (first, _) = write_first_snapshot(start, &next, folded, progress)?;
    swap(disk, data, start.epoch, more, || write_log(start, first))
}

/// Marks the data directory as unfinished, and returns an empty directory for the snapshot of the new epoch.
pub(super) fn prepare(disk: &dyn Disk, data: &Path, epoch: u32) -> io::Result<PathBuf> {
    storage::disk::replace(disk, &data.join(RECOVERING), format!("{OLD_DATA_PREFIX}{epoch}").as_bytes())?;
    let next = data.join(NEXT_SNAPSHOTS);
    remove(&next)?;
    disk.create_dir_all(&next).map(|()| next)
}

/// Sets the snapshots, the log and `more` aside, puts the prepared snapshot and a new log in their place, and removes the mark.
pub(super) fn swap(
    disk: &dyn Disk,
    data: &Path,
    epoch: u32,
    more: &[&str],
    write_log: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let old_dir = data.join(format!("{OLD_DATA_PREFIX}{epoch}"));
    disk.create_dir_all(&old_dir)?;
    for part in REPLACED_DIRS.iter().chain(more).filter(|part| data.join(part).exists()) {
        disk.rename(&data.join(part), &old_dir.join(part))?;
    }
    disk.sync_dir(&old_dir)?;
    crate::fault::point("recovery: moved aside");
    disk.rename(&data.join(NEXT_SNAPSHOTS), &data.join("snapshots"))?;
    disk.sync_dir(data)?;
    remove(&data.join("state"))?;
    write_log()?;
    remove_marker(disk, data, RECOVERING)
}

/// Whether a recovery was interrupted in this directory.
pub(super) fn is_interrupted(data: &Path) -> bool {
    data.join(RECOVERING).exists()
}

/// Rolls back an interrupted recovery, so that it can be run again.
pub(super) fn undo(disk: &dyn Disk, data: &Path) -> io::Result<()> {
    let marker = data.join(RECOVERING);
    if !marker.exists() {
        return Ok(());
    }
    let old_dir = std::fs::read_to_string(&marker)?;
    if !old_dir.starts_with(OLD_DATA_PREFIX) || old_dir.contains('/') {
        return Err(io::Error::other(format!(
            "{} does not record where the old files were moved: look for {OLD_DATA_PREFIX}*",
            marker.display()
        )));
    }
    let old_dir = data.join(old_dir);
    for part in REPLACED_DIRS.iter().chain(&JOURNAL_DIRS).filter(|part| old_dir.join(part).exists()) {
        remove(&data.join(part))?;
        disk.rename(&old_dir.join(part), &data.join(part))?;
    }
    remove(&data.join(NEXT_SNAPSHOTS))?;
    remove(&data.join("state"))?;
    if old_dir.exists() {
        remove(&old_dir)?;
    }
    remove_marker(disk, data, RECOVERING)
}

pub(super) fn remove_marker(disk: &dyn Disk, data: &Path, marker: &str) -> io::Result<()> {
    disk.remove(&data.join(marker))?;
    disk.sync_dir(data)
}

fn remove(directory: &Path) -> io::Result<()> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn write_log(start: &TimelineStart<'_>, first: Vec<u8>) -> io::Result<()> {
    let (wal, _) = open_wal(start.config, start.platform, start.local).map_err(io::Error::other)?;
    let begun = raft::timeline::begin(&wal, &start.position, first.into());
    wal.close();
    begun
}

/// Writes the new timeline's snapshot. Returns the encoded batch that follows it, and the number of missing values.
fn write_first_snapshot(
    start: &TimelineStart<'_>,
    directory: &Path,
    mut folded: FoldedState,
    progress: Progress<'_>,
) -> io::Result<(Vec<u8>, u64)> {
    let state = &folded.applied.state.in_epoch(start.epoch);
    let platform = start.platform;
    platform.disk.create_dir_all(directory)?;
    let path = snapshots::path_at(directory, state.revision().0);
    let header = header(start, state, &folded.applied);
    let key = start.local.barrier.snapshot_key(header.key_version);
    let key =
        key.ok_or_else(|| io::Error::other(format!("version {} of the root key is not in the seal file", header.key_version)))?;
    let writer = SnapshotWriter::create(platform.disk.clone(), &path, &header, &key, platform.entropy.clone());
    let mut writer = writer.map_err(io::Error::other)?;
    let missing = write_checked(&mut writer, state, folded.applied.chain, |writer| write_values(writer, &mut folded, progress))?;
    writer.finish(&start.local.barrier.signer()).map_err(io::Error::other)?;
    let batch = first_batch(start, state, &missing, folded.is_mismatch_accepted)?;
    Ok((codec::encode(Kind::Batch, &batch), missing.len() as u64))
}

/// Writes the state's values, and returns the missing ones. A full snapshot lacks those destroyed while it was written.
fn write_values(writer: &mut SnapshotWriter, folded: &mut FoldedState, progress: Progress<'_>) -> io::Result<HashSet<ValueKey>> {
    let value_count = folded.value_count;
    let FoldedState { applied, spilled, full, .. } = folded;
    let state = &applied.state;
    // Only if later records were applied can the full snapshot contain values that the state no longer has.
    let has_advanced = full.as_ref().is_none_or(|(full, _)| applied.point() != full.header().at);
    let wanted: Option<HashSet<ValueKey>> = (!spilled.is_empty() || has_advanced).then(|| values_in(state).collect());
    let is_wanted = |key: &ValueKey| wanted.as_ref().is_none_or(|wanted| wanted.contains(key));
    let mut written = 0;
    let mut push = |record: &[u8]| {
        written += 1;
        if written % PROGRESS_VALUES == 0 {
            progress("writing", written, value_count);
        }
        writer.push(record).map_err(io::Error::other)
    };
    match &full {
        Some((full, _)) if wanted.is_none() => copy_values(full, &mut push)?,
        Some((full, _)) => AppliedState::read_values(full, |environment, key, payload| {
            if spilled.contains(key) || !is_wanted(&key) {
                return Ok(());
            }
            push(&Record::Value(environment, key, payload).encode())
        })?,
        None => {}
    }
    spilled.for_each(
        |environment, key, payload| {
            if is_wanted(&key) { push(&Record::Value(environment.clone(), key, payload).encode()) } else { Ok(()) }
        },
    )?;
    let mut missing = HashSet::new();
    if written < value_count {
        missing = values_in(state).filter(|key| !spilled.contains(*key)).collect();
        if let Some((full, _)) = &full {
            AppliedState::read_values(full, |_, key, _| {
                missing.remove(&key);
                Ok(())
            })?;
        }
    }
    if written + missing.len() as u64 != value_count {
        return Err(io::Error::other(format!("the state has {value_count} values, the snapshots hold {written} of them")));
    }
    Ok(missing)
}

/// Passes on every value of a snapshot, authenticated but not decoded.
fn copy_values(snapshot: &SnapshotReader, mut push: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
    snapshot.records().try_for_each(|record| {
        let record = record.map_err(io::Error::other)?;
        if Record::is_value(&record) { push(&record) } else { Ok(()) }
    })
}

/// Returns events that record the missing values as destroyed, as the old cluster's journal did.
fn destroy_events<'a>(state: &'a State, missing: &'a HashSet<ValueKey>) -> impl Iterator<Item = Event> + 'a {
    let secrets = state.environments().flat_map(|env| env.secrets.values().map(|secret| (&env.metadata.name, secret)));
    secrets.filter(|_| !missing.is_empty()).filter_map(|(environment, secret)| {
        let versions: Vec<u64> = values_of(secret).filter(|key| missing.contains(key)).map(|(_, version)| version).collect();
        (!versions.is_empty()).then(|| Event::SecretVersionsDestroyed {
            environment: environment.clone(),
            path: secret.path.clone(),
            secret: secret.id,
            versions,
        })
    })
}

/// Returns the `values` that `events` do not already destroy, since a version cannot be destroyed twice.
fn not_destroyed_by(events: &[Event], values: &HashSet<ValueKey>) -> HashSet<ValueKey> {
    let mut values = values.clone();
    for event in events {
        if let Event::SecretVersionsDestroyed { secret, versions, .. } = event {
            values.retain(|(id, version)| id != secret || !versions.contains(version));
        }
    }
    values
}

fn header(start: &TimelineStart<'_>, state: &State, applied: &AppliedState) -> SnapshotHeader {
    SnapshotHeader {
        format: snapshot_format(state),
        cluster: *state.cluster(),
        epoch: state.epoch(),
        created_ms: start.platform.clock.now().as_ms(),
        key_version: state.keys().root(),
        contents: Contents::Full,
        at: applied.point(),
        secrets: state.secret_count(),
        position: start.position.clone(),
    }
}

/// Builds the first batch: the first record, root token, role, carried-over events, destruction of `missing` values, and an
/// alert. A test copy loses its sinks and streams.
fn first_batch(
    start: &TimelineStart<'_>,
    state: &State,
    missing: &HashSet<ValueKey>,
    is_mismatch_accepted: bool,
) -> io::Result<Batch> {
    let stamp = start.platform.clock.now().as_stamp().max(node_domain::ids::Stamp(state.stamp().0 + 1));
    let system_actor =
        || PrincipalName::parse(node_domain::decide::SYSTEM_PRINCIPAL).map_err(|error| io::Error::other(error.to_string()));
    let mut events = vec![Event::Recovery(start.event.clone())];
    if let Some(hash) = start.root_token {
        events.push(Event::TokenCreated { token: Box::new(root_token(hash, stamp, system_actor()?)?) });
    }
    let is_promotion = matches!(start.carried_over.first(), Some(Event::Recovery(RecoveryEvent::StandbyPromoted(_))));
    let level = crate::migration::first_level(start.platform.build.level, is_promotion);
    events.extend(start_at_level(state, level));
    events.push(Event::Recovery(RecoveryEvent::Forked(Box::new(start.fork.clone()))));
    events.extend(start.carried_over.iter().cloned());
    events.extend(destroy_events(state, &not_destroyed_by(&start.carried_over, missing)));
    let sinks = state.guard().outbox.sinks().filter(|_| start.fork.is_test_copy);
    events.extend(sinks.map(|sink| Event::Guard(GuardEvent::SinkDeleted { name: sink.name.clone() })));
    let streams = state.areas().audit_streams.all().filter(|_| start.fork.is_test_copy);
    events.extend(streams.map(|stream| Event::Area(AreaEvent::AuditStreams(AuditStreamsEvent::deleted(&stream.name)))));
    let at = state.revision().0;
    let epoch = state.epoch();
    let (text, component) = match &start.event {
        _ if is_promotion => {
            (format!("the standbys were promoted by force at record {at}: a new epoch, {epoch}, begins"), "promote")
        }
        RecoveryEvent::Recovered(recovered) => {
            let node = recovered.node;
            (format!("node {node} was recovered alone at record {at} after quorum loss: a new epoch, {epoch}, begins"), "recover")
        }
        _ => (format!("the cluster was restored at record {at}: a new epoch, {epoch}, begins"), "restore"),
    };
    let subject = format!("epoch {}", state.epoch());
    events.extend(node_domain::decide::alert(state, AlertKind::Recovery, Severity::Critical, &subject, text));
    if is_mismatch_accepted {
        let text = format!("{} loaded the state at record {at} although it did not match its checksum", operator());
        events.extend(node_domain::decide::alert(state, AlertKind::Damage, Severity::Critical, "accepted state mismatch", text));
    }
    let decision = Decision {
        stamp,
        actor: Some(system_actor()?),
        accessor: None,
        policies: state.policies_changed(),
        request: random(&*start.platform.entropy),
        fingerprint: 0,
        source: proto_record::source::Source::new(start.config.node.id, component).to_string(),
        events,
    };
    // A decision that fails to apply would stop every node of the new cluster.
    state.clone().apply(&decision).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(Batch { based_on: state.revision(), decisions: vec![decision] })
}

fn root_token(hash: TokenHash, created: node_domain::ids::Stamp, created_by: PrincipalName) -> io::Result<Token> {
    let bad = |error: node_domain::ids::BadName| io::Error::other(error.to_string());
    Ok(Token {
        accessor: Accessor::from_hash(&hash),
        hash,
        principal: PrincipalName::parse("root").map_err(bad)?,
        policies: vec![PolicyName::parse(ROOT).map_err(bad)?],
        roles: Vec::new(),
        created,
        created_by,
        login: Login::Founding,
        mfa: false,
        expires: None,
        terms: TokenLimits::default(),
    })
}
