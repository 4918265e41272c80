//! `Secrets.Activity`: who changed which secrets, from this node's journal. It shows only paths that the caller may list, and no reads.

use crate::api::audit::offload_read;
use crate::api::watch::{READ_RECORDS, describe_change};
use crate::api::{convert, listing, people};
use crate::request::{Caller, Committed, Reply, ServiceContext};
use node_core::status::Refused;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::{Effect, Operation};
use node_domain::state::ListFilter;
use node_domain::{Command, Event, Rejection};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use storage::journal_index::{Page, RecordFilter, Search, Subject};

/// Steps of the search for one page. Each reads up to `READ_RECORDS` records, of which the caller may see none.
const STEPS_PER_PAGE: usize = 32;

/// What a request asks about.
pub(super) struct Query {
    environment: EnvironmentName,
    target: Target,
}

enum Target {
    Folder(Folder),
    Secret(SecretPath),
}

impl Query {
    pub(super) fn parse(request: &v1::ActivityRequest) -> Result<Query, Rejection> {
        let target = match (request.path.is_empty(), request.prefix.is_empty()) {
            (true, _) => Target::Folder(Folder::parse(&request.prefix)?),
            (false, true) => Target::Secret(convert::path(&request.path)?),
            (false, false) => return Err(Rejection::invalid("give either a prefix or a path, not both")),
        };
        Ok(Query { environment: EnvironmentName::parse(&request.environment)?, target })
    }

    /// The command that authorizes and records it.
    pub(super) fn command(&self) -> Command {
        let environment = self.environment.clone();
        match &self.target {
            Target::Folder(folder) => Command::Search { environment, prefix: folder.clone().into() },
            Target::Secret(path) => Command::History { environment, path: path.clone() },
        }
    }

    /// Selects the records that may concern the query. `secret` is the id of the secret at its path.
    fn filters(&self, secret: Option<u64>) -> Vec<RecordFilter> {
        let subject = match &self.target {
            Target::Folder(folder) if !folder.as_str().is_empty() => Some(Subject::Prefix(folder.as_str().to_owned())),
            _ => None,
        };
        let filter = |operation: &Operation| RecordFilter {
            // The subject of a move is its source, which may be outside the folder.
            subject: subject.clone().filter(|_| *operation != Operation::SecretMove),
            environment: Some(self.environment.to_string()),
            secret,
            operation: Some(*operation as u16),
            outcome: Some(Outcome::Done),
            ..RecordFilter::default()
        };
        Operation::ALL.iter().filter(|operation| operation.effect() == Effect::SecretChange).map(filter).collect()
    }

    /// Converts a record, unless it is no change of a secret that the caller asked about and may list.
    fn to_change(&self, record: &[u8], visible: &ListFilter<'_>) -> Reply<Option<v1::SecretActivity>> {
        let leaf = Leaf::decode(record).map_err(|error| Refused::fault("read the journal", &error))?;
        let event: Event = codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?;
        let Some((change, versions)) = describe_change(&event) else { return Ok(None) };
        let moved_to = match &event {
            Event::SecretMoved { to, .. } | Event::SecretRenamed { to, .. } => Some(to.as_str()),
            _ => None,
        };
        let path = Some(leaf.subject).filter(|path| visible.allows(path));
        let moved_to = moved_to.filter(|path| visible.allows(path));
        let is_requested = |path: &str| match &self.target {
            Target::Folder(folder) => folder.contains(path),
            Target::Secret(_) => true,
        };
        Ok(path.into_iter().chain(moved_to).any(is_requested).then(|| v1::SecretActivity {
            index: leaf.seq,
            stamp_ms: leaf.stamp_us / 1000,
            actor: leaf.actor.to_owned(),
            change: change.to_string(),
            path: path.unwrap_or_default().to_owned(),
            moved_to: moved_to.unwrap_or_default().to_owned(),
            versions,
            operation: event.operation().word().to_owned(),
        }))
    }
}

/// Returns one page, newest first, for a query whose command has been committed.
pub(super) async fn page(
    services: &ServiceContext,
    caller: &Caller,
    done: &Committed,
    query: &Query,
    request: &v1::ActivityRequest,
) -> Reply<v1::ActivityResponse> {
    let state = &done.view.state;
    let environment = state.environment(&query.environment)?;
    let secret = match &query.target {
        Target::Secret(path) => Some(environment.secret(path)?),
        Target::Folder(_) => None,
    };
    // Older records belong to a deleted environment of the same name.
    let created = secret.map_or(environment.metadata.created, |secret| secret.created.max(environment.metadata.created));
    let since_us = request.from_ms.saturating_mul(1000).max(created.0);
    let filters = query.filters(secret.map(|secret| secret.id.0));
    let end = if request.before_index == 0 { done.index } else { request.before_index.min(done.index) };
    let visible = state.list_filter(&caller.access(&done.view, caller.token_for_reply(&done.view)?), &query.environment);
    let size = listing::page_size(request.limit);

    let _permit = services.streams.journal_reads.acquire().await.ok();
    let index = services.index.clone();
    let (start, mut search) = offload_read(move || {
        index.first_since(since_us).map(|start| (start, Search::any_of(index.clone(), filters, start..end, false)))
    })
    .await?;
    let mut changes = Vec::new();
    for _ in 0..STEPS_PER_PAGE {
        if changes.len() > size || search.remaining() == 0 {
            break;
        }
        let found;
        (search, found) = offload_read(move || search.next_page(READ_RECORDS).map(|found| (search, found))).await?;
        let Some(Page::Found(records)) = found else { continue };
        for (_, record) in &records {
            changes.extend(query.to_change(record, &visible)?);
        }
    }
    let next_before_index = match changes.get(size) {
        Some(omitted) => omitted.index + 1,
        None if search.remaining() > 0 => start.max(search.retained_from()) + search.remaining(),
        None => 0,
    };
    changes.truncate(size);
    Ok(v1::ActivityResponse {
        display_names: people::display_names(state, changes.iter().map(|change| &change.actor)),
        changes,
        next_before_index,
        incomplete_before_ms: incomplete_before_ms(services, start).await?,
        index: done.index,
    })
}

/// The time of this node's oldest record, if a period that starts at the record `start` may have older ones. Otherwise 0.
async fn incomplete_before_ms(services: &ServiceContext, start: u64) -> Reply<u64> {
    let first = services.journal.first_seq();
    if first <= 1 || start > first {
        return Ok(0);
    }
    let Some(oldest) = services.read_journal(first, 1).await?.into_iter().next() else { return Ok(0) };
    Ok(Leaf::decode(&oldest.leaf).map_err(|error| Refused::fault("read the journal", &error))?.stamp_us / 1000)
}
