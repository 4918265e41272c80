//! Tells people once a day how many secrets have changed by themselves, and which will next. Also counts the secrets that have not changed for
//! long.

use super::calendar::{self, Calendar};
use jiff::tz::TimeZone;
use node_core::clock::Clock;
use node_core::engine::Engine;
use node_domain::command::Upkeep;
use node_domain::decide::FOUNDER;
use node_domain::guard::{AlertKind, GuardUpkeep, Severity};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::state::Environment;
use node_domain::{Command, State};
use raft::Replica;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long after its start a node looks first. Until then it catches up with the log, and metrics begin to be counted.
const FIRST_LOOK: Duration = Duration::from_secs(2);
/// How often it looks at the secrets.
const LOOK: Duration = Duration::from_secs(15 * 60);
/// How long an alert may take to commit.
const PATIENCE: Duration = Duration::from_secs(30);
const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// Secrets that an alert names.
const NAMED_MAX: usize = 10;
/// Ages that are counted, in days.
const AGES_DAYS: [(u64, &str); 3] = [(30, "30"), (90, "90"), (365, "365")];

/// Secrets of an environment that change by themselves within a day.
#[derive(Debug, Default, PartialEq, Eq)]
struct Day {
    /// How many did within the last day.
    changed: usize,
    /// Those that will within the next day, the earliest first.
    due: Vec<(Stamp, SecretPath)>,
}

/// Tells and counts for as long as the node runs.
pub(crate) async fn tell(engine: Arc<Engine>, replica: Replica, clock: Arc<dyn Clock>) {
    let mut wait = FIRST_LOOK;
    loop {
        tokio::time::sleep(std::mem::replace(&mut wait, LOOK)).await;
        let view = engine.view();
        let (now, leads) = (clock.log_time(&view.state), replica.leads());
        // There may be a million secrets to walk.
        let looked = raft::offload(move || {
            let alerts = if leads { alerts(&view.state, now) } else { Vec::new() };
            (unchanged(&view.state, now), alerts)
        });
        let Ok((unchanged, alerts)) = looked.await else { return };
        for (days, count) in unchanged {
            metrics::gauge!("holdfast_secrets_unchanged", "days" => days).set(count as f64);
        }
        for alert in alerts.into_iter().filter(|_| replica.leads()) {
            let command = Command::Upkeep(Box::new(Upkeep::Guard(alert)));
            if let Err(lost) = engine.submit_own("rotation", command, PATIENCE).await {
                tracing::debug!(%lost, "the daily rotation summary could not be sent; retrying");
            }
        }
    }
}

/// How many secrets have had the same value for each of `AGES_DAYS`.
fn unchanged(state: &State, now: Stamp) -> [(&'static str, usize); AGES_DAYS.len()] {
    let mut counts = AGES_DAYS.map(|(_, word)| (word, 0));
    let secrets = state.environments().flat_map(|home| home.secrets.values());
    for newest in secrets.filter_map(|secret| secret.live()) {
        for ((days, _), (_, count)) in AGES_DAYS.iter().zip(&mut counts) {
            *count += usize::from(now >= newest.value_created().plus_ms(days * DAY_MS));
        }
    }
    counts
}

/// An alert for each environment that has something to tell and was not told of today.
fn alerts(state: &State, now: Stamp) -> Vec<GuardUpkeep> {
    let alert = |home: &Environment| {
        let (name, kind) = (&home.about.name, AlertKind::Rotation);
        let subject = format!("{name} on {}", date(now)?);
        let is_told = state.guard().outbox.alerts().any(|alert| alert.kind == kind && alert.subject == subject);
        let text = if is_told { None } else { Day::of(state, home, now).text(name) };
        Some(GuardUpkeep::Raise { kind, severity: Severity::Note, subject, text: text? })
    };
    state.open_environments().filter_map(alert).collect()
}

fn date(now: Stamp) -> Option<String> {
    Some(calendar::moment(now)?.to_zoned(TimeZone::UTC).date().to_string())
}

impl Day {
    fn of(state: &State, home: &Environment, now: Stamp) -> Day {
        let (rotation, expiry) = (state.rotation().of(&home.about.name), state.areas().posture.expiry());
        let (mut day, mut calendars) = (Day::default(), HashMap::new());
        if rotation.is_idle() && rotation.generated.is_empty() {
            return day;
        }
        for secret in home.secrets.values().filter(|secret| rotation.schedule_on_request(secret).is_some()) {
            let Some(newest) = secret.live() else { continue };
            let is_new = newest.created.plus_ms(DAY_MS) > now;
            day.changed += usize::from(is_new && newest.created_by.as_str() == FOUNDER);
            let scheduled = state.active_schedule(&home.about.name, secret).and_then(|schedule| {
                let calendar = calendars.entry(&schedule.target).or_insert_with(|| Calendar::of(schedule).ok()).as_ref()?;
                Some(calendar.opening(calendar.due_of(rotation, expiry, secret)?))
            });
            let due = scheduled.or_else(|| state.expiry_rotation(&home.about.name, secret));
            day.due.extend(due.filter(|due| *due <= now.plus_ms(DAY_MS)).map(|due| (due, secret.path.clone())));
        }
        day.due.sort_unstable();
        day
    }

    /// None where there is nothing to tell.
    fn text(&self, environment: &EnvironmentName) -> Option<String> {
        let Day { changed, due } = self;
        if *changed == 0 && due.is_empty() {
            return None;
        }
        let mut named: Vec<&str> = due.iter().take(NAMED_MAX).map(|(_, path)| path.as_str()).collect();
        if due.len() > NAMED_MAX {
            named.push("…");
        }
        let which = if named.is_empty() { String::new() } else { format!(": {}", named.join(", ")) };
        let (noun, verb) = if *changed == 1 { ("secret", "was") } else { ("secrets", "were") };
        Some(format!(
            "{changed} {noun} of {environment} {verb} rotated in the last day, and {} will be in the next{which} (holdfast \
             rotate status -e {environment} --next 1d)",
            due.len()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_on_which_nothing_changes_is_not_told() {
        let (production, due) = (EnvironmentName::parse("production").unwrap(), |count: usize| {
            (0..count).map(|at| (Stamp(0), SecretPath::parse(&format!("db/{at}")).unwrap())).collect()
        });
        let text = |changed, count| Day { changed, due: due(count) }.text(&production);
        assert_eq!(text(0, 0), None);
        let told = text(3, 2).unwrap();
        assert!(
            told.starts_with("3 secrets of production were rotated") && told.contains("and 2 will be in the next: db/0, db/1 (")
        );
        assert!(text(0, 11).unwrap().contains("db/9, … ("));
        assert_eq!(date(Stamp(1_790_000_000_000_000)).as_deref(), Some("2026-09-21"));
    }
}
