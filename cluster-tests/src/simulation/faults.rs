//! Injects faults into processes, power, the network, clocks and disks.

use super::disk::CorruptionKind;
use super::rng::{self, SimulatorEntropy};
use super::simulator::Simulator;
use super::steps::Step;
use std::sync::Arc;
use storage::disk::memory::Faults;

const CLOCK_SKEW_MAX_MS: u64 = 10 * 60 * 1000;
/// The share of leader changes that trigger a fault.
const ELECTION_FAULT_PERCENT: u64 = 12;
/// The share of crashed nodes that restart at the next step.
const IMMEDIATE_RESTART_PERCENT: u64 = 40;
/// The largest extra latency of a slow disk.
const DISK_DELAY_MAX_MS: u64 = 200;
/// A scheduled power cut or sync failure happens within this many disk operations.
const DISK_OPERATIONS_BEFORE_FAULT_MAX: u64 = 24;
/// The most free space that a nearly full disk has left.
const FREE_BYTES_MAX: u64 = 2 << 20;

impl Simulator {
    /// Sometimes crashes nodes right after a leader change, which is when the election protocol is most likely to show a bug.
    pub(super) fn inject_fault_on_leader_change(&mut self) {
        let leaders =
            self.cluster.up().into_iter().map(|(id, node)| (id, node.replica().leader().map(|leader| leader.id))).collect();
        let has_changed = self.leaders != leaders;
        self.leaders = leaders;
        if has_changed {
            *self.counts.entry("leader changes").or_default() += 1;
        }
        if !has_changed || !rng::percent_chance(ELECTION_FAULT_PERCENT) {
            return;
        }
        let faults = [
            Step::Kill,
            Step::CutPower,
            Step::CutPower,
            Step::CutPowerDuringWrite,
            Step::CutPowerDuringWrite,
            Step::CutPowerToAll,
        ];
        if rng::choose(&faults).is_some_and(|fault| self.crash(fault)) {
            *self.counts.entry(Step::ElectionFault.name()).or_default() += 1;
        }
    }

    /// Kills a node, cuts the power to one or all nodes, or schedules a power cut. Returns false if no node is running.
    pub(super) fn crash(&mut self, fault: Step) -> bool {
        if fault == Step::CutPowerToAll {
            if self.cluster.up().is_empty() {
                return false;
            }
            self.log("the power to all nodes is cut");
            let all = self.cluster.ids();
            all.iter().for_each(|id| self.cluster.cut_power(*id));
            if rng::percent_chance(IMMEDIATE_RESTART_PERCENT) {
                self.restart_queue.extend(all);
            }
            return true;
        }
        let up: Vec<u64> = self.cluster.up().iter().map(|(id, _)| *id).collect();
        let Some(id) = rng::choose(&up) else { return false };
        self.log(format!("{} of node {id}", fault.name()));
        match fault {
            Step::CutPowerDuringWrite => {
                let operations = rng::in_range(0..=DISK_OPERATIONS_BEFORE_FAULT_MAX);
                if let Some(disk) = self.cluster.disk(id) {
                    disk.cut_power_within(operations, Arc::new(SimulatorEntropy));
                }
                return true;
            }
            Step::Kill => self.cluster.kill(id),
            _ => self.cluster.cut_power(id),
        }
        if rng::percent_chance(IMMEDIATE_RESTART_PERCENT) {
            self.restart_queue.push(id);
        }
        true
    }

    pub(super) async fn stop_random_node(&mut self) -> bool {
        let up: Vec<u64> = self.cluster.up().iter().map(|(id, _)| *id).collect();
        let Some(id) = rng::choose(&up) else { return false };
        self.log(format!("stop of node {id}"));
        self.stop(id).await;
        true
    }

    pub(super) async fn stop(&mut self, id: u64) {
        if !self.cluster.stop(id).await {
            self.violations.push(format!("node {id} did not shut down in time"));
        }
    }

    pub(super) fn change_network(&mut self, step: Step) -> bool {
        let ids = self.cluster.ids();
        let Some(source) = rng::choose(&ids) else { return false };
        let others: Vec<u64> = ids.iter().copied().filter(|id| *id != source).collect();
        // A single-node cluster has no links.
        let Some(target) = rng::choose(&others) else { return false };
        self.log(format!("{} ({source}, {target})", step.name()));
        match step {
            Step::Isolate => {
                for id in others {
                    self.cluster.network.cut(source, id);
                    self.cluster.network.cut(id, source);
                }
            }
            Step::CutOneWay => self.cluster.network.cut(source, target),
            Step::SlowNetwork => self.cluster.network.set_max_delay(rng::in_range(5..=120)),
            _ => {
                self.cluster.network.heal();
                ids.into_iter().for_each(|id| self.cluster.heal_disk(id));
            }
        }
        true
    }

    pub(super) fn skew_clock(&mut self) -> bool {
        let Some(id) = rng::choose(&self.cluster.ids()) else { return false };
        let offset_ms =
            i64::try_from(rng::in_range(0..=2 * CLOCK_SKEW_MAX_MS)).unwrap_or(0) - i64::try_from(CLOCK_SKEW_MAX_MS).unwrap_or(0);
        // Half of these steps reset the clock instead.
        let offset_ms = if rng::percent_chance(50) { offset_ms } else { 0 };
        self.log(format!("the clock of node {id} is {offset_ms} ms off"));
        self.cluster.set_clock_offset(id, offset_ms);
        offset_ms != 0
    }

    /// Makes a random node's disk slow, nearly full, or about to fail its syncs. A heal step clears all of these, and a restart
    /// clears the last two.
    pub(super) fn inject_disk_fault(&mut self, step: Step) -> bool {
        let up: Vec<u64> = self.cluster.up().iter().map(|(id, _)| *id).collect();
        let Some(id) = rng::choose(&up) else { return false };
        self.log(format!("{} at node {id}", step.name()));
        if step == Step::SlowDisk {
            self.cluster.slow_disk(id, rng::in_range(10..=DISK_DELAY_MAX_MS));
            return true;
        }
        let Some(disk) = self.cluster.mark_disk_faulty(id) else { return false };
        let syncs = rng::in_range(1..=DISK_OPERATIONS_BEFORE_FAULT_MAX);
        disk.set_faults(match step {
            Step::FailSyncs => Faults { fail_sync_from: Some(disk.syncs() + syncs), ..Faults::default() },
            _ => Faults { capacity: Some(disk.bytes() + rng::in_range(0..=FREE_BYTES_MAX)), ..Faults::default() },
        });
        true
    }

    /// Corrupts the log of a random node that is down. The node must refuse to start, after which the simulator restores the
    /// file.
    pub(super) fn corrupt_random_log(&mut self, step: Step) -> Result<bool, String> {
        let Some(id) = rng::choose(&self.cluster.down()) else { return Ok(false) };
        let kind = if step == Step::MisdirectedWrite { CorruptionKind::MisdirectedWrite } else { CorruptionKind::BitFlip };
        let is_corrupted = self.cluster.corrupt_log(id, kind)?;
        if is_corrupted {
            self.log(format!("{} in the log of node {id}", step.name()));
        }
        Ok(is_corrupted)
    }
}
