//! What keeps an offboarding open, and what ends it.

use super::*;
use crate::spec::world::HOME;
use crate::spec::{leases, pki, ssh};
use node_domain::areas::leases::{LeaseSelector, LeasesCommand};
use node_domain::areas::offboarding::{CredentialKind, ItemKind};
use node_domain::identity::{Grants, LoginCommand, MachineLogin};
use node_domain::policy::AccessContext;
use node_domain::state::{AuditSearch, credential_in};
use std::collections::BTreeSet;

const HOUR_MS: u64 = 60 * 60 * 1000;
const CERTIFICATES: &str = "certificate:production:web";
const SCRIPT: &str = "child-name:script";
const SSH_CERTIFICATES: &str = "ssh-certificate:production:ca";

/// The last feature level at which the state did not track what a person holds.
const BEFORE_DEPARTURES: u32 = 18;

fn team_at(level: u32) -> World {
    let grants = Grants { policies: vec![policy("admin")], ttl_ms: HOUR_MS, ttl_ms_max: HOUR_MS, ..Grants::default() };
    let machine = IdentityCommand::CreateMachine { name: name("ci"), role_id: [5; 16], grants, secret_ttl_ms: 0, secret_uses: 0 };
    let admin = put_policy("admin", vec![rule("read", "*")]);
    let mut world = given_at(level, [done(admin), done(identity(machine)), people(), leases::with_role(None)]);
    world.establish_all([pki::root(), pki::put_role(), ssh::put_authority("ca"), ssh::put_web()]);
    world
}

fn team() -> World {
    team_at(NEWEST_LEVEL)
}

/// The machine `ci` logs in with a new secret id from `issuer`.
fn machine_login(issuer: &'static str, uses: u32) -> Fact {
    Box::new(move |world| {
        let secret = world.next_token_hash();
        by(issuer, identity(IdentityCommand::IssueSecretId { machine: name("ci"), hash: secret, ttl_ms: 0, uses }))(world);
        let token = world.next_token_hash();
        world.establish(Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id: [5; 16], secret, token }))));
        world.use_token("ci", token);
    })
}

fn lease_of(who: &'static str) -> Fact {
    Box::new(move |world| {
        by(who, leases::ask(leases::create()))(world);
        world.establish_all([leases::confirm_created()]);
    })
}

fn child_token() -> Fact {
    Box::new(|world| world.token_for("ana", "script", vec![policy("admin")], 0))
}

fn issue_secret_id() -> Request {
    identity(IdentityCommand::IssueSecretId { machine: name("ci"), hash: [9; 32], ttl_ms: 0, uses: 0 })
}

fn sign_off(item: &str) -> Request {
    apply(item, Action::SignOff { reason: "checked".into() })
}

fn open(world: &World) -> Vec<String> {
    world.state.open_items(&world.state.leaver(&principal("ana"))).iter().map(|item| item.id.to_string()).collect()
}

fn is_complete(world: &World, caller: &str, search: Option<&AuditSearch>) -> bool {
    let state = &world.state;
    let token = state.token(&world.credential(caller)).unwrap();
    let access = AccessContext { token, address: None, now: state.stamp(), clock: state.stamp().as_clock_time(), vault: None };
    state.offboarding_verdict(&state.leaver(&principal("ana")), &access, search).is_complete()
}

#[test]
fn an_offboarding_is_complete_only_after_a_search_without_gaps() {
    let search = AuditSearch::default();
    assert!(!is_complete(&team(), "root", Some(&search)));
    let world = team().and(done(disable("ana")));
    assert!(is_complete(&world, "root", Some(&search)));
    assert!(!is_complete(&world, "root", None));
    assert!(!is_complete(&world, "ben", Some(&search)), "ben lacks `audit`");
    assert!(!is_complete(&world, "root", Some(&AuditSearch { gaps: vec!["records are lost".into()], ..search })));
}

#[test]
fn a_lease_stays_open_until_its_user_is_removed_whichever_of_her_tokens_took_it() {
    for holder in ["ana", "script", "ci"] {
        let world = team().and(child_token()).and(machine_login("ana", 1)).and(lease_of(holder));
        let lease = format!("lease:production:{}", leases::newest(&world).name);
        let world =
            world.and(done(disable("ana"))).and(done(revoke("ci"))).and(done(leases::expire())).and(done(leases::fail(0)));
        assert_eq!(open(&world), [lease], "{holder}");
        let world = world.when("root", end_access("ana")).then_fails_with("still has a usable credential");
        assert_eq!(world.state.access_ended(&principal("ana")), None);
        let world = world.and(done(leases::end())).and(done(end_access("ana")));
        assert_eq!(world.state.access_ended(&principal("ana")), Some(world.state.stamp()));
    }
}

#[test]
fn what_a_colleague_holds_does_not_keep_her_offboarding_open() {
    let world = team().and(machine_login("ana", 1)).and(done(revoke("ci"))).and(later_ms(1000)).and(machine_login("ben", 0));
    let world = world.and(lease_of("ci")).and(lease_of("ben")).and(by("ben", ssh::sign())).and(done(disable("ana")));
    let world = world.and(by("ci", pki::issue("0a", "a.example.org")));
    assert_eq!(open(&world), [""; 0]);
}

#[test]
fn a_lease_that_is_revoked_by_force_stays_open_until_it_is_signed_off() {
    let world = team().and(lease_of("ana")).and(done(disable("ana")));
    let lease = leases::newest(&world).name;
    let item = format!("forgotten-lease:production:{lease}");
    let forget = LeasesCommand::Forget { environment: environment(HOME), which: LeaseSelector::One(lease) };
    let world = world.and(done(leases::ask(forget)));
    assert_eq!(open(&world), [item.as_str()]);
    assert_eq!(open(&world.and(by("ben", sign_off(&item)))), [""; 0]);
}

#[test]
fn a_certificate_is_open_until_it_is_revoked_or_expires() {
    let world = team().and(child_token()).and(by("ana", pki::issue("0a", "a.example.org"))).and(by("script", ssh::sign()));
    let world = world.and(done(disable("ana")));
    assert_eq!(open(&world), [CERTIFICATES, SSH_CERTIFICATES]);
    let world = world.and(done(pki::send_action(pki::revoke("0a"))));
    assert_eq!(open(&world), [SSH_CERTIFICATES]);
    let world = world.when("root", end_access("ana")).then_fails_with("still has a usable credential");
    assert_eq!(open(&world.and(later_ms(HOUR_MS + 1)).and(done(end_access("ana")))), [""; 0]);
}

#[test]
fn a_certificate_belongs_to_the_creators_of_its_own_token_however_many_share_the_name() {
    let mut world = team().and(child_token());
    for _ in 0..150 {
        world.token_for("ben", "script", vec![policy("admin")], 0);
    }
    let world = world.and(by("script", pki::issue("0a", "a.example.org"))).and(child_token()).and(by("script", ssh::sign()));
    let state = &world.state;
    assert_eq!(state.items_of_kind(&state.leaver(&principal("ben")), ItemKind::Certificate).len(), 1);
    assert!(state.items_of_kind(&state.leaver(&principal("ben")), ItemKind::SshCertificate).is_empty());
    assert_eq!(open(&world.and(done(disable("ana")))), [SSH_CERTIFICATES]);
}

#[test]
fn what_her_child_token_set_up_stays_open_until_it_ends_or_is_signed_off() {
    for level in [BEFORE_DEPARTURES, node_domain::migration::LEVEL_MIN] {
        for request in [issue_secret_id(), create_user("cat", &["admin"]), put_shop()] {
            let world = team_at(level).and(child_token()).and(by("script", request));
            let world = world.migrated().and(done(disable("ana")));
            assert_eq!(open(&world), [SCRIPT]);
            let world = world.when("root", end_access("ana")).then_fails_with("still has a usable credential");
            assert_eq!(open(&world.and(by("ben", sign_off(SCRIPT)))), [""; 0]);
        }
    }
    let world = team().and(child_token()).and(by("script", create_user("cat", &["admin"]))).and(done(disable("ana")));
    assert_eq!(open(&world.and(done(disable("cat")))), [""; 0]);
}

#[test]
fn a_machine_login_from_a_secret_id_of_her_child_token_needs_a_sign_off() {
    let world = team().and(child_token()).and(machine_login("script", 1)).and(done(disable("ana"))).and(done(revoke("ci")));
    assert_eq!(open(&world), [SCRIPT]);
    assert_eq!(open(&world.and(by("ben", sign_off(SCRIPT)))), [""; 0]);
}

#[test]
fn a_child_token_that_set_nothing_up_ends_with_her_tokens() {
    let mut world = team().and(child_token()).and(by("script", read("app/db")));
    world.token_for("ben", "script", vec![policy("admin")], 0);
    let world = world.and(by("script", issue_secret_id()));
    let world = world.when("ben", sign_off(SCRIPT)).then_fails_with("nothing to sign off");
    assert_eq!(open(&world.and(done(disable("ana")))), [""; 0]);
}

#[test]
fn certificates_that_are_too_many_to_list_stay_open() {
    let serials: Vec<String> = (16..33).map(|number| format!("{number:02x}")).collect();
    let mut world = team();
    for serial in &serials {
        world = world.and(by("ana", pki::issue(serial, "a.example.org")));
    }
    world.establish_all(serials[1..].iter().map(|serial| pki::send_action(pki::revoke(serial))));
    assert_eq!(open(&world.and(done(disable("ana")))), [CERTIFICATES]);
}

#[test]
fn a_sign_off_needs_a_reason_governance_and_another_person() {
    let world = team().and(by("ana", ssh::sign())).and(granted("desk", "identities", "*"));
    let world = world.when("ana", sign_off(SSH_CERTIFICATES)).then_fails_with("another person must sign it off");
    let world = world.when("desk", sign_off(SSH_CERTIFICATES)).then_fails_with("desk");
    let world =
        world.when("ben", apply(SSH_CERTIFICATES, Action::SignOff { reason: " ".into() })).then_fails_with("needs a reason");
    let world = world.when("ben", sign_off("tokens:ana")).then_fails_with("cannot sign-off");
    let world = world.when("ben", sign_off(SSH_CERTIFICATES)).then_is_done();
    assert_eq!(open(&world), ["user:ana", "tokens:ana"]);
    assert!(open(&world.and(by("ana", ssh::sign()))).contains(&SSH_CERTIFICATES.to_owned()));
}

#[test]
fn a_machine_login_outlasts_its_spent_secret_id() {
    let until = |world: &World| world.state.machines_used_by(&[principal("ana")].into())[0].until;
    let world = team().and(machine_login("ana", 1)).and(done(disable("ana")));
    assert_eq!(open(&world), ["machine:ci"]);
    assert_eq!(until(&world), None);
    let world = world.and(by("ben", sign_off("machine:ci")));
    assert_eq!(open(&world), [""; 0]);
    assert_eq!(until(&world), Some(world.state.stamp()));
    world.when("ci", read("app/db")).then_is_done();
}

#[test]
fn an_upgrade_takes_over_secret_ids_leases_and_leavers() {
    let world = team_at(BEFORE_DEPARTURES).and(machine_login("ana", 0)).and(child_token()).and(lease_of("script"));
    let world = world.and(done(disable("ben"))).migrated().and(done(disable("ana")));
    assert!(open(&world).iter().any(|item| item.starts_with("lease:")));
    assert_eq!(world.state.machines_used_by(&[principal("ana")].into()).len(), 1);
    world.when("root", end_access("ben")).then_is_done();
}

#[test]
fn someone_who_loses_only_their_tokens_has_not_left() {
    let has_left = |level| {
        let world = team_at(level).and(done(apply("tokens:ana", Action::Revoke)));
        world.state.areas().exposures.pending().any(|(name, _)| name.as_str() == "ana")
    };
    assert!(!has_left(NEWEST_LEVEL));
    assert!(has_left(BEFORE_DEPARTURES), "older records keep their meaning");
}

#[test]
fn the_end_of_access_is_forgotten_when_she_returns() {
    let world = team().and(done(disable("ana"))).and(done(end_access("ana")));
    let world = world.and(done(identity(IdentityCommand::EnableUser { name: name("ana") })));
    assert_eq!(world.state.access_ended(&principal("ana")), None);
}

#[test]
fn every_row_that_is_a_credential_has_a_kind_that_the_verdict_covers() {
    let world = team().and(machine_login("ana", 0)).and(lease_of("ana")).and(by("ana", ssh::sign()));
    let world = world.and(by("ana", pki::issue("0a", "a.example.org")));
    let stored: BTreeSet<CredentialKind> = world.state.rows().filter_map(|row| credential_in(&row)).collect();
    assert!(stored.is_subset(&CredentialKind::all().collect()));
    for kind in [ItemKind::SecretId, ItemKind::Machine, ItemKind::Lease, ItemKind::Certificate, ItemKind::SshCertificate] {
        assert!(stored.contains(&CredentialKind::Item(kind)), "{kind:?}");
    }
}
