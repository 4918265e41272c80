//! The two-person rule cannot be bypassed by one person with several tokens, users, machines or certificates.

use super::entities::are_one;
use super::logins::{ROLE_ID, certificate, issue, machine_logs_in};
use super::*;
use node_domain::identity::NameGlob;

const HELD_BY_RELATED_TOKEN: &str =
    "it is held by a token with your name, or by a parent or child of your token: another administrator must change it";

const HELD_BY_LOGIN_ADMIN: &str = "it is held by someone who controls logins by machine, certificate or issuer, and so could log in as you: a user must \
     change it";

const GRANTED_BY_RELATED_LOGIN: &str = "it is granted by a login with your name, or with the name of a parent or child of your token: another administrator must \
     change it";

/// Dora and Bob may write policies and manage identities and tokens. Dora also holds `ops`.
fn world() -> World {
    given([
        done(put_policy("vouching", vec![rule("policies identities tokens", "*")])),
        done(put_policy("ops", vec![rule("read", "app/*")])),
        holds_token("bob", &["vouching"], 0),
        holds_token("dora", &["vouching", "ops"], 0),
    ])
}

fn widen_ops_policy() -> Request {
    put_policy("ops", vec![rule("read", "*")])
}

fn denied(who: &str, world: World, named: &str) {
    assert_denied_because(who, world, named, HELD_BY_RELATED_TOKEN);
}

fn assert_denied_because(who: &str, world: World, named: &str, why: &str) {
    let expected = format!("{named} may not write policy ops in the system: {why}");
    world.when(who.to_owned().leak(), widen_ops_policy()).then_denies_because(&expected);
}

/// `creator` has created the user `name`, who may write policies and has logged in.
fn user_created_by(creator: &str, name: &'static str, world: World) -> World {
    let world = world.when(creator, create_user(name, login_grants(&["vouching"]))).then_is_done();
    world.when("nobody", password_login(name)).then_is_done()
}

/// `creator` has created the machine `ci`, which may write policies. It has logged in with a secret id from Dora, which is valid for
/// `uses` logins, or for any number if that is 0.
fn machine_created_by(creator: &str, uses: u32) -> World {
    let name = identity_name("ci");
    let grants = login_grants(&["vouching"]);
    let machine = IdentityCommand::CreateMachine { name, role_id: ROLE_ID, grants, secret_ttl_ms: 0, secret_uses: 0 };
    let world = world().when(creator, identity_request(machine)).then_is_done();
    let world = world.when("dora", issue([5; 32], 0, uses)).then_is_done();
    world.when("nobody", machine_logs_in(ROLE_ID, [5; 32])).then_is_done()
}

#[test]
fn a_token_with_a_new_name_cannot_write_a_policy_that_its_creator_holds_through_another_token() {
    let mut world = world();
    // Dora's second token, created by root, does not hold `ops`, and neither do its children.
    world = world.and(holds_token("dora", &["vouching"], 0));
    world.token_for("dora", "carla", vec![policy("vouching")], 0);
    denied("carla", world, "carla");
}

#[test]
fn a_caller_cannot_write_a_policy_held_by_an_orphan_that_descends_from_their_token() {
    let mut world = world();
    world.token_for("dora", "between", vec![policy("vouching"), policy("ops")], 0);
    let spec = TokenSpec::plain(world.next_token_hash(), principal("left"), vec![policy("ops")], 60_000);
    let left: Request = Box::new(move |_| Command::CreateToken(Box::new(TokenSpec { orphan: true, ..spec })));
    let world = world.when("between", left).when("root", revoke("dora")).then_is_done();
    denied("dora", world.and(holds_token("dora", &["vouching"], 0)), "dora");
}

#[test]
fn a_user_cannot_write_a_policy_that_its_creator_holds() {
    let world = user_created_by("dora", "zed", world());
    denied("zed", world.clone(), "zed");
    // The same applies to a user that this user creates.
    denied("yan", user_created_by("zed", "yan", world), "yan");
}

#[test]
fn a_user_cannot_write_a_policy_that_a_login_of_its_creator_grants() {
    let world = given([
        done(put_policy("vouching", vec![rule("policies identities", "*")])),
        done(put_policy("ops", vec![rule("read", "app/*")])),
        done(create_user("dora", login_grants(&["ops"]))),
        holds_token("dora", &["vouching"], 0),
    ]);
    assert_denied_because("zed", user_created_by("dora", "zed", world), "zed", GRANTED_BY_RELATED_LOGIN);
}

#[test]
fn a_machine_cannot_write_a_policy_held_by_the_owner_of_its_secret_id() {
    denied("ci", machine_created_by("bob", 0), "machine/ci");
}

#[test]
fn after_a_secret_id_is_used_up_its_machine_cannot_write_a_policy_of_any_possible_issuer() {
    let world = machine_created_by("bob", 1);
    assert_eq!(world.state.identity().secret_ids_of(&identity_name("ci")).count(), 0, "its issuer is no longer recorded");
    assert_denied_because("ci", world, "machine/ci", HELD_BY_LOGIN_ADMIN);
}

#[test]
fn a_user_created_by_a_deleted_machine_cannot_write_a_policy_of_the_machine_creator() {
    let world = user_created_by("ci", "zed", machine_created_by("dora", 0));
    denied("zed", world.clone(), "zed");
    let world = world.when("dora", identity_request(IdentityCommand::DeleteMachine { name: identity_name("ci") })).then_is_done();
    assert_denied_because("zed", world, "zed", HELD_BY_LOGIN_ADMIN);
}

#[test]
fn a_certificate_login_cannot_write_a_policy_held_by_anyone_who_controls_such_logins() {
    let names = vec![NameGlob::parse("*.ci.example.org").unwrap()];
    let role = IdentityCommand::PutCertRole {
        name: identity_name("ci"),
        names,
        common_names: Vec::new(),
        grants: login_grants(&["vouching"]),
    };
    let world = world().when("dora", identity_request(role)).then_is_done();
    let world = world.when("nobody", certificate("a.ci.example.org", "", 30_000)).then_is_done();
    assert_denied_because("cert", world.clone(), "cert/ci/a.ci.example.org", HELD_BY_LOGIN_ADMIN);
    // It can write a policy that no manager of logins holds.
    world.and(done(put_policy("other", vec![]))).when("cert", put_policy("other", vec![])).then_versions([2]);
}

#[test]
fn an_independently_created_administrator_can_write_the_policy() {
    world().when("bob", widen_ops_policy()).then_versions([2]);
    let world = world().and(done(create_user("zed", login_grants(&["vouching"]))));
    let world = world.when("nobody", password_login("zed")).then_is_done();
    world.when("zed", widen_ops_policy()).then_versions([2]);
}

#[test]
fn a_caller_cannot_write_a_policy_held_by_another_login_of_their_entity() {
    denied("bob", world().and(are_one(["bob", "dora"])), "bob");
    // An additional login through an issuer does not put Bob under another principal's control.
    world().and(are_one(["bob", "jwt/idp/bob"])).when("bob", widen_ops_policy()).then_versions([2]);
    let names = vec![NameGlob::parse("bob.example.org").unwrap()];
    let role = IdentityCommand::PutCertRole {
        name: identity_name("web"),
        names,
        common_names: Vec::new(),
        grants: login_grants(&["ops"]),
    };
    let world = world().and(done(identity_request(role))).and(are_one(["bob", "cert/web/bob.example.org"]));
    assert_denied_because("bob", world, "bob", GRANTED_BY_RELATED_LOGIN);
}
