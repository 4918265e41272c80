//! Scans secrets for due dates and expiries. Every node updates its counts; the leader also requests rotations and raises
//! notices.

use super::counts::Counts;
use super::metrics;
use super::service::PostureContext;
use super::viewer::Viewer;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::posture::limits::{EXPIRY_ROTATIONS_MAX, NOTICE_SECRETS_MAX};
use node_domain::areas::posture::{ExpirySettings, ExpiryStep, PostureSystemCommand, Stage};
use node_domain::ids::SecretId;
use node_domain::operation::Operation;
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
        let is_leader = shared.context.replica.is_leader() && view.state.check_level(Operation::ExpiryRotate).is_ok();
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
                tracing::warn!(why, "a rotation or notice for expiring secrets was not recorded; it will be retried");
                break;
            }
        }
    }
}

/// Plans an environment's commands: one that rotates expiring secrets, and one notice per owner and expiry stage.
fn steps(viewer: &Viewer, env: &Environment) -> Vec<PostureSystemCommand> {
    let state = viewer.state();
    let environment = &env.metadata.name;
    let now = viewer.now;
    let capacity = EXPIRY_ROTATIONS_MAX.saturating_sub(state.rotation().environment(environment).queued.len());
    let mut rotations = BTreeSet::new();
    let mut notices = BTreeMap::<(&str, Stage), BTreeSet<SecretId>>::new();
    for secret in env.secrets.values() {
        let (secrets, limit) = match state.expiry_step(environment, secret, now) {
            None => continue,
            Some(ExpiryStep::Rotate) => (&mut rotations, capacity),
            Some(ExpiryStep::Notify(stage)) => (notices.entry((&secret.about.owner, stage)).or_default(), NOTICE_SECRETS_MAX),
        };
        if secrets.len() < limit {
            secrets.insert(secret.id);
        }
    }
    let rotate = (!rotations.is_empty())
        .then(|| PostureSystemCommand::RotateExpiring { environment: environment.clone(), secrets: rotations });
    let notify = notices
        .into_iter()
        .filter(|((owner, stage), _)| !state.is_notice_too_soon(environment, owner, *stage, now))
        .map(|((owner, stage), secrets)| PostureSystemCommand::Notify {
            environment: environment.clone(),
            owner: owner.to_owned(),
            stage,
            secrets,
        });
    rotate.into_iter().chain(notify).collect()
}
