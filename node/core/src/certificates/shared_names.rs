//! Decides which certificate names belong to the cluster, such as a load balancer's, and which to one node. New nodes get the
//! former, and health reports members that lack one.
//!
//! A name is shared if two members have it, unless it is one member's address. A name that only one member has is shared if it
//! was given for all nodes (see `names`). If several members each have such a name, these are taken for their own.
//!
//! Certificates up to release 0.5.0 do not show for which nodes a name was given. Health takes such a name of one member for its
//! own, and a new node gets it only from the sole member of a group.

use super::names::{CertificateNames, LOOPBACK_NAMES, host_of};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Members that clients reach by the same names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum NodeGroup {
    Primary,
    Standbys,
    ReadNodes,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct MemberNames {
    pub(crate) id: u64,
    pub(crate) group: NodeGroup,
    pub(crate) client_address: String,
    pub(crate) peer_address: String,
    /// `None` if the member has not answered.
    pub(crate) names: Option<CertificateNames>,
}

/// The certificate names of all members, in the order of their ids.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ClusterNames(pub(crate) Vec<MemberNames>);

/// Shared names for which a member has no certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingNames {
    /// The member.
    pub node: u64,
    /// Those that the others have from the cluster's CA.
    pub issued: Vec<String>,
    /// Those that the others have only from another CA.
    pub foreign: Vec<String>,
}

impl ClusterNames {
    /// The names that a kit must issue to a new node of this group.
    pub(crate) fn for_new_node(&self, group: NodeGroup) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for group in [NodeGroup::Primary, group] {
            let members = self.members(group);
            names.extend(self.shared(group).into_iter().filter(|name| is_issued(&members, name)));
            if let [only] = members.as_slice() {
                names.extend(only.of_unknown_scope().filter(|name| !self.is_address_of_one(name)).map(str::to_owned));
            }
            // One member's address, which now leads to all of them.
            if let [first, _, ..] = members.as_slice() {
                let is_common = |name: &&str| members.iter().all(|member| member.issued().any(|own| own == *name));
                names.extend(first.issued().filter(is_common).map(str::to_owned));
            }
        }
        names
    }

    pub(crate) fn missing(&self) -> Vec<MissingNames> {
        let of_primary = self.shared(NodeGroup::Primary);
        let all: Vec<&MemberNames> = self.0.iter().collect();
        let mut missing = Vec::new();
        for group in [NodeGroup::Primary, NodeGroup::Standbys, NodeGroup::ReadNodes] {
            let mut expected = self.shared(group);
            // Standbys and read nodes may be reached by names of their own instead.
            if expected.is_subset(&of_primary) {
                expected.clone_from(&of_primary);
            }
            // An IP address that only one member has is usually that of a machine which it has replaced.
            let holders =
                |name: &str| all.iter().filter(|member| member.names.as_ref().is_some_and(|own| own.covers(name))).count();
            expected.retain(|name| name.parse::<IpAddr>().is_err() || holders(name) > 1);
            for member in self.members(group) {
                let lacked = expected.iter().filter(|name| member.names.as_ref().is_some_and(|names| !names.covers(name)));
                let (issued, foreign): (Vec<String>, Vec<String>) = lacked.cloned().partition(|name| is_issued(&all, name));
                if !issued.is_empty() || !foreign.is_empty() {
                    missing.push(MissingNames { node: member.id, issued, foreign });
                }
            }
        }
        missing
    }

    fn shared(&self, group: NodeGroup) -> BTreeSet<String> {
        let members = self.members(group);
        let mut holders = BTreeMap::<&str, BTreeSet<u64>>::new();
        for member in &members {
            for name in member.names.iter().flat_map(CertificateNames::all) {
                holders.entry(name).or_default().insert(member.id);
            }
        }
        holders.retain(|name, _| !LOOPBACK_NAMES.contains(name) && !self.is_address_of_one(name));
        let is_rare = |name: &&str| holders.get(name).is_some_and(|ids| ids.len() == 1);
        let mut rare: Vec<Vec<&str>> = members.iter().map(|member| member.given_for_all().filter(is_rare).collect()).collect();
        rare.retain(|names| !names.is_empty());
        if rare.len() > 1 {
            rare.clear();
        }
        let common = holders.iter().filter(|(_, ids)| ids.len() > 1).map(|(name, _)| *name);
        common.chain(rare.concat()).map(str::to_owned).collect()
    }

    /// Those whose names are known. A node that is being replaced at its address is left out.
    fn members(&self, group: NodeGroup) -> Vec<&MemberNames> {
        let known = self.0.iter().filter(|member| member.group == group && member.names.is_some());
        let by_address: BTreeMap<&String, &MemberNames> = known.map(|member| (&member.peer_address, member)).collect();
        let mut members: Vec<&MemberNames> = by_address.into_values().collect();
        members.sort_by_key(|member| member.id);
        members
    }

    pub(crate) fn is_address_of_one(&self, name: &str) -> bool {
        let is_at = |member: &&MemberNames| host_of(&member.client_address) == name || host_of(&member.peer_address) == name;
        // Several nodes may share a machine, whereas a load balancer's name is the client address of several machines.
        let machines: BTreeSet<String> = self.0.iter().filter(is_at).map(|member| host_of(&member.peer_address)).collect();
        machines.len() == 1
    }
}

impl MemberNames {
    /// The names from the cluster's CA, without the loopback ones.
    pub(crate) fn issued(&self) -> impl Iterator<Item = &str> {
        self.names.iter().flat_map(|names| &names.issued).map(String::as_str).filter(|name| !LOOPBACK_NAMES.contains(name))
    }

    fn given_for_all(&self) -> impl Iterator<Item = &str> {
        self.names.iter().flat_map(CertificateNames::given_for_all).map(String::as_str)
    }

    /// Skips the first host, which stays in the certificate after the node has moved.
    fn of_unknown_scope(&self) -> impl Iterator<Item = &str> {
        let has_host = self.group != NodeGroup::ReadNodes && !LOOPBACK_NAMES.contains(&host_of(&self.client_address).as_str());
        self.names.iter().flat_map(CertificateNames::unmarked).skip(usize::from(has_host)).map(String::as_str)
    }
}

fn is_issued(members: &[&MemberNames], name: &str) -> bool {
    members.iter().any(|member| member.issued().any(|own| own == name))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node N is at `hostN`. `_` stands for the loopback names, `|` begins those given for all nodes, `+` begins the foreign
    /// ones, and `?` is a silent member.
    fn cluster(primary: &[&str], standbys: &[&str]) -> ClusterNames {
        let groups = primary.iter().map(|_| NodeGroup::Primary).chain(standbys.iter().map(|_| NodeGroup::Standbys));
        let words = |text: &str| {
            let loopback = LOOPBACK_NAMES[usize::from(text.contains('|'))..].join(" ");
            text.replace('_', &loopback).replace('|', "localhost").split_whitespace().map(str::to_owned).collect()
        };
        let mut members = Vec::new();
        for (text, group) in primary.iter().chain(standbys).zip(groups) {
            let id = members.len() as u64 + 1;
            let (issued, foreign) = text.split_once('+').unwrap_or((text, ""));
            let names = (*text != "?").then(|| CertificateNames { issued: words(issued), foreign: words(foreign) });
            members.push(MemberNames {
                id,
                group,
                client_address: format!("host{id}:1"),
                peer_address: format!("host{id}:2"),
                names,
            });
        }
        ClusterNames(members)
    }

    fn missing(primary: &[&str], standbys: &[&str]) -> String {
        let describe = |gap: MissingNames| format!("{}: {}", gap.node, [gap.issued, gap.foreign].concat().join(" "));
        cluster(primary, standbys).missing().into_iter().map(describe).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn a_member_that_lacks_a_shared_name_is_reported() {
        assert_eq!(missing(&["_ host1 | lb", "_ host2", "_ host3"], &[]), "2: lb; 3: lb");
        assert_eq!(missing(&["a _ host1 | lb", "b _ host2"], &[]), "2: lb");
        assert_eq!(missing(&["lb _ host1", "lb _ host2", "_ host3"], &[]), "3: lb");
        assert_eq!(missing(&["_ host1 + www", "_ host2 + www", "_ host3"], &[]), "3: www");
        assert_eq!(missing(&["_ host1 | lb"], &["a _ host2"]), "2: lb");
    }

    #[test]
    fn names_of_single_nodes_and_regions_are_not_reported() {
        for primary in [
            ["_ host1", "_ host2", "?"],
            ["a _ host1", "_ host2", "_ host3"],
            ["_ host1 | a", "_ host2 | b", "_ host3"],
            ["_ host1 | 192.0.2.1", "_ host2", "_ host3"],
            ["_ moved host1", "_ host2", "_ host3"],
            ["_ host1 host2", "_ host2 host1", "_ host3"],
            ["_ host1 lb.example", "_ host2 lb.example", "_ host3 + *.example"],
        ] {
            assert_eq!(missing(&primary, &[]), "", "{primary:?}");
        }
        assert_eq!(missing(&["_ host1 | lb"], &["_ host2 west", "_ host3 west"]), "");
    }

    #[test]
    fn a_name_from_0_5_0_that_one_member_has_is_not_reported() {
        let primary = ["_ host1 a", "_ host2", "_ host3"];
        assert_eq!(missing(&primary, &[]), "");
        assert_eq!(missing(&["_ host1 a | lb"], &["_ host2 | lb"]), "");
        assert_eq!(missing(&["_ host1 lb.example", "_ host2 lb.example", "_ host3"], &[]), "3: lb.example");
        assert!(cluster(&primary, &[]).for_new_node(NodeGroup::Primary).is_empty());
        assert_eq!(Vec::from_iter(cluster(&primary[..1], &[]).for_new_node(NodeGroup::Primary)), ["a"]);
    }

    #[test]
    fn a_new_node_gets_only_the_shared_names_of_the_clusters_ca() {
        let names = |cluster: ClusterNames, group| Vec::from_iter(cluster.for_new_node(group));
        assert_eq!(names(cluster(&["a _ host1 | lb + www"], &["_ host2 west"]), NodeGroup::Primary), ["lb"]);
        assert_eq!(names(cluster(&["_ host1 | lb"], &["_ host2 west"]), NodeGroup::Standbys), ["lb", "west"]);
        assert_eq!(names(cluster(&["_ host1 + www", "_ host2 host1 + www"], &[]), NodeGroup::Primary), ["host1"]);
    }
}
