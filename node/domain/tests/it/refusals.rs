//! Rejection messages are stored in journals, so they must never change.

use node_domain::ids::Revision;
use node_domain::{Reason, Rejection};

/// Nodes of different releases must write identical records for a rejection, or their journals diverge.
#[test]
fn the_text_of_every_refusal_is_what_it_was_when_it_was_released() {
    let text = |text: &str| text.to_owned();
    let denied = |capability: &str, subject: &str, environment: &str| Rejection::Denied {
        principal: text("ana"),
        capability: text(capability),
        subject: text(subject),
        environment: text(environment),
        why: text("no rule allows it"),
    };
    let released = [
        (Rejection::NotAuthenticated, "the token is missing, unknown, expired or revoked"),
        (denied("read", "db/a", "production"), "ana may not read db/a in production: no rule allows it"),
        (denied("tokens", "", "the system"), "ana may not tokens  in the system: no rule allows it"),
        (Rejection::invalid("a b"), "a b"),
        (Rejection::not_found("secret", "a"), "secret a does not exist"),
        (
            Reason::VersionExpired { path: text("a"), version: 1, expired_ms: 5 }.into(),
            "a v1 is expired since 5 ms: put a new version",
        ),
        (Rejection::Conflict { path: text("a"), found: text("v2"), expected: text("v1") }, "a is at v2, not v1"),
        (Rejection::Exists { what: text("user"), name: text("ana") }, "user ana exists already"),
        (Rejection::Limit(text("too much")), "too much"),
        (Rejection::RequestReused(Revision(7)), "this request id was used for another request, at record 7"),
        (
            Rejection::Violation { principal: text("ana"), subject: text("a"), environment: text("b"), hint: text(": c") },
            "ana has no business in b (a): this attempt is recorded as a violation: c",
        ),
        (Rejection::Throttled { what: text("too many"), retry_ms: 9 }, "too many: try again in 9 ms"),
        (Rejection::Sealed { what: text("a"), hint: text(": b") }, "a is sealed: b"),
        (Rejection::NodeFault(text("a")), "the node that took the request failed: a"),
        (Rejection::NotLoggedIn(text("a")), "a"),
        (
            Rejection::UnwrappedBefore { at_ms: 3 },
            "it was unwrapped before, at 3 ms: unless that was you, somebody has intercepted it; revoke what was in it and ask for another",
        ),
        (
            Rejection::AgainstRule { path: text("a"), environment: text("b"), rule: text("c"), why: text("d") },
            "rule c refuses the value of a in b: d",
        ),
        (Rejection::RulesMoved { path: text("a"), rules: Revision(8) }, "the rules for a have changed at record 8: try again"),
        (Rejection::ApprovalRequired { action: text("a"), rule: text("b"), advice: text("c") }, "a requires approval (b): c"),
    ];
    for (rejection, words) in released {
        assert_eq!(node_domain::testing::audit_text(&rejection), words);
    }
}
