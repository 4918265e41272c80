//! New nodes join with tickets (join tokens). A ticket works once, until it expires, and only with the cluster that issued it.

use crate::canary::{Canary, hits};
use crate::leaks::{collect_files, while_suspended};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster_tests::processes::{ProcessCluster, binary};
use cluster_tests::wait::until;
use node::kit::{self, NodePlan};
use proto::v1;
use proto_client::Client;
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use tonic::Code;

/// The files that a new node receives if the kit has keys.
const FILES: [&str; 9] = [
    "holdfast.toml",
    "seal.json",
    "seal.key",
    "tls/ca.pem",
    "tls/peer.pem",
    "tls/peer.key",
    "tls/client.pem",
    "tls/client.key",
    "data/identity.json",
];

struct Fixture {
    cluster: ProcessCluster,
    client: Client,
    directory: tempfile::TempDir,
}

async fn start() -> Fixture {
    start_with(&[]).await
}

async fn start_with(settings: &[&str]) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    settings.iter().for_each(|setting| cluster.set(setting));
    cluster.start_all();
    let leader = cluster.ready().await;
    let client = cluster.client_starting_at(leader).await;
    Fixture { cluster, client, directory }
}

impl Fixture {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Runs the CLI with the operator's profile.
    fn holdfast(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env("HOLDFAST_CONFIG", self.cluster.kit().join("client.toml")).stdin(Stdio::null());
        command.output().unwrap()
    }

    /// Creates a ticket for the node's directory in the kit. Returns the ticket and the command's standard error.
    fn invite(&self, node: usize, ttl: &str) -> (String, String) {
        let home = self.cluster.home(node).display().to_string();
        let output = self.holdfast(&["cluster", "invite", &home, "--ttl", ttl]);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{printed}");
        let ticket = String::from_utf8(output.stdout).unwrap();
        assert!(ticket.starts_with("hfj1.") && ticket.lines().count() == 1, "{ticket}");
        (ticket, printed)
    }

    /// Runs `cluster join` as on another machine, where the profile and token are unusable. Returns the exit code and all output.
    fn join(&self, ticket: &str, out: &Path) -> (Option<i32>, String) {
        let file = self.path("received.ticket");
        std::fs::write(&file, ticket).unwrap();
        let mut command = Command::new(binary("holdfast"));
        command.args(["cluster", "join", "--ticket", &format!("@{}", file.display()), "--timeout", "20s", "--out"]).arg(out);
        command.env("HOLDFAST_CONFIG", self.path("nowhere.toml")).env("HOLDFAST_TOKEN", "hf_nobody").stdin(Stdio::null());
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    async fn member(&self, id: u64) -> v1::Member {
        let members = self.client.cluster().status(v1::StatusRequest {}).await.unwrap().members;
        members.into_iter().find(|member| member.node_id == id).unwrap()
    }
}

/// A copy of the ticket with `change` applied to its contents.
fn forged(ticket: &str, change: impl FnOnce(&mut Value)) -> String {
    let mut json = decode(ticket);
    change(&mut json);
    format!("hfj1.{}", URL_SAFE_NO_PAD.encode(json.to_string()))
}

fn decode(ticket: &str) -> Value {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(ticket.trim().strip_prefix("hfj1.").unwrap()).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_with_a_single_use_ticket() {
    let mut fixture = start().await;
    let plan = fixture.cluster.prepare_node();
    let (ticket, printed) = fixture.invite(3, "10m");
    assert!(printed.contains("cluster join") && printed.contains("delete") && printed.contains("promote 4"), "{printed}");
    let added = fixture.member(4).await;
    assert_eq!((added.client_address, added.peer_address, added.voter), (plan.client, plan.peer, false));

    let non_empty = fixture.path("taken");
    std::fs::create_dir(&non_empty).unwrap();
    std::fs::write(non_empty.join("file"), "x").unwrap();
    let (code, printed) = fixture.join(&ticket, &non_empty);
    assert!(code == Some(2) && printed.contains("not empty") && printed.contains("was not used"), "{code:?} {printed}");

    let kit = fixture.cluster.home(3);
    let new = fixture.path("new/node4");
    std::fs::create_dir(fixture.path("new")).unwrap();
    let (code, printed) = fixture.join(&ticket, &new);
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains(&format!("holdfastd server --config {}/holdfast.toml", new.display())), "{printed}");
    for name in FILES {
        assert_eq!(std::fs::read(new.join(name)).unwrap(), std::fs::read(kit.join(name)).unwrap(), "{name}");
        let mode = std::fs::metadata(new.join(name)).unwrap().permissions().mode() & 0o077;
        assert!(mode == 0 || !(name.ends_with(".key") || name.starts_with("data/")), "{name} can be read by others");
    }
    std::fs::remove_dir_all(&kit).unwrap();

    let second = fixture.path("second");
    let (code, printed) = fixture.join(&ticket, &second);
    assert!(
        code == Some(4) && printed.contains("intercepted") && printed.contains("audit query --operation wrap.unwrap"),
        "{printed}"
    );
    assert!(!second.exists(), "the directory created for the failed join is removed");
    let alerts = fixture.client.alerts().list(v1::ListAlertsRequest::default()).await.unwrap().alerts;
    assert!(alerts.iter().any(|alert| alert.text.contains("files of node 4")), "{alerts:?}");

    fixture.cluster.set_home(3, new.clone());
    fixture.cluster.start(3);
    fixture.cluster.ready().await;
    // `even_so` is the API's name for force.
    let promote = async || fixture.client.cluster().promote(v1::MemberRequest { node_id: 4, even_so: false }).await.is_ok();
    until("node 4 has caught up and votes", promote).await;
    assert!(fixture.member(4).await.voter);
    let again = fixture.holdfast(&["cluster", "invite", &new.display().to_string()]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("a node has already run here"), "{again:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_expires_works_only_with_its_own_cluster_and_can_be_reissued() {
    let mut fixture = start().await;
    fixture.cluster.prepare_node();
    let (expired, _) = fixture.invite(3, "1s");
    let token = decode(&expired)["token"].as_str().unwrap().to_owned();
    let lookup = async || fixture.client.wrapping().lookup(v1::UnwrapRequest { token: token.clone() }).await.is_err();
    until("the first ticket has expired", lookup).await;
    let new = fixture.path("node4");
    let (code, printed) = fixture.join(&expired, &new);
    assert!(code == Some(5) && printed.contains("has expired") && printed.contains("ask for a new ticket"), "{code:?} {printed}");

    let (ticket, printed) = fixture.invite(3, "10m");
    assert!(printed.contains("node 4 is a learner already"), "{printed}");
    let other = fixture.path("other");
    kit::create_without_keys(&other, &NodePlan::local(1, 7000)).unwrap();
    let foreign_ca = std::fs::read_to_string(other.join("ca.pem")).unwrap();
    let (code, printed) = fixture.join(&forged(&ticket, |ticket| ticket["authority"] = foreign_ca.into()), &new);
    assert!(code == Some(7) && printed.contains("certificate") && printed.contains("was not used"), "{code:?} {printed}");
    assert!(!new.exists());
    let (code, printed) = fixture.join(&ticket, &new);
    assert_eq!(code, Some(0), "the ticket must not have been sent to an untrusted server: {printed}");

    // `join` writes only the files of a node, whatever a ticket wraps. It does not echo a malformed ticket.
    let wrap = v1::WrapRequest { about: "a letter".into(), contents: "dear node".into(), ttl_ms: 60_000 };
    let wrapped = fixture.client.wrapping().wrap(wrap).await.unwrap();
    assert_eq!(wrapped.about, "bytes: a letter");
    let not_a_ticket = forged(&ticket, |ticket| ticket["token"] = wrapped.token.into());
    let (code, printed) = fixture.join(&not_a_ticket, &fixture.path("letter"));
    assert!(code == Some(1) && printed.contains("not the files of a node"), "{code:?} {printed}");
    let (code, printed) = fixture.join("hfj1.topsecret", &fixture.path("none"));
    assert!(code == Some(2) && !printed.contains("topsecret"), "{code:?} {printed}");

    let founder = fixture.holdfast(&["cluster", "invite", &fixture.cluster.home(0).display().to_string()]);
    assert_eq!(founder.status.code(), Some(2), "{founder:?}");
    let voter = fixture.path("voter");
    cluster_tests::processes::copy_directory(&fixture.cluster.home(3), &voter);
    let settings = std::fs::read_to_string(voter.join("holdfast.toml")).unwrap().replace("id = 4", "id = 1");
    std::fs::write(voter.join("holdfast.toml"), settings).unwrap();
    let voter = fixture.holdfast(&["cluster", "invite", &voter.display().to_string()]);
    assert!(
        voter.status.code() == Some(6) && String::from_utf8_lossy(&voter.stderr).contains("node 1 is already a voter"),
        "{voter:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn arbitrary_bytes_can_be_wrapped_are_unwrapped_once_and_are_audited() {
    let fixture = start().await;
    let bytes: Vec<u8> = (0..=255).collect();
    std::fs::write(fixture.path("bytes"), &bytes).unwrap();
    let from = format!("@{}", fixture.path("bytes").display());
    let wrapped = fixture.holdfast(&["wrap", &from, "--description", "all of them", "-o", "raw"]);
    assert!(wrapped.status.success(), "{wrapped:?}");
    std::fs::write(fixture.path("wrapped"), &wrapped.stdout).unwrap();
    let from = format!("@{}", fixture.path("wrapped").display());
    let lookup = fixture.holdfast(&["unwrap", "--lookup", &from]);
    assert!(String::from_utf8_lossy(&lookup.stdout).contains("bytes: all of them"), "{lookup:?}");
    assert_eq!(fixture.holdfast(&["unwrap", &from, "-o", "raw"]).stdout, bytes);
    assert_eq!(fixture.holdfast(&["unwrap", &from]).status.code(), Some(4));

    // A retry with the same request id, as after a lost response, neither wraps the data again nor returns another token.
    let same = fixture.client.with_request_id(uuid::Uuid::new_v4());
    let wrap = |contents: &'static str| v1::WrapRequest { about: "twice".into(), contents: contents.into(), ttl_ms: 60_000 };
    same.wrapping().wrap(wrap("one")).await.unwrap();
    let again = same.wrapping().wrap(wrap("one")).await.unwrap_err();
    assert!(
        again.code == Code::FailedPrecondition && again.message.contains("only the first response to this request"),
        "{again}"
    );
    let other = same.wrapping().wrap(wrap("two")).await.unwrap_err();
    assert!(other.message.contains("was used for another request"), "{other}");

    std::fs::write(fixture.path("large"), vec![0; 61_441]).unwrap();
    let large = fixture.holdfast(&["wrap", &format!("@{}", fixture.path("large").display()), "--description", "too large"]);
    let printed = String::from_utf8_lossy(&large.stderr).into_owned();
    assert!(printed.contains("the data to wrap has 61441 bytes; the limit is 61440"), "{printed}");
    cluster_tests::processes::write_private(fixture.path("nobody"), "hf_nobody");
    let invalid_token_file = fixture.path("nobody").display().to_string();
    let unauthenticated =
        fixture.holdfast(&["--token-file", &invalid_token_file, "wrap", &format!("@{}", fixture.path("bytes").display())]);
    assert_eq!(unauthenticated.status.code(), Some(5), "{unauthenticated:?}");
    let journal = fixture.holdfast(&["audit", "query", "--operation", "wrap.wrap", "-o", "json"]);
    let journal = String::from_utf8_lossy(&journal.stdout).into_owned();
    assert!(journal.contains("bytes: all of them") && journal.contains("too large"), "{journal}");
}

/// Three nodes that log everything need most of a core just to keep their leader.
mod timed {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_ticket_or_key_leaks_into_a_data_directory_a_log_or_command_output() {
        let mut fixture = start_with(&["log.level=trace,openraft=trace", "storage.segment_bytes=1048576"]).await;
        fixture.cluster.prepare_node();
        let read = |name: &str| std::fs::read_to_string(fixture.cluster.home(3).join(name)).unwrap();
        let peer = read("tls/peer.key").lines().nth(1).unwrap().to_owned();
        let seal = read("seal.key").trim().to_owned();
        let (ticket, invited) = fixture.invite(3, "10m");
        let token = decode(&ticket)["token"].as_str().unwrap().to_owned();
        let first = fixture.join(&ticket, &fixture.path("node4"));
        let second = fixture.join(&ticket, &fixture.path("second"));
        assert_eq!((first.0, second.0), (Some(0), Some(4)));

        let output_file = fixture.path("said");
        std::fs::write(&output_file, [invited, first.1, second.1].concat()).unwrap();
        let planted =
            [Canary::new("ticket", &token), Canary::new("key of the node", &peer), Canary::new("key of the seal", &seal)];
        while_suspended(&fixture.cluster, || {
            let mut files = vec![output_file];
            for node in 0..3 {
                collect_files(&fixture.cluster.home(node).join("data"), &mut files);
                files.push(fixture.cluster.log(node));
            }
            assert_eq!(hits(&files, &planted), Vec::<String>::new());
        });
        assert!(
            !hits(&[fixture.path("node4/seal.key"), fixture.path("node4/tls/peer.key")], &planted).is_empty(),
            "the search finds them"
        );
    }
}
