//! The invariants that are checked after the faults: no acknowledged operation is lost or applied twice, no read is stale, and
//! every node has the same journal (audit log).

use chaos_history::{
    CheckResult, every_read_is_audited, exactly_once, journal_matches_history, no_lost_writes, no_phantom_values, no_stale_reads,
    replicas_agree,
};
use chaos_rig::evidence::{self, Journal};
use proto_client::v1;
use serde::Serialize;

use super::{
    cluster::Cluster,
    history::Recording,
    traffic::{ENVIRONMENT, writer_path},
};
use crate::{error::BenchError, log_progress};

const PAGE_SIZE: u32 = 10_000;
/// The number of violations that are printed. All of them are counted.
const VIOLATIONS_SHOWN_MAX: usize = 10;

/// The combined result of all checkers.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct CheckSummary {
    /// The number of records in each node's journal. Their hash chain is verified.
    pub(super) records: u64,
    /// The number of secrets seeded before the first fault that still exist.
    pub(super) secrets: u64,
    /// The number of violations. A passing run has none.
    pub(super) violations_total: u64,
    /// Descriptions of the first violations.
    pub(super) violations: Vec<String>,
}

impl CheckSummary {
    fn add(&mut self, count: usize, violations: impl Iterator<Item = String>) {
        self.violations_total += count as u64;
        self.violations.extend(violations.take(VIOLATIONS_SHOWN_MAX - self.violations.len()));
    }

    fn add_result(&mut self, result: CheckResult) {
        self.add(result.findings_total, result.findings.into_iter().map(|finding| finding.description));
    }

    fn add_node_result(&mut self, node: usize, result: CheckResult) {
        self.add(result.findings_total, result.findings.iter().map(|finding| format!("node {node}: {}", finding.description)));
    }
}

/// Runs all checkers against the recorded history and the state of each node.
pub(super) async fn check_all(cluster: &Cluster, recording: &Recording) -> Result<CheckSummary, BenchError> {
    let operations = &recording.operations;
    let replica_states = evidence::replica_states(cluster.node_clients()).await?;
    let mut findings = CheckSummary { records: replica_states.first().map_or(0, |state| state.seq), ..CheckSummary::default() };
    findings.add_result(replicas_agree(&replica_states));
    for (node, client) in (1..).zip(cluster.node_clients()) {
        log_progress(&format!("reading the journal of node {node}: {} records", findings.records));
        let Journal { first_seq, records, violation } = evidence::journal(client, 1).await?;
        let violation = violation.or_else(|| (first_seq != 1).then(|| format!("its journal starts at record {first_seq}")));
        findings.add(violation.iter().len(), violation.iter().map(|violation| format!("node {node}: {violation}")));
        findings.add_node_result(node, exactly_once(operations, &records));
        findings.add_node_result(node, every_read_is_audited(operations, &records));
        findings.add_node_result(node, journal_matches_history(operations, &records));
    }
    findings.add_result(no_stale_reads(operations));
    let mut secrets = Vec::new();
    for writer in (0..recording.writes_by_writer.len()).filter(|writer| recording.writes_by_writer[*writer] > 0) {
        secrets.push(evidence::secret(cluster.client(), ENVIRONMENT, &writer_path(writer), evidence::text).await?);
    }
    findings.add_result(no_lost_writes(operations, &secrets));
    findings.add_result(no_phantom_values(operations, &secrets));
    findings.secrets = count_seeded_secrets(cluster).await?;
    Ok(findings)
}

async fn count_seeded_secrets(cluster: &Cluster) -> Result<u64, BenchError> {
    let mut request = v1::ListRequest {
        environment: ENVIRONMENT.to_owned(),
        prefix: "seed/".to_owned(),
        recursive: true,
        limit: PAGE_SIZE,
        ..Default::default()
    };
    let mut count = 0;
    loop {
        let page = cluster.client().secrets().list(request.clone()).await.map_err(BenchError::cluster("list the secrets"))?;
        count += page.entries.len() as u64;
        if page.next_cursor.is_empty() {
            return Ok(count);
        }
        request.cursor = page.next_cursor;
    }
}
