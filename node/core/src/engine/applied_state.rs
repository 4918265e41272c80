//! A state with its journal chain hash: reads it from a snapshot file, and advances it by decisions.
//!
//! A full snapshot's records are the chain, state chunks and encrypted values. An incremental one has the committed batches.

use crate::engine::state_check::{MismatchPolicy, StateMismatch};
use crate::engine::values::ValueKey;
use bytes::Bytes;
use node_domain::ids::{EnvironmentName, Revision};
use node_domain::sealed::Payload;
use node_domain::secret::{Secret, VersionState};
use node_domain::state::{LoadStateError, StateLoader, StateRow};
use node_domain::{Decision, State};
use proto_record::chain::{self, Link};
use proto_record::codec::{self, Kind};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread::ScopedJoinHandle;
use storage::{SnapshotError, SnapshotReader, StatePoint, workers};

/// Records pass between threads in chunks of this size, with at most `CHUNKS_AHEAD` queued.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_AHEAD: usize = 8;

/// A state and the chain hash at its revision.
pub struct AppliedState {
    pub state: State,
    pub chain: Link,
}

/// One record of a snapshot file: the chain hash, a state row (`Piece`), or an encrypted value.
#[derive(Serialize, Deserialize)]
pub enum Record {
    Chain(Link),
    Piece(StateRow),
    Value(EnvironmentName, ValueKey, Payload),
}

impl Record {
    pub fn encode(&self) -> Vec<u8> {
        codec::encode(Kind::StateRow, self)
    }

    /// Whether these bytes are a [`Record::Value`]: the number of the variant follows the codec's kind and version.
    pub(crate) fn is_value(encoded: &[u8]) -> bool {
        matches!(encoded, [_, _, 2, ..])
    }
}

impl AppliedState {
    /// Returns the applied state of a cluster that has no records yet.
    pub fn genesis(state: State) -> AppliedState {
        let chain = chain::genesis(state.cluster());
        AppliedState { state, chain }
    }

    /// Returns the revision, time, chain hash and digest that identify this state.
    pub fn point(&self) -> StatePoint {
        point(&self.state, &self.chain)
    }

    /// Whether the records that were applied to this state are exactly those that lead to `point`. The digests may still differ:
    /// the chain hash covers the records, and the digest covers what one node made of them.
    pub(crate) fn has_records_of(&self, point: &StatePoint) -> bool {
        StatePoint { digest: point.digest, ..self.point() } == *point
    }

    /// Reads a snapshot: builds the state from its rows, and passes values to `on_value`. On success, the whole file is verified
    /// and the state matches its header. Its rows match its digest too, unless `policy` accepts a mismatch.
    pub fn read(
        reader: &SnapshotReader,
        path: &Path,
        policy: MismatchPolicy,
        on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<AppliedState> {
        AppliedState::read_records(reader, path, policy, |_| true, on_value)
    }

    /// As [`read`](AppliedState::read), but values are only authenticated and not decoded.
    pub(crate) fn read_state(reader: &SnapshotReader, path: &Path, policy: MismatchPolicy) -> io::Result<AppliedState> {
        AppliedState::read_records(reader, path, policy, |encoded| !Record::is_value(encoded), |_, _, _| Ok(()))
    }

    fn read_records(
        reader: &SnapshotReader,
        path: &Path,
        policy: MismatchPolicy,
        is_wanted: fn(&[u8]) -> bool,
        mut on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<AppliedState> {
        let damaged = |why: String| io::Error::other(format!("snapshot {}: {why}", path.display()));
        let mismatch = || io::Error::other(StateMismatch { revision: reader.header().at.revision });
        let mut chain = None;
        let state = std::thread::scope(|scope| -> io::Result<Option<Result<State, LoadStateError>>> {
            let mut loader: Option<StateLoader> = None;
            let mut builder: Option<ScopedJoinHandle<'_, Result<State, LoadStateError>>> = None;
            each_record(reader, is_wanted, |record| {
                match record {
                    Record::Chain(link) => chain = Some(link),
                    Record::Piece(_) if builder.is_some() => {
                        return Err(damaged("a part of the state follows the values".into()));
                    }
                    Record::Piece(row) => match &mut loader {
                        None => loader = Some(StateLoader::start(row).map_err(|error| damaged(error.to_string()))?),
                        Some(loader) => match loader.load_row(row) {
                            Err(LoadStateError::DuplicateToken) if policy == MismatchPolicy::Accept => {}
                            Err(LoadStateError::DuplicateToken) => return Err(mismatch()),
                            loaded => loaded.map_err(|error| damaged(error.to_string()))?,
                        },
                    },
                    Record::Value(environment, key, payload) => {
                        // The state is complete: its maps and its digest are computed while the values are read.
                        if let Some(complete) = loader.take_if(|_| !workers::are_simulated()) {
                            let thread = std::thread::Builder::new().name("snapshot".into());
                            builder = Some(thread.spawn_scoped(scope, move || build_state(complete, policy))?);
                        }
                        on_value(environment, key, payload)?;
                    }
                }
                Ok(())
            })?;
            let built = builder.map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            Ok(built.or_else(|| loader.map(|loader| build_state(loader, policy))))
        })?;
        let (Some(state), Some(chain)) = (state, chain) else {
            return Err(damaged("the snapshot contains no state".into()));
        };
        let state = state.map_err(|_| mismatch())?;
        let applied = AppliedState { state, chain };
        let header = reader.header();
        if (applied.point(), applied.state.epoch()) != (header.at, header.epoch) {
            return Err(damaged("the snapshot's contents do not match its header".into()));
        }
        Ok(applied)
    }

    /// Reads only the values of a snapshot, for a caller that already has its state.
    pub(crate) fn read_values(
        reader: &SnapshotReader,
        mut on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<()> {
        each_record(reader, Record::is_value, |record| match record {
            Record::Value(environment, key, payload) => on_value(environment, key, payload),
            _ => Ok(()),
        })
    }

    /// Applies one decision and extends the chain.
    pub(crate) fn apply(&mut self, decision: &Decision) -> io::Result<()> {
        let before = self.state.revision().0;
        self.state.apply(decision).map_err(|error| io::Error::other(error.to_string()))?;
        self.chain = chain_decision(decision, before, self.chain, &self.state);
        Ok(())
    }
}

fn build_state(loader: StateLoader, policy: MismatchPolicy) -> Result<State, LoadStateError> {
    let state = loader.finish();
    if policy == MismatchPolicy::Refuse {
        state.check_digest()?;
    }
    Ok(state)
}

/// Visits the wanted records of a snapshot in order. A separate thread decrypts and decodes ahead.
fn each_record(
    reader: &SnapshotReader,
    is_wanted: fn(&[u8]) -> bool,
    mut visit: impl FnMut(Record) -> io::Result<()>,
) -> io::Result<()> {
    let records = move || reader.records().filter(move |record| record.as_deref().map_or(true, is_wanted));
    let decode = |record: Result<Bytes, SnapshotError>| -> io::Result<(usize, Record)> {
        let record = record.map_err(io::Error::other)?;
        Ok((record.len(), codec::decode(Kind::StateRow, &record)?))
    };
    if workers::are_simulated() {
        return records().try_for_each(|record| visit(decode(record)?.1));
    }
    std::thread::scope(|scope| {
        let (sender, receiver) = sync_channel(CHUNKS_AHEAD);
        let producer = move || {
            let mut chunk = Vec::new();
            let mut bytes = 0;
            for record in records() {
                let record = decode(record);
                // An error flushes the chunk and ends the stream.
                bytes += record.as_ref().map_or(CHUNK_BYTES, |(len, _)| *len);
                let is_last = record.is_err();
                chunk.push(record.map(|(_, record)| record));
                if bytes >= CHUNK_BYTES {
                    // Sending fails if the consumer has stopped.
                    if sender.send(std::mem::take(&mut chunk)).is_err() || is_last {
                        return;
                    }
                    bytes = 0;
                }
            }
            drop(sender.send(chunk));
        };
        std::thread::Builder::new().name("snapshot".into()).spawn_scoped(scope, producer)?;
        receiver.into_iter().flatten().try_for_each(|record| visit(record?))
    })
}

/// Returns the revision, time, chain hash and digest that identify a state.
pub fn point(state: &State, chain: &Link) -> StatePoint {
    StatePoint { revision: state.revision().0, stamp_us: state.stamp().0, chain: *chain, digest: state.digest() }
}

/// The chain after a decision whose records follow record `before`; `state` is one of the same timeline.
pub(crate) fn chain_decision(decision: &Decision, before: u64, chain: Link, state: &State) -> Link {
    let seqs = before + 1..;
    seqs.zip(0..decision.events.len())
        .fold(chain, |chain, (seq, at)| chain::next(&chain, &decision.leaf(at, Revision(seq), state.cluster(), state.epoch())))
}

/// Returns the keys of all values in a state.
pub(crate) fn values_in(state: &State) -> impl Iterator<Item = ValueKey> + '_ {
    state.environments().flat_map(|env| env.secrets.values()).flat_map(|secret| values_of(secret))
}

/// Returns the value keys of a secret's versions that are not destroyed.
pub(crate) fn values_of(secret: &Secret) -> impl Iterator<Item = ValueKey> + '_ {
    let with_value = secret.versions.iter().filter(|version| version.state != VersionState::Destroyed);
    with_value.map(|version| (secret.id, version.number))
}
