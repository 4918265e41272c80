//! Holdfast, asked over gRPC or through the Vault API.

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
    Api, PeersPlan, VaultClient, program,
    rows::{TOKEN_HOURS, Work, all_names},
};
use crate::{
    error::Fault,
    measure::{
        self, Window,
        calls::described,
        tally::Tally,
        worker::{self, Caller, Outcome},
    },
    plan,
    testbed::{
        CONNECTIONS, Connection, Dice, Nodes, Ports, Processes, VALUE_BYTES, cluster,
        delays::Delays,
        http::Http,
        seed::{self, READ_FOLDER},
    },
};

const ENVIRONMENT: &str = "development";
/// One machine may have 10,000 live tokens: a run logs in more often.
const MACHINES: u64 = 64;
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct Holdfast {
    /// Connections of a caller with a token.
    nodes: Nodes,
    /// Connections of machines that have none yet.
    without_token: Nodes,
    machines: Arc<[v1::LoginMachineRequest]>,
    config: ClientConfig,
    root: ClientConfig,
    /// Only in the row that needs it, so that the others have no Vault policies or mounts.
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
    ) -> Result<Holdfast, Fault> {
        let binary = cluster::named_or_own(plan.server.as_deref()).await?;
        let root = cluster::start_delayed(ports, &binary, directory, delays, processes).await?;
        let config = seed::caller(root.clone(), 0).await?;
        seed::sow(&config, ENVIRONMENT).await?;
        let nodes = Nodes::of_cluster(&config, CONNECTIONS).await?;
        let without_token = Nodes::connect(&ClientConfig { token: None, ..config.clone() }, CONNECTIONS).await?;
        Ok(Holdfast {
            nodes,
            without_token,
            machines: machines(root.clone()).await?,
            root,
            vault: None,
            config,
            server: binary,
            directory: directory.to_owned(),
        })
    }

    pub(super) async fn set_up_vault_api(&mut self, http: Http, processes: &mut Processes) -> Result<(), Fault> {
        self.vault = Some(VaultClient::for_holdfast(&self.root, http, processes).await?.0);
        Ok(())
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.root.endpoints
    }

    /// Root's connection to the Vault API.
    pub(super) fn root_api(&self) -> Result<Api, Fault> {
        Ok(VaultClient::connect_to_holdfast(&self.root, Http::One)?.1)
    }

    /// Asks as root, because the Vault API row replaces the caller's policy.
    pub(super) async fn leader(&self) -> Result<usize, Fault> {
        Nodes::of_cluster(&self.root, 1).await?.leader_position().await
    }

    /// Has every node write its snapshot now. Otherwise it would do so once it is idle, while another system is measured.
    pub(super) async fn take_snapshots(&self) -> Result<(), Fault> {
        let client = Client::connect(self.root.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
        for (_, node) in client.with_attempt_timeout(SNAPSHOT_TIMEOUT).each_node() {
            node.cluster().trigger_snapshot(v1::TriggerSnapshotRequest {}).await.map_err(Fault::cluster("take a snapshot"))?;
        }
        Ok(())
    }

    /// Stores `count` more secrets.
    pub(super) async fn fill(&self, count: u64) -> Result<(), Fault> {
        let client = Client::connect(self.config.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
        seed::sow_many(&client, ENVIRONMENT, count, VALUE_BYTES, seed::filler_path).await
    }

    /// `holdfast get`, by the program beside the server.
    pub(super) fn read_command(&self, path: &str) -> Result<Command, Fault> {
        let mut command = program::command(&self.server.with_file_name("holdfast"), &self.directory.join("command"))?;
        command.env("HOLDFAST_CONFIG", self.directory.join("kit/client.toml")).args(["get", "-e", ENVIRONMENT, path]);
        Ok(command)
    }

    /// Calls go to all nodes, or `only` to one.
    pub(super) fn begin(&self, work: Work, in_flight: usize, window: Window, only: Option<usize>) -> JoinSet<Tally> {
        let [nodes, without_token] =
            [&self.nodes, &self.without_token].map(|all| all.only(|node| only.is_none_or(|only| only == node)));
        let calls = |work| measure::begin_calls(work, in_flight, &nodes, ENVIRONMENT, window);
        match work {
            Work::Reads => calls(plan::Work::Reads),
            Work::VaultReads => {
                self.vault.as_ref().expect("the stage is prepared for its row").begin(work, in_flight, window, only)
            }
            Work::Writes => calls(plan::Work::Writes),
            Work::Many => calls(plan::Work::Many),
            Work::Lists => worker::start(in_flight, nodes.len(), window, |worker| (Lists, nodes.route(worker, in_flight))),
            Work::Logins => worker::start(in_flight, without_token.len(), window, |worker| {
                let services = without_token.services(worker, in_flight).into_iter();
                let route = services.map(|(node, service)| (node, LoginClient::new(service))).collect();
                (Logins { machines: Arc::clone(&self.machines), dice: Dice::of_worker(worker) }, route)
            }),
        }
    }
}

/// Makes machines that log in to what the caller of the bench may.
async fn machines(root: ClientConfig) -> Result<Arc<[v1::LoginMachineRequest]>, Fault> {
    let client = Client::connect(root).await.map_err(Fault::cluster("connect to the cluster"))?;
    let grants = v1::Grants { policies: vec![seed::NAME.into()], ttl_ms: TOKEN_HOURS * 3_600_000, ..Default::default() };
    let mut machines = Vec::new();
    for number in 0..MACHINES {
        let name = format!("bench-{number}");
        let machine = v1::CreateMachineRequest { name: name.clone(), grants: Some(grants.clone()), ..Default::default() };
        let made = client.machines().create(machine).await.map_err(Fault::cluster("make a machine"))?;
        let wanted = v1::IssueSecretIdRequest { name, ..Default::default() };
        let issued = client.machines().issue_secret_id(wanted).await.map_err(Fault::cluster("make a secret id"))?;
        machines.push(v1::LoginMachineRequest { role_id: made.role_id, secret_id: issued.secret_id });
    }
    Ok(machines.into())
}

/// Lists the names of all secrets that are read, as the others do.
struct Lists;

impl Caller for Lists {
    type Connection = Connection;

    async fn call(&mut self, connection: &mut Connection) -> Outcome {
        let environment = ENVIRONMENT.into();
        let prefix = READ_FOLDER.into();
        let request = v1::ListRequest { environment, prefix, names_only: true, ..v1::ListRequest::default() };
        let asked = Instant::now();
        let answer = connection.list(request).await.map_err(|status| described(&status));
        (asked, answer.and_then(|answer| all_names(answer.get_ref().entries.len())))
    }
}

/// Logs in as one of the machines.
struct Logins {
    machines: Arc<[v1::LoginMachineRequest]>,
    dice: Dice,
}

impl Caller for Logins {
    type Connection = LoginClient<Service>;

    async fn call(&mut self, connection: &mut LoginClient<Service>) -> Outcome {
        let request = self.machines[(self.dice.roll() % MACHINES) as usize].clone();
        let asked = Instant::now();
        let answer = connection.machine(request).await;
        (asked, answer.map(|_| 1).map_err(|status| described(&status)))
    }
}
