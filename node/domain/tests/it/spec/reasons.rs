//! Typed reasons: what callers get, what is recorded, and what members of 0.5.0 get instead.

use super::world::{Asked, STAGING};
use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::ids::Revision;
use node_domain::rejection::{Access, REASONS_LEVEL};
use node_domain::testing::audit_text;
use node_domain::{Event, ObjectKind, Reason, Rejection, RejectionKind};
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

fn in_released_format(reason: &Reason) -> Rejection {
    let mut rejection = Rejection::from(reason.clone());
    rejection.adapt_to_level(REASONS_LEVEL - 1);
    rejection
}

/// The number of reasons that `REASONS_LEVEL` has.
fn first_reasons() -> usize {
    Reason::CODES.iter().position(|code| *code == "upstream-failed").unwrap() + 1
}

fn recorded_text(outcome: &Asked) -> String {
    Leaf::decode(&outcome.decision.leaf(0, Revision(1), &[0; 16], 1)).unwrap().reason.to_owned()
}

fn world_with_staging_reader(level: u32) -> World {
    given([members::at_feature_level(level), granted_in(STAGING, "ana", "read", "*")])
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
fn a_reason_survives_the_form_that_older_members_understand() {
    // These are never rejections of the domain, so no member sends or records them.
    let outside = [
        "login-overload",
        "unauthenticated-overload",
        "unauthenticated-too-large",
        "partial-transfer",
        "repeated-share",
        "external-system",
        "no-backup-location",
        "root-key-pending",
        "proxy-busy",
        "upstream-failed",
        // Only a cluster with reasons has proxies.
        "proxy-rule",
        "proxy-rate-limit",
        "proxy-paused",
    ];
    let at_version_zero = [(0, 2), (3, 0)].map(|(found, expected)| Reason::SecretVersion { path: "a".into(), found, expected });
    for reason in examples().into_iter().take(first_reasons()).chain(at_version_zero) {
        let old = in_released_format(&reason);
        assert!(!matches!(old, Rejection::Reason(_)), "{reason:?}");
        assert!(old.to_string().ends_with(&reason.to_string()), "{old}");
        if !outside.contains(&reason.code()) {
            assert_eq!(old.to_string(), reason.to_string());
            assert_eq!(old.reason().as_ref(), Some(&reason));
            assert_eq!(old.kind(), reason.kind());
            assert_eq!(old.retry_ms(), Rejection::from(reason).retry_ms());
        }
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
        assert_eq!(is_kept_at(REASONS_LEVEL), position < first_reasons(), "{reason:?}");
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
    let outcome = world_with_staging_reader(REASONS_LEVEL).when("ana", read("db/a"));
    let message = "ana has no access to production (db/a); the attempt was recorded as a violation";
    assert_eq!(outcome.rejection().to_string(), message);
    assert_eq!(recorded_text(&outcome), message);
    let Event::Refused { rejection: Rejection::Recorded(recorded), .. } = &outcome.decision.events[0] else { panic!("no code") };
    assert_eq!(recorded.code, "no-access");
    assert!(outcome.decision.events.len() > 1, "the violation raises an alert");
}

#[test]
fn with_an_older_member_the_reply_and_the_record_are_those_of_its_release() {
    let outcome = world_with_staging_reader(REASONS_LEVEL - 1).when("ana", read("db/a"));
    assert!(matches!(outcome.rejection(), Rejection::Violation { .. }));
    assert_eq!(outcome.rejection().code(), "no-access");
    assert_eq!(recorded_text(&outcome), "ana has no business in production (db/a): this attempt is recorded as a violation");
}

#[test]
fn the_items_of_a_batch_follow_the_level_too() {
    for level in [REASONS_LEVEL - 1, REASONS_LEVEL] {
        let world = given([members::at_feature_level(level), granted("ana", "read", "app/*")]);
        let outcome = world.when("ana", read_many(vec![("db/a", None)]));
        let Ok(node_domain::CommandReply::Readable(items)) = &outcome.answer else { panic!("{:?}", outcome.answer) };
        assert_eq!(matches!(items[0], Err(Rejection::Reason(_))), level == REASONS_LEVEL);
        let Event::Refused { rejection, .. } = &outcome.decision.events[0] else { panic!("not recorded") };
        assert_eq!(matches!(rejection, Rejection::Recorded(_)), level == REASONS_LEVEL);
        assert_eq!(rejection.code(), "no-rule");
    }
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
