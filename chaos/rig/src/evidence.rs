//! Collects the input of the checkers from an idle cluster: final secrets, replica states and journals (audit logs).

use std::time::{Duration, Instant};

use chaos_history::{FinalRegister, FinalVersion, Record, ReplicaState, VersionContent, replicas_agree};
use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::{chain, leaf::Leaf};

use crate::RigError;

/// How long replicas may take to converge after the workload has stopped.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// A stream from a node that is paused or partitioned is abandoned after this silence.
const STREAM_IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// Converts a byte value to text. Returns an empty string for a missing value or one of another kind.
#[must_use]
pub fn text(value: Option<&v1::Value>) -> String {
    match value.and_then(|value| value.kind.as_ref()) {
        Some(v1::value::Kind::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    }
}

/// Encodes a chain hash or a state digest in the form that the checkers compare.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// Reads every retained version of a secret. `name_of` converts a value to the string that represents it in the history.
///
/// # Errors
/// Fails if the secret does not exist or the cluster does not respond.
pub async fn secret(
    client: &Client,
    environment: &str,
    path: &str,
    name_of: fn(Option<&v1::Value>) -> String,
) -> Result<FinalRegister, RigError> {
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let history = client.secrets().history(request).await.map_err(RigError::from_client("list a secret's versions"))?;
    let retained = history.versions;
    let items = retained.iter().map(|retained| v1::GetManyItem { path: path.to_owned(), version: retained.version }).collect();
    let request = v1::GetManyRequest { environment: environment.to_owned(), items };
    let response = client.secrets().get_many(request).await.map_err(RigError::from_client("read a secret's versions"))?;
    let versions = retained.into_iter().zip(response.results).map(|(retained, result)| {
        let content = match result.result {
            Some(v1::get_many_result::Result::Found(found)) => VersionContent::Value(name_of(found.value.as_ref())),
            _ if retained.state() != v1::VersionState::Live => VersionContent::Deleted,
            Some(v1::get_many_result::Result::Refused(refused)) => VersionContent::Unreadable(refused.message),
            None => VersionContent::Unreadable("the response has no result for this version".to_owned()),
        };
        FinalVersion { version: retained.version, content }
    });
    let secret = history.secret.unwrap_or_default();
    let newest = secret.newest_version;
    let versions_kept = u64::from(secret.max_versions);
    Ok(FinalRegister { key: path.to_owned(), newest, versions_kept, versions: versions.collect() })
}

/// Returns the state of every replica at a common record. Each client must be connected to one node. Polls until the replicas
/// agree or a minute has passed, and returns the last result.
///
/// # Errors
/// Fails if a node still cannot be queried at the deadline.
pub async fn replica_states(nodes: &[Client]) -> Result<Vec<ReplicaState>, RigError> {
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
    loop {
        let replica_states = query_replicas(nodes).await;
        let have_converged = replica_states.as_ref().is_ok_and(|replica_states| replicas_agree(replica_states).holds());
        if have_converged || Instant::now() > deadline {
            return replica_states;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Each status request adds a record to the journal, so chain hashes are compared at the lowest sequence number that any node
/// reported. Status requests do not change the state, so the digests can be compared directly.
async fn query_replicas(nodes: &[Client]) -> Result<Vec<ReplicaState>, RigError> {
    let mut statuses = Vec::new();
    for client in nodes {
        let status = client.with_timeout(REQUEST_TIMEOUT).cluster().status(v1::StatusRequest {}).await;
        statuses.push(status.map_err(RigError::from_client("get a node's status"))?);
    }
    let lowest = statuses.iter().map(|status| status.seq).min().unwrap_or(0);
    let mut replica_states = Vec::new();
    for (client, status) in nodes.iter().zip(statuses) {
        let node = status.node_id;
        let request = v1::ExportRequest { from_seq: lowest, to_seq: lowest };
        let mut records = client.audit().export(request).await.map_err(RigError::from_client("read one record"))?;
        let record = records.next().await.and_then(Result::ok);
        let record = record
            .ok_or_else(|| RigError::new(format!("node {node}"), format!("record {lowest} is missing from its journal")))?;
        replica_states.push(ReplicaState { node, seq: lowest, chain: hex(&record.chain), digest: hex(&status.state_digest) });
    }
    Ok(replica_states)
}

/// One node's journal, and the result of verifying its hash chain.
#[derive(Debug)]
pub struct Journal {
    /// The sequence number of the first record that was read.
    pub first_seq: u64,
    /// The records from `first_seq` to the head.
    pub records: Vec<Record>,
    /// The first integrity violation, if there is one.
    pub violation: Option<String>,
}

/// Exports a node's journal from `from_seq` or its oldest retained record, whichever is later, and verifies the hash chain up to
/// the head.
///
/// # Errors
/// Fails if the node does not respond or the export is interrupted.
pub async fn journal(client: &Client, from_seq: u64) -> Result<Journal, RigError> {
    let client = client.with_timeout(REQUEST_TIMEOUT);
    let head = client.audit().head(v1::HeadRequest {}).await.map_err(RigError::from_client("get the head of a journal"))?;
    let mut verifier = ChainVerifier::new(&head, from_seq);
    let request = v1::ExportRequest { from_seq: verifier.journal.first_seq, to_seq: head.seq };
    let mut exported = client.audit().export(request).await.map_err(RigError::from_client("export a journal"))?;
    while let Some(record) = exported.next().await {
        let record = record.map_err(|error| RigError::new("export a journal", error))?;
        verifier.verify_record(record.seq, &record.leaf, &record.chain);
    }
    Ok(verifier.finish(&head))
}

/// A record's sequence number and chain hash, from which the following records can be verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChainPosition {
    /// The sequence number, or 0 before the first record.
    pub seq: u64,
    link: chain::Link,
}

impl ChainPosition {
    /// The position before the first record of the cluster that sent `head`.
    #[must_use]
    pub fn genesis(head: &v1::HeadResponse) -> ChainPosition {
        ChainPosition { seq: 0, link: chain::genesis(&head.cluster_id.as_ref().try_into().unwrap_or_default()) }
    }

    /// The position of the newest record in `head`.
    #[must_use]
    pub fn of_head(head: &v1::HeadResponse) -> ChainPosition {
        ChainPosition { seq: head.seq, link: head.chain.as_ref().try_into().unwrap_or_default() }
    }
}

/// Exports a node's records after `start` up to `to_seq`, and verifies that they continue the hash chain. Also returns the position
/// of the last one.
///
/// # Errors
/// Fails if the node does not respond, or does not send all of the records.
pub async fn journal_range(client: &Client, start: ChainPosition, to_seq: u64) -> Result<(Journal, ChainPosition), RigError> {
    let first_seq = start.seq + 1;
    let failed = |reason: String| RigError::new(format!("export records {first_seq} to {to_seq}"), reason);
    let journal = Journal { first_seq, records: Vec::new(), violation: None };
    let mut verifier = ChainVerifier { journal, next_seq: first_seq, link: Some(start.link) };
    let request = v1::ExportRequest { from_seq: first_seq, to_seq };
    let mut exported = client.audit().export(request).await.map_err(|error| failed(error.to_string()))?;
    while verifier.next_seq <= to_seq {
        let next = tokio::time::timeout(STREAM_IDLE_TIMEOUT, exported.next()).await.ok().flatten();
        let record = next.ok_or_else(|| failed(format!("record {} did not arrive", verifier.next_seq)))?;
        let record = record.map_err(|error| failed(error.to_string()))?;
        verifier.verify_record(record.seq, &record.leaf, &record.chain);
    }
    let end = ChainPosition { seq: to_seq, link: verifier.link.unwrap_or(start.link) };
    Ok((verifier.journal, end))
}

/// Verifies a journal's hash chain one record at a time.
struct ChainVerifier {
    journal: Journal,
    /// The sequence number that the next record must have.
    next_seq: u64,
    /// The chain hash of the previous record. `None` before the first record that is read, unless that is record 1.
    link: Option<chain::Link>,
}

impl ChainVerifier {
    fn new(head: &v1::HeadResponse, from_seq: u64) -> ChainVerifier {
        let first_seq = head.first_seq.max(from_seq);
        let cluster: [u8; 16] = head.cluster_id.as_ref().try_into().unwrap_or_default();
        let link = (first_seq == 1).then(|| chain::genesis(&cluster));
        ChainVerifier { journal: Journal { first_seq, records: Vec::new(), violation: None }, next_seq: first_seq, link }
    }

    fn verify_record(&mut self, seq: u64, leaf: &[u8], link: &[u8]) {
        let actual = link.try_into().unwrap_or_default();
        if seq != self.next_seq {
            self.note_violation(format!("journal gap: expected record {}, but found record {seq}", self.next_seq));
        }
        if self.link.is_some_and(|previous| chain::next(&previous, leaf) != actual) {
            self.note_violation(format!("broken hash chain: record {seq} has the wrong chain hash"));
        }
        self.next_seq = seq + 1;
        self.link = Some(actual);
        match Leaf::decode(leaf) {
            Ok(leaf) if leaf.seq != seq => {
                self.note_violation(format!("misplaced record: record {seq} contains the leaf of record {}", leaf.seq))
            }
            Ok(leaf) => self.journal.records.push(Record::of(&leaf)),
            Err(error) => self.note_violation(format!("corrupt record: record {seq} cannot be decoded: {error}")),
        }
    }

    fn finish(mut self, head: &v1::HeadResponse) -> Journal {
        let last = self.journal.records.last().map_or(0, |record| record.seq);
        if last != head.seq || self.link.is_none_or(|link| link.as_slice() != head.chain) {
            self.note_violation(format!(
                "head mismatch: the last record ({last}) and the head ({}) differ in sequence number or chain hash",
                head.seq
            ));
        }
        self.journal
    }

    fn note_violation(&mut self, violation: String) {
        self.journal.violation.get_or_insert(violation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_record::leaf::Outcome;

    const CLUSTER: [u8; 16] = [7; 16];

    /// The sequence number, encoded leaf and chain hash of a record.
    type Exported = (u64, Vec<u8>, chain::Link);

    fn leaf(seq: u64, subject: &str) -> Vec<u8> {
        let leaf = Leaf {
            cluster: CLUSTER,
            epoch: 1,
            seq,
            stamp_us: seq,
            operation: 12,
            outcome: Outcome::Done,
            version: 1,
            secret: 1,
            policies: 0,
            accessor: [0; 12],
            request: [0; 16],
            actor: "root",
            source: "1/here",
            environment: "development",
            subject,
            reason: "",
            detail: &[],
        };
        leaf.encode()
    }

    /// Builds a correctly chained journal whose leaves contain these sequence numbers, and its head.
    fn chained(numbers: &[u64]) -> (Vec<Exported>, v1::HeadResponse) {
        let mut link = chain::genesis(&CLUSTER);
        let records = (1..).zip(numbers).map(|(seq, number)| {
            link = chain::next(&link, &leaf(*number, "a"));
            (seq, leaf(*number, "a"), link)
        });
        let records: Vec<Exported> = records.collect();
        let cluster_id = CLUSTER.to_vec().into();
        let chain = link.to_vec().into();
        (records, v1::HeadResponse { cluster_id, chain, first_seq: 1, seq: numbers.len() as u64, ..Default::default() })
    }

    fn violation(records: &[Exported], head: &v1::HeadResponse, from_seq: u64) -> Option<String> {
        let mut verifier = ChainVerifier::new(head, from_seq);
        records.iter().for_each(|(seq, leaf, link)| verifier.verify_record(*seq, leaf, link));
        verifier.finish(head).violation
    }

    #[test]
    fn an_intact_journal_verifies_from_any_starting_record() {
        let (records, head) = chained(&[1, 2, 3]);
        assert_eq!(violation(&records, &head, 1), None);
        assert_eq!(violation(&records[1..], &head, 2), None);
    }

    #[test]
    fn a_modified_missing_or_misplaced_record_is_reported() {
        let (records, head) = chained(&[1, 2, 3]);
        let mut changed = records.clone();
        changed[1].1 = leaf(2, "b");
        assert_eq!(violation(&changed, &head, 1).unwrap(), "broken hash chain: record 2 has the wrong chain hash");
        assert_eq!(violation(&records[2..], &head, 2).unwrap(), "journal gap: expected record 2, but found record 3");
        assert!(violation(&records[..2], &head, 1).unwrap().starts_with("head mismatch: the last record (2) and the head (3)"));
        let (records, head) = chained(&[1, 3, 3]);
        assert_eq!(violation(&records, &head, 1).unwrap(), "misplaced record: record 2 contains the leaf of record 3");
    }
}
