//! Requests checkpoints, on demand and on the schedule, and converts the state to the public formats.
//!
//! A round is one request for the voters to sign the Merkle root. A timeline is the history that begins with a restore or a
//! standby promotion.

use super::tile_groups::TileGroups;
use super::{metrics, witnesses};
use crate::feature::FeatureContext;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::State;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::proofs::{ProofsSystemCommand, SignedCheckpoint};
use node_domain::command::{Command, SystemCommand};
use node_domain::ids::{Revision, Stamp};
use parking_lot::Mutex;
use proto_proof::{Checkpoint, KeyFile, NodePublicKey, Origin, Quorum, Signature, TreeHead};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const SUBMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a call waits for a checkpoint. It is below the default deadline, so that the caller learns why there is none.
const WAIT: Duration = Duration::from_secs(4);
const POLL: Duration = Duration::from_millis(10);
/// How long a call waits for the first signature of the remaining voters, so that the key file is complete.
const KEYS_WAIT: Duration = Duration::from_secs(2);
/// Until a checkpoint has this age, calls wait for its cosignatures.
const COSIGNATURES_WAIT_MS: u64 = 3_000;
const SCHEDULE_PERIOD: Duration = Duration::from_secs(1);
/// After a restore, the schedule gives earlier records this long to be reattached before it begins a tree without them.
const REATTACH_MS: u64 = 5 * 60_000;

/// What the handlers and the background tasks share.
pub(super) struct Checkpoints {
    pub(super) context: FeatureContext,
    /// Why signing or publishing fails on this node, by task.
    pub(super) problems: Mutex<BTreeMap<String, String>>,
    pub(super) groups: Arc<TileGroups>,
    /// Held while a round is being requested, so that concurrent calls share that round.
    request_lock: tokio::sync::Semaphore,
}

impl Checkpoints {
    pub(super) fn new(context: FeatureContext) -> Checkpoints {
        Checkpoints { context, problems: Mutex::default(), groups: Arc::default(), request_lock: tokio::sync::Semaphore::new(1) }
    }

    /// Remembers how a task's last attempt ended, and logs a failure once.
    pub(super) fn record_result(&self, task: &str, result: Result<(), String>) {
        let mut problems = self.problems.lock();
        match result {
            Ok(()) => drop(problems.remove(task)),
            Err(why) => {
                if problems.insert(task.to_owned(), why.clone()).is_none() {
                    tracing::warn!(task, why, "a checkpoint task failed; it will be retried");
                }
            }
        }
    }

    pub(super) fn now(&self, state: &State) -> Stamp {
        self.context.clock.log_time(state)
    }

    pub(super) async fn submit(&self, system_command: ProofsSystemCommand) -> Result<(), Refused> {
        let command = Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Proofs(system_command))));
        let (decided, _) = self.context.services.submit_system("checkpoints", command, SUBMIT_TIMEOUT).await?;
        Ok(decided.answer.map(drop)?)
    }

    /// A view in which a checkpoint covers `record`, which must exist. Requests rounds as needed.
    pub(super) async fn cover(&self, record: u64) -> Result<Arc<View>, Refused> {
        let deadline = Instant::now() + WAIT;
        loop {
            let view = self.context.services.view();
            if let Some(checkpoint) = covering(&view.state, record) {
                let is_late = Instant::now() > deadline || checkpoint.at.plus_ms(COSIGNATURES_WAIT_MS) < self.now(&view.state);
                if is_late || witnesses::missing(self, &view.state, checkpoint).is_empty() {
                    return Ok(view);
                }
                sleep(POLL).await;
                continue;
            }
            let first = self.first_record(&view.state)?;
            if record < first {
                return Err(Refused::unavailable(format!(
                    "record {record} is from before a restore, and this cluster's journal starts at record {first}: it can be proven \
                     once earlier records have been reattached from the backup store"
                )));
            }
            if Instant::now() > deadline {
                return Err(Refused::aborted(
                    "the checkpoint is not signed yet: the first one of a large journal takes a while, and each needs a majority of \
                     the voters; try again",
                ));
            }
            self.request(first).await?;
            sleep(POLL).await;
        }
    }

    /// Waits briefly while the newest round lacks a voter that has never signed.
    pub(super) async fn await_keys(&self) -> Arc<View> {
        let deadline = Instant::now() + KEYS_WAIT;
        loop {
            let view = self.context.services.view();
            if missing_keys(&view.state).is_empty() || Instant::now() > deadline {
                return view;
            }
            sleep(POLL).await;
        }
    }

    /// Begins a round unless one is open.
    async fn request(&self, first: u64) -> Result<(), Refused> {
        let Ok(_permit) = self.request_lock.try_acquire() else { return Ok(()) };
        let round_id = |view: &View| view.state.areas().proofs.round().map(|round| round.id);
        let view = self.context.services.view();
        // A restored cluster answers before it has recorded its voters.
        let has_voters = view.state.members().members().any(|(_, member)| member.placement.voter);
        if !has_voters || view.state.is_signing_checkpoint(first, self.now(&view.state)) {
            return Ok(());
        }
        let requested = self.submit(ProofsSystemCommand::Request { first }).await;
        // Ignore an error if a new round exists anyway: another node may have requested it first.
        if round_id(&self.context.services.view()) == round_id(&view) { requested } else { Ok(()) }
    }

    /// The first record of the tree to extend: the longest tree that this node has the records for.
    fn first_record(&self, state: &State) -> Result<u64, Refused> {
        let oldest = self.context.services.archive.first_seq();
        let mut trees = state.areas().proofs.trees();
        if let Some(tree) = trees.find(|tree| (tree.checkpoint.first..=tree.next_record()).contains(&oldest)) {
            return Ok(tree.checkpoint.first);
        }
        self.check_complete().map(|()| oldest)
    }

    /// Refuses while this node lacks old records that the cluster has.
    pub(super) fn check_complete(&self) -> Result<(), Refused> {
        let view = self.context.services.view();
        let oldest = self.context.services.archive.first_seq();
        let state = &view.state;
        let is_restore = state.recovery().timelines().iter().any(|timeline| timeline.anew && timeline.after.0 + 1 == oldest);
        if oldest == 1 || is_restore || state.areas().archive.segment_of(Revision(oldest)).is_some() {
            return Ok(());
        }
        // Records that have arrived meanwhile make `oldest` outdated.
        let outdated = || Refused::unavailable("this node has just fetched older records: try again");
        Err(self.context.services.missing_records().map_or_else(outdated, Refused::from))
    }

    /// The leader requests a checkpoint every `checkpoints.every_ms`, also while the cluster is idle: a gap then shows an outage.
    pub(super) async fn request_on_schedule(self: Arc<Self>) {
        let every_ms = self.context.checkpoints.every_ms;
        loop {
            sleep(SCHEDULE_PERIOD).await;
            let view = self.context.services.view();
            let state = &view.state;
            let now = self.now(&view.state);
            metrics::update_gauges(state, &self.context.witnesses, now);
            let is_due = every_ms > 0 && state.areas().proofs.latest().is_none_or(|latest| latest.at.plus_ms(every_ms) <= now);
            if !is_due || !self.context.replica.is_leader() {
                self.record_result("schedule", Ok(()));
                continue;
            }
            let is_reattaching = |first: u64| {
                let mut timelines = state.recovery().timelines().iter();
                timelines.any(|timeline| timeline.after.0 + 1 == first && now < timeline.since.plus_ms(REATTACH_MS))
            };
            let requested = match self.first_record(state) {
                Ok(first) if is_reattaching(first) && state.areas().proofs.tree(first).is_none() => Ok(()),
                Ok(first) => self.request(first).await,
                Err(refused) => Err(refused),
            };
            if requested.is_err() {
                // Back off, because each rejected request adds an audit record.
                sleep(SUBMIT_TIMEOUT).await;
            }
            self.record_result("schedule", requested.map_err(|refused| refused.to_string()));
        }
    }
}

/// The newest checkpoint that covers a record.
pub(super) fn covering(state: &State, record: u64) -> Option<&SignedCheckpoint> {
    let checkpoints = state.areas().proofs.trees().map(|tree| &*tree.checkpoint);
    checkpoints
        .filter(|checkpoint| (checkpoint.first..=checkpoint.last()).contains(&record))
        .max_by_key(|checkpoint| checkpoint.round)
}

/// The voters of the newest round that have never signed.
pub(super) fn missing_keys(state: &State) -> Vec<u64> {
    let proofs = &state.areas().proofs;
    let voters = proofs.round().into_iter().flat_map(|round| round.voters.iter().copied());
    voters.filter(|voter| proofs.keys().all(|(node, _)| node != *voter)).collect()
}

pub(super) fn signed_note(state: &State, checkpoint: &SignedCheckpoint) -> Checkpoint {
    let cluster = *state.cluster();
    let origin = Origin { cluster, epoch: checkpoint.epoch.into(), first: checkpoint.first };
    let signatures = checkpoint.signatures.iter();
    let cosignatures = state.areas().proofs.witnesses().filter_map(|witness| {
        Some(Signature { name: witness.name.clone(), bytes: witness.cosignature_of(checkpoint.round)?.bytes.clone() })
    });
    Checkpoint {
        head: TreeHead { origin, size: checkpoint.size, root: checkpoint.root },
        signatures: signatures
            .map(|signature| NodePublicKey { cluster, node: signature.node, public: signature.key }.signature(&signature.bytes))
            .chain(cosignatures)
            .collect(),
    }
}

pub(super) fn key_file(state: &State) -> KeyFile {
    let cluster = *state.cluster();
    let proofs = &state.areas().proofs;
    let mut quorums: Vec<Quorum> = Vec::new();
    let mut history = proofs.voters().peekable();
    while let Some(voters) = history.next() {
        // Leave the range of each epoch's last voter set open-ended. Checkpoints signed after a restore point are missing from
        // this state, but must still verify.
        let to = history.peek().filter(|next| next.epoch == voters.epoch).map(|_| voters.to);
        let needed = voters.nodes.len() as u64 / 2 + 1;
        let nodes = voters.nodes.clone();
        quorums.push(Quorum { needed, epoch: voters.epoch.into(), from: voters.from, to, nodes });
    }
    KeyFile { cluster, keys: proofs.keys().map(|(node, public)| NodePublicKey { cluster, node, public }).collect(), quorums }
}
