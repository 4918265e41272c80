//! Withdraws the exposures that an earlier release opened because it had recorded a leaver's promotions as reads.

use super::submit;
use node_core::journal_index;
use node_core::stored::promotion_reads::{self, PromotionRead};
use node_domain::areas::exposures::{BATCH_SIZE, ExposuresSystemCommand, VersionId};
use node_domain::ids::{PrincipalName, SecretId, Stamp};
use node_services::api::audit::offload_read;
use node_services::api::known_values;
use node_services::request::{Reply, ServiceContext};
use std::collections::{BTreeMap, BTreeSet};

/// Withdraws those that no other record justifies. Returns `false` if it must be called again later.
pub(crate) async fn withdraw_exposures(services: &ServiceContext) -> Reply<bool> {
    let view = services.view();
    let exposures = &view.state.areas().exposures;
    // Only a complete audit log shows that a leaver never read a value. A restore has discarded records.
    if exposures.count() == 0 || !view.state.recovery().timelines().is_empty() {
        return Ok(true);
    }
    let is_complete = !exposures.has_backlog() && journal_index::check_fetched(services).is_ok();
    if !is_complete {
        return Ok(false);
    }
    let index = services.index.clone();
    let reads = offload_read(move || promotion_reads::find(&index, 0..u64::MAX)).await?;
    let mut by_leaver = BTreeMap::<&PrincipalName, BTreeSet<(&str, VersionId)>>::new();
    for leaf in reads.values().map(PromotionRead::leaf) {
        let version = VersionId { secret: SecretId(leaf.secret), number: leaf.version };
        for leaver in view.state.leavers_exposing(version) {
            by_leaver.entry(leaver).or_default().insert((leaf.actor, version));
        }
    }
    for (leaver, compared) in by_leaver {
        let names = known_values::principal_names(services, leaver, Stamp(0)).await?;
        let known = known_values::for_names(services, &names, Stamp(0)).await?;
        let mut versions = Vec::new();
        for (actor, version) in compared {
            let is_own = names.iter().any(|name| name.as_str() == actor);
            if is_own && !view.state.values_of(version).iter().any(|value| known.contains_key(value)) {
                versions.push(version);
            }
        }
        for batch in versions.chunks(BATCH_SIZE) {
            submit(services, ExposuresSystemCommand::Withdraw { leaver: leaver.clone(), versions: batch.to_vec() }).await?;
        }
    }
    Ok(true)
}
