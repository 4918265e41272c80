//! Scans secrets for due dates and expiries. Every node updates its counts; the leader also raises notices.

use super::counts::Counts;
use super::metrics;
use super::service::PostureContext;
use super::viewer::Viewer;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::posture::limits::NOTICE_SECRETS_MAX;
use node_domain::areas::posture::{ExpirySettings, PostureSystemCommand, Stage};
use node_domain::ids::SecretId;
use node_domain::state::Environment;
use node_services::periodic::{STEPS_MAX, submit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TICK: Duration = Duration::from_secs(2);
/// The pause between scans is a millisecond per secret, up to this, so that scanning takes a small share of a core at any size.
const PAUSE_MAX: Duration = Duration::from_secs(300);

pub(super) async fn run(shared: Arc<PostureContext>) {
    let mut next_scan = Instant::now();
    let mut scanned_with = ExpirySettings::default();
    loop {
        tokio::time::sleep(TICK).await;
        let view = shared.services().view();
        metrics::set_cycle(&view.state);
        let settings = view.state.areas().posture.expiry();
        if Instant::now() < next_scan && *settings == scanned_with {
            continue;
        }
        scanned_with = settings.clone();
        next_scan = Instant::now() + Duration::from_millis(view.state.secret_count()).min(PAUSE_MAX);
        let is_leader = shared.context.replica.is_leader();
        let now = shared.now(&view.state);
        let viewer = Viewer::cluster(&shared, view, now);
        let scanned = raft::offload(move || {
            let environments = viewer.state().environments().filter(|_| is_leader);
            (Counts::compute(&viewer, None), environments.flat_map(|env| steps(&viewer, env)).take(STEPS_MAX).collect::<Vec<_>>())
        });
        let Ok((counts, steps)) = scanned.await else { return };
        *shared.counts.lock() = Some(counts);
        metrics::set_counts(counts);
        shared.services().rotation.set_late(counts.late);
        for step in steps {
            if let Err(why) = submit(shared.services(), "expiry", AreaSystemCommand::Posture(step)).await {
                tracing::warn!(why, "a notice for expiring secrets was not recorded; it will be retried");
                break;
            }
        }
    }
}

/// Plans an environment's commands: one notice per owner and expiry stage.
fn steps(viewer: &Viewer, env: &Environment) -> Vec<PostureSystemCommand> {
    let state = viewer.state();
    let environment = &env.metadata.name;
    let now = viewer.now;
    let mut notices = BTreeMap::<(&str, Stage), BTreeSet<SecretId>>::new();
    for secret in env.secrets.values() {
        let Some(stage) = state.due_notice(environment, secret, now) else { continue };
        let secrets = notices.entry((&secret.about.owner, stage)).or_default();
        if secrets.len() < NOTICE_SECRETS_MAX {
            secrets.insert(secret.id);
        }
    }
    notices
        .into_iter()
        .filter(|((owner, stage), _)| !state.is_notice_too_soon(environment, owner, *stage, now))
        .map(|((owner, stage), secrets)| PostureSystemCommand::Notify {
            environment: environment.clone(),
            owner: owner.to_owned(),
            stage,
            secrets,
        })
        .collect()
}
