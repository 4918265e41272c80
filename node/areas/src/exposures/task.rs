//! The leader's task: records the values that leavers (offboarded people) know, summarizes records before they are archived, and
//! prunes old rows.

use super::{summary, unrestored};
use crate::feature::FeatureContext;
use crate::stored::comparisons;
use node_core::engine::View;
use node_core::journal_index;
use node_core::status::Refused;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::exposures::{BATCH_SIZE, ExposureCause, ExposuresSystemCommand, HOLDERS_MAX};
use node_domain::ids::{PrincipalName, Revision, Stamp};
use node_domain::migration;
use node_services::api::audit::index_error;
use node_services::api::audit::offload_read;
use node_services::api::known_values;
use node_services::periodic;
use node_services::request::{Reply, ServiceContext};
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PERIOD: Duration = Duration::from_secs(1);
const RETRY: Backoff = Backoff::from_millis(1_000, 60_000);
/// How often unread segments are tried again, and old values are pruned.
const MAINTENANCE_PERIOD: Duration = Duration::from_secs(600);
/// Pruning starts at this many rows. Below it, rows of replaced values are kept, because a restore from a snapshot can bring
/// those values back.
const PRUNE_FROM_ROWS: usize = HOLDERS_MAX / 4;
const SETTLE_TIMEOUT: Duration = Duration::from_secs(4);
const SETTLE_POLL: Duration = Duration::from_millis(25);

pub(super) async fn run(FeatureContext { services, replica, .. }: FeatureContext) {
    let mut pause = PERIOD;
    let mut backoff = RETRY;
    let mut next_maintenance = Instant::now();
    let mut is_corrected = false;
    loop {
        sleep(std::mem::replace(&mut pause, PERIOD)).await;
        if !replica.is_leader() || !migration::is_done(&services.view().state) {
            continue;
        }
        let mut outcome = search_leavers(&services).await;
        if !is_corrected {
            outcome = outcome.and(comparisons::withdraw_exposures(&services).await.map(|is_done| is_corrected = is_done));
        }
        if next_maintenance <= Instant::now() {
            next_maintenance = Instant::now() + MAINTENANCE_PERIOD;
            outcome = outcome.and(prune(&services).await).and(summary::retry_unread(&services).await);
        }
        match outcome.and(summary::advance(&services).await) {
            Ok(true) => {
                pause = Duration::ZERO;
                backoff = RETRY;
            }
            Ok(false) => backoff = RETRY,
            // Only a failback can bring lost records back, and `audit verify` reports their loss.
            Err(why) if services.missing_records().is_some_and(|missing| missing.is_lost()) => {
                tracing::debug!(%why, "the search for exposures stays unfinished");
                pause = backoff.next_delay();
            }
            Err(why) => {
                tracing::warn!(%why, "the audit log could not be searched for exposures; it will be retried");
                pause = backoff.next_delay();
            }
        }
    }
}

/// Returns the newest view, after waiting up to `SETTLE_TIMEOUT` for pending leaver searches and the fingerprint backfill.
///
/// `State::exposure_gap` reports whether exposures are still missing.
pub(crate) async fn settled_view(services: &ServiceContext) -> Arc<View> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    loop {
        let view = services.view();
        let is_settled = view.state.areas().exposures.pending().next().is_none() && !view.state.has_unparsed_values();
        if is_settled || deadline <= Instant::now() {
            return view;
        }
        sleep(SETTLE_POLL).await;
    }
}

pub(super) async fn submit(services: &ServiceContext, step: ExposuresSystemCommand) -> Reply<()> {
    periodic::submit(&services.engine, "exposures", AreaSystemCommand::Exposures(step)).await.map_err(Refused::unavailable)
}

/// Runs the search for every pending leaver. Continues after a failure, and returns the first error.
async fn search_leavers(services: &ServiceContext) -> Reply<()> {
    let pending: Vec<_> = services.view().state.areas().exposures.pending().map(|(name, left)| (name.clone(), left)).collect();
    let mut outcome = Ok(());
    for (leaver, left) in pending {
        outcome = outcome.and(search_leaver(services, leaver, left).await);
    }
    outcome
}

async fn search_leaver(services: &ServiceContext, leaver: PrincipalName, left: Revision) -> Reply<()> {
    // Without lost records, the search records what it finds but stays pending, because a failback may bring them back.
    let is_complete = journal_index::check_fetched(services).map_err(index_error);
    let names = known_values::principal_names(services, &leaver, Stamp(0)).await?;
    let mut known = known_values::for_leaver(services, &leaver, Stamp(0)).await?;
    unrestored::add_reads(services, &names, &mut known).await;
    let mut rest = known_values::versions_to_record(&services.view().state, &known, &ExposureCause::Leaver(leaver.clone()));
    let mut is_last = false;
    while !is_last && (is_complete.is_ok() || !rest.is_empty()) {
        let versions = rest.split_off(rest.len().saturating_sub(BATCH_SIZE));
        is_last = rest.is_empty() && is_complete.is_ok();
        submit(services, ExposuresSystemCommand::Found { leaver: leaver.clone(), left, versions, is_last }).await?;
    }
    is_complete
}

async fn prune(services: &ServiceContext) -> Reply<()> {
    let view = services.view();
    if view.state.areas().exposures.value_rows() < PRUNE_FROM_ROWS {
        return Ok(());
    }
    let secrets = offload_read(move || Ok(Vec::from_iter(view.state.prunable_exposures()))).await?;
    for batch in secrets.chunks(BATCH_SIZE) {
        submit(services, ExposuresSystemCommand::Prune { secrets: batch.to_vec() }).await?;
    }
    Ok(())
}
