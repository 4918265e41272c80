//! The decisions that a restore, a quorum recovery and a forced promotion share: the new epoch, whether it is live, and what it carries
//! over from later records. Planning writes nothing, so a preview is the same code without the last step.
//!
//! A test copy is activated by repeating its command: `--take-over` discards a test copy and plans again. A recovery into a test
//! copy therefore moves the node's journal aside with its log.
//!
//! A node that a recovery or promotion has left behind may join once more under its id. It has never voted in the new epoch, and
//! replication refuses data of other epochs. While it is empty, the file `rejoined-epoch` keeps the old side from using it.
//!
//! # Cost
//!
//! A restore does not contact old nodes; it only names the standbys in the backup. After a recovery, the last audit records of a
//! rejoined node stay on its disk.
//!
//! # Rejected alternatives
//!
//! - Make a running test copy live: it has trial changes, has lost its sinks and audit streams, and lacks what production has
//!   revoked since.
//! - A new command above the three: the released commands must stay, so there would be four. They also run on different machines.
//! - Rejoin under a new id: that needs a certificate: either the CA's key on the old machine, or a kit, an invitation and a
//!   ticket for each.

use super::loss::{self, Loss, Reapply, Sources};
use super::options::epoch_after;
use super::timeline_start::fork_at;
use crate::engine::applied_state::AppliedState;
use crate::fencing::Takeover;
use crate::platform::Platform;
use node_domain::Event;
use node_domain::recovery::Fork;
use std::time::Duration;
use storage_backup::{Liveness, StoreError};
use storage_crypto::hex;

/// How long an optional backup location may delay the plan.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The role that the operator asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Only for a recovery: live if the owner of the backup location is gone, and otherwise a test copy.
    LiveIfAlone,
    /// A test copy.
    TestCopy,
    /// Live, even if that fences a running cluster.
    TakeOver,
}

pub(super) struct Planner<'a> {
    pub(super) platform: &'a Platform,
    /// The state at which the new timeline starts.
    pub(super) applied: &'a AppliedState,
    /// Other epochs that it replaces, if it is live.
    pub(super) replaces: Vec<u32>,
    pub(super) intent: Intent,
    pub(super) reapply: Reapply,
}

pub(super) struct Plan {
    pub(super) epoch: u32,
    pub(super) fork: Fork,
    /// `None` for a test copy.
    pub(super) takeover: Option<Takeover>,
    /// The running owner of the backup location, if that is why this is a test copy.
    pub(super) live_owner: Option<String>,
    pub(super) later: Loss,
    /// Revocations and reserved version numbers.
    pub(super) carried_over: Vec<Event>,
}

impl Planner<'_> {
    /// Plans the timeline of a restore, whose role the operator has chosen. Fails if the backup location cannot be read.
    pub(super) async fn plan(&self, backup: &Sources<'_>) -> Result<Plan, StoreError> {
        let mut plan = self.initial_plan();
        self.check_backup(backup, &mut plan).await?;
        Ok(plan)
    }

    /// Plans a timeline that starts from a node's data. The backup location may have been lost with the other nodes, so its
    /// failure is returned as a warning.
    pub(super) async fn plan_with_optional(&self, backup: Option<Sources<'_>>) -> (Plan, Option<String>) {
        let mut plan = self.initial_plan();
        let Some(backup) = backup else { return (plan, None) };
        let failure = match tokio::time::timeout(TIMEOUT, self.check_backup(&backup, &mut plan)).await {
            Ok(checked) => checked.err().map(|error| error.to_string()),
            Err(elapsed) => Some(elapsed.to_string()),
        };
        (plan, failure.map(|why| format!("later revocations are not reapplied, because the backup location failed: {why}")))
    }

    fn initial_plan(&self) -> Plan {
        let state = &self.applied.state;
        let takeover = match self.intent {
            // A test copy never becomes live: it has trial changes, and lacks the sinks and audit streams.
            _ if state.recovery().is_test_copy() => None,
            Intent::TestCopy => None,
            Intent::TakeOver => Some(Takeover::Explicit),
            Intent::LiveIfAlone => Some(Takeover::OwnerGone(None)),
        };
        let epoch = epoch_after(self.replaces.iter().copied().fold(state.epoch(), u32::max), self.platform);
        let fork = fork_at(self.applied, takeover.is_none(), self.replaces.iter().copied());
        Plan { epoch, fork, takeover, live_owner: None, later: Loss::default(), carried_over: Vec::new() }
    }

    async fn check_backup(&self, backup: &Sources<'_>, plan: &mut Plan) -> Result<(), StoreError> {
        let state = &self.applied.state;
        if matches!(plan.takeover, Some(Takeover::OwnerGone(_))) {
            let (cluster, signer) = self.cluster_and_signer(backup);
            match backup.store.liveness(&cluster, &signer).await? {
                Liveness::Gone(owner) => plan.takeover = Some(Takeover::OwnerGone(owner)),
                Liveness::Alive(owner) => self.make_test_copy(plan, &owner),
            }
        }
        (plan.later, plan.carried_over) = loss::assess(backup, state, self.reapply, self.platform.clock.now()).await?;
        Ok(())
    }

    fn cluster_and_signer(&self, backup: &Sources<'_>) -> (String, String) {
        let cluster = self.applied.state.cluster();
        (hex::encode(cluster), backup.unsealed.keyring.snapshot_signer(cluster).public().to_string())
    }

    fn make_test_copy(&self, plan: &mut Plan, owner: &impl ToString) {
        plan.fork = fork_at(self.applied, true, []);
        plan.takeover = None;
        plan.live_owner = Some(owner.to_string());
    }
}

/// What is known about the other ways to bring the cluster back.
pub(super) struct Alternatives {
    /// The last record that the chosen method keeps.
    pub(super) reached: u64,
    /// The newest record in the backup location, or 0.
    pub(super) saved: u64,
    /// A later epoch in the backup location.
    pub(super) successor: Option<u32>,
    /// Standbys that the chosen method does not use.
    pub(super) standbys: Vec<u64>,
}

impl Alternatives {
    /// Describes the alternatives that may lose less data.
    pub(super) fn advice(&self) -> Vec<String> {
        let Alternatives { reached, saved, successor, standbys } = self;
        let mut advice = Vec::new();
        if let Some(epoch) = successor {
            advice.push(format!(
                "epoch {epoch} has already replaced this node's data, and none of its changes are kept: use its nodes, or restore \
                 its backup with `holdfastd restore`"
            ));
        }
        if !standbys.is_empty() {
            advice.push(format!(
                "the cluster had the standbys {standbys:?}, which may have later records: if they survive, compare with \
                 `holdfast cluster standby promote`, which keeps the tokens"
            ));
        }
        if saved > reached {
            advice.push(format!(
                "the backup location has records up to {saved}, but no incremental snapshot continues record {reached}, so the rest \
                 is lost; `holdfastd restore` may keep them, but revokes all tokens"
            ));
        }
        advice
    }
}
