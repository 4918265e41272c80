//! Roles: named sets of policies. Changes apply immediately, and only the holder of a role can grant it.

use super::*;
use node_domain::limits;

#[test]
fn a_role_grants_the_permissions_of_its_policies() {
    given([
        done(put_policy("readers", vec![rule("read", "db/*")])),
        done(put_role("dba", &["readers"])),
        added("db/a", 1),
        added("web/a", 1),
        holds_roles("ana", &[], &["dba"]),
    ])
    .when("ana", read("db/a"))
    .then_reads(["db/a v1"])
    .when("ana", read("web/a"))
    .then_denies("ana may not read web/a in production: no rule allows it");
}

#[test]
fn a_role_change_applies_immediately_to_existing_tokens() {
    given([
        done(put_policy("readers", vec![rule("read", "*")])),
        done(put_policy("listers", vec![rule("list", "*")])),
        done(put_role("dba", &["readers"])),
        added("a", 1),
        holds_roles("ana", &[], &["dba"]),
    ])
    .when("ana", read("a"))
    .then_reads(["a v1"])
    .when("root", put_role("dba", &["listers"]))
    .then_versions([2])
    .then_records(["role.put - dba done"])
    .when("ana", read("a"))
    .then_denies("ana may not read a in production: no rule allows it")
    .when("ana", list(""))
    .when("root", delete_role("dba"))
    .then_records(["role.delete - dba done"])
    .when("ana", list(""))
    .then_denies("ana may not list secrets in production: no rule allows it");
}

#[test]
fn a_policy_change_applies_immediately_through_a_role() {
    given([
        done(put_policy("p", vec![rule("read", "*")])),
        done(put_role("dba", &["p"])),
        added("a", 1),
        holds_roles("ana", &[], &["dba"]),
    ])
    .when("ana", read("a"))
    .and(done(put_policy("p", vec![])))
    .when("ana", read("a"))
    .then_denies("ana may not read a in production: no rule allows it")
    .and(done(delete_policy("p")))
    .when("ana", read("a"))
    .then_denies("ana may not read a in production: no rule allows it");
}

#[test]
fn a_deny_rule_from_a_role_overrides_a_direct_allow() {
    let mut denying = rule("read", "db/root");
    denying.deny = true;
    given([
        done(put_policy("readers", vec![rule("read", "*")])),
        done(put_policy("never", vec![denying])),
        done(put_role("safe", &["never"])),
        added("db/root", 1),
        holds_roles("ana", &["readers"], &["safe"]),
    ])
    .when("ana", read("db/root"))
    .then_denies("ana may not read db/root in production: policy never denies db/root");
}

#[test]
fn a_role_is_versioned_and_its_policies_must_exist() {
    given([done(put_policy("p", vec![]))])
        .when("root", put_role("r", &["p"]))
        .then_versions([1])
        .when("root", put_role("r", &["p", "q"]))
        .then_refuses("policy q does not exist")
        .when("root", put_role("r", &[]))
        .then_versions([2])
        .when("root", delete_role("s"))
        .then_refuses("role s does not exist")
        .when("root", read_role("s"))
        .then_refuses("role s does not exist");
}

#[test]
fn a_role_has_at_most_256_policies() {
    let names: &'static [&'static str] = vec!["p"; limits::TOKEN_POLICIES_MAX + 1].leak();
    given([done(put_policy("p", vec![]))])
        .when("root", put_role("r", names))
        .then_refuses("a role has a description of at most 1024 bytes and at most 256 policies")
        .when("root", put_role("r", &names[1..]))
        .then_versions([1]);
}

#[test]
fn changing_roles_needs_the_capability_on_their_names() {
    given([granted("ana", "policies", "team-*"), done(put_policy("p", vec![]))])
        .when("ana", put_role("team-db", &["p"]))
        .then_versions([1])
        .when("ana", read_role("team-db"))
        .then_records(["role.read - team-db done"])
        .when("ana", delete_role("team-db"))
        .when("ana", put_role("other", &[]))
        .then_denies("ana may not see or change policies (other): no rule allows it")
        .then_records(["role.put - other denied"])
        .when("ana", list_roles())
        .then_denies("ana may not see or change policies: no rule allows it")
        .when("root", list_roles())
        .then_records(["role.list - - done"]);
}

#[test]
fn only_root_can_change_a_role_that_it_holds_or_add_the_root_policy_to_a_role() {
    given([
        granted("ana", "policies", "*"),
        done(put_policy("p", vec![])),
        done(put_role("mine", &["p"])),
        done(put_role("other", &["p"])),
        holds_roles("ana", &["of-ana"], &["mine"]),
    ])
    .when("ana", put_role("mine", &[]))
    .then_denies(
        "ana may not write role mine in the system: you cannot change a policy that you hold, unless you hold the policy root",
    )
    .when("ana", delete_role("mine"))
    .then_denies(
        "ana may not write role mine in the system: you cannot change a policy that you hold, unless you hold the policy root",
    )
    .when("ana", put_role("other", &["root"]))
    .then_denies("ana may not write role other in the system: only a holder of the policy root may put it into a role")
    .when("ana", put_role("other", &["p"]))
    .then_versions([2])
    .when("root", put_role("admins", &["root"]))
    .then_versions([1]);
}

#[test]
fn the_holder_of_a_role_may_read_and_grant_it() {
    given([
        granted("ana", "tokens", "*"),
        done(put_policy("p", vec![rule("read", "*")])),
        done(put_policy("q", vec![])),
        done(put_role("r", &["p"])),
        done(put_role("s", &["q"])),
        holds_roles("ana", &["of-ana"], &["r"]),
    ])
    .when("ana", read_role("r"))
    .then_records(["role.read - r done"])
    .when("ana", create_token_with("bob", &[], &["r"]))
    .then_records(["token.create - bob done"])
    .when("ana", create_token_with("bob", &["p"], &[]))
    .then_records(["token.create - bob done"])
    .when("ana", create_token_with("bob", &[], &["s"]))
    .then_denies("ana may not grant role s in the system: only the holder of a role may grant it")
    .when("ana", create_token_with("bob", &[], &["none"]))
    .then_denies("ana may not grant role none in the system: only the holder of a role may grant it")
    .when("root", create_token_with("bob", &[], &["none"]))
    .then_refuses("role none does not exist")
    .when("root", create_token_with("bob", &[], &[]))
    .then_refuses("at least one policy or role is required, and at most 256 policies are allowed");
}

#[test]
fn only_the_holder_of_a_role_can_grant_it_even_if_it_is_empty() {
    given([
        granted("ana", "tokens policies", "*"),
        done(put_policy("p", vec![])),
        done(put_role("one", &["p"])),
        done(put_role("none", &[])),
        holds_token("ana", &["of-ana", "p"], 0),
    ])
    .when("ana", create_token_with("bob", &[], &["one"]))
    .then_denies("ana may not grant role one in the system: only the holder of a role may grant it")
    .when("ana", create_token_with("bob", &[], &["none"]))
    .then_denies("ana may not grant role none in the system: only the holder of a role may grant it")
    .and(holds_roles("ana", &["of-ana"], &["none"]))
    .when("ana", create_token_with("bob", &[], &["none"]))
    .then_is_done();
}

/// Ana has the role `world_with_clerk_role`, and permission to write policies and create tokens.
fn world_with_clerk_role() -> World {
    given([
        granted("ana", "tokens policies", "*"),
        done(put_policy("filing", vec![])),
        done(put_role("clerk", &["filing"])),
        holds_roles("ana", &["of-ana"], &["clerk"]),
    ])
}

#[test]
fn managing_policies_and_tokens_does_not_allow_privilege_escalation() {
    let mut world = world_with_clerk_role().when("ana", put_policy("everything", vec![rule("read", "*")])).then_is_done();
    let first = world.credential("ana");
    let expected = "ana may not grant role mine in the system: only the holder of a role may grant it";
    world = world.when("ana", put_role("mine", &["filing"])).then_is_done();
    world = world.when("ana", create_token_with("eve", &[], &["mine"])).then_denies(expected).world;
    // She cannot use one of her tokens to change the policies or roles of another, whatever name it was created under.
    world.token_with_roles("ana", "eve", vec![policy("of-ana")], vec![role("clerk")], 0);
    let why = "it is held by a token with your name, or by a parent or child of your token: another administrator must change it";
    world.token_with_roles("ana", "eve2", vec![policy("of-ana")], vec![], 0);
    world = world
        .when("eve2", put_role("clerk", &["everything"]))
        .then_denies(&format!("eve2 may not write role clerk in the system: {why}"))
        .when("eve2", put_policy("filing", vec![rule("read", "*")]))
        .then_denies_because(&format!("eve2 may not write policy filing in the system: {why}"))
        .when("eve2", delete_role("clerk"))
        .then_denies(&format!("eve2 may not write role clerk in the system: {why}"))
        .world;
    // The same applies to a token that root created in her name.
    world = world.and(holds_token("ana", &["of-ana"], 0));
    assert_ne!(world.credential("ana"), first);
    world = world
        .when("ana", put_role("clerk", &["everything"]))
        .then_denies(&format!("ana may not write role clerk in the system: {why}"))
        .world;
    // A child token cannot change a role that it shares with its parent either.
    world.use_token("ana", first);
    world = world.and(done(put_role("aside", &[]))).and(holds_roles("ana", &["of-ana"], &["aside"]));
    world.token_with_roles("ana", "carol", vec![policy("of-ana")], vec![role("aside")], 0);
    world
        .when("carol", put_role("aside", &["everything"]))
        .then_denies(
            "carol may not write role aside in the system: you cannot change a policy that you hold, unless you hold the policy \
             root",
        )
        .when("root", put_role("aside", &["everything"]))
        .then_is_done();
}

#[test]
fn a_policy_or_role_held_only_by_others_can_be_changed() {
    world_with_clerk_role()
        .and(granted("bob", "policies", "*"))
        .when("bob", put_policy("filing", vec![rule("list", "*")]))
        .then_versions([2])
        .when("bob", put_role("clerk", &["filing"]))
        .then_versions([2]);
}

#[test]
fn a_role_with_the_root_policy_has_root_privileges() {
    given([done(put_role("admins", &["root"])), holds_roles("ana", &[], &["admins"]), granted("bob", "read", "*")])
        .when("ana", create_token("carol", &["of-bob", "root"]))
        .then_is_done();
}
