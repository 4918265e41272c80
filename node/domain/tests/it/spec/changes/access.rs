//! Requests for temporary read access to a secret or folder. Dev asks, and Ada approves.

use super::*;
use crate::golden::{assert_golden, hex};
use crate::spec::break_glass::{create_user, logged_in};
use node_domain::areas::administration::{
    AccessGrant, AdminRequest, AdministrationCommand, AdministrationSystemCommand, GrantTerms, Grantee, PolicyGrant,
    PolicyRemoval,
};
use node_domain::decide::AutoApply;
use node_domain::ids::{IdentityName, PolicyName, Stamp};
use node_domain::operation::SAFE_DEFAULTS_LEVEL;
use node_domain::policy::Rule;
use proto_record::codec::{self, Kind};

const TTL_MS: u64 = 60_000;

fn team() -> World {
    given([
        added("pay/key", 1),
        added("pay/key2", 1),
        added("payroll", 1),
        done(put_policy("developer", vec![rule("list promote", "*"), Rule { deny: true, ..rule("read", "payroll") }])),
        done(put_policy("admin", vec![rule("identities policies approve", "*")])),
        done(create_user("dev", &["developer"])),
        done(create_user("ada", &["admin"])),
        logged_in("dev"),
        logged_in("ada"),
    ])
}

fn dev() -> Grantee {
    Grantee::parse("user/dev").unwrap()
}

fn access(location: &str, ttl_ms: u64) -> AdminRequest {
    AdminRequest::Access(AccessGrant::new(dev(), environment(HOME), location.to_owned(), ttl_ms))
}

fn propose(request: AdminRequest) -> Request {
    ask(ChangesCommand::Propose { change: Change::Admin(request.into()), reason: String::new(), prepared: Vec::new() })
}

fn administer(command: AdministrationCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Administration(command))))
}

fn with_access(location: &str) -> World {
    let world = team().and(by("dev", propose(access(location, TTL_MS)))).and(by("ada", approve()));
    assert_eq!(
        world.state.auto_apply(newest(&world), world.now),
        AutoApply::As { credential: world.credential("dev"), address: None }
    );
    world.and(by("dev", apply())).and(logged_in("dev"))
}

fn generated(world: &World) -> PolicyName {
    policy(&format!("access-{}", newest(world).id))
}

fn expiry() -> Request {
    Box::new(|world| {
        let record = Box::new(world.state.areas().administration.grants().next().unwrap().clone());
        let expire = AreaSystemCommand::Administration(AdministrationSystemCommand::Expire(record));
        Command::System(Box::new(SystemCommand::Area(expire)))
    })
}

#[test]
fn the_grantee_may_read_what_was_named_and_nothing_else() {
    for (location, expected) in [("pay/key", [true, false, false, false]), ("pay/", [true, true, false, false])] {
        let world = with_access(location);
        let requests = [read("pay/key"), read("pay/key2"), put("pay/key"), read("pay")];
        let is_permitted = |request| !world.clone().when("dev", request).answer.is_err_and(|refusal| refusal.is_denial());
        assert_eq!(requests.map(is_permitted), expected, "{location}");
    }
}

#[test]
fn the_approver_sees_the_rule_and_the_duration() {
    let world = team().and(by("dev", propose(access("pay/", TTL_MS))));
    let Change::Admin(change) = &newest(&world).change else { panic!("it is an administrative request") };
    assert_eq!(change.summary(), "let user/dev read production:pay/ for 1m");
    assert_eq!(world.state.admin_consequences(change)[1], "Allows production:pay/*:read,list.");
    world.when("dev", apply()).then_fails_with("0 of 1 approvals");
}

#[test]
fn nothing_is_left_however_the_access_ends() {
    let world = with_access("pay/key");
    let name = generated(&world);
    let policies = vec![name.clone()];
    let expired = world.clone().and(later_ms(2 * TTL_MS)).and(done(expiry()));
    let ended =
        world.clone().and(by("dev", administer(AdministrationCommand::EndGrant { grantee: None, policies: policies.clone() })));
    let removal = propose(AdminRequest::Remove(PolicyRemoval { from: dev(), policies }));
    let removed = world.clone().and(by("dev", removal)).and(by("ada", approve())).and(by("ada", apply()));
    let deletion = Command::DeletePolicy { name: name.clone() };
    let deleted = world.and(done(Box::new(|_| deletion))).and(later_ms(2 * TTL_MS)).and(done(expiry()));
    for world in [expired, ended, removed, deleted] {
        assert!(world.state.policy(&name).is_none() && world.state.token(&world.credential("dev")).is_none());
        assert_eq!(world.state.areas().administration.grants().count(), 0);
        let user = world.state.identity().user(&IdentityName::parse("dev").unwrap()).unwrap();
        assert_eq!(user.grants.policies, [policy("developer")]);
    }
}

#[test]
fn the_generated_policy_is_neither_changed_nor_granted_again() {
    let world = with_access("pay/key");
    let name = generated(&world);
    let permanent = administer(AdministrationCommand::Grant(PolicyGrant { to: dev(), policies: vec![name.clone()], ttl_ms: 0 }));
    let wider: Request = Box::new(|_| Command::PutPolicy { name, rules: vec![rule("read", "*")] });
    for request in [permanent, wider] {
        world.clone().when("root", request).then_fails_with("belongs to an approved request");
    }
}

#[test]
fn a_token_that_already_names_the_policy_does_not_gain_the_access() {
    let mut world = team().and(by("dev", propose(access("pay/key", TTL_MS)))).and(by("ada", approve()));
    let name = generated(&world);
    world.establish(Command::PutPolicy { name: name.clone(), rules: Vec::new() });
    world.token_for("root", "eve", vec![name.clone()], 0);
    world.establish(Command::DeletePolicy { name });
    world.when("dev", apply()).then_fails_with("already in use");
}

#[test]
fn a_request_that_is_too_wide_or_would_grant_nothing_is_refused() {
    let world = team();
    for (location, ttl_ms, why) in [
        ("pay/key", 0, "needs a duration"),
        ("", TTL_MS, "name a secret or a folder"),
        ("pay/*", TTL_MS, "ASCII letters"),
        ("+/key", TTL_MS, "no segment may be"),
        ("pay", TTL_MS, "end it with /"),
        ("payroll", TTL_MS, "a deny rule"),
    ] {
        world.clone().when("dev", propose(access(location, ttl_ms))).then_fails_with(why);
    }
    given_at(SAFE_DEFAULTS_LEVEL - 1, []).when("root", propose(access("pay/key", TTL_MS))).then_fails_with("feature level");
}

#[test]
fn requests_for_access_keep_their_bytes() {
    let request = hex(&codec::encode(Kind::Row, &access("pay/key", TTL_MS)));
    let terms = hex(&codec::encode(Kind::Row, &GrantTerms::Access { expires: Stamp(1) }));
    let lines = vec![("Request".to_owned(), request), ("Terms".to_owned(), terms)];
    assert_golden("access_requests", &lines);
}
