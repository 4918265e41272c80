//! `holdfast audit export`: writes audit records to a bundle for offline verification.

use std::{
    fs::{File, Permissions},
    io::{self, BufWriter, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use clap::Args;
use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::chain::{self, Link};
use serde_json::json;
use tempfile::NamedTempFile;

use super::{checkpoint, completeness, signed_bundle::boundary_proof_paths};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    journal::{
        bundle::{Header, Writer},
        hex,
    },
    nodes,
    output::{coverage, time},
    settings::Session,
};

/// Writes the journal to a bundle.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit export --out journal.hfj
  holdfast audit export --out november.hfj --from-seq 120000
  holdfast audit export --out 2026.hfj --since 2026-01-01 --until 2027-01-01
  holdfast audit verify --bundle journal.hfj

Store the chain hash that it prints separately from the bundle, so that nobody can tamper with both.")]
pub(crate) struct Export {
    /// The bundle file to create.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// First record to export (default: the oldest that the node holds).
    #[arg(long, value_name = "RECORD")]
    from_seq: Option<u64>,
    /// Last record to export (default: the newest).
    #[arg(long, value_name = "RECORD")]
    to_seq: Option<u64>,
    /// Export a period from this time, with one record on either side. Their proofs are written beside the bundle.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time, conflicts_with_all = ["from_seq", "to_seq"])]
    since: Option<u64>,
    /// End of that period, exclusive (default: now).
    #[arg(long, value_name = "TIME", value_parser = time::parse_time, conflicts_with_all = ["from_seq", "to_seq"])]
    until: Option<u64>,
}

/// The head of one node's journal.
pub(super) struct Head {
    pub(super) cluster: [u8; 16],
    pub(super) chain: Link,
    pub(super) message: v1::HeadResponse,
}

impl Head {
    /// Returns how many records from `first` on are archived in the backup store. If any are, notes that reading takes longer.
    pub(super) fn note_archived(&self, first: u64, session: &Session) -> u64 {
        let archived = self.message.held_seq.saturating_sub(first.max(self.message.first_seq));
        if archived > 0 {
            session.out.note(&format!("{archived} of the records are archived in the backup store: reading them takes longer"));
        }
        archived
    }
}

/// Fetches the head of the journal.
pub(super) async fn fetch_head(client: &Client) -> Result<Head, Failure> {
    let message = client.audit().head(v1::HeadRequest {}).await.context(|| "get the head of the journal".to_owned())?;
    let malformed = || Failure::new(Exit::Unexpected, "cannot use the head of the journal", "the node sent a malformed head");
    let cluster = message.cluster_id.as_ref().try_into().map_err(|_| malformed())?;
    let chain = message.chain.as_ref().try_into().map_err(|_| malformed())?;
    Ok(Head { cluster, chain, message })
}

/// Picks the first reachable node and returns its address, client and head. Records and head must come from the same node.
pub(super) async fn pick_node(client: &Client) -> Result<(String, Client, Head), Failure> {
    let mut last_failure = None;
    for (address, node) in client.each_node() {
        match fetch_head(&node).await {
            Ok(head) => return Ok((address, nodes::pin_client(node, head.message.node_id).await, head)),
            Err(failure) if failure.exit == Exit::Unavailable => last_failure = Some(failure),
            Err(failure) => return Err(failure),
        }
    }
    Err(last_failure.unwrap_or_else(|| Failure::usage("no node address was given", "--addr is empty", "give --addr")))
}

impl Export {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (_, node, head) = pick_node(&session.client().await?).await?;
        if self.since.zip(self.until).is_some_and(|(since, until)| since >= until) {
            return Err(Failure::usage("cannot export this period", "--since must be before --until", "swap them"));
        }
        let mut from_seq = self.from_seq;
        let mut to_seq = self.to_seq;
        if let Some(since) = self.since {
            let start = first_since(&node, since).await?.unwrap_or(u64::MAX);
            from_seq = Some(start.saturating_sub(1).min(head.message.seq).max(head.message.first_seq));
        }
        if let Some(until) = self.until {
            to_seq = first_since(&node, until).await?;
        }
        let first = from_seq.unwrap_or(head.message.first_seq).max(1);
        let last = to_seq.unwrap_or(head.message.seq).min(head.message.seq);
        if first > last {
            let why = format!("the journal holds records {} to {}", head.message.first_seq, head.message.seq);
            return Err(Failure::usage("there is nothing to export", why, "choose other records"));
        }
        let missing = completeness::missing_since(&head, self.from_seq).filter(|_| first == head.message.first_seq);
        let gap = missing.map(|missing| format!("{}; --from-seq {first} exports only the remaining records", missing.text));
        let proofs = self.prove_boundaries(session, &node, [first, last]).await?;
        let archived = head.note_archived(first, session);
        let before = link_before(&node, &head, first).await?;
        let header = Header::new(&head.cluster, head.message.epoch, first, last, before.as_ref());
        let failed = |error: io::Error| Failure::io(format!("cannot write {}", self.out.display()), &error);
        let mut records = stream_records(&node, first, last).await?;
        let (file, partial) = create_partial(&self.out).map_err(failed)?.into_parts();
        let mut bundle = Writer::new(BufWriter::new(file), &header).map_err(failed)?;
        let bar = session.out.progress(last + 1 - first, "exporting");
        let mut link = Link::default();
        while let Some(record) = records.next().await {
            let record = record.context(|| "read all records".to_owned())?;
            link = parse_link(&record)?;
            bundle.push(record.seq, &record.leaf, &link).map_err(failed)?;
            bar.inc(1);
        }
        let mut file = bundle.finish().map_err(failed)?;
        file.flush().and_then(|()| file.get_ref().sync_all()).map_err(failed)?;
        partial.persist_noclobber(&self.out).map_err(|refused| failed(refused.error))?;
        bar.finish_and_clear();
        for (path, text) in &proofs {
            let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
            written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
            session.out.note(&format!("keep {} beside the bundle", path.display()));
        }
        let document = json!({ "bundle": self.out, "first": first, "last": last, "chain": hex(&link), "archived": archived });
        let message = format!("records {first} to {last} are in {}; the chain ends in {last}:{}", self.out.display(), hex(&link));
        session.out.done(&document, &message)?;
        coverage::require_complete(gap)
    }

    /// When a period is exported, returns the proof files for its first and last record. They show that none between is missing.
    async fn prove_boundaries(
        &self,
        session: &Session,
        node: &Client,
        records: [u64; 2],
    ) -> Result<Vec<(PathBuf, String)>, Failure> {
        if self.since.is_none() && self.until.is_none() {
            return Ok(Vec::new());
        }
        let paths = boundary_proof_paths(&self.out);
        if let Some(path) = paths.iter().find(|path| path.exists()) {
            return Err(Failure::usage(format!("cannot write {}", path.display()), "it already exists", "choose another --out"));
        }
        let request = v1::ProveRequest { records: records.into(), checkpoint: checkpoint::create(session, node).await?.text };
        let response = node.proofs().prove(request).await.context(|| "prove the first and last record".to_owned())?;
        Ok(paths.into_iter().zip(response.proofs.into_iter().map(|proof| proof.text)).collect())
    }
}

/// Creates a file beside `bundle` that is removed unless it is renamed. A truncated bundle would later look as if it was tampered with.
fn create_partial(bundle: &Path) -> io::Result<NamedTempFile> {
    if bundle.symlink_metadata().is_ok() {
        return Err(rustix::io::Errno::EXIST.into());
    }
    let folder = bundle.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // The umask applies, as for any new file.
    tempfile::Builder::new()
        .prefix("audit-export-")
        .suffix(".partial")
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(folder)
}

/// Returns the number of the first record at or after `from_ms`.
pub(super) async fn first_since(node: &Client, from_ms: u64) -> Result<Option<u64>, Failure> {
    let request = v1::QueryRequest { from_ms, limit: 1, oldest_first: true, ..Default::default() };
    let action = || "find the records of the period".to_owned();
    let mut records = node.audit().query(request).await.context(action)?;
    Ok(records.next().await.transpose().context(action)?.map(|record| record.seq))
}

/// Streams a range of records from one node.
pub(super) async fn stream_records(
    node: &Client,
    from_seq: u64,
    to_seq: u64,
) -> Result<proto_client::Answers<v1::ExportedRecord>, Failure> {
    let request = v1::ExportRequest { from_seq, to_seq };
    node.audit().export(request).await.context(|| "read the journal".to_owned())
}

/// Parses the chain hash that the node sent with a record.
pub(super) fn parse_link(record: &v1::ExportedRecord) -> Result<Link, Failure> {
    let why = || format!("record {} has a malformed chain hash", record.seq);
    record.chain.as_ref().try_into().map_err(|_| Failure::new(Exit::Integrity, "cannot use the journal", why()))
}

/// Returns the chain hash before record `first`: the genesis hash, or the previous record's hash if the node still has it.
async fn link_before(node: &Client, head: &Head, first: u64) -> Result<Option<Link>, Failure> {
    if first == 1 {
        return Ok(Some(chain::genesis(&head.cluster)));
    }
    if first <= head.message.first_seq {
        return Ok(None);
    }
    let mut before = stream_records(node, first - 1, first - 1).await?;
    match before.next().await {
        Some(record) => parse_link(&record.context(|| "read the preceding record".to_owned())?).map(Some),
        None => Ok(None),
    }
}
