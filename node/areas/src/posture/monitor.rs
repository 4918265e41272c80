//! Computes the open findings in the background. Every node updates its health and metrics from them; the leader also raises
//! alerts.

use super::findings::{self, Kind, Scope};
use super::notices::Notices;
use super::service::PostureContext;
use super::viewer::Viewer;
use super::{indicators, metrics};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The pause between scans grows with the state, so that scanning takes a small share of a core at any size.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(300);

pub(super) async fn run(shared: Arc<PostureContext>) {
    let scope = Scope { kinds: Kind::all().filter(|kind| kind.is_monitored()).collect(), ..Scope::everything() };
    let mut notices = Notices::default();
    let mut pause = PAUSE_MIN;
    let mut gap_since: Option<Instant> = None;
    loop {
        tokio::time::sleep(pause).await;
        let view = shared.services().view();
        if !view.state.is_initialized() {
            continue;
        }
        pause =
            Duration::from_millis(view.state.secret_count() + view.state.token_count() as u64 / 2).clamp(PAUSE_MIN, PAUSE_MAX);
        let now = shared.now(&view.state);
        let viewer = Viewer::cluster(&shared, view, now);
        let Ok(survey) = findings::survey(&shared, viewer.clone(), scope.clone()).await else { continue };
        shared.dates.sweep();
        let gap = viewer.state().exposure_gap();
        gap_since = gap.is_some().then(|| gap_since.unwrap_or_else(Instant::now));
        let lasted = gap_since.as_ref().map_or(Duration::ZERO, Instant::elapsed);
        *shared.indicators.lock() = indicators::from_findings(&survey.findings, gap.map(|why| (why, lasted)));
        metrics::set_findings(&survey.findings);
        let due = notices.due(viewer.state(), &survey.findings);
        if shared.context.replica.is_leader() {
            for alert in due {
                if !alert.raise(&shared.services().engine, "posture").await {
                    break;
                }
            }
        }
    }
}
