//! Finds out which node answers at each configured address, and which other members there are.

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use proto_client::{Client, ClientError, v1};

use super::Node;
use crate::{exit::Failure, settings::Session};

/// How long an address that does not answer delays a command.
pub(super) const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct Discovery<'a> {
    session: &'a Session,
    endpoints: Vec<(String, Client)>,
    request: v1::MembersRequest,
    reports: Vec<Report>,
    pub(super) nodes: Vec<Node>,
    /// The ids of all members; empty if no node has reported them.
    pub(super) members: BTreeSet<u64>,
}

#[derive(Clone)]
struct Report {
    address: String,
    response: v1::MembersResponse,
}

impl<'a> Discovery<'a> {
    /// Asks every configured address. `wanted` is one more address whose node is to be identified.
    pub(super) async fn start(session: &'a Session, wanted: Option<&str>) -> Result<Discovery<'a>, Failure> {
        let addresses = session.addresses.iter().map(String::as_str).chain(wanted).map(host_and_port).collect();
        let endpoints = session.client().await?.each_node();
        let request = v1::MembersRequest { addresses };
        let mut discovery =
            Discovery { session, endpoints, request, reports: Vec::new(), nodes: Vec::new(), members: BTreeSet::new() };
        discovery.query_addresses(TIMEOUT).await;
        Ok(discovery)
    }

    /// If no address has answered, keeps trying for the rest of the command's timeout.
    pub(super) async fn wait_for_any(&mut self) {
        if self.reports.is_empty() && self.session.timeout > TIMEOUT {
            self.query_addresses(self.session.timeout.saturating_sub(TIMEOUT)).await;
        }
    }

    async fn query_addresses(&mut self, timeout: Duration) {
        let queries = self.endpoints.iter().map(|(address, client)| self.query(address, client.with_timeout(timeout)));
        let responses = join_all(queries).await;
        self.reports = responses.iter().flatten().cloned().collect();
        self.members = merge_members(self.reports.iter().map(|report| &report.response));
        let nodes = self.endpoints.iter().zip(responses).map(|((address, client), report)| {
            let owner = self.id_at(address);
            let id = report.as_ref().map_or(owner, |report| Some(report.response.node_id));
            let client = report.map(|report| client.for_node(report.response.node_id));
            Node { id, address: address.clone(), has_own_address: id.is_some() && id == owner, client }
        });
        self.nodes = nodes.collect();
    }

    async fn query(&self, address: &str, client: Client) -> Result<Report, ClientError> {
        let response = client.seal().members(self.request.clone()).await?;
        Ok(Report { address: address.to_owned(), response })
    }

    /// Adds the members that no configured address leads to, so that `nodes` has each member exactly once.
    pub(super) async fn add_other_members(&mut self) -> Result<(), Failure> {
        let Some(entry) = self.reports.iter().max_by_key(|report| report.response.current).cloned() else {
            return Ok(());
        };
        let client = self.session.client_for(std::slice::from_ref(&entry.address)).await?;
        // A sealed or isolated node may have missed a change of membership.
        if !self.reports.iter().any(|report| report.response.current) {
            let others = join_all(self.missing().into_iter().map(|id| fetch_members(client.for_node(id)))).await;
            self.members = merge_members(self.reports.iter().map(|report| &report.response).chain(others.iter().flatten()));
        }
        for node in self.nodes.iter_mut().filter(|node| node.client.is_err()) {
            if let Some(id) = node.id {
                node.client = Ok(self.session.client_for(&[entry.address.clone(), node.address.clone()]).await?.for_node(id));
            }
        }
        for id in self.missing() {
            self.nodes.push(Node {
                id: Some(id),
                address: entry.address.clone(),
                has_own_address: false,
                client: Ok(client.for_node(id)),
            });
        }
        // Nodes with their own address keep the configured order.
        self.nodes.sort_by_key(|node| node.id.filter(|_| !node.has_own_address));
        let mut seen = BTreeSet::new();
        self.nodes.retain(|node| node.id.is_none_or(|id| seen.insert(id)));
        Ok(())
    }

    /// The members that are not in `nodes`.
    pub(super) fn missing(&self) -> Vec<u64> {
        self.members.iter().copied().filter(|id| self.nodes.iter().all(|node| node.id != Some(*id))).collect()
    }

    /// The node that has answered at a configured address.
    pub(super) fn node_at(&self, address: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.client.is_ok() && host_and_port(&node.address) == host_and_port(address))
    }

    /// The member whose own address this is.
    pub(super) fn id_at(&self, address: &str) -> Option<u64> {
        let address = host_and_port(address);
        let index = self.request.addresses.iter().position(|queried| *queried == address)?;
        self.reports.iter().filter_map(|report| report.response.address_ids.get(index).copied()).find(|id| *id != 0)
    }
}

pub(super) async fn fetch_members(client: Client) -> Result<v1::MembersResponse, ClientError> {
    client.with_timeout(TIMEOUT).seal().members(v1::MembersRequest::default()).await
}

/// Returns the members reported by nodes with a quorum, or else every member that any node knows of.
fn merge_members<'a>(responses: impl Iterator<Item = &'a v1::MembersResponse>) -> BTreeSet<u64> {
    let (current, outdated): (Vec<_>, Vec<_>) = responses.partition(|response| response.current);
    let best = if current.is_empty() { outdated } else { current };
    best.into_iter().flat_map(|response| response.member_ids.iter().copied()).collect()
}

pub(super) fn host_and_port(address: &str) -> String {
    address.trim_start_matches("https://").trim_end_matches('/').to_owned()
}
