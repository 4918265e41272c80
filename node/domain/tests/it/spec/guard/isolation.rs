//! Environment isolation: a request to an environment from a caller who has access only to another is denied, recorded and alerted.

use super::*;

const AT_STAGING: &str = "ana in production";

fn attempt_violation(capability_names: &'static str, request: Request) -> Asked {
    let outcome = given([
        granted_in("staging", "ana", capability_names, "*"),
        added_in("staging", "db/password", 1),
        added("db/secret", 1),
    ])
    .when("ana", request);
    assert!(outcome.rejection().is_violation(), "{}", outcome.rejection());
    outcome
}

#[test]
fn reading_from_an_environment_without_any_access_is_a_violation_and_raises_an_alert() {
    let outcome = attempt_violation("read list", read("db/other"))
        .then_denies("ana has no access to production (db/other); the attempt was recorded as a violation")
        .then_records(["secret.read production db/other violation", "alert.raise - ana in production done"])
        .by("ana");
    assert_eq!(alerts(&outcome.world), [format!("violation critical {AT_STAGING} ×1")]);
}

#[test]
fn a_violation_suggests_the_secret_in_the_callers_environment_and_never_reveals_whether_the_other_exists() {
    let expected = "ana has no access to production (db/password); the attempt was recorded as a violation. Did you mean staging:db/password?";
    let outcome = attempt_violation("read", read("db/password")).then_denies(expected);
    // The message is the same when the secret does exist in production.
    outcome.and(added("db/password", 1)).when("ana", read("db/password")).then_denies(expected);
    // There is no hint if the caller may not read the secret in their own environment either, or if it does not exist there.
    attempt_violation("list", read("db/password"))
        .then_denies("ana has no access to production (db/password); the attempt was recorded as a violation");
    attempt_violation("read", read("db/secret"))
        .then_denies("ana has no access to production (db/secret); the attempt was recorded as a violation");
}

#[test]
fn every_kind_of_request_to_an_isolated_environment_is_a_violation() {
    type Case = fn() -> Request;
    let cases: [Case; 15] = [
        || read("db/password"),
        || put("db/password"),
        || patch("db/password"),
        || set_metadata("db/password", described("x")),
        || search(""),
        || watch("db/"),
        || history("db/password"),
        || rollback("db/password", 1),
        || delete("db/password"),
        || undelete("db/password"),
        || destroy("db/password"),
        || copy("db/password", "db/mine"),
        || rename("db/password", "db/mine"),
        || transact(vec![putting("db/password", None)]),
        || transact(vec![checking("db/password", None)]),
    ];
    for request in cases {
        let outcome = attempt_violation("read list create update delete destroy metadata", request());
        assert_eq!(alerts(&outcome.world), [format!("violation critical {AT_STAGING} ×1")]);
    }
    // A listing reveals no value.
    let outcome = attempt_violation("read list create update delete destroy metadata", list("db/"));
    assert_eq!(alerts(&outcome.world), [format!("violation warning {AT_STAGING} ×1")]);
}

#[test]
fn reads_of_many_secrets_raise_one_alert() {
    let outcome =
        given([granted_in("staging", "ana", "read", "*")]).when("ana", read_many(vec![("a", None), ("b", None)])).then_records([
            "secret.read production a violation",
            "secret.read production b violation",
            "alert.raise - ana in production done",
        ]);
    assert_eq!(alerts(&outcome.world), [format!("violation critical {AT_STAGING} ×1")]);
}

#[test]
fn a_caller_with_some_access_to_the_environment_is_denied_without_a_violation() {
    let outcome = given([granted_in("staging", "ana", "read", "*"), granted("ana", "read", "web/*")])
        .when("ana", read("db/password"))
        .then_denies("ana may not read db/password in production: no rule allows it");
    assert!(alerts(&outcome.world).is_empty());
}

#[test]
fn a_read_with_only_list_permission_gets_a_hint_and_a_warning_but_another_folder_is_only_denied() {
    let attempt = |capability_names: &'static str| {
        given([
            granted_in("staging", "ana", "read", "*"),
            granted_in("production", "ana", capability_names, "web/*"),
            added_in("staging", "db/password", 1),
        ])
        .when("ana", read("db/password"))
    };
    let outcome = attempt("list")
        .then_denies("ana may not read db/password in production: no rule allows it. Did you mean staging:db/password?");
    assert_eq!(alerts(&outcome.world), ["violation warning ana on values in production ×1"]);
    let outcome = attempt("read").then_denies("ana may not read db/password in production: no rule allows it");
    assert!(alerts(&outcome.world).is_empty());
}

#[test]
fn a_caller_with_access_to_no_environment_is_denied_without_a_violation() {
    given([granted("ana", "tokens audit", "*")])
        .when("ana", read("db/password"))
        .then_denies("ana may not read db/password in production: no rule allows it");
}

#[test]
fn a_request_to_a_nonexistent_environment_is_not_a_violation() {
    given([granted_in("staging", "ana", "read", "*")])
        .when("ana", read_in("nowhere", "db/password"))
        .then_denies("ana may not read db/password in nowhere: no rule allows it");
}

#[test]
fn a_denial_in_the_api_layer_is_also_a_violation() {
    let denied_by_api: Request = Box::new(|_| Command::Malformed {
        operation: node_domain::operation::Operation::SecretPatch,
        environment: "production".into(),
        subject: "db/password".into(),
        rejection: node_domain::Rejection::Denied {
            principal: "ana".into(),
            capability: "update".into(),
            subject: "db/password".into(),
            environment: "production".into(),
            why: "no rule allows it".into(),
        },
    });
    attempt_violation("read", denied_by_api)
        .then_records(["secret.patch production db/password violation", "alert.raise - ana in production done"]);
}

#[test]
fn a_violation_retried_with_the_same_request_id_is_still_a_violation() {
    given([granted_in("staging", "ana", "create", "*")])
        .when_with_id(9, 1, "ana", put("db/password"))
        .when_with_id(9, 1, "ana", put("db/password"))
        .then_denies("ana has no access to production (db/password); the attempt was recorded as a violation");
}

use super::super::world::Asked;
