//! Root key rotation rewraps all keys atomically, in one record.

use super::super::world::{HOME, STAGING};
use super::super::*;
use super::{ask, rotate, seal, system_command, wrapped};
use node_domain::keys::{KeysCommand, KeysSystemCommand, SealMetadata, WrappedKeys};
use node_domain::operation::Operation;

/// All keys in the state, as the leader would rewrap them.
fn rewrapped_keys(world: &World, name: &str) -> WrappedKeys {
    let state = &world.state;
    let environments = state.environments().map(|environment| {
        let keys = environment.metadata.keys.iter().map(|(version, _)| (*version, wrapped(name)));
        (environment.metadata.name.clone(), keys.collect())
    });
    let system = state.keys().system().map(|(version, _)| (version, wrapped(name)));
    WrappedKeys { environments: environments.collect(), system: system.collect() }
}

/// Whether the newest alert says that backups of the seal are outdated. Without it, operators would find out only during a recovery.
fn last_alert_says(world: &World, advice: &str) -> bool {
    world.state.guard().outbox.alerts().next_back().is_some_and(|alert| alert.text.contains(advice))
}

fn rotate_root(version: u32, change: impl FnOnce(&mut WrappedKeys) + 'static) -> Request {
    Box::new(move |world| {
        let mut wrapped = rewrapped_keys(world, &format!("by root v{version}"));
        change(&mut wrapped);
        system_command(KeysSystemCommand::RotateRoot { version, wrapped })(world)
    })
}

#[test]
fn a_new_root_key_wraps_every_key_of_the_state() {
    let outcome = given([added("a", 1)])
        .when("root", rotate(HOME, 2))
        .when("root", ask(KeysCommand::RotateSystem { version: 1, wrapped_key: wrapped("system") }))
        .when("root", seal(STAGING))
        .when("holdfast", rotate_root(2, |_| {}))
        .then_records(["key.rotate-root - - v2 done", "alert.raise - the root key v2 done"])
        .by("holdfast");
    assert!(last_alert_says(&outcome.world, "copy a node's seal.json again"));
    let state = &outcome.world.state;
    assert_eq!(state.keys().root(), 2);
    assert_eq!(rewrapped_keys(&outcome.world, "by root v2"), {
        let environments = state.environments().map(|found| (found.metadata.name.clone(), found.metadata.keys.clone()));
        let system = state.keys().system().map(|(version, key)| (version, key.clone()));
        WrappedKeys { environments: environments.collect(), system: system.collect() }
    });
}

#[test]
fn a_missing_or_extra_key_postpones_the_root_key_rotation() {
    let message = "keys were added or retired during the root key rotation: it will be retried";
    let world = given([]).when("root", rotate(HOME, 2)).then_is_done();
    world
        .when("holdfast", rotate_root(2, |wrapped| drop(wrapped.environments.pop())))
        .then_refuses(message)
        .when("holdfast", rotate_root(2, |wrapped| drop(wrapped.environments[0].1.pop())))
        .then_refuses(message)
        .when("holdfast", rotate_root(2, |all| all.system.push((1, wrapped("more")))))
        .then_refuses(message)
        .when("holdfast", rotate_root(2, |wrapped| wrapped.environments.reverse()))
        .then_refuses(message)
        .when("holdfast", rotate_root(2, |_| {}))
        .then_records(["key.rotate-root - - v2 done", "alert.raise - the root key v2 done"]);
}

#[test]
fn root_key_versions_are_consecutive_and_a_repeated_rotation_is_idempotent() {
    given([])
        .when("holdfast", rotate_root(3, |_| {}))
        .then_refuses("the root key is at v1, not v2")
        .when("holdfast", rotate_root(2, |_| {}))
        .when("holdfast", rotate_root(2, |_| {}))
        .then_records(["key.rotate-root - - v2 done"])
        .when("holdfast", rotate_root(1, |_| {}))
        .then_refuses("the root key is at v2, not v0");
}

#[test]
fn key_queries_need_the_capability_and_are_journalled() {
    let keys_operation = |operation| ask(KeysCommand::Ask { operation, subject: "root".into() });
    given([granted("ana", "keys", "root")])
        .when("ana", keys_operation(Operation::KeyRotateRoot))
        .then_records(["key.rotate-root - root done"])
        .when("ana", keys_operation(Operation::SecretRead))
        .then_refuses("secret.read is not a key query")
        .when("eve", keys_operation(Operation::KeyStatus))
        .then_is_not_authenticated();
}

#[test]
fn rekeying_needs_the_root_policy_as_well_as_the_capability() {
    let rekey = || ask(KeysCommand::AskAsRoot { operation: Operation::SealRekey, subject: "seal".into() });
    given([granted("ana", "keys", "*")])
        .when("ana", rekey())
        .then_denies(
            "ana may not see or change keys (seal): this gives access to everything, so only a holder of the policy root may do it",
        )
        .when("root", rekey())
        .then_records(["seal.rekey - seal done"])
        .when("eve", rekey())
        .then_is_not_authenticated();
    given([granted("ana", "tokens", "*")])
        .when("ana", rekey())
        .then_denies("ana may not see or change keys (seal): no rule allows it");
}

#[test]
fn seal_changes_are_ordered_by_generation() {
    let changed = |generation, set: &str| {
        let seal = SealMetadata { kind: "shamir".into(), shares: 5, threshold: 3, set: set.into(), generation };
        system_command(KeysSystemCommand::SealChanged(seal))
    };
    let outcome = given([])
        .when("holdfast", changed(4, "0011"))
        .then_records(["seal.rekey - shamir v4 done", "alert.raise - the seal, generation 4 done"]);
    assert_eq!(outcome.world.state.keys().seal().map(|seal| seal.generation), Some(4));
    let refused = outcome.when("holdfast", changed(3, "0011")).then_refuses("the seal is generation 4, but must be generation 3");
    let same = refused.when("holdfast", changed(5, "0011")).then_is_done();
    assert!(!last_alert_says(&same, "earlier copies open only with the old seal"));
    let other = same.when("holdfast", changed(6, "2233")).then_is_done();
    assert!(last_alert_says(&other, "earlier copies open only with the old seal"));
}

#[test]
fn sealing_and_unsealing_a_node_are_recorded() {
    given([])
        .when("holdfast", system_command(KeysSystemCommand::NodeUnsealed { node: 2, kind: "shamir".into() }))
        .then_records(["seal.unseal - node-2 done", "alert.raise - node-2 unsealed done"])
        .by("holdfast")
        .when("root", ask(KeysCommand::SealNode { node: 2 }))
        .then_records(["seal.seal - node-2 done", "alert.raise - node-2 sealed done"])
        .by("root");
    let world = given([granted("ana", "keys", "*")]);
    let alone = KeysSystemCommand::NodeSealedAlone { node: 3, accessor: world.accessor("ana"), at_ms: 1_790_000_000_000 };
    world
        .when("holdfast", system_command(alone))
        .then_records(["seal.seal - node-3 done", "alert.raise - node-3 sealed alone done"])
        .by("holdfast");
    given([granted("ana", "keys", "node-1")])
        .when("ana", ask(KeysCommand::SealNode { node: 2 }))
        .then_denies("ana may not see or change keys (node-2): no rule allows it");
}

#[test]
fn the_seal_holder_can_create_a_root_token_after_the_first_is_revoked() {
    let first = given([added("a", 1)]).when("root", revoke("root")).then_is_done();
    let mut world = first.when("root", read("a")).then_is_not_authenticated().world;
    world.use_token("root", [8; 32]);
    let accessor = world.accessor("root");
    let outcome = world
        .when("holdfast", system_command(KeysSystemCommand::MintRoot { token: [8; 32], ttl_ms: 3_600_000 }))
        .then_records([
            &format!("seal.root - {accessor} done"),
            "token.create - root done",
            "break-glass.root - break-glass:11 done",
            "break-glass.activate - break-glass:11 done",
            &format!("alert.raise - root token {accessor} done"),
        ])
        .by("holdfast")
        .when("root", read("a"))
        .then_reads(["a v1"]);
    outcome.and(later_ms(3_600_000)).when("root", read("a")).then_is_not_authenticated();
}
