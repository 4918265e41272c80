//! Raises early alerts for health problems, such as a filling disk, clock skew or missing snapshots.
//!
//! Each node reports its own problems, and the leader also those of the cluster. An alert is raised once while its cause lasts,
//! and links to the manual. A problem must appear in two consecutive checks.

use crate::health::{Grade, Health};
use node_core::alert::NodeAlert;
use node_core::backups::{BackupError, BackupManager};
use node_core::engine::Engine;
use node_domain::State;
use node_domain::guard::{AlertKind, Severity};
use raft::Replica;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How often the backup location is checked.
const BACKUP_CHECK_INTERVAL: Duration = Duration::from_secs(600);
const BACKUP_CHECK_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a new file in a shared directory is visible to every node. NFS caches directory contents for a minute.
const VISIBILITY_DELAY_MS: u64 = 5 * 60 * 1000;
/// The health indicators that no other task raises an alert for, each with its section of the manual.
const INDICATORS: [(&str, &str); 3] = [
    ("seals", "alerts.md#a-kms-key-does-not-open-the-seal"),
    ("storage", "alerts.md#a-disk-fills-up"),
    ("clock", "alerts.md#a-wrong-clock"),
];

/// The dependencies of the health alert task.
pub struct HealthMonitor {
    pub health: Arc<Health>,
    pub backups: Arc<BackupManager>,
    pub replica: Replica,
}

/// Runs the checks until the node stops.
pub async fn run(monitor: HealthMonitor) {
    let engine = monitor.backups.engine.clone();
    let mut raised = BTreeMap::new();
    let mut snapshot_problem = None;
    let mut seen = BTreeSet::new();
    let mut snapshots_due = Instant::now() + CHECK_INTERVAL;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let view = engine.view();
        if !view.state.is_initialized() {
            continue;
        }
        let mut problems = check_node(&monitor.health, engine.node_id).await;
        if monitor.replica.is_leader() {
            problems.extend(check_standbys(&monitor.health).await);
        }
        if Instant::now() >= snapshots_due && engine.check_live().is_ok() {
            snapshot_problem = check_backup_location(&monitor.backups, monitor.replica.is_leader()).await;
            snapshots_due = Instant::now() + BACKUP_CHECK_INTERVAL;
        }
        problems.extend(snapshot_problem.clone());
        raised.retain(|subject, _| problems.iter().any(|problem| problem.subject == *subject));
        let subjects: BTreeSet<String> = problems.iter().map(|problem| problem.subject.clone()).collect();
        let before = std::mem::replace(&mut seen, subjects);
        problems.retain(|problem| before.contains(&problem.subject));
        for problem in problems {
            let is_raised = raised.get(&problem.subject).is_some_and(|severity| *severity >= problem.severity);
            if !is_raised && raise(&engine, problem.clone()).await {
                raised.insert(problem.subject, problem.severity);
            }
        }
    }
}

async fn check_node(health: &Health, node: u64) -> Vec<NodeAlert> {
    let report = health.report().await;
    let problem = |(name, manual): (&'static str, &'static str)| {
        let indicator = report.indicators.iter().find(|item| item.name == name && item.status != Grade::Pass)?;
        let severity = if indicator.status == Grade::Fail { Severity::Critical } else { Severity::Warning };
        let subject = format!("{name} of node {node}");
        let text = indicator.full_message();
        Some(NodeAlert { kind: AlertKind::Node, severity, subject, text, manual })
    };
    INDICATORS.into_iter().filter_map(problem).collect()
}

async fn check_standbys(health: &Health) -> Option<NodeAlert> {
    let report = health.report().await;
    let indicator = report.indicators.iter().find(|item| item.name == "standby" && item.status != Grade::Pass)?;
    Some(NodeAlert {
        kind: AlertKind::Node,
        severity: Severity::Warning,
        subject: "standbys out of sync".to_owned(),
        text: indicator.full_message(),
        manual: "alerts.md#a-standby-is-out-of-sync",
    })
}

/// Checks the backup location from this node, because a directory may be mounted on only some nodes.
async fn check_backup_location(backups: &BackupManager, is_leader: bool) -> Option<NodeAlert> {
    match tokio::time::timeout(BACKUP_CHECK_TIMEOUT, check_newest_snapshot(backups, is_leader)).await {
        Ok(Ok(problem)) => problem,
        Ok(Err(BackupError::Unresponsive(_))) | Err(_) => Some(unreachable_alert(backups.location()?, backups.engine.node_id)),
        // Other errors are reported when the next snapshot fails.
        Ok(Err(_)) => None,
    }
}

/// Checks that the newest recorded full snapshot exists in the backup location.
async fn check_newest_snapshot(backups: &BackupManager, is_leader: bool) -> Result<Option<NodeAlert>, BackupError> {
    let location = backups.location_name().await?;
    let newest = || newest_full(&backups.engine.view().state, &location, is_leader);
    let Some(file) = newest() else { return Ok(None) };
    let set = backups.own_set().await?;
    // The file may have been pruned meanwhile, after a newer snapshot was saved.
    let is_fine = set.entries.iter().any(|entry| entry.file == file) || newest().as_ref() != Some(&file);
    Ok((!is_fine).then(|| missing_alert(&file, &location, (!is_leader).then_some(backups.engine.node_id))))
}

/// Builds the alert for an unresponsive backup location, such as a directory on a file server that is down.
fn unreachable_alert(location: &str, node: u64) -> NodeAlert {
    NodeAlert {
        kind: AlertKind::Snapshot,
        severity: Severity::Warning,
        subject: format!("snapshots out of reach of node {node}"),
        text: format!("{location} does not respond to node {node}, which cannot save snapshots until that storage is back"),
        manual: "alerts.md#snapshots-fail-or-are-late",
    }
}

/// Returns the newest full snapshot that should be visible in `location`. A follower may see it later than the leader that saved
/// it.
fn newest_full(state: &State, location: &str, is_leader: bool) -> Option<String> {
    let full = state.recovery().last_full_snapshot().filter(|full| full.snapshot.to == location)?;
    let is_due = is_leader || full.at.plus_ms(VISIBILITY_DELAY_MS) <= state.stamp();
    is_due.then(|| full.snapshot.file.clone())
}

/// Builds the alert for a missing snapshot. `follower` is the reporting node, unless that is the leader.
fn missing_alert(file: &str, location: &str, follower: Option<u64>) -> NodeAlert {
    let (severity, subject, text) = match follower {
        None => (
            Severity::Critical,
            "snapshots that are gone".to_owned(),
            format!("{file} was saved but is no longer in {location}: find out who or what deletes snapshots"),
        ),
        Some(node) => (
            Severity::Warning,
            format!("snapshots that node {node} misses"),
            format!("{file} was saved, and node {node} does not find it in {location}: is the same volume mounted on all nodes?"),
        ),
    };
    NodeAlert { kind: AlertKind::Snapshot, severity, subject, text, manual: "alerts.md#snapshots-are-gone" }
}

/// Raises an alert, unless it was raised not long ago. Returns whether the state has it.
async fn raise(engine: &Engine, problem: NodeAlert) -> bool {
    let view = engine.view();
    let repeated = view.state.guard().outbox.find_duplicate(problem.kind, &problem.subject, view.state.stamp());
    // Another leader, or this node before a restart, may already have raised it.
    repeated.is_some_and(|alert| alert.severity >= problem.severity) || problem.raise(engine, "concerns").await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_alert_names_a_section_that_is_in_the_manual() {
        let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../ops/docs/operate/alerts.md")).unwrap();
        let titles = page.lines().filter_map(|line| line.strip_prefix("## "));
        let sections: Vec<String> = titles.map(|title| format!("alerts.md#{}", title.to_lowercase().replace(' ', "-"))).collect();
        let named = INDICATORS.map(|(_, section)| section).into_iter();
        let others = [
            "alerts.md#snapshots-are-gone",
            "alerts.md#snapshots-fail-or-are-late",
            "alerts.md#a-node-is-down",
            "alerts.md#a-standby-is-out-of-sync",
            "alerts.md#certificates-expire",
            "alerts.md#new-certificates-are-not-used",
            "alerts.md#the-copy-of-the-seal-is-old",
        ];
        for section in named.chain(others) {
            assert!(sections.iter().any(|known| known == section), "{section} is not among {sections:?}");
        }
    }
}
