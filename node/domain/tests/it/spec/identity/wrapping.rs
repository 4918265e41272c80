//! A wrapped value can be unwrapped once, and never without leaving a trace.
//!
//! *Wrapping* (response wrapping) exchanges a value for a single-use token.

use super::*;
use node_domain::identity::{IdentityReply, WrapSource};
use node_domain::ids::EnvironmentName;
use node_domain::keys::KeysCommand;
use node_domain::{CommandReply, Rejection};

fn wrap(hash: TokenHash, ttl_ms: u64) -> Request {
    let payload = b"<<ciphertext>> of a token".to_vec().into();
    identity_request(IdentityCommand::Wrap(WrapSpec { hash, payload, about: "token of ana".into(), ttl_ms, of: None }))
}

fn unwrap(hash: TokenHash) -> Request {
    Box::new(move |_| Command::Login(Box::new(LoginCommand::Unwrap { hash })))
}

fn lookup(hash: TokenHash) -> Request {
    Box::new(move |_| Command::Login(Box::new(LoginCommand::LookupWrapped { hash })))
}

fn payload(outcome: &Asked) -> Vec<u8> {
    let Ok(CommandReply::Identity(answer)) = &outcome.answer else { panic!("{:?}", outcome.answer) };
    let IdentityReply::Unwrapped(wrapped) = &**answer;
    wrapped.payload.to_vec()
}

#[test]
fn a_second_unwrap_fails_and_raises_an_interception_alert() {
    let outcome = given([done(wrap([1; 32], 60_000))]).when("nobody", lookup([1; 32]));
    assert!(payload(&outcome).is_empty(), "a lookup does not return the payload");
    let outcome = outcome.then_records(["wrap.lookup - token of ana done"]).when("nobody", unwrap([1; 32]));
    assert_eq!(payload(&outcome), b"<<ciphertext>> of a token");
    let stamp = outcome.decision.stamp;
    let outcome = outcome.then_records(["wrap.unwrap - token of ana done"]).when("nobody", unwrap([1; 32]));
    assert_eq!(outcome.rejection(), Rejection::UnwrappedBefore { at_ms: stamp.as_ms() });
    let raised = "alert.raise - wrapped by root done".to_owned();
    let outcome = outcome.then_records(["wrap.unwrap - - denied", &raised]);
    assert_eq!(outcome.world.state.identity().counts()[3..5], [1, 0], "the token is remembered, but its payload is deleted");
}

#[test]
fn an_expired_wrapping_token_is_refused_and_removed_by_the_next_wrap() {
    let world = given([done(wrap([1; 32], 60_000)), later_ms(60_000)]);
    let outcome = world.when("nobody", unwrap([1; 32]));
    assert!(matches!(outcome.rejection(), Rejection::NotLoggedIn(_)));
    let outcome = outcome
        .when("root", wrap([2; 32], 60_000))
        .then_records(["wrap.end - token of ana done", "wrap.wrap - token of ana done"]);
    assert_eq!(outcome.world.state.identity().counts()[3], 1);
}

#[test]
fn the_size_and_ttl_of_wrapped_data_are_limited() {
    let wrap_bytes = |bytes: usize, ttl_ms| {
        let payload = vec![0; bytes].into();
        identity_request(IdentityCommand::Wrap(WrapSpec { hash: [1; 32], payload, about: String::new(), ttl_ms, of: None }))
    };
    given([])
        .when("root", wrap_bytes(limits::WRAPPED_BYTES_MAX + 1, 1))
        .then_refuses("the data to wrap has 65537 bytes after encryption; the limit is 65536")
        .when("root", wrap_bytes(1, 0))
        .then_refuses("the TTL of a wrapping token must be 1 to 604800000 ms")
        .when("nobody", wrap_bytes(1, 1))
        .then_is_not_authenticated()
        .when("root", wrap_bytes(limits::WRAPPED_BYTES_MAX, 1))
        .then_is_done();
}

/// Wraps the newest value of `db/password` in production.
fn wrap_value(hash: TokenHash) -> Request {
    Box::new(move |world| {
        let secret = world.secret("db/password");
        let of = Some((environment("production"), secret.id, secret.newest));
        let payload = b"<<ciphertext>> of a value".to_vec().into();
        let about = "secret production:db/password".into();
        identity_request(IdentityCommand::Wrap(WrapSpec { hash, payload, about, ttl_ms: 60_000, of }))(world)
    })
}

#[test]
fn a_value_cannot_be_unwrapped_while_its_environment_is_sealed() {
    let keys = |command: fn(EnvironmentName) -> KeysCommand| -> Request {
        Box::new(move |_| Command::Keys(Box::new(command(environment("production")))))
    };
    let sealed = "environment production is sealed: run holdfast env unseal production";
    let outcome = given([added("db/password", 1), done(wrap_value([1; 32]))])
        .and(done(keys(|environment| KeysCommand::SealEnvironment { environment })))
        .when("nobody", lookup([1; 32]))
        .then_refuses(sealed)
        .when("nobody", unwrap([1; 32]))
        .then_refuses(sealed)
        .and(done(keys(|environment| KeysCommand::UnsealEnvironment { environment })))
        .when("nobody", unwrap([1; 32]));
    assert_eq!(payload(&outcome), b"<<ciphertext>> of a value");
}

/// Covers data that comes from an environment but is not a secret: keys, database credentials and decrypted plaintext.
#[test]
fn other_data_cannot_be_unwrapped_while_its_environment_is_sealed() {
    let wrap = |hash| -> Request {
        let of = Some((environment("production"), WrapSource::NO_SECRET, 0));
        let payload = b"<<ciphertext>> of a key".to_vec().into();
        let about = "answer to transit/backup/cards".into();
        identity_request(IdentityCommand::Wrap(WrapSpec { hash, payload, about, ttl_ms: 60_000, of }))
    };
    let keys = |command| -> Request { Box::new(move |_| Command::Keys(Box::new(command))) };
    let environment = environment("production");
    let world = given([done(wrap([1; 32])), done(keys(KeysCommand::SealEnvironment { environment: environment.clone() }))]);
    let outcome = world.when("nobody", unwrap([1; 32]));
    let outcome = outcome.then_refuses("environment production is sealed: run holdfast env unseal production");
    let outcome = outcome.and(done(keys(KeysCommand::UnsealEnvironment { environment }))).when("nobody", unwrap([1; 32]));
    assert_eq!(payload(&outcome), b"<<ciphertext>> of a key", "the payload was kept");
}

#[test]
fn a_wrapped_value_does_not_outlive_its_version() {
    let expected = |state: &str| format!("secret production:db/password v1 is {state}: wrapped data from it cannot be unwrapped");
    given([added("db/password", 1), done(wrap_value([1; 32])), done(delete("db/password"))])
        .when("nobody", unwrap([1; 32]))
        .then_refuses(&expected("deleted"))
        .and(done(undelete("db/password")))
        .and(done(rename("db/password", "db/old")))
        .when("nobody", lookup([1; 32]))
        .and(done(destroy("db/old")))
        .when("nobody", unwrap([1; 32]))
        .then_refuses(&expected("destroyed"));
}

#[test]
fn an_expired_value_cannot_be_unwrapped() {
    given([done(put_about("db/password", valid_for_ms(30_000))), done(wrap_value([1; 32])), later_ms(30_000)])
        .when("nobody", unwrap([1; 32]))
        .then_refuses("secret production:db/password v1 is expired: wrapped data from it cannot be unwrapped");
}

#[test]
fn repeated_unwraps_of_tokens_from_one_creator_raise_a_single_alert_with_a_count() {
    let mut world = given([]);
    for number in 0..5 {
        world = world.and(done(wrap([number; 32], 60_000))).when("nobody", unwrap([number; 32])).then_is_done();
        world = world.when("nobody", unwrap([number; 32])).world;
    }
    assert_eq!(crate::spec::guard::alerts(&world), ["unwrap-twice critical wrapped by root ×5"]);
}

#[test]
fn one_principal_cannot_exhaust_the_wrapping_quota() {
    let large = |number: u16| -> Request {
        let mut hash = [9; 32];
        hash[..2].copy_from_slice(&number.to_be_bytes());
        let payload = vec![0; limits::WRAPPED_BYTES_MAX].into();
        identity_request(IdentityCommand::Wrap(WrapSpec { hash, payload, about: "much".into(), ttl_ms: 60_000, of: None }))
    };
    let max_count = u16::try_from(limits::OWN_WRAPPED_BYTES_MAX / limits::WRAPPED_BYTES_MAX).unwrap();
    let mut world = given([granted("ana", "read", "*")]);
    for number in 0..max_count {
        world = world.when_unchecked("ana", large(number));
    }
    world
        .when("ana", large(max_count))
        .then_refuses("ana has too much wrapped data waiting to be unwrapped: unwrap some first")
        .when("root", wrap([1; 32], 60_000))
        .then_is_done();
}
