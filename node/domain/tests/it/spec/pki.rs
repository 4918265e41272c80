//! Certificate authorities, whose keys never leave the cluster.

use super::*;
use crate::golden::assert_golden;
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::areas::pki::{
    Authority, CaKey, CaSource, Certificate, CertificateSpec, Issuance, Issuer, KeyFamily, NameRules, PkiAction, PkiCommand,
    PkiDeletion, PkiEvent, PkiItem, PkiItemId, PkiKeyKind, PkiRole, PkiRow, PkiSettings, PkiSettingsChange, PkiSystemCommand,
    PkiTarget, SignMode, Subject, SubjectPart, Usages,
};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::{PkiName, SerialNumber, Stamp};
use node_domain::limits::{CERTIFICATE_MS_MAX, PKI_RETENTION_MS};
use node_domain::operation::Operation;
use node_domain::sealed::{Payload, Sealed};
use node_domain::state::StateRow;
use node_domain::{Command, CommandReply, Event};
use proto_record::codec::{self, Kind};
use std::sync::Arc;
use world::HOME;

type ActionBuilder = Box<dyn FnOnce(&mut World) -> PkiAction>;

const EC: PkiKeyKind = PkiKeyKind { family: KeyFamily::Ec, bits: 256 };

fn name(text: &str) -> PkiName {
    PkiName::parse(text).unwrap()
}

fn serial(text: &str) -> SerialNumber {
    SerialNumber::parse(text).unwrap()
}

/// The sample requests for the PKI operations. None discloses a stored value: certificates are public, and a private key is returned
/// once, to the caller it was generated for.
pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let request = match operation {
        Operation::PkiCreate => root(),
        Operation::PkiImport => import(),
        Operation::PkiRead => request_for(read_action("roles/server", false)),
        Operation::PkiList => list(),
        Operation::PkiConfigure => request_for(PkiAction::Configure(PkiSettingsChange::default())),
        Operation::PkiDelete => request_for(PkiAction::Delete(PkiDeletion::Everything)),
        Operation::PkiRolePut => put_role(),
        Operation::PkiRoleDelete => request_for(delete_role()),
        Operation::PkiIssue => sign_request(SignMode::Issued),
        Operation::PkiSign => sign_request(SignMode::Requested),
        Operation::PkiSignAny => sign_request(SignMode::Verbatim),
        Operation::PkiRevoke => request_for(revoke("0a")),
        Operation::PkiTidy => request_for(PkiAction::Tidy { older_than_ms: 0 }),
        Operation::PkiCrl => request_for(PkiAction::NextCrl),
        _ => return None,
    };
    Some((Sample::Asked(request), Vec::new()))
}

/// Sends the action to the certificate authority `web_authority`.
fn ask(action: ActionBuilder) -> Request {
    Box::new(|world| {
        let ask = Box::new(action(world));
        let command = PkiCommand::Of { environment: environment(HOME), authority: name("web"), ask };
        Command::Area(Box::new(AreaCommand::Pki(command)))
    })
}

fn list() -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Pki(PkiCommand::List { environment: environment(HOME) }))))
}

pub(super) fn send_action(wanted: PkiAction) -> Request {
    ask(Box::new(|_| wanted))
}

fn add(how: CaSource, key: &'static str, issuer: Option<&'static str>) -> Request {
    ask(Box::new(move |world| {
        let sealed = world.seal("a key");
        let keys = if how == CaSource::Signed {
            Vec::new()
        } else {
            vec![CaKey { id: name(key), name: String::new(), kind: EC, sealed }]
        };
        let issuers = issuer.map(|id| Issuer {
            id: name(id),
            name: String::new(),
            certificate: vec![1; 4].into(),
            serial: serial("01"),
            subject: id.to_owned(),
            begins: world.now,
            ends: world.now.plus_ms(30 * DAY_MS),
            key: name(key),
            revoked: None,
        });
        PkiAction::Add { how, keys, issuers: issuers.into_iter().collect() }
    }))
}

/// A root that is valid for 30 days.
pub(super) fn root() -> Request {
    add(CaSource::Root { is_exported: false }, "key", Some("root"))
}

fn import() -> Request {
    add(CaSource::Bundle, "other-key", Some("other"))
}

/// The role `server`, for names below `example.org`.
pub(super) fn put_role() -> Request {
    put_role_of("")
}

/// Like `put_role`, but bound to this issuer.
fn put_role_of(issuer: &str) -> Request {
    let names = NameRules { domains: vec!["example.org".into()], subdomains: true, hosts_only: true, ..NameRules::default() };
    let subject = Subject::from([(SubjectPart::Organization, "Example".to_owned())]);
    let usages = Usages::parse(&["DigitalSignature".into()], &["ServerAuth".into()]).unwrap();
    send_action(PkiAction::PutRole(PkiRole {
        names,
        subject,
        usages,
        ttl_ms: DAY_MS,
        ttl_ms_max: 7 * DAY_MS,
        issuer: issuer.to_owned(),
        ..PkiRole::new(name("server"))
    }))
}

fn spec_for(common_name: &str) -> CertificateSpec {
    CertificateSpec { subject: [(SubjectPart::CommonName, common_name.to_owned())].into(), ..CertificateSpec::new(EC) }
}

fn issue_action(signing: SignMode, number: &str, spec: CertificateSpec) -> ActionBuilder {
    let serial = serial(number);
    Box::new(move |world| {
        let role = signing_role(signing).map(|role| {
            let known =
                world.state.areas().pki.authority(&environment(HOME), &name("web")).and_then(|web| web.roles.get(&role).cloned());
            (role, known.map_or(1, |role| role.version))
        });
        PkiAction::Issue(Issuance {
            signing,
            role,
            issuer: name("root"),
            spec,
            now: world.state.stamp(),
            serial,
            der: vec![2; 8].into(),
        })
    })
}

fn signing_role(signing: SignMode) -> Option<PkiName> {
    matches!(signing, SignMode::Issued | SignMode::Requested).then(|| name("server"))
}

pub(super) fn issue(number: &str, common_name: &str) -> Request {
    ask(issue_action(SignMode::Issued, number, spec_for(common_name)))
}

/// Like `issue`, but signed by this issuer.
fn issue_by(issuer: &'static str, number: &str) -> Request {
    let action = issue_action(SignMode::Issued, number, spec_for("a.example.org"));
    ask(Box::new(move |world| match action(world) {
        PkiAction::Issue(issuing) => PkiAction::Issue(Issuance { issuer: name(issuer), ..issuing }),
        other => other,
    }))
}

/// Creates a root, the role and the certificate `0a`, then builds the request.
fn after_pki_setup(request: Request) -> Request {
    Box::new(|world| {
        world.establish_all([root(), put_role(), issue("0a", "a.example.org")]);
        request(world)
    })
}

fn sign_request(signing: SignMode) -> Request {
    after_pki_setup(ask(issue_action(signing, "0b", CertificateSpec { ttl_ms: DAY_MS, ..spec_for("b.example.org") })))
}

fn request_for(wanted: PkiAction) -> Request {
    after_pki_setup(send_action(wanted))
}

fn read_action(path: &str, lists: bool) -> PkiAction {
    PkiAction::Look { path: path.to_owned(), lists }
}

pub(super) fn revoke(number: &str) -> PkiAction {
    PkiAction::Revoke { serial: serial(number) }
}

fn delete_role() -> PkiAction {
    PkiAction::Delete(PkiDeletion::Role(name("server")))
}

fn system_command(command: PkiSystemCommand) -> Request {
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Pki(command)))))
}

fn web_authority(world: &World) -> Arc<Authority> {
    world.state.areas().pki.authority(&environment(HOME), &name("web")).expect("the authority exists").clone()
}

fn stored_certificate(world: &World, number: &str) -> Arc<Certificate> {
    web_authority(world).certificates[&serial(number)].clone()
}

#[test]
fn issuing_a_certificate_needs_permission_on_the_role_and_obeys_its_constraints() {
    let world =
        given([done(root()), done(put_role()), granted("shop", "update", "pki/web/issue/server"), granted("eve", "read", "*")]);
    let outcome = world.when("eve", issue("0a", "a.example.org"));
    let outcome = outcome.then_denies("eve may not update pki/web/issue/server in production: no rule allows it");
    let outcome = outcome.when("shop", issue("0a", "a.example.org"));
    let world = outcome.then_records(["pki.issue production pki/web/issue/server done"]).then_is_done();
    let issued = stored_certificate(&world, "0a");
    assert_eq!(
        (issued.name.as_str(), issued.issuer.as_str(), issued.role.as_ref()),
        ("a.example.org", "root", Some(&name("server")))
    );
    assert!(issued.begins < world.now && issued.ends.0 - issued.begins.0 <= (DAY_MS + 31_000) * 1000);
    for (common_name, why) in [
        ("example.org", "common name example.org not allowed by this role"),
        ("a.example.com", "common name a.example.com not allowed by this role"),
        ("", "the common_name field is required"),
    ] {
        world.clone().when("shop", issue("0b", common_name)).then_refuses(why);
    }
    let more = CertificateSpec { names: vec!["b.example.org".into(), "evil.com".into()], ..spec_for("a.example.org") };
    let outcome = world.when("root", ask(issue_action(SignMode::Issued, "0b", more)));
    let outcome = outcome.then_refuses("subject alternate name evil.com not allowed by this role");
    let weak = CertificateSpec { key: PkiKeyKind { family: KeyFamily::Rsa, bits: 1024 }, ..spec_for("a.example.org") };
    outcome
        .when("root", ask(issue_action(SignMode::Requested, "0b", weak)))
        .then_refuses("role server needs a stronger key, not rsa with 1024 bits");
}

#[test]
fn permission_to_use_a_role_allows_signing_only_with_its_issuer() {
    let others = granted("ana", "update", "pki/web/issuer/other/issue/server");
    let world = given([done(root()), done(import()), done(put_role()), granted("eve", "update", "pki/web/issue/server"), others]);
    let outcome = world.when("eve", issue_by("other", "0a"));
    let outcome = outcome.then_denies("eve may not update pki/web/issuer/other/issue/server in production: no rule allows it");
    let outcome = outcome.when("ana", issue_by("other", "0a"));
    let outcome = outcome.then_records(["pki.issue production pki/web/issuer/other/issue/server done"]);
    let world = outcome.then_is_done().when("root", put_role_of("other")).then_is_done();
    let world = world.when("eve", issue_by("other", "0b")).then_is_done();
    let outcome = world.when("eve", issue_by("root", "0c"));
    outcome.then_denies("eve may not update pki/web/issuer/root/issue/server in production: no rule allows it");
}

#[test]
fn naming_a_role_does_not_extend_sign_verbatim_to_another_issuer() {
    let permissions = [granted("eve", "update", "pki/web/sign-verbatim*"), granted("eve", "update", "pki/web/root/*")];
    let world = permissions.into_iter().fold(given([done(root()), done(import()), done(put_role_of("other"))]), World::and);
    let by_role = |signing, issuer: &'static str| {
        let action = issue_action(signing, "0b", CertificateSpec { ttl_ms: DAY_MS, ..spec_for("a.example.org") });
        ask(Box::new(move |world| match action(world) {
            PkiAction::Issue(issuing) => {
                PkiAction::Issue(Issuance { role: Some((name("server"), 1)), issuer: name(issuer), ..issuing })
            }
            other => other,
        }))
    };
    for (signing, path) in [(SignMode::Verbatim, "sign-verbatim/server"), (SignMode::Authority, "sign-intermediate")] {
        let expected = format!("eve may not update pki/web/issuer/other/{path} in production: no rule allows it");
        world.clone().when("eve", by_role(signing, "other")).then_denies(&expected);
        world.clone().when("eve", by_role(signing, "root")).then_is_done();
    }
}

#[test]
fn creating_a_role_requires_sign_verbatim_on_its_issuer() {
    let world = given([done(root()), done(import()), granted("eve", "update", "pki/web/roles/*")]);
    let outcome = world.when("eve", put_role());
    let outcome = outcome.then_denies("eve may not update pki/web/sign-verbatim in production: no rule allows it");
    let world = outcome.and(granted("eve", "update", "pki/web/sign-verbatim")).when("eve", put_role()).then_is_done();
    let outcome = world.when("eve", put_role_of("other"));
    outcome.then_denies("eve may not update pki/web/issuer/other/sign-verbatim in production: no rule allows it");
}

#[test]
fn creating_a_second_certificate_for_a_key_requires_sign_verbatim_on_the_first() {
    for (how, path) in [
        (CaSource::Root { is_exported: false }, "pki/web/root/*"),
        // Another authority can sign a certificate for any key whose public half it knows.
        (CaSource::Signed, "pki/web/intermediate/*"),
        (CaSource::Bundle, "pki/web/config/ca"),
    ] {
        let second = || add(how, "key", Some("second"));
        let outcome = given([done(root()), granted("eve", "update", path)]).when("eve", second());
        let why = outcome.rejection().to_string();
        assert!(why.contains("/sign-verbatim in production: no rule allows it"), "{how:?}: {why}");
        outcome.when("root", second()).then_is_done();
    }
}

fn rename(issuer: &str, name: &str) -> PkiAction {
    PkiAction::ChangeIssuer { issuer: issuer.to_owned(), name: Some(name.to_owned()), revokes: false }
}

#[test]
fn a_denial_on_an_issuer_name_cannot_be_bypassed_through_its_id() {
    let permissions = [granted("eve", "update destroy", "pki/web/*"), denied("eve", "update destroy", "pki/web/issuer/prod*")];
    let world = given([done(root()), done(import()), done(send_action(rename("root", "prod")))]);
    let world = permissions.into_iter().fold(world, World::and);
    let revoke = PkiAction::ChangeIssuer { issuer: "default".into(), name: None, revokes: true };
    let default = PkiAction::Configure(PkiSettingsChange { issuer: Some("root".into()), ..PkiSettingsChange::default() });
    for (attempt, capability, path) in [
        (rename("root", "x"), "update", "prod"),
        (revoke, "update", "prod/revoke"),
        (PkiAction::Delete(PkiDeletion::Issuer("root".into())), "destroy", "prod"),
        // It also cannot be bypassed by making the issuer the default, giving another issuer a matching name, or deleting all issuers.
        (default, "update", "prod"),
        (rename("other", "prod-2"), "update", "prod-2"),
        (PkiAction::Delete(PkiDeletion::Issuers), "destroy", "prod"),
        // Deleting its key is denied too.
        (PkiAction::Delete(PkiDeletion::Key("key".into())), "destroy", "prod"),
    ] {
        let why = "policy of-eve denies pki/web/issuer/prod*";
        let expected = format!("eve may not {capability} pki/web/issuer/{path} in production: {why}");
        world.clone().when("eve", send_action(attempt)).then_denies(&expected);
    }
    // So is naming no issuer while this one is the default.
    for attempt in [ask(issue_action(SignMode::Verbatim, "0b", spec_for("a.example.org"))), put_role()] {
        let expected =
            "eve may not update pki/web/issuer/prod/sign-verbatim in production: policy of-eve denies pki/web/issuer/prod*";
        world.clone().when("eve", attempt).then_denies(expected);
    }
    world.when("eve", send_action(rename("other", "next"))).then_is_done();
}

#[test]
fn giving_an_issuer_a_name_that_roles_refer_to_requires_sign_verbatim() {
    let world =
        given([done(root()), done(import()), done(put_role_of("prod")), granted("eve", "update", "pki/web/issuer/other")]);
    let outcome = world.when("eve", send_action(rename("other", "prod")));
    let outcome = outcome.then_denies("eve may not update pki/web/issuer/prod/sign-verbatim in production: no rule allows it");
    outcome.when("eve", send_action(rename("other", "next"))).then_is_done();
}

#[test]
fn each_setting_of_an_authority_needs_its_own_permission() {
    let change = PkiSettingsChange { issuer: Some("root".into()), crl_off: Some(true), ..PkiSettingsChange::default() };
    let world = given([done(root()), granted("eve", "update", "pki/web/config/issuers")]);
    let outcome = world.when("eve", send_action(PkiAction::Configure(change)));
    outcome.then_denies("eve may not update pki/web/config/crl in production: no rule allows it");
}

#[test]
fn certificate_validity_is_limited_by_the_role_and_the_issuer() {
    let world = given([done(root()), done(put_role())]);
    let long = |days: u64| CertificateSpec { ttl_ms: days * DAY_MS, ..spec_for("a.example.org") };
    let world = world.when("root", ask(issue_action(SignMode::Issued, "0a", long(400)))).then_is_done();
    let ends = stored_certificate(&world, "0a").ends;
    assert!(ends <= world.now.plus_ms(7 * DAY_MS) && ends > world.now.plus_ms(6 * DAY_MS), "no longer than the role allows");
    let outcome = world.when("root", ask(issue_action(SignMode::Verbatim, "0b", long(31))));
    assert!(outcome.rejection().to_string().contains("beyond the expiration of the CA certificate"));
    let world = outcome.when("root", ask(issue_action(SignMode::Authority, "0b", long(31)))).then_is_done();
    assert!(
        stored_certificate(&world, "0b").ends > web_authority(&world).issuers[&name("root")].ends,
        "an intermediate CA may outlast its issuer"
    );
    let late = world.and(later_ms(DAY_MS)).when("root", issue("0c", "a.example.org"));
    late.then_refuses("issuing the certificate took too long: try again");
}

#[test]
fn a_retried_request_issues_no_second_certificate() {
    let world = given([done(root()), done(put_role())]);
    let outcome = world.when_with_id(1, 5, "root", issue("0a", "a.example.org"));
    assert!(matches!(outcome.answer, Ok(CommandReply::Versions(_))));
    let outcome = outcome.when_with_id(1, 5, "root", issue("0b", "a.example.org"));
    assert_eq!(outcome.answer, Ok(CommandReply::Done));
    let web = web_authority(&outcome.world);
    assert_eq!(web.certificates.keys().map(SerialNumber::as_str).collect::<Vec<_>>(), ["01", "0a"]);
    assert_eq!(web.find_by_request(&[1; 16]).unwrap().serial.as_str(), "0a");
}

#[test]
fn a_revoked_certificate_stays_on_the_crl_until_it_has_expired() {
    let mut world = given([done(root()), done(put_role()), done(issue("0a", "a.example.org"))]);
    let before = web_authority(&world).settings();
    world =
        world.when("root", send_action(revoke("0a"))).then_records(["pki.revoke production pki/web/revoke done"]).then_is_done();
    let after = web_authority(&world).settings();
    assert!(stored_certificate(&world, "0a").revoked.is_some() && after.crl_number == before.crl_number + 1);
    world = world.when("root", send_action(revoke("0a"))).then_is_done();
    assert_eq!(web_authority(&world).settings(), after, "a second revocation changes nothing");
    let outcome = world.when("root", send_action(revoke("0b"))).then_refuses("certificate with serial 0b does not exist");
    let outcome = outcome.when("root", send_action(revoke("01")));
    let world = outcome.then_refuses("adding an issuer to its own CRL is not allowed: revoke the issuer instead").world;

    let authority_key = || (environment(HOME), name("web"));
    let next_crl = || {
        let (environment, authority) = authority_key();
        system_command(PkiSystemCommand::NextCrl { environment, authority })
    };
    let outcome = world.when("nobody", next_crl()).then_refuses("the revocation list does not need to be renewed yet");
    let mut world = outcome.and(later_ms(2 * DAY_MS)).when("nobody", next_crl()).by("holdfast").then_is_done();
    assert_eq!(web_authority(&world).settings().crl_number, after.crl_number + 1);
    world = world.and(later_ms(PKI_RETENTION_MS));
    let (environment, authority) = authority_key();
    world = world.when("nobody", system_command(PkiSystemCommand::Tidy { environment, authority })).then_is_done();
    assert!(!web_authority(&world).certificates.contains_key(&serial("0a")));
    assert_eq!(web_authority(&world).settings().crl_number, after.crl_number + 2);
}

#[test]
fn a_key_is_renamed_unless_that_evades_a_denial() {
    let rename = |key: &str, name: &str| send_action(PkiAction::RenameKey { key: key.to_owned(), name: name.to_owned() });
    let permissions = [granted("eve", "update destroy", "pki/web/*"), denied("eve", "destroy", "pki/web/key/prod*")];
    let mut world = permissions.into_iter().fold(given([done(root())]), World::and);
    let sealed = web_authority(&world).key("key").unwrap().sealed.clone();
    world = world.when("eve", rename("key", "spare")).then_is_done();
    let denial = "eve may not destroy pki/web/key/prod in production: policy of-eve denies pki/web/key/prod*";
    world.clone().when("eve", rename("spare", "prod")).then_denies(denial);
    world = world.when("root", rename("spare", "prod")).then_is_done();
    world.clone().when("eve", rename("key", "spare")).then_denies(denial);
    assert_eq!(web_authority(&world).key("prod").unwrap().sealed, sealed);
    assert!(web_authority(&world).key("spare").is_none());
}

#[test]
fn an_authority_can_switch_its_default_issuer_and_a_revoked_issuer_cannot_sign() {
    let mut world = given([done(root()), done(put_role()), done(import())]);
    assert_eq!(web_authority(&world).settings().issuer, "root", "the first issuer is the default until that is changed");
    let outcome = world.when("root", add(CaSource::Signed, "unknown", Some("third")));
    world = outcome.then_refuses("none of this certificate authority's keys matches the certificate").world;
    let rename = PkiAction::ChangeIssuer { issuer: "other".into(), name: Some("next".into()), revokes: false };
    world = world.when("root", send_action(rename)).then_is_done();
    let change = PkiSettingsChange { issuer: Some("next".into()), ..PkiSettingsChange::default() };
    world = world.when("root", send_action(PkiAction::Configure(change))).then_is_done();
    assert_eq!(web_authority(&world).issuer("default").unwrap().id, name("other"));
    let end = PkiAction::ChangeIssuer { issuer: "root".into(), name: None, revokes: true };
    world = world.when("root", send_action(end)).then_is_done();
    let outcome = world
        .when("root", issue("0b", "a.example.org"))
        .then_refuses("the issuer is revoked, or its private key is not stored in Holdfast");
    world = outcome.when("root", send_action(PkiAction::Delete(PkiDeletion::Issuers))).then_is_done();
    assert!(
        web_authority(&world).keys.is_empty()
            && web_authority(&world).issuer("").is_none()
            && !web_authority(&world).roles.is_empty()
    );
    world = world.when("root", send_action(PkiAction::Delete(PkiDeletion::Everything))).then_is_done();
    assert!(world.state.areas().pki.authority(&environment(HOME), &name("web")).is_none());
}

#[test]
fn ca_keys_are_reencrypted_with_the_newest_key_of_their_environment() {
    let world = given([done(root()), done(keys::rotate(HOME, 2))]);
    let sealed_by_first = |world: &World| world.state.areas().sealed_by(&environment(HOME), 1);
    assert_eq!(sealed_by_first(&world), Some("the key of a certificate authority"));
    let key = web_authority(&world).keys[&name("key")].clone();
    let seal = &key.sealed.seal;
    let payload = key.sealed.payload.clone().unwrap();
    let reencrypted = Sealed::new(2, seal.value_id, seal.size_bytes, false, payload);
    let kept = PkiSystemCommand::Keep {
        environment: environment(HOME),
        authority: name("web"),
        keys: vec![(key.id.clone(), reencrypted)],
    };
    let outcome = world.when("nobody", system_command(kept.clone())).then_records(["key.rewrap production pki/web/keys done"]);
    let world = outcome.then_is_done();
    assert_eq!(sealed_by_first(&world), None);
    world
        .when("nobody", system_command(kept))
        .then_refuses("the certificate authority's keys changed while they were being re-encrypted");
}

#[test]
fn bytes_of_every_event_and_row_never_drift() {
    let payload = Payload { wrapped_key: vec![0xAA; 4].into(), ciphertext: vec![0xBB; 8].into() };
    let sealed = Sealed::new(3, [0xCC; 16], 64, false, payload);
    let key = PkiItem::Key(Arc::new(CaKey { id: name("key"), name: "first".into(), kind: EC, sealed }));
    let begins = Stamp(1_000_000);
    let ends = Stamp(9_000_000);
    let revoked = Some(Stamp(5));
    let issuer = PkiItem::Issuer(Arc::new(Issuer {
        id: name("root"),
        name: String::new(),
        certificate: vec![1; 4].into(),
        serial: serial("01"),
        subject: "Root".into(),
        begins,
        ends,
        key: name("key"),
        revoked: None,
    }));
    let certificate = Arc::new(Certificate {
        serial: serial("0a:0b"),
        issuer: name("root"),
        role: Some(name("server")),
        name: "a.example.org".into(),
        der: vec![2; 4].into(),
        begins,
        ends,
        revoked,
        request: [7; 16],
    });
    let role = PkiItem::Role(Arc::new(PkiRole { key: Some(EC), ttl_ms_max: CERTIFICATE_MS_MAX, ..PkiRole::new(name("server")) }));
    let terms = PkiItem::Terms(Arc::new(PkiSettings {
        issuer: "root".into(),
        crl_urls: vec!["http://a/crl".into()],
        ..PkiSettings::default()
    }));
    let target_for = |operation, path: &str| PkiTarget {
        environment: environment(HOME),
        authority: name("web"),
        operation,
        subject: self::path(&format!("pki/web/{path}")),
    };
    let gone = vec![
        PkiItemId::Key(name("key")),
        PkiItemId::Issuer(name("root")),
        PkiItemId::Role(name("server")),
        PkiItemId::Certificate(serial("0a:0b")),
    ];
    let events = [
        (
            "Changed",
            PkiEvent::Changed { on: target_for(Operation::PkiCreate, "root/generate/internal"), put: vec![key.clone()], gone },
        ),
        (
            "Issued",
            PkiEvent::Issued {
                on: target_for(Operation::PkiIssue, "issue/server"),
                certificate: certificate.clone(),
                is_kept: true,
            },
        ),
        ("Deleted", PkiEvent::Deleted { on: target_for(Operation::PkiDelete, "all") }),
        ("Looked", PkiEvent::Looked { on: target_for(Operation::PkiRead, "certs") }),
    ];
    let rows = [terms, key, issuer, role, PkiItem::Certificate(certificate)];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events =
        events.map(|(name, event)| (name.to_owned(), hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Pki(event))))));
    let rows = ["Terms", "Key", "Issuer", "Role", "Certificate"].into_iter().zip(rows).map(|(kind, item)| {
        let row = AreaRow::Pki(PkiRow(environment(HOME), name("web"), item));
        (format!("Row/{kind}"), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(row)))))
    });
    assert_golden("pki", &events.into_iter().chain(rows).collect::<Vec<_>>());
}

#[test]
fn a_role_allows_names_in_its_domain_but_not_lookalikes() {
    let allow = |names: &NameRules, common_name: &str| {
        let role = PkiRole { names: names.clone(), ..PkiRole::new(name("server")) };
        let refused = role.draft(&spec_for(common_name), Stamp(0), None).err().map(|why| why.to_string());
        let expected = format!("common name {common_name} not allowed by this role");
        assert!(refused.as_ref().is_none_or(|why| *why == expected), "{refused:?}");
        refused.is_none()
    };
    let below = NameRules { domains: vec!["Example.org".to_owned()], subdomains: true, wildcards: true, ..NameRules::default() };
    for (name, is_allowed) in [
        ("a.example.org", true),
        ("b.A.example.ORG", true),
        ("*.example.org", true),
        ("ana@mail.example.org", true),
        ("example.org", false),
        ("badexample.org", false),
        ("a.example.org.evil.com", false),
        ("*.*.example.org", false),
        ("a.*.example.org", false),
        ("*", false),
        ("a@b@a.example.org", false),
        ("localhost", false),
    ] {
        assert_eq!(allow(&below, name), is_allowed, "{name}");
    }
    let bare = NameRules { bare: true, subdomains: false, localhost: true, ..below.clone() };
    let names = ["example.org", "ana@example.org", "a.example.org", "*.example.org", "localhost", "a.localhost"];
    assert_eq!(names.map(|name| allow(&bare, name)), [true, true, false, false, true, false]);
    let hosts = NameRules { any: true, hosts_only: true, ..NameRules::default() };
    assert_eq!(["a.b", "a b", "-a.b", "a_b.c", "*.a.b"].map(|name| allow(&hosts, name)), [true, false, false, false, false]);
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["pki-authorities"],
        prepare: |_| {},
        create: |world, _| world.establish_all([root()]),
        delete: |world, _| world.establish_all([send_action(PkiAction::Delete(PkiDeletion::Everything))]),
    },
    CapacityFixture {
        caps: &["pki-issuers"],
        prepare: |world| world.establish_all([root()]),
        create: |world, number| {
            world.establish_all([add(CaSource::Root { is_exported: false }, item(number), Some(item(number)))])
        },
        delete: |world, number| {
            let parts = [PkiDeletion::Issuer(item(number).into()), PkiDeletion::Key(item(number).into())];
            world.establish_all(parts.map(|part| send_action(PkiAction::Delete(part))));
        },
    },
    CapacityFixture {
        caps: &["pki-roles"],
        prepare: |world| world.establish_all([root()]),
        create: |world, number| world.establish_all([send_action(PkiAction::PutRole(PkiRole::new(name(item(number)))))]),
        delete: |world, number| world.establish_all([send_action(PkiAction::Delete(PkiDeletion::Role(name(item(number)))))]),
    },
    CapacityFixture {
        caps: &["certificates"],
        prepare: |_| {},
        create: |world, _| world.establish_all([root(), put_role(), issue("02", "www.example.org")]),
        delete: |world, _| {
            // The root's own certificate is stored too.
            later_ms(31 * DAY_MS)(world);
            world.establish_all([
                send_action(PkiAction::Tidy { older_than_ms: 0 }),
                send_action(PkiAction::Delete(PkiDeletion::Issuers)),
            ]);
        },
    },
];
