//! Has people know before it hurts: a disk that fills up, a clock that is wrong, snapshots that are gone.
//!
//! Each node speaks of itself; the leader of what the cluster shares. An alert is raised once while its cause lasts, and names its page in
//! the manual. What is seen at one look alone raises none.

use crate::health::{Grade, Health};
use node_core::alert::Concern;
use node_core::backups::{BackupError, Saving};
use node_core::engine::Engine;
use node_domain::State;
use node_domain::guard::{AlertKind, Severity};
use raft::Replica;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often it is looked.
const LOOK: Duration = Duration::from_secs(10);
/// How often the place of snapshots is looked into.
const SNAPSHOTS_LOOK: Duration = Duration::from_secs(600);
/// How long that may take.
const SNAPSHOTS_WAIT: Duration = Duration::from_secs(60);
/// After so long every node sees a new file in a directory that they share, in milliseconds: NFS remembers what was there for a minute.
const SEEN_MS: u64 = 5 * 60 * 1000;
/// Indicators of health that nobody else raises an alert for, each with its section of the manual.
const INDICATORS: [(&str, &str); 3] = [
    ("seals", "alerts.md#a-kms-key-does-not-open-the-seal"),
    ("storage", "alerts.md#a-disk-fills-up"),
    ("clock", "alerts.md#a-wrong-clock"),
];

/// What is looked at.
pub struct Watch {
    pub health: Arc<Health>,
    pub saving: Arc<Saving>,
    pub replica: Replica,
}

/// Looks for as long as the node runs.
pub async fn watch(watch: Watch) {
    let engine = watch.saving.engine.clone();
    let (mut raised, mut vanished, mut seen) = (BTreeMap::new(), None, BTreeSet::new());
    let mut snapshots_due = Instant::now() + LOOK;
    loop {
        tokio::time::sleep(LOOK).await;
        let view = engine.view();
        if !view.state.is_founded() {
            continue;
        }
        let mut concerns = of_node(&watch.health, engine.node_id).await;
        if watch.replica.leads() {
            concerns.extend(of_standbys(&watch.health).await);
        }
        if Instant::now() >= snapshots_due && engine.check_live().is_ok() {
            vanished = of_snapshots(&watch.saving, watch.replica.leads()).await;
            snapshots_due = Instant::now() + SNAPSHOTS_LOOK;
        }
        concerns.extend(vanished.clone());
        raised.retain(|subject, _| concerns.iter().any(|concern| concern.subject == *subject));
        let subjects: BTreeSet<String> = concerns.iter().map(|concern| concern.subject.clone()).collect();
        let before = std::mem::replace(&mut seen, subjects);
        concerns.retain(|concern| before.contains(&concern.subject));
        for concern in concerns {
            let is_known = raised.get(&concern.subject).is_some_and(|severity| *severity >= concern.severity);
            if !is_known && raise(&engine, concern.clone()).await {
                raised.insert(concern.subject, concern.severity);
            }
        }
    }
}

async fn of_node(health: &Health, node: u64) -> Vec<Concern> {
    let report = health.report().await;
    let concern = |(name, manual): (&'static str, &'static str)| {
        let indicator = report.indicators.iter().find(|one| one.name == name && one.status != Grade::Pass)?;
        let severity = if indicator.status == Grade::Fail { Severity::Critical } else { Severity::Warning };
        let (subject, text) = (format!("{name} of node {node}"), indicator.in_full());
        Some(Concern { kind: AlertKind::Node, severity, subject, text, manual })
    };
    INDICATORS.into_iter().filter_map(concern).collect()
}

async fn of_standbys(health: &Health) -> Option<Concern> {
    let report = health.report().await;
    let indicator = report.indicators.iter().find(|one| one.name == "standby" && one.status != Grade::Pass)?;
    Some(Concern {
        kind: AlertKind::Node,
        severity: Severity::Warning,
        subject: "standbys out of sync".to_owned(),
        text: indicator.in_full(),
        manual: "alerts.md#a-standby-is-out-of-sync",
    })
}

/// What is wrong with the place of snapshots, as this node reaches it: a directory may be mounted on some nodes only.
async fn of_snapshots(saving: &Saving, leads: bool) -> Option<Concern> {
    match tokio::time::timeout(SNAPSHOTS_WAIT, of_files(saving, leads)).await {
        Ok(Ok(concern)) => concern,
        Ok(Err(BackupError::Silent(_))) | Err(_) => Some(silent(saving.place()?, saving.engine.node_id)),
        // A place that refuses is told of when the next snapshot fails.
        Ok(Err(_)) => None,
    }
}

/// Snapshots that the journal knows of and their place does not.
async fn of_files(saving: &Saving, leads: bool) -> Result<Option<Concern>, BackupError> {
    let place = saving.place_name().await?;
    let newest = || newest_full(&saving.engine.view().state, &place, leads);
    let Some(file) = newest() else { return Ok(None) };
    let set = saving.own_set().await?;
    // What was deleted meanwhile has a newer one.
    let is_fine = set.entries.iter().any(|entry| entry.file == file) || newest().as_ref() != Some(&file);
    Ok((!is_fine).then(|| vanished(&file, &place, (!leads).then_some(saving.engine.node_id))))
}

/// The alert for a place that does not answer, such as a directory whose file server is away.
fn silent(place: &str, node: u64) -> Concern {
    Concern {
        kind: AlertKind::Snapshot,
        severity: Severity::Warning,
        subject: format!("snapshots out of reach of node {node}"),
        text: format!("{place} does not respond to node {node}, which cannot save snapshots until that storage is back"),
        manual: "alerts.md#snapshots-fail-or-are-late",
    }
}

/// The file that should be in this place. A node that does not lead may see it later than the one that saved it.
fn newest_full(state: &State, place: &str, leads: bool) -> Option<String> {
    let full = state.recovery().full().filter(|full| full.snapshot.to == place)?;
    let is_due = leads || full.at.plus_ms(SEEN_MS) <= state.stamp();
    is_due.then(|| full.snapshot.file.clone())
}

/// `follower`: the node that misses the file, where it is not the one that leads.
fn vanished(file: &str, place: &str, follower: Option<u64>) -> Concern {
    let (severity, subject, text) = match follower {
        None => (
            Severity::Critical,
            "snapshots that are gone".to_owned(),
            format!("{file} was saved but is no longer in {place}: find out who or what deletes snapshots"),
        ),
        Some(node) => (
            Severity::Warning,
            format!("snapshots that node {node} misses"),
            format!("{file} was saved, and node {node} does not find it in {place}: is the same volume mounted on all nodes?"),
        ),
    };
    Concern { kind: AlertKind::Snapshot, severity, subject, text, manual: "alerts.md#snapshots-are-gone" }
}

/// Raises an alert, unless it was raised not long ago. Returns whether the state has it.
async fn raise(engine: &Engine, concern: Concern) -> bool {
    let view = engine.view();
    let repeated = view.state.guard().outbox.repeated(concern.kind, &concern.subject, view.state.stamp());
    // Another leader, or this node before it was restarted, may have said so.
    repeated.is_some_and(|alert| alert.severity >= concern.severity) || concern.raise(engine, "concerns").await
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
