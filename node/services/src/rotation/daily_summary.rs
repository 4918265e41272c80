//! Raises a daily alert that summarizes past and upcoming rotations. Also exports the number of long-unchanged secrets.

use super::calendar::{self, Calendar};
use jiff::tz::TimeZone;
use node_core::clock::Clock;
use node_core::engine::Engine;
use node_domain::command::SystemCommand;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::guard::{AlertKind, GuardSystemCommand, Severity};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::state::Environment;
use node_domain::{Command, State};
use raft::Replica;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// Delay before the first scan, so that the node can catch up with the log and start recording metrics.
const STARTUP_DELAY: Duration = Duration::from_secs(2);
const SCAN_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// How long an alert may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);
const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// Maximum number of secrets that an alert names.
const NAMED_MAX: usize = 10;
/// Age thresholds in days, each with its metric label.
const AGES_DAYS: [(u64, &str); 3] = [(30, "30"), (90, "90"), (365, "365")];

/// One environment's rotations in the past and next 24 hours.
#[derive(Debug, Default, PartialEq, Eq)]
struct Summary {
    /// The number of secrets rotated in the past 24 hours.
    changed: usize,
    /// The secrets due in the next 24 hours, earliest first.
    due: Vec<(Stamp, SecretPath)>,
}

/// Updates the metrics and, on the leader, raises the summaries, until the node stops.
pub(crate) async fn run(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let mut wait = STARTUP_DELAY;
    loop {
        tokio::time::sleep(std::mem::replace(&mut wait, SCAN_INTERVAL)).await;
        let view = engine.view();
        let now = clock.log_time(&view.state);
        let leads = replica.is_leader();
        // There may be a million secrets to walk.
        let scanned = raft::offload(move || {
            let alerts = if leads { summary_alerts(&view.state, now) } else { Vec::new() };
            (count_unchanged(&view.state, now), alerts)
        });
        let Ok((unchanged, alerts)) = scanned.await else { return };
        for (days, count) in unchanged {
            metrics::gauge!("holdfast_secrets_unchanged", "days" => days).set(count as f64);
        }
        for alert in alerts.into_iter().filter(|_| replica.is_leader()) {
            let command = Command::System(Box::new(SystemCommand::Guard(alert)));
            if let Err(lost) = engine.submit_system("rotation", command, COMMIT_TIMEOUT).await {
                tracing::debug!(%lost, "the daily rotation summary could not be sent; retrying");
            }
        }
    }
}

/// How many secrets have had the same value for each of `AGES_DAYS`.
fn count_unchanged(state: &State, now: Stamp) -> [(&'static str, usize); AGES_DAYS.len()] {
    let mut counts = AGES_DAYS.map(|(_, label)| (label, 0));
    let secrets = state.environments().flat_map(|env| env.secrets.values());
    for newest in secrets.filter_map(|secret| secret.live()) {
        for ((days, _), (_, count)) in AGES_DAYS.iter().zip(&mut counts) {
            *count += usize::from(now >= newest.value_created().plus_ms(days * DAY_MS));
        }
    }
    counts
}

/// Returns an alert for each environment that has rotations to report and no summary for today yet.
fn summary_alerts(state: &State, now: Stamp) -> Vec<GuardSystemCommand> {
    let alert = |env: &Environment| {
        let name = &env.metadata.name;
        let kind = AlertKind::Rotation;
        let subject = format!("{name} on {}", date(now)?);
        let is_raised = state.guard().outbox.alerts().any(|alert| alert.kind == kind && alert.subject == subject);
        let text = if is_raised { None } else { Summary::new(state, env, now).text(name) };
        Some(GuardSystemCommand::Raise { kind, severity: Severity::Note, subject, text: text? })
    };
    state.unsealed_environments().filter_map(alert).collect()
}

fn date(now: Stamp) -> Option<String> {
    Some(calendar::to_timestamp(now)?.to_zoned_datetime(TimeZone::UTC).date().to_string())
}

impl Summary {
    fn new(state: &State, env: &Environment, now: Stamp) -> Summary {
        let rotation = state.rotation().environment(&env.metadata.name);
        let expiry = state.areas().posture.expiry();
        let mut summary = Summary::default();
        let mut calendars = HashMap::new();
        if rotation.is_idle() && rotation.generated.is_empty() {
            return summary;
        }
        for secret in env.secrets.values().filter(|secret| rotation.schedule_on_request(secret).is_some()) {
            let Some(newest) = secret.live() else { continue };
            let is_new = newest.created.plus_ms(DAY_MS) > now;
            summary.changed += usize::from(is_new && newest.created_by.as_str() == SYSTEM_PRINCIPAL);
            let scheduled = state.active_schedule(&env.metadata.name, secret).and_then(|schedule| {
                let calendar = calendars.entry(&schedule.target).or_insert_with(|| Calendar::new(schedule).ok()).as_ref()?;
                Some(calendar.earliest_start(calendar.next_due(rotation, expiry, secret)?))
            });
            summary.due.extend(scheduled.filter(|due| *due <= now.plus_ms(DAY_MS)).map(|due| (due, secret.path.clone())));
        }
        summary.due.sort_unstable();
        summary
    }

    /// Returns the alert text, or `None` if there is nothing to report.
    fn text(&self, environment: &EnvironmentName) -> Option<String> {
        let Summary { changed, due } = self;
        if *changed == 0 && due.is_empty() {
            return None;
        }
        let mut named: Vec<&str> = due.iter().take(NAMED_MAX).map(|(_, path)| path.as_str()).collect();
        if due.len() > NAMED_MAX {
            named.push("…");
        }
        let list = if named.is_empty() { String::new() } else { format!(": {}", named.join(", ")) };
        let (noun, verb) = if *changed == 1 { ("secret", "was") } else { ("secrets", "were") };
        Some(format!(
            "{changed} {noun} of {environment} {verb} rotated in the last day, and {} will be in the next{list} (holdfast \
             rotate status -e {environment} --next 1d)",
            due.len()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_without_rotations_has_no_summary() {
        let production = EnvironmentName::parse("production").unwrap();
        let due = |count: usize| (0..count).map(|at| (Stamp(0), SecretPath::parse(&format!("db/{at}")).unwrap())).collect();
        let text = |changed, count| Summary { changed, due: due(count) }.text(&production);
        assert_eq!(text(0, 0), None);
        let summary = text(3, 2).unwrap();
        assert!(
            summary.starts_with("3 secrets of production were rotated")
                && summary.contains("and 2 will be in the next: db/0, db/1 (")
        );
        assert!(text(0, 11).unwrap().contains("db/9, … ("));
        assert_eq!(date(Stamp(1_790_000_000_000_000)).as_deref(), Some("2026-09-21"));
    }
}
