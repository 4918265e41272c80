//! What must hold after every fault: nothing that anybody was told is lost, doubled or older than what was told before, and every node
//! has the same journal.

use chaos_history::{
    CheckResult, every_read_is_audited, exactly_once, journal_matches_history, no_lost_writes, no_phantom_values, no_stale_reads,
    replicas_agree,
};
use chaos_rig::evidence::{self, Journal};
use proto_client::v1;
use serde::Serialize;

use super::{
    cluster::Stage,
    history::Told,
    traffic::{ENVIRONMENT, path_of},
};
use crate::{error::Fault, say};

const PAGE: u32 = 10_000;
/// Complaints that are shown; all are counted.
const SHOWN: usize = 10;

/// What was found.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Findings {
    /// Records on the journal of every node, link by link.
    pub(super) records: u64,
    /// Secrets that were put before the first fault and are there.
    pub(super) secrets: u64,
    /// What does not hold: none is good.
    pub(super) broken: u64,
    /// The first of them, in words.
    pub(super) complaints: Vec<String>,
}

impl Findings {
    fn add(&mut self, count: usize, complaints: impl Iterator<Item = String>) {
        self.broken += count as u64;
        self.complaints.extend(complaints.take(SHOWN - self.complaints.len()));
    }

    fn judged(&mut self, verdict: CheckResult) {
        self.add(verdict.findings_total, verdict.findings.into_iter().map(|finding| finding.description));
    }

    fn judged_at(&mut self, node: usize, verdict: CheckResult) {
        self.add(verdict.findings_total, verdict.findings.iter().map(|finding| format!("node {node}: {}", finding.description)));
    }
}

/// Checks everything.
pub(super) async fn all(stage: &Stage, told: &Told) -> Result<Findings, Fault> {
    let operations = &told.operations;
    let replica_states = evidence::replica_states(stage.each()).await?;
    let mut findings = Findings { records: replica_states.first().map_or(0, |standing| standing.seq), ..Findings::default() };
    findings.judged(replicas_agree(&replica_states));
    for (node, client) in (1..).zip(stage.each()) {
        say(&format!("reading the journal of node {node}: {} records", findings.records));
        let Journal { first_seq, records, violation } = evidence::journal(client, 1).await?;
        let violation = violation.or_else(|| (first_seq != 1).then(|| format!("its journal begins at record {first_seq}")));
        findings.add(violation.iter().len(), violation.iter().map(|violation| format!("node {node}: {violation}")));
        findings.judged_at(node, exactly_once(operations, &records));
        findings.judged_at(node, every_read_is_audited(operations, &records));
        findings.judged_at(node, journal_matches_history(operations, &records));
    }
    findings.judged(no_stale_reads(operations));
    let mut secrets = Vec::new();
    for writer in (0..told.written.len()).filter(|writer| told.written[*writer] > 0) {
        secrets.push(evidence::secret(stage.client(), ENVIRONMENT, &path_of(writer), evidence::text).await?);
    }
    findings.judged(no_lost_writes(operations, &secrets));
    findings.judged(no_phantom_values(operations, &secrets));
    findings.secrets = count_seeds(stage).await?;
    Ok(findings)
}

async fn count_seeds(stage: &Stage) -> Result<u64, Fault> {
    let mut request = v1::ListRequest {
        environment: ENVIRONMENT.to_owned(),
        prefix: "seed/".to_owned(),
        recursive: true,
        limit: PAGE,
        ..Default::default()
    };
    let mut count = 0;
    loop {
        let page = stage.client().secrets().list(request.clone()).await.map_err(Fault::cluster("list the secrets"))?;
        count += page.entries.len() as u64;
        if page.next_cursor.is_empty() {
            return Ok(count);
        }
        request.cursor = page.next_cursor;
    }
}
