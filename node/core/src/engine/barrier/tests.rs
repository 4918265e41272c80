//! What is moved to where it does not belong never opens: one test for each move.

use super::*;
use crate::testing::{Fixture, fixture};
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::decide::Purpose;
use node_domain::keys::{KeysCommand, KeysSystemCommand};

impl Fixture {
    fn open(&self, environment: &str, seal: &SealRef, payload: &Payload) -> Result<String, BarrierError> {
        let opened = self.barrier.open(&self.metadata(environment), Purpose::Integrity.clearance(seal), payload)?;
        Ok(String::from_utf8(opened.expose().to_vec()).unwrap())
    }

    pub fn rotate(&mut self, environment: &str) {
        let (version, wrapped_key) = self.barrier.next_environment_key(&self.metadata(environment));
        let environment = EnvironmentName::parse(environment).unwrap();
        self.decide(Command::Keys(Box::new(KeysCommand::RotateEnvironment { environment, version, wrapped_key })));
    }

    fn rotate_root(&mut self, version: u32) {
        let mut ring = self.barrier.keyring.read().duplicate();
        ring.add_root(version, self.barrier.new_root()).unwrap();
        self.barrier.replace_keyring(ring);
        let wrapped = self.barrier.rewrap_all(&self.state, version).unwrap();
        self.decide(Command::System(Box::new(SystemCommand::Keys(KeysSystemCommand::RotateRoot { version, wrapped }))));
    }
}

fn payload(sealed: &Sealed) -> &Payload {
    sealed.payload.as_ref().unwrap()
}

#[test]
fn a_value_opens_where_it_belongs() {
    let world = fixture();
    let sealed = world.seal("production", "hunter2");
    assert_eq!(world.open("production", &sealed.seal, payload(&sealed)).unwrap(), "hunter2");
}

#[test]
fn two_environments_have_different_keys() {
    let world = fixture();
    let key = |environment: &str| world.barrier.unwrap_key(&world.metadata(environment), 1).unwrap();
    let production = key("production");
    assert_eq!(production.expose(), key("production").expose(), "unwrapping is repeatable");
    assert_ne!(production.expose(), key("staging").expose());
}

#[test]
fn the_bytes_of_another_secret_or_version_do_not_open() {
    let world = fixture();
    let one = world.seal("production", "one");
    let other = world.seal("production", "other");
    assert!(matches!(world.open("production", &one.seal, payload(&other)), Err(BarrierError::Digest)));
    let mixed = Payload { wrapped_key: payload(&one).wrapped_key.clone(), ciphertext: payload(&other).ciphertext.clone() };
    assert!(world.open("production", &one.seal, &mixed).is_err());
}

#[test]
fn the_bytes_of_another_environment_do_not_open_even_where_the_state_was_changed_to_name_them() {
    let world = fixture();
    let sealed = world.seal("staging", "of staging");
    assert!(matches!(world.open("production", &sealed.seal, payload(&sealed)), Err(BarrierError::Value(_))));
}

#[test]
fn the_bytes_of_another_secret_do_not_open_as_if_they_had_been_rewrapped() {
    let mut world = fixture();
    let one = world.seal("production", "one");
    world.rotate("production");
    let other = world.seal("production", "other");
    assert_ne!(one.seal.key_version, other.seal.key_version);
    assert!(matches!(world.open("production", &one.seal, payload(&other)), Err(BarrierError::Value(_))));
}

#[test]
fn a_rewrapped_value_opens_before_and_after_the_state_says_so_and_so_do_its_older_bytes() {
    let mut world = fixture();
    let old = world.seal("production", "hunter2");
    world.rotate("production");
    let new = world.barrier.rewrap(&world.metadata("production"), &old.seal, payload(&old)).unwrap().unwrap();
    assert_eq!((new.seal.key_version, &payload(&new).ciphertext), (2, &payload(&old).ciphertext));
    for seal in [&old.seal, &new.seal] {
        for bytes in [payload(&old), payload(&new)] {
            assert_eq!(world.open("production", seal, bytes).unwrap(), "hunter2");
        }
    }
    assert_eq!(world.barrier.rewrap(&world.metadata("production"), &new.seal, payload(&new)).unwrap(), None);
    let recorded = world.barrier.rewrap(&world.metadata("production"), &old.seal, payload(&new)).unwrap();
    assert_eq!(recorded, Some(new), "after a restore the state may be behind the bytes");
}

#[test]
fn a_wrapped_key_moved_between_environments_or_versions_does_not_open() {
    let mut world = fixture();
    let sealed = world.seal("production", "hunter2");
    world.rotate("production");
    world.barrier.cache.write().unwrapped.clear();
    let own = world.metadata("production");
    let moved =
        EnvironmentMetadata { keys: vec![(1, world.metadata("staging").keys[0].1.clone())], ..EnvironmentMetadata::clone(&own) };
    let renumbered = EnvironmentMetadata { keys: vec![(1, own.keys[1].1.clone())], ..EnvironmentMetadata::clone(&own) };
    for about in [moved, renumbered] {
        assert!(matches!(
            world.barrier.open(&about, Purpose::Integrity.clearance(&sealed.seal), payload(&sealed)),
            Err(BarrierError::Key { .. })
        ));
    }
}

#[test]
fn after_a_new_root_key_everything_opens_with_it_alone_and_older_wrappings_do_not() {
    let mut world = fixture();
    let sealed = world.seal("production", "hunter2");
    let before = world.metadata("production");
    world.rotate_root(2);
    let mut ring = world.barrier.keyring.read().duplicate();
    ring.make_current(2).unwrap();
    assert!(ring.drop_root(1));
    world.barrier.replace_keyring(ring);
    world.barrier.cache.write().unwrapped.clear();
    assert_eq!(world.open("production", &sealed.seal, payload(&sealed)).unwrap(), "hunter2");
    world.barrier.cache.write().unwrapped.clear();
    let put_back = world.barrier.open(&before, Purpose::Integrity.clearance(&sealed.seal), payload(&sealed));
    assert!(matches!(put_back, Err(BarrierError::NoRoot { root: 1, .. })), "{put_back:?}");
    assert!(world.barrier.snapshot_key(1).is_none() && world.barrier.snapshot_key(2).is_some());
}

#[test]
fn requests_do_not_bring_the_keys_of_a_sealed_environment_back_into_memory() {
    let mut world = fixture();
    let sealed = world.seal("production", "hunter2");
    let environment = EnvironmentName::parse("production").unwrap();
    world.decide(Command::Keys(Box::new(KeysCommand::SealEnvironment { environment: environment.clone() })));
    let id = world.metadata("production").id;
    let held = |world: &Fixture| world.barrier.cache.read().unwrapped.keys().any(|(environment, _)| *environment == id);
    assert!(!held(&world));
    assert!(matches!(world.open("production", &sealed.seal, payload(&sealed)), Err(BarrierError::Sealed { .. })));
    world.rotate_root(2);
    assert!(!held(&world), "its keys passed through and did not stay");
    world.decide(Command::Keys(Box::new(KeysCommand::UnsealEnvironment { environment })));
    assert_eq!(world.open("production", &sealed.seal, payload(&sealed)).unwrap(), "hunter2");
}

#[test]
fn a_secret_of_the_system_opens_as_what_it_was_sealed_as_by_every_version_of_the_key() {
    let mut world = fixture();
    let blob = world.barrier.seal_system("totp/ana", b"seed").unwrap();
    let (version, wrapped_key) = world.barrier.next_system_key(&world.state);
    world.decide(Command::Keys(Box::new(KeysCommand::RotateSystem { version, wrapped_key })));
    world.rotate_root(2);
    assert_eq!(world.barrier.open_system("totp/ana", &blob).unwrap().expose(), b"seed");
    assert!(world.barrier.open_system("totp/eve", &blob).is_err());
    let newer = world.barrier.seal_system("totp/ana", b"seed").unwrap();
    assert_eq!(key_version(&newer).unwrap(), 2);
    assert_eq!(world.barrier.open_system("totp/ana", &newer).unwrap().expose(), b"seed");
}

#[test]
fn new_tokens_have_a_unique_prefix_a_checksum_and_the_shape_that_earlier_releases_mask() {
    let entropy = storage_crypto::SeededEntropy::new(1);
    for prefix in [TOKEN_PREFIX, SECRET_ID_PREFIX, WRAP_PREFIX] {
        let text = new_credential(prefix, &entropy);
        let digits = text.strip_prefix(prefix).unwrap();
        assert!(digits.len() == 64 && digits.starts_with("401dfa57") && digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let (body, checksum) = text.split_at(text.len() - 8);
        assert_eq!(u32::from_str_radix(checksum, 16), Ok(crc32fast::hash(body.as_bytes())));
        assert_eq!(node_domain::redaction::mask_tokens(format!("a/{}/b", *text)), "a/[a token]/b");
        assert_ne!(*text, *new_credential(prefix, &entropy));
    }
}
