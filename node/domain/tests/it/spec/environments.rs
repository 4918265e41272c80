//! Environments are created once, can be listed with any token, and never share secrets.

use super::*;
use node_domain::{Command, Event, limits};

#[test]
fn an_environment_is_created_with_its_first_key() {
    let outcome = given([]).when("root", create_environment("qa")).then_records(["environment.create qa - done"]);
    let created = outcome.world.state.environment(&environment("qa")).unwrap();
    assert_eq!(created.metadata.keys.iter().map(|(version, _)| *version).collect::<Vec<_>>(), [1]);
    assert!(created.secrets.is_empty());
    let Event::EnvironmentCreated { wrapped_key, key_digest, .. } = &outcome.decision.events[0] else {
        panic!("expected EnvironmentCreated")
    };
    assert_eq!(created.metadata.keys[0].1, wrapped_key, "the state has the key");
    assert_eq!(*key_digest, *blake3::hash(wrapped_key).as_bytes(), "the journal has its digest");
    outcome.when("root", put_in("qa", "a")).then_writes(1);
}

#[test]
fn an_environment_cannot_be_created_twice() {
    given([])
        .when("root", create_environment("staging"))
        .then_refuses("environment staging exists already")
        .then_records(["environment.create staging - refused"]);
}

#[test]
fn a_new_environment_cannot_take_a_name_reserved_in_the_vault_api() {
    let mut world = given([]);
    for name in ["auth", "cubbyhole", "database", "identity", "root", "sys"] {
        let expected = format!("the name {name} is reserved in the Vault API: choose another name");
        world = world.when("root", create_environment(name)).then_refuses(&expected).world;
    }
    // An earlier release created this environment.
    let created = Event::environment_created(environment("sys"), [9; 16], String::new(), "key".into());
    let world = world.recorded(vec![created]).when("root", put_in("sys", "a")).then_writes(1);
    world.when("root", create_environment("sys")).then_refuses("environment sys exists already");
}

#[test]
fn creating_an_environment_needs_the_capability_on_its_name() {
    given([granted("ana", "environments", "qa-*")])
        .when("ana", create_environment("qa-one"))
        .then_records(["environment.create qa-one - done"])
        .by("ana")
        .when("ana", create_environment("prod"))
        .then_denies("ana may not create or delete environments (prod): no rule allows it")
        .then_records(["environment.create prod - denied"]);
}

#[test]
fn a_description_is_bounded() {
    let described = |bytes: usize| -> Request {
        let description = "x".repeat(bytes);
        Box::new(|_| Command::CreateEnvironment { name: environment("qa"), id: [9; 16], description, wrapped_key: "key".into() })
    };
    given([])
        .when("root", described(limits::TEXT_BYTES_MAX + 1))
        .then_refuses("description is longer than 1024 bytes")
        .when("root", described(limits::TEXT_BYTES_MAX))
        .then_is_done();
}

#[test]
fn there_are_at_most_256_environments() {
    let mut world = given([]);
    for at in 2..limits::ENVIRONMENTS_MAX {
        world = world.and(done(create_environment(format!("e{at}").leak())));
    }
    world.when("root", create_environment("one-more")).then_refuses("the limit of 256 environments is reached");
}

#[test]
fn any_authenticated_caller_may_list_environments() {
    given([granted("ana", "read", "db/*")])
        .when("ana", list_environments())
        .then_records(["environment.list - - done"])
        .when("nobody", list_environments())
        .then_is_not_authenticated()
        .then_records(["environment.list - - denied"]);
}

#[test]
fn a_missing_environment_is_revealed_only_to_callers_with_permission() {
    given([granted("ana", "read", "*"), granted_in("production", "bob", "read", "*")])
        .when("ana", read_in("nowhere", "a"))
        .then_refuses("environment nowhere does not exist")
        .when("bob", read_in("nowhere", "a"))
        .then_denies("bob may not read a in nowhere: no rule allows it")
        .when("bob", read_in("staging", "a"))
        .then_denies("bob has no access to staging (a); the attempt was recorded as a violation");
}
