//! Rolling upgrades and occasional downgrades. A simulated build differs only in the feature level that it supports.

use super::cluster::FIRST_FEATURE_LEVEL;
use super::rng;
use super::simulator::Simulator;

/// The share of build changes that are downgrades.
const DOWNGRADE_PERCENT: u64 = 25;
/// The share of nodes that are stopped gracefully for a build change. The others are killed.
const GRACEFUL_STOP_PERCENT: u64 = 50;
/// The share of new nodes that get the latest build. The others get the previous one.
const LATEST_BUILD_PERCENT: u64 = 75;
/// Part of the error with which a build rejects a cluster of a higher feature level.
const TOO_OLD_MESSAGE: &str = "the cluster uses features of level";

/// The name of the count of nodes that refused to run because their build was too old.
pub(super) const TOO_OLD_REFUSED: &str = "build too old, refused";

impl Simulator {
    /// Upgrades an outdated node, or any node to a new release if none is outdated. Sometimes downgrades a node instead.
    pub(super) async fn change_random_build(&mut self) -> bool {
        let ids = self.cluster.ids();
        let latest_feature_level = self.cluster.latest_feature_level();
        let outdated: Vec<u64> =
            ids.iter().copied().filter(|id| self.cluster.feature_level(*id) < latest_feature_level).collect();
        if rng::percent_chance(DOWNGRADE_PERCENT) {
            let Some(id) = rng::choose(&ids) else { return false };
            let feature_level = self.cluster.feature_level(id);
            if feature_level == FIRST_FEATURE_LEVEL {
                return false;
            }
            self.change_build(id, feature_level - 1).await;
            return true;
        }
        let feature_level = if outdated.is_empty() { latest_feature_level + 1 } else { latest_feature_level };
        let Some(id) = rng::choose(if outdated.is_empty() { &ids } else { &outdated }) else { return false };
        self.change_build(id, feature_level).await;
        true
    }

    /// Stops or kills a node, and queues its restart with a build that supports `feature_level`.
    pub(super) async fn change_build(&mut self, id: u64, feature_level: u32) {
        self.log(format!("node {id} gets a build of level {feature_level}"));
        let is_up = self.cluster.up().iter().any(|(up, _)| *up == id);
        if is_up && rng::percent_chance(GRACEFUL_STOP_PERCENT) {
            self.stop(id).await;
        } else {
            self.cluster.kill(id);
        }
        self.cluster.set_feature_level(id, feature_level);
        self.restart_queue.push(id);
    }

    /// Chooses the feature level of a new node's build.
    pub(super) fn new_node_feature_level(&self) -> u32 {
        let latest_feature_level = self.cluster.latest_feature_level();
        if rng::percent_chance(LATEST_BUILD_PERCENT) {
            latest_feature_level
        } else {
            (latest_feature_level - 1).max(FIRST_FEATURE_LEVEL)
        }
    }

    /// Returns whether a node exited or failed to start because its build is too old. If so, queues its restart with the latest
    /// build.
    pub(super) fn upgrade_if_too_old(&mut self, id: u64, reason: &str) -> bool {
        let latest_feature_level = self.cluster.latest_feature_level();
        if !reason.contains(TOO_OLD_MESSAGE) || self.cluster.feature_level(id) >= latest_feature_level {
            return false;
        }
        *self.counts.entry(TOO_OLD_REFUSED).or_default() += 1;
        self.cluster.set_feature_level(id, latest_feature_level);
        self.restart_queue.push(id);
        true
    }

    /// Kills each node that has an outdated build, and installs the latest one.
    pub(super) fn upgrade_all(&mut self) {
        let latest_feature_level = self.cluster.latest_feature_level();
        for id in self.cluster.ids() {
            if self.cluster.feature_level(id) < latest_feature_level {
                self.cluster.kill(id);
                self.cluster.set_feature_level(id, latest_feature_level);
            }
        }
    }
}
