//! SSH certificate authorities, the roles that limit what they sign, and one-time passwords.

use super::*;
use crate::golden::assert_golden;
use node_domain::areas::ssh::{
    Authority, Certificate, CertificateSettings, CertificateSpec, CertificateType, KeySize, OneTimePassword, OptionRules,
    OtpSettings, PasswordSpec, PathKind, SignedKey, SshCommand, SshEvent, SshRole, SshRoleKind, SshRow, SshSystemCommand,
    SshTarget,
};
use node_domain::areas::transit::{KeyKind, KeyVersion};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::LoginCommand;
use node_domain::ids::{Accessor, Stamp};
use node_domain::sealed::{Payload, Sealed};
use node_domain::state::StateRow;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use std::collections::BTreeMap;
use std::sync::Arc;
use world::HOME;

const HOUR_MS: u64 = 60 * 60 * 1000;
/// The hash of the one-time password that the samples use.
const PASSWORD: [u8; 32] = [7; 32];

pub(crate) fn ask(inner_command: impl FnOnce(&mut World) -> SshCommand + 'static) -> Request {
    Box::new(|world| {
        let command = inner_command(world);
        Command::Area(Box::new(AreaCommand::Ssh(command)))
    })
}

/// Runs the `before` requests as setup, then builds the request.
pub(crate) fn after<const N: usize>(before: [Request; N], request: Request) -> Request {
    Box::new(|world| {
        world.establish_all(before);
        request(world)
    })
}

pub(crate) fn put_authority(name: &'static str) -> Request {
    ask(move |world| {
        let key = KeyVersion { number: 1, created: Stamp(0), public: vec![0xDD; 4].into(), sealed: world.seal("a key") };
        let authority = Box::new(Authority { kind: KeyKind::Ed25519, key: Arc::new(key) });
        SshCommand::PutAuthority { environment: environment(HOME), name: path(name), authority }
    })
}

fn put_role(name: &'static str, role: SshRole) -> Request {
    ask(move |_| SshCommand::PutRole { environment: environment(HOME), name: path(name), role: Box::new(role) })
}

fn texts(list: &[&str]) -> Vec<String> {
    list.iter().map(|&text| text.to_owned()).collect()
}

fn options(list: &[(&str, &str)]) -> BTreeMap<String, String> {
    list.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn signing_role(settings: CertificateSettings) -> SshRole {
    let gives = SshRoleKind::Certificates(Box::new(settings));
    SshRole { default_user: "deploy".into(), users: texts(&["deploy", "admin"]), gives, version: 0 }
}

fn user_certificate_settings() -> CertificateSettings {
    let extensions =
        OptionRules { usual: options(&[("permit-pty", "")]), allowed: texts(&["permit-pty", "permit-port-forwarding"]) };
    CertificateSettings {
        for_users: true,
        ttl_ms: HOUR_MS,
        ttl_ms_max: 2 * HOUR_MS,
        extensions,
        ..CertificateSettings::default()
    }
}

/// Creates the role `web`, which signs user keys.
pub(crate) fn put_web() -> Request {
    put_role("web", signing_role(user_certificate_settings()))
}

/// Creates a role whose one-time passwords are valid for all hosts of a network except one.
pub(crate) fn put_otp_role() -> Request {
    let networks = vec!["10.0.0.0/8".parse().unwrap()];
    let gives = SshRoleKind::Passwords(OtpSettings {
        networks,
        excluded: vec!["10.1.1.1/32".parse().unwrap()],
        any_address: false,
        port: 22,
    });
    put_role("door", SshRole { default_user: "ubuntu".into(), users: texts(&["admin"]), gives, version: 0 })
}

fn default_spec() -> CertificateSpec {
    CertificateSpec {
        whose: CertificateType::User,
        principals: Vec::new(),
        ttl_ms: 0,
        key_id: String::new(),
        critical_options: BTreeMap::new(),
        extensions: BTreeMap::new(),
        key: SignedKey { algorithm: "ssh-ed25519".into(), bits: 256, digest: [0xAB; 32] },
    }
}

pub(crate) fn sign() -> Request {
    sign_as(1, default_spec())
}

fn sign_as(version: u64, spec: CertificateSpec) -> Request {
    ask(move |_| SshCommand::Sign {
        environment: environment(HOME),
        role: path("web"),
        version,
        spec: Box::new(spec),
        issued: false,
    })
}

pub(crate) fn create_password() -> Request {
    password_for("", "10.2.3.4", PASSWORD)
}

fn password_for(user: &'static str, address: &'static str, hash: [u8; 32]) -> Request {
    ask(move |_| {
        let spec = PasswordSpec { user: user.into(), address: address.parse().unwrap(), hash, ttl_ms: 0 };
        SshCommand::CreatePassword { environment: environment(HOME), role: path("door"), spec: Box::new(spec) }
    })
}

/// A host verifies a one-time password that a user has entered there.
pub(crate) fn log_in(hash: [u8; 32]) -> Request {
    Box::new(move |_| {
        let environment = environment(HOME);
        let folder = String::new();
        Command::Login(Box::new(LoginCommand::SshPassword { environment, folder, hash }))
    })
}

pub(crate) fn log_in_once() -> Request {
    log_in(PASSWORD)
}

pub(crate) fn revoke_passwords() -> Request {
    ask(|_| SshCommand::RevokePasswords { environment: environment(HOME), roles: String::new(), accessor: None })
}

fn with_signing_role() -> World {
    given([done(put_authority("ca")), done(put_web()), granted("ana", "update", "ssh/sign/web")])
}

#[test]
fn a_key_is_signed_with_the_role_settings_for_a_caller_with_permission() {
    let outcome = with_signing_role().when("bob", sign());
    let outcome = outcome.then_is_not_authenticated().and(granted("bob", "update", "ssh/sign/mail")).when("bob", sign());
    let outcome = outcome.then_denies("bob may not update ssh/sign/web in production: no rule allows it");
    let outcome =
        outcome.when("ana", sign()).then_records(["ssh.sign production ssh/sign/web done"]).that_expires_in(Some(HOUR_MS));
    let record = outcome.world.state.revision().0;
    let [Event::Area(AreaEvent::Ssh(SshEvent::Signed { certificate, .. }))] = outcome.decision.events.as_slice() else {
        panic!("{:?}", outcome.decision.events)
    };
    assert_eq!(certificate.principals, ["deploy"]);
    assert_eq!(certificate.key_id, format!("vault-ana-{}", "ab".repeat(32)));
    assert_eq!(certificate.extensions, options(&[("permit-pty", "")]));
    // Its serial number is that of its record.
    let outcome = outcome.then_writes(record);
    let outcome = outcome.when("ana", sign_as(2, default_spec()));
    outcome.then_refuses("SSH role web is at v1, not v2");
}

#[test]
fn nothing_is_signed_that_a_role_does_not_allow() {
    let named = |names: &[&str]| CertificateSpec { principals: texts(names), ..default_spec() };
    let cases = [
        (CertificateSpec { whose: CertificateType::Host, ..default_spec() }, "cert_type 'host' is not allowed by role"),
        (named(&["admin", "root"]), "root is not a valid value for valid_principals"),
        (CertificateSpec { ttl_ms: 3 * HOUR_MS, ..default_spec() }, "ttl is larger than maximum allowed 7200"),
        (CertificateSpec { key_id: "mine".into(), ..default_spec() }, "setting key_id is not allowed by role"),
        (
            CertificateSpec { extensions: options(&[("permit-pty", ""), ("permit-x11", "")]), ..default_spec() },
            "extensions [permit-x11] are not on allowed list",
        ),
    ];
    let mut world = with_signing_role();
    for (spec, why) in cases {
        world = world.when("ana", sign_as(1, spec)).then_refuses(why).world;
    }
    world.when("ana", sign_as(1, named(&["admin"]))).then_is_done();
}

#[test]
fn a_caller_cannot_omit_or_override_a_default_critical_option() {
    let backup = ("force-command", "/bin/backup");
    let anywhere = ("source-address", "0.0.0.0/0");
    let signed = |allowed: &[&str], requested: &[(&str, &str)]| {
        let critical_options = OptionRules { usual: options(&[backup]), allowed: texts(allowed) };
        let role = signing_role(CertificateSettings { critical_options, ..user_certificate_settings() });
        let spec = CertificateSpec { critical_options: options(requested), ..default_spec() };
        role.certificate("web", "ana", &spec).map(|signed| signed.critical_options).map_err(|why| why.to_string())
    };
    let lists: [&[&str]; 2] = [&[], &["source-address"]];
    for allowed in lists {
        assert_eq!(signed(allowed, &[]), Ok(options(&[backup])));
        assert_eq!(signed(allowed, &[anywhere]), Ok(options(&[backup, anywhere])));
        let why = "critical options not on allowed list: [force-command]";
        assert_eq!(signed(allowed, &[("force-command", "/bin/sh")]), Err(why.to_owned()));
    }
    assert_eq!(signed(&["*"], &[anywhere]), Ok(options(&[anywhere])), "the role leaves all of them to callers");
}

#[test]
fn host_certificates_are_restricted_by_domain_and_key_type() {
    let sizes = |kind: &str, bits| vec![KeySize { kind: kind.into(), bits }];
    let settings = CertificateSettings {
        for_hosts: true,
        domains: texts(&["example.com"]),
        subdomains: true,
        key_sizes: sizes("rsa", 4096),
        ..CertificateSettings::default()
    };
    let role = signing_role(settings.clone());
    let key = |algorithm: &str, bits| SignedKey { algorithm: algorithm.into(), bits, digest: [0; 32] };
    let host =
        |name: &str, key| CertificateSpec { whose: CertificateType::Host, principals: texts(&[name]), key, ..default_spec() };
    let refusal = |role: &SshRole, spec| role.certificate("hosts", "ana", &spec).err().map(|why| why.to_string());
    let rsa = || key("ssh-rsa", 4096);
    assert_eq!(refusal(&role, host("db.example.com", rsa())), None);
    for other in ["example.com", "badexample.com", "example.org"] {
        let why = format!("{other} is not a valid value for valid_principals");
        assert_eq!(refusal(&role, host(other, rsa())), Some(why));
    }
    let why = "public_key failed to meet the key requirements: key is of an invalid size: 2048";
    assert_eq!(refusal(&role, host("db.example.com", key("ssh-rsa", 2048))).as_deref(), Some(why));
    let why = "public_key failed to meet the key requirements: key of type ssh-ed25519 is not allowed";
    assert_eq!(refusal(&role, host("db.example.com", key("ssh-ed25519", 256))).as_deref(), Some(why));
    let bare = signing_role(CertificateSettings { bare_domains: true, key_sizes: sizes("ed25519", 0), ..settings });
    assert_eq!(refusal(&bare, host("example.com", key("ssh-ed25519", 256))), None);
}

#[test]
fn a_certificate_without_principals_must_be_allowed_by_the_role() {
    let without_users = |settings| SshRole { default_user: String::new(), users: Vec::new(), ..signing_role(settings) };
    let why = without_users(user_certificate_settings()).certificate("web", "ana", &default_spec()).unwrap_err().to_string();
    assert!(why.starts_with("refusing to issue unsafe, globally-valid certificate"), "{why}");
    let settings = CertificateSettings { no_principals: true, ..user_certificate_settings() };
    assert!(without_users(settings).certificate("web", "ana", &default_spec()).unwrap().principals.is_empty());
}

#[test]
fn a_ca_cannot_be_overwritten_and_signs_only_for_roles_in_its_folder() {
    let world = given([done(put_authority("team/ca")), done(put_web())]);
    let outcome = world.when("root", sign()).then_refuses("SSH authority ca in production does not exist");
    let outcome =
        outcome.when("root", put_authority("team/ca")).then_refuses("SSH authority team/ca in production exists already");
    let outcome = outcome.when("root", put_authority("other"));
    let outcome = outcome.then_refuses("an SSH certificate authority must be named ca, in the same folder as its roles");
    let delete = ask(|_| SshCommand::DeleteAuthority { environment: environment(HOME), name: path("team/ca") });
    let world = outcome.when("root", delete).then_is_done();
    world.when("root", put_authority("team/ca")).then_is_done();
}

#[test]
fn creating_a_role_requires_governance_of_its_certificate_authority() {
    let put_wildcard_role =
        || put_role("team/eve", SshRole { users: texts(&["*"]), ..signing_role(user_certificate_settings()) });
    let world = given([done(put_authority("team/ca")), granted("eve", "governance", "ssh/roles/team/*")]);
    let outcome = world.when("eve", put_wildcard_role());
    let outcome = outcome.then_denies(
        "eve may not see or change rules for values and settings of environments (ssh/config/team/ca): no rule allows it",
    );
    let world = outcome.and(granted("eve", "governance", "ssh/config/team/ca")).when("eve", put_wildcard_role()).then_is_done();
    let otp_role = SshRole { gives: SshRoleKind::Passwords(OtpSettings::default()), ..signing_role(user_certificate_settings()) };
    let world = world.when("eve", put_role("team/door", otp_role.clone())).then_is_done();
    let outcome = world.and(granted("eve", "governance", "ssh/roles/door")).when("eve", put_role("door", otp_role));
    outcome.then_denies(
        "eve may not see or change rules for values and settings of environments (ssh/config/ca): no rule allows it",
    );
}

#[test]
fn a_password_works_once_and_is_revoked_with_the_token_that_requested_it() {
    let unknown = "the password is unknown, was used before, or has expired";
    let world = given([done(put_otp_role()), granted("ana", "update", "ssh/creds/door")]);
    let outcome = world.when("ana", create_password());
    let mut world = outcome.then_records(["ssh-password.create production ssh/creds/door done"]).then_is_done();
    let outcome = world.when("nobody", log_in([1; 32])).then_denies(unknown);
    let outcome = outcome.when("nobody", log_in_once()).then_records(["ssh-password.use production ssh/creds/door done"]);
    world = outcome.then_is_done().when("nobody", log_in_once()).then_denies(unknown).world;
    world = world.when("ana", password_for("admin", "10.2.3.4", [2; 32])).then_is_done();
    let outcome = world.and(later_ms(HOUR_MS)).when("nobody", log_in([2; 32])).then_denies(unknown);
    let world = outcome.when("ana", password_for("", "10.2.3.4", [3; 32])).then_is_done();
    let world = world.when("root", revoke("ana")).then_is_done();
    let mut world = world.when("nobody", log_in([3; 32])).then_denies(unknown).world;
    let same_id = node_domain::command::TokenSpec::plain(world.credential("ana"), principal("ana"), vec![policy("of-ana")], 0);
    world.establish(node_domain::Command::CreateToken(Box::new(same_id)));
    world.when("nobody", log_in([3; 32])).then_denies(unknown);
}

#[test]
fn a_password_is_for_hosts_and_users_of_its_role() {
    let mut world = given([done(put_otp_role())]);
    let outside = "Error validating IP: IP does not belong to role";
    for (user, address, why) in [
        ("", "11.0.0.1", outside),
        ("", "10.1.1.1", outside),
        ("eve", "10.2.3.4", "Username is not present is allowed users list"),
    ] {
        world = world.when("root", password_for(user, address, [4; 32])).then_refuses(why).world;
    }
    world.when("root", password_for("admin", "10.2.3.4", [4; 32])).then_is_done();
}

#[test]
fn the_requester_of_a_password_can_revoke_it_without_further_permission() {
    let world = given([done(put_otp_role()), granted("ana", "update", "ssh/creds/door"), granted("bob", "read", "app")]);
    let world = world.when("ana", create_password()).then_is_done();
    let outcome = world.when("bob", revoke_passwords());
    let outcome = outcome.then_denies("bob may not delete ssh/creds/door in production: no rule allows it");
    let outcome = outcome.when("ana", revoke_passwords()).then_versions([1]);
    outcome.when("nobody", log_in_once()).then_denies("the password is unknown, was used before, or has expired");
}

#[test]
fn a_ca_key_is_rewrapped_after_the_environment_key_is_rotated() {
    let mut world = given([done(put_authority("ca")), done(keys::rotate(HOME, 2))]);
    let known = world.state.areas().ssh.authority(&environment(HOME), &path("ca")).unwrap().key.sealed.clone();
    let rewrapped = Sealed::new(2, known.seal.value_id, known.seal.size_bytes, false, known.payload.unwrap());
    let keep = || {
        let kept =
            SshSystemCommand::Keep { environment: environment(HOME), name: path("ca"), sealed: Box::new(rewrapped.clone()) };
        let request: Request = Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Ssh(kept)))));
        request
    };
    let outcome = world.when("nobody", keep()).then_records(["key.rewrap production ssh/config/ca done"]);
    world = outcome.then_is_done();
    let outcome = world.when("nobody", keep());
    outcome.then_refuses("the certificate authority's key changed while it was being re-encrypted");
}

fn password() -> OneTimePassword {
    OneTimePassword {
        accessor: Accessor::from_hash(&PASSWORD),
        hash: PASSWORD,
        environment: environment(HOME),
        role: path("door"),
        user: "ubuntu".into(),
        address: "10.2.3.4".parse().unwrap(),
        token: Accessor::from_hash(&[8; 32]),
        created_by: principal("ana"),
        created: Stamp(5),
        expires: Stamp(900),
        used: Some(Stamp(6)),
    }
}

#[test]
fn bytes_of_every_event_and_row_never_drift() {
    let payload = Payload { wrapped_key: vec![0xAA; 4].into(), ciphertext: vec![0xBB; 8].into() };
    let sealed = Sealed::new(3, [0xCC; 16], 64, false, payload);
    let key = KeyVersion { number: 1, created: Stamp(9), public: vec![0xDD; 4].into(), sealed: sealed.clone() };
    let authority = Arc::new(Authority { kind: KeyKind::Ed25519, key: Arc::new(key) });
    let target_for = |name, part| SshTarget::new(&environment(HOME), &path(name), part).unwrap();
    let role = Arc::new(SshRole { version: 3, ..signing_role(user_certificate_settings()) });
    let certificate = Certificate {
        critical_options: options(&[("force-command", "ls")]),
        ..role.certificate("web", "ana", &default_spec()).unwrap()
    };
    let password = Arc::new(password());
    let accessor = Accessor::from_hash(&PASSWORD);
    let about = "ssh/creds/".to_owned();
    let events = [
        ("AuthorityPut", SshEvent::AuthorityPut { place: target_for("ca", PathKind::Authority), authority: authority.clone() }),
        ("AuthorityDeleted", SshEvent::AuthorityDeleted { place: target_for("ca", PathKind::Authority) }),
        ("AuthorityKept", SshEvent::AuthorityKept { place: target_for("ca", PathKind::Authority), sealed: Box::new(sealed) }),
        ("RolePut", SshEvent::RolePut { place: target_for("web", PathKind::Role), role: role.clone() }),
        ("RoleDeleted", SshEvent::RoleDeleted { place: target_for("web", PathKind::Role) }),
        (
            "Signed",
            SshEvent::Signed {
                place: target_for("web", PathKind::Sign),
                certificate: Box::new(certificate),
                expires: Stamp(900),
            },
        ),
        (
            "PasswordCreated",
            SshEvent::PasswordCreated { place: target_for("door", PathKind::Password), password: password.clone() },
        ),
        ("PasswordUsed", SshEvent::PasswordUsed { place: target_for("door", PathKind::Password), accessor }),
        ("PasswordsRevoked", SshEvent::PasswordsRevoked { environment: environment(HOME), about, accessors: vec![accessor] }),
    ];
    let rows = [
        ("Row/Authority", SshRow::Authority(environment(HOME), path("ca"), authority)),
        ("Row/Role", SshRow::Role(environment(HOME), path("web"), role)),
        ("Row/Password", SshRow::Password(password)),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events =
        events.map(|(name, event)| (name.to_owned(), hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Ssh(event))))));
    let rows = rows
        .map(|(name, row)| (name.to_owned(), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Ssh(row)))))));
    assert_golden("ssh", &[events.to_vec(), rows.to_vec()].concat());
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["ssh-authorities"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put_authority(format!("team-{number}/ca").leak())]),
        delete: |world, number| {
            world.establish_all([ask(move |_| SshCommand::DeleteAuthority {
                environment: environment(HOME),
                name: path(&format!("team-{number}/ca")),
            })])
        },
    },
    CapacityFixture {
        caps: &["ssh-roles"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put_role(item(number), signing_role(user_certificate_settings()))]),
        delete: |world, number| {
            world.establish_all([ask(move |_| SshCommand::DeleteRole {
                environment: environment(HOME),
                name: path(item(number)),
            })])
        },
    },
    CapacityFixture {
        caps: &["ssh-passwords", "all-ssh-passwords"],
        prepare: |world| world.establish_all([put_otp_role()]),
        create: |world, _| {
            let hash = world.next_token_hash();
            world.establish_all([password_for("admin", "10.0.0.7", hash)]);
        },
        delete: |world, _| world.establish_all([revoke_passwords()]),
    },
];
