//! What must hold after every fault: nothing that anybody was told is lost, doubled or older than what was told before, and every node
//! has the same journal.

use chaos_history::{
    Verdict, exactly_once, journal_is_the_history, never_stale, nothing_acknowledged_is_lost, nothing_is_made_up,
    nothing_revealed_without_record, replicas_are_equal,
};
use chaos_rig::evidence::{self, Journal};
use proto_client::v1;
use serde::Serialize;

use super::{
    history::Told,
    stage::Stage,
    traffic::{ENVIRONMENT, path_of},
};
use crate::{fault::Fault, say};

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

    fn judged(&mut self, verdict: Verdict) {
        self.add(verdict.findings_total, verdict.findings.into_iter().map(|finding| finding.what));
    }

    fn judged_at(&mut self, node: usize, verdict: Verdict) {
        self.add(verdict.findings_total, verdict.findings.iter().map(|finding| format!("node {node}: {}", finding.what)));
    }
}

/// Checks everything.
pub(super) async fn all(stage: &Stage, told: &Told) -> Result<Findings, Fault> {
    let operations = &told.operations;
    let standings = evidence::standings(stage.each()).await?;
    let mut findings = Findings { records: standings.first().map_or(0, |standing| standing.seq), ..Findings::default() };
    findings.judged(replicas_are_equal(&standings));
    for (node, client) in (1..).zip(stage.each()) {
        say(&format!("reading the journal of node {node}: {} records", findings.records));
        let Journal { first_seq, records, flaw } = evidence::journal(client, 1).await?;
        let flaw = flaw.or_else(|| (first_seq != 1).then(|| format!("its journal begins at record {first_seq}")));
        findings.add(flaw.iter().len(), flaw.iter().map(|flaw| format!("node {node}: {flaw}")));
        findings.judged_at(node, exactly_once(operations, &records));
        findings.judged_at(node, nothing_revealed_without_record(operations, &records));
        findings.judged_at(node, journal_is_the_history(operations, &records));
    }
    findings.judged(never_stale(operations));
    let mut secrets = Vec::new();
    for writer in (0..told.written.len()).filter(|writer| told.written[*writer] > 0) {
        secrets.push(evidence::secret(stage.client(), ENVIRONMENT, &path_of(writer), evidence::text).await?);
    }
    findings.judged(nothing_acknowledged_is_lost(operations, &secrets));
    findings.judged(nothing_is_made_up(operations, &secrets));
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
