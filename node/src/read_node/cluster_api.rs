//! The REST calls with which a read node changes its membership. Only the leader accepts them.

use node_core::certificates::member_tls;
use node_core::config::Config;
use node_services::outgoing::Outgoing;
use raft::Member;
use reqwest::Method;
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use zeroize::Zeroizing;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct ClusterApi {
    addresses: Vec<String>,
    ca_file: PathBuf,
    token_file: PathBuf,
}

/// A connection to one node.
struct Connection {
    http: reqwest::Client,
    address: String,
    token: Zeroizing<String>,
}

impl ClusterApi {
    /// `None` unless `config` is a read node's.
    pub(super) fn from_config(config: &Config) -> Option<ClusterApi> {
        let addresses = config.scaling.addresses().map(str::to_owned).collect();
        Some(ClusterApi { addresses, ca_file: config.tls.ca.clone(), token_file: config.scaling.token_file.clone()? })
    }

    /// Fails if the CA certificate or the token cannot be read.
    pub(super) fn check_files(&self) -> Result<(), String> {
        self.connect("").map(drop)
    }

    /// Adds the node, unless an earlier attempt did. It replaces a read node that crashed at the same address.
    pub(super) async fn add(&self, id: u64, member: &Member) -> Result<(), String> {
        let (leader, status) = self.leader().await?;
        if find(&status, id).is_some() {
            return Ok(());
        }
        let peer_address = advertised_address(&member.peer_address, &leader.address).await?;
        // Remove crashed predecessors now. They would block key rotation until the leader removes them, and a crash loop would
        // exhaust the limit on read nodes.
        for crashed in read_nodes_at(&status, &peer_address) {
            leader.send(Method::DELETE, &format!("/cluster/members/{crashed}"), None).await?;
        }
        let body = json!({
            "node_id": id,
            "zone": member.zone,
            "peer_address": peer_address,
            "client_address": advertised_address(&member.client_address, &leader.address).await?,
        });
        leader.send(Method::POST, "/cluster/members", Some(body)).await.map(drop)
    }

    /// Removes the node, if it is a member.
    pub(super) async fn remove(&self, id: u64) -> Result<(), String> {
        let (leader, status) = self.leader().await?;
        if find(&status, id).is_none() {
            return Ok(());
        }
        leader.send(Method::DELETE, &format!("/cluster/members/{id}"), None).await.map(drop)
    }

    pub(super) async fn is_member(&self, id: u64) -> Result<bool, String> {
        self.leader().await.map(|(_, status)| find(&status, id).is_some())
    }

    /// A connection to the leader, and its view of the cluster.
    async fn leader(&self) -> Result<(Connection, Value), String> {
        let mut failures = Vec::new();
        for address in &self.addresses {
            match self.leader_through(address).await {
                Ok(found) => return Ok(found),
                Err(why) => failures.push(why),
            }
        }
        Err(failures.join("; "))
    }

    async fn leader_through(&self, address: &str) -> Result<(Connection, Value), String> {
        let mut address = address.to_owned();
        for _ in 0..2 {
            let node = self.connect(&address)?;
            let status = node.send(Method::GET, "/cluster", None).await?;
            if status["node_id"] == status["leader_id"] {
                return Ok((node, status));
            }
            let leader = members(&status).find(|member| member["leader"] == true);
            let Some(next) = leader.and_then(|leader| leader["client_address"].as_str()) else { break };
            next.clone_into(&mut address);
        }
        Err(format!("{address} is not the leader"))
    }

    /// Reads the files each time, so that they can be replaced. A new connection also lets a load balancer choose another node.
    fn connect(&self, address: &str) -> Result<Connection, String> {
        let tls = member_tls(&self.ca_file, b"http/1.1").map_err(|error| error.to_string())?;
        let http = Outgoing::default()
            .client(|http| http.tls_backend_preconfigured(tls).connect_timeout(CONNECT_TIMEOUT).timeout(TIMEOUT))?;
        let text = std::fs::read_to_string(&self.token_file).map(Zeroizing::new);
        let text = text.map_err(|error| format!("setting scaling.token_file: read {}: {error}", self.token_file.display()))?;
        let token = Zeroizing::new(text.trim().to_owned());
        Ok(Connection { http, address: address.to_owned(), token })
    }
}

impl Connection {
    async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, String> {
        let address = &self.address;
        let failed = |error: reqwest::Error| {
            let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |cause| cause.source());
            format!("{address}: {}", causes.last().map(ToString::to_string).unwrap_or_default())
        };
        let mut request = self.http.request(method, format!("https://{address}/api/v1{path}")).bearer_auth(self.token.as_str());
        if let Some(body) = body {
            request = request.header("content-type", "application/json").body(body.to_string());
        }
        let response = request.send().await.map_err(failed)?;
        let status = response.status();
        match serde_json::from_slice::<Value>(&response.bytes().await.map_err(failed)?) {
            Ok(document) if status.is_success() && document["leader_id"].is_u64() => Ok(document),
            Ok(problem) if problem["detail"].is_string() => {
                Err(format!("{address}: {}", problem["detail"].as_str().unwrap_or_default()))
            }
            _ => Err(format!("{address}: HTTP status {status} from something that is not the Holdfast API")),
        }
    }
}

fn members(status: &Value) -> impl Iterator<Item = &Value> {
    status["members"].as_array().into_iter().flatten()
}

fn find(status: &Value, id: u64) -> Option<&Value> {
    members(status).find(|member| member["node_id"] == id)
}

fn read_nodes_at(status: &Value, peer_address: &str) -> Vec<u64> {
    let matches = members(status).filter(|member| member["read_node"] == true && member["peer_address"] == peer_address);
    matches.filter_map(|member| member["node_id"].as_u64()).collect()
}

/// A node that listens on all interfaces is reached at the IP address from which it reaches the leader.
async fn advertised_address(address: &str, leader: &str) -> Result<String, String> {
    match address.parse::<SocketAddr>() {
        Ok(own) if own.ip().is_unspecified() => Ok(SocketAddr::new(source_address(leader).await?, own.port()).to_string()),
        _ => Ok(address.to_owned()),
    }
}

async fn source_address(leader: &str) -> Result<IpAddr, String> {
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, tokio::net::TcpStream::connect(leader)).await;
    let local = connected.unwrap_or_else(|elapsed| Err(elapsed.into())).and_then(|stream| stream.local_addr());
    local.map(|local| local.ip().to_canonical()).map_err(|error| format!("{leader}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_node_replaces_only_read_nodes_at_its_own_address() {
        let status = json!({ "members": [
            { "node_id": 1, "read_node": false, "peer_address": "10.0.0.1:7200" },
            { "node_id": 9_000_000_001_u64, "read_node": true, "peer_address": "10.0.0.2:7200" },
            { "node_id": 9_000_000_002_u64, "read_node": true, "peer_address": "10.0.0.2:7201" },
        ] });
        assert_eq!(read_nodes_at(&status, "10.0.0.2:7200"), [9_000_000_001]);
        assert!(read_nodes_at(&status, "10.0.0.1:7200").is_empty(), "a mistyped address must not remove a voter");
    }
}
