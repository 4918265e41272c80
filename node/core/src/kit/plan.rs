//! The planned nodes of a kit: their ids, zones and addresses, parsed and validated.

use super::KitError;
use crate::network::check_address;
use raft::Member;
use std::collections::BTreeMap;
use std::net::SocketAddr;

const EXAMPLE: &str = "write a node as id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200";

/// One node of a kit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePlan {
    /// Its id, from 1.
    pub id: u64,
    /// Its zone (failure domain).
    pub zone: String,
    /// `address:port` or `name:port` for clients.
    pub client: String,
    /// The same for other nodes.
    pub peer: String,
}

impl NodePlan {
    /// Parses `id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200`.
    ///
    /// # Errors
    /// When a part is missing or unknown; the error names it.
    pub fn parse(text: &str) -> Result<NodePlan, String> {
        let mut parts = BTreeMap::new();
        for part in text.split(',') {
            let (name, value) = part.split_once('=').ok_or_else(|| format!("{part:?} is not name=value: {EXAMPLE}"))?;
            let name = name.trim();
            let value = value.trim();
            if !["id", "zone", "client", "peer"].contains(&name) {
                return Err(format!("unknown node attribute {name}: use id, zone, client and peer"));
            }
            parts.insert(name, value.to_owned());
        }
        let mut take = |name: &str| parts.remove(name).ok_or_else(|| format!("{name} is missing: {EXAMPLE}"));
        let id = take("id")?.parse().map_err(|_| "id must be a whole number, 1 or more".to_owned())?;
        Ok(NodePlan { id, client: take("client")?, peer: take("peer")?, zone: take("zone").unwrap_or_default() })
    }

    /// `count` nodes on this machine, each in a zone of its own: clients at `port + id`, other nodes at `port + 100 + id`.
    #[must_use]
    pub fn local(count: u64, port: u16) -> Vec<NodePlan> {
        let at = |offset: u64| format!("127.0.0.1:{}", u64::from(port) + offset);
        let zone = |id: u64| format!("zone-{}", char::from(b'a' + u8::try_from((id - 1) % 26).unwrap_or(0)));
        (1..=count).map(|id| NodePlan { id, zone: zone(id), client: at(id), peer: at(100 + id) }).collect()
    }
}

pub(super) fn check(nodes: &[NodePlan]) -> Result<(), KitError> {
    let mut ids: Vec<u64> = nodes.iter().map(|node| node.id).collect();
    ids.sort_unstable();
    ids.dedup();
    if nodes.is_empty() || ids.len() != nodes.len() || ids.contains(&0) {
        return Err(KitError::Plan("name at least one node; ids start at 1 and must be unique".into()));
    }
    if let Some(id) = ids.iter().find(|id| raft::is_read_node(**id)) {
        return Err(KitError::Plan(format!("node {id}: ids of ten digits that start with 9 are reserved for read nodes")));
    }
    let addresses = nodes.iter().flat_map(|node| [&node.client, &node.peer].map(|address| (node.id, address)));
    for (id, address) in addresses {
        let socket = address.parse::<SocketAddr>().ok();
        if socket.is_none() && hostname_port(address).is_none() {
            let why = check_address(address).err();
            let why = why.unwrap_or_else(|| format!("{address:?} is neither address:port nor name:port"));
            return Err(KitError::Plan(format!("node {id}: {why}")));
        }
        if socket.is_some_and(|socket| socket.ip().is_unspecified()) {
            let hint = "give the address that other machines connect to; a node given by host name listens on all interfaces";
            return Err(KitError::Plan(format!("node {id}: {address} is not an address that others can connect to: {hint}")));
        }
    }
    // Clients may reach all nodes by one name: that of a balancer.
    let mut taken: BTreeMap<&str, u64> = nodes.iter().map(|node| (node.client.as_str(), node.id)).collect();
    for NodePlan { id, peer, .. } in nodes.iter().filter(|node| !node.peer.ends_with(":0")) {
        if let Some(other) = taken.insert(peer, *id) {
            let hint = "each node needs a peer address of its own";
            return Err(KitError::Plan(format!("node {id}: its peer address {peer} is already used by node {other}: {hint}")));
        }
    }
    Ok(())
}

/// Returns the port of `name:port` if the name is a valid DNS name. `_` is allowed too, for container names.
pub(super) fn hostname_port(address: &str) -> Option<u16> {
    let (name, port) = address.rsplit_once(':')?;
    let is_label = |label: &str| {
        let legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        (1..=63).contains(&label.len()) && label.bytes().all(legal) && !label.starts_with('-') && !label.ends_with('-')
    };
    let is_name = name.len() <= 253 && name.split('.').all(is_label) && name.bytes().any(|byte| byte.is_ascii_alphabetic());
    port.parse().ok().filter(|port| is_name && *port > 0)
}

pub(super) fn members(nodes: &[NodePlan]) -> BTreeMap<u64, Member> {
    let member = |node: &NodePlan| Member {
        peer_address: node.peer.clone(),
        client_address: node.client.clone(),
        zone: node.zone.clone(),
    };
    nodes.iter().map(|node| (node.id, member(node))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_names_what_is_wrong_with_it() {
        let good = NodePlan::parse("id=2,zone=b,client=10.0.0.2:1,peer=10.0.0.2:2").unwrap();
        assert_eq!((good.id, good.zone.as_str()), (2, "b"));
        assert!(NodePlan::parse("id=2,client=x:1").unwrap_err().starts_with("peer is missing"));
        assert!(NodePlan::parse("id=2,colour=red").unwrap_err().contains("colour"));
        assert!(NodePlan::parse("id=two,client=a,peer=b").unwrap_err().contains("id"));
    }

    #[test]
    fn no_two_nodes_are_behind_one_address() {
        let node = |id, client: &str, peer: &str| NodePlan { id, zone: String::new(), client: client.into(), peer: peer.into() };
        let first = node(1, "secrets.example.com:7100", "10.0.0.1:7200");
        let balanced = "secrets.example.com:7100";
        assert!(check(&[first.clone(), node(2, balanced, "10.0.0.2:7200")]).is_ok());
        for wrong in [node(2, balanced, "10.0.0.1:7200"), node(2, "10.0.0.2:7100", "10.0.0.2:7100")] {
            let refused = check(&[first.clone(), wrong]).unwrap_err().to_string();
            assert!(refused.contains("node 2: its peer address"), "{refused}");
        }
        let refused = check(&[node(1, "10.0.0.1:7100", "fd00::1:7200")]).unwrap_err().to_string();
        assert!(refused.contains("[fd00::1]:7200"), "{refused}");
    }
}
