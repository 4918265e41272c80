//! Counts of secrets and pending rotations, for the status, the metrics and the health indicator `expiry`.

use super::timing::{Timing, Timings};
use super::viewer::Viewer;
use node_domain::areas::posture::Stage;
use node_domain::ids::EnvironmentName;
use node_domain::quantity;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const INDICATOR: &str = "expiry";

/// The fields are those of `ExpiryStatus` in the API.
#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) secrets: u64,
    pub(super) scheduled: u64,
    pub(super) expiring: u64,
    pub(super) overdue: u64,
    pub(super) pending_rotations: u64,
    pub(super) failing_rotations: u64,
    /// Overdue secrets that have a schedule. Only health shows this.
    pub(super) late: usize,
}

impl Counts {
    /// Counts what the viewer may list, in one environment or in all.
    pub(super) fn compute(viewer: &Viewer, only: Option<&EnvironmentName>) -> Counts {
        let state = viewer.state();
        let now = viewer.now;
        let mut counts = Counts::default();
        for env in state.environments().filter(|env| only.is_none_or(|only| *only == env.metadata.name)) {
            let name = &env.metadata.name;
            let rotation = state.rotation().environment(name);
            let mut timings = Timings::new(state, &viewer.dates, name, now);
            for secret in viewer.secrets(env) {
                let timing = timings.for_secret(secret);
                let run = rotation.runs.get(&secret.id);
                let is_expiring =
                    matches!(timing, Timing::Dated(_, Some(Stage::Expiring)) | Timing::Expires(_, Some(Stage::Expiring)))
                        || matches!(timing, Timing::Embedded(deadline) if !deadline.has_passed());
                let is_due = matches!(timing, Timing::Scheduled(due, _) if due <= now);
                let is_started = rotation.queued.contains_key(&secret.id) || run.is_some_and(|run| !run.is_published());
                counts.secrets += 1;
                counts.scheduled += u64::from(matches!(timing, Timing::Scheduled(..)));
                counts.expiring += u64::from(is_expiring);
                counts.overdue += u64::from(timing.is_overdue());
                counts.late += usize::from(matches!(timing, Timing::Scheduled(_, true)));
                counts.pending_rotations += u64::from(is_due || is_started);
                counts.failing_rotations += u64::from(run.is_some_and(|run| run.failures > 0));
            }
        }
        counts
    }
}

/// Builds the health indicator. Only overdue secrets cause a warning, because a large cluster always has expiring ones.
///
/// The indicator never fails, because overdue secrets stay readable.
pub(super) fn indicator(counts: Option<Counts>) -> Indicator {
    let Some(Counts { expiring, overdue, pending_rotations, .. }) = counts else {
        return pass(INDICATOR, "the secrets have not been counted yet".to_owned());
    };
    let text = format!(
        "{} expiring, {} overdue, and {} pending",
        quantity::count(expiring, "secret is", "secrets are"),
        quantity::count(overdue, "is", "are"),
        quantity::count(pending_rotations, "rotation is", "rotations are")
    );
    let indicator = match overdue {
        0 => pass(INDICATOR, text),
        _ => warn(INDICATOR, format!("{text}: holdfast posture --kind overdue lists them")),
    };
    indicator.with_value(expiring as f64, "secrets expiring")
}
