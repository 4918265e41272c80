//! A token's cubbyhole is private to that token and is deleted with it.
//!
//! A *cubbyhole* is Vault's name for per-token storage.

use super::*;
use node_domain::identity::CubbyholeCommand;

pub(super) fn write_cubbyhole(secret_path: &str, bytes: usize) -> Request {
    let payload = [b"<<ciphertext>>".to_vec(), vec![0; bytes]].concat().into();
    identity_request(IdentityCommand::Cubbyhole(CubbyholeCommand::Write { path: path(secret_path), payload }))
}

pub(super) fn delete_cubbyhole(secret_path: &str) -> Request {
    identity_request(IdentityCommand::Cubbyhole(CubbyholeCommand::Delete { path: path(secret_path) }))
}

fn stored_paths(world: &World, who: &str) -> Vec<String> {
    world.state.identity().cubbyhole(world.accessor(who)).map(|entry| entry.path.to_string()).collect()
}

#[test]
fn each_token_has_a_private_cubbyhole_that_is_deleted_with_it() {
    let world = given([holds_token("ana", &["root"], 0), holds_token("bob", &["root"], 0)]);
    let outcome = world.when("ana", write_cubbyhole("note", 1)).then_records(["cubbyhole.write - note done"]);
    let world =
        outcome.when("ana", write_cubbyhole("a/b", 1)).then_is_done().when("bob", write_cubbyhole("note", 2)).then_is_done();
    assert_eq!(
        (stored_paths(&world, "ana"), stored_paths(&world, "bob")),
        (vec!["a/b".into(), "note".into()], vec!["note".into()])
    );
    let world = world.when("bob", delete_cubbyhole("a/b")).then_is_done();
    assert_eq!(stored_paths(&world, "ana").len(), 2, "bob cannot delete from ana's cubbyhole");
    let world = world.when("ana", delete_cubbyhole("a/b")).then_is_done();
    let world = world.when("root", revoke("ana")).then_is_done();
    assert_eq!(world.state.identity().cubbyhole_usage(), (1, 16));
    world.when("nobody", write_cubbyhole("note", 1)).then_is_not_authenticated();
}

#[test]
fn a_cubbyhole_is_bounded() {
    let world = given([]);
    let large = "a cubbyhole value can be at most 65536 bytes after encryption";
    let mut world = world.when("root", write_cubbyhole("note", limits::CUBBYHOLE_BYTES_MAX)).then_refuses(large).world;
    let full = limits::OWN_CUBBYHOLE_BYTES_MAX / limits::CUBBYHOLE_BYTES_MAX;
    for number in 0..full {
        world = world.when_unchecked("root", write_cubbyhole(&format!("n{number}"), limits::CUBBYHOLE_BYTES_MAX - 14));
    }
    let outcome = world.when("root", write_cubbyhole("more", 1));
    let outcome = outcome.then_refuses("the cubbyholes of root are full: delete something, or revoke tokens");
    outcome.when("root", write_cubbyhole("n0", 1)).then_is_done();
}
