//! A node's configuration: its settings, the node plan of a kit, its identity file and its list of members.

use crate::input::{Input, part, text};
use node::config::Config;
use node::kit::NodePlan;
use std::cell::RefCell;
use std::path::Path;
use storage::{Disk, Identity, MemoryDisk, Owner};
use storage_crypto::{Key, SeededEntropy};

thread_local! {
    static HOME: RefCell<Option<tempfile::TempDir>> = const { RefCell::new(None) };
}

/// A temporary directory, on tmpfs if there is one. The settings parser needs a real file.
pub(super) fn temp_directory() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let created = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    created.expect("a temporary directory can be created")
}

pub(super) fn prepare() {
    HOME.set(Some(temp_directory()));
}

/// The input is flags (one per line), then environment variables (one per line), then the text of the settings file.
pub(super) fn settings(bytes: &[u8]) {
    let mut input = Input(bytes);
    let flags = text(input.part());
    let variables = text(input.part());
    let flags: Vec<String> = flags.lines().map(str::to_owned).collect();
    let variables =
        variables.lines().filter_map(|line| line.split_once('=')).map(|(name, value)| (name.to_owned(), value.to_owned()));
    let path = HOME.with_borrow(|home| home.as_ref().expect("`prepare` created the directory").path().join("holdfast.toml"));
    std::fs::write(&path, input.0).expect("the file can be written");
    let Ok(config) = Config::load(&path, variables, &flags) else { return };
    drop(config.common());
    std::fs::write(&path, config.to_toml()).expect("the file can be written");
    let reparsed = Config::load(&path, std::iter::empty(), &[]).expect("the written settings can be loaded");
    assert_eq!(reparsed, config, "the settings change in a round trip");
}

pub(super) fn settings_seeds() -> Vec<Vec<u8>> {
    let home = temp_directory();
    let kit = home.path().join("kit");
    node::kit::create(&kit, &NodePlan::local(1, 7000)).expect("a kit can be created");
    let toml = std::fs::read(node::kit::node_directory(&kit, 1).join("holdfast.toml")).expect("a kit has settings");
    let flags = part(b"replication.snapshot_entries=150\nlisten.health=127.0.0.1:9000");
    let variables = part(b"HOLDFAST_LOG_LEVEL=debug,node_doors::vault=trace\nHOLDFAST_LIMITS_BURST=5");
    vec![[part(b""), part(b""), toml.clone()].concat(), [flags, variables, toml].concat()]
}

pub(super) fn plan(bytes: &[u8]) {
    let text = text(bytes);
    if let Ok(plan) = NodePlan::parse(text) {
        let NodePlan { id, zone, client, peer } = &plan;
        let reparsed = NodePlan::parse(&format!("id={id},zone={zone},client={client},peer={peer}"));
        assert_eq!(reparsed.as_ref(), Ok(&plan), "a plan changes in a round trip");
    }
    drop(proto_client::Token::parse(text));
}

pub(super) fn plan_seeds() -> Vec<Vec<u8>> {
    vec![b"id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200".to_vec(), b"hf.abcdefgh".to_vec()]
}

/// The input is tried as both `identity.json` and `members.json`.
pub(super) fn identity(bytes: &[u8]) {
    let disk = MemoryDisk::new();
    let dir = Path::new("/data");
    for name in ["identity.json", "members.json"] {
        let file = disk.create_new(&dir.join(name)).expect("the in-memory disk can create a file");
        file.write_all_at(bytes, 0).expect("the in-memory disk is writable");
    }
    let key = Key::from_bytes([7; 32]);
    drop(Identity::open(&disk, dir, &key, None));
    drop(Identity::open(&disk, dir, &key, Some(&[1; 16])));
    drop(node::fuzzing::members_in_file(&disk, dir));
}

pub(super) fn identity_seeds() -> Vec<Vec<u8>> {
    let disk = MemoryDisk::new();
    let dir = Path::new("/data");
    let owner = Owner { cluster: [1; 16], node: 3 };
    Identity::create(&disk, dir, owner, "a", &Key::from_bytes([7; 32]), &SeededEntropy::new(1))
        .expect("the in-memory disk is writable");
    let file = disk.open(&dir.join("identity.json")).expect("the file was just written");
    let members = br#"{"format":1,"members":{"1":{"peer_address":"a:1","client_address":"a:2","zone":"z"}}}"#;
    vec![storage::disk::read_all(&*file, 1 << 20).expect("the file was just written"), members.to_vec()]
}
