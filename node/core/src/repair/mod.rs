//! Self-repair: what a node finds damaged on its own disk, how it gets it back, and who hears of it.
//!
//! `ops/docs/operate/self-repair.md` says what is done about which file. The rule behind it: what Raft has promised to others (log, vote) is
//! never made up again; everything else is, from what the node has or from the other members, and proves itself before it is believed.

pub mod address_book;
pub mod consistency;
pub mod peers;
pub mod records;
pub mod scrub;
pub mod service;
pub mod snapshots;
pub mod values;

use crate::engine::Engine;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::repair::{RepairPart, RepairStep, RepairSystemCommand};
use parking_lot::Mutex;
use scrub::Progress;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long one report may take to commit, and how long to wait before it is tried again.
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(500);

/// The repairs of one node: those that are under way, and what the journal has yet to be told of them.
pub struct Repairs {
    state: Mutex<RepairState>,
    changed: watch::Sender<u64>,
    scrub: Mutex<Progress>,
}

#[derive(Default)]
struct RepairState {
    open: BTreeMap<RepairPart, OpenRepair>,
    /// Bounded: a part that is open already is not reported again.
    unreported: VecDeque<(RepairPart, RepairStep)>,
}

struct OpenRepair {
    found: String,
    failed: Option<String>,
}

/// One repair under way, for people.
pub struct ActiveRepair {
    pub part: RepairPart,
    pub found: String,
    /// Why it does not succeed.
    pub failed: Option<String>,
}

impl Repairs {
    pub fn new() -> Arc<Repairs> {
        Arc::new(Repairs { state: Mutex::default(), changed: watch::channel(0).0, scrub: Mutex::default() })
    }

    /// Damage was found. Told once, until the part is whole again.
    pub fn begin(&self, part: RepairPart, found: impl Into<String>) {
        let found = found.into();
        metrics::counter!("holdfast_damage_found_total", "part" => part.word()).increment(1);
        let mut state = self.state.lock();
        if state.open.contains_key(&part) {
            return;
        }
        tracing::error!(part = part.word(), found, "damage was found; it is being repaired");
        state.open.insert(part, OpenRepair { found: found.clone(), failed: None });
        state.unreported.push_back((part, RepairStep::Began { found }));
        drop(state);
        self.changed.send_modify(|count| *count += 1);
    }

    /// The part is whole again.
    pub fn finish(&self, part: RepairPart) {
        let mut state = self.state.lock();
        if state.open.remove(&part).is_none() {
            return;
        }
        tracing::info!(part = part.word(), "repaired");
        metrics::counter!("holdfast_repairs_total", "part" => part.word()).increment(1);
        state.unreported.push_back((part, RepairStep::Done));
        drop(state);
        self.changed.send_modify(|count| *count += 1);
    }

    /// It could not be repaired, and goes on being tried. Told once.
    pub fn fail(&self, part: RepairPart, why: impl Into<String>) {
        let why = why.into();
        let mut state = self.state.lock();
        let Some(open) = state.open.get_mut(&part) else { return };
        if open.failed.replace(why.clone()).is_some() {
            return;
        }
        tracing::error!(part = part.word(), why, "the repair does not succeed");
        state.unreported.push_back((part, RepairStep::Failed { why }));
        drop(state);
        self.changed.send_modify(|count| *count += 1);
    }

    /// What is being repaired.
    pub fn active(&self) -> Vec<ActiveRepair> {
        let state = self.state.lock();
        let all = state.open.iter();
        all.map(|(part, open)| ActiveRepair { part: *part, found: open.found.clone(), failed: open.failed.clone() }).collect()
    }

    /// Notes how far the scrub has come.
    pub fn update_scrub(&self, update: impl FnOnce(&mut Progress)) {
        update(&mut self.scrub.lock());
    }

    /// How far the scrub has come.
    pub fn progress(&self) -> Progress {
        *self.scrub.lock()
    }

    /// Whether this part is being repaired.
    pub(crate) fn is_active(&self, part: RepairPart) -> bool {
        self.state.lock().open.contains_key(&part)
    }

    /// Counts up when something began, ended or failed.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Tells the journal, in order, as soon as there is a leader that takes it. Never ends.
    pub async fn submit_reports(&self, engine: &Engine) {
        let mut changed = self.watch();
        loop {
            let next = self.state.lock().unreported.front().cloned();
            let Some((part, step)) = next else {
                // The sender lives as long as `self`.
                let _ = changed.changed().await;
                continue;
            };
            let report = RepairSystemCommand::Report { node: engine.node_id, part, step };
            // Before its founding a cluster has no journal to tell.
            if engine.view().state.is_initialized() && submit(engine, report).await {
                self.state.lock().unreported.pop_front();
            } else {
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}

/// Has the journal take something down in the cluster's name; whether it did.
pub async fn submit(engine: &Engine, repair: RepairSystemCommand) -> bool {
    let command = Command::System(Box::new(SystemCommand::Repair(repair)));
    match engine.submit_system("repair", command, TIMEOUT).await {
        Ok(_) => true,
        Err(lost) => {
            tracing::debug!(%lost, "a repair has not been recorded in the journal yet");
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn untold(repairs: &Repairs) -> Vec<String> {
        let known = repairs.state.lock();
        known.unreported.iter().map(|(part, step)| format!("{} {step:?}", part.word())).collect()
    }

    #[test]
    fn a_part_is_reported_once_until_it_is_whole_again() {
        let repairs = Repairs::new();
        for _ in 0..100 {
            repairs.begin(RepairPart::Value, "a row");
            repairs.fail(RepairPart::Value, "nobody has it");
        }
        assert_eq!(untold(&repairs), ["value Began { found: \"a row\" }", "value Failed { why: \"nobody has it\" }"]);
        assert_eq!(repairs.active().len(), 1);
        repairs.finish(RepairPart::Value);
        repairs.finish(RepairPart::Value);
        repairs.fail(RepairPart::Journal, "it was never open");
        assert_eq!(untold(&repairs).len(), 3);
        assert!(repairs.active().is_empty());
    }
}
