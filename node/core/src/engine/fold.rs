//! Applies committed batches on each node: folds them into the state, appends their leaves to the journal, and publishes the
//! view.

use crate::engine::applied_state::AppliedState;
use crate::engine::digests::Digests;
use crate::engine::materializer::{Materializer, ValueChanges};
use crate::engine::payload_buffer::share_one_buffer;
use crate::engine::snapshots::{GrowthTrigger, IdleTrigger, Snapshots};
use crate::engine::subscription::Activity;
use crate::engine::values::{ValueKey, Values};
use crate::engine::{Barrier, PublishedView, View};
use crate::fault;
use crate::feature_level::check_level;
use bytes::Bytes;
use node_domain::ids::{EnvironmentName, Revision, SecretId, Stamp};
use node_domain::keys::KeysEvent;
use node_domain::members::Build;
use node_domain::sealed::Payload;
use node_domain::{Batch, Event, State};
use parking_lot::Mutex;
use proto_record::chain::{self, Link};
use proto_record::codec::{self, Kind};
use raft::{ApplyError, Epoch, Machine, Reply, SnapshotWrite, StoredSnapshot};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::injected_bugs;
use storage::journal::{Block, Journal};
use storage_crypto::sealed::key_version;

/// The Raft state machine.
pub struct Fold {
    current: Mutex<View>,
    published: Arc<PublishedView>,
    /// The highest [`Activity`] level among the events applied since the last published view.
    unpublished: Mutex<Activity>,
    journal: Journal,
    values: Arc<Values>,
    materializer: Arc<Materializer>,
    snapshots: Arc<Snapshots>,
    barrier: Arc<Barrier>,
    digests: Arc<Digests>,
    epoch: Epoch,
    build: Build,
    idle: Mutex<IdleTrigger>,
    growth: Mutex<GrowthTrigger>,
}

/// The stores to which a [`Fold`] writes what it applies.
pub struct FoldStores {
    pub journal: Journal,
    pub values: Arc<Values>,
    pub materializer: Arc<Materializer>,
    pub snapshots: Arc<Snapshots>,
}

impl Fold {
    pub fn new(
        view: View,
        published: Arc<PublishedView>,
        stores: FoldStores,
        barrier: Arc<Barrier>,
        digests: Arc<Digests>,
        epoch: Epoch,
        build: Build,
    ) -> Fold {
        let FoldStores { journal, values, materializer, snapshots } = stores;
        let growth = Mutex::new(GrowthTrigger::new(view.state.secret_count()));
        let current = Mutex::new(view);
        Fold {
            current,
            published,
            unpublished: Mutex::default(),
            journal,
            values,
            materializer,
            snapshots,
            barrier,
            digests,
            epoch,
            build,
            idle: Mutex::default(),
            growth,
        }
    }

    /// Restores a version's payload from another member, unless the version has since been removed or rewrapped.
    pub(crate) fn restore_payload(&self, environment: &EnvironmentName, key: ValueKey, payload: Arc<Payload>) {
        let current = self.current.lock();
        let state = &current.state;
        // Checked under the lock, so that a concurrently destroyed version is not restored.
        let (secret, version) = key;
        if !can_restore(state, environment, secret, version, &payload) {
            return;
        }
        self.values.replace(key, payload.clone());
        let added = vec![(environment.clone(), key, payload)];
        self.materializer.enqueue(ValueChanges { revision: state.revision().0, added, removed: Vec::new() });
    }

    fn apply_batch(&self, index: u64, payload: &Bytes) -> Result<Reply, ApplyError> {
        let mut batch: Batch = codec::decode(Kind::Batch, payload).map_err(|error| ApplyError(error.to_string()))?;
        let mut current = self.current.lock();
        let View { state, chain } = &mut *current;
        if batch.based_on != state.revision() && injected_bugs::is_active("late-batch-applied") {
            batch.based_on = state.revision();
        }
        if injected_bugs::is_active("own-clock") {
            let mut stamp = self.snapshots.now().0.max(state.stamp().0 + 1);
            for decision in &mut batch.decisions {
                decision.stamp = Stamp(stamp);
                stamp += decision.events.len() as u64;
            }
        }
        if batch.based_on != state.revision() {
            return Ok(Reply::Stale { revision: state.revision().0 });
        }
        self.digests.compare(index, &batch).map_err(ApplyError)?;
        let mut effects = Effects::from_batch(state, &batch);
        let folded = if fault::is_set("fold: come apart") { inject_divergence(&batch) } else { Cow::Borrowed(&batch) };
        let level = state.members().level();
        state.apply_batch(&folded).map_err(|error| ApplyError(error.to_string()))?;
        effects.remove_evicted(state);
        self.note_activity(&batch);
        // An older build may have rejoined just before the feature level was raised. It could misread the following records.
        check_level(&self.build, state.members().level()).map_err(ApplyError)?;
        self.digests.record(state.revision(), state.digest());
        if effects.keys_changed || state.members().level() != level {
            self.barrier.sync_keys(state);
        }
        *chain = self.chain_batch(state, *chain, &batch)?;
        let revision = state.revision().0;
        self.idle.lock().count(batch.record_count(), effects.changes);
        if !effects.is_empty() {
            effects.added.iter().for_each(|(_, key, payload)| self.values.insert(*key, payload.clone()));
            effects.rewrapped.iter().for_each(|(_, key, payload)| self.values.replace(*key, payload.clone()));
            effects.removed.iter().for_each(|(_, key)| self.values.remove(*key));
            let Effects { mut added, rewrapped, removed, .. } = effects;
            added.extend(rewrapped);
            let removed_keys: Vec<ValueKey> = removed.iter().map(|(_, key)| *key).collect();
            self.materializer.enqueue(ValueChanges { revision, added, removed });
            // In this order, a snapshot that begins now either flushes the removals or records them.
            self.snapshots.removals.add(removed_keys);
        }
        Ok(Reply::Accepted { revision })
    }

    /// Makes the triggers count from a snapshot of `state`.
    fn reset_snapshot_triggers(&self, state: &State) {
        *self.idle.lock() = IdleTrigger::default();
        *self.growth.lock() = GrowthTrigger::new(state.secret_count());
    }

    fn note_activity(&self, batch: &Batch) {
        let events = batch.decisions.iter().flat_map(|decision| &decision.events);
        let mut unpublished = self.unpublished.lock();
        *unpublished = events.map(Activity::from_event).fold(*unpublished, Ord::max);
    }

    /// Chains the batch's leaves and appends them to the journal. A replayed batch is not appended again; if it ends at the
    /// journal's head, the hashes must match.
    fn chain_batch(&self, state: &State, before: Link, batch: &Batch) -> Result<Link, ApplyError> {
        let mut seq = batch.based_on.0;
        let mut chain = before;
        let mut leaves = Vec::with_capacity(usize::try_from(batch.record_count()).unwrap_or(0));
        for decision in &batch.decisions {
            for at in 0..decision.events.len() {
                seq += 1;
                let leaf = decision.leaf(at, Revision(seq), state.cluster(), state.epoch());
                chain = chain::next(&chain, &leaf);
                leaves.push(Bytes::from(leaf));
            }
        }
        let head = self.journal.head();
        if seq < head.next_seq {
            if seq + 1 == head.next_seq && chain != head.chain {
                return Err(ApplyError(format!("the journal at record {seq} does not match the Raft log: this copy is damaged")));
            }
            return Ok(chain);
        }
        if !leaves.is_empty() {
            let block = Block { first_seq: batch.based_on.0 + 1, leaves, chain_before: before, chain_after: chain };
            self.journal.append(block).map_err(|error| ApplyError(format!("journal: {error}")))?;
        }
        Ok(chain)
    }
}

/// Whether `payload` may be restored as a version's value. Not if the version was destroyed, or if the state names a newer key
/// than the one that wraps the payload: the older key may be retired soon, which would make it undecryptable.
fn can_restore(state: &State, environment: &EnvironmentName, secret: SecretId, version: u64, payload: &Payload) -> bool {
    let stored = state.stored_version(environment, secret, version);
    stored
        .is_some_and(|version| key_version(&payload.wrapped_key).is_ok_and(|payload_key| payload_key >= version.seal.key_version))
}

/// Alters a batch, so that a test can make this node's state diverge.
fn inject_divergence(batch: &Batch) -> Cow<'_, Batch> {
    let mut altered = batch.clone();
    for event in altered.decisions.iter_mut().flat_map(|decision| &mut decision.events) {
        if let Event::SecretVersionAdded { path, expires, .. } = event
            && path.as_str().starts_with("apart/")
        {
            *expires = Some(Stamp(1));
        }
    }
    Cow::Owned(altered)
}

/// The payload of one secret version.
type StoredValue = (EnvironmentName, ValueKey, Arc<Payload>);

/// A batch's side effects: values to store or remove, and whether keys must be reloaded.
#[derive(Default)]
struct Effects {
    /// Records that change the state.
    changes: u64,
    added: Vec<StoredValue>,
    /// Values rewrapped under another key, including ones added in the same batch.
    rewrapped: Vec<StoredValue>,
    keys_changed: bool,
    removed: Vec<(EnvironmentName, ValueKey)>,
    /// Secrets with new versions: the numbers that each had before, and the first new one.
    grown: BTreeMap<SecretId, (EnvironmentName, Vec<u64>, u64)>,
}

impl Effects {
    /// `state` is the one before the batch.
    fn from_batch(state: &State, batch: &Batch) -> Effects {
        let mut effects = Effects::default();
        let events = batch.decisions.iter().flat_map(|decision| &decision.events);
        for event in events.filter(|event| event.is_change()) {
            effects.changes += 1;
            effects.add(state, event);
        }
        if effects.added.len() > 1 {
            share_one_buffer(effects.added.iter_mut().filter_map(|(_, _, payload)| Arc::get_mut(payload)));
        }
        effects
    }

    fn is_empty(&self) -> bool {
        self.added.is_empty() && self.rewrapped.is_empty() && self.removed.is_empty()
    }

    /// Marks as removed the versions that new ones evicted, possibly from the same batch. `state` is the one after the batch.
    fn remove_evicted(&mut self, state: &State) {
        for (secret, (environment, before, first)) in std::mem::take(&mut self.grown) {
            let env = state.environment(&environment).ok();
            let Some(existing) = env.and_then(|env| env.secret_by_id(secret)) else { continue };
            let evicted = before.into_iter().chain(first..=existing.newest).filter(|number| existing.version(*number).is_none());
            self.removed.extend(evicted.map(|number| (environment.clone(), (secret, number))));
        }
    }

    fn add(&mut self, state: &State, event: &Event) {
        match event {
            Event::SecretVersionAdded { environment, secret, version, sealed, .. } => {
                if let Some(payload) = &sealed.payload {
                    self.added.push((environment.clone(), (*secret, *version), Arc::new(payload.clone())));
                }
                self.grown.entry(*secret).or_insert_with(|| {
                    // By its id: it may have been moved to another path.
                    let existing = state.environment(environment).ok().and_then(|env| env.secret_by_id(*secret));
                    let before = existing.map(|existing| existing.versions.iter().map(|version| version.number).collect());
                    (environment.clone(), before.unwrap_or_default(), *version)
                });
            }
            Event::SecretVersionsDestroyed { environment, secret, versions, .. } => {
                self.removed.extend(versions.iter().map(|gone| (environment.clone(), (*secret, *gone))));
            }
            Event::Keys(KeysEvent::Rewrapped { environment, items }) => {
                let with_payload = items.iter().filter_map(|item| Some((item, item.sealed.payload.as_ref()?)));
                let stored = with_payload
                    .map(|(item, payload)| (environment.clone(), (item.secret, item.version), Arc::new(payload.clone())));
                self.rewrapped.extend(stored);
            }
            Event::Keys(_) => self.keys_changed = true,
            // Nothing else is written to the databases.
            _ => {}
        }
    }
}

impl Machine for Fold {
    fn disk(&self) -> Arc<dyn storage::Disk> {
        self.snapshots.disk()
    }

    fn apply(&self, index: u64, payload: &Bytes) -> Result<Reply, ApplyError> {
        self.apply_batch(index, payload)
    }

    fn on_applied(&self, _last_index: u64) {
        let activity = std::mem::take(&mut *self.unpublished.lock());
        let view = self.current.lock().clone();
        if view.state.revision().0 > 0 {
            self.epoch.set(view.state.epoch());
        }
        self.published.publish_after(activity, view);
    }

    fn wants_snapshot(&self, turn: u64) -> bool {
        let secrets = self.published.view().state.secret_count();
        let is_idle = self.idle.lock().check(secrets, turn);
        is_idle || self.growth.lock().is_due(secrets)
    }

    fn capture(&self, _index: u64, position: Vec<u8>) -> SnapshotWrite {
        if fault::take_trigger("HOLDFAST_TEST_CORRUPT_STATE") || fault::is_set("snapshot: the state is always corrupt") {
            let mut current = self.current.lock();
            current.state = fault::corrupt_one_row(&current.state);
        }
        let View { state, chain } = self.current.lock().clone();
        self.reset_snapshot_triggers(&state);
        let journal = self.journal.clone();
        let materializer = self.materializer.clone();
        let snapshots = self.snapshots.clone();
        let values = self.values.clone();
        let published = self.published.clone();
        Box::new(move || {
            // After this the log may be purged, and only the journal and the databases hold its contents.
            if !injected_bugs::is_active("journal-not-synced") {
                journal.sync_blocking().map_err(io::Error::other)?;
            }
            snapshots.write(position, &AppliedState { state, chain }, &materializer, &values, &published)
        })
    }

    fn newest_snapshot(&self) -> io::Result<Option<StoredSnapshot>> {
        self.snapshots.newest()
    }

    fn receive_path(&self) -> io::Result<PathBuf> {
        self.snapshots.receive_path()
    }

    fn verify_snapshot(&self, file: &Path) -> io::Result<Vec<u8>> {
        self.snapshots.verify(file)
    }

    fn install_snapshot(&self, file: &Path) -> io::Result<()> {
        let mut current = self.current.lock();
        let applied = self.snapshots.install(file, &self.materializer, &self.values)?;
        check_level(&self.build, applied.state.members().level()).map_err(io::Error::other)?;
        self.barrier.sync_keys(&applied.state);
        let next_seq = applied.state.revision().0 + 1;
        let head = self.journal.head();
        if head.next_seq != next_seq || head.chain != applied.chain {
            self.journal.reset(next_seq, applied.chain).map_err(io::Error::other)?;
        }
        self.epoch.set(applied.state.epoch());
        self.digests.clear();
        self.reset_snapshot_triggers(&applied.state);
        *current = View { state: applied.state, chain: applied.chain };
        self.published.publish(current.clone());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::applied_state::values_in;
    use crate::testing::fixture;
    use node_domain::Command;
    use node_domain::command::SystemCommand;
    use node_domain::ids::SecretPath;
    use node_domain::keys::{KeysSystemCommand, Rewrap};

    #[test]
    fn bytes_of_a_member_that_is_behind_do_not_take_the_place_of_rewrapped_ones() {
        let mut world = fixture();
        let old = world.put("production", "db/password", "hunter2");
        let environment = EnvironmentName::parse("production").unwrap();
        let key = values_in(&world.state).next().unwrap();
        world.rotate("production");
        let old_bytes = old.payload.as_ref().unwrap();
        assert!(can_restore(&world.state, &environment, key.0, key.1, old_bytes));
        let new = world.barrier.rewrap(&world.metadata("production"), &old.seal, old_bytes).unwrap().unwrap();
        let new_bytes = new.payload.clone().unwrap();
        assert!(can_restore(&world.state, &environment, key.0, key.1, &new_bytes), "the record follows");
        let item = Rewrap { path: SecretPath::parse("db/password").unwrap(), secret: key.0, version: key.1, sealed: new };
        let rewrap = KeysSystemCommand::Rewrap { environment: environment.clone(), items: vec![item] };
        world.decide(Command::System(Box::new(SystemCommand::Keys(rewrap))));
        assert!(!can_restore(&world.state, &environment, key.0, key.1, old_bytes));
        assert!(can_restore(&world.state, &environment, key.0, key.1, &new_bytes));
        assert!(!can_restore(&world.state, &environment, key.0, 2, &new_bytes), "no such version");
    }
}
