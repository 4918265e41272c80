//! Finds a leaver's reads in the audit records that a restore or a standby promotion discarded.

use node_core::archive::{ArchiveError, UnrestoredSearch};
use node_domain::State;
use node_domain::areas::exposures::{Access, BATCH_SIZE, ValueId};
use node_domain::ids::{EnvironmentName, PrincipalName, SecretId};
use node_services::api::known_values::KnownValues;
use node_services::request::ServiceContext;
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeSet;
use std::time::Duration;

/// A backup location that is down must not hold back the leaver's other exposures.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Adds to `known` the values that `names` read according to the audit backup. The backup may lack the last records, so results
/// always report the restore as a coverage gap.
pub(super) async fn add_reads(services: &ServiceContext, names: &BTreeSet<PrincipalName>, known: &mut KnownValues) {
    if services.view().state.recovery().timelines().is_empty() {
        return;
    }
    match tokio::time::timeout(TIMEOUT, search(services, names, known)).await {
        Ok(Ok(()) | Err(ArchiveError::NoBackup)) => {}
        Ok(Err(why)) => tracing::warn!(%why, "unrestored audit records could not be searched for a leaver's reads"),
        Err(_) => tracing::warn!("the search of unrestored audit records for a leaver's reads timed out"),
    }
}

async fn search(services: &ServiceContext, names: &BTreeSet<PrincipalName>, known: &mut KnownValues) -> Result<(), ArchiveError> {
    let view = services.view();
    let actors = names.iter().map(ToString::to_string).collect::<BTreeSet<_>>();
    let mut search =
        UnrestoredSearch::new(services.archive.clone(), Box::new(move |leaf| actors.contains(leaf.actor)), false).await?;
    while let Some(found) = search.next(BATCH_SIZE).await? {
        known.extend(
            found.iter().filter_map(|(_, leaf)| read_values(&view.state, leaf)).flatten().map(|value| (value, Access::Read)),
        );
    }
    Ok(())
}

fn read_values(state: &State, leaf: &[u8]) -> Option<Vec<ValueId>> {
    let leaf = Leaf::decode(leaf).ok()?;
    let is_read = leaf.outcome == Outcome::Done && Access::from_operation(leaf.operation) == Some(Access::Read);
    let version = state.stored_version(&EnvironmentName::parse(leaf.environment).ok()?, SecretId(leaf.secret), leaf.version)?;
    // After a restore, the ids of lost secrets are reused. A version created after the read is therefore a different value.
    (is_read && version.created.0 <= leaf.stamp_us).then(|| ValueId::all_in(SecretId(leaf.secret), version).collect())
}
