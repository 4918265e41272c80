//! Selects the nodes that a command acts on. A configured address may be a load balancer's, so nodes are identified by id, and
//! requests are forwarded to them through any reachable node.

mod discovery;

use std::{fmt, str::FromStr};

use proto_client::{Client, ClientError, v1};

use self::discovery::Discovery;
use crate::{
    exit::{Exit, Failure},
    numbers,
    settings::Session,
};

/// The value of `--node`.
#[derive(Clone)]
pub(crate) enum NodeName {
    Id(u64),
    Address(String),
}

impl FromStr for NodeName {
    type Err = !;

    fn from_str(text: &str) -> Result<NodeName, !> {
        Ok(numbers::parse_id(text).map_or_else(|_| NodeName::Address(text.to_owned()), NodeName::Id))
    }
}

/// A member, or a configured address at which no node could be identified.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) id: Option<u64>,
    /// The configured address by which it is reached.
    pub(crate) address: String,
    has_own_address: bool,
    client: Result<Client, ClientError>,
}

impl Node {
    /// A client whose calls go to this node.
    pub(crate) fn client(&self) -> Result<&Client, Failure> {
        self.client.as_ref().map_err(|error| Failure::from_rpc(&format!("reach {self}"), error))
    }

    /// The columns NODE and ADDRESS of a table.
    pub(crate) fn columns(&self) -> (String, String) {
        let via = if self.has_own_address || self.id.is_none() { "" } else { "via " };
        (self.id.map(|id| id.to_string()).unwrap_or_default(), format!("{via}{}", self.address))
    }
}

impl fmt::Display for Node {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.id {
            Some(id) => write!(formatter, "node {id}"),
            None => formatter.write_str(&self.address),
        }
    }
}

/// Such as `node 2, node 3`.
pub(crate) fn names<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> String {
    nodes.into_iter().map(Node::to_string).collect::<Vec<_>>().join(", ")
}

const UNLISTED: &str = "no node has listed the members";

/// Returns every member. The second value is an error if the list may be incomplete; the caller returns it after acting on the
/// nodes that were found.
pub(crate) async fn all(session: &Session) -> Result<(Vec<Node>, Result<(), Failure>), Failure> {
    let mut discovery = Discovery::start(session, None).await?;
    discovery.wait_for_any().await;
    discovery.add_other_members().await?;
    let unlisted =
        Failure::new(Exit::Partial, format!("the cluster may have more nodes than {}", names(&discovery.nodes)), UNLISTED)
            .hint("check that --addr has the address of every node, not that of a load balancer");
    Ok((discovery.nodes, if discovery.members.is_empty() { Err(unlisted) } else { Ok(()) }))
}

/// Returns the node that `--node` names, or else every member. If `--addr` lists only direct node addresses and no load balancer,
/// returns just those nodes: probes and scripts on a node's machine rely on that.
pub(crate) async fn select(session: &Session, only: Option<&NodeName>) -> Result<Vec<Node>, Failure> {
    if let Some(name) = only {
        return Ok(vec![find(session, name).await?]);
    }
    let mut discovery = Discovery::start(session, None).await?;
    if session.has_address_flag() && discovery.nodes.iter().all(|node| node.has_own_address) {
        let others: Vec<String> = discovery.missing().iter().map(|id| format!("node {id}")).collect();
        if !others.is_empty() {
            session.out.note(&format!("not included, because --addr names single nodes: {}", others.join(", ")));
        }
        return Ok(discovery.nodes);
    }
    discovery.add_other_members().await?;
    if discovery.members.is_empty() && discovery.nodes.iter().any(|node| node.id.is_some()) {
        session.out.warn(&format!("the cluster may have more nodes than these: {UNLISTED}"));
    }
    Ok(discovery.nodes)
}

/// One node, by its id, its own address or a configured address.
pub(crate) async fn find(session: &Session, name: &NodeName) -> Result<Node, Failure> {
    let address = match name {
        NodeName::Id(_) => None,
        NodeName::Address(address) => Some(address.as_str()),
    };
    let mut discovery = Discovery::start(session, address).await?;
    discovery.wait_for_any().await;
    if let Some(node) = address.and_then(|address| discovery.node_at(address)) {
        return Ok(node.clone());
    }
    discovery.add_other_members().await?;
    let (id, what) = match name {
        NodeName::Id(id) => (Some(*id), format!("node {id} is not a member")),
        NodeName::Address(address) => (discovery.id_at(address), format!("{address} is not one of the configured nodes")),
    };
    let Some(node) = discovery.nodes.iter().find(|node| id.is_some() && node.id == id) else {
        discovery.nodes.iter().try_for_each(|node| node.client().map(drop))?;
        return Err(Failure::usage(
            what,
            format!("found only {}", names(&discovery.nodes)),
            "give one of their ids, or give --addr",
        ));
    };
    Ok(node.clone())
}

/// A client whose calls all go to node `id`, if the nodes can forward to it.
pub(crate) async fn pin_client(client: Client, id: u64) -> Client {
    let pinned = client.for_node(id);
    if discovery::fetch_members(pinned.clone()).await.is_ok() { pinned } else { client }
}

/// Returns the id of the member with this address, if a node reports one.
pub(crate) async fn member_at(client: &Client, address: &str) -> Option<u64> {
    let request = v1::MembersRequest { addresses: vec![discovery::host_and_port(address)] };
    let response = client.with_timeout(discovery::TIMEOUT).seal().members(request).await.ok()?;
    response.address_ids.first().copied().filter(|id| *id != 0)
}
