//! Collects the names in the members' certificates, for health and for new nodes.

use crate::certificates::{CertificateNames, Certificates, ClusterNames, MemberNames, MissingNames, NodeGroup};
use node_domain::State;
use parking_lot::Mutex;
use raft::{MemberState, Replica, is_read_node};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct MemberCertificates {
    own: Arc<Certificates>,
    replica: Replica,
    /// The names of each other member when it last answered.
    others: Mutex<BTreeMap<u64, CertificateNames>>,
}

impl MemberCertificates {
    pub(super) fn new(own: Arc<Certificates>, replica: Replica) -> MemberCertificates {
        MemberCertificates { own, replica, others: Mutex::default() }
    }

    pub(super) fn own_names(&self) -> CertificateNames {
        self.own.names()
    }

    pub(super) fn record(&self, member: u64, names: CertificateNames) {
        self.others.lock().insert(member, names);
    }

    pub(super) fn retain(&self, is_member: impl Fn(u64) -> bool) {
        self.others.lock().retain(|member, _| is_member(*member));
    }

    /// The members that lack a name which clients may use for any of them.
    pub(super) fn missing(&self, state: &State) -> Vec<MissingNames> {
        self.cluster_names(state).missing()
    }

    /// Adds the names to the JSON object with the settings for a new node. A kit reads those of all members; the CLI compares a
    /// node's files with the shared ones.
    pub fn add_to_export(&self, export: &str, state: &State) -> String {
        let names = self.cluster_names(state);
        let mut export: Value = serde_json::from_str(export).expect("the export is JSON");
        export["shared_names"] = json!(names.for_new_node(NodeGroup::Primary));
        export["certificate_names"] = json!(names);
        export.to_string()
    }

    fn cluster_names(&self, state: &State) -> ClusterNames {
        let mut known = self.others.lock().clone();
        known.insert(self.replica.id(), self.own.names());
        let describe = |MemberState { id, member, .. }: MemberState| {
            let group = match id {
                _ if is_read_node(id) => NodeGroup::ReadNodes,
                _ if state.members().is_standby(id) => NodeGroup::Standbys,
                _ => NodeGroup::Primary,
            };
            MemberNames {
                id,
                group,
                client_address: member.client_address,
                peer_address: member.peer_address,
                names: known.remove(&id),
            }
        };
        ClusterNames(self.replica.members().into_values().map(describe).collect())
    }
}
