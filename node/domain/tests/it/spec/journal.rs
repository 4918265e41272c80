//! Every request leaves a record in the journal (audit log): operation, environment, subject, caller and outcome.

use super::*;
use node_domain::ids::Revision;
use node_domain::policy::Rule;
use node_domain::{Command, Event, RequestMeta, limits, testing};

/// A request, and its line in the journal without the outcome.
type Refused = (fn() -> Request, &'static str);

/// Every command, applied to the secret `a`, the principal `bob` or the policy `p`, with the journal line of its refusal.
pub(super) const EVERY_COMMAND: &[Refused] = &[
    (|| put("a"), "secret.put production a"),
    (|| put_if("a", 1), "secret.put production a"),
    (|| put_if_absent("a"), "secret.put production a"),
    (|| patch("a"), "secret.patch production a"),
    (|| read("a"), "secret.read production a"),
    (|| read_version("a", 1), "secret.read production a"),
    (|| set_metadata("a", described("x")), "secret.set-metadata production a"),
    (|| list("a"), "secret.list production a"),
    (|| search("a"), "secret.search production a"),
    (|| watch("a"), "secret.watch production a"),
    (|| history("a"), "secret.history production a"),
    (|| rollback("a", 1), "secret.rollback production a"),
    (|| delete("a"), "secret.delete production a"),
    (|| undelete("a"), "secret.undelete production a"),
    (|| destroy("a"), "secret.destroy production a"),
    (|| copy("a", "b"), "secret.copy production a"),
    (|| copy("b", "a"), "secret.copy production b"),
    (|| rename("a", "b"), "secret.move production a"),
    (|| rename("b", "a"), "secret.move production b"),
    (|| transact(vec![putting("a", None)]), "secret.transact production a"),
    (|| transact(vec![deleting("a")]), "secret.transact production a"),
    (|| transact(vec![checking("a", None)]), "secret.transact production a"),
    (|| create_environment("qa"), "environment.create qa -"),
    (|| create_token("bob", &["p"]), "token.create - bob"),
    (list_tokens, "token.list - -"),
    (|| Box::new(|_| Command::RevokeToken { accessor: BOBS_ACCESSOR }), "token.revoke - 020202020202020202020202"),
    (|| put_policy("p", vec![]), "policy.put - p"),
    (|| read_policy("p"), "policy.read - p"),
    (list_policies, "policy.list - -"),
    (|| delete_policy("p"), "policy.delete - p"),
    (|| query_audit("x"), "audit.query - x"),
    (|| promote(3), "cluster.promote - node-3"),
];

const BOBS_ACCESSOR: node_domain::ids::Accessor = node_domain::ids::Accessor([2; 12]);

#[test]
fn an_unauthenticated_request_leaves_one_record() {
    for (request, line) in EVERY_COMMAND {
        let outcome = given([added("a", 1)]).when("nobody", request()).then_is_not_authenticated();
        assert_eq!(outcome.lines(), [format!("{line} denied")]);
    }
}

#[test]
fn a_denied_request_leaves_one_record() {
    for (request, line) in EVERY_COMMAND {
        let outcome = given([granted("ana", "read", "zzz"), added("a", 1)]).when("ana", request());
        assert!(outcome.rejection().is_denial(), "{line}");
        assert_eq!(outcome.lines(), [format!("{line} denied")]);
        outcome.by("ana");
    }
}

#[test]
fn an_unauthenticated_batch_read_leaves_one_record() {
    given([added("a", 1)])
        .when("nobody", read_many(vec![("a", None), ("b", None)]))
        .then_is_not_authenticated()
        .then_records(["secret.read production a denied"]);
}

#[test]
fn journal_queries_and_cluster_requests_leave_a_record() {
    given([granted("ana", "audit", "*"), granted("bob", "cluster", "node-*")])
        .when("ana", query_audit("actor=bob"))
        .then_records(["audit.query - actor=bob done"])
        .when("bob", promote(3))
        .then_records(["cluster.promote - node-3 done"])
        .when("ana", promote(3))
        .then_denies("ana may not see or change the cluster (node-3): no rule allows it")
        .when("bob", query_audit("x"))
        .then_denies("bob may not read the journal: no rule allows it");
}

#[test]
fn audit_permission_on_some_paths_does_not_allow_queries_about_principals() {
    use node_domain::operation::Operation::{AuditQuery, AuditSeen, AuditTotals};
    let audit_request = |operation| -> Request { Box::new(move |_| Command::Audit { operation, subject: "app/build".into() }) };
    let world = given([granted("ana", "audit", "app/*"), granted("ana", "audit", "+")]);
    for operation in [AuditQuery, AuditSeen, AuditTotals] {
        world.clone().when("ana", audit_request(operation)).then_denies("ana may not read the journal: no rule allows it");
    }
    // The same applies to a caller who is denied every single name.
    let world = world.and(granted("ana", "audit", "*")).and(denied("ana", "audit", "+"));
    world.when("ana", audit_request(AuditQuery)).then_denies("ana may not read the journal: policy of-ana denies +");
}

#[test]
fn audit_and_cluster_commands_accept_only_their_own_operations() {
    use node_domain::operation::Operation;
    const NOT_A_QUERY: &str = "is not a journal query";
    const NOT_A_CLUSTER_OPERATION: &str = "is not an operation of the cluster";
    let queries = ["query", "tail", "export", "head", "seen", "totals", "access"];
    let world = given([]);
    for operation in Operation::ALL {
        let word = operation.word();
        let audit_result = world.clone().when("root", audit_as(*operation));
        // Readers, proofs and reports have their own commands.
        match word.strip_prefix("audit.").is_some_and(|verb| queries.contains(&verb)) {
            true => drop(audit_result.then_records([&format!("{word} - x done")])),
            false => {
                drop(audit_result.then_refuses(&format!("{word} {NOT_A_QUERY}")).then_records([&format!("{word} - x refused")]))
            }
        }
        let cluster_result = world.clone().when("root", cluster_as(*operation));
        // The first record of a timeline cannot be requested.
        let first = [Operation::Found, Operation::ClusterRestored, Operation::ClusterRecovered].contains(operation);
        match word.starts_with("cluster.") && !first {
            true => drop(cluster_result.then_records([&format!("{word} - node-3 done")])),
            false => drop(
                cluster_result
                    .then_refuses(&format!("{word} {NOT_A_CLUSTER_OPERATION}"))
                    .then_records([&format!("{word} - node-3 refused")]),
            ),
        }
    }
}

#[test]
fn a_malformed_request_leaves_a_record_that_quotes_it() {
    given([granted("ana", "read", "zzz")])
        .when("ana", malformed("db//password", "path \"db//password\": no segment may be empty"))
        .then_refuses("path \"db//password\": no segment may be empty")
        .then_records(["secret.put production db//password refused"])
        .by("ana")
        .when("nobody", malformed("db//password", "whatever"))
        .then_is_not_authenticated()
        .then_records(["secret.put production db//password denied"]);
}

#[test]
fn the_record_of_an_unauthenticated_request_has_a_bounded_size() {
    use node_domain::operation::Operation;
    let long = |text: &str| text.repeat(100_000);
    let commands = [
        Command::Malformed {
            operation: Operation::SecretPut,
            environment: long("é"),
            subject: long("ü"),
            rejection: node_domain::Rejection::invalid("the path does not parse"),
        },
        Command::List { environment: environment("production"), prefix: long("ß") },
        Command::Audit { operation: Operation::AuditQuery, subject: long("x") },
        Command::ReadMany { environment: environment("production"), items: vec![(path("a"), None); 1000] },
    ];
    for who in ["nobody", "root"] {
        for command in commands.clone() {
            let outcome = given([]).when(who, Box::new(|_| command));
            outcome.rejection();
            let leaf = outcome.decision.leaf(0, Revision(1), &[0; 16], 1);
            assert!(
                leaf.len() < 8 * limits::TEXT_BYTES_MAX,
                "{} bytes for {:?}",
                leaf.len(),
                outcome.decision.events[0].operation()
            );
        }
    }
}

#[test]
fn the_source_of_a_request_is_truncated_at_a_character_boundary() {
    let mut world = given([]);
    let source = format!("12/{}", "é".repeat(limits::SOURCE_BYTES_MAX));
    let meta = RequestMeta { credential: None, request: [1; 16], fingerprint: 1, source, address: None };
    world.now = world.now.plus_ms(1);
    let outcome = world.decide(meta, Command::ListEnvironments).then_is_not_authenticated();
    assert!(outcome.decision.source.len() <= limits::SOURCE_BYTES_MAX);
    assert!(outcome.decision.source.ends_with('é'));
}

#[test]
fn timestamps_increase_even_if_the_leaders_clock_goes_back() {
    let outcome = given([]).when("root", transact(vec![putting("a", None), putting("b", None), putting("c", None)]));
    let before = outcome.world.state.stamp();
    let outcome = outcome.and(earlier_ms(3_600_000)).when("root", put("a"));
    assert_eq!(outcome.decision.stamp.0, before.0 + 1);
    assert_eq!(outcome.world.state.stamp(), outcome.decision.stamp);
}

#[test]
fn a_rule_can_list_many_capabilities_explicitly() {
    let everything: Vec<Rule> =
        vec![rule("read create update list metadata delete destroy tokens policies environments audit cluster", "*")];
    given([
        done(put_policy("p", vec![])),
        done(put_policy("all", everything)),
        added("a", 1),
        holds_token("ana", &["all", "p"], 0),
    ])
    .when("ana", read("a"))
    .then_reads(["a v1"]);
}

#[test]
fn a_decision_too_large_for_a_log_entry_is_refused() {
    let observed = |bytes: usize| {
        let operation = node_domain::operation::Operation::SecretList;
        let environment = None;
        vec![Event::Observed { operation, environment, subject: "x".repeat(bytes) }]
    };
    assert!(testing::check_size(observed(1000)).is_ok());
    let refused = testing::check_size(observed(limits::DECISION_BYTES_MAX)).unwrap_err();
    assert!(refused.to_string().contains("split it into smaller requests"), "{refused}");
}
