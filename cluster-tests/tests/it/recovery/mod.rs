//! Disaster recovery: snapshots, restores, drills, and recovery after the loss of a quorum.

mod damaged_snapshots;
mod drill;
mod in_place;
mod interrupted_drill;
mod moto;
mod new_cluster;
mod point_in_time;
mod quorum_loss;
mod reporting;

use cluster_tests::processes::{ProcessCluster, binary};
use proto::v1;
use proto_client::Client;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

const ENVIRONMENT: &str = "production";

/// A cluster, and the temporary directory that holds its nodes and its backups.
struct Fixture {
    cluster: ProcessCluster,
    directory: tempfile::TempDir,
}

impl Fixture {
    async fn start(nodes: u64) -> Fixture {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), nodes);
        cluster.start_all();
        cluster.ready().await;
        Fixture { cluster, directory }
    }

    fn backup_dir(&self) -> PathBuf {
        self.directory.path().join("backups")
    }

    fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary(program));
        command.args(arguments).env("HOLDFAST_CONFIG", self.cluster.kit().join("client.toml")).stdin(Stdio::null());
        command
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Output {
        self.command(program, arguments).output().unwrap()
    }

    /// Starts a program in the background.
    fn spawn(&self, program: &str, arguments: &[&str]) -> Child {
        self.command(program, arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Runs a program, asserts that it succeeds, and returns its standard output.
    fn stdout_of(&self, program: &str, arguments: &[&str]) -> String {
        let output = self.run(program, arguments);
        assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs a program, and returns its exit code and its standard output followed by its standard error.
    fn code_and_output(&self, program: &str, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.run(program, arguments);
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    fn save_snapshot(&self, extra: &[&str]) -> serde_json::Value {
        let backups = self.backup_dir();
        let arguments = [&["snapshot", "save", "-o", "json", "--to", backups.to_str().unwrap()], extra].concat();
        serde_json::from_str(&self.stdout_of("holdfast", &arguments)).unwrap()
    }

    /// The `holdfastd` arguments that restore `node` from the backup directory.
    fn restore_arguments(&self, node: usize, extra: &[&str]) -> Vec<String> {
        self.restore_arguments_from(&self.backup_dir().display().to_string(), node, extra)
    }

    /// The `holdfastd` arguments that restore `node` from the given backup location.
    fn restore_arguments_from(&self, location: &str, node: usize, extra: &[&str]) -> Vec<String> {
        let config = self.cluster.home(node).join("holdfast.toml");
        let fixed = ["restore", "--json", "--config"].map(str::to_owned);
        let location = ["--from".to_owned(), location.to_owned()];
        let role = (!extra.contains(&"--test-copy") && !extra.contains(&"--without-sinks")).then_some("--take-over");
        let extra = extra.iter().copied().chain(role).map(str::to_owned);
        fixed.into_iter().chain([config.display().to_string()]).chain(location).chain(extra).collect()
    }

    /// Kills every node and deletes its data. The operator's kit (CA and client settings) and the seal remain.
    fn destroy_all_nodes(&mut self) {
        self.cluster.kill_all();
        for node in 0..self.cluster.len() {
            std::fs::remove_dir_all(self.cluster.home(node).join("data")).unwrap();
        }
    }
}

fn as_strs(arguments: &[String]) -> Vec<&str> {
    arguments.iter().map(String::as_str).collect()
}

async fn put(client: &Client, path: &str, value: &str) -> u64 {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.to_owned().into())) });
    let request = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value, ..v1::PutRequest::default() };
    client.secrets().put(request).await.unwrap().version
}

async fn read(client: &Client, path: &str) -> String {
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), ..v1::GetRequest::default() };
    match client.secrets().get(request).await.unwrap().value.unwrap().kind.unwrap() {
        v1::value::Kind::Bytes(bytes) => String::from_utf8(bytes.to_vec()).unwrap(),
        v1::value::Kind::Fields(_) => panic!("{path} is structured"),
    }
}

/// Writes `count` secrets, and returns their values by path.
async fn write_secrets(client: &Client, folder: &str, count: usize) -> BTreeMap<String, String> {
    let mut written = BTreeMap::new();
    for number in 0..count {
        let path = format!("{folder}/{number}");
        let value = format!("{folder} value {number}");
        put(client, &path, &value).await;
        written.insert(path, value);
    }
    written
}

async fn status(client: &Client) -> v1::StatusResponse {
    client.cluster().status(v1::StatusRequest {}).await.unwrap()
}

fn sorted_files(directory: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}
