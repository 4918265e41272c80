//! Finds the values of a snapshot that were destroyed afterwards.

use super::in_place::Change;
use crate::api::audit::offload_read;
use crate::request::ServiceContext;
use bytes::Bytes;
use node_core::archive::ArchiveSearch;
use node_core::engine::values::ValueKey;
use node_core::status::Refused;
use node_domain::ids::EnvironmentName;
use node_domain::operation::Operation;
use node_domain::secret::VersionState;
use node_domain::{Event, State};
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::collections::HashMap;
use storage::journal_index::{Page, RecordFilter, Search};

const PAGE_SIZE: usize = 256;

/// Sets `is_destroyed`: from the state for versions that it still has, and from the journal for those that were pruned since.
pub(super) async fn mark(
    services: &ServiceContext,
    environment: &EnvironmentName,
    old_state: &State,
    changes: &mut [Change],
) -> Result<(), Refused> {
    let view = services.view();
    let env = view.state.environment(environment)?;
    let mut pruned = HashMap::new();
    for change in changes {
        let Some((secret, number)) = change.value() else { continue };
        match env.secret_by_id(secret).and_then(|secret| secret.version(number)) {
            Some(version) => change.is_destroyed = version.state == VersionState::Destroyed,
            None => {
                pruned.insert((secret, number), change);
            }
        }
    }
    if pruned.is_empty() {
        return Ok(());
    }
    let operation = Some(Operation::SecretDestroy as u16);
    let environment = Some(environment.to_string());
    let filter = RecordFilter { operation, environment, ..RecordFilter::default() };
    let first = old_state.revision().min(view.state.revision()).0 + 1;
    let end = view.state.revision().0 + 1;
    let mut search = Search::new(services.index.clone(), filter.clone(), first..end, true);
    let archived = first.max(services.archive.first_seq())..search.retained_from().min(end);
    let mut archive_search = ArchiveSearch::new(services.archive.clone(), vec![filter], archived, 0..u64::MAX, true);
    loop {
        let page;
        (search, page) = offload_read(move || search.next_page(PAGE_SIZE).map(|page| (search, page))).await?;
        match page {
            Some(Page::Found(records)) => mark_recorded(&records, &mut pruned)?,
            Some(Page::Removed(records)) => archive_search.extend(records),
            None => break,
        }
    }
    while let Some(records) = archive_search.next(PAGE_SIZE).await.map_err(|why| Refused::unavailable(why.to_string()))? {
        mark_recorded(&records, &mut pruned)?;
    }
    Ok(())
}

fn mark_recorded(records: &[(u64, Bytes)], changes: &mut HashMap<ValueKey, &mut Change>) -> Result<(), Refused> {
    for (_, bytes) in records {
        let leaf = Leaf::decode(bytes).map_err(|error| Refused::fault("read the journal", &error))?;
        let event =
            codec::decode::<Event>(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?;
        let Event::SecretVersionsDestroyed { secret, versions, .. } = event else { continue };
        for change in versions.into_iter().filter_map(|version| changes.remove(&(secret, version))) {
            change.is_destroyed = true;
        }
    }
    Ok(())
}
