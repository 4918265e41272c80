//! Checks that replicas have not diverged.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::result::{CheckResult, Finding};

/// The state of one replica at one journal record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaState {
    /// The node id.
    pub node: u64,
    /// The sequence number of the last record that the node had applied.
    pub seq: u64,
    /// The journal's chain hash at that record, in hexadecimal.
    pub chain: String,
    /// The digest of the node's state at that record, in hexadecimal. Empty if only the chain hash is known.
    pub digest: String,
}

/// Checks that replicas at the same record have the same chain hash and state digest. The result is undecided if no two nodes
/// were observed at the same record.
#[must_use]
pub fn replicas_agree(replica_states: &[ReplicaState]) -> CheckResult {
    let mut result = CheckResult::new(
        "replicas agree: nodes at the same record have the same chain hash and state digest",
        replica_states.len(),
        "replicas",
    );
    let mut by_seq: BTreeMap<u64, Vec<&ReplicaState>> = BTreeMap::new();
    for state in replica_states {
        by_seq.entry(state.seq).or_default().push(state);
    }
    let mut compared = 0;
    for (seq, replica_states) in by_seq {
        for pair in replica_states.windows(2).filter(|pair| pair[0].node != pair[1].node) {
            compared += 1;
            let one = pair[0];
            let other = pair[1];
            let digests_differ = !one.digest.is_empty() && !other.digest.is_empty() && one.digest != other.digest;
            if one.chain != other.chain || digests_differ {
                let field = if digests_differ { "state digests" } else { "chain hashes" };
                let description =
                    format!("diverged replicas: nodes {} and {} have different {field} at record {seq}", one.node, other.node);
                result.add_violation(Finding::new(description, []));
            }
        }
    }
    if compared == 0 {
        result.add_undecided(Finding::new("nothing to compare: no two nodes were observed at the same record", []));
    }
    result
}
