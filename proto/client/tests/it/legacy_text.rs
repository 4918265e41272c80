//! The reasons that the client recovers from the errors of 0.5.0.

use proto_client::{ErrorDetails, Kind, Reason, v1};
use tonic::{Code, Status};

/// The code and fields, in the order of their names, that are recovered from an error. Empty fields are left out.
fn recovered(code: Code, case: &str, message: &str) -> String {
    let mut status = Status::new(code, message);
    if !case.is_empty() {
        status.metadata_mut().insert("holdfast-case", case.parse().unwrap());
    }
    let Some(reason) = ErrorDetails::from_status(&status).reason() else { return String::new() };
    let mut fields: Vec<_> = reason.fields().into_iter().filter(|(_, value)| value.as_str() != Some("")).collect();
    fields.sort_by(|first, second| first.0.cmp(&second.0));
    fields.iter().fold(reason.code().to_owned(), |text, (_, value)| format!("{text} {}", value.to_string().trim_matches('"')))
}

#[test]
fn a_case_becomes_its_reason() {
    let denied = Code::PermissionDenied;
    let conflict = Code::FailedPrecondition;
    for (code, case, message, expected) in [
        (Code::NotFound, "missing-ssh-role", "SSH role a does not exist", "missing ssh-role a"),
        (Code::NotFound, "missing-environment qa", "environment qa does not exist", "missing environment qa"),
        (Code::AlreadyExists, "existing-secret", "secret db/a exists already", "existing secret db/a"),
        (
            denied,
            "missing-environment qa",
            "ana may not read a in qa: environment qa does not exist",
            "unknown-environment qa ana",
        ),
        (denied, "restricted", "ana may not read a in qa: the principal is suspended", "suspended ana"),
        (denied, "restricted", "ana may not read a in qa: the limit on distinct secrets is reached", "read-limit ana"),
        (denied, "same-person 7", "ana may not approve promotion 7 in qa: why", "same-person ana 7"),
        (conflict, "sealed-environment qa", "environment qa is sealed: run holdfast env unseal qa", "sealed-environment qa"),
        (conflict, "protective-seal", "environment qa is sealed: it was sealed by", "protective-seal  by qa"),
        (conflict, "unapproved 7", "promotion 7 is not approved yet: it has 1 of 2 approvals", "unapproved-promotion 1 7 2"),
        (conflict, "secret-version", "db/a is at v2, not v1", "secret-version 1 2 db/a"),
        (conflict, "pulled-secret", "db/a is pulled from store s by route r", "pulled-secret db/a"),
        (conflict, "pulled-folder", "db/a is in the folder of pull route r", "pulled-folder db/a"),
        (conflict, "stale", "db/a v3 is stale: store s last confirmed it 9 s ago", "stale-value 0 db/a 3"),
        (Code::InvalidArgument, "no-policy", "at least one policy or role is required, and at most 16 policies", "no-policy 16"),
        (Code::InvalidArgument, "repeated-share", "why", "repeated-share why"),
        (Code::Unavailable, "external-system", "why", "external-system why"),
        (conflict, "a-later-case 7", "why", ""),
    ] {
        assert_eq!(recovered(code, case, message), expected, "{message}");
    }
}

#[test]
fn a_failed_precondition_without_a_case_becomes_its_reason() {
    for (message, expected) in [
        ("db/a already exists (version 1)", "secret-version 0 1 db/a"),
        ("db/a does not exist, but version 3 was expected", "secret-version 3 0 db/a"),
        ("policy deploy is at v2, not v1", "object-version 1 2 policy deploy"),
        ("db/a is at v3 (deleted), not live", ""),
        ("db/a v2 expired at 2026-12-18T15:42:57Z: put a new version", "version-expired 0 db/a 2"),
        ("db/a v2 is deleted: undelete it, or name another version", "version-deleted db/a 2"),
        ("db/a v2 is destroyed: its value is permanently deleted", "version-destroyed db/a 2"),
        ("environment qa is in use by secrets (a, b), but must be unused", "environment-in-use secrets (a, b) qa true"),
        (
            "environment qa is in use by routes, secrets (a), but must be unused",
            "environment-in-use routes, secrets (a) qa false",
        ),
        ("store s is in use by route r, but must be unused", ""),
    ] {
        assert_eq!(recovered(Code::FailedPrecondition, "", message), expected, "{message}");
    }
}

#[test]
fn other_messages_become_their_reasons() {
    let partial = "ana exceeded the rate limit. 2 of 5 secrets are done: repeat the request for the rest";
    assert_eq!(recovered(Code::ResourceExhausted, "", partial), "partial-transfer ana exceeded the rate limit 2 5");
    let busy = "this node or the identity provider is too busy to verify the login; try again. The node's log has the cause";
    assert_eq!(recovered(Code::Unavailable, "", busy), "login-overload");
    let unscheduled = "rotation schedule for db/a does not exist";
    assert_eq!(recovered(Code::NotFound, "", unscheduled), "missing rotation-schedule db/a");
}

#[test]
fn an_error_without_a_reason_has_its_kind_as_code() {
    let mut status = Status::failed_precondition("changing db/a requires approval");
    status.metadata_mut().insert("holdfast-reason", "approval-required".parse().unwrap());
    let details = ErrorDetails::from_status(&status);
    assert_eq!(details.reason_code(), Some("approval-required"));
    assert!(details.is_kind(Kind::ApprovalRequired) && !details.is_kind(Kind::Conflict));
}

#[test]
fn the_message_of_a_batch_item_is_read_only_without_a_code() {
    let missing = |name: &str| Some(Reason::Missing { kind: proto_client::ObjectKind::Secret, name: name.to_owned() });
    let old = v1::Refusal { code: Code::NotFound as i32, message: "secret a does not exist".to_owned(), ..Default::default() };
    assert_eq!(ErrorDetails::from_refusal(&old).reason(), missing("a"));
    let new = v1::Refusal { reason_code: "missing".to_owned(), fields: r#"{"kind":"secret","name":"b"}"#.to_owned(), ..old };
    assert_eq!(ErrorDetails::from_refusal(&new).reason(), missing("b"));
}
