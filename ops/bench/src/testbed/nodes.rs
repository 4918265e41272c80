//! A pool of gRPC connections, with several to each node.

use futures::future::try_join_all;
use proto_client::{Client, ClientConfig, ClientError, Service, v1};

use crate::error::BenchError;

/// A connection to the `Secrets` service, without retries or timeouts.
pub(crate) type Connection = v1::secrets_client::SecretsClient<Service>;

/// The nodes that the load is spread over.
pub(crate) struct Nodes {
    nodes: Vec<Node>,
}

#[derive(Clone)]
struct Node {
    name: String,
    /// For requests that are not measured.
    client: Client,
    connections: Vec<Service>,
}

impl Nodes {
    /// Opens `count` connections in total, and at least one to each address of `config`. Nodes are named by their addresses.
    pub(crate) async fn connect(config: &ClientConfig, count: usize) -> Result<Nodes, BenchError> {
        let per_node = count.div_ceil(config.endpoints.len().max(1));
        // A client holds one connection to each node.
        let clients = try_join_all((0..=per_node).map(|_| Client::connect(config.clone()))).await;
        let mut clients = clients.map_err(BenchError::cluster("connect"))?.into_iter().map(|client| client.each_node());
        let first = clients.next().unwrap_or_default();
        let node = |(name, client)| Node { name, client, connections: Vec::with_capacity(per_node) };
        let mut nodes: Vec<Node> = first.into_iter().map(node).collect();
        for client in clients {
            let single_node = client.into_iter().map(|(_, single_node)| single_node.service());
            nodes.iter_mut().zip(single_node).for_each(|(node, connection)| node.connections.push(connection));
        }
        Ok(Nodes { nodes })
    }

    /// Like [`connect`](Nodes::connect), but nodes are named by their IDs.
    pub(crate) async fn of_cluster(config: &ClientConfig, count: usize) -> Result<Nodes, BenchError> {
        let mut nodes = Nodes::connect(config, count).await?;
        for node in &mut nodes.nodes {
            let status = node.status().await.map_err(BenchError::cluster("get the cluster status"))?;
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

    /// The name of the leader, according to the first node that responds.
    pub(crate) async fn leader(&self) -> String {
        for node in &self.nodes {
            if let Ok(status) = node.status().await {
                return format!("node {}", status.leader_id);
            }
        }
        "nobody who answers".to_owned()
    }

    /// The index of the leader among these nodes.
    pub(crate) async fn leader_position(&self) -> Result<usize, BenchError> {
        let leader = self.leader().await;
        self.nodes
            .iter()
            .position(|node| node.name == leader)
            .ok_or_else(|| BenchError::Unexpected(format!("the leader is {leader}")))
    }

    /// The nodes whose index passes the filter, with the same connections.
    pub(crate) fn only(&self, filter: impl Fn(usize) -> bool) -> Nodes {
        Nodes { nodes: self.nodes.iter().enumerate().filter(|(index, _)| filter(*index)).map(|(_, node)| node.clone()).collect() }
    }

    /// The nodes that one of `workers` workers uses in round-robin order, with a connection to each.
    pub(crate) fn route(&self, worker: usize, workers: usize) -> Vec<(usize, Connection)> {
        self.services(worker, workers).into_iter().map(|(node, service)| (node, Connection::new(service))).collect()
    }

    /// Like [`route`](Nodes::route), for any gRPC service.
    pub(crate) fn services(&self, worker: usize, workers: usize) -> Vec<(usize, Service)> {
        let service = |(node, rank): (usize, usize)| {
            let connections = &self.nodes[node].connections;
            (node, connections[rank % connections.len()].clone())
        };
        spread(worker, workers, self.nodes.len()).into_iter().map(service).collect()
    }
}

/// Assigns nodes to one of `workers` workers: a single node, or all of them if there are fewer workers than nodes. Each node's
/// index is paired with the number of earlier workers on that node, which selects the connection.
pub(crate) fn spread(worker: usize, workers: usize, nodes: usize) -> Vec<(usize, usize)> {
    let used = if workers < nodes { (0..nodes).map(|step| (worker + step) % nodes).collect() } else { vec![worker % nodes] };
    used.into_iter().map(|node| (node, worker / nodes)).collect()
}

impl Node {
    async fn status(&self) -> Result<v1::StatusResponse, ClientError> {
        self.client.cluster().status(v1::StatusRequest {}).await
    }
}
