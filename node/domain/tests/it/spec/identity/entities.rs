//! Entities and groups: what their policies add to the tokens of logins, and who may change them.
//!
//! An *entity* is one person or application across its logins. An *alias* links one login to it.

use super::mounts::{JWT, issuer, settings};
use super::*;
use crate::golden::assert_golden;
use crate::spec::world::HOME;
use crate::spec::{leases, ssh};
use node_domain::Event;
use node_domain::areas::entities::{
    Alias, AliasLogin, Change, EntitiesCommand, EntitiesEvent, EntitiesSystemCommand, Entity, EntityId, Entry, EntryBody, Group,
};
use node_domain::areas::leases::LeasesSystemCommand;
use node_domain::areas::{AreaCommand, AreaEvent, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::{NameGlob, jwt_principal};
use node_domain::operation::Operation;
use node_domain::policy::Rule;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

const ANA: EntityId = EntityId([1; 16]);
const OPS: EntityId = EntityId([2; 16]);
const ALL: EntityId = EntityId([3; 16]);
const LOGIN: EntityId = EntityId([4; 16]);

/// Writes a secret. In this file, `put` writes an entity, group or alias.
fn write_secret(secret_path: &'static str) -> Request {
    super::super::words::put(secret_path)
}

pub(in crate::spec) fn look(operation: Operation) -> Request {
    read_entry(operation, "entity/ana", Some(ANA))
}

fn read_entry(operation: Operation, subject: &'static str, entry: Option<EntityId>) -> Request {
    Box::new(move |_| {
        let subject = subject.to_owned();
        Command::Area(Box::new(AreaCommand::Entities(EntitiesCommand::Look { operation, subject, entry })))
    })
}

pub(in crate::spec) fn change(
    operation: Operation,
    subject: &str,
    changes: impl FnOnce(&World) -> Vec<Change> + 'static,
) -> Request {
    let subject = subject.to_owned();
    Box::new(move |world| {
        let changes = changes(world);
        Command::Area(Box::new(AreaCommand::Entities(EntitiesCommand::Change { operation, subject, changes })))
    })
}

pub(in crate::spec) fn meet(name: &'static str) -> Request {
    report_alias_login("userpass_1", "ana", name)
}

/// Reports that the principal `who` has logged in at a mount with the alias `name`.
pub(super) fn report_alias_login(mount: &'static str, who: &'static str, name: &'static str) -> Request {
    Box::new(move |_| {
        let ids = [EntityId([8; 16]), EntityId([9; 16])];
        let alias_login = AliasLogin { principal: principal(who), mount: mount.into(), name: name.into(), ids };
        Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Entities(EntitiesSystemCommand::Meet(alias_login)))))
    })
}

/// Creates the entry, or its next version if it exists.
fn put(world: &World, id: EntityId, about: EntryBody) -> Change {
    let known = world.state.areas().entities.entry(id);
    Change::Put(Arc::new(known.map_or_else(|| Entry::new(id, about.clone()), |known| known.next_version(about.clone()))))
}

pub(super) fn entity(policies: &[&str]) -> EntryBody {
    EntryBody::Entity(Entity {
        name: "ana".into(),
        policies: policies.iter().map(|name| policy(name)).collect(),
        ..Entity::default()
    })
}

fn group(name: &str, policies: &[&str], entities: &[EntityId], groups: &[EntityId]) -> EntryBody {
    EntryBody::Group(Group {
        name: name.into(),
        policies: policies.iter().map(|name| policy(name)).collect(),
        entities: entities.to_vec(),
        groups: groups.to_vec(),
        ..Group::default()
    })
}

fn login(name: &str, principals: &[&str]) -> EntryBody {
    login_at("userpass_1", ANA, name, principals)
}

pub(super) fn login_at(mount: &str, of: EntityId, name: &str, principals: &[&str]) -> EntryBody {
    EntryBody::Alias(Alias {
        of,
        is_of_group: false,
        mount: mount.into(),
        name: name.into(),
        metadata: [].into(),
        merged_from: Vec::new(),
        principals: principals.iter().map(|name| principal(name)).collect(),
    })
}

pub(in crate::spec) fn puts(id: u8, about: EntryBody) -> Request {
    let (operation, subject) = match &about {
        EntryBody::Group(group) => (Operation::GroupPut, format!("group/{}", group.name)),
        _ => (Operation::EntityPut, "entity/ana".to_owned()),
    };
    change(operation, &subject, move |world| vec![put(world, EntityId([id; 16]), about)])
}

pub(in crate::spec) fn puts_entity() -> Request {
    puts(1, entity(&[]))
}

pub(in crate::spec) fn puts_group() -> Request {
    puts(2, group("ops", &[], &[], &[]))
}

pub(in crate::spec) fn drops(operation: Operation, id: u8) -> Request {
    let subject = if operation == Operation::GroupDelete { "group/ops" } else { "entity/ana" };
    change(operation, subject, move |_| vec![Change::Drop(EntityId([id; 16]))])
}

/// Links both logins to the same entity.
pub(in crate::spec) fn are_one(logins: [&'static str; 2]) -> Fact {
    Box::new(move |world| {
        let aliases = logins.into_iter().zip(10..);
        let aliases = aliases.map(|(who, id)| puts(id, login_at(&format!("mount_{id}"), ANA, who, &[who])));
        world.establish_all(std::iter::once(puts(1, entity(&[]))).chain(aliases));
    })
}

/// Links the login of `who` to a disabled entity.
pub(in crate::spec) fn with_disabled_entity(who: &'static str) -> Fact {
    Box::new(move |world| {
        world.establish_all([puts(1, disabled()), puts(4, login(who, &[who]))]);
    })
}

pub(super) fn disabled() -> EntryBody {
    EntryBody::Entity(Entity { name: "ana".into(), disabled: true, ..Entity::default() })
}

/// The user ana exists and has logged in. Her entity has no policies yet.
fn with_ana() -> World {
    let [readers, user] = user_ana();
    let world = given([readers, user, added("a", 1), added("b", 1), done(put_policy("writers", vec![rule("update", "*")]))]);
    let world = world.and(done(puts(1, entity(&[])))).and(done(puts(4, login("ana", &["ana"]))));
    world.when("nobody", password_login("ana")).then_is_done()
}

#[test]
fn policies_of_an_entity_and_its_ancestor_groups_apply_immediately() {
    let world = with_ana();
    let outcome = world.when("ana", write_secret("a"));
    let world = outcome.then_denies("ana may not write a in production: no rule allows it").world;
    let inner = world.and(done(puts(2, group("ops", &[], &[ANA], &[]))));
    let world = inner.and(done(puts(3, group("all", &["writers"], &[], &[OPS]))));
    let world = world.when("ana", write_secret("a")).then_writes(2).world;
    let world = world.and(done(puts(3, group("all", &[], &[], &[OPS]))));
    world.when("ana", write_secret("a")).then_denies("ana may not write a in production: no rule allows it");
}

#[test]
fn a_disabled_entity_can_neither_log_in_nor_use_its_tokens() {
    let world = with_ana().and(done(puts(1, disabled())));
    let world = world.when("ana", read("a")).then_is_not_authenticated().world;
    let world = world.when("nobody", password_login("ana")).then_denies(NOT_LOGGED_IN).world;
    let world = world.and(done(puts(1, entity(&[]))));
    world.when("nobody", password_login("ana")).then_is_done();
}

#[test]
fn issued_credentials_become_invalid_when_their_entity_is_disabled() {
    let world = with_ana().and(done(put_policy("writers", vec![rule("update", "*"), rule("update", "ssh/*")])));
    let world = world.and(done(puts(1, entity(&["writers"])))).and(done(ssh::put_otp_role())).and(leases::with_role(None));
    let world = world.when("ana", ssh::create_password()).then_is_done();
    let world = world.when("ana", leases::ask(leases::create())).then_is_done();
    let lease = world.state.areas().leases.all().next().unwrap().name.clone();
    let expire = || -> Request {
        let over = LeasesSystemCommand::Expire { environment: environment(HOME), lease: lease.clone() };
        Box::new(move |_| leases::system_command(over))
    };
    let outcome = world.when("nobody", expire()).then_refuses(&format!("lease {lease} is active, but must be over"));
    let outcome = outcome.and(done(puts(1, disabled()))).when("nobody", ssh::log_in_once());
    let outcome = outcome.then_denies("the password is unknown, was used before, or has expired");
    outcome.when("nobody", expire()).then_is_done();
}

#[test]
fn a_caller_cannot_give_an_entity_a_policy_they_do_not_hold() {
    let world = with_ana().and(granted("ida", "identities", "*"));
    let refused = "ida may not grant policy writers in the system: only the holder of a policy may grant it";
    let world = world.when("ida", puts(1, entity(&["writers"]))).then_denies_because(refused).world;
    let world = world.when("root", puts(1, entity(&["writers"]))).then_is_done();
    // Nor can she set the password of a user with more permissions.
    let change = IdentityCommand::SetPassword(node_domain::identity::PasswordChange {
        name: identity_name("ana"),
        password: password_hash(2),
        proven: None,
    });
    let world = world
        .when("ida", identity_request(change))
        .then_denies_because("ida may not grant policy readers in the system: only the holder of a policy may grant it");
    let world = world.when("root", puts(1, entity(&["root"]))).then_refuses("policies cannot contain root").world;
    world.when("nobody", puts(1, entity(&[]))).then_is_not_authenticated();
}

/// Writes a certificate role, which admits clients that a CA has certified.
fn put_cert_role(policies: &[&str]) -> Request {
    let name = identity_name("web");
    let names = Vec::new();
    let common_names = vec!["web".to_owned()];
    identity_request(IdentityCommand::PutCertRole { name, names, common_names, grants: login_grants(policies) })
}

#[test]
fn configuring_external_logins_requires_the_policies_of_the_entities_they_can_reach() {
    let world = with_ana().and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let world = world.and(holds_token("ida", &["keepers", "readers"], 0)).and(done(puts(1, entity(&["writers"]))));
    let world = world.when("ida", put_cert_role(&["readers"])).then_is_done();
    for mount in ["cert_1", "jwt_1", "kubernetes_1", "oidc_1"] {
        let outcome = world.clone().and(done(puts(5, login_at(mount, ANA, "ana", &[])))).when("ida", put_cert_role(&["readers"]));
        outcome.then_denies_because("ida may not grant policy writers in the system: only the holder of a policy may grant it");
    }
}

#[test]
fn a_denial_on_one_entity_does_not_apply_to_everyone_a_login_role_admits() {
    const BOSS: EntityId = EntityId([6; 16]);
    let denial = Rule { deny: true, ..rule("read", "a") };
    let world = with_ana().and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let world = world.and(done(put_policy("no-a", vec![denial]))).and(holds_token("ida", &["keepers", "readers", "no-a"], 0));
    let world = world.and(done(puts(1, entity(&["no-a"])))).and(done(puts(5, login_at("jwt_1", ANA, "ana", &[]))));
    let expected = "ida may not grant fewer denials than no-a in the system: policy no-a denies ida part of what this would grant: grant \
         that policy, too";
    let world = world.when("ida", put_cert_role(&["readers"])).then_denies(expected).world;
    let world = world.when("ida", put_cert_role(&["readers", "no-a"])).then_is_done();
    let world = world.when("ida", put_cert_role(&["keepers"])).then_is_done();
    // She could log in as the boss, who reads everything.
    let boss = Entity { name: "boss".into(), policies: [policy("readers")].into(), ..Entity::default() };
    let world = world.and(done(puts(6, EntryBody::Entity(boss)))).and(done(puts(7, login_at("jwt_1", BOSS, "boss", &[]))));
    world.when("ida", put_cert_role(&["keepers"])).then_denies(expected);
}

#[test]
fn the_manager_of_one_entity_cannot_attach_the_login_of_another_to_it() {
    let boss = Entity { name: "boss".into(), ..Entity::default() };
    let mut world =
        with_ana().and(done(create_user("boss", login_grants(&["readers"])))).and(done(puts(6, EntryBody::Entity(boss))));
    world = world.and(granted("eve", "identities", "entity/ana")).and(granted("eve", "identities", "group/ops"));
    let member = group("ops", &[], &[EntityId([6; 16])], &[]);
    for (id, about) in [(4, login("boss", &["boss"])), (4, login("boss", &[])), (2, member)] {
        let outcome = world.when("eve", puts(id, about));
        assert!(outcome.rejection().is_denial(), "{}", outcome.rejection());
        world = outcome.world;
    }
    let world = world.and(granted("eve", "identities", "boss"));
    world.when("eve", puts(4, login("boss", &["boss"]))).then_is_done();
}

#[test]
fn a_deny_on_an_entity_name_also_applies_to_lookups_by_id_or_other_case() {
    let world = with_ana().and(granted("eve", "identities", "entity/*")).and(denied("eve", "identities", "entity/ana"));
    let expected = "eve may not see or change users, machines and other logins (entity/ana): policy of-eve denies entity/ana";
    for entity_name in ["entity/", "entity/ANA"] {
        world.clone().when("eve", read_entry(Operation::EntityRead, entity_name, Some(ANA))).then_denies(expected);
    }
    let outcome = world.when("eve", read_entry(Operation::EntityRead, "entity/nobody", None));
    outcome.then_records(["entity.read - entity/nobody done"]);
}

#[test]
fn a_user_cannot_remove_a_denial_that_comes_from_their_group() {
    let denial = Rule { deny: true, ..rule("read", "a") };
    let world = with_ana().and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let ops = |members: &[EntityId]| puts(2, group("ops", &["keepers", "no-a"], members, &[]));
    let world = world.and(done(put_policy("no-a", vec![denial]))).and(done(ops(&[ANA])));
    let refused = "ana may not remove policy no-a in the system: you cannot change a policy that you hold, unless you hold the policy \
         root";
    let aside = puts(4, login("aside", &[]));
    let world = world.when("ana", drops(Operation::GroupDelete, 2)).then_denies_because(refused).world;
    let world = world.when("ana", ops(&[])).then_denies(refused).when("ana", aside).then_denies(refused).world;
    // Another caller removes the denial. She may then leave a group that only allows.
    let world = world.and(done(puts(2, group("ops", &["keepers"], &[ANA], &[]))));
    world.when("ana", read("a")).then_reads(["a v1"]).when("ana", drops(Operation::GroupDelete, 2)).then_is_done();
}

#[test]
fn a_user_with_a_denial_may_remove_other_members_who_lose_no_denial() {
    const BOSS: EntityId = EntityId([6; 16]);
    let denial = Rule { deny: true, ..rule("read", "a") };
    let boss = Entity { name: "boss".into(), ..Entity::default() };
    let alias = login_at("userpass_1", BOSS, "boss", &["boss"]);
    let ops = |members: &[EntityId]| puts(2, group("ops", &["keepers", "no-a"], members, &[]));
    let all = |members: &[EntityId]| puts(3, group("all", &["no-a"], members, &[]));
    let world = with_ana().and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let world = world.and(done(put_policy("no-a", vec![denial]))).and(done(create_user("boss", login_grants(&["readers"]))));
    let world = world.and(done(puts(6, EntryBody::Entity(boss)))).and(done(puts(7, alias))).and(done(ops(&[ANA, BOSS])));
    let refused = "ana may not remove policy no-a in the system: you cannot change a policy that you hold, unless you hold the policy \
         root";
    let world = world.when("ana", ops(&[ANA])).then_denies(refused).world;
    // Another group gives the boss the same denial.
    let world = world.and(done(all(&[BOSS]))).when("ana", ops(&[ANA])).then_is_done();
    let world = world.when("ana", all(&[])).then_denies(refused).world;
    // The boss's user is deleted.
    let world = world.and(done(identity_request(IdentityCommand::DeleteUser { name: identity_name("boss") })));
    world.when("ana", all(&[])).then_is_done();
}

#[test]
fn concurrently_changed_entries_are_not_overwritten() {
    let world = with_ana();
    let stale = |_: &World| vec![Change::Put(Arc::new(Entry::new(ANA, entity(&[]))))];
    let world = world.when("root", change(Operation::EntityPut, "entity/ana", stale)).then_refuses("ana is at v1, not v0").world;
    let drops = change(Operation::EntityDelete, "entity/ana", |_| vec![Change::Drop(ANA)]);
    let world = world.when("root", drops).then_refuses("ana is changed, but must be unchanged since it was read").world;
    let twice = puts(5, entity(&[]));
    let world = world.when("root", twice).then_refuses("the name ana exists already").world;
    let inside = puts(2, group("ops", &[], &[], &[OPS]));
    world.when("root", inside).then_refuses("group \"ops\" would be a member of itself");
}

#[test]
fn a_login_is_linked_to_an_entity_by_its_alias_at_the_mount() {
    let world =
        given(user_ana()).when("nobody", meet("ana")).by("holdfast").then_records(["entity.met - ana done"]).then_is_done();
    let entities = &world.state.areas().entities;
    let (entry, _) = entities.entity_for(&principal("ana")).unwrap();
    assert_eq!((entry.id, entities.count()), (EntityId([8; 16]), 2));
    let world = world.when("nobody", meet("ana")).then_refuses("entity of ana exists already").world;
    // She now logs in at that mount under another name, which already has an entity.
    let world = world.and(done(puts(1, entity(&[])))).and(done(puts(4, login("ana.b", &[]))));
    let world = world.when("nobody", meet("ana.b")).then_is_done();
    assert_eq!(world.state.areas().entities.entity_for(&principal("ana")).unwrap().0.id, ANA);
}

#[test]
fn logging_in_at_another_mount_does_not_escape_the_denials_of_an_entity() {
    const BOSS: EntityId = EntityId([6; 16]);
    let denial = Rule { deny: true, ..rule("read", "a") };
    let boss = Entity { name: "boss".into(), ..Entity::default() };
    let ops = group("ops", &["no-a"], &[ANA], &[]);
    let world = with_ana().and(done(put_policy("no-a", vec![denial]))).and(done(puts(2, ops)));
    let world = world.and(done(puts(6, EntryBody::Entity(boss)))).and(done(puts(7, login_at("userpass_3", BOSS, "ana", &[]))));
    let expected = "ana may not read a in production: policy no-a denies a";
    let world = world.when("ana", read("a")).then_denies(expected).world;
    // Her name is unused at the second mount, so it becomes an alias of Ana. At the third mount it belongs to another entity.
    let world = world.when("nobody", report_alias_login("userpass_2", "ana", "ana")).then_is_done();
    assert_eq!(world.state.areas().entities.alias_at(false, "userpass_2", "ana").unwrap().1.of, ANA);
    let refused = "the entity of this name lacks a deny rule that the user has: someone who may remove that rule must write the alias \
         again";
    let world = world.when("nobody", report_alias_login("userpass_3", "ana", "ana")).then_refuses(refused).world;
    world.when("ana", read("a")).then_denies(expected);
}

#[test]
fn a_crafted_subject_does_not_map_to_the_entity_of_another_user() {
    let named = |subject: &str| jwt_principal(&identity_name("idp"), subject).unwrap();
    let ana = named("auth0|5f7c");
    let world = with_ana().and(done(puts(4, login("auth0|5f7c", &[ana.as_str()]))));
    let entities = &world.state.areas().entities;
    assert_eq!(entities.entity_for(&ana).unwrap().0.id, ANA);
    let chosen = ana.as_str().strip_prefix("jwt/idp/").unwrap();
    assert!(entities.entity_for(&named(chosen)).is_none(), "{chosen}");
}

#[test]
fn the_same_subject_of_two_issuers_is_two_people() {
    const API: &str = "system:serviceaccount:payments:api";
    let world = with_ana().and(settings(None)).and(done(issuer("prod", "1")));
    let world = world.and(done(issuer("jobs", "1"))).and(done(issuer("staging", "2")));
    let known = login_at(&JWT, ANA, API, &["jwt/prod/system:serviceaccount:payments:api"]);
    let world = world.and(done(puts(1, entity(&["writers"])))).and(done(puts(5, known)));
    let staging = "jwt/staging/system:serviceaccount:payments:api";
    let refused = format!("{API:?} is already the name of another user at that mount");
    let world = world.when("nobody", report_alias_login(JWT.as_str(), staging, API)).then_refuses(&refused).world;
    assert!(world.state.areas().entities.entity_for(&principal(staging)).is_none());
    // Another role for people of the same issuer.
    let jobs = "jwt/jobs/system:serviceaccount:payments:api";
    let world = world.when("nobody", report_alias_login(JWT.as_str(), jobs, API)).then_is_done();
    assert_eq!(world.state.areas().entities.entity_for(&principal(jobs)).unwrap().0.id, ANA);
}

#[test]
fn jwt_subjects_and_certificate_uris_that_differ_in_case_are_different_people() {
    let world = with_ana().and(settings(None)).and(done(puts(1, entity(&["writers"]))));
    let world = world.and(done(issuer("ci", "1"))).and(done(issuer("jobs", "1")));
    let world = world.and(done(puts(5, login_at(&JWT, ANA, "app:main", &["jwt/ci/app:main"]))));
    let refused = "\"app:main\" is already the name of another user at that mount";
    let world = world.when("nobody", report_alias_login(JWT.as_str(), "jwt/ci/app:Main", "app:Main")).then_refuses(refused).world;
    assert!(world.state.areas().entities.entity_for(&principal("jwt/ci/app:Main")).is_none());
    // The other subject cannot claim the alias before its owner's first login either.
    let early = world.clone().and(done(puts(5, login_at(&JWT, ANA, "app:main", &[]))));
    let early = early.when("nobody", report_alias_login(JWT.as_str(), "jwt/ci/app:Main", "app:Main")).then_refuses(refused);
    early.when("nobody", report_alias_login(JWT.as_str(), "jwt/ci/app:main", "app:main")).then_is_done();
    // This is the same person, with an alias name taken from another claim.
    let world = world.when("nobody", report_alias_login(JWT.as_str(), "jwt/jobs/app:main", "App:Main")).then_is_done();
    assert_eq!(world.state.areas().entities.entity_for(&principal("jwt/jobs/app:main")).unwrap().0.id, ANA);
    let names = vec![NameGlob::parse("spiffe://shop/*").unwrap()];
    let role = IdentityCommand::PutCertRole {
        name: identity_name("mesh"),
        names,
        common_names: Vec::new(),
        grants: login_grants(&["readers"]),
    };
    let known = login_at("cert_1", ANA, "spiffe://shop/web", &["cert/mesh/spiffe://shop/web"]);
    let world = world.and(done(identity_request(role))).and(done(puts(6, known)));
    let refused = "\"spiffe://shop/web\" is already the name of another user at that mount";
    let world = world
        .when("nobody", report_alias_login("cert_1", "cert/mesh/spiffe://shop/Web", "spiffe://shop/Web"))
        .then_refuses(refused)
        .world;
    world.when("nobody", report_alias_login("cert_1", "cert/mesh/spiffe://SHOP/web", "spiffe://SHOP/web")).then_is_done();
}

#[test]
fn the_same_name_in_certificates_of_two_authorities_is_two_people() {
    let role = |name: &str, authority: &str| {
        let names = vec![NameGlob::parse(authority).unwrap()];
        let grants = login_grants(&["readers"]);
        done(identity_request(IdentityCommand::PutCertRole {
            name: identity_name(name),
            names,
            common_names: Vec::new(),
            grants,
        }))
    };
    let world = with_ana().and(role("people", "signed-by:aa")).and(role("admins", "signed-by:aa"));
    let world = world.and(role("partners", "signed-by:bb")).and(done(puts(1, entity(&["writers"]))));
    let world = world.and(done(puts(5, login_at("cert_1", ANA, "ana", &["cert/people/ana"]))));
    let refused = "\"ana\" is already the name of another user at that mount";
    let world = world.when("nobody", report_alias_login("cert_1", "cert/partners/ana", "ana")).then_refuses(refused).world;
    // Another role for people of the same authority.
    let world = world.when("nobody", report_alias_login("cert_1", "cert/admins/ana", "ana")).then_is_done();
    assert_eq!(world.state.areas().entities.entity_for(&principal("cert/admins/ana")).unwrap().0.id, ANA);
}

#[test]
fn a_login_cannot_claim_an_alias_that_grants_policies() {
    let world = given(user_ana()).and(done(puts(1, entity(&["readers"])))).and(done(puts(4, login("ana", &[]))));
    let refused = "\"ana\" grants policies: someone who may grant them must write that alias again";
    let world = world.when("nobody", meet("ana")).then_refuses(refused).world;
    world.and(done(puts(4, login("ana", &["ana"])))).when("nobody", meet("ana")).then_refuses("entity of ana exists already");
}

#[test]
fn the_encoding_of_entity_events_is_stable() {
    let group = Group {
        name: "ops".into(),
        policies: vec![policy("writers")],
        entities: vec![ANA],
        groups: vec![ALL],
        ..Group::default()
    };
    let entries = [(ANA, entity(&["readers"])), (OPS, EntryBody::Group(group)), (LOGIN, login("ana", &["ana"]))];
    let changes = entries.into_iter().map(|(id, about)| Change::Put(Arc::new(Entry::new(id, about)))).chain([Change::Drop(ALL)]);
    let operation = Operation::EntityPut;
    let subject = "entity/ana".to_owned();
    let event = Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { operation, subject, changes: changes.collect() }));
    let bytes = codec::encode(Kind::Event, &event);
    assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event);
    let hex = crate::golden::hex(&bytes);
    assert_golden("entities_events", &[("Changed".to_owned(), hex)]);
}
