//! Which node gets a call when the nodes report the leader.

use super::*;

/// Three nodes. The last one is the leader.
struct Cluster {
    nodes: [Node; 3],
    addresses: Vec<SocketAddr>,
}

impl Cluster {
    async fn start() -> Cluster {
        let nodes = <[Node; 3]>::default();
        let addresses = futures::future::join_all(nodes.iter().map(Node::start)).await;
        let cluster = Cluster { nodes, addresses };
        let leader = cluster.addresses[2].to_string();
        cluster.hint([Some(&leader), Some(&leader), Some("self")]);
        cluster
    }

    fn hint(&self, hints: [Option<&str>; 3]) {
        for (node, hint) in self.nodes.iter().zip(hints) {
            *node.hint.lock().unwrap() = hint.map(str::to_owned);
        }
    }

    /// Makes `rounds` of `in_flight` concurrent calls, and returns how many each node got.
    async fn calls_per_node(&self, client: &Client, rounds: usize, in_flight: usize) -> [usize; 3] {
        for _ in 0..rounds {
            let calls = (0..in_flight).map(|_| async { client.environments().list(v1::ListEnvironmentsRequest {}).await });
            futures::future::try_join_all(calls).await.unwrap();
        }
        self.nodes.each_ref().map(|node| node.requests.lock().unwrap().drain(..).count())
    }
}

#[tokio::test]
async fn few_calls_move_to_the_leader_and_more_are_spread() {
    let cluster = Cluster::start().await;
    let client = client(&cluster.addresses).await;
    assert_eq!(cluster.calls_per_node(&client, 20, 1).await, [16, 0, 4]);
    assert_eq!(cluster.calls_per_node(&client, 1, 8).await, [0, 0, 8]);
    assert_eq!(cluster.calls_per_node(&client, 1, 29).await, [7, 7, 15]);
}

#[tokio::test]
async fn without_hints_all_calls_stay_at_one_node() {
    let cluster = Cluster::start().await;
    cluster.hint([None; 3]);
    assert_eq!(cluster.calls_per_node(&client(&cluster.addresses).await, 2, 29).await, [58, 0, 0]);
}

#[tokio::test]
async fn a_leader_at_an_unconfigured_address_is_never_called() {
    let cluster = Cluster::start().await;
    assert_eq!(cluster.calls_per_node(&client(&cluster.addresses[..2]).await, 20, 1).await, [20, 0, 0]);
}

#[tokio::test]
async fn a_leader_that_failed_gets_neither_preferred_nor_spread_calls() {
    let cluster = Cluster::start().await;
    cluster.nodes[2].script.lock().unwrap().push_back(Status::unavailable("draining"));
    let client = client(&cluster.addresses).await;
    assert_eq!(cluster.calls_per_node(&client, 40, 1).await, [40, 0, 1]);
    assert_eq!(cluster.calls_per_node(&client, 1, 28).await, [18, 10, 0]);
}

#[tokio::test]
async fn the_clients_of_a_busy_leader_scatter_and_stay_away() {
    let cluster = Cluster::start().await;
    let leader = cluster.addresses[2].to_string();
    cluster.hint([Some(&leader), Some(&leader), Some("busy")]);
    let mut used = [false; 3];
    // Each client picks a node at random: 60 of them miss one of three with a probability below 1e-10.
    for _ in 0..60 {
        let client = client(&cluster.addresses).await;
        cluster.calls_per_node(&client, 17, 1).await;
        let calls_per_node = cluster.calls_per_node(&client, 3, 1).await;
        used[calls_per_node.iter().position(|calls| *calls == 3).unwrap()] = true;
        if used == [true; 3] {
            return;
        }
    }
    panic!("the clients used only {used:?}");
}
