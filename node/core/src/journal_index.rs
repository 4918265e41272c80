//! Who has read what: questions that people, rotation and reports ask the journal, answered by its index.

use crate::engine::{Engine, View};
use crate::repair::records::is_beginning;
use node_domain::areas::exposures::{Access, VersionId};
use node_domain::ids::{Accessor, BadName, EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use node_domain::operation::{Effect, Operation};
use node_domain::policy::Capability;
use proto_record::leaf::Outcome;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::journal::JournalError;
use storage::journal_index::{Deed, JournalIndex, Subject, Times, Wanted};

/// How often it is told how far the index has come.
const TELLING: Duration = Duration::from_secs(5);

/// Somebody who has read a version of a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reader {
    pub principal: PrincipalName,
    pub version: u64,
    /// When it was read last.
    pub last: Stamp,
    /// How often it was read in the time that was asked for.
    pub count: u64,
}

/// A version of a secret that somebody has read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    pub environment: EnvironmentName,
    pub secret: SecretId,
    pub version: u64,
    /// Where it stood when it was read last.
    pub path: SecretPath,
    /// When it was read last.
    pub last: Stamp,
    /// How often it was read in the time that was asked for.
    pub count: u64,
}

/// What became of the requests about one subject.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub read: u64,
    pub changed: u64,
    pub refused: u64,
}

/// Why there is no answer. None of these means that nobody has read anything.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// This node has yet to fetch older records from other members.
    #[error(
        "this node's journal starts at record {0}, and older records are still being fetched: use another node, or try again \
         later"
    )]
    Missing(u64),
    /// They were counted only where they lie on a node.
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
    GivenUp(#[from] tokio::task::JoinError),
}

/// Who has read a secret from then to the record `last`, wherever it stood: each principal with each version once.
///
/// # Errors
/// When that cannot be said here.
pub async fn readers(engine: &Engine, secret: SecretId, since: Stamp, last: Revision) -> Result<Vec<Reader>, Unanswered> {
    let wanted = Wanted { secret: Some(secret.0), ..reads() };
    let period = (since, Some(last));
    let mut all = disclosures(engine, wanted, period, |deed| (deed.actor.to_owned(), deed.version)).await?;
    let viewed = Wanted { secret: Some(secret.0), ..seen_in_requests() };
    for (key, times) in counted(engine, viewed, period, |deed| (deed.subject.to_owned(), deed.version)).await? {
        all.entry(key).or_default().add(times);
    }
    let reader = |((principal, version), Times { count, last_us }): ((String, u64), Times)| {
        Ok(Reader { principal: PrincipalName::parse(&principal)?, version, last: Stamp(last_us), count })
    };
    all.into_iter().map(reader).collect()
}

/// A read of a version, by this token. `None` stands for all tokens that do not matter to whoever asks.
pub type ReadBy = (PrincipalName, u64, Option<Accessor>);

/// Who has read which versions of a secret since then, by each of the tokens that `matters`.
///
/// # Errors
/// When that cannot be said here.
pub async fn reads_by_token(
    engine: &Engine,
    secret: SecretId,
    since: Stamp,
    matters: impl Fn(&Accessor) -> bool + Send + 'static,
) -> Result<BTreeSet<ReadBy>, Unanswered> {
    let wanted = Wanted { secret: Some(secret.0), ..reads() };
    let of = move |deed: &Deed<&str>| (deed.actor.to_owned(), deed.version, Some(Accessor(deed.accessor)).filter(&matters));
    let counted = counted(engine, wanted, (since, None), of).await?;
    counted.into_keys().map(|(principal, version, token)| Ok((PrincipalName::parse(&principal)?, version, token))).collect()
}

/// Which versions of which secrets a principal has read since then: each once.
///
/// # Errors
/// When that cannot be said here.
pub async fn seen_by(engine: &Engine, principal: &PrincipalName, since: Stamp) -> Result<Vec<Seen>, Unanswered> {
    let wanted = Wanted { actor: Some(principal.to_string()), ..reads() };
    let of = |deed: &Deed<&str>| (deed.environment.to_owned(), deed.secret, deed.version, deed.subject.to_owned());
    let mut all = disclosures(engine, wanted, (since, None), of).await?;
    let viewed = Wanted { subject: Some(Subject::Is(principal.to_string())), ..seen_in_requests() };
    for ((environment, secret, version, _), times) in counted(engine, viewed, (since, None), of).await? {
        let (view, name) = (engine.view(), EnvironmentName::parse(&environment)?);
        let Some(found) = view.state.environment(&name).ok().and_then(|home| home.secret_by_id(SecretId(secret))) else {
            continue;
        };
        all.entry((environment, secret, version, found.path.to_string())).or_default().add(times);
    }
    let mut seen: Vec<Seen> = Vec::new();
    for ((environment, secret, version, path), Times { count, last_us }) in all {
        let (environment, path) = (EnvironmentName::parse(&environment)?, SecretPath::parse(&path)?);
        let (secret, last) = (SecretId(secret), Stamp(last_us));
        match seen
            .last_mut()
            .filter(|before| (&before.environment, before.secret, before.version) == (&environment, secret, version))
        {
            // It was moved.
            Some(before) => {
                before.count += count;
                if last > before.last {
                    (before.path, before.last) = (path, last);
                }
            }
            None => seen.push(Seen { environment, secret, version, path, last, count }),
        }
    }
    Ok(seen)
}

/// The versions that a principal has read or written since then.
///
/// # Errors
/// When that cannot be said here.
pub async fn known_to(engine: &Engine, principal: &PrincipalName, since: Stamp) -> Result<Vec<(VersionId, Access)>, Unanswered> {
    let wanted = Wanted { actor: Some(principal.to_string()), outcome: Some(Outcome::Done), ..Wanted::default() };
    let of = |deed: &Deed<&str>| {
        Access::of(deed.operation).map(|access| (VersionId { secret: SecretId(deed.secret), number: deed.version }, access))
    };
    Ok(counted(engine, wanted, (since, None), of).await?.into_keys().flatten().collect())
}

/// The names of the tokens that a principal has created since then.
///
/// # Errors
/// When that cannot be said here.
pub async fn token_names(engine: &Engine, creator: &PrincipalName, since: Stamp) -> Result<Vec<PrincipalName>, Unanswered> {
    let (actor, operation) = (Some(creator.to_string()), Some(Operation::TokenCreate as u16));
    let wanted = Wanted { actor, operation, outcome: Some(Outcome::Done), ..Wanted::default() };
    let names = counted(engine, wanted, (since, None), |deed| PrincipalName::parse(deed.subject).ok()).await?;
    Ok(names.into_keys().flatten().collect())
}

/// Checks that this node has every record that is not archived.
///
/// # Errors
/// While it is fetching older ones from other members.
pub fn check_fetched(engine: &Engine) -> Result<(), Unanswered> {
    check_held((engine.journal.first_seq(), 0), Stamp(u64::MAX), &engine.view())
}

/// Who was refused at a path since then, `-` where no valid token was shown.
///
/// # Errors
/// When that cannot be said here.
pub async fn refused_at(
    engine: &Engine,
    (environment, path): (&EnvironmentName, &SecretPath),
    since: Stamp,
) -> Result<BTreeMap<String, Times>, Unanswered> {
    let subject = Some(Subject::Is(path.to_string()));
    let wanted = Wanted { subject, environment: Some(environment.to_string()), ..Wanted::default() };
    let counted = counted(engine, wanted, (since, None), |deed| (deed.actor.to_owned(), deed.operation, deed.outcome)).await?;
    let mut refused = BTreeMap::<String, Times>::new();
    for ((principal, operation, outcome), times) in counted {
        // Whoever asked for its readers in vain asked nothing of the secret.
        if outcome != Outcome::Done && is_about_secrets(operation) {
            refused.entry(principal).or_default().add(times);
        }
    }
    Ok(refused)
}

/// How often each secret below a folder was read, changed and refused since then, by the path under which that was asked.
///
/// # Errors
/// When that cannot be said here.
pub async fn totals(
    engine: &Engine,
    environment: &EnvironmentName,
    folder: &str,
    since: Stamp,
) -> Result<BTreeMap<String, Totals>, Unanswered> {
    let subject = (!folder.is_empty()).then(|| Subject::Begins(folder.to_owned()));
    let wanted = Wanted { subject, environment: Some(environment.to_string()), ..Wanted::default() };
    let of = |deed: &Deed<&str>| (deed.subject.to_owned(), deed.operation, deed.outcome, deed.secret > 0);
    let mut totals = BTreeMap::<String, Totals>::new();
    for ((path, operation, outcome, is_secret), times) in counted(engine, wanted, (since, None), of).await? {
        let total = match outcome {
            Outcome::Done => match Operation::from_number(operation).filter(|_| is_secret).map(Operation::effect) {
                Some(Effect::Disclosure) => &mut totals.entry(path).or_default().read,
                Some(Effect::SecretChange) => &mut totals.entry(path).or_default().changed,
                _ => continue,
            },
            _ if is_about_secrets(operation) => &mut totals.entry(path).or_default().refused,
            _ => continue,
        };
        *total += times.count;
    }
    Ok(totals)
}

/// Whether something is asked of a secret, rather than of a folder or the journal.
fn is_about_secrets(operation: u16) -> bool {
    use Capability::{Delete, Destroy, Metadata, Read, Update};
    let needed = Operation::from_number(operation).and_then(Operation::capability);
    matches!(needed, Some(Read | Update | Metadata | Delete | Destroy))
}

/// Whose last use is asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Whose {
    Token(Accessor),
    /// Any token in its name.
    Principal(String),
}

/// When each of these was used last, as far as the journal of this node reaches; `None` where it was not since then. A list is not refused for
/// it: what cannot be said is left out.
pub async fn last_uses(engine: &Engine, whose: Vec<Whose>, since: Stamp) -> Vec<Option<Stamp>> {
    let (index, asked) = (engine.index.clone(), whose.len());
    let wanted = |whose| match whose {
        Whose::Token(accessor) => Wanted { accessor: Some(accessor.0), ..Wanted::default() },
        Whose::Principal(name) => Wanted { actor: Some(name), ..Wanted::default() },
    };
    let found = raft::offload(move || {
        let from = index.first_since(since.0)?;
        index.last(&whose.into_iter().map(wanted).collect::<Vec<_>>(), from)
    });
    match found.await.map_err(Unanswered::from).and_then(|found| Ok(found?)) {
        Ok(found) => found.into_iter().map(|last| last.map(Stamp)).collect(),
        Err(error) => {
            tracing::warn!(%error, "the last use of tokens could not be looked up");
            vec![None; asked]
        }
    }
}

/// Every read that was allowed.
fn reads() -> Wanted {
    Wanted { operation: Some(Operation::SecretRead as u16), outcome: Some(Outcome::Done), ..Wanted::default() }
}

/// The versions that approvers saw before they were written. The subject of these records is the approver.
fn seen_in_requests() -> Wanted {
    Wanted { operation: Some(Operation::ChangeSeen as u16), ..reads() }
}

/// As `counted`, for reads together with the changes that sent a secret to a store or connection.
async fn disclosures<K: Ord + Send + 'static>(
    engine: &Engine,
    reads: Wanted,
    period: (Stamp, Option<Revision>),
    of: impl Fn(&Deed<&str>) -> K + Copy + Send + 'static,
) -> Result<BTreeMap<K, Times>, Unanswered> {
    let forwarded = Wanted { operation: Some(Operation::SecretForward as u16), ..reads.clone() };
    let mut all = counted(engine, reads, period, of).await?;
    for (key, times) in counted(engine, forwarded, period, of).await? {
        all.entry(key).or_default().add(times);
    }
    Ok(all)
}

/// Counts what fits since then, by what `of` makes of it.
async fn counted<K: Ord + Send + 'static>(
    engine: &Engine,
    wanted: Wanted,
    (since, last): (Stamp, Option<Revision>),
    of: impl Fn(&Deed<&str>) -> K + Send + 'static,
) -> Result<BTreeMap<K, Times>, Unanswered> {
    let (index, view) = (engine.index.clone(), engine.view());
    let first = engine.journal.first_seq();
    let (from, counted) = raft::offload(move || {
        let from = index.first_since(since.0)?;
        check_held((first, from), since, &view)?;
        let mut counted = BTreeMap::<K, Times>::new();
        let records = from..last.map_or(u64::MAX, |last| last.0 + 1);
        index.count_within(&wanted, records, |deed, times| counted.entry(of(&deed)).or_default().add(times))?;
        Ok::<_, Unanswered>((from, counted))
    })
    .await??;
    // Without a pin, records may have left the disk before the count began.
    check_held((engine.journal.first_seq(), from), since, &engine.view())?;
    Ok(counted)
}

/// Refuses a question that reaches back behind the first record here, where there was one before.
fn check_held((first, from): (u64, u64), since: Stamp, view: &View) -> Result<(), Unanswered> {
    if from > first || is_beginning(first, view.state.recovery().timelines()) {
        return Ok(());
    }
    match archived_before(first, view) {
        Some(last) if last < since => Ok(()),
        Some(_) => Err(Unanswered::Archived(first)),
        None => Err(Unanswered::Missing(first)),
    }
}

/// A time after which no record is missing here, where the record before the first that is here lies in the store.
fn archived_before(first: u64, view: &View) -> Option<Stamp> {
    let before = Revision(first.checked_sub(1)?);
    view.state.areas().archive.holding(before).map(|segment| segment.stamp)
}

/// The part of a time for which requests can be counted here: all of it, but for what lies in the store.
pub fn countable(engine: &Engine, since: Stamp) -> Stamp {
    let archived = archived_before(engine.journal.first_seq(), &engine.view());
    archived.map_or(since, |last| since.max(Stamp(last.0 + 1)))
}

/// Runs `count` with the [`countable`] start of a period, whose records stay on the disk meanwhile.
pub async fn count_since<F: Future>(engine: &Engine, since: Stamp, count: impl FnOnce(Stamp) -> F) -> F::Output {
    let _pin = engine.journal_pins.pin().await;
    count(countable(engine, since)).await
}

/// Tells how far the index has come, for as long as the node runs.
pub async fn tell(index: Arc<JournalIndex>) {
    loop {
        // It waits for a lock that the low-priority indexing thread holds.
        let index = index.clone();
        if let Ok(reach) = raft::offload(move || index.reach()).await {
            metrics::gauge!("holdfast_journal_unindexed_records").set((reach.records - reach.indexed) as f64);
        }
        tokio::time::sleep(TELLING).await;
    }
}
