//! Checks that data which was correct once has survived later faults.
//!
//! Each checked part of the run is a [`Batch`]. [`RETENTION`] later, or at the end, its secrets are read again and every node must
//! return its audit records. The batch is then dropped and its values are destroyed, so that neither the runner nor the cluster's
//! state keeps growing. The first batch is kept until the end, as a sample of the oldest data.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use chaos_history::{CheckResult, FinalRegister, Operation, no_lost_writes, unchanged_since};
use chaos_rig::evidence::{self, ChainPosition};
use futures::{StreamExt, future::join_all, stream};
use proto_client::{Client, v1};

use super::{
    HASH_CHAIN, REQUEST_TIMEOUT, read_back,
    retry::{RETRY_INTERVAL, Retry},
};
use crate::{error::RunError, nemesis::FaultContext};

const NO_SILENT_LOSS: &str = "no audit record is lost without a report: a node has every record, or says which it lacks";
/// How long a batch is exposed to further faults. In the plan `everything`, each kind occurs about twice in this time.
const RETENTION: Duration = Duration::from_secs(240);
/// A node that is down or partitioned delays the checker by this much, and is tried again after the next window.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);
const CONCURRENT_DESTROYS: usize = 8;

/// The records after `start` up to `end`, and the writes that were checked with them.
pub(super) struct Batch {
    start: ChainPosition,
    end: ChainPosition,
    writes: Vec<Operation>,
    /// The secrets as they were read then.
    secrets: Vec<FinalRegister>,
    created: Instant,
    /// The addresses of the nodes that have returned the records.
    verified_on: BTreeSet<String>,
}

impl Batch {
    pub(super) fn new(start: ChainPosition, end: ChainPosition, writes: Vec<Operation>, secrets: Vec<FinalRegister>) -> Batch {
        Batch { start, end, writes, secrets, created: Instant::now(), verified_on: BTreeSet::new() }
    }

    fn paths(&self) -> Vec<String> {
        self.writes.iter().map(|write| write.key.clone()).collect::<BTreeSet<_>>().into_iter().collect()
    }
}

pub(super) struct Rechecker {
    context: Arc<FaultContext>,
    /// The first record of the run.
    first_seq: u64,
    oldest: Option<Batch>,
    batches: VecDeque<Batch>,
    /// Whether a batch has been dropped.
    has_dropped_batch: bool,
}

impl Rechecker {
    pub(super) fn new(context: &Arc<FaultContext>, start: ChainPosition) -> Rechecker {
        context.results.add_all([CheckResult::new(HASH_CHAIN, 0, "records"), CheckResult::new(NO_SILENT_LOSS, 0, "journals")]);
        Rechecker {
            context: context.clone(),
            first_seq: start.seq + 1,
            oldest: None,
            batches: VecDeque::new(),
            has_dropped_batch: false,
        }
    }

    pub(super) fn add(&mut self, batch: Batch) {
        match self.oldest {
            None => self.oldest = Some(batch),
            Some(_) => self.batches.push_back(batch),
        }
    }

    /// The first record after those of the dropped batches, if any were dropped.
    pub(super) fn first_retained_seq(&self) -> Option<u64> {
        self.batches.front().filter(|_| self.has_dropped_batch).map(|batch| batch.start.seq + 1)
    }

    /// Asks each node whether it has all records, and rechecks the batches whose time has come. Fails if one is long overdue.
    pub(super) async fn check_due(&mut self) -> Result<(), RunError> {
        let nodes = self.context.client.with_timeout(NODE_TIMEOUT).each_node();
        let reports = join_all(nodes.iter().map(|(_, node)| self.check_reported_loss(node))).await;
        let available: Vec<_> =
            nodes.iter().zip(reports).filter(|(_, report)| report.is_ok()).map(|(node, _)| node.clone()).collect();
        for batch in self.batches.iter_mut().take_while(|batch| batch.created.elapsed() > RETENTION) {
            if verify_records(&self.context, batch, &available).await.is_err() {
                break;
            }
        }
        while let Some(batch) = self.batches.front().filter(|batch| batch.verified_on.len() == nodes.len()) {
            self.check_secrets(batch, Retry::DuringFaults).await?;
            let paths = batch.paths();
            self.batches.pop_front();
            self.has_dropped_batch = true;
            self.destroy_values(paths).await;
        }
        match self.batches.front().filter(|batch| batch.created.elapsed() > RETENTION + Retry::DuringFaults.timeout()) {
            Some(batch) => {
                let records = format!("records {} to {}", batch.start.seq + 1, batch.end.seq);
                Err(RunError::invalid(records, "a node has not returned them for three minutes"))
            }
            None => Ok(()),
        }
    }

    /// Rechecks every remaining batch on `nodes`, which are pairs of a name and a client. The cluster must be healed. Each
    /// node's journal must also lead from `end`, the last record of the last batch, to its own head.
    pub(super) async fn check_all(&mut self, nodes: &[(String, Client)], end: ChainPosition) -> Result<(), RunError> {
        let recorder = &self.context.recorder;
        for node in nodes {
            Retry::AfterHealing.run(recorder, || self.check_reported_loss(&node.1)).await?;
            Retry::AfterHealing.run(recorder, || self.verify_to_head(node, end)).await?;
        }
        for mut batch in self.oldest.take().into_iter().chain(std::mem::take(&mut self.batches)) {
            if self.context.results.has_violation() {
                break;
            }
            batch.verified_on.clear();
            let deadline = Instant::now() + Retry::AfterHealing.timeout();
            while let Err(error) = verify_records(&self.context, &mut batch, nodes).await {
                if Instant::now() > deadline {
                    let violation = format!("unreported loss: the node says that it has every record, but fails: {error}");
                    self.context.results.add_one(NO_SILENT_LOSS, "journals", Some(violation));
                    break;
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            self.check_secrets(&batch, Retry::AfterHealing).await?;
        }
        Ok(())
    }

    async fn verify_to_head(&self, node: &(String, Client), start: ChainPosition) -> Result<(), RunError> {
        let head = node.1.audit().head(v1::HeadRequest {}).await.map_err(RunError::call("get the journal's head"))?;
        let mut tail = Batch::new(start, ChainPosition::of_head(&head), Vec::new(), Vec::new());
        verify_records(&self.context, &mut tail, std::slice::from_ref(node)).await
    }

    /// Checks what a node says about its journal. Fails if it does not respond, or is still copying older records.
    async fn check_reported_loss(&self, node: &Client) -> Result<(), RunError> {
        let get_head = || async { node.audit().head(v1::HeadRequest {}).await.map_err(RunError::call("get the journal's head")) };
        let mut head = get_head().await?;
        if is_silent_about_loss(&head, self.first_seq) {
            // The response is not atomic, and the node may have installed a snapshot while it was assembled.
            head = get_head().await?;
        }
        let id = head.node_id;
        let violation = is_silent_about_loss(&head, self.first_seq).then(|| {
            format!(
                "unreported loss: node {id} lacks records {} to {}, and reports none as missing",
                self.first_seq,
                head.first_seq - 1
            )
        });
        self.context.results.add_one(NO_SILENT_LOSS, "journals", violation);
        match head.missing_records.filter(|_| head.first_seq > self.first_seq) {
            Some(missing) if missing.state() == v1::MissingRecordsState::Lost => {
                let violation =
                    format!("lost records: no fault of the plan allows a loss, but node {id} reports: {}", missing.text);
                self.context.results.add(CheckResult::new(HASH_CHAIN, 0, "records").with_violations([violation]));
                Ok(())
            }
            Some(missing) => Err(RunError::invalid(format!("node {id}"), missing.text)),
            None => Ok(()),
        }
    }

    async fn check_secrets(&self, batch: &Batch, retry: Retry) -> Result<(), RunError> {
        let client = self.context.client.with_timeout(REQUEST_TIMEOUT);
        let secrets = read_back::secrets_again(&self.context, &client, batch.paths(), retry).await?;
        // These writes were counted when they were first checked.
        self.context.results.add(CheckResult { examined: 0, ..no_lost_writes(&batch.writes, &secrets) });
        self.context.results.add(unchanged_since(&batch.secrets, &secrets, &batch.writes));
        Ok(())
    }

    /// An attached cluster keeps its secrets. A request that fails only leaves some garbage.
    async fn destroy_values(&self, paths: Vec<String>) {
        if self.context.cluster.is_none() {
            return;
        }
        let client = &self.context.client.with_timeout(NODE_TIMEOUT);
        let environment = &self.context.secrets.environment;
        let destroy = |path: String| async move {
            let request = v1::VersionsRequest { environment: environment.clone(), path, versions: Vec::new(), all: true };
            drop(client.secrets().destroy(request).await);
        };
        stream::iter(paths).for_each_concurrent(CONCURRENT_DESTROYS, destroy).await;
    }
}

fn is_silent_about_loss(head: &v1::HeadResponse, first_seq: u64) -> bool {
    head.first_seq > first_seq && head.missing_records.is_none()
}

/// Reads the batch's records from each of `nodes` that has not returned them yet, and compares their chain hash with the one that
/// was read first. Returns the first error, after all nodes were tried.
async fn verify_records(context: &FaultContext, batch: &mut Batch, nodes: &[(String, Client)]) -> Result<(), RunError> {
    let mut outcome = Ok(());
    for (name, node) in nodes {
        if batch.verified_on.contains(name) {
            continue;
        }
        match evidence::journal_range(node, batch.start, batch.end.seq).await {
            Ok((journal, end)) => {
                let differs = (end != batch.end).then(|| format!("diverged journal: record {} has another chain hash", end.seq));
                let violation = journal.violation.or(differs).map(|violation| format!("{violation} (on {name})"));
                context.results.add(CheckResult::new(HASH_CHAIN, journal.records.len(), "records").with_violations(violation));
                batch.verified_on.insert(name.clone());
            }
            Err(error) => outcome = outcome.and(Err(RunError::invalid(name, error))),
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_that_starts_late_must_come_with_a_report() {
        let head = |first_seq, missing_records| v1::HeadResponse { first_seq, missing_records, ..Default::default() };
        assert!(!is_silent_about_loss(&head(1, None), 1));
        assert!(is_silent_about_loss(&head(500, None), 1));
        assert!(!is_silent_about_loss(&head(500, Some(v1::MissingRecords::default())), 1));
        assert!(!is_silent_about_loss(&head(500, None), 900), "an attached cluster may have expired records from before the run");
    }
}
