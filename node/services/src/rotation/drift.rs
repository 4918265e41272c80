//! Raises an alert when a rotation target rejects the password or key that readers get.
//!
//! A leader tests a value once if no rotation has verified it, or if the cluster was restored since. It also samples the newest password
//! of each target, because the target itself may have been restored.

use super::Rotator;
use super::stored_value::{StoredValue, TESTED_MAX};
use crate::stored::alert_texts;
use node_core::alert::NodeAlert;
use node_core::engine::View;
use node_core::fault;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::guard::{Alert, AlertKind, Outbox, Severity};
use node_domain::ids::{ConnectionName, EnvironmentName, SecretId, SecretPath};
use node_domain::rotation::EnvironmentRotations;
use node_domain::secret::Secret;
use node_domain::{State, limits};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The time between rounds. A value is reported only after failing in two rounds, because a new one may not have reached all of
/// the target's servers.
const PERIOD: Duration = Duration::from_secs(20);
const TEST_PERIOD: Duration = Duration::from_millis(500);
/// The number of rounds between samples, and the maximum retry backoff: five minutes.
const SAMPLE_ROUNDS: u64 = 15;
const MANUAL: &str = "databases.md#a-database-that-comes-back-from-a-backup";
/// Maximum number of secrets that an alert names.
const NAMED_MAX: usize = limits::ALERT_SECRETS_MAX;

/// The test status of each secret version, kept in this leader's memory.
type Statuses = BTreeMap<(SecretId, u64), Status>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Untested,
    Unanswered { round: u64, delay_rounds: u64 },
    Accepted,
    Rejected,
    Reported,
}

impl Rotator {
    /// Runs for as long as this node leads.
    pub(super) async fn detect_drift(&self) {
        let period = if fault::is_set("rotation: nothing arrives late") { TEST_PERIOD } else { PERIOD };
        let mut statuses = Statuses::new();
        for round in 1..u64::MAX {
            tokio::time::sleep(period).await;
            let view = self.engine.view();
            let scanned = view.clone();
            let Ok(targets) = raft::offload(move || values_by_target(&scanned.state)).await else { continue };
            statuses = carry_over(&view.state, targets.values().flatten(), &statuses);
            for ((environment, _), values) in &targets {
                let rejected = self.test_target(&view, environment, values, round, &mut statuses).await;
                for group in alert_groups(rejected) {
                    if self.report_rejected(&view.state, environment, &group).await {
                        statuses.extend(group.into_iter().map(|value| (version_of(value), Status::Reported)));
                    }
                }
            }
        }
    }

    /// Tests the values of one target that are due. Returns those that have failed twice.
    async fn test_target<'a>(
        &self,
        view: &Arc<View>,
        environment: &EnvironmentName,
        values: &'a [StoredValue],
        round: u64,
        statuses: &mut Statuses,
    ) -> Vec<&'a StoredValue> {
        let Some(kind) = values.first().map(|value| value.connection.kind) else { return Vec::new() };
        let mut is_sampling = !kind.issues_keys() && round.is_multiple_of(SAMPLE_ROUNDS);
        let mut rejected = Vec::new();
        let mut tested = 0;
        for value in values {
            let status = statuses.entry(version_of(value)).or_insert(Status::Untested);
            let (is_due, next_delay) = match *status {
                Status::Untested | Status::Rejected => (true, 1),
                Status::Unanswered { round: last, delay_rounds } => (round >= last + delay_rounds, delay_rounds * 2),
                Status::Accepted => (is_sampling, SAMPLE_ROUNDS),
                Status::Reported => continue,
            };
            if !is_due || tested == TESTED_MAX {
                continue;
            }
            tested += 1;
            match value.is_accepted(&self.engine, view, environment, &self.outgoing, &self.clock).await {
                Ok(true) => {
                    *status = Status::Accepted;
                    // A target that has the password of one rotation also has those of all earlier ones.
                    is_sampling &= !value.is_verified;
                }
                Ok(false) if *status == Status::Rejected => rejected.push(value),
                Ok(false) => *status = Status::Rejected,
                Err(_) => {
                    *status = Status::Unanswered { round, delay_rounds: next_delay.min(SAMPLE_ROUNDS) };
                    break;
                }
            }
        }
        rejected
    }

    /// Raises the alert for one of [`alert_groups`], unless an earlier leader has. Returns whether it is recorded.
    async fn report_rejected(&self, state: &State, environment: &EnvironmentName, group: &[&StoredValue]) -> bool {
        let Some(newest) = group.first() else { return true };
        let path = &newest.secret.path;
        let connection = &newest.connection.name;
        let (subject, text) = if is_rotated_password(newest) {
            let paths: Vec<String> = group.iter().map(|value| value.secret.path.to_string()).collect();
            (format!("{environment}:{connection}"), alert_text(environment, connection, &paths))
        } else {
            let what = if newest.connection.kind.issues_keys() { "key" } else { "password" };
            let text = format!(
                "{connection} rejects the {what} that readers of {path} in {environment} get: it may be mistyped, or a restore may have \
                 brought back a revoked one. `holdfast rotate now {path} -e {environment}` replaces it"
            );
            (format!("{environment}:{path} {what} rejected"), text)
        };
        let subject = limits::truncate(subject, limits::ALERT_SUBJECT_BYTES_MAX);
        let outbox = &state.guard().outbox;
        let mut earlier = outbox.alerts().filter(|alert| alert.subject == subject && alert.last >= newest.created);
        if earlier.any(|alert| reports_secret(outbox, alert, path)) {
            return true;
        }
        let secrets = group.iter().take(NAMED_MAX).map(|value| value.secret.path.clone()).collect();
        let node_alert = NodeAlert { kind: AlertKind::Rotation, severity: Severity::Critical, subject, text, manual: MANUAL };
        node_alert.raise_for_secrets(secrets, &self.engine, "rotation").await
    }
}

fn reports_secret(outbox: &Outbox, alert: &Alert, path: &SecretPath) -> bool {
    outbox
        .facts(alert)
        .map_or_else(|| alert_texts::names_secret(&alert.text, path.as_str()), |facts| facts.secrets.contains(path))
}

fn version_of(value: &StoredValue) -> (SecretId, u64) {
    (value.secret.id, value.secret.newest)
}

/// Returns the statuses of the current values, keeping those in `before`. A value that a rotation verified before a cluster
/// restore starts as untested, because it may have been revoked since.
fn carry_over<'a>(state: &State, values: impl Iterator<Item = &'a StoredValue>, before: &Statuses) -> Statuses {
    let restored = state.guard().outbox.alerts().rfind(|alert| alert.kind == AlertKind::Recovery).map(|alert| alert.last);
    let status = |value: &StoredValue| match before.get(&version_of(value)) {
        Some(status) => *status,
        None if value.is_verified && restored.is_none_or(|restored| restored < value.created) => Status::Accepted,
        None => Status::Untested,
    };
    values.map(|value| (version_of(value), status(value))).collect()
}

/// Passwords that rotations have set fail for a common cause, so they share an alert. Every other value has its own.
fn alert_groups(rejected: Vec<&StoredValue>) -> Vec<Vec<&StoredValue>> {
    let (shared, single): (Vec<_>, Vec<_>) = rejected.into_iter().partition(|value| is_rotated_password(value));
    single.into_iter().map(|value| vec![value]).chain([shared]).collect()
}

fn is_rotated_password(value: &StoredValue) -> bool {
    value.is_verified && !value.connection.kind.issues_keys()
}

fn alert_text(environment: &EnvironmentName, connection: &ConnectionName, paths: &[String]) -> String {
    let (named, others) = paths.split_at(paths.len().min(NAMED_MAX));
    let named = named.join(" ");
    let others = if others.is_empty() { String::new() } else { format!(" and {} others", others.len()) };
    format!(
        "{connection} in {environment} rejects the passwords stored in {named}{others}: it may have been restored from a \
         backup. `holdfast rotate now {named} -e {environment}` sets new ones"
    )
}

/// The values that each active connection should accept, the newest first.
fn values_by_target(state: &State) -> BTreeMap<(EnvironmentName, ConnectionName), Vec<StoredValue>> {
    let mut found: BTreeMap<_, Vec<StoredValue>> = BTreeMap::new();
    for env in state.unsealed_environments() {
        let name = &env.metadata.name;
        let rotation = state.rotation().environment(&env.metadata.name);
        if rotation.connections.is_empty() {
            continue;
        }
        for secret in env.secrets.values().filter(|secret| was_rotated(rotation, secret)) {
            let Some(value) = StoredValue::new(rotation, secret) else { continue };
            let connection = &value.connection;
            let has_keys = rotation.ledgers.get(&secret.id).is_some_and(|ledger| ledger.account.connection == connection.name);
            if !connection.is_paused && (has_keys || !connection.kind.issues_keys()) {
                let target = (name.clone(), connection.name.clone());
                found.entry(target).or_default().push(value);
            }
        }
    }
    found.values_mut().for_each(|values| values.sort_by_key(|value| Reverse(value.created)));
    found
}

/// Whether a secret was ever rotated. Others are not tested, because they may contain a placeholder.
fn was_rotated(rotation: &EnvironmentRotations, secret: &Secret) -> bool {
    rotation.in_target.contains_key(&secret.id)
        || rotation.ledgers.get(&secret.id).is_some_and(|ledger| !ledger.owned.is_empty())
        || secret.versions.iter().any(|version| version.created_by.as_str() == SYSTEM_PRINCIPAL)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::system_decision;
    use node_domain::Event;
    use node_domain::guard::{AlertFacts, GuardEvent};
    use node_domain::ids::Stamp;

    #[test]
    fn an_alert_reports_the_secrets_in_its_facts_or_else_those_in_its_text() {
        let path = |text| SecretPath::parse(text).unwrap();
        let reported = |event| {
            let mut state = State::empty([1; 16]);
            state.apply(&system_decision(Stamp(1), Event::Guard(event))).unwrap();
            let outbox = &state.guard().outbox;
            ["db/a", "db/b"].map(|name| reports_secret(outbox, outbox.alerts().next().unwrap(), &path(name)))
        };
        let kind = AlertKind::Rotation;
        let severity = Severity::Critical;
        let text = || "`holdfast rotate now db/a -e production` sets new ones".to_owned();
        assert_eq!(reported(GuardEvent::AlertRaised { kind, severity, subject: "db".into(), text: text() }), [true, false]);
        let facts = Box::new(AlertFacts { manual: None, secrets: vec![path("db/b")] });
        let typed = GuardEvent::AlertRaisedWithFacts { kind, severity, subject: "db".into(), text: text(), facts };
        assert_eq!(reported(typed), [false, true]);
    }

    #[test]
    fn an_alert_names_the_repair_command_and_a_section_of_the_manual() {
        let text_for = |count: usize| {
            let paths: Vec<String> = (0..count).map(|at| format!("db/{at}")).collect();
            alert_text(&EnvironmentName::parse("production").unwrap(), &ConnectionName::parse("orders-db").unwrap(), &paths)
        };
        assert!(
            text_for(2).contains("stored in db/0 db/1: ")
                && text_for(2).contains("`holdfast rotate now db/0 db/1 -e production`")
        );
        assert!(text_for(11).contains("db/9 and 1 others: ") && text_for(11).contains("db/9 -e production`"), "{}", text_for(11));
        let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../ops/docs/operate/databases.md")).unwrap();
        let titles = page.lines().filter_map(|line| line.strip_prefix("## "));
        let sections: Vec<String> =
            titles.map(|title| format!("databases.md#{}", title.to_lowercase().replace(' ', "-"))).collect();
        assert!(sections.iter().any(|known| known == MANUAL), "{sections:?}");
    }
}
