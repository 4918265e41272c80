//! `holdfast audit verify`: recomputes the hash chain of a node or an exported bundle.

use std::{
    fs::File,
    io::{BufReader, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::chain::Link;
use serde_json::{Value, json};

use super::{
    completeness,
    export::{Head, fetch_head, parse_link, pick_node, stream_records},
    verify_signed::SignedArgs,
};
use crate::{
    exit::{Cause, ErrorContext, Exit, Failure},
    journal::{
        ChainContext, RawRecord, bundle,
        finding::{Damage, Finding, Unit},
        hex, unhex,
        verify::{End, FINDINGS_MAX, Verdict, Verifier},
    },
    nodes::{self, Node},
    output::{coverage, missing_records},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast audit verify
  holdfast audit verify --all-nodes
  holdfast audit verify --bundle journal.hfj
  holdfast audit verify --bundle december.hfj --from-head 120000:9f2c… --expect-head 150000:07d3…
  holdfast audit verify --expect-head 90:4be1…
  holdfast audit verify --proof 3072.tlog-proof --keys holdfast.keys
  holdfast audit verify --checkpoint 2026-12.checkpoint --bundle journal.hfj --keys holdfast.keys
  holdfast audit verify --report soc2-2026 --keys holdfast.keys
  holdfast audit verify --report soc2-2026 --readers readers.json --bundle 2026.hfj --keys holdfast.keys

The chain alone proves that no single record was changed. With a head hash saved elsewhere, it also proves that the audit log was not rewritten.";

/// Recomputes the chain.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Verify {
    /// Verify an exported bundle against --expect-head or signed files, or else against the cluster.
    #[arg(long, value_name = "FILE", conflicts_with = "all_nodes")]
    bundle: Option<PathBuf>,
    /// Verify every member, and check that their chains match.
    #[arg(long)]
    all_nodes: bool,
    /// First record to verify (default: the oldest that the node holds).
    #[arg(long, value_name = "RECORD", conflicts_with = "bundle")]
    from_seq: Option<u64>,
    /// A record number and its chain hash, saved earlier, that the first record must follow from.
    #[arg(long, value_name = "RECORD:HEX", value_parser = Anchor::parse)]
    from_head: Option<Anchor>,
    /// A chain hash, saved earlier, that the chain must reach at the given record or at its end.
    #[arg(long, value_name = "[RECORD:]HEX", value_parser = Anchor::parse_expected)]
    expect_head: Option<Anchor>,
    #[command(flatten)]
    signed: SignedArgs,
}

/// A chain hash that was saved outside the cluster, with its record number. `None` means the last record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Anchor {
    seq: Option<u64>,
    link: Link,
}

impl Anchor {
    fn parse_expected(text: &str) -> Result<Anchor, String> {
        let (seq, link) = match text.split_once(':') {
            Some((seq, link)) => (Some(seq.parse().map_err(|_| "the record must be a number")?), link),
            None => (None, text),
        };
        let link = unhex(link).ok_or("a chain hash must have 64 hexadecimal digits")?;
        Ok(Anchor { seq, link })
    }

    fn parse(text: &str) -> Result<Anchor, String> {
        let anchor = Anchor::parse_expected(text)?;
        if anchor.seq.is_some() { Ok(anchor) } else { Err("write RECORD:HEX".to_owned()) }
    }

    /// Whether record `first` directly follows the anchor.
    fn precedes(&self, first: Option<u64>) -> bool {
        self.seq.zip(first).is_some_and(|(seq, first)| seq.checked_add(1) == Some(first))
    }
}

/// The verification result for one node or bundle.
struct Report {
    source: String,
    unit: Unit,
    first_seq: Option<u64>,
    /// The first record was trusted, because the chain hash before it is unknown.
    unanchored: bool,
    /// How many of the records were read from the backup store.
    archived: u64,
    /// The older records that the node lacks.
    missing: Option<v1::MissingRecords>,
    /// Why nothing outside a bundle confirms its chain, which anyone can recompute for altered records.
    unconfirmed: Option<String>,
    verdict: Verdict,
}

async fn fetch_node_head(node: &Node) -> Result<Head, Failure> {
    fetch_head(node.client()?).await
}

/// Compares the last record number and chain hash of a bundle with the cluster's. The error says why they are not confirmed.
async fn confirm_with_cluster(session: &Session, last: Option<(u64, Link)>) -> Result<(), String> {
    let (seq, link) = last.ok_or("it has no records")?;
    session.token().ok_or("there is no saved chain hash or cluster to compare it with")?;
    let fetch = async {
        let mut records = stream_records(&session.client().await?, seq, seq).await?;
        let record = records.next().await.transpose().context(|| format!("read record {seq}"))?;
        record.as_ref().map(parse_link).transpose()
    };
    let found: Result<Option<Link>, Failure> = fetch.await;
    if found.map_err(|failure| format!("it was not compared with the cluster: {failure:#}"))? == Some(link) {
        Ok(())
    } else {
        Err(format!("the cluster does not have its record {seq}, so it was altered, or is of another cluster"))
    }
}

impl Verify {
    pub(super) fn is_offline(&self) -> bool {
        self.signed.is_given()
    }

    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.signed.is_given() {
            return self.signed.run(session, self.bundle.as_deref());
        }
        if let Some(path) = &self.bundle {
            let mut report = self.verify_bundle(path)?;
            if self.expect_head.is_none() && report.verdict.findings_total == 0 {
                report.unconfirmed = confirm_with_cluster(session, report.verdict.last).await.err();
            }
            return print_results(session, &[report], None);
        }
        if self.all_nodes {
            return self.verify_all_nodes(session).await;
        }
        let (address, node, head) = pick_node(&session.client().await?).await?;
        let head = completeness::wait_for_search(session, &node, head, self.from_seq).await?;
        let report = self.verify_node(session, &address, &node, &head, None).await?;
        print_results(session, &[report], None)
    }

    fn verify_bundle(&self, path: &Path) -> Result<Report, Failure> {
        let name = path.display().to_string();
        let failed = |error: std::io::Error| Failure::io(format!("cannot read {name}"), &error);
        let file = File::open(path).map_err(failed)?;
        let mut first_seq = None;
        let mut unanchored = false;
        let verdict = bundle::verify(BufReader::with_capacity(1 << 20, file), |origin| {
            first_seq = origin.first_seq;
            let (origin, mismatch) = self.apply_anchor(origin);
            unanchored = origin.prev_link.is_none();
            let mut verifier = self.build_verifier(origin, None);
            if let Some(finding) = mismatch {
                verifier.add_finding(finding);
            }
            verifier
        });
        let verdict = self.check_anchors(verdict.map_err(failed)?, first_seq, None);
        Ok(Report {
            source: name,
            unit: Unit::Byte,
            first_seq,
            unanchored,
            archived: 0,
            missing: None,
            unconfirmed: None,
            verdict,
        })
    }

    async fn verify_all_nodes(&self, session: &Session) -> Result<(), Failure> {
        let (nodes, is_complete) = nodes::all(session).await?;
        let mut heads = Vec::new();
        let mut failed = Vec::new();
        for node in &nodes {
            match fetch_node_head(node).await {
                Ok(head) => heads.push((node, head)),
                Err(failure) => failed.push((node, failure)),
            }
        }
        // One node that has all records is evidence enough.
        if heads.iter().all(|(_, head)| completeness::missing_since(head, self.from_seq).is_some()) {
            for (node, head) in std::mem::take(&mut heads) {
                heads.push((node, completeness::wait_for_search(session, node.client()?, head, self.from_seq).await?));
            }
        }
        let Some(common) = heads.iter().map(|(_, head)| head.message.seq).min() else {
            return failed.pop().map_or(is_complete, |(_, failure)| Err(failure));
        };
        let mut reports = Vec::new();
        for (node, head) in &heads {
            reports.push(self.verify_node(session, &node.address, node.client()?, head, Some(common)).await?);
        }
        print_results(session, &reports, Some(common))?;
        let Some((_, first)) = failed.first() else { return is_complete };
        let missed = nodes::names(failed.iter().map(|(node, _)| *node));
        let what = format!("verified {} of {} nodes; missed {missed}", heads.len(), nodes.len());
        Err(Failure::new(Exit::Partial, what, first.why()).hint("verify the others when they answer"))
    }

    /// Verifies one node up to its own head, and remembers the chain hash at record `common`.
    async fn verify_node(
        &self,
        session: &Session,
        address: &str,
        node: &Client,
        head: &Head,
        common: Option<u64>,
    ) -> Result<Report, Failure> {
        let message = &head.message;
        let missing = completeness::missing_since(head, self.from_seq).cloned();
        let first = self.from_seq.filter(|_| missing.is_none()).unwrap_or(message.first_seq).max(1);
        let origin = ChainContext {
            cluster: Some(head.cluster),
            epoch: Some(message.epoch),
            first_seq: Some(first),
            last_seq: Some(message.seq),
            prev_link: None,
        };
        let (origin, mismatch) = self.apply_anchor(origin.with_genesis());
        let unanchored = origin.prev_link.is_none();
        let mut verifier = self.build_verifier(origin, common);
        mismatch.into_iter().for_each(|finding| verifier.add_finding(finding));
        let archived = head.note_archived(first, session);
        let bar = session.out.progress((message.seq + 1).saturating_sub(first), "verifying");
        let mut position = 0;
        if first <= message.seq {
            let mut records = stream_records(node, first, message.seq).await?;
            while let Some(record) = records.next().await {
                let record = record.context(|| "read all records".to_owned())?;
                position += 1;
                verifier.push(RawRecord { seq: record.seq, chain: parse_link(&record)?, leaf: record.leaf.to_vec(), position });
                bar.inc(1);
            }
        }
        bar.finish_and_clear();
        let verdict = verifier.finish(End::Stream { position: position + 1 });
        let verdict = self.check_anchors(verdict, Some(first), Some((message.seq, head.chain)));
        let source = format!("node {} ({address})", message.node_id);
        Ok(Report {
            source,
            unit: Unit::Position,
            first_seq: Some(first),
            unanchored,
            archived,
            missing,
            unconfirmed: None,
            verdict,
        })
    }

    /// Uses `--from-head` as the starting hash if it directly precedes the first record. Returns a finding if the journal
    /// contradicts it.
    fn apply_anchor(&self, origin: ChainContext) -> (ChainContext, Option<Finding>) {
        let anchor = self.from_head.filter(|anchor| anchor.precedes(origin.first_seq));
        let Some((seq, link)) = anchor.and_then(|anchor| Some((anchor.seq?, anchor.link))) else { return (origin, None) };
        let differs = |found: &Link| *found != link;
        let mismatch = origin.prev_link.filter(differs).map(|found| {
            let damage = Damage::Anchor { seq, found, expected: link };
            Finding { damage, position: None }
        });
        // A mismatch is reported once. The records are then checked against their own starting hash.
        let before = if mismatch.is_some() { origin.prev_link } else { Some(link) };
        (ChainContext { prev_link: before, ..origin }, mismatch)
    }

    fn build_verifier(&self, origin: ChainContext, common: Option<u64>) -> Verifier {
        let verifier = Verifier::new(origin);
        let wanted = [self.expect_head.and_then(|anchor| anchor.seq), self.from_head.and_then(|anchor| anchor.seq), common];
        wanted.into_iter().flatten().fold(verifier, Verifier::capture_link)
    }

    /// Compares the chain with the saved hashes, and with the head that the node claims.
    ///
    /// `--from-head` usually names the record right before the first one. Otherwise its record must be among those that were verified: a
    /// journal that begins later or ends earlier lacks records.
    fn check_anchors(&self, mut verdict: Verdict, first: Option<u64>, claimed: Option<(u64, Link)>) -> Verdict {
        let last = verdict.last;
        let expect_head = self.expect_head.map(|anchor| (anchor.seq, anchor.link));
        let from_head = self.from_head.filter(|anchor| !anchor.precedes(first));
        let claimed = claimed.filter(|(seq, _)| *seq > 0).map(|(seq, link)| (Some(seq), link));
        let expectations = [expect_head, from_head.map(|anchor| (anchor.seq, anchor.link)), claimed];
        for (seq, expected) in expectations.into_iter().flatten() {
            let at_end = last.filter(|(last, _)| seq.is_none_or(|seq| seq == *last));
            let remembered = seq.and_then(|seq| verdict.captured.get(&seq).map(|link| (seq, *link)));
            let (seq, found) = at_end.or(remembered).unwrap_or((seq.unwrap_or(0), Link::default()));
            if found != expected {
                verdict.add(Finding { damage: Damage::Head { seq, found, expected }, position: None });
            }
        }
        verdict
    }
}

impl Report {
    fn last_seq(&self) -> u64 {
        self.verdict.last.map_or(0, |(seq, _)| seq)
    }

    fn to_json(&self) -> Value {
        json!({
            "source": self.source,
            "first": self.first_seq,
            "last": self.last_seq(),
            "records": self.verdict.records,
            "archived": self.archived,
            "missing": self.missing.as_ref().map(missing_records::to_json),
            "chain": self.verdict.last.map(|(_, link)| hex(&link)),
            "first_taken_as_given": self.unanchored,
            "findings": self.verdict.findings.iter().map(|finding| finding.to_json(self.unit)).collect::<Vec<_>>(),
            "findings_total": self.verdict.findings_total,
        })
    }

    fn write_text(&self, out: &mut dyn Write) -> std::io::Result<()> {
        let chain = self.verdict.last.map(|(seq, link)| format!("; the chain ends in {seq}:{}", hex(&link))).unwrap_or_default();
        let Verdict { records, .. } = self.verdict;
        match self.unconfirmed {
            Some(_) => writeln!(out, "{}: NOT VERIFIED: its {records} records agree only with each other{chain}", self.source)?,
            None => writeln!(out, "{}: {records} records verified{chain}", self.source)?,
        }
        if self.archived > 0 {
            writeln!(out, "  {} of them were read from the backup store", self.archived)?;
        }
        if let Some(missing) = &self.missing {
            writeln!(out, "  {}", missing.text)?;
        }
        if let (true, Some(first), true) = (self.unanchored, self.first_seq, self.verdict.records > 0) {
            writeln!(
                out,
                "  record {first} is trusted as it is: the chain hash before it is unknown (give it with --from-head)"
            )?;
        }
        for finding in &self.verdict.findings {
            writeln!(out, "  {}", finding.message(self.unit))?;
        }
        let more = self.verdict.findings_total.saturating_sub(FINDINGS_MAX);
        if more > 0 { writeln!(out, "  and {more} more") } else { Ok(()) }
    }
}

/// Prints the reports; fails when one has findings, the chains differ at `common`, or older records are not known to exist.
fn print_results(session: &Session, reports: &[Report], common: Option<u64>) -> Result<(), Failure> {
    let agree = common.map(|common| agree_at(reports, common));
    let documents: Vec<_> = reports.iter().map(Report::to_json).collect();
    let is_valid = reports.iter().all(|report| report.verdict.findings_total == 0) && agree != Some(false);
    let is_complete = completeness::check(&reports.iter().map(|report| report.missing.as_ref()).collect::<Vec<_>>());
    let is_complete = is_complete.and_then(|()| {
        let gaps = reports.iter().filter_map(|report| Some(format!("{}: {}", report.source, report.unconfirmed.as_ref()?)));
        coverage::require_complete(gaps).map_err(|failure| {
            failure.hint("give --expect-head with the hash that the export printed, or --checkpoint and --keys")
        })
    });
    let document =
        json!({ "sound": is_valid && is_complete.is_ok(), "reports": documents, "compared_at": common, "agree": agree });
    session.out.show(&document, |out| {
        for report in reports {
            report.write_text(out)?;
        }
        match (common, agree) {
            (Some(common), Some(true)) => writeln!(out, "all {} chains are the same at record {common}", reports.len()),
            (Some(common), Some(false)) => writeln!(out, "the chains differ at record {common}"),
            _ => Ok(()),
        }
    })?;
    if is_valid {
        return is_complete;
    }
    let damaged = reports.iter().find_map(|report| Some((report, report.verdict.findings.first()?)));
    let (what, why) = match damaged {
        Some((report, finding)) => {
            (format!("the journal of {} failed verification", report.source), finding.message(report.unit))
        }
        None => ("the nodes hold different journals".to_owned(), "their chains differ at the same record".to_owned()),
    };
    Err(Failure::new(Exit::Integrity, what, why).caused_by(Cause::DamagedJournal))
}

/// Whether all nodes have the same chain hash at `common`, the newest record that all of them have.
fn agree_at(reports: &[Report], common: u64) -> bool {
    let mut links = reports.iter().map(|report| report.verdict.captured.get(&common));
    let first = links.next().flatten();
    // An empty journal has no chain hash to compare.
    common == 0 || (first.is_some() && links.all(|link| link == first))
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
