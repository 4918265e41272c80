//! The testbed of a restore: the kits of the old and the new cluster, the binaries, and the backup directory.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use chaos_rig::{kit, last_lines};
use proto_client::{Client, ClientConfig, v1};
use serde::Deserialize;
use tokio::{process::Command, time::Instant};

use super::RestorePlan;
use crate::{
    error::BenchError,
    measure::memory::peak_mib_until_exit,
    testbed::{Ports, Processes, cluster, put_many, settings},
};

const NODES: u64 = cluster::NODES as u64;
/// The IDs of the new nodes follow those of the old ones.
const FIRST_NEW_ID: u64 = NODES + 1;
pub(super) const ENVIRONMENT: &str = "production";
/// How long the new cluster may take to serve its first read.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(1800);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The path of a secret.
pub(super) fn path(number: u64) -> String {
    format!("seed/{:03}/{number:07}", number % 1000)
}

/// The JSON output of `holdfastd restore`.
#[derive(Debug, Deserialize)]
pub(super) struct Restored {
    pub(super) revision: u64,
    pub(super) secrets: u64,
    pub(super) values: u64,
}

#[derive(Deserialize)]
struct Saved {
    snapshot: SavedFile,
}

#[derive(Deserialize)]
struct SavedFile {
    bytes: u64,
}

pub(super) struct Testbed {
    directory: PathBuf,
    server: PathBuf,
    cli: PathBuf,
    secrets: u64,
    value_bytes: usize,
}

impl Testbed {
    pub(super) fn new(directory: PathBuf, plan: &RestorePlan) -> Result<Testbed, BenchError> {
        let executable = std::env::current_exe().map_err(BenchError::io("find", Path::new("this executable")))?;
        let programs = plan.programs.clone().or_else(|| executable.parent().map(Path::to_owned)).unwrap_or_default();
        let program = |name: &str| {
            let binary = programs.join(name);
            binary.canonicalize().map_err(BenchError::io("find (cargo build --workspace builds it)", &binary))
        };
        let server = program("holdfastd")?;
        let cli = program("holdfast")?;
        Ok(Testbed { directory, server, cli, secrets: plan.secrets, value_bytes: plan.value_bytes as usize })
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    fn old_kit(&self) -> PathBuf {
        self.directory.join("kit")
    }

    fn new_kit(&self) -> PathBuf {
        self.directory.join("new")
    }

    fn backup_set(&self) -> PathBuf {
        self.directory.join("backups")
    }

    /// Starts the cluster that will be destroyed.
    pub(super) async fn start_old_cluster(&self, processes: &mut Processes) -> Result<Client, BenchError> {
        connect(cluster::start_with(&self.server, &self.directory, processes).await?).await
    }

    pub(super) async fn put_secrets(&self, client: &Client) -> Result<(), BenchError> {
        put_many(client, ENVIRONMENT, self.secrets, self.value_bytes, path).await
    }

    /// Runs a program to completion, and returns its standard output and its peak memory in MiB.
    async fn run(&self, program: &Path, kit: &Path, arguments: &[&str]) -> Result<(Vec<u8>, f64), BenchError> {
        let command_line = || format!("{} {}", program.display(), arguments.join(" "));
        let mut command = Command::new(program);
        command.args(arguments).env("HOLDFAST_CONFIG", kit.join("client.toml"));
        let stdout_path = self.directory.join("stdout");
        let stderr_path = self.directory.join("stderr");
        let file = |path: &Path| std::fs::File::create(path).map_err(BenchError::io("create", path));
        command.stdin(Stdio::null()).stdout(file(&stdout_path)?).stderr(file(&stderr_path)?).kill_on_drop(true);
        let failed = |error: std::io::Error| BenchError::Process { name: command_line(), reason: error.to_string() };
        let mut child = command.spawn().map_err(failed)?;
        let peak = peak_mib_until_exit(&mut child).await.map_err(failed)?;
        let status = child.wait().await.map_err(failed)?;
        if !status.success() {
            let reason = format!("it exited ({status}): {}", last_lines(&stderr_path, 3).replace('\n', " / "));
            return Err(BenchError::Process { name: command_line(), reason });
        }
        Ok((std::fs::read(&stdout_path).map_err(BenchError::io("read", &stdout_path))?, peak))
    }

    /// Saves a snapshot, and returns its size in bytes and the CLI's peak memory in MiB.
    pub(super) async fn save(&self) -> Result<(u64, f64), BenchError> {
        let backup_set = self.backup_set().display().to_string();
        let arguments = ["snapshot", "save", "--to", &backup_set, "-o", "json", "--timeout", "10m"];
        let (output, peak) = self.run(&self.cli, &self.old_kit(), &arguments).await?;
        let saved: Saved = parse(&output, "holdfast snapshot save")?;
        Ok((saved.snapshot.bytes, peak))
    }

    pub(super) async fn verify(&self) -> Result<f64, BenchError> {
        let backup_set = self.backup_set().display().to_string();
        Ok(self.run(&self.cli, &self.old_kit(), &["snapshot", "verify", &backup_set, "--yes"]).await?.1)
    }

    /// Deletes the data of all nodes.
    pub(super) fn wipe(&self) -> Result<(), BenchError> {
        for id in 1..=NODES {
            let data = self.old_kit().join(format!("node{id}/data"));
            std::fs::remove_dir_all(&data).map_err(BenchError::io("delete", &data))?;
        }
        Ok(())
    }

    /// Creates a kit for three new nodes that reuses the old cluster's seal.
    pub(super) async fn create_new_kit(&self) -> Result<(), BenchError> {
        let seal = kit::home(&self.old_kit(), 1).display().to_string();
        let nodes = (FIRST_NEW_ID..).zip(Ports::free().addresses(cluster::NODES)?);
        Ok(kit::create(&self.server, &self.new_kit(), &["--around", &seal], nodes).await?)
    }

    /// Restores the first new node, and returns the command's output and its peak memory in MiB.
    pub(super) async fn restore(&self) -> Result<(Restored, f64), BenchError> {
        let config = self.new_kit().join(format!("node{FIRST_NEW_ID}/holdfast.toml")).display().to_string();
        let backup_set = self.backup_set().display().to_string();
        let kit = self.new_kit().display().to_string();
        let token = self.new_kit().join("root-token").display().to_string();
        let arguments = [
            "restore",
            "--take-over",
            "--json",
            "--config",
            &config,
            "--from",
            &backup_set,
            "--kit",
            &kit,
            "--token-file",
            &token,
        ];
        let (output, peak) = self.run(&self.server, &self.new_kit(), &arguments).await?;
        Ok((parse(&output, "holdfastd restore")?, peak))
    }

    pub(super) fn start_new_cluster(&self, processes: &mut Processes) -> Result<(), BenchError> {
        cluster::start_nodes(&self.server, &self.new_kit(), FIRST_NEW_ID, "log.level=info", processes)
    }

    pub(super) async fn connect_to_new_cluster(&self) -> Result<Client, BenchError> {
        connect(settings::read(&self.new_kit().join("client.toml"))?).await
    }

    /// Waits until any node serves a read.
    pub(super) async fn wait_for_first_read(&self, client: &Client, processes: &mut Processes) -> Result<(), BenchError> {
        let deadline = Instant::now() + FIRST_READ_TIMEOUT;
        let client = client.with_timeout(REQUEST_TIMEOUT);
        let request = || v1::GetRequest { environment: ENVIRONMENT.into(), path: path(0), ..v1::GetRequest::default() };
        while let Err(error) = client.secrets().get(request()).await {
            processes.check_running()?;
            if Instant::now() > deadline {
                return Err(BenchError::Cluster { action: "wait for the new cluster", reason: error.to_string() });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

async fn connect(config: ClientConfig) -> Result<Client, BenchError> {
    Client::connect(config).await.map_err(BenchError::cluster("connect to the cluster"))
}

fn parse<T: for<'a> Deserialize<'a>>(output: &[u8], program: &str) -> Result<T, BenchError> {
    serde_json::from_slice(output)
        .map_err(|error| BenchError::Unexpected(format!("cannot parse the output of {program}: {error}")))
}
