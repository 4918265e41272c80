//! Connections, several to each node.

use futures::future::try_join_all;
use proto_client::{Client, ClientConfig, ClientError, Service, v1};

use crate::error::Fault;

/// One connection for reading and writing secrets, which neither retries nor limits time.
pub(crate) type Connection = v1::secrets_client::SecretsClient<Service>;

/// The nodes that work is spread over.
pub(crate) struct Nodes {
    nodes: Vec<Node>,
}

#[derive(Clone)]
struct Node {
    name: String,
    /// For questions that are not measured.
    client: Client,
    connections: Vec<Service>,
}

impl Nodes {
    /// Connections to every address of `config`, `count` in all and at least one each. Nodes are named by their addresses.
    pub(crate) async fn connect(config: &ClientConfig, count: usize) -> Result<Nodes, Fault> {
        let each = count.div_ceil(config.endpoints.len().max(1));
        // A client holds one connection to each node.
        let clients = try_join_all((0..=each).map(|_| Client::connect(config.clone()))).await;
        let mut clients = clients.map_err(Fault::cluster("connect"))?.into_iter().map(|client| client.each_node());
        let first = clients.next().unwrap_or_default();
        let node = |(name, client)| Node { name, client, connections: Vec::with_capacity(each) };
        let mut nodes: Vec<Node> = first.into_iter().map(node).collect();
        for client in clients {
            let alone = client.into_iter().map(|(_, alone)| alone.service());
            nodes.iter_mut().zip(alone).for_each(|(node, connection)| node.connections.push(connection));
        }
        Ok(Nodes { nodes })
    }

    /// As [`connect`](Nodes::connect); nodes are named by their ids.
    pub(crate) async fn of_cluster(config: &ClientConfig, count: usize) -> Result<Nodes, Fault> {
        let mut nodes = Nodes::connect(config, count).await?;
        for node in &mut nodes.nodes {
            let status = node.status().await.map_err(Fault::cluster("ask for the status"))?;
            node.name = format!("node {}", status.node_id);
        }
        Ok(nodes)
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// Who leads, as the first node knows it that answers.
    pub(crate) async fn leader(&self) -> String {
        for node in &self.nodes {
            if let Ok(status) = node.status().await {
                return format!("node {}", status.leader_id);
            }
        }
        "nobody who answers".to_owned()
    }

    /// The position of the leader among these nodes.
    pub(crate) async fn leader_position(&self) -> Result<usize, Fault> {
        let leader = self.leader().await;
        self.nodes.iter().position(|node| node.name == leader).ok_or_else(|| Fault::Unexpected(format!("the leader is {leader}")))
    }

    /// The nodes at some positions, with the same connections.
    pub(crate) fn only(&self, is_wanted: impl Fn(usize) -> bool) -> Nodes {
        Nodes { nodes: self.nodes.iter().enumerate().filter(|(at, _)| is_wanted(*at)).map(|(_, node)| node.clone()).collect() }
    }

    /// The nodes that the `worker`th of `workers` uses in turn, with a connection to each.
    pub(crate) fn route(&self, worker: usize, workers: usize) -> Vec<(usize, Connection)> {
        self.services(worker, workers).into_iter().map(|(node, service)| (node, Connection::new(service))).collect()
    }

    /// As [`route`](Nodes::route), for calls of any service.
    pub(crate) fn services(&self, worker: usize, workers: usize) -> Vec<(usize, Service)> {
        let service = |(node, turn): (usize, usize)| {
            let connections = &self.nodes[node].connections;
            (node, connections[turn % connections.len()].clone())
        };
        spread(worker, workers, self.nodes.len()).into_iter().map(service).collect()
    }
}

/// The nodes that the `worker`th of `workers` uses in turn: one, or all when there are fewer workers than nodes. Beside each stands how many
/// workers before this one use it.
pub(crate) fn spread(worker: usize, workers: usize, nodes: usize) -> Vec<(usize, usize)> {
    let used = if workers < nodes { (0..nodes).map(|step| (worker + step) % nodes).collect() } else { vec![worker % nodes] };
    used.into_iter().map(|node| (node, worker / nodes)).collect()
}

impl Node {
    async fn status(&self) -> Result<v1::StatusResponse, ClientError> {
        self.client.cluster().status(v1::StatusRequest {}).await
    }
}
