//! Access control: the default is deny, a deny rule wins, and environments are isolated.

use super::*;

#[test]
fn access_is_denied_by_default() {
    given([granted("ana", "read", "db/*"), added("web/key", 1)])
        .when("ana", read("web/key"))
        .then_denies("ana may not read web/key in production: no rule allows it")
        .then_records(["secret.read production web/key denied"])
        .by("ana");
}

#[test]
fn a_deny_rule_overrides_every_allow_rule() {
    for facts in [
        [granted("ana", "read", "*"), denied("ana", "read", "db/root")],
        [denied("ana", "read", "db/root"), granted("ana", "read", "*")],
    ] {
        given(facts)
            .and(added("db/root", 1))
            .and(added("db/app", 1))
            .when("ana", read("db/root"))
            .then_denies("ana may not read db/root in production: policy of-ana denies db/root")
            .when("ana", read("db/app"))
            .then_reads(["db/app v1"]);
    }
}

#[test]
fn a_deny_rule_overrides_an_allow_rule_of_another_policy() {
    given([
        done(put_policy("readers", vec![rule("read", "*")])),
        granted("nobody", "list", "x"),
        denied("deny", "read", "db/root"),
    ])
    .and(added("db/root", 1))
    .and(holds_token("ana", &["readers", "of-deny", "root"], 0))
    .when("ana", read("db/root"))
    .then_denies("ana may not read db/root in production: policy of-deny denies db/root");
}

#[test]
fn a_rule_for_one_environment_does_not_apply_to_another() {
    given([granted_in("staging", "ana", "read create", "*"), added_in("staging", "a", 1), added("a", 1)])
        .when("ana", read_in("staging", "a"))
        .then_reads(["a v1"])
        .when("ana", read("a"))
        .then_denies("ana has no access to production (a); the attempt was recorded as a violation. Did you mean staging:a?")
        .when("ana", put_in("production", "b"))
        .then_denies("ana has no access to production (b); the attempt was recorded as a violation");
}

#[test]
fn a_rule_for_one_environment_grants_no_system_capability() {
    given([granted_in("production", "ana", "tokens policies environments audit cluster", "*")])
        .when("ana", list_tokens())
        .then_denies("ana may not see or change tokens: no rule allows it")
        .when("ana", create_environment("test"))
        .then_denies("ana may not create or delete environments (test): no rule allows it")
        .when("ana", query_audit(""))
        .then_denies("ana may not read the journal: no rule allows it");
}

#[test]
fn the_same_path_in_two_environments_is_two_secrets() {
    let world = given([added("a", 1), added("a", 2), added_in("staging", "a", 1)]);
    let staging = world.secret_in("staging", "a").unwrap();
    let outcome = world.when("root", put("a")).then_writes(3).when("root", destroy("a")).then_versions([3]);
    assert_eq!(outcome.world.secret_in("staging", "a").unwrap(), staging);
    assert_ne!(outcome.world.secret("a").id, staging.id);
}

#[test]
fn a_plus_matches_any_single_segment() {
    given([
        granted("ana", "read", "db/+/password"),
        added("db/one/password", 1),
        added("db/one/two/password", 1),
        added("db/one/key", 1),
    ])
    .when("ana", read("db/one/password"))
    .then_reads(["db/one/password v1"])
    .when("ana", read("db/one/two/password"))
    .then_denies("ana may not read db/one/two/password in production: no rule allows it")
    .when("ana", read("db/one/key"))
    .then_denies("ana may not read db/one/key in production: no rule allows it")
    .and(granted("ana", "read", "web/+"))
    .when("ana", read("web/one/two"))
    .then_denies("ana may not read web/one/two in production: no rule allows it");
}

#[test]
fn overwriting_a_secret_needs_update_and_a_new_one_needs_create() {
    given([granted("ana", "create", "*"), granted("bob", "update", "*"), added("old", 1)])
        .when("ana", put("new"))
        .then_writes(1)
        .when("bob", put("old"))
        .then_writes(2)
        .when("ana", put("old"))
        .then_denies("ana may not update old in production: no rule allows it")
        .when("bob", put("other"))
        .then_denies("bob may not create other in production: no rule allows it")
        .when("ana", patch("old"))
        .then_denies("ana may not update old in production: no rule allows it")
        .when("ana", rollback("old", 1))
        .then_denies("ana may not update old in production: no rule allows it");
}

#[test]
fn each_operation_needs_its_own_capability() {
    type Case = (&'static str, fn() -> Request);
    let cases: [Case; 15] = [
        ("read", || read("a")),
        ("create", || put("new")),
        ("update", || put("a")),
        ("update", || patch("a")),
        ("update", || rollback("a", 1)),
        ("list", || list("a")),
        ("list", || search("a")),
        ("list", || watch("a")),
        ("list", || history("a")),
        ("metadata", || set_metadata("a", described("x"))),
        ("delete", || delete("a")),
        ("destroy", || destroy("a")),
        ("tokens", list_tokens),
        ("policies", list_policies),
        ("cluster", || promote(2)),
    ];
    let every = "read create update list metadata delete destroy tokens policies environments audit cluster";
    for (capability, request) in cases {
        // Auditors read policies too.
        let is_enough = |word: &str| word == capability || (capability, word) == ("policies", "audit");
        let others: &'static str = every.split(' ').filter(|word| !is_enough(word)).collect::<Vec<_>>().join(" ").leak();
        given([granted("ana", capability, "*"), granted("bob", others, "*"), added("a", 1)])
            .when("ana", request())
            .then_is_done();
        let outcome = given([granted("ana", capability, "*"), granted("bob", others, "*"), added("a", 1)]).when("bob", request());
        let rejection = outcome.rejection();
        let denied = rejection.denied_access().map(|access| format!("{} {}", access.principal, access.capability));
        assert_eq!(denied, Some(format!("bob {capability}")), "{rejection}");
    }
}

#[test]
fn a_missing_or_unknown_token_is_not_authenticated() {
    let world = given([added("a", 1)]).and(Box::new(|world| world.use_token("mallory", [66; 32])));
    world
        .when("nobody", read("a"))
        .then_is_not_authenticated()
        .then_records(["secret.read production a denied"])
        .when("mallory", read("a"))
        .then_is_not_authenticated()
        .by("-");
}

#[test]
fn a_token_has_no_permissions_after_its_policies_are_deleted() {
    given([granted("ana", "read", "*"), added("a", 1), done(delete_policy("of-ana"))])
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it")
        .when("ana", lookup_self())
        .then_is_done();
}
