//! Runs a Holdfast cluster, and drives it over gRPC or through the Vault API.

mod remote;

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use proto_client::{Client, ClientConfig, Service, v1, v1::login_client::LoginClient};
use tokio::task::JoinSet;

pub(super) use self::remote::RemoteHoldfast;
use super::{
    Api, PeersPlan, VaultClient,
    cases::{TOKEN_TTL_HOURS, Workload, check_listing},
    program,
};
use crate::{
    error::BenchError,
    measure::{
        self, Window,
        calls::describe_status,
        stats::Stats,
        worker::{self, CallResult, Caller},
    },
    plan,
    testbed::{
        CONNECTIONS, Connection, Nodes, Ports, Processes, Rng, VALUE_BYTES, cluster,
        delays::Delays,
        http::Http,
        seed::{self, READ_FOLDER},
    },
};

const ENVIRONMENT: &str = "development";
/// Logins are spread over several machines (service accounts with AppRole credentials), because each may have only 10,000
/// live tokens and a run creates more.
const MACHINES: u64 = 64;
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct Holdfast {
    /// Authenticated connections.
    nodes: Nodes,
    /// Unauthenticated connections, for logins.
    without_token: Nodes,
    machines: Arc<[v1::LoginMachineRequest]>,
    config: ClientConfig,
    root: ClientConfig,
    /// Set only for the Vault API case, so that the other cases run without Vault policies or mounts.
    vault: Option<VaultClient>,
    server: PathBuf,
    directory: PathBuf,
}

impl Holdfast {
    pub(super) async fn start(
        plan: &PeersPlan,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Holdfast, BenchError> {
        let binary = cluster::named_or_default(plan.server.as_deref()).await?;
        let root = cluster::start_delayed(ports, &binary, directory, delays, processes).await?;
        let config = seed::create_caller(root.clone(), 0).await?;
        seed::put_secrets(&config, ENVIRONMENT).await?;
        let nodes = Nodes::of_cluster(&config, CONNECTIONS).await?;
        let without_token = Nodes::connect(&ClientConfig { token: None, ..config.clone() }, CONNECTIONS).await?;
        Ok(Holdfast {
            nodes,
            without_token,
            machines: create_machines(root.clone()).await?,
            root,
            vault: None,
            config,
            server: binary,
            directory: directory.to_owned(),
        })
    }

    pub(super) async fn set_up_vault_api(&mut self, http: Http, processes: &mut Processes) -> Result<(), BenchError> {
        self.vault = Some(VaultClient::for_holdfast(&self.root, http, processes).await?.0);
        Ok(())
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.root.endpoints
    }

    /// A Vault API connection with the root token.
    pub(super) fn root_api(&self) -> Result<Api, BenchError> {
        Ok(VaultClient::connect_to_holdfast(&self.root, Http::One)?.1)
    }

    /// The leader's index. Uses the root token, because the Vault API case replaces the client's policy.
    pub(super) async fn leader(&self) -> Result<usize, BenchError> {
        Nodes::of_cluster(&self.root, 1).await?.leader_position().await
    }

    /// Makes every node write its snapshot now. Otherwise it would do so once it is idle, while another system is measured.
    pub(super) async fn take_snapshots(&self) -> Result<(), BenchError> {
        let client = Client::connect(self.root.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
        for (_, node) in client.with_attempt_timeout(SNAPSHOT_TIMEOUT).each_node() {
            node.cluster()
                .trigger_snapshot(v1::TriggerSnapshotRequest {})
                .await
                .map_err(BenchError::cluster("take a snapshot"))?;
        }
        Ok(())
    }

    /// Stores `count` more secrets.
    pub(super) async fn fill(&self, count: u64) -> Result<(), BenchError> {
        let client = Client::connect(self.config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
        seed::put_many(&client, ENVIRONMENT, count, VALUE_BYTES, seed::filler_path).await
    }

    /// A `holdfast get` command, using the CLI binary next to the server binary.
    pub(super) fn read_command(&self, path: &str) -> Result<Command, BenchError> {
        let mut command = program::command(&self.server.with_file_name("holdfast"), &self.directory.join("command"))?;
        command.env("HOLDFAST_CONFIG", self.directory.join("kit/client.toml")).args(["get", "-e", ENVIRONMENT, path]);
        Ok(command)
    }

    /// Starts the workers. Requests go to all nodes, or to the node `only`.
    pub(super) fn start_load(&self, workload: Workload, in_flight: usize, window: Window, only: Option<usize>) -> JoinSet<Stats> {
        let [nodes, without_token] =
            [&self.nodes, &self.without_token].map(|all| all.only(|node| only.is_none_or(|only| only == node)));
        let calls = |workload| measure::start_workers(workload, in_flight, &nodes, ENVIRONMENT, window);
        match workload {
            Workload::Reads => calls(plan::Workload::Reads),
            Workload::VaultReads => self
                .vault
                .as_ref()
                .expect("the Vault API is set up before its case is measured")
                .start_load(workload, in_flight, window, only),
            Workload::Writes => calls(plan::Workload::Writes),
            Workload::BatchRead => calls(plan::Workload::BatchRead),
            Workload::Lists => worker::start(in_flight, nodes.len(), window, |worker| (Lists, nodes.route(worker, in_flight))),
            Workload::Logins => worker::start(in_flight, without_token.len(), window, |worker| {
                let services = without_token.services(worker, in_flight).into_iter();
                let route = services.map(|(node, service)| (node, LoginClient::new(service))).collect();
                (Logins { machines: Arc::clone(&self.machines), rng: Rng::for_worker(worker) }, route)
            }),
        }
    }
}

/// Creates machines with the benchmark's policy, and returns a login request for each.
async fn create_machines(root: ClientConfig) -> Result<Arc<[v1::LoginMachineRequest]>, BenchError> {
    let client = Client::connect(root).await.map_err(BenchError::cluster("connect to the cluster"))?;
    let grants = v1::Grants { policies: vec![seed::NAME.into()], ttl_ms: TOKEN_TTL_HOURS * 3_600_000, ..Default::default() };
    let mut machines = Vec::new();
    for number in 0..MACHINES {
        let name = format!("bench-{number}");
        let machine = v1::CreateMachineRequest { name: name.clone(), grants: Some(grants.clone()), ..Default::default() };
        let created = client.machines().create(machine).await.map_err(BenchError::cluster("create a machine"))?;
        let request = v1::IssueSecretIdRequest { name, ..Default::default() };
        let issued = client.machines().issue_secret_id(request).await.map_err(BenchError::cluster("issue a secret ID"))?;
        machines.push(v1::LoginMachineRequest { role_id: created.role_id, secret_id: issued.secret_id });
    }
    Ok(machines.into())
}

/// Lists only the names in the read folder, as the other systems do.
struct Lists;

impl Caller for Lists {
    type Connection = Connection;

    async fn call(&mut self, connection: &mut Connection) -> CallResult {
        let environment = ENVIRONMENT.into();
        let prefix = READ_FOLDER.into();
        let request = v1::ListRequest { environment, prefix, names_only: true, ..v1::ListRequest::default() };
        let sent_at = Instant::now();
        let response = connection.list(request).await.map_err(|status| describe_status(&status));
        (sent_at, response.and_then(|response| check_listing(response.get_ref().entries.len())))
    }
}

/// Logs in as one of the machines.
struct Logins {
    machines: Arc<[v1::LoginMachineRequest]>,
    rng: Rng,
}

impl Caller for Logins {
    type Connection = LoginClient<Service>;

    async fn call(&mut self, connection: &mut LoginClient<Service>) -> CallResult {
        let request = self.machines[(self.rng.next_u64() % MACHINES) as usize].clone();
        let sent_at = Instant::now();
        let response = connection.machine(request).await;
        (sent_at, response.map(|_| 1).map_err(|status| describe_status(&status)))
    }
}
