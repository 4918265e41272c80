//! The leader's task that backfills credential fingerprints for values written by an earlier release. Each value is decrypted
//! once.

use super::submit;
use crate::feature::FeatureContext;
use node_domain::areas::exposures::{ExposuresSystemCommand, ParsedSecret};
use node_domain::decide::Purpose;
use node_domain::secret::{Secret, Version};
use node_domain::state::EnvironmentMetadata;
use node_services::api::audit::offload_read;
use node_services::request::{Reply, ServiceContext};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PERIOD: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Soft size limit of one batch, which becomes one record. The secret that crosses the limit is still included.
const RECORD_BYTES: usize = 32 << 10;

pub(crate) async fn run(FeatureContext { services, replica, .. }: FeatureContext) {
    loop {
        let started = Instant::now();
        if replica.is_leader()
            && services.view().state.has_unparsed_values()
            && let Err(why) = parse_all(&services).await
        {
            tracing::debug!(%why, "the fingerprints of earlier values were not recorded; it will be retried");
        }
        // Pause in proportion to the work: while an environment is sealed or a value is damaged, every pass scans all secrets
        // again.
        sleep((started.elapsed() * 20).clamp(PERIOD, PAUSE_MAX)).await;
    }
}

async fn parse_all(services: &Arc<ServiceContext>) -> Reply<()> {
    let view = services.view();
    let mut rest = offload_read(move || {
        let all =
            view.state.unsealed_environments().flat_map(|env| env.secrets.values().map(move |secret| (&env.metadata, secret)));
        Ok(Vec::from_iter(all.filter(|(_, secret)| secret.is_unparsed()).map(|(env, secret)| (env.clone(), secret.clone()))))
    })
    .await?;
    while !rest.is_empty() {
        let context = services.clone();
        let (secrets, later) = offload_read(move || Ok((next_batch(&context, &mut rest), rest))).await?;
        rest = later;
        if !secrets.is_empty() {
            submit(services, ExposuresSystemCommand::Parse { secrets }).await?;
        }
    }
    Ok(())
}

fn next_batch(services: &ServiceContext, rest: &mut Vec<(Arc<EnvironmentMetadata>, Arc<Secret>)>) -> Vec<ParsedSecret> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    while let Some((env, secret)) = rest.pop_if(|_| bytes < RECORD_BYTES) {
        let parse = |version: &Version| {
            let payload = services.values.find_uncached(&env.name, (secret.id, version.number)).ok()??;
            let opened = services.barrier.open(&env, Purpose::Comparison.clearance(&version.seal), &payload).ok()?;
            Some((version.number, services.barrier.value_fingerprints(opened.expose(), version.seal.structured)))
        };
        let versions: Vec<_> = secret.versions.iter().filter(|version| version.is_unparsed()).filter_map(parse).collect();
        bytes += versions.iter().map(|(_, fingerprints)| 32 + fingerprints.size_hint()).sum::<usize>();
        batch.extend((!versions.is_empty()).then_some((secret.id, versions)));
    }
    batch
}
