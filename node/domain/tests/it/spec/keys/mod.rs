//! Key rotation, retirement of unused keys, and sealed environments.

mod bootstrap;
mod environments;
pub(crate) mod examples;
mod root;
mod rotation;

use super::world::HOME;
use super::*;
use crate::invariants::WRAPPED_KEY_MARK;
use bytes::Bytes;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::keys::{KeysCommand, KeysSystemCommand, Rewrap};
use node_domain::sealed::{Payload, Sealed};

/// A fake wrapped key that can be identified by its name.
fn wrapped(name: &str) -> Bytes {
    [WRAPPED_KEY_MARK, name.as_bytes()].concat().into()
}

pub(super) fn ask(command: KeysCommand) -> Request {
    Box::new(|_| Command::Keys(Box::new(command)))
}

pub(super) fn system_command(command: KeysSystemCommand) -> Request {
    Box::new(|_| Command::System(Box::new(SystemCommand::Keys(command))))
}

/// Rotates the key of an environment to `version`, as the API layer would request it.
pub(super) fn rotate(name: &'static str, version: u32) -> Request {
    let wrapped_key = wrapped(&format!("{name} v{version}"));
    ask(KeysCommand::RotateEnvironment { environment: environment(name), version, wrapped_key })
}

pub(super) fn seal(name: &str) -> Request {
    ask(KeysCommand::SealEnvironment { environment: environment(name) })
}

pub(super) fn unseal(name: &str) -> Request {
    ask(KeysCommand::UnsealEnvironment { environment: environment(name) })
}

/// The same value, encrypted with version `key` of its environment's key.
fn with_key_version(sealed: &Sealed, key: u32) -> Sealed {
    let old = sealed.payload.as_ref().unwrap();
    let payload = Payload { wrapped_key: wrapped(&format!("a data key under v{key}")), ciphertext: old.ciphertext.clone() };
    Sealed::new(key, sealed.seal.value_id, sealed.seal.size_bytes, sealed.seal.structured, payload)
}

/// The leader's background task rewraps these secret versions in `production` with key version `key`.
pub(super) fn rewrap(key: u32, items: &[(&'static str, u64)]) -> Request {
    let items = items.to_vec();
    Box::new(move |world| {
        let rewrapped = items.iter().map(|(secret_path, version)| {
            let sealed = world.fetch(HOME, secret_path, Some(*version));
            let secret = world.secret_in(HOME, secret_path).map_or(node_domain::ids::SecretId(999), |secret| secret.id);
            let sealed = with_key_version(&sealed, key);
            world.register_rewrapped(&sealed);
            Rewrap { path: path(secret_path), secret, version: *version, sealed }
        });
        let rewrap = KeysSystemCommand::Rewrap { environment: environment(HOME), items: rewrapped.collect() };
        Command::System(Box::new(SystemCommand::Keys(rewrap)))
    })
}

/// Writes a value that the API layer has encrypted with this key version.
fn put_with_key_version(secret_path: &'static str, key: u32) -> Request {
    put_sealed(secret_path, move |world| with_key_version(&world.seal("x"), key))
}

fn retire(version: u32) -> Request {
    system_command(KeysSystemCommand::RetireEnvironmentKey { environment: environment(HOME), version })
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["environment-key-versions"],
        prepare: |_| {},
        create: |world, number| world.establish_all([rotate(HOME, number + 1)]),
        delete: |world, number| {
            later_ms(DAY_MS)(world);
            world.establish_all([retire(number)]);
        },
    },
    CapacityFixture {
        caps: &["environments"],
        prepare: |_| {},
        create: |world, number| world.establish_all([create_environment(item(number))]),
        delete: |world, number| {
            world.establish_all([ask(KeysCommand::DeleteEnvironment { environment: environment(item(number)) })])
        },
    },
];
