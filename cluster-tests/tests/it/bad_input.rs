//! Invalid flags, settings, files and requests produce a clear error and the appropriate code, and lose no data.

use cluster_tests::processes::{ProcessCluster, binary};
use proto::v1;
use proto_client::{Client, ClientConfig, Token};
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};
use tonic::Code;

fn holdfastd(arguments: &[&str]) -> Output {
    Command::new(binary("holdfastd")).args(arguments).output().unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a program that must exit by itself within `timeout`.
fn run_with_timeout(timeout: Duration, command: &mut Command) -> Output {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let deadline = Instant::now() + timeout;
    while child.try_wait().unwrap().is_none() {
        if Instant::now() > deadline {
            child.kill().unwrap();
            panic!("{command:?} did not exit within {timeout:?}");
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    child.wait_with_output().unwrap()
}

/// Runs a node that must refuse to start, and returns its standard error.
fn refuses_to_start(home: &Path, settings: &[&str], code: i32) -> String {
    let config = home.join("holdfast.toml");
    let mut arguments = vec!["server", "--config", config.to_str().unwrap()];
    for setting in settings {
        arguments.extend(["--set", setting]);
    }
    let output = run_with_timeout(Duration::from_secs(30), Command::new(binary("holdfastd")).args(&arguments));
    assert_eq!(output.status.code(), Some(code), "{}", stderr(&output));
    let message = stderr(&output);
    assert!(message.contains("error: "), "{message}");
    message
}

fn value_of_size(size: usize) -> Option<v1::Value> {
    Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'x'; size].into())) })
}

fn put(path: &str, value: Option<v1::Value>) -> v1::PutRequest {
    v1::PutRequest { environment: "development".into(), path: path.into(), value, ..Default::default() }
}

async fn assert_still_works(client: &Client, path: &str) {
    client.secrets().put(put(path, value_of_size(8))).await.unwrap();
    let get = v1::GetRequest { environment: "development".into(), path: path.into(), version: 0 };
    assert_eq!(client.secrets().get(get).await.unwrap().value, value_of_size(8));
}

#[test]
fn invalid_flags_are_reported_with_exit_code_2() {
    for arguments in [
        &["serve"][..],
        &["server"],
        &["server", "--config"],
        &["dev", "--port", "many"],
        &["kit", "--out", "x", "--node", "id=1"],
    ] {
        let output = holdfastd(arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", stderr(&output));
        assert!(stderr(&output).contains("error"), "{arguments:?}");
    }
    let holdfast = Command::new(binary("holdfast")).args(["secret", "get"]).output().unwrap();
    assert_eq!(holdfast.status.code(), Some(2));
}

#[test]
fn invalid_settings_are_named_with_exit_code_2() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = ProcessCluster::prepare(directory.path(), 1);
    let home = cluster.home(0);
    assert!(refuses_to_start(&home, &["node.idd=1"], 2).contains("node.idd"));
    assert!(refuses_to_start(&home, &["node.id=one"], 2).contains("node.id"));
    assert!(refuses_to_start(&home, &["listen.client=nowhere"], 2).contains("listen.client"));
    assert!(refuses_to_start(&home, &["log.level=!!"], 2).contains("log.level"));
    let config = home.join("holdfast.toml");
    let good = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, good.replace("[listen]", "[listen]\ncleint = \"x\"")).unwrap();
    let message = refuses_to_start(&home, &[], 2);
    assert!(message.contains("cleint") && message.contains("line"), "{message}");
    std::fs::write(&config, "not toml at all").unwrap();
    refuses_to_start(&home, &[], 2);
}

#[test]
fn keys_and_data_of_another_node_or_cluster_are_refused_and_left_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let ours = ProcessCluster::prepare(&directory.path().join("ours"), 2);
    let theirs = ProcessCluster::prepare(&directory.path().join("theirs"), 1);
    let home = ours.home(0);
    let other = theirs.home(0);
    let their_path = |file: &str| other.join(file).display().to_string();

    let message = refuses_to_start(&home, &[&format!("node.data={}", their_path("data"))], 1);
    assert!(message.contains("cluster") || message.contains("seal key"), "{message}");
    let message = refuses_to_start(&home, &[&format!("seal.key_file={}", their_path("seal.key"))], 1);
    assert!(message.contains("seal"), "{message}");
    let message = refuses_to_start(&home, &[&format!("node.data={}", ours.home(1).join("data").display())], 1);
    assert!(message.contains("node 2"), "{message}");
    let message = refuses_to_start(&home, &[&format!("tls.peer_certificate={}", ours.home(1).join("tls/peer.pem").display())], 1);
    assert!(message.contains("certificate"), "{message}");
    let empty = directory.path().join("empty");
    std::fs::create_dir(&empty).unwrap();
    let message = refuses_to_start(&home, &[&format!("node.data={}", empty.display())], 1);
    assert!(message.contains("identity"), "a wiped node must not rejoin under its old id: {message}");

    let identity = home.join("data/identity.json");
    let good = std::fs::read_to_string(&identity).unwrap();
    std::fs::write(&identity, good.replace("\"format\": 1", "\"format\": 9")).unwrap();
    let message = refuses_to_start(&home, &[], 1);
    assert!(message.contains("newer") && message.contains('9'), "{message}");
    std::fs::write(&identity, "{").unwrap();
    assert!(refuses_to_start(&home, &[], 1).contains("identity"));
    std::fs::write(&identity, good).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_get_the_appropriate_status_and_change_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    let code = |outcome: Result<v1::PutResponse, proto_client::ClientError>| outcome.unwrap_err().code;

    for path in ["", "/a", "a//b", "../a", "a b", "a\u{0}b", &"x".repeat(600)] {
        assert_eq!(code(client.secrets().put(put(path, value_of_size(1))).await), Code::InvalidArgument, "{path:?}");
    }
    let unknown_environment = v1::PutRequest { environment: "nowhere".into(), ..put("a", value_of_size(1)) };
    assert_eq!(code(client.secrets().put(unknown_environment).await), Code::NotFound);
    let badly_named = v1::PutRequest { environment: "NO".into(), ..put("a", value_of_size(1)) };
    assert_eq!(code(client.secrets().put(badly_named).await), Code::InvalidArgument);
    assert_eq!(code(client.secrets().put(put("a", None)).await), Code::InvalidArgument);
    assert_eq!(code(client.secrets().put(put("a", value_of_size((1 << 20) + 1))).await), Code::ResourceExhausted);
    client.secrets().put(put("largest", value_of_size(1 << 20))).await.unwrap();
    assert!(client.secrets().put(put("a", value_of_size(9 << 20))).await.is_err(), "the value exceeds the message size limit");
    let not_json = v1::Fields { json: [("f".to_owned(), "{".to_owned())].into() };
    let fields = Some(v1::Value { kind: Some(v1::value::Kind::Fields(not_json)) });
    assert_eq!(code(client.secrets().put(put("a", fields)).await), Code::InvalidArgument);

    let unauthenticated = client.with_token(&Token::parse("hf_0000").unwrap()).unwrap();
    assert_eq!(code(unauthenticated.secrets().put(put("a", value_of_size(1))).await), Code::Unauthenticated);
    let get = v1::GetRequest { environment: "development".into(), path: "a".into(), version: 0 };
    assert_eq!(client.secrets().get(get).await.unwrap_err().code, Code::NotFound, "no rejected write was stored");
    assert_still_works(&client, "after/requests").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn garbage_on_the_ports_does_no_harm_and_a_client_with_the_wrong_ca_fails_clearly() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(&directory.path().join("ours"), 3);
    cluster.start_all();
    cluster.ready().await;
    let settings = std::fs::read_to_string(cluster.home(0).join("holdfast.toml")).unwrap();
    let addresses: Vec<&str> = settings.split('"').filter(|part| part.starts_with("127.0.0.1:")).collect();
    assert_eq!(addresses.len(), 2, "{settings}");
    for address in &addresses {
        for garbage in [
            &b"GET / HTTP/1.1\r\n\r\n"[..],
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\xff\xff\xff\xff\xff\xff\xff\xff\xff",
            &[0x16; 4096],
            b"",
        ] {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.set_write_timeout(Some(Duration::from_secs(2))).unwrap();
            // The node may close the connection during the write.
            drop(stream.write_all(garbage));
        }
    }
    assert_still_works(&cluster.client(None).await, "after/garbage").await;

    let other_cluster = ProcessCluster::prepare(&directory.path().join("theirs"), 1);
    let mut config = ClientConfig::new([format!("https://{}", addresses[0])]);
    config.ca_pem = Some(std::fs::read(other_cluster.kit().join("ca.pem")).unwrap());
    config.token = Some(cluster.root_token());
    config.timeout = Duration::from_secs(3);
    let wrong_ca_client = Client::connect(config).await.unwrap();
    let error = wrong_ca_client.cluster().status(v1::StatusRequest {}).await.unwrap_err();
    assert_eq!(error.code, Code::Unavailable);
    assert!(error.message.contains("certificate") || error.message.contains("UnknownIssuer"), "{}", error.message);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_works_on_a_machine_without_system_ca_certificates() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    let nothing = directory.path().join("nothing").display().to_string();
    cluster.set_env_var("SSL_CERT_FILE", Some(&nothing));
    cluster.set_env_var("SSL_CERT_DIR", Some(&nothing));
    cluster.start_all();
    cluster.ready().await;
    assert_still_works(&cluster.client(None).await, "without/authorities").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_or_port_in_use_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    assert!(refuses_to_start(&cluster.home(0), &[], 1).contains("listen"));
    let free = cluster_tests::ports::plans(1).remove(0);
    let settings = [format!("listen.client={}", free.client), format!("listen.peer={}", free.peer)];
    let message = refuses_to_start(&cluster.home(0), &[&settings[0], &settings[1]], 1);
    assert!(message.contains("use"), "{message}");
    assert_still_works(&cluster.client(None).await, "after/contention").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_to_a_stopped_nodes_log_is_detected_at_startup_and_nothing_is_discarded() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start_all();
    cluster.ready().await;
    let client = cluster.client(None).await;
    for number in 0..40 {
        client.secrets().put(put(&format!("app/{number}"), value_of_size(64))).await.unwrap();
    }
    // A damaged journal is fetched from the peers (see `self_repair`). The Raft log cannot be, because this node has
    // acknowledged its entries.
    cluster.signal(2, libc::SIGTERM);
    cluster.wait_for_exit(2, Duration::from_secs(30));
    let folder = cluster.home(2).join("data/wal");
    let mut segments: Vec<_> = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "seg"));
    segments.sort();
    let good = std::fs::read(&segments[0]).unwrap();
    let mut damaged = good.clone();
    // Flip a bit in the encrypted body of a frame in the middle of the acknowledged entries.
    let frames: Vec<usize> = (0..damaged.len()).step_by(8).filter(|offset| damaged[*offset..].starts_with(b"HFF1")).collect();
    damaged[frames[frames.len() / 2] + 56] ^= 1;
    std::fs::write(&segments[0], &damaged).unwrap();
    let message = refuses_to_start(&cluster.home(2), &[], 1);
    assert!(message.contains("damaged") && message.contains(segments[0].to_str().unwrap()), "{message}");
    assert_eq!(std::fs::read(&segments[0]).unwrap(), damaged, "nothing was changed");
    std::fs::write(&segments[0], good).unwrap();
    assert_still_works(&client, "after/damage").await;
    cluster.start(2);
    cluster.ready().await;
}
