//! The cubbyhole of a token: for its holder alone, and gone with it.

use super::*;
use node_domain::identity::CubbyholeCommand;

pub(super) fn keeps(at: &str, bytes: usize) -> Request {
    let payload = [b"<<ciphertext>>".to_vec(), vec![0; bytes]].concat().into();
    asks(IdentityCommand::Cubbyhole(CubbyholeCommand::Write { path: path(at), payload }))
}

pub(super) fn deletes(at: &str) -> Request {
    asks(IdentityCommand::Cubbyhole(CubbyholeCommand::Delete { path: path(at) }))
}

fn kept_by(world: &World, who: &str) -> Vec<String> {
    world.state.identity().cubbyhole(world.accessor(who)).map(|kept| kept.path.to_string()).collect()
}

#[test]
fn each_token_has_a_private_cubbyhole_that_is_deleted_with_it() {
    let world = given([risen(), holds_token("ana", &["root"], 0), holds_token("bob", &["root"], 0)]);
    let asked = world.when("ana", keeps("note", 1)).recording(["cubbyhole.write - note done"]);
    let world = asked.when("ana", keeps("a/b", 1)).then_is_done().when("bob", keeps("note", 2)).then_is_done();
    assert_eq!((kept_by(&world, "ana"), kept_by(&world, "bob")), (vec!["a/b".into(), "note".into()], vec!["note".into()]));
    let world = world.when("bob", deletes("a/b")).then_is_done();
    assert_eq!(kept_by(&world, "ana").len(), 2, "nobody reaches into another's");
    let world = world.when("ana", deletes("a/b")).then_is_done();
    let world = world.when("root", revoke("ana")).then_is_done();
    assert_eq!(world.state.identity().cubbyhole_usage(), (1, 16));
    world.when("nobody", keeps("note", 1)).then_is_not_authenticated();
}

#[test]
fn a_cubbyhole_is_bounded_and_waits_until_every_node_knows_of_it() {
    let early = given([]).when("root", keeps("note", 1));
    early.then_refuses(
        "the cluster is at feature level 0, not 3, which cubbyhole.write needs: let every node run this release first",
    );
    let world = given([risen()]);
    let large = "a cubbyhole value can be at most 65536 bytes after encryption";
    let mut world = world.when("root", keeps("note", limits::CUBBYHOLE_BYTES_MAX)).then_refuses(large).world;
    let full = limits::OWN_CUBBYHOLE_BYTES_MAX / limits::CUBBYHOLE_BYTES_MAX;
    for number in 0..full {
        world = world.when_unchecked("root", keeps(&format!("n{number}"), limits::CUBBYHOLE_BYTES_MAX - 14));
    }
    let asked = world.when("root", keeps("more", 1));
    let asked = asked.then_refuses("the cubbyholes of root are full: delete something, or revoke tokens");
    asked.when("root", keeps("n0", 1)).then_is_done();
}
