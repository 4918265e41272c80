//! Typed reasons: what callers get, what is recorded, and what members of the previous release get instead.

use super::world::{Asked, STAGING};
use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::ids::Revision;
use node_domain::migration::LEVEL_MIN;
use node_domain::operation::Operation;
use node_domain::rejection::Access;
use node_domain::testing::audit_text;
use node_domain::{Command, Event, ObjectKind, Reason, Rejection, RejectionKind};
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;

fn access() -> Access {
    Access {
        principal: "ana".into(),
        capability: "approve".into(),
        subject: "promotion 7".into(),
        environment: "production".into(),
    }
}

/// One of each reason. Fields of the same type have different values, so that swapping two changes the stored bytes.
fn examples() -> Vec<Reason> {
    let mut fields = proto_reason::fields_from_header(
        r#"{"kind": "change-request", "name": "7", "principal": "ana", "capability": "approve", "subject": "promotion 7",
            "environment": "production", "detail": "; the rate limit", "promotion": 7, "readable_in": "staging", "path": "db/a",
            "found": 3, "expected": 2, "object": "policy deploy", "id": 9, "approvals": 1, "needed": 4, "store": "aws", "route": "in",
            "dependents": "secrets (a, b)", "only_secrets": true, "version": 5, "expired_ms": 1797608577750, "age_s": 90,
            "retry_ms": 250, "policies_max": 32, "bytes_max": 65536, "values_max": 100, "kinds": "deny-rule",
            "done": 6, "total": 8}"#,
    );
    fields["policies_max"] = node_domain::limits::TOKEN_POLICIES_MAX.into();
    Reason::CODES
        .iter()
        .map(|code| Reason::from_fields(code, &fields).unwrap_or_else(|| panic!("{code} has no example")))
        .collect()
}

/// The number of reasons that the previous release has.
const PREVIOUS_REASONS: usize = 39;

fn recorded_text(outcome: &Asked) -> String {
    Leaf::decode(&outcome.decision.leaf(0, Revision(1), &[0; 16], 1)).unwrap().reason.to_owned()
}

#[test]
fn the_code_the_fields_and_the_bytes_of_every_reason_never_drift() {
    let line = |reason: &Reason| {
        let mut names: Vec<String> = reason.fields().keys().cloned().collect();
        names.sort();
        let bytes = hex(&codec::encode(Kind::Event, reason));
        (reason.code().to_owned(), format!("{} [{}] {bytes}", reason.kind().word(), names.join(" ")))
    };
    assert_golden("reasons", &examples().iter().map(line).collect::<Vec<_>>());
}

#[test]
fn every_reason_is_rebuilt_from_its_code_and_fields() {
    for reason in examples() {
        assert_eq!(Reason::from_fields(reason.code(), &reason.fields()).as_ref(), Some(&reason));
        assert_eq!(reason.access().is_some(), reason.kind() == RejectionKind::Denied, "{reason:?}");
        assert_eq!(reason.clone().denial_mut().is_some(), reason.kind() == RejectionKind::Denied, "{reason:?}");
    }
}

#[test]
fn the_refusals_of_old_records_keep_their_reasons() {
    let denied = |why: &str| Rejection::denied(access(), format!("{why}; the rate limit"));
    let conflict = |path: &str, found: &str, expected: &str| Rejection::Conflict {
        path: path.into(),
        found: found.into(),
        expected: expected.into(),
    };
    let unreadable = |state: &str, hint: &str| Rejection::NotReadable {
        path: "db/a".into(),
        version: 5,
        state: state.into(),
        hint: hint.into(),
    };
    let sealed = |hint: &str| Rejection::Sealed { what: "environment production".into(), hint: hint.into() };
    let throttled = |what: &str| Rejection::Throttled { what: what.into(), retry_ms: 250 };
    let stored = [
        Rejection::NotFound { what: "change request".into(), name: "7".into() },
        Rejection::Exists { what: "change request".into(), name: "7".into() },
        denied("no rule allows it"),
        denied("environment production does not exist"),
        denied("the principal is suspended"),
        denied("the limit on distinct secrets is reached"),
        denied("the detection rule canary protects it, unless an administrator silences that rule"),
        denied(""),
        Rejection::Violation {
            principal: "ana".into(),
            subject: "promotion 7".into(),
            environment: "production".into(),
            hint: ": the one for staging is staging:promotion 7".into(),
        },
        conflict("db/a", "v3", "v2"),
        conflict("policy deploy", "v3", "v2"),
        conflict("promotion 9", "1 of 4 approvals; the rate limit", "approved"),
        conflict("change request 9", "1 of 4 approvals; the rate limit", "approved"),
        conflict("db/a", "pulled from store aws by route in", "changed in that store"),
        conflict("db/a", "in the folder of pull route in", "created in store aws"),
        conflict("environment production", "in use by secrets (a, b)", "unused"),
        unreadable("expired since 1797608577750 ms", ": put a new version"),
        unreadable("deleted", ": undelete it, or name another version"),
        unreadable("destroyed", ": its value is permanently deleted"),
        unreadable("stale", ": store aws last confirmed it 90 s ago, which is longer than its route allows"),
        sealed(": run holdfast env unseal production"),
        sealed(": it was sealed; the rate limit"),
        throttled("; the rate limit"),
        throttled("this node is checking too many passwords at once"),
        Rejection::invalid("a token needs 1 to 256 policies, or a role"),
        Rejection::Limit("the requested values exceed 65536 bytes in total: request fewer at once".into()),
    ];
    let absent = [(0, 2), (3, 0)].map(|(found, expected)| Reason::SecretVersion { path: "a".into(), found, expected });
    let absent = [conflict("a", "absent", "v2"), conflict("a", "v3", "absent")].into_iter().zip(absent);
    // They are in the order of the table. No old record has one of its later reasons.
    for (old, reason) in stored.into_iter().zip(examples()).chain(absent) {
        assert_eq!(old.reason().as_ref(), Some(&reason));
        assert_eq!((old.to_string(), old.kind()), (reason.to_string(), reason.kind()));
        assert_eq!(old.retry_ms(), Rejection::from(reason).retry_ms());
    }
}

#[test]
fn a_reason_is_recorded_only_once_every_member_can_decode_it() {
    for (position, reason) in examples().into_iter().enumerate() {
        let is_kept_at = |level| {
            let mut rejection = Rejection::from(reason.clone());
            rejection.adapt_to_level(level);
            matches!(rejection, Rejection::Reason(_))
        };
        assert_eq!(is_kept_at(LEVEL_MIN), position < PREVIOUS_REASONS, "{reason:?}");
        assert!(is_kept_at(node_domain::operation::NEWEST_LEVEL), "{reason:?}");
    }
}

#[test]
fn every_kind_of_object_keeps_its_word_its_position_and_its_stored_noun() {
    let line = |kind: &ObjectKind| {
        let missing = Rejection::missing(*kind, "a");
        assert_eq!(missing.reason(), Some(Reason::Missing { kind: *kind, name: "a".into() }));
        (kind.word().to_owned(), format!("{} {}", hex(&codec::encode(Kind::Event, kind)), audit_text(&missing)))
    };
    assert_golden("object_kinds", &ObjectKind::ALL.iter().map(line).collect::<Vec<_>>());
    assert_eq!(Rejection::not_found("active token of", "ana").code(), "not-found");
}

#[test]
fn a_denial_keeps_its_reason_when_it_is_explained_or_renamed() {
    let denial = Rejection::from(Reason::Suspended { access: access(), detail: " for now".into() });
    let changed = denial.with_detail("; ask").with_access(|access| access.capability = "write".into());
    let access = Access { capability: "write".into(), ..access() };
    assert_eq!(changed.reason(), Some(Reason::Suspended { access, detail: " for now; ask".into() }));
    assert_eq!(changed.explanation(), "the principal is suspended for now; ask");
}

#[test]
fn a_new_record_has_the_code_and_the_message_that_the_caller_got() {
    let outcome = given([granted_in(STAGING, "ana", "read", "*")]).when("ana", read("db/a"));
    let message = "ana has no access to production (db/a); the attempt was recorded as a violation";
    assert_eq!(outcome.rejection().to_string(), message);
    assert_eq!(recorded_text(&outcome), message);
    let Event::Refused { rejection: Rejection::Recorded(recorded), .. } = &outcome.decision.events[0] else { panic!("no code") };
    assert_eq!(recorded.code, "no-access");
    assert!(outcome.decision.events.len() > 1, "the violation raises an alert");
}

#[test]
fn with_a_member_of_the_previous_release_a_new_reason_is_only_its_message() {
    let reason = Reason::DroppedFields { path: "a".into() };
    let (environment, subject, rejection) = ("production".into(), "a".into(), reason.clone().into());
    let refused = Command::Malformed { operation: Operation::SecretPut, environment, subject, rejection };
    let outcome = given_at(LEVEL_MIN, []).when("root", Box::new(|_| refused)).then_refuses(&reason.to_string());
    assert_eq!(outcome.rejection(), Rejection::invalid(reason.to_string()));
}

#[test]
fn the_items_of_a_batch_have_reasons_too() {
    let outcome = given([granted("ana", "read", "app/*")]).when("ana", read_many(vec![("db/a", None)]));
    let Ok(node_domain::CommandReply::Readable(items)) = &outcome.answer else { panic!("{:?}", outcome.answer) };
    assert!(matches!(items[0], Err(Rejection::Reason(_))));
    let Event::Refused { rejection: Rejection::Recorded(recorded), .. } = &outcome.decision.events[0] else { panic!("no code") };
    assert_eq!(recorded.code, "no-rule");
}

#[test]
fn messages_show_versions_and_times_as_people_read_them() {
    let conflict = |found, expected| Rejection::conflict(&path("db/a"), found, expected).to_string();
    assert_eq!(conflict(2, 1), "db/a is at v2, not v1");
    assert_eq!(conflict(1, 0), "db/a already exists (version 1)");
    assert_eq!(conflict(0, 3), "db/a does not exist, but version 3 was expected");
    let state = |found: &str| Rejection::Conflict { path: "a".into(), found: found.into(), expected: "live".into() }.to_string();
    assert_eq!(state("v3 (deleted)"), "a is at v3 (deleted), not live");
    assert_eq!(state("destroyed"), "a is destroyed, but must be live");
    let expired = Reason::VersionExpired { path: "db/a".into(), version: 2, expired_ms: 1_797_608_577_750 };
    assert_eq!(expired.to_string(), "db/a v2 expired at 2026-12-18T15:42:57Z: put a new version");
    assert!(Rejection::UnwrappedBefore { at_ms: 1_797_608_577_000 }.to_string().contains("at 2026-12-18T15:42:57Z:"));
}
