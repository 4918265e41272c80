//! The invariants that are checked after every step.
//!
//! An incarnation is one run of a node's process, from a start to the next exit.

use node::boot::Node;
use raft::Role;
use std::collections::BTreeMap;

/// Remembers earlier observations of the nodes, and reports new ones that contradict them.
#[derive(Default)]
pub(super) struct InvariantChecker {
    /// The journal's chain hash and the state digest at each revision at which any node was observed.
    states: BTreeMap<u64, ([u8; 32], [u8; 32])>,
    /// The last observed revision of each node, in its current incarnation.
    revisions: BTreeMap<u64, u64>,
    /// The highest term of each node across restarts. A node publishes a term only once its vote in that term is durable.
    terms: BTreeMap<u64, u64>,
    /// How often each node has restarted.
    incarnations: BTreeMap<u64, u64>,
    /// The incarnation in which a node was leader, by `(term, node)`.
    leaderships: BTreeMap<(u64, u64), u64>,
    /// `(node, record)` for each response since the last check: the node that sent it, and the journal record that it refers to.
    responses: Vec<(u64, u64)>,
    violations: Vec<String>,
}

impl InvariantChecker {
    pub(super) fn record_response(&mut self, node: u64, record: u64) {
        self.responses.push((node, record));
    }

    /// Records a restart, after which the node may be at an earlier revision, recovered from its disk.
    pub(super) fn record_start(&mut self, node: u64) {
        *self.incarnations.entry(node).or_default() += 1;
        self.revisions.remove(&node);
        self.responses.retain(|(responder, _)| *responder != node);
    }

    /// Checks all running nodes. `supported_feature_level` returns the feature level of a node's build.
    pub(super) fn check(&mut self, up: &[(u64, &Node)], supported_feature_level: impl Fn(u64) -> u32) {
        for (id, node) in up {
            let (revision, chain, digest) = node.applied_state();
            self.check_states_agree(*id, revision, chain, digest);
            self.check_revision_is_monotonic(*id, revision);
            self.check_term_is_monotonic(*id, node.replica().status().term);
            self.check_leads_once_per_term(*id, &node.replica().watch_role().borrow());
            self.check_responses_are_applied(*id, revision);
            self.check_feature_level_is_supported(*id, node.level(), supported_feature_level(*id));
        }
    }

    /// Records a violation that another part of the simulator detected.
    pub(super) fn report(&mut self, violation: String) {
        self.violations.push(violation);
    }

    pub(super) fn violations(&self) -> &[String] {
        &self.violations
    }

    fn check_states_agree(&mut self, node: u64, revision: u64, chain: [u8; 32], digest: [u8; 32]) {
        let first = *self.states.entry(revision).or_insert((chain, digest));
        if first != (chain, digest) {
            self.violations.push(format!(
                "node {node} at revision {revision} has a state or chain that differs from an earlier observation"
            ));
        }
        // Bound the memory. Only a restarted node can be far behind, and this many revisions cover that.
        while self.states.len() > 100_000 {
            self.states.pop_first();
        }
    }

    fn check_term_is_monotonic(&mut self, node: u64, term: u64) {
        let newest = self.terms.entry(node).or_default();
        if term < *newest {
            self.violations
                .push(format!("node {node} was in term {newest} and is now in term {term}: it has forgotten its vote"));
        }
        *newest = term.max(*newest);
    }

    fn check_leads_once_per_term(&mut self, node: u64, role: &Role) {
        let Role::Leader { term } = role else { return };
        let incarnation = self.incarnations.get(&node).copied().unwrap_or(0);
        let first = *self.leaderships.entry((*term, node)).or_insert(incarnation);
        if first != incarnation {
            self.violations.push(format!("node {node} was leader in term {term} both before and after a restart"));
        }
    }

    fn check_revision_is_monotonic(&mut self, node: u64, revision: u64) {
        let before = self.revisions.insert(node, revision).unwrap_or(0);
        if revision < before {
            self.violations.push(format!("node {node} went back from revision {before} to {revision}"));
        }
    }

    fn check_feature_level_is_supported(&mut self, node: u64, cluster_level: u32, build_level: u32) {
        if cluster_level > build_level {
            self.violations.push(format!(
                "node {node} keeps running in a cluster of feature level {cluster_level} with a build of level {build_level}"
            ));
        }
    }

    fn check_responses_are_applied(&mut self, node: u64, revision: u64) {
        let violations = &mut self.violations;
        self.responses.retain(|(responder, record)| {
            if *responder == node && *record > revision {
                violations.push(format!("node {node} responded with record {record} but has only applied revision {revision}"));
            }
            *responder != node
        });
    }
}
