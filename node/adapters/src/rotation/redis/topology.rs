//! Whether a connection names every server that clients log in to. Redis does not replicate users, so any other server keeps old passwords.

use super::resp::Reply;
use super::session::Session;
use crate::TargetError;

/// One server's replication and cluster status.
pub(super) struct ServerRole {
    is_replica: bool,
    /// How many replicas are attached to it.
    replicas: usize,
    /// The number of nodes in its Redis Cluster; 0 without one. `None` if `CLUSTER INFO` is denied.
    cluster_nodes: Option<usize>,
}

impl ServerRole {
    pub(super) async fn query(session: &mut Session) -> Result<ServerRole, TargetError> {
        // HELLO needs no permission. The others may be denied, which `check` reports for CLIENT LIST.
        let hello = session.call(&[b"HELLO", b"2"]).await?;
        let reports = |key: &str, value: &str| hello.texts().windows(2).any(|pair| pair == [key, value]);
        let clients = text(session.call(&[b"CLIENT", b"LIST"]).await?);
        let is_replica =
            |client: &&str| client.split(' ').any(|field| field.strip_prefix("flags=").is_some_and(|flags| flags.contains('S')));
        let cluster = if reports("mode", "cluster") { text(session.call(&[b"CLUSTER", b"INFO"]).await?) } else { String::new() };
        let cluster_nodes = cluster.lines().find_map(|line| line.strip_prefix("cluster_known_nodes:")?.trim().parse().ok());
        Ok(ServerRole {
            is_replica: reports("role", "replica"),
            replicas: clients.lines().filter(is_replica).count(),
            cluster_nodes: cluster_nodes.or((!reports("mode", "cluster")).then_some(0)),
        })
    }
}

/// Returns an error message unless `listed` is known to cover the whole replica set or cluster.
pub(super) fn problem(listed: &[ServerRole]) -> Option<String> {
    if listed.iter().any(|server| server.cluster_nodes.is_none()) {
        return Some("Holdfast cannot see whether the connection names every node of the Redis Cluster: give its administrator `+cluster|info`".to_owned());
    }
    let listed_replicas = listed.iter().filter(|server| server.is_replica).count();
    let missing = if listed_replicas == listed.len() {
        "the primary"
    } else if listed.iter().map(|server| server.replicas).sum::<usize>() > listed_replicas {
        "a replica"
    } else if listed.iter().any(|server| server.cluster_nodes > Some(listed.len())) {
        "a node of the cluster"
    } else {
        return None;
    };
    Some(format!(
        "the connection does not name {missing}, which would keep the old password because Redis does not replicate users. List all servers in \
         the address, separated by commas"
    ))
}

fn text(reply: Reply) -> String {
    if let Reply::Text(text) = reply { text } else { String::new() }
}
