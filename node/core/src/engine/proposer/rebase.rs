//! Decides when the leader [rebases](Head::rebase) its head on the committed state, so that it does not hold the state twice.
//!
//! The head and the committed state both apply each change, so the leader rebuilds the head from the committed state after 512
//! KiB of changes, or later while much is pending. They then share their memory again.

use super::OpenBatch;
use bytes::Bytes;
use node_domain::ids::Revision;
use node_domain::{Batch, Head, State};
use proto_record::codec::{self, Kind};
use std::collections::VecDeque;

/// Log bytes with changes between two rebases, at least. After a rebase, the head has to copy whatever it changes.
const CHANGED_BYTES_MIN: usize = 512 << 10;
/// A rebase applies the pending decisions again, so it waits until this many times their size has been committed.
const CHANGED_PER_PENDING: usize = 16;

/// Tracks the batches in flight.
#[derive(Default)]
pub(super) struct Rebaser {
    /// Encoded batches, oldest first, and whether each changes the state.
    in_flight: VecDeque<(Bytes, bool)>,
    /// Size of the batches with changes that have finished since the last rebase.
    changed_bytes: usize,
}

impl Rebaser {
    pub(super) fn on_proposed(&mut self, payload: Bytes, is_change: bool) {
        self.in_flight.push_back((payload, is_change));
    }

    /// Records that the oldest batch has finished, with any outcome.
    pub(super) fn on_finished(&mut self) {
        if let Some((payload, true)) = self.in_flight.pop_front() {
            self.changed_bytes += payload.len();
        }
    }

    /// `accepted` is the revision after the batch that has just finished. Only that state is known to be one that the head has passed
    /// through: a later one may contain another leader's records.
    pub(super) fn rebase_if_due(&mut self, head: &mut Head, published: &State, accepted: Revision, open_batch: &OpenBatch) {
        if published.revision() != accepted || !self.is_due(open_batch) {
            return;
        }
        self.changed_bytes = 0;
        let batches: Result<Vec<Batch>, _> =
            self.in_flight.iter().map(|(payload, _)| codec::decode(Kind::Batch, payload)).collect();
        let is_rebased = batches.is_ok_and(|batches| {
            head.rebase(published, batches.iter().flat_map(|batch| &batch.decisions).chain(&open_batch.decisions))
        });
        if !is_rebased {
            tracing::error!(revision = accepted.0, "the leader's pending changes do not apply to the committed state");
        }
    }

    fn is_due(&self, open_batch: &OpenBatch) -> bool {
        // A simulation writes too little to reach the limits.
        if storage::workers::are_simulated() {
            return self.changed_bytes > 0;
        }
        let pending_bytes = open_batch.bytes + self.in_flight.iter().map(|(payload, _)| payload.len()).sum::<usize>();
        self.changed_bytes >= CHANGED_BYTES_MIN.max(CHANGED_PER_PENDING * pending_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Fixture, fixture};
    use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
    use node_domain::secret::MetadataPatch;
    use node_domain::{Command, CommandReply, RequestMeta};

    struct Leader {
        world: Fixture,
        head: Head,
        rebaser: Rebaser,
    }

    impl Leader {
        fn new() -> Leader {
            let world = fixture();
            Leader { head: Head::new(world.state.clone()), world, rebaser: Rebaser::default() }
        }

        fn put(&mut self, path: &str, bytes: usize) -> (Batch, CommandReply) {
            let based_on = self.head.revision();
            let credential = Some(self.world.barrier.token_hash("hf_root"));
            let request = u128::from(based_on.0).to_be_bytes();
            let ask = RequestMeta { credential, request, fingerprint: 0, source: "1/test".into(), address: None };
            let environment = production();
            let path = SecretPath::parse(path).unwrap();
            let sealed = self.world.seal("production", &"x".repeat(bytes));
            let about = MetadataPatch::default();
            let command = Command::Put { environment, path, sealed, expect: None, about, patch: false };
            let (decision, answer) = self.head.decide(Stamp(0), ask, command).unwrap();
            (Batch { based_on, decisions: vec![decision] }, answer.unwrap())
        }

        fn propose(&mut self, path: &str, bytes: usize) -> Batch {
            let (batch, _) = self.put(path, bytes);
            self.rebaser.on_proposed(codec::encode(Kind::Batch, &batch).into(), true);
            batch
        }

        /// Commits about so many bytes to the secret `committed`.
        fn commit(&mut self, bytes: usize) -> Revision {
            for _ in 0..16 {
                let batch = self.propose("committed", bytes / 16);
                assert_eq!(self.world.state.apply_batch(&batch), Ok(true));
                self.rebaser.on_finished();
            }
            self.world.state.revision()
        }

        /// Whether the head and the committed state hold one copy of the secret afterwards.
        fn rebases(&mut self, accepted: Revision, gathering: &OpenBatch) -> bool {
            self.rebaser.rebase_if_due(&mut self.head, &self.world.state, accepted, gathering);
            let secret = |state: &State| state.environment(&production()).unwrap().secrets.get("committed").unwrap().clone();
            std::sync::Arc::ptr_eq(&secret(node_domain::testing::state_of(&self.head)), &secret(&self.world.state))
        }
    }

    fn production() -> EnvironmentName {
        EnvironmentName::parse("production").unwrap()
    }

    #[test]
    fn the_head_shares_committed_secrets_and_keeps_its_pending_decisions() {
        let mut leader = Leader::new();
        let accepted = leader.commit(CHANGED_BYTES_MIN);
        leader.propose("pending", 1);
        leader.propose("pending", 2);
        let gathering = OpenBatch { decisions: leader.put("pending", 3).0.decisions, ..OpenBatch::default() };
        assert!(leader.rebases(accepted, &gathering));
        assert_eq!(leader.put("pending", 4).1, CommandReply::Written { version: 4, expires: None });
    }

    #[test]
    fn a_rebase_waits_for_enough_changes_and_for_the_state_of_the_accepted_batch() {
        let mut leader = Leader::new();
        let empty = OpenBatch::default();
        let early = leader.commit(CHANGED_BYTES_MIN / 2);
        assert!(!leader.rebases(early, &empty), "too few changes");
        let accepted = leader.commit(CHANGED_BYTES_MIN / 2);
        assert!(!leader.rebases(early, &empty), "the published state is a later one");
        assert!(
            !leader.rebases(accepted, &OpenBatch { bytes: CHANGED_BYTES_MIN, ..OpenBatch::default() }),
            "too much is pending"
        );
        assert!(leader.rebases(accepted, &empty));
    }
}
