//! Keys that encrypt and sign for callers who never see them.

use super::*;
use crate::golden::assert_golden;
use node_domain::areas::transit::{
    CreationMode, ImportState, KeyKind, KeyOperation, KeySettings, KeySettingsChange, KeyVersion, Target, TransitCommand,
    TransitEvent, TransitRow, TransitSystemCommand,
};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::sealed::{Payload, Sealed};
use node_domain::state::StateRow;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use std::sync::Arc;
use world::HOME;

type CommandBuilder = Box<dyn FnOnce(&mut World) -> TransitCommand>;

pub(crate) fn ask(inner_command: impl FnOnce(&mut World) -> TransitCommand + 'static) -> Request {
    Box::new(|world| {
        let command = inner_command(world);
        Command::Area(Box::new(AreaCommand::Transit(command)))
    })
}

pub(crate) fn aes() -> KeySettings {
    KeySettings { min_decryption: 1, ..KeySettings::default() }
}

/// Like `aes`, but the key can be exported and backed up.
pub(crate) fn open() -> KeySettings {
    KeySettings { exportable: true, plaintext_backup: true, ..aes() }
}

fn version(world: &mut World, number: u32) -> KeyVersion {
    KeyVersion { number, created: Stamp(0), public: bytes::Bytes::new(), sealed: world.seal("a key") }
}

pub(crate) fn create_as(key: &'static str, mode: CreationMode, terms: KeySettings) -> Request {
    create_in(HOME, key, mode, terms)
}

pub(crate) fn create_in(environment_name: &'static str, key: &'static str, mode: CreationMode, terms: KeySettings) -> Request {
    ask(move |world| {
        let versions = vec![version(world, 1)];
        TransitCommand::Create { environment: environment(environment_name), key: path(key), creation: mode, terms, versions }
    })
}

pub(crate) fn create(key: &'static str, terms: KeySettings) -> Request {
    create_as(key, CreationMode::Asked, terms)
}

/// Creates the key `cards` with these settings, then sends the command.
pub(crate) fn with_transit_key(terms: KeySettings, build: CommandBuilder) -> Request {
    Box::new(|world| {
        let create = create("cards", terms)(world);
        world.establish(create);
        ask(build)(world)
    })
}

fn cards(build: CommandBuilder) -> Request {
    ask(build)
}

pub(crate) fn uses(operation: KeyOperation) -> CommandBuilder {
    Box::new(move |_| {
        let environment = environment(HOME);
        let key = path("cards");
        TransitCommand::Use { environment, key, operation, version: 0, texts: 1 }
    })
}

pub(crate) fn configure(change: KeySettingsChange) -> CommandBuilder {
    Box::new(|_| TransitCommand::Configure { environment: environment(HOME), key: path("cards"), change })
}

pub(crate) fn rotate(number: u32) -> CommandBuilder {
    Box::new(move |world| {
        let version = Box::new(version(world, number));
        TransitCommand::Rotate { environment: environment(HOME), key: path("cards"), version }
    })
}

pub(crate) fn trim(oldest: u32) -> CommandBuilder {
    Box::new(move |_| TransitCommand::Trim { environment: environment(HOME), key: path("cards"), oldest })
}

pub(crate) fn delete() -> CommandBuilder {
    Box::new(|_| TransitCommand::Delete { environment: environment(HOME), key: path("cards"), even_so: false })
}

fn system_command(command: TransitSystemCommand) -> Request {
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Transit(command)))))
}

fn version_numbers(world: &World) -> Vec<u32> {
    let key = world.state.areas().transit.key(&environment(HOME), &path("cards")).expect("the key is there");
    key.versions.keys().copied().collect()
}

#[test]
fn each_key_operation_needs_its_own_permission_and_export_is_off_by_default() {
    let world = given([
        done(create("cards", aes())),
        granted("shop", "update", "transit/encrypt/cards"),
        granted("bank", "read", "transit/decrypt/cards"),
        granted("eve", "read", "*"),
    ]);
    let outcome = world
        .when("shop", cards(uses(KeyOperation::Encrypt)))
        .then_records(["transit.encrypt production transit/encrypt/cards v1 done"]);
    let outcome = outcome.when("shop", cards(uses(KeyOperation::Decrypt)));
    let outcome = outcome.then_denies("shop may not read transit/decrypt/cards in production: no rule allows it");
    let outcome = outcome.when("bank", cards(uses(KeyOperation::Decrypt))).then_versions([1]);
    let outcome = outcome
        .when("eve", cards(uses(KeyOperation::ExportEncryptionKey)))
        .then_refuses("private key material is not exportable");
    let world = outcome
        .when("root", cards(configure(KeySettingsChange { exportable: true, ..KeySettingsChange::default() })))
        .then_is_done();
    let outcome = world.when("eve", cards(uses(KeyOperation::ExportEncryptionKey)));
    let outcome = outcome.then_records(["transit.export production transit/export/encryption-key/cards v1 done"]);
    outcome.when("eve", cards(uses(KeyOperation::Backup))).then_refuses("plaintext backup is disallowed on the policy");
}

#[test]
fn versions_are_added_retired_and_trimmed_in_order() {
    let world = given([done(create("cards", aes()))]);
    let mut world = world.when("root", cards(rotate(3))).then_refuses("key cards is at v1, not v2").world;
    for number in 2..=4 {
        world = world.when("root", cards(rotate(number))).then_is_done();
    }
    let change = |min_decryption, min_encryption| {
        configure(KeySettingsChange {
            min_decryption: Some(min_decryption),
            min_encryption: Some(min_encryption),
            ..KeySettingsChange::default()
        })
    };
    let outcome = world.when("root", cards(change(5, 0)));
    let outcome = outcome.then_refuses("cannot set min decryption version of 5, latest key version is 4");
    let outcome = outcome.when("root", cards(trim(1)));
    let outcome = outcome.then_refuses("minimum available version cannot be set when minimum encryption version is not set");
    let world = outcome.when("root", cards(change(2, 3))).then_is_done().when("root", cards(trim(2))).then_is_done();
    assert_eq!(version_numbers(&world), [2, 3, 4]);
    let key = world.state.areas().transit.key(&environment(HOME), &path("cards")).unwrap().clone();
    assert_eq!(
        (key.encryption_version(0, "encryption").unwrap().number, key.decryption_version(2, "ciphertext").unwrap().number),
        (4, 2)
    );
    assert!(key.encryption_version(2, "encryption").is_err() && key.encryption_version(5, "encryption").is_err());
    assert!(key.decryption_version(1, "ciphertext").is_err() && key.decryption_version(5, "ciphertext").is_err());
    let outcome = world.when("root", cards(delete())).then_refuses("deletion is not allowed for this key");
    let allowed = KeySettingsChange { deletion_allowed: Some(true), ..KeySettingsChange::default() };
    let world = outcome.when("root", cards(configure(allowed))).then_is_done().when("root", cards(delete())).then_is_done();
    world.when("root", cards(uses(KeyOperation::Decrypt))).then_refuses("key cards in production does not exist");
}

#[test]
fn a_backup_replaces_an_existing_key_only_on_request() {
    let world = given([done(create("cards", aes()))]);
    let outcome = world.when("root", create_as("cards", CreationMode::Restored, open()));
    let outcome = outcome.then_refuses("key cards in production exists already");
    let world = outcome.when("root", create_as("cards", CreationMode::Replaced, open())).then_is_done();
    assert!(world.state.areas().transit.key(&environment(HOME), &path("cards")).unwrap().settings.exportable);
    world
        .when("root", create("cards/rotate", aes()))
        .then_refuses("a key cannot be named rotate: that word is reserved for a key operation");
}

#[test]
fn create_alone_cannot_import_a_key_and_update_alone_cannot_trim_one() {
    let world = given([
        done(create("cards", KeySettings { min_encryption: 1, ..aes() })),
        granted("eve", "create update", "*"),
        granted("bob", "create update read", "*"),
    ]);
    let create_with = |key, mode| create_as(key, mode, open());
    let outcome = world.when("eve", create_with("new", CreationMode::Restored));
    let outcome = outcome.then_denies("eve may not read transit/backup/new in production: no rule allows it");
    let outcome = outcome.when("eve", cards(trim(1)));
    let outcome = outcome.then_denies("eve may not destroy transit/keys/cards/trim in production: no rule allows it");
    let outcome = outcome.when("bob", create_with("cards", CreationMode::Replaced));
    let outcome = outcome.then_denies("bob may not destroy transit/keys/cards in production: no rule allows it");
    let world = outcome.when("bob", create_with("new", CreationMode::Replaced)).then_is_done();
    let world = world.and(granted("bob", "destroy", "transit/keys/cards"));
    world.when("bob", create_with("cards", CreationMode::Replaced)).then_is_done();
}

#[test]
fn the_leader_rotates_due_keys_and_rewraps_them_with_the_newest_environment_key() {
    let hourly = KeySettings { rotate_every_ms: 60 * 60 * 1000, ..aes() };
    let mut world = given([done(create("cards", hourly)), done(keys::rotate(HOME, 2))]);
    let auto_rotate = |world: &mut World, number| {
        let version = Box::new(version(world, number));
        system_command(TransitSystemCommand::Rotate { environment: environment(HOME), key: path("cards"), version })
    };
    let early = auto_rotate(&mut world, 2);
    let mut world = world.when("nobody", early).then_refuses("the key is not due for rotation yet").world;
    let due = auto_rotate(&mut world, 2);
    let outcome = world.and(later_ms(DAY_MS)).when("nobody", due).by("holdfast");
    let mut world = outcome.then_records(["transit.rotate production transit/keys/cards/rotate v2 done"]).then_is_done();
    let sealed_by_first = |world: &World| world.state.areas().sealed_by(&environment(HOME), 1);
    assert_eq!(sealed_by_first(&world), Some("a transit key"));
    let key = world.state.areas().transit.key(&environment(HOME), &path("cards")).unwrap().clone();
    let rewrap = |version: &Arc<KeyVersion>| {
        let seal = &version.sealed.seal;
        let payload = version.sealed.payload.clone().unwrap();
        (version.number, Sealed::new(2, seal.value_id, seal.size_bytes, false, payload))
    };
    let versions: Vec<_> = key.versions.values().map(rewrap).collect();
    let kept = TransitSystemCommand::Keep { environment: environment(HOME), key: path("cards"), versions };
    world = world
        .when("nobody", system_command(kept.clone()))
        .then_records(["key.rewrap production transit/keys/cards done"])
        .then_is_done();
    assert_eq!(sealed_by_first(&world), None);
    world.when("nobody", system_command(kept)).then_refuses("the key's versions changed while they were being re-encrypted");
}

#[test]
fn an_imported_key_accepts_imported_versions_and_its_missing_private_half() {
    let key_version = |number, world: &mut World| Box::new(KeyVersion { public: vec![7; 4].into(), ..version(world, number) });
    let import = ask(move |world| TransitCommand::Import {
        environment: environment(HOME),
        key: path("cards"),
        terms: KeySettings { kind: KeyKind::Rsa2048, min_decryption: 1, ..KeySettings::default() },
        version: key_version(1, world),
        imported: ImportState { may_rotate: false, public_only: vec![1] },
    });
    let next = move |number, is_public| {
        ask(move |world| TransitCommand::ImportVersion {
            environment: environment(HOME),
            key: path("cards"),
            version: key_version(number, world),
            is_public,
        })
    };
    let world = given([]).when("root", import).then_is_done();
    let own = "the key was imported without allow_rotation: import its next version instead of rotating it";
    let outcome = world.when("root", ask(rotate(2))).then_refuses(own).when("root", next(1, false));
    let world = outcome.then_is_done().when("root", next(2, true)).then_is_done();
    assert_eq!(version_numbers(&world), [1, 2]);
    world.when("root", next(1, false)).then_refuses("key cards is at v2, not v0");
}

#[test]
fn bytes_of_every_event_and_row_never_drift() {
    let payload = Payload { wrapped_key: vec![0xAA; 4].into(), ciphertext: vec![0xBB; 8].into() };
    let sealed = Sealed::new(3, [0xCC; 16], 64, false, payload);
    let version = Arc::new(KeyVersion { number: 2, created: Stamp(9), public: vec![0xDD; 4].into(), sealed: sealed.clone() });
    let terms =
        KeySettings { kind: KeyKind::Ed25519, min_decryption: 1, min_encryption: 2, rotate_every_ms: 3_600_000, ..open() };
    let imported = ImportState { may_rotate: true, public_only: vec![2] };
    let target_for = |operation| Target::new(&environment(HOME), &path("cards"), operation).unwrap();
    let events = [
        (
            "Created",
            TransitEvent::Created { on: target_for(KeyOperation::Create), terms: terms.clone(), versions: vec![version.clone()] },
        ),
        ("Configured", TransitEvent::Configured { on: target_for(KeyOperation::Configure), terms: terms.clone() }),
        ("Rotated", TransitEvent::Rotated { on: target_for(KeyOperation::Rotate), version: version.clone() }),
        ("Trimmed", TransitEvent::Trimmed { on: target_for(KeyOperation::Trim), oldest: 2 }),
        ("Deleted", TransitEvent::Deleted { on: target_for(KeyOperation::Delete) }),
        ("Used", TransitEvent::Used { on: target_for(KeyOperation::Decrypt), version: 2, texts: 300 }),
        ("Kept", TransitEvent::Kept { on: target_for(KeyOperation::Keep), versions: vec![(2, sealed)] }),
        (
            "Imported",
            TransitEvent::Imported { on: target_for(KeyOperation::Import), version: version.clone(), brought: imported.clone() },
        ),
    ];
    let rows = [
        ("Row/Key", TransitRow::Key(environment(HOME), path("cards"), terms)),
        ("Row/Version", TransitRow::Version(environment(HOME), path("cards"), version)),
        ("Row/Brought", TransitRow::Brought(environment(HOME), path("cards"), Arc::new(imported))),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events =
        events.map(|(name, event)| (name.to_owned(), hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Transit(event))))));
    let rows = rows.map(|(name, row)| {
        (name.to_owned(), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Transit(row))))))
    });
    assert_golden("transit", &[events.to_vec(), rows.to_vec()].concat());
}

#[test]
fn an_operation_maps_to_the_path_of_its_key_operation() {
    use KeyOperation::{Backup, Configure, Create, Decrypt, Delete, Encrypt, Hmac, Read, Rewrap, Rotate, Sign, Trim, Verify};
    let cards = path("cards");
    for operation in [Create, Read, Configure, Rotate, Trim, Delete, Encrypt, Decrypt, Rewrap, Sign, Verify, Hmac, Backup] {
        assert_eq!(KeyOperation::path_for(operation.operation(), "cards"), operation.subject(&cards));
    }
    assert_eq!(KeyOperation::path_for(Operation::TransitExport, "no name"), "transit/keys/no name");
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["transit-keys"],
        prepare: |_| {},
        create: |world, number| world.establish_all([create(item(number), KeySettings { deletion_allowed: true, ..aes() })]),
        delete: |world, number| {
            let key = path(item(number));
            world.establish_all([ask(|_| TransitCommand::Delete { environment: environment(HOME), key, even_so: false })]);
        },
    },
    CapacityFixture {
        caps: &["transit-versions"],
        prepare: |world| world.establish_all([create("cards", aes())]),
        create: |world, number| world.establish_all([cards(rotate(number + 1))]),
        delete: |world, number| {
            let oldest = Some(number + 1);
            let change = KeySettingsChange { min_decryption: oldest, min_encryption: oldest, ..KeySettingsChange::default() };
            world.establish_all([cards(configure(change)), cards(trim(number + 1))]);
        },
    },
];
