//! The CLI end to end: import, export, exit codes and audit verification. Also the fixture that other CLI tests share.

use cluster_tests::processes::{ProcessCluster, binary};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// A running cluster and a temporary directory, for tests that run the `holdfast` CLI.
pub(crate) struct CliFixture {
    pub(crate) cluster: ProcessCluster,
    pub(crate) directory: tempfile::TempDir,
}

async fn start_three_nodes() -> CliFixture {
    CliFixture::start(3).await
}

impl CliFixture {
    /// Starts a cluster that saves its snapshots to `backups` in the temporary directory.
    pub(crate) async fn start(nodes: u64) -> CliFixture {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), nodes);
        cluster.set(&format!("backup.to={}", directory.path().join("backups").display()));
        cluster.start_all();
        cluster.ready().await;
        CliFixture { cluster, directory }
    }

    /// A `holdfast` command that is configured for this cluster and isolated from the user's own settings.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env("HOLDFAST_CONFIG", self.cluster.kit().join("client.toml")).stdin(Stdio::null());
        command.env("XDG_STATE_HOME", self.directory.path().join("state")).env_remove("HOLDFAST_TOKEN");
        // In CI, `run` would mask the values that tests look for.
        command.env("CI", "false");
        command
    }

    fn holdfast(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }

    /// Runs `holdfast`, asserts that it succeeds, and returns its standard output.
    pub(crate) fn stdout_of(&self, arguments: &[&str]) -> String {
        let output = self.holdfast(arguments);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs `holdfast`, and returns its exit code and its standard output followed by its standard error.
    pub(crate) fn code_and_output(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.holdfast(arguments);
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&printed).into_owned())
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

fn example_dotenv() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../ops/deploy/examples/orders.env")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_dotenv_file_is_exported_unchanged_by_every_node() {
    let fixture = start_three_nodes().await;
    let file = example_dotenv();
    fixture.stdout_of(&["import", file.to_str().unwrap(), "--env", "development", "--prefix", "orders/"]);
    let addresses: Vec<String> = {
        let settings = std::fs::read_to_string(fixture.cluster.kit().join("client.toml")).unwrap();
        settings.split('"').filter(|part| part.starts_with("https://")).map(str::to_owned).collect()
    };
    assert_eq!(addresses.len(), 3);
    let mut exports = Vec::new();
    for address in &addresses {
        let value =
            fixture.stdout_of(&["--addr", address, "secret", "get", "orders/DB_PASSWORD", "--env", "development", "-o", "raw"]);
        assert_eq!(value, "p@ss w0rd with $dollar and #hash");
        exports.push(fixture.stdout_of(&[
            "--addr",
            address,
            "export",
            "--env",
            "development",
            "--prefix",
            "orders/",
            "--format",
            "json",
        ]));
    }
    assert!(exports.windows(2).all(|pair| pair[0] == pair[1]), "every node exports the same");
    let exported: serde_json::Value = serde_json::from_str(&exports[0]).unwrap();
    assert!(exported.as_object().unwrap().len() >= 50);
    assert_eq!(exported["UNICODE_GREETING"], "grüß-dich-日本");
    assert_eq!(exported["ENCRYPTION_KEY_OLD"], "");
    assert!(exported["JWT_SIGNING_KEY"].as_str().unwrap().lines().count() == 4);
    // The export can be imported into another environment without changes.
    let dotenv = fixture.file("again.env");
    std::fs::write(&dotenv, fixture.stdout_of(&["export", "--env", "development", "--prefix", "orders/", "--format", "dotenv"]))
        .unwrap();
    fixture.stdout_of(&["import", dotenv.to_str().unwrap(), "--env", "staging", "--prefix", "orders/"]);
    assert_eq!(fixture.stdout_of(&["export", "--env", "staging", "--prefix", "orders/", "--format", "json"]), exports[0]);
    fixture.stdout_of(&["audit", "verify", "--all-nodes"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn exit_codes_identify_the_kind_of_failure() {
    let fixture = CliFixture::start(1).await;
    let value = fixture.file("value");
    std::fs::write(&value, "secret value").unwrap();
    let value_argument = format!("@{}", value.display());
    fixture.stdout_of(&["secret", "put", "db/password", &value_argument, "-e", "development"]);
    assert_eq!(fixture.code_and_output(&["secret", "get", "db/none", "-e", "development"]).0, Some(3));
    let (code, output) = fixture.code_and_output(&["secret", "put", "db/password", "plain=value", "-e", "development"]);
    assert_eq!(code, Some(2), "a value on the command line is refused: {output}");
    let wrong = fixture.file("wrong-token");
    cluster_tests::processes::write_private(&wrong, "hf_wrong");
    let wrong = wrong.display().to_string();
    assert_eq!(
        fixture.code_and_output(&["--token-file", &wrong, "secret", "get", "db/password", "-e", "development"]).0,
        Some(5)
    );
    let (code, output) = fixture.code_and_output(&["--addr", "https://127.0.0.1:1", "--timeout", "1s", "cluster", "status"]);
    assert_eq!(code, Some(7), "{output}");
    let (code, output) = fixture.code_and_output(&["audit", "verify", "--expect-head", &"00".repeat(32)]);
    assert_eq!(code, Some(8), "{output}");
}

/// Splits an exported journal (audit log) bundle into its header, its records and its trailer.
fn split_bundle(bundle: &[u8]) -> (Vec<u8>, Vec<Vec<u8>>, Vec<u8>) {
    let first = (0..bundle.len()).find(|offset| bundle[*offset..].starts_with(b"HFR1")).unwrap();
    let mut offset = first;
    let mut records = Vec::new();
    while bundle[offset..].starts_with(b"HFR1") {
        let length = u32::from_be_bytes(bundle[offset + 12..offset + 16].try_into().unwrap()) as usize;
        let end = offset + 24 + 32 + length;
        records.push(bundle[offset..end].to_vec());
        offset = end;
    }
    (bundle[..first].to_vec(), records, bundle[offset..].to_vec())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_damage_to_an_exported_journal_is_detected_and_located() {
    let fixture = start_three_nodes().await;
    let file = example_dotenv();
    fixture.stdout_of(&["import", file.to_str().unwrap(), "--env", "development"]);
    let bundle = fixture.file("journal.hfj");
    let path = bundle.display().to_string();
    fixture.stdout_of(&["audit", "export", "--out", &path]);
    fixture.stdout_of(&["audit", "verify", "--bundle", &path]);
    let good = std::fs::read(&bundle).unwrap();
    let (head, records, tail) = split_bundle(&good);
    assert!(records.len() > 60);
    assert_eq!([head.clone(), records.concat(), tail.clone()].concat(), good, "splitting the bundle loses nothing");

    let assert_detected = |name: &str, records: Vec<Vec<u8>>, expected: &str| {
        let damaged = fixture.file(name);
        std::fs::write(&damaged, [head.clone(), records.concat(), tail.clone()].concat()).unwrap();
        let (code, output) = fixture.code_and_output(&["audit", "verify", "--bundle", damaged.to_str().unwrap()]);
        assert_eq!(code, Some(8), "{name}: {output}");
        assert!(output.contains(expected), "{name}: expected {expected:?}: {output}");
    };
    let records_with = |change: fn(&mut Vec<Vec<u8>>)| {
        let mut records = records.clone();
        change(&mut records);
        records
    };
    assert_detected("flipped", records_with(|records| records[41][90] ^= 1), "record 42 ");
    assert_detected("dropped", records_with(|records| drop(records.remove(41))), "record 42 is missing");
    assert_detected("reordered", records_with(|records| records.swap(41, 42)), "found record 43 where record 42 should be");
    assert_detected(
        "inserted",
        records_with(|records| records.insert(41, records[3].clone())),
        "inserted: it claims to be record 4",
    );
    let truncated = fixture.file("truncated");
    std::fs::write(&truncated, &good[..good.len() - tail.len() - 10]).unwrap();
    assert_eq!(fixture.code_and_output(&["audit", "verify", "--bundle", truncated.to_str().unwrap()]).0, Some(8));
}
