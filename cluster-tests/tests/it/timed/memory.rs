//! Searches a node's core dump for values, tokens and keys that were left in memory.
//!
//! `holdfastd` disables core dumps, so the dump comes from `unguarded-node`: the same node and allocator with dumps enabled.

use crate::canary::{Canary, hits, random_text};
use cluster_tests::processes::ProcessCluster;
use node_domain::command::BootstrapSpec;
use proto::v1;
use proto_client::Token;
use proto_record::codec::{self, Kind};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use storage::{Identity, RealDisk};
use storage_crypto::environment_keys::{WrappedKey, unwrap_environment_key};
use storage_crypto::hex;
use storage_crypto::seal_file::SealFile;
use storage_crypto::seal_key::SealKey;
use storage_crypto::sealed::{self, Binding, Purpose};
use storage_crypto::value::ValueScope;

const ENVIRONMENT: &str = "production";
/// Values must be wiped from the heap within this time after the last response and the close of the last connection.
const WIPE_DELAY: Duration = Duration::from_secs(1);

fn find_core_file(directory: &Path) -> Option<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries.into_iter().find(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("core")))
}

/// Whether the kernel writes core files to the working directory of the crashed process.
fn core_dumps_are_local_files() -> bool {
    let pattern = std::fs::read_to_string("/proc/sys/kernel/core_pattern").unwrap_or_default();
    pattern.starts_with("core")
}

struct Secrets {
    value: String,
    second: String,
    field: String,
    token: String,
}

/// Sends writes, reads and one denied request through the first node, and returns the secrets that they contained.
async fn send_requests(cluster: &ProcessCluster) -> Secrets {
    let client = cluster.client(Some(0)).await;
    let value = random_text("value");
    let second = random_text("second");
    let field = random_text("field");
    let text = |value: &str| Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.as_bytes().to_vec().into())) });
    let put =
        |path: &str, value| v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value, ..Default::default() };
    let get = |path: &str| v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), version: 0 };
    let secrets = client.secrets();
    secrets.put(put("plain", text(&value))).await.unwrap();
    secrets.put(put("plain", text(&second))).await.unwrap();
    let fields = v1::Fields { json: [("password".to_owned(), format!("\"{field}\""))].into() };
    secrets.put(put("structured", Some(v1::Value { kind: Some(v1::value::Kind::Fields(fields)) }))).await.unwrap();
    for _ in 0..20 {
        secrets.get(get("plain")).await.unwrap();
        secrets.get(get("structured")).await.unwrap();
    }
    let policy = v1::Policy { name: "none".into(), ..Default::default() };
    client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let create = v1::CreateTokenRequest { principal: "ana".into(), policies: vec!["none".into()], ..Default::default() };
    let token = client.tokens().create(create).await.unwrap().token;
    let as_ana = client.with_token(&Token::parse(token.clone()).unwrap()).unwrap();
    as_ana.secrets().get(get("plain")).await.unwrap_err();
    Secrets { value, second, field, token }
}

/// Every key that the first node will hold. Call it before the node starts, because bootstrapping consumes the bootstrap file.
fn cluster_keys(cluster: &ProcessCluster) -> Vec<Canary> {
    /// The contents of the bootstrap file. Mirrors the node's own type.
    #[derive(serde::Deserialize)]
    struct Bootstrap {
        #[allow(dead_code)]
        members: BTreeMap<u64, raft::Member>,
        /// The initial environments, keys and root token. The file format fixes the name of this field.
        founding: BootstrapSpec,
    }
    let home = cluster.home(0);
    let read = |name: &str| std::fs::read(home.join(name)).unwrap();
    let key_text = String::from_utf8(read("seal.key")).unwrap();
    let seal_key = SealKey::from_key_file(&key_text).unwrap();
    let seal_file = SealFile::parse(&read("seal.json")).unwrap();
    let ring = seal_file.open(&seal_key).unwrap();
    let (root_version, root) = ring.current();
    let cluster_id = seal_file.cluster();
    let identity = Identity::open(&RealDisk, &home.join("data"), ring.identity(), Some(&cluster_id)).unwrap();
    let binding = Binding::new(Purpose::Bootstrap).bytes(&cluster_id);
    let opened = sealed::open(ring.identity(), &binding, &read("data/bootstrap.sealed")).unwrap();
    let bootstrap: Bootstrap = codec::decode(Kind::Bootstrap, opened.expose()).unwrap();
    let mut keys = vec![
        Canary::of_bytes("seal key", &hex::decode(key_text.trim()).unwrap()),
        Canary::of_bytes("root key", root.expose()),
        Canary::of_bytes("identity key", ring.identity().expose()),
        Canary::of_bytes("lookup key", ring.lookup().expose()),
        Canary::of_bytes("storage key", identity.storage_key.expose()),
    ];
    for (_, id, wrapped) in &bootstrap.founding.environments {
        let scope = ValueScope { cluster: cluster_id, environment: *id };
        let wrapped = WrappedKey { version: 1, sealed: wrapped.to_vec() };
        let key = unwrap_environment_key(root, &scope, &wrapped).unwrap();
        keys.push(Canary::of_bytes("environment key", key.expose()));
    }
    assert!(root_version == 1 && keys.len() >= 8);
    keys
}

#[tokio::test(flavor = "multi_thread")]
async fn a_core_file_of_a_node_holds_no_value_token_or_key() {
    if !core_dumps_are_local_files() {
        eprintln!("NOT CHECKED: this system does not write core files to the working directory of a crashed process");
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
    let marker = random_text("marker");
    let reversed: String = marker.chars().rev().collect();
    cluster.set_program(0, &["unguarded-node", "--marker", &reversed]);
    let keys = cluster_keys(&cluster);
    cluster.start_all();
    cluster.ready().await;
    let used = send_requests(&cluster).await;
    tokio::time::sleep(WIPE_DELAY).await;
    let root = cluster.root_token();

    for node in [0, 1] {
        cluster.signal(node, libc::SIGABRT);
        cluster.wait_for_exit(node, Duration::from_secs(60));
    }
    assert_eq!(find_core_file(&cluster.home(1)), None, "holdfastd leaves no core file");
    let core = find_core_file(&cluster.home(0)).expect("unguarded-node leaves a core file");
    let core_files = [core];
    assert!(
        !hits(&core_files, &[Canary::new("marker", &marker)]).is_empty(),
        "the search finds a marker that is known to be in memory"
    );
    let planted = [
        Canary::new("value", &used.value),
        Canary::new("second value", &used.second),
        Canary::new("field", &used.field),
        Canary::new("token", &used.token),
        Canary::new("root token", root.expose()),
    ];
    assert_eq!(hits(&core_files, &planted), Vec::<String>::new());
    assert_eq!(hits(&core_files, &keys), Vec::<String>::new());
}
