//! A node that serves staged values before its databases are filled, and one that replays values that they already have.

use super::Snapshots;
use crate::engine::applied_state::{AppliedState, values_in};
use crate::engine::materializer::{Materializer, ValueChanges};
use crate::engine::stores::{DatabaseId, Stores};
use crate::engine::values::{Row, ValueKey, Values};
use crate::engine::{PublishedView, View};
use crate::platform::Platform;
use crate::testing::{Fixture, fixture};
use node_domain::ids::{EnvironmentName, SecretId};
use node_domain::sealed::Payload;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::Owner;
use storage_crypto::key::Key;

struct Node {
    materializer: Materializer,
    snapshots: Snapshots,
    values: Arc<Values>,
    stores: Arc<Stores>,
}

impl Node {
    fn open(world: &Fixture, data: &Path) -> Node {
        let owner = Owner { cluster: world.barrier.cluster(), node: 1 };
        let stores = Arc::new(Stores::new(data.join("state"), Key::from_bytes([7; 32]), owner));
        let values = Arc::new(Values::new(stores.clone(), 0));
        let materializer = Materializer::start(stores.clone(), values.clone()).unwrap();
        let snapshots = Snapshots::open(&Platform::real(), data.join("snapshots"), world.barrier.clone(), owner, stores.clone());
        Node { materializer, snapshots: snapshots.unwrap(), values, stores }
    }

    fn save(&self, world: &Fixture) -> PathBuf {
        let standing = AppliedState::genesis(world.state.clone());
        let published = PublishedView::new(View { state: standing.state.clone(), chain: standing.chain });
        self.snapshots.write(Vec::new(), &standing, &self.materializer, &self.values, &published).unwrap()
    }

    /// The mark of a value's [`payload`].
    fn read(&self, key: ValueKey) -> Option<u8> {
        self.values.find_uncached(&production(), key).unwrap().map(|payload| payload.wrapped_key[0])
    }

    /// Writes one value, and returns the mark that the database then has for it.
    fn apply(&self, revision: u64, mark: u8) -> Option<u8> {
        let key = (SecretId(revision), 1);
        let added = vec![(production(), key, payload(mark))];
        self.materializer.enqueue(ValueChanges { revision, added, removed: Vec::new() });
        self.materializer.flush().unwrap();
        self.read(key)
    }

    /// Whether a start would keep the databases.
    fn is_complete(&self, world: &Fixture) -> bool {
        self.stores.have_reached(&[DatabaseId::System, DatabaseId::Environment(production())], world.state.revision().0)
    }
}

fn production() -> EnvironmentName {
    EnvironmentName::parse("production").unwrap()
}

fn payload(mark: u8) -> Arc<Payload> {
    Arc::new(Payload { wrapped_key: vec![mark; 2].into(), ciphertext: vec![7; 64].into() })
}

/// A node with empty databases, and three staged values that are marked 1, 2 and 3.
fn staged(data: &Path) -> (Fixture, Node, [ValueKey; 3]) {
    let mut world = fixture();
    for path in ["a", "b", "c"] {
        world.put("production", path, path);
    }
    let keys: [ValueKey; 3] = values_in(&world.state).collect::<Vec<_>>().try_into().unwrap();
    let node = Node::open(&world, data);
    let added = keys.into_iter().zip(1..).map(|(key, mark)| (production(), key, payload(mark))).collect();
    node.materializer.enqueue(ValueChanges { revision: world.state.revision().0, added, removed: Vec::new() });
    node.snapshots.stage(&node.save(&world), &node.materializer, &node.values).unwrap();
    (world, node, keys)
}

#[test]
fn reads_and_the_scrub_find_staged_values_and_an_interrupted_fill_is_repeated() {
    let data = tempfile::tempdir().unwrap();
    let (world, node, keys) = staged(data.path());
    assert_eq!(keys.map(|key| node.read(key)), [Some(1), Some(2), Some(3)]);
    assert!(matches!(node.values.find_on_disk(&production(), keys[0]), Ok(Row::Present(_))));
    drop(node);

    let node = Node::open(&world, data.path());
    assert!(!node.is_complete(&world));
    let path = node.snapshots.list().unwrap().remove(0);
    node.snapshots.restore(&path, &node.materializer, &node.values).unwrap();
    assert!(node.is_complete(&world));
    assert_eq!(keys.map(|key| node.read(key)), [Some(1), Some(2), Some(3)]);
}

#[test]
fn a_fill_undoes_no_later_destruction_or_rewrap() {
    let data = tempfile::tempdir().unwrap();
    let (world, node, keys) = staged(data.path());
    let rewrapped = payload(9);
    node.values.replace(keys[1], rewrapped.clone());
    assert_eq!(node.read(keys[1]), Some(9));
    node.materializer.fill_in_background(&world.state).unwrap();
    let added = vec![(production(), keys[1], rewrapped)];
    let removed = vec![(production(), keys[0])];
    node.materializer.enqueue(ValueChanges { revision: world.state.revision().0 + 1, added, removed });
    node.materializer.flush().unwrap();
    assert_eq!(keys.map(|key| node.read(key)), [None, Some(9), Some(3)]);
    drop(node);

    let node = Node::open(&world, data.path());
    assert!(node.is_complete(&world));
    assert_eq!(keys.map(|key| node.read(key)), [None, Some(9), Some(3)]);
}

#[test]
fn a_snapshot_that_is_taken_during_a_fill_has_every_value() {
    let data = tempfile::tempdir().unwrap();
    let (world, node, keys) = staged(data.path());
    node.materializer.fill_in_background(&world.state).unwrap();
    node.snapshots.stage(&node.save(&world), &node.materializer, &node.values).unwrap();
    assert_eq!(keys.map(|key| node.read(key)), [Some(1), Some(2), Some(3)]);
}

#[test]
fn a_failed_fill_stops_the_node_and_no_later_flush_marks_the_databases_complete() {
    let data = tempfile::tempdir().unwrap();
    let (world, node, keys) = staged(data.path());
    let obstacle = data.path().join("state/production");
    std::fs::write(&obstacle, "not a directory").unwrap();
    node.materializer.fill_in_background(&world.state).unwrap();
    node.materializer.flush().unwrap_err();
    assert!(node.materializer.watch_failure().borrow().is_some());

    std::fs::remove_file(&obstacle).unwrap();
    node.materializer.flush_to(&world.state).unwrap_err();
    assert!(!node.is_complete(&world));
    assert_eq!(node.read(keys[0]), Some(1));
}

#[test]
fn a_replay_writes_only_the_values_after_the_last_checkpoint_unless_a_row_was_damaged() {
    let data = tempfile::tempdir().unwrap();
    let world = fixture();
    let node = Node::open(&world, data.path());
    node.apply(1, 1);
    let large = Arc::new(Payload { wrapped_key: vec![1; 2].into(), ciphertext: vec![7; 1 << 20].into() });
    let added = (1..=16).map(|version| (production(), (SecretId(2), version), large.clone())).collect();
    node.materializer.enqueue(ValueChanges { revision: 2, added, removed: Vec::new() });
    node.apply(3, 1);
    drop(node);

    // A real replay has the same values. Other marks show which of them are written.
    let node = Node::open(&world, data.path());
    node.stores.load_checkpoint();
    assert_eq!([1, 2, 3].map(|revision| node.apply(revision, 9)), [Some(1), Some(1), Some(9)]);
    node.stores.note_damage().unwrap();
    assert_eq!(node.apply(1, 8), Some(8), "a repair is written at once");
    node.apply(3, 8);
    drop(node);

    let node = Node::open(&world, data.path());
    node.stores.load_checkpoint();
    assert_eq!(node.apply(1, 7), Some(7), "the next start writes everything too");
    node.apply(3, 7);
    node.stores.forget_damage();
    node.stores.load_checkpoint();
    assert_eq!(node.apply(1, 6), Some(7));
}

#[test]
fn a_checkpoint_does_not_cover_a_database_that_was_lost_or_rebuilt() {
    let data = tempfile::tempdir().unwrap();
    let world = fixture();
    let node = Node::open(&world, data.path());
    node.apply(5, 1);
    node.stores.checkpoint(5).unwrap();
    drop(node);
    std::fs::remove_dir_all(data.path().join("state/production")).unwrap();

    let node = Node::open(&world, data.path());
    node.stores.load_checkpoint();
    assert_eq!(node.apply(5, 2), Some(2));
    node.stores.reset().unwrap();
    assert_eq!([3, 4].map(|mark| node.apply(5, mark)), [Some(3), Some(4)]);
}
