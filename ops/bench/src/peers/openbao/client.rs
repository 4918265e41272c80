//! The load generator for the Vault API. It treats OpenBao and Holdfast alike.

use std::sync::Arc;

use proto_client::ClientConfig;
use reqwest::Client;
use serde_json::json;
use tokio::task::JoinSet;

use super::{
    api::Api,
    calls::{AuthResponse, Credentials, Job},
    servers::{header, populate},
};
use crate::{
    error::BenchError,
    measure::{Window, stats::Stats, worker},
    peers::cases::Workload,
    testbed::{CONNECTIONS, Processes, http::Http, spread},
};

#[derive(Clone)]
pub(crate) struct VaultClient {
    /// `https://HOST:PORT` of each server.
    pub(super) addresses: Vec<String>,
    pub(super) clients: Vec<Client>,
    pub(super) credentials: Arc<Credentials>,
}

impl VaultClient {
    /// Sets up a new Holdfast cluster with the same mount, policy, token and secrets as OpenBao. Also returns a root connection.
    pub(crate) async fn for_holdfast(
        root: &ClientConfig,
        http: Http,
        processes: &mut Processes,
    ) -> Result<(VaultClient, Api), BenchError> {
        let (clients, api) = VaultClient::connect_to_holdfast(root, http)?;
        let credentials = populate(&api, processes).await?;
        Ok((VaultClient { addresses: root.endpoints.clone(), clients, credentials }, api))
    }

    /// Returns HTTP clients that trust the cluster's CA, and a root connection to its first node.
    pub(in crate::peers) fn connect_to_holdfast(root: &ClientConfig, http: Http) -> Result<(Vec<Client>, Api), BenchError> {
        let (Some(certificate), Some(token)) = (&root.ca_pem, &root.token) else {
            return Err(BenchError::Unexpected("the settings of a new cluster lack the CA certificate or the token".to_owned()));
        };
        let clients = http.clients(&String::from_utf8_lossy(certificate))?;
        let api = Api::new(clients[0].clone(), &root.endpoints[0]).with_token(&header(token.expose())?);
        Ok((clients, api))
    }

    /// The same client with a new token that has these policies, and `default`.
    pub(crate) async fn with_policies(&self, root: &Api, policies: &[String]) -> Result<VaultClient, BenchError> {
        let created = root.write::<AuthResponse>("auth/token/create", &json!({ "policies": policies })).await;
        let token = header(&created.map_err(BenchError::cluster("create a token"))?.auth.client_token)?;
        Ok(VaultClient {
            credentials: Arc::new(Credentials { token, app_role: self.credentials.app_role.clone() }),
            ..self.clone()
        })
    }

    pub(crate) fn start_reads(&self, in_flight: usize, window: Window) -> JoinSet<Stats> {
        self.start_load(Workload::VaultReads, in_flight, window, None)
    }

    /// Starts the workers. Requests go to all servers, or to the server `only`.
    pub(in crate::peers) fn start_load(
        &self,
        workload: Workload,
        in_flight: usize,
        window: Window,
        only: Option<usize>,
    ) -> JoinSet<Stats> {
        let nodes: Vec<usize> = only.map_or_else(|| (0..self.addresses.len()).collect(), |only| vec![only]);
        worker::start(in_flight, self.addresses.len(), window, |worker| {
            let targets = spread(worker, in_flight, nodes.len()).into_iter();
            let connect = |(target, rank): (usize, usize)| {
                let client = &self.clients[rank % (CONNECTIONS / nodes.len())];
                (nodes[target], Api::new(client.clone(), &self.addresses[nodes[target]]))
            };
            (Job::new(workload, &self.credentials, worker), targets.map(connect).collect())
        })
    }
}
