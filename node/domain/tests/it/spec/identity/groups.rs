//! The native commands for entities and groups, and external groups, whose members an identity provider reports.

use super::*;
use crate::spec::matrix::samples::Sample;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{
    Action, AliasRef, EntitiesCommand, EntityId, EntitySettings, GroupSettings, NamedCommand, Provider,
};
use node_domain::identity::{Attributes, Issuer, IssuerKeys, JwtLogin, ProviderAssertion, ProviderLogin, ProviderReport};
use node_domain::policy::Rule;

const ANA: &str = "jwt/idp/ana";
const NOT_A_HOLDER: &str = "ida may not grant policy writers in the system: only the holder of a policy may grant it";

fn ids(world: &mut World) -> [EntityId; 2] {
    [(); 2].map(|()| EntityId(u128::from(world.next_id()).to_be_bytes()))
}

pub(super) fn named(name: &'static str, action: Action) -> Request {
    Box::new(move |world| {
        let command = NamedCommand { name: name.into(), action, ids: ids(world) };
        Command::Area(Box::new(AreaCommand::Entities(EntitiesCommand::Named(Box::new(command)))))
    })
}

pub(super) fn put_entity(name: &'static str, policies: &[&str]) -> Request {
    named(name, Action::PutEntity(EntitySettings { policies: login_grants(policies).policies, ..EntitySettings::default() }))
}

pub(super) fn link(name: &'static str, login: &str) -> Request {
    named(name, Action::Link(principal(login)))
}

pub(super) fn internal(name: &'static str, policies: &[&str], members: &[&str], subgroups: &[&str]) -> Request {
    let [members, subgroups] = [members, subgroups].map(|names| names.iter().map(|name| (*name).to_owned()).collect());
    named(
        name,
        Action::PutGroup(GroupSettings { policies: login_grants(policies).policies, members, subgroups, ..Default::default() }),
    )
}

/// An external group for the group `alias` at the issuer `idp`.
fn put_external_group(name: &'static str, policies: &[&str], alias: &str) -> Request {
    let alias = Some((Provider::Issuer(identity_name("idp")), alias.to_owned()));
    named(name, Action::PutGroup(GroupSettings { policies: login_grants(policies).policies, alias, ..Default::default() }))
}

pub(super) fn issuer(name: &str, groups_claim: Option<&str>) -> Request {
    let issuer = Box::new(Issuer {
        name: identity_name(name),
        url: format!("https://{name}"),
        audience: "holdfast".into(),
        keys: IssuerKeys::Inline("{}".into()),
        bound_claims: [].into(),
        grants: login_grants(&["readers"]),
        version: 0,
        updated: Stamp(0),
    });
    identity_request(match groups_claim {
        Some(claim) => IdentityCommand::PutIssuerWithGroups { issuer, groups_claim: claim.into() },
        None => IdentityCommand::PutIssuer(issuer),
    })
}

/// Logs ana in at an issuer, which reports these groups.
fn login_with_groups(secret_path: &'static str, groups: Option<&'static [&'static str]>) -> Request {
    Box::new(move |world| {
        let token = world.next_token_hash();
        let version = world.state.identity().issuer(&identity_name(secret_path)).unwrap().version;
        let expires = world.now.plus_ms(30_000).as_clock_time();
        let login =
            JwtLogin { issuer: identity_name(secret_path), version, subject: "ana".into(), id: String::new(), expires, token };
        world.use_token("ana", token);
        let groups = groups.map(|names| names.iter().map(|name| (*name).to_owned()).collect());
        let attributes = Attributes { groups, ..Attributes::default() };
        let statement = ProviderAssertion { attributes, ids: ids(world).map(|id| id.0), ..ProviderAssertion::default() };
        let login = ProviderLogin { login: LoginCommand::Jwt(login), report: ProviderReport::Stated(Box::new(statement)) };
        Command::Login(Box::new(LoginCommand::Provider(Box::new(login))))
    })
}

/// A sample for the matrix of operations.
pub(in crate::spec) fn syncs_groups() -> Sample {
    let world = with_provider().and(done(put_external_group("ops", &[], "ops")));
    Sample::SideEffectOf(Box::new(world), login_with_groups("idp", Some(&["ops"])))
}

fn after_login(world: World, groups: &'static [&'static str]) -> World {
    world.when("nobody", login_with_groups("idp", Some(groups))).then_is_done()
}

/// The policies that Ana's token has from her entity and groups.
fn identity_policies(world: &World) -> Vec<String> {
    let token = world.state.token_by_accessor(&world.accessor("ana")).unwrap();
    world.state.policies_by_entity(token).iter().map(ToString::to_string).collect()
}

/// The issuer `idp` has a groups claim, and Ida manages identities and holds `readers`.
fn with_provider() -> World {
    given([
        added("a", 1),
        done(put_policy("readers", vec![rule("read", "*")])),
        done(put_policy("writers", vec![rule("update", "*")])),
        done(put_policy("no-a", vec![Rule { deny: true, ..rule("read", "a") }])),
        done(put_policy("keepers", vec![rule("identities", "*")])),
        holds_token("ida", &["keepers", "readers"], 0),
        done(issuer("idp", Some("groups"))),
    ])
}

#[test]
fn each_login_updates_the_external_groups_of_its_user() {
    let world = with_provider().and(done(put_external_group("ops", &["writers"], "Platform"))).and(done(put_external_group(
        "dev",
        &[],
        "dev",
    )));
    let world = world.and(done(internal("all", &["keepers"], &[], &["dev"])));
    let outcome = world.when("nobody", login_with_groups("idp", Some(&["platform", "unmapped"])));
    assert!(outcome.lines().contains(&"group.sync - jwt/idp/ana done".to_owned()), "{:?}", outcome.lines());
    let world = outcome.by(ANA).when("ana", put("a")).then_writes(2).world;
    let world = after_login(world, &["dev"]);
    assert_eq!(identity_policies(&world), ["keepers"]);
    assert!(identity_policies(&after_login(world, &[])).is_empty());
}

#[test]
fn a_user_in_no_mapped_group_gets_no_entity() {
    let world = after_login(with_provider().and(done(put_external_group("ops", &["writers"], "ops"))), &["dev"]);
    assert!(world.state.areas().entities.alias_for(&principal(ANA)).is_none());
}

#[test]
fn a_group_of_the_same_name_at_another_issuer_neither_grants_nor_removes_anything() {
    let world =
        with_provider().and(done(issuer("other", Some("groups")))).and(done(put_external_group("ops", &["writers"], "ops")));
    let world = after_login(world, &["ops"]).when("nobody", login_with_groups("other", Some(&["ops"]))).then_is_done();
    assert!(identity_policies(&world).is_empty());
    assert_eq!(world.state.areas().entities.find(true, "ops").unwrap().group().unwrap().entities.len(), 1);
}

#[test]
fn a_login_without_a_groups_claim_leaves_all_external_groups_but_those_that_deny() {
    let world = with_provider().and(done(put_external_group("ops", &["writers"], "ops"))).and(done(put_external_group(
        "temps",
        &["no-a"],
        "temps",
    )));
    let world = after_login(world, &["ops", "temps"]).and(done(issuer("idp", None)));
    assert_eq!(world.state.identity().groups_claim(&identity_name("idp")), None);
    assert_eq!(identity_policies(&world.when("nobody", login_with_groups("idp", None)).then_is_done()), ["no-a"]);
}

#[test]
fn an_external_group_keeps_its_members_until_its_alias_changes() {
    let world = after_login(with_provider().and(done(put_external_group("ops", &["writers"], "ops"))), &["ops"]);
    let world = world.and(done(put_external_group("ops", &["keepers"], "OPS")));
    assert_eq!(identity_policies(&world), ["keepers"]);
    assert!(identity_policies(&world.clone().and(done(put_external_group("ops", &["keepers"], "admins")))).is_empty());
    let no_alias = GroupSettings { policies: vec![policy("keepers")], is_external: true, ..Default::default() };
    assert!(identity_policies(&world.and(done(named("ops", Action::PutGroup(no_alias))))).is_empty());
}

#[test]
fn a_caller_cannot_grant_a_policy_they_do_not_hold_through_a_group_alias_or_issuer() {
    let world = with_provider().when("ida", put_external_group("mine", &["readers"], "mine")).then_is_done();
    let world = world.when("ida", issuer("idp", Some("roles"))).then_is_done();
    let world = world.and(done(put_external_group("ops", &["writers"], "ops"))).and(done(put_entity("boss", &["writers"])));
    let world = world.and(done(put_entity("ida", &[]))).and(done(link("ida", "jwt/idp/ida")));
    let world =
        world.and(done(put_external_group("inner", &[], "inner"))).and(done(internal("outer", &["writers"], &[], &["inner"])));
    for request in [
        put_external_group("mine", &["writers"], "mine"),
        put_external_group("ops", &["writers"], "everybody"),
        put_external_group("inner", &[], "everybody"),
        internal("outer", &["writers"], &[], &["inner", "mine"]),
        internal("outer", &["writers"], &["ida"], &["inner"]),
        put_entity("ida", &["writers"]),
        link("boss", "jwt/idp/ida"),
        named("boss", Action::Merge(vec!["ida".into()])),
        issuer("idp", Some("nickname")),
    ] {
        world.clone().when("ida", request).then_denies_because(NOT_A_HOLDER);
    }
}

#[test]
fn a_member_cannot_escape_the_deny_rule_of_an_external_group_by_changing_its_alias() {
    let world = after_login(with_provider().and(done(put_external_group("temps", &["keepers", "no-a"], "temps"))), &["temps"]);
    let refused = "jwt/idp/ana may not remove policy no-a in the system: you cannot change a policy that you hold, unless you hold the \
         policy root";
    let world = world.when("ana", put_external_group("temps", &["keepers", "no-a"], "nobody")).then_denies(refused).world;
    world.when("ana", named("temps", Action::DeleteGroup)).then_denies_because(refused);
}

#[test]
fn a_linked_login_has_the_policies_of_its_entity_until_it_is_unlinked() {
    let world =
        with_provider().and(done(create_user("ana", login_grants(&["readers"])))).and(done(put_entity("Ana", &["writers"])));
    let world = world.when("nobody", password_login("ana")).then_is_done();
    let world = world.when("root", link("ana", "bob")).then_refuses("login bob does not exist").world;
    let world = world.when("root", link("ana", "ana")).then_records(["entity.put - entity/Ana done"]).then_is_done();
    assert_eq!(identity_policies(&world), ["writers"]);
    let world = world.when("ana", named("ANA", Action::ReadEntity)).then_is_done();
    let world = world.and(done(named("ana", Action::Unlink(AliasRef::Principal(principal("ana"))))));
    assert!(identity_policies(&world).is_empty());
    assert!(world.when("ana", named("ana", Action::ReadEntity)).rejection().is_denial());
}

#[test]
fn a_merged_entity_has_the_logins_and_external_groups_of_its_sources() {
    let world =
        with_provider().and(done(put_external_group("ops", &["writers"], "ops"))).and(done(put_entity("ana", &["keepers"])));
    let world = after_login(world, &["ops"]);
    let source = world.state.areas().entities.entity_for(&principal(ANA)).unwrap().1.name.clone();
    let world = world.and(done(named("ana", Action::Merge(vec![source]))));
    assert_eq!(identity_policies(&world), ["keepers", "writers"]);
    assert_eq!(identity_policies(&after_login(world, &[])), ["keepers"]);
}

#[test]
fn a_group_that_cannot_work_is_refused_with_the_reason() {
    let world = with_provider().and(done(put_external_group("ops", &[], "ops"))).and(done(issuer("plain", None)));
    let group = |settings| named("new", Action::PutGroup(settings));
    let group_at_provider = |provider| group(GroupSettings { alias: Some((provider, "a".into())), ..Default::default() });
    for (request, why) in [
        (internal("ops", &[], &[], &[]), "ops is an external group, and its type cannot be changed"),
        (internal("new", &[], &["bob"], &[]), "entity bob does not exist"),
        (put_external_group("new", &[], "OPS"), "a group with the alias OPS exists already"),
        (
            group_at_provider(Provider::Issuer(identity_name("plain"))),
            "issuer plain has no groups claim: write it again with --groups-claim",
        ),
        (group_at_provider(Provider::Mount("oidc".into())), "auth mount oidc does not exist"),
        (group_at_provider(Provider::Mount("userpass".into())), "a userpass mount has no groups: name a jwt, oidc or ldap mount"),
        (
            group(GroupSettings { if_version: Some(3), ..Default::default() }),
            "group/new does not exist, but version 3 was expected",
        ),
    ] {
        world.clone().when("root", request).then_refuses(why);
    }
}

#[test]
fn only_a_caller_who_may_read_an_entity_learns_that_it_does_not_exist() {
    let world = with_provider().and(done(put_entity("ana", &[]))).and(granted("eve", "identities", "group/ops"));
    for request in [internal("ops", &[], &["ana"], &[]), internal("ops", &[], &["bob"], &[]), named("bob", Action::ReadEntity)] {
        assert!(world.clone().when("eve", request).rejection().is_denial());
    }
}

#[test]
fn lists_are_sorted_case_insensitively_and_continue_after_a_name() {
    let names = ["bob", "Ana", "al", "anton"].map(|name| done(put_entity(name, &[])));
    let world = names.into_iter().fold(with_provider(), World::and).and(done(internal("admins", &[], &[], &[])));
    let entities = &world.state.areas().entities;
    let list = |is_group, prefix, after| entities.by_name(is_group, prefix, after).map(|entry| entry.name()).collect::<Vec<_>>();
    assert_eq!(list(false, "", ""), ["al", "Ana", "anton", "bob"]);
    assert_eq!(list(false, "AN", ""), ["Ana", "anton"]);
    assert_eq!(list(false, "a", "ana"), ["anton"]);
    assert_eq!(list(true, "", ""), ["admins"]);
}
