//! A record quotes only a bounded part of the caller's input, and never a token.

use super::*;
use node_domain::redaction::{contains_token, mask_tokens};
use node_domain::{Event, Rejection, limits};

/// A token in the format that the API generates: a prefix and 64 hex digits.
const PASTED: &str = "hf_000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
const PASTED_FOLDER: &str = "app/hf_000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f/";

#[test]
fn a_pasted_token_appears_in_no_record() {
    let mut outcome = given([added("app/db", 1)])
        .when("root", read(PASTED))
        .then_refuses("secret [a token] does not exist")
        .then_records(["secret.read production [a token] refused"])
        .when("root", list(PASTED_FOLDER))
        .then_records(["secret.list production app/[a token]/ done"])
        .when("root", search(PASTED_FOLDER))
        .then_records(["secret.search production app/[a token]/ done"])
        .when("root", query_audit(PASTED))
        .then_records(["audit.query - [a token] done"])
        .when("root", malformed(PASTED, PASTED))
        .then_refuses("[a token]")
        .then_records(["secret.put production [a token] refused"]);
    for request in [put(PASTED), put_if_absent(PASTED), copy("app/db", PASTED), rename("app/db", PASTED)] {
        let expected = "the name contains what looks like a token: choose another name, and revoke the token if it is real";
        outcome = outcome.when("root", request).then_refuses(expected);
        assert!(!format!("{:?}", outcome.decision).contains("00010203"), "{:?}", outcome.decision);
    }
}

#[test]
fn a_pasted_token_is_redacted_in_batch_reads_and_alerts() {
    let initial = given([added("app/db", 1), granted("ana", "read", "*")]);
    let outcome = initial.when("ana", read_many(vec![("app/db", None), (PASTED, None)]));
    assert!(outcome.decision.events.len() >= 2, "{:?}", outcome.decision.events);
    assert!(!format!("{:?}", outcome.decision).contains("00010203"), "{:?}", outcome.decision);
    assert!(!format!("{:?}", outcome.answer).contains("00010203"), "{:?}", outcome.answer);
}

#[test]
fn a_refusal_is_short_in_the_journal_however_long_its_cause() {
    let long: &'static str = "why ".repeat(1 << 20).leak();
    let outcome = given([]).when("root", malformed("a", long));
    let [Event::Refused { rejection, .. }, ..] = outcome.decision.events.as_slice() else {
        panic!("{:?}", outcome.decision.events.len())
    };
    assert_eq!(node_domain::testing::audit_text(rejection).len(), limits::REFUSAL_TEXT_BYTES_MAX);
    assert!(format!("{rejection:?}").len() < 3 * limits::REFUSAL_TEXT_BYTES_MAX, "its cause is cut too");
}

#[test]
fn the_size_hint_of_a_refusal_is_an_upper_bound() {
    let long = "w".repeat(1 << 20);
    let event = Event::Refused {
        operation: node_domain::operation::Operation::SecretPut,
        environment: String::new(),
        subject: long.clone(),
        rejection: Rejection::Conflict { path: long.clone(), found: long.clone(), expected: long },
    };
    assert!(event.size_hint() >= proto_record::codec::encoded_bytes(&event));
}

#[test]
fn tokens_are_masked_anywhere_in_a_text_and_similar_words_are_not() {
    let digits = "0123456789abcdef".repeat(4);
    for prefix in ["hf_", "hfs_", "hfw_"] {
        let text = format!("app/{prefix}{digits}/x, {prefix}{digits}");
        assert!(contains_token(&text));
        assert_eq!(mask_tokens(text), "app/[a token]/x, [a token]");
    }
    for word in ["hf_model", "hfs_", "app/hf_cafe", "half", "hf_0000", "h\u{e4}hf_"] {
        assert_eq!(mask_tokens(word.to_owned()), word);
    }
}

#[test]
fn the_text_of_a_refusal_is_truncated_and_redacted() {
    let long =
        Rejection::Conflict { path: "p".repeat(5000), found: "f".repeat(5000), expected: format!("hf_{}", "0".repeat(64)) };
    let Rejection::Conflict { path, found, expected } = long.sanitize() else { panic!("another refusal") };
    assert_eq!((path.len(), found.len()), (limits::REFUSAL_TEXT_BYTES_MAX, limits::REFUSAL_TEXT_BYTES_MAX));
    assert_eq!(expected, "[a token]");
}
