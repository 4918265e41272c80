//! Queries on the journal's index, such as who has read which secret. Used by audit requests, rotation and reports.

use crate::engine::{BackfillState, Engine, MissingRecords, View};
use crate::repair::records::starts_timeline;
use crate::stored::promotion_reads;
use node_domain::areas::exposures::{Access, VersionId};
use node_domain::ids::{Accessor, BadName, EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use node_domain::operation::{Effect, Operation};
use node_domain::policy::Capability;
use proto_record::leaf::Outcome;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::journal::JournalError;
use storage::journal_index::{Activity, JournalIndex, Occurrences, RecordFilter, Subject};

/// How often the indexing lag metric is updated.
const METRICS_EVERY: Duration = Duration::from_secs(5);

/// A principal that has read a version of a secret, or has used it through a proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reader {
    pub principal: PrincipalName,
    pub version: u64,
    /// When it was read last.
    pub last: Stamp,
    /// The number of reads in the queried period.
    pub count: u64,
}

/// A secret version that a principal has read, or has used through a proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadVersion {
    pub environment: EnvironmentName,
    pub secret: SecretId,
    pub version: u64,
    /// The secret's path at the last read.
    pub path: SecretPath,
    /// When it was read last.
    pub last: Stamp,
    /// The number of reads in the queried period.
    pub count: u64,
}

/// Request counts for one path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub read: u64,
    pub used: u64,
    pub changed: u64,
    pub refused: u64,
}

/// Why a query failed. None of these may be treated as an empty result.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// This node lacks older records.
    #[error(transparent)]
    Missing(MissingRecords),
    /// The period includes archived records, and only local ones are indexed.
    #[error(
        "the records before {0} are archived in the backup store and are not counted: choose a later time, or search them \
         (holdfast audit query)"
    )]
    Archived(u64),
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("an audit record contains an invalid value: {0}")]
    Name(#[from] BadName),
    #[error("the query was cancelled: {0}")]
    Cancelled(#[from] tokio::task::JoinError),
}

/// Returns the readers of a secret from `since` to record `last`, under any of its paths, once per principal and version.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn readers(engine: &Engine, secret: SecretId, since: Stamp, last: Revision) -> Result<Vec<Reader>, QueryError> {
    let filter = RecordFilter { secret: Some(secret.0), ..reads() };
    let mut all = disclosures(engine, filter, since, Some(last), |entry| (entry.actor.to_owned(), entry.version)).await?;
    let viewed = RecordFilter { secret: Some(secret.0), ..approver_views() };
    for (key, tally) in count_by(engine, viewed, since, Some(last), |entry| (entry.subject.to_owned(), entry.version)).await? {
        all.entry(key).or_default().merge(tally);
    }
    to_readers(all)
}

/// Like [`readers`], for those who used the secret through a proxy, and so did not see its value.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn users(engine: &Engine, secret: SecretId, since: Stamp, last: Revision) -> Result<Vec<Reader>, QueryError> {
    let filter = RecordFilter { secret: Some(secret.0), ..uses() };
    to_readers(count_by(engine, filter, since, Some(last), |entry| (entry.actor.to_owned(), entry.version)).await?)
}

/// Converts counts by principal and version.
fn to_readers(all: BTreeMap<(String, u64), Occurrences>) -> Result<Vec<Reader>, QueryError> {
    let reader = |((principal, version), Occurrences { count, last_us }): ((String, u64), Occurrences)| {
        Ok(Reader { principal: PrincipalName::parse(&principal)?, version, last: Stamp(last_us), count })
    };
    all.into_iter().map(reader).collect()
}

/// A principal, the version it read, and its token. The token is `None` if it is not relevant to the query.
pub type ReadBy = (PrincipalName, u64, Option<Accessor>);

/// Returns who has read which versions of a secret since `since`, with each token that `is_relevant` selects.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn reads_by_token(
    engine: &Engine,
    secret: SecretId,
    since: Stamp,
    is_relevant: impl Fn(&Accessor) -> bool + Send + 'static,
) -> Result<BTreeSet<ReadBy>, QueryError> {
    let filter = RecordFilter { secret: Some(secret.0), ..reads() };
    let key_of = move |entry: &Activity<&str>| {
        (entry.actor.to_owned(), entry.version, Some(Accessor(entry.accessor)).filter(&is_relevant))
    };
    // The result decides whether an old value may be revoked, so it must not leave out lost records.
    let first = engine.journal.first_seq();
    let index = engine.index.clone();
    let from = raft::offload(move || index.first_since(since.0)).await??;
    check_available(engine, first, from, since)?;
    let counts = count_by(engine, filter, since, None, key_of).await?;
    counts.into_keys().map(|(principal, version, token)| Ok((PrincipalName::parse(&principal)?, version, token))).collect()
}

/// Returns the secret versions that a principal has read since `since`, each once.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn read_by(engine: &Engine, principal: &PrincipalName, since: Stamp) -> Result<Vec<ReadVersion>, QueryError> {
    let filter = RecordFilter { actor: Some(principal.to_string()), ..reads() };
    let mut all = disclosures(engine, filter, since, None, version_key).await?;
    let viewed = RecordFilter { subject: Some(Subject::Exact(principal.to_string())), ..approver_views() };
    for ((environment, secret, version, _), tally) in count_by(engine, viewed, since, None, version_key).await? {
        let view = engine.view();
        let name = EnvironmentName::parse(&environment)?;
        let Some(found) = view.state.environment(&name).ok().and_then(|env| env.secret_by_id(SecretId(secret))) else {
            continue;
        };
        all.entry((environment, secret, version, found.path.to_string())).or_default().merge(tally);
    }
    to_versions(all)
}

/// Like [`read_by`], for the versions that the principal has used through a proxy.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn used_by(engine: &Engine, principal: &PrincipalName, since: Stamp) -> Result<Vec<ReadVersion>, QueryError> {
    let filter = RecordFilter { actor: Some(principal.to_string()), ..uses() };
    to_versions(count_by(engine, filter, since, None, version_key).await?)
}

/// The environment, secret id, version and path of a record.
type VersionKey = (String, u64, u64, String);

fn version_key(entry: &Activity<&str>) -> VersionKey {
    (entry.environment.to_owned(), entry.secret, entry.version, entry.subject.to_owned())
}

fn to_versions(all: BTreeMap<VersionKey, Occurrences>) -> Result<Vec<ReadVersion>, QueryError> {
    let mut seen: Vec<ReadVersion> = Vec::new();
    for ((environment, secret, version, path), Occurrences { count, last_us }) in all {
        let environment = EnvironmentName::parse(&environment)?;
        let path = SecretPath::parse(&path)?;
        let secret = SecretId(secret);
        let last = Stamp(last_us);
        match seen
            .last_mut()
            .filter(|before| (&before.environment, before.secret, before.version) == (&environment, secret, version))
        {
            // The same version under another path: the secret was moved.
            Some(before) => {
                before.count += count;
                if last > before.last {
                    before.path = path;
                    before.last = last;
                }
            }
            None => seen.push(ReadVersion { environment, secret, version, path, last, count }),
        }
    }
    Ok(seen)
}

/// Returns the versions that a principal has read or written since `since`.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn accessed_by(
    engine: &Engine,
    principal: &PrincipalName,
    since: Stamp,
) -> Result<Vec<(VersionId, Access)>, QueryError> {
    let filter = RecordFilter { actor: Some(principal.to_string()), outcome: Some(Outcome::Done), ..RecordFilter::default() };
    let key_of = |entry: &Activity<&str>| {
        Access::from_operation(entry.operation)
            .map(|access| (VersionId { secret: SecretId(entry.secret), number: entry.version }, access))
    };
    Ok(count_by(engine, filter, since, None, key_of).await?.into_keys().flatten().collect())
}

/// Returns the names of the tokens that a principal has created since `since`.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn token_names(engine: &Engine, creator: &PrincipalName, since: Stamp) -> Result<Vec<PrincipalName>, QueryError> {
    let actor = Some(creator.to_string());
    let operation = Some(Operation::TokenCreate as u16);
    let filter = RecordFilter { actor, operation, outcome: Some(Outcome::Done), ..RecordFilter::default() };
    let names = count_by(engine, filter, since, None, |entry| PrincipalName::parse(entry.subject).ok()).await?;
    Ok(names.into_keys().flatten().collect())
}

/// Checks that this node has every record that is not archived.
///
/// # Errors
/// While it is fetching older ones, or if they are lost.
pub fn check_fetched(engine: &Engine) -> Result<(), QueryError> {
    check_available(engine, engine.journal.first_seq(), 0, Stamp(u64::MAX))
}

/// Counts refused requests for a path since `since`, by principal (`-` without a valid token).
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn refusals_at(
    engine: &Engine,
    environment: &EnvironmentName,
    path: &SecretPath,
    since: Stamp,
) -> Result<BTreeMap<String, Occurrences>, QueryError> {
    let subject = Some(Subject::Exact(path.to_string()));
    let filter = RecordFilter { subject, environment: Some(environment.to_string()), ..RecordFilter::default() };
    let counts = count_by(engine, filter, since, None, |entry| (entry.actor.to_owned(), entry.operation, entry.outcome)).await?;
    let mut refused = BTreeMap::<String, Occurrences>::new();
    for ((principal, operation, outcome), tally) in counts {
        // A refused query for the secret's readers is not an attempt to access the secret.
        if outcome != Outcome::Done && targets_secret(operation) {
            refused.entry(principal).or_default().merge(tally);
        }
    }
    Ok(refused)
}

/// Counts reads, uses, changes and refusals of each secret below a folder since `since`, by requested path.
///
/// # Errors
/// If this node lacks the records or cannot read them.
pub async fn totals(
    engine: &Engine,
    environment: &EnvironmentName,
    folder: &str,
    since: Stamp,
) -> Result<BTreeMap<String, Totals>, QueryError> {
    let subject = (!folder.is_empty()).then(|| Subject::Prefix(folder.to_owned()));
    let filter = RecordFilter { subject, environment: Some(environment.to_string()), ..RecordFilter::default() };
    let key_of = |entry: &Activity<&str>| (entry.subject.to_owned(), entry.operation, entry.outcome, entry.secret > 0);
    let mut totals = BTreeMap::<String, Totals>::new();
    for ((path, operation, outcome, is_secret), tally) in count_by(engine, filter, since, None, key_of).await? {
        let total = match outcome {
            Outcome::Done if operation == Operation::SecretUse as u16 => &mut totals.entry(path).or_default().used,
            Outcome::Done => match Operation::from_number(operation).filter(|_| is_secret).map(Operation::effect) {
                Some(Effect::Disclosure) => &mut totals.entry(path).or_default().read,
                Some(Effect::SecretChange) => &mut totals.entry(path).or_default().changed,
                _ => continue,
            },
            _ if targets_secret(operation) => &mut totals.entry(path).or_default().refused,
            _ => continue,
        };
        *total += tally.count;
    }
    Ok(totals)
}

/// Whether an operation targets a secret, rather than a folder or the journal.
fn targets_secret(operation: u16) -> bool {
    use Capability::{Delete, Destroy, Metadata, Read, Update};
    let needed = Operation::from_number(operation).and_then(Operation::capability);
    matches!(needed, Some(Read | Update | Metadata | Delete | Destroy))
}

/// The token or principal for which to look up the last use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UsageSubject {
    Token(Accessor),
    /// Any token of this principal.
    Principal(String),
}

/// Returns the last use of each key in this node's journal, or `None` if there is none since `since`. A failed lookup also gives
/// `None`, so that it does not fail a listing.
pub async fn last_uses(engine: &Engine, usage: Vec<UsageSubject>, since: Stamp) -> Vec<Option<Stamp>> {
    let index = engine.index.clone();
    let count = usage.len();
    let filter = |usage| match usage {
        UsageSubject::Token(accessor) => RecordFilter { accessor: Some(accessor.0), ..RecordFilter::default() },
        UsageSubject::Principal(name) => RecordFilter { actor: Some(name), ..RecordFilter::default() },
    };
    let found = raft::offload(move || {
        let from = index.first_since(since.0)?;
        index.last(&usage.into_iter().map(filter).collect::<Vec<_>>(), from)
    });
    match found.await.map_err(QueryError::from).and_then(|found| Ok(found?)) {
        Ok(found) => found.into_iter().map(|last| last.map(Stamp)).collect(),
        Err(error) => {
            tracing::warn!(%error, "the last use of tokens could not be looked up");
            vec![None; count]
        }
    }
}

/// A filter for successful reads.
pub(crate) fn reads() -> RecordFilter {
    RecordFilter { operation: Some(Operation::SecretRead as u16), outcome: Some(Outcome::Done), ..RecordFilter::default() }
}

/// A filter for successful uses through a proxy.
fn uses() -> RecordFilter {
    RecordFilter { operation: Some(Operation::SecretUse as u16), ..reads() }
}

/// A filter for versions that approvers viewed before they were written. The subject of these records is the approver.
fn approver_views() -> RecordFilter {
    RecordFilter { operation: Some(Operation::ChangeSeen as u16), ..reads() }
}

/// Like `count_by`, for reads together with the changes that sent a secret to a store or connection.
async fn disclosures<K: Ord + Send + 'static>(
    engine: &Engine,
    reads: RecordFilter,
    since: Stamp,
    last: Option<Revision>,
    key_of: impl Fn(&Activity<&str>) -> K + Copy + Send + 'static,
) -> Result<BTreeMap<K, Occurrences>, QueryError> {
    let forwarded = RecordFilter { operation: Some(Operation::SecretForward as u16), ..reads.clone() };
    let mut all = count_by(engine, reads, since, last, key_of).await?;
    for (key, tally) in count_by(engine, forwarded, since, last, key_of).await? {
        all.entry(key).or_default().merge(tally);
    }
    Ok(all)
}

/// Counts the matching records in a period, grouped by `key_of`. Lost records are left out, because waiting would not bring them
/// back. The answer's coverage reports them as a gap. Reads that were only a promotion's comparisons are left out too.
async fn count_by<K: Ord + Send + 'static>(
    engine: &Engine,
    filter: RecordFilter,
    since: Stamp,
    last: Option<Revision>,
    key_of: impl Fn(&Activity<&str>) -> K + Send + 'static,
) -> Result<BTreeMap<K, Occurrences>, QueryError> {
    let check = |first, from| match check_available(engine, first, from, since) {
        Err(QueryError::Missing(missing)) if missing.is_lost() => Ok(()),
        checked => checked,
    };
    let first = engine.journal.first_seq();
    let index = engine.index.clone();
    let from = raft::offload(move || index.first_since(since.0)).await??;
    check(first, from)?;
    let index = engine.index.clone();
    let cache = engine.promotion_reads.clone();
    let counts = raft::offload(move || {
        let mut counts = BTreeMap::<K, Occurrences>::new();
        let records = from..last.map_or(u64::MAX, |last| last.0 + 1);
        index.count_within(&filter, records.clone(), |entry, tally| counts.entry(key_of(&entry)).or_default().merge(tally))?;
        promotion_reads::subtract(&cache, &filter, records, &key_of, &mut counts)?;
        Ok::<_, QueryError>(counts)
    })
    .await??;
    // Without a pin, records may have left the disk before the count began.
    check(engine.journal.first_seq(), from)?;
    Ok(counts)
}

/// Fails if a query that starts at the record `from` needs records from before `first`, the oldest one on this node.
fn check_available(engine: &Engine, first: u64, from: u64, since: Stamp) -> Result<(), QueryError> {
    let view = engine.view();
    if from > first || starts_timeline(first, view.state.recovery().timelines()) {
        return Ok(());
    }
    match archived_before(first, &view) {
        Some(last) if last < since => Ok(()),
        Some(_) => Err(QueryError::Archived(first)),
        None => {
            let searching = MissingRecords { records: 1..first.max(1), state: BackfillState::Searching };
            Err(QueryError::Missing(engine.missing_records().unwrap_or(searching)))
        }
    }
}

/// If the record before `first` is archived, returns a time after which all records are local.
fn archived_before(first: u64, view: &View) -> Option<Stamp> {
    let before = Revision(first.checked_sub(1)?);
    view.state.areas().archive.segment_of(before).map(|segment| segment.stamp)
}

/// Returns the start of the period that this node can count: `since`, or the end of the archived records if that is later.
pub fn countable_since(engine: &Engine, since: Stamp) -> Stamp {
    let archived = archived_before(engine.journal.first_seq(), &engine.view());
    archived.map_or(since, |last| since.max(Stamp(last.0 + 1)))
}

/// Runs `count` with the start from [`countable_since`], and keeps the period's records on disk meanwhile.
pub async fn count_since<F: Future>(engine: &Engine, since: Stamp, count: impl FnOnce(Stamp) -> F) -> F::Output {
    let _pin = engine.journal_pins.pin().await;
    count(countable_since(engine, since)).await
}

/// Updates the indexing lag metric for as long as the node runs.
pub async fn report_lag(index: Arc<JournalIndex>) {
    loop {
        // It waits for a lock that the low-priority indexing thread holds.
        let index = index.clone();
        if let Ok(progress) = raft::offload(move || index.progress()).await {
            metrics::gauge!("holdfast_journal_unindexed_records").set((progress.records - progress.indexed) as f64);
        }
        tokio::time::sleep(METRICS_EVERY).await;
    }
}
