//! A state with the chain at it, as a snapshot file holds it, and how batches move it on.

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

/// Records go from one thread to another in bunches of so many bytes, and so many bunches may wait.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_AHEAD: usize = 8;

/// A state and the chain at its revision.
pub struct AppliedState {
    pub state: State,
    pub chain: Link,
}

/// One record of a snapshot file.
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
    /// A cluster that has no record yet.
    pub fn genesis(state: State) -> AppliedState {
        let chain = chain::genesis(state.cluster());
        AppliedState { state, chain }
    }

    /// What can be told of it from outside.
    pub fn point(&self) -> StatePoint {
        point(&self.state, &self.chain)
    }

    /// Reads a snapshot: pieces make the state, values go to `keep`. The whole file has verified when this returns, and the state is the
    /// one that its header names.
    pub fn read(
        reader: &SnapshotReader,
        path: &Path,
        on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<AppliedState> {
        AppliedState::read_records(reader, path, |_| true, on_value)
    }

    /// As [`read`](Standing::read), but values are only authenticated and not decoded.
    pub(crate) fn read_state(reader: &SnapshotReader, path: &Path) -> io::Result<AppliedState> {
        AppliedState::read_records(reader, path, |encoded| !Record::is_value(encoded), |_, _, _| Ok(()))
    }

    fn read_records(
        reader: &SnapshotReader,
        path: &Path,
        is_wanted: fn(&[u8]) -> bool,
        mut on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<AppliedState> {
        let damaged = |why: String| io::Error::other(format!("snapshot {}: {why}", path.display()));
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
                        Some(loader) => loader.load_row(row).map_err(|error| damaged(error.to_string()))?,
                    },
                    Record::Value(environment, key, payload) => {
                        // The state is complete: its maps and its digest are computed while the values are read.
                        if let Some(complete) = loader.take_if(|_| !workers::are_simulated()) {
                            let thread = std::thread::Builder::new().name("snapshot".into());
                            builder = Some(thread.spawn_scoped(scope, move || build_state(complete))?);
                        }
                        on_value(environment, key, payload)?;
                    }
                }
                Ok(())
            })?;
            let built = builder.map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            Ok(built.or_else(|| loader.map(build_state)))
        })?;
        let (Some(state), Some(chain)) = (state, chain) else {
            return Err(damaged("the snapshot contains no state".into()));
        };
        let state = state.map_err(|error| damaged(error.to_string()))?;
        let applied = AppliedState { state, chain };
        let header = reader.header();
        if (applied.point(), applied.state.epoch()) != (header.at, header.epoch) {
            return Err(damaged("the snapshot's contents do not match its header".into()));
        }
        Ok(applied)
    }

    /// Reads the values of a snapshot once more, whose state is at hand: no second one is built.
    pub(crate) fn read_values(
        reader: &SnapshotReader,
        mut on_value: impl FnMut(EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<()> {
        each_record(reader, Record::is_value, |record| match record {
            Record::Value(environment, key, payload) => on_value(environment, key, payload),
            _ => Ok(()),
        })
    }

    /// Folds one decision.
    pub(crate) fn apply(&mut self, decision: &Decision) -> io::Result<()> {
        let before = self.state.revision().0;
        self.state.apply(decision).map_err(|error| io::Error::other(error.to_string()))?;
        self.chain = chain_decision(decision, before, self.chain, &self.state);
        Ok(())
    }
}

fn build_state(loader: StateLoader) -> Result<State, LoadStateError> {
    let state = loader.finish();
    state.check_digest()?;
    Ok(state)
}

/// The wanted records of a snapshot, in order. They are opened and decoded on a thread of their own, while this one does something with those
/// before.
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
            let (mut chunk, mut bytes) = (Vec::new(), 0);
            for record in records() {
                let record = decode(record);
                // What is wrong ends it.
                bytes += record.as_ref().map_or(CHUNK_BYTES, |(len, _)| *len);
                let is_last = record.is_err();
                chunk.push(record.map(|(_, record)| record));
                if bytes >= CHUNK_BYTES {
                    // Whoever has had enough hears no more.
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

/// What can be told of a state from outside.
pub fn point(state: &State, chain: &Link) -> StatePoint {
    StatePoint { revision: state.revision().0, stamp_us: state.stamp().0, chain: *chain, digest: state.digest() }
}

/// The chain after a decision whose records follow record `before`; `state` is one of the same timeline.
pub(crate) fn chain_decision(decision: &Decision, before: u64, chain: Link, state: &State) -> Link {
    let seqs = before + 1..;
    seqs.zip(0..decision.events.len())
        .fold(chain, |chain, (seq, at)| chain::next(&chain, &decision.leaf(at, Revision(seq), state.cluster(), state.epoch())))
}

/// All values of a state.
pub(crate) fn values_in(state: &State) -> impl Iterator<Item = ValueKey> + '_ {
    state.environments().flat_map(|env| env.secrets.values()).flat_map(|secret| values_of(secret))
}

/// Versions that have a value.
pub(crate) fn values_of(secret: &Secret) -> impl Iterator<Item = ValueKey> + '_ {
    let with_value = secret.versions.iter().filter(|version| version.state != VersionState::Destroyed);
    with_value.map(|version| (secret.id, version.number))
}
