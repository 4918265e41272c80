//! What nodes at rest hold, in the terms of the judges.

use std::time::{Duration, Instant};

use chaos_history::{FinalSecret, FinalVersion, Record, ReplicaState, VersionContent, replicas_agree};
use futures::StreamExt;
use proto_client::{Client, v1};
use proto_record::{chain, leaf::Leaf};

use crate::RigError;

/// How long nodes may take to stand at the same record once nothing is asked of them.
const SETTLE: Duration = Duration::from_secs(60);
const ASK_AGAIN: Duration = Duration::from_millis(50);
const CALL: Duration = Duration::from_secs(30);

/// The bytes of a value as text; empty where it is none of bytes.
#[must_use]
pub fn text(value: Option<&v1::Value>) -> String {
    match value.and_then(|value| value.kind.as_ref()) {
        Some(v1::value::Kind::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    }
}

/// A link or a digest as the judges compare it.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// What the versions of a secret hold. `name_of` says what the history calls a value.
///
/// # Errors
/// When the secret is not there, or the cluster does not answer.
pub async fn secret(
    client: &Client,
    environment: &str,
    path: &str,
    name_of: fn(Option<&v1::Value>) -> String,
) -> Result<FinalSecret, RigError> {
    let asked = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let history = client.secrets().history(asked).await.map_err(RigError::call("look at a secret's versions"))?;
    let kept = history.versions;
    let items = kept.iter().map(|kept| v1::GetManyItem { path: path.to_owned(), version: kept.version }).collect();
    let request = v1::GetManyRequest { environment: environment.to_owned(), items };
    let answers = client.secrets().get_many(request).await.map_err(RigError::call("read a secret's versions"))?;
    let versions = kept.into_iter().zip(answers.results).map(|(kept, result)| {
        let content = match result.result {
            Some(v1::get_many_result::Result::Found(found)) => VersionContent::Value(name_of(found.value.as_ref())),
            _ if kept.state() != v1::VersionState::Live => VersionContent::Deleted,
            Some(v1::get_many_result::Result::Refused(refused)) => VersionContent::Unreadable(refused.message),
            None => VersionContent::Unreadable("it was not answered".to_owned()),
        };
        FinalVersion { version: kept.version, content }
    });
    let secret = history.secret.unwrap_or_default();
    let newest = secret.newest_version;
    let versions_kept = u64::from(secret.max_versions);
    Ok(FinalSecret { key: path.to_owned(), newest, versions_kept, versions: versions.collect() })
}

/// Where the nodes stand, at one record. Each client asks one node. They are asked until they agree or a minute is over, and what
/// they said last is given.
///
/// # Errors
/// When one does not answer in that time.
pub async fn replica_states(nodes: &[Client]) -> Result<Vec<ReplicaState>, RigError> {
    let deadline = Instant::now() + SETTLE;
    loop {
        let replica_states = stand(nodes).await;
        let equal = replica_states.as_ref().is_ok_and(|replica_states| replicas_agree(replica_states).holds());
        if equal || Instant::now() > deadline {
            return replica_states;
        }
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

/// Each question is itself a record, so nodes are compared at the lowest record that one of them named. States do not move with
/// questions, so their digests are compared as they are.
async fn stand(nodes: &[Client]) -> Result<Vec<ReplicaState>, RigError> {
    let mut statuses = Vec::new();
    for client in nodes {
        let status = client.with_timeout(CALL).cluster().status(v1::StatusRequest {}).await;
        statuses.push(status.map_err(RigError::call("ask a node where it stands"))?);
    }
    let lowest = statuses.iter().map(|status| status.seq).min().unwrap_or(0);
    let mut replica_states = Vec::new();
    for (client, status) in nodes.iter().zip(statuses) {
        let node = status.node_id;
        let request = v1::ExportRequest { from_seq: lowest, to_seq: lowest };
        let mut records = client.audit().export(request).await.map_err(RigError::call("read one record"))?;
        let record = records.next().await.and_then(Result::ok);
        let record = record.ok_or_else(|| RigError::new(format!("node {node}"), format!("it has no record {lowest}")))?;
        replica_states.push(ReplicaState { node, seq: lowest, chain: hex(&record.chain), digest: hex(&status.state_digest) });
    }
    Ok(replica_states)
}

/// One node's journal, checked link by link.
#[derive(Debug)]
pub struct Journal {
    /// The first record that was read.
    pub first_seq: u64,
    /// From there to the head.
    pub records: Vec<Record>,
    /// The first thing that does not fit.
    pub violation: Option<String>,
}

/// Exports a node's journal from `from_seq`, or from the first record that it holds, and recomputes its chain up to its head.
///
/// # Errors
/// When the node does not answer.
pub async fn journal(client: &Client, from_seq: u64) -> Result<Journal, RigError> {
    let client = client.with_timeout(CALL);
    let head = client.audit().head(v1::HeadRequest {}).await.map_err(RigError::call("ask for the head of a journal"))?;
    let mut walk = Walk::begin(&head, from_seq);
    let request = v1::ExportRequest { from_seq: walk.journal.first_seq, to_seq: head.seq };
    let mut exported = client.audit().export(request).await.map_err(RigError::call("export a journal"))?;
    while let Some(record) = exported.next().await {
        let record = record.map_err(|error| RigError::new("export a journal", error))?;
        walk.step(record.seq, &record.leaf, &record.chain);
    }
    Ok(walk.end(&head))
}

/// A journal as far as it was read.
struct Walk {
    journal: Journal,
    /// The number that the next record has to have.
    next: u64,
    /// The link of the previous record. `None` before the first record that is read, unless that is record 1.
    link: Option<chain::Link>,
}

impl Walk {
    fn begin(head: &v1::HeadResponse, from_seq: u64) -> Walk {
        let first_seq = head.first_seq.max(from_seq);
        let cluster: [u8; 16] = head.cluster_id.as_ref().try_into().unwrap_or_default();
        let link = (first_seq == 1).then(|| chain::genesis(&cluster));
        Walk { journal: Journal { first_seq, records: Vec::new(), violation: None }, next: first_seq, link }
    }

    fn step(&mut self, seq: u64, leaf: &[u8], link: &[u8]) {
        let given = link.try_into().unwrap_or_default();
        if seq != self.next {
            self.flawed(format!("record {seq} stands where record {} belongs", self.next));
        }
        if self.link.is_some_and(|before| chain::next(&before, leaf) != given) {
            self.flawed(format!("record {seq} does not have the link that its place gives it"));
        }
        self.next = seq + 1;
        self.link = Some(given);
        match Leaf::decode(leaf) {
            Ok(leaf) if leaf.seq != seq => self.flawed(format!("record {seq} has the leaf of record {}", leaf.seq)),
            Ok(leaf) => self.journal.records.push(Record::of(&leaf)),
            Err(error) => self.flawed(format!("record {seq}: {error}")),
        }
    }

    fn end(mut self, head: &v1::HeadResponse) -> Journal {
        let last = self.journal.records.last().map_or(0, |record| record.seq);
        if last != head.seq || self.link.is_none_or(|link| link.as_slice() != head.chain) {
            self.flawed(format!("it ends at record {last}, its head is at {}, or their links differ", head.seq));
        }
        self.journal
    }

    fn flawed(&mut self, violation: String) {
        self.journal.violation.get_or_insert(violation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_record::leaf::Outcome;

    const CLUSTER: [u8; 16] = [7; 16];

    /// Number, leaf and link of a record.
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

    /// A journal of leaves with these numbers, well chained, and its head.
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
        let mut walk = Walk::begin(head, from_seq);
        records.iter().for_each(|(seq, leaf, link)| walk.step(*seq, leaf, link));
        walk.end(head).violation
    }

    #[test]
    fn a_whole_journal_has_no_flaw_wherever_it_is_read_from() {
        let (records, head) = chained(&[1, 2, 3]);
        assert_eq!(violation(&records, &head, 1), None);
        assert_eq!(violation(&records[1..], &head, 2), None);
    }

    #[test]
    fn a_record_that_is_changed_missing_or_out_of_place_is_named() {
        let (records, head) = chained(&[1, 2, 3]);
        let mut changed = records.clone();
        changed[1].1 = leaf(2, "b");
        assert_eq!(violation(&changed, &head, 1).unwrap(), "record 2 does not have the link that its place gives it");
        assert_eq!(violation(&records[2..], &head, 2).unwrap(), "record 3 stands where record 2 belongs");
        assert!(violation(&records[..2], &head, 1).unwrap().starts_with("it ends at record 2, its head is at 3"));
        let (records, head) = chained(&[1, 3, 3]);
        assert_eq!(violation(&records, &head, 1).unwrap(), "record 2 has the leaf of record 3");
    }
}
