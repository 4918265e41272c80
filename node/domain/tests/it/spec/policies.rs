//! Policies are changed by name and apply immediately. The root policy is immutable.

use super::*;
use node_domain::limits;
use node_domain::policy::{AccessRequest, TestedCaller, Verdict};
use node_domain::replay::{RecordedRequest, Replay};

#[test]
fn each_change_increments_the_policy_version() {
    given([])
        .when("root", put_policy("p", vec![rule("read", "*")]))
        .then_versions([1])
        .then_records(["policy.put - p done"])
        .when("root", put_policy("p", vec![]))
        .then_versions([2]);
}

#[test]
fn a_changed_policy_applies_immediately_to_existing_tokens() {
    given([granted("ana", "read", "*"), added("a", 1), done(put_policy("of-ana", vec![rule("list", "*")]))])
        .when("ana", read("a"))
        .then_denies("ana may not read a in production: no rule allows it")
        .when("ana", list(""))
        .then_is_done();
}

#[test]
fn the_root_policy_is_built_in_and_cannot_be_changed_or_deleted() {
    given([granted("ana", "policies", "*")])
        .when("root", put_policy("root", vec![]))
        .then_refuses("the policy root cannot be changed")
        .then_records(["policy.put - root refused"])
        .when("ana", put_policy("root", vec![]))
        .then_refuses("the policy root cannot be changed")
        .when("root", delete_policy("root"))
        .then_refuses("the policy root cannot be changed")
        .then_records(["policy.delete - root refused"])
        .when("root", read_policy("root"))
        .then_records(["policy.read - root done"]);
}

#[test]
fn an_unknown_policy_cannot_be_read_or_deleted() {
    given([])
        .when("root", read_policy("p"))
        .then_refuses("policy p does not exist")
        .then_records(["policy.read - p refused"])
        .when("root", delete_policy("p"))
        .then_refuses("policy p does not exist")
        .then_records(["policy.delete - p refused"]);
}

#[test]
fn a_placeholder_policy_allows_nothing_and_replaces_no_existing_policy() {
    let await_policy =
        |name: &'static str| -> Request { Box::new(move |_| node_domain::Command::AwaitPolicy { name: policy(name) }) };
    let world = given([done(put_policy("team", vec![rule("read", "*")]))]);
    let outcome = world.when("root", await_policy("team")).then_records(["policy.read - team done"]);
    assert_eq!(outcome.world.state.policy(&policy("team")).unwrap().native_rules().len(), 1);
    let outcome = outcome.when("root", await_policy("new")).then_records(["policy.put - new done"]);
    assert!(outcome.world.state.policy(&policy("new")).unwrap().is_empty());
    outcome
        .world
        .and(granted("ana", "read", "*"))
        .when("ana", await_policy("new"))
        .then_denies("ana may not see or change policies (new): no rule allows it");
}

#[test]
fn changing_policies_needs_the_capability_on_their_names() {
    given([granted("ana", "policies", "team-*"), done(put_policy("other", vec![]))])
        .when("ana", put_policy("team-db", vec![rule("read", "db/*")]))
        .then_versions([1])
        .when("ana", delete_policy("team-db"))
        .then_records(["policy.delete - team-db done"])
        .when("ana", put_policy("other", vec![]))
        .then_denies("ana may not see or change policies (other): no rule allows it")
        .then_records(["policy.put - other denied"])
        .when("ana", delete_policy("other"))
        .then_denies("ana may not see or change policies (other): no rule allows it")
        .when("ana", list_policies())
        .then_denies("ana may not see or change policies: no rule allows it");
}

#[test]
fn the_holder_of_a_policy_may_read_it() {
    given([granted("ana", "read", "db/*"), granted("bob", "read", "db/*")])
        .when("ana", read_policy("of-ana"))
        .then_records(["policy.read - of-ana done"])
        .when("ana", read_policy("of-bob"))
        .then_denies("ana may not see or change policies (of-bob): no rule allows it")
        .then_records(["policy.read - of-bob denied"]);
}

#[test]
fn a_policy_has_at_most_256_rules() {
    given([])
        .when("root", put_policy("p", vec![rule("read", "*"); limits::POLICY_RULES_MAX + 1]))
        .then_refuses("a policy has at most 256 rules")
        .when("root", put_policy("p", vec![rule("read", "*"); limits::POLICY_RULES_MAX]))
        .then_versions([1]);
}

#[test]
fn listing_policies_is_recorded() {
    given([granted("ana", "policies", "*")]).when("ana", list_policies()).then_records(["policy.list - - done"]).by("ana");
}

#[test]
fn only_root_can_change_a_policy_that_it_holds() {
    given([granted("ana", "policies read", "*"), done(put_policy("other", vec![]))])
        .when("ana", put_policy("of-ana", vec![rule("read create update", "*")]))
        .then_denies_because(
            "ana may not write policy of-ana in the system: you cannot change a policy that you hold, unless you hold the \
             policy root",
        )
        .then_records(["policy.put - of-ana denied"])
        .when("ana", delete_policy("of-ana"))
        .then_denies_because(
            "ana may not write policy of-ana in the system: you cannot change a policy that you hold, unless you hold the \
             policy root",
        )
        .when("ana", put_policy("other", vec![rule("read", "*")]))
        .then_versions([2])
        .and(holds_token("ana", &["of-ana", "other", "root"], 0))
        .when("ana", put_policy("of-ana", vec![]))
        .then_versions([2]);
}

#[test]
fn a_policy_held_through_a_role_is_held() {
    given([
        granted("ana", "policies", "*"),
        done(put_policy("db", vec![])),
        done(put_role("dba", &["db"])),
        holds_roles("ana", &["of-ana"], &["dba"]),
    ])
    .when("ana", put_policy("db", vec![rule("destroy", "*")]))
    .then_denies_because(
        "ana may not write policy db in the system: you cannot change a policy that you hold, unless you hold the policy root",
    )
    .when("ana", read_policy("db"))
    .then_is_done();
}

#[test]
fn any_caller_can_test_their_own_permissions_and_the_query_is_recorded() {
    given([granted("ana", "read", "db/*")])
        .when("ana", test_policy(question(TestedCaller::Oneself, "db/password")))
        .then_records(["policy.test production read db/password as oneself done"])
        .by("ana");
}

#[test]
fn testing_the_permissions_of_others_needs_the_capability_on_all_policies() {
    given([granted("ana", "policies", "team-*"), granted("bob", "policies", "*")])
        .when("ana", test_policy(question(TestedCaller::Principal(principal("bob")), "a")))
        .then_denies("ana may not see or change policies: no rule allows it")
        .then_records(["policy.test production read a denied"])
        .when("bob", test_policy(question(TestedCaller::Principal(principal("ana")), "a")))
        .then_records(["policy.test production read a as ana done"]);
}

#[test]
fn a_policy_test_reports_the_deciding_rule_and_all_matching_rules() {
    let world = given([
        granted("ana", "read", "*"),
        denied_when("ana", "read", "db/*", within(&["10.0.0.0/8"])),
        denied("ana", "list", "db/*"),
    ]);
    let own = world.state.token_by_accessor(&world.accessor("ana")).unwrap();
    let evaluate = |address: Option<&str>| {
        let question =
            AccessRequest { address: address.map(|text| text.parse().unwrap()), ..question(TestedCaller::Oneself, "db/a") };
        question.evaluate(&world.state, own).unwrap().remove(0).1
    };
    let inside = evaluate(Some("10.1.1.1"));
    assert!(matches!(&inside.verdict, Verdict::Denied(ground) if ground.index == 1));
    assert_eq!(inside.considered.iter().map(|rule| rule.unmet).collect::<Vec<_>>(), [None, None]);
    let outside = evaluate(Some("192.168.1.1"));
    assert!(matches!(&outside.verdict, Verdict::Allowed(ground) if ground.index == 0));
    let why = outside.considered[1].unmet.unwrap().to_string();
    assert_eq!(why, "the address 192.168.1.1 is not in the rule's networks");
    assert!(matches!(evaluate(None).verdict, Verdict::Denied(_)), "a deny rule applies if the address is unknown");
}

#[test]
fn testing_an_unknown_principal_policy_or_role_fails() {
    let world = given([]);
    let own = world.state.token_by_accessor(&world.accessor("root")).unwrap();
    let evaluate = |whom| question(whom, "a").evaluate(&world.state, own).unwrap_err().to_string();
    assert_eq!(evaluate(TestedCaller::Principal(principal("zoe"))), "active token of zoe does not exist");
    assert_eq!(evaluate(TestedCaller::Holder { policies: vec![policy("p")], roles: vec![] }), "policy p does not exist");
    assert_eq!(evaluate(TestedCaller::Holder { policies: vec![], roles: vec![role("r")] }), "role r does not exist");
}

#[test]
fn a_cached_result_for_one_holder_is_never_returned_for_another() {
    let world =
        given([done(put_policy("p", vec![rule("read", "*")])), done(put_policy("q", vec![])), done(put_role("r", &["p"]))]);
    let own = world.state.token_by_accessor(&world.accessor("root")).unwrap();
    // Hypothetical tokens all have the same accessor.
    let is_permitted = |policies: &[&str], roles: &[&str]| {
        let policies = policies.iter().map(|name| policy(name)).collect();
        let whom = TestedCaller::Holder { policies, roles: roles.iter().map(|name| role(name)).collect() };
        question(whom, "a").evaluate(&world.state, own).unwrap().remove(0).1.verdict.is_allowed()
    };
    assert_eq!(
        (is_permitted(&["p"], &[]), is_permitted(&["q"], &[]), is_permitted(&["q"], &["r"]), is_permitted(&["q"], &[])),
        (true, false, true, false)
    );
}

#[test]
fn an_auditor_reads_policies_unless_a_rule_denies_that_and_changes_none() {
    let policies = [done(put_policy("open", vec![])), done(put_policy("hidden", vec![]))];
    let world = policies.into_iter().fold(given([granted("eve", "audit", "*"), denied("eve", "policies", "hidden")]), World::and);
    let world = world.when("eve", read_policy("open")).then_is_done();
    for request in [read_policy("hidden"), simulate_policy("hidden", vec![]), put_policy("open", vec![])] {
        assert!(world.clone().when("eve", request).rejection().is_denial());
    }
}

#[test]
fn simulating_needs_the_journal() {
    given([granted("ana", "policies", "*"), granted("bob", "audit", "*")])
        .when("ana", simulate_policy("p", vec![]))
        .then_denies("ana may not read the journal: no rule allows it")
        .then_records(["policy.simulate - p denied"])
        .when("bob", simulate_policy("p", vec![rule("read", "*"); limits::POLICY_RULES_MAX + 1]))
        .then_refuses("a policy has at most 256 rules")
        .when("bob", simulate_policy("p", vec![]))
        .then_records(["policy.simulate - p done"]);
}

#[test]
fn a_replay_reports_changed_outcomes_and_requests_that_it_cannot_evaluate() {
    let mut world =
        given([granted("ana", "read create", "*"), granted("bob", "read", "web/*"), added("db/a", 1), added("web/a", 1)]);
    let mut decisions = Vec::new();
    for (who, request) in [
        ("ana", read("db/a")),
        ("ana", read("db/a")),
        ("ana", read("web/a")),
        ("ana", put("new")),
        ("ana", lookup_self()),
        ("bob", read("db/a")),
        ("nobody", read("db/a")),
        ("ana", copy("db/a", "db/b")),
    ] {
        let outcome = world.when(who, request);
        decisions.push((outcome.world.state.revision().0, outcome.decision.clone()));
        world = outcome.world;
    }
    let gone = world.when("bob", read("web/a"));
    decisions.push((gone.world.state.revision().0, gone.decision.clone()));
    let world = gone.when("root", revoke("bob")).then_is_done();
    let mut replay = Replay::new(&world.state, policy("of-ana"), vec![rule("read", "web/*"), rule("create", "*")]);
    for (last, decision) in &decisions {
        let first = last + 1 - decision.events.len() as u64;
        for (seq, event) in (first..).zip(&decision.events) {
            let actor = decision.actor.as_ref().map_or("-", |actor| actor.as_str());
            let stamp = decision.stamp;
            replay.replay(&RecordedRequest { seq, stamp, actor, accessor: decision.accessor, address: None, event });
        }
    }
    let changes: Vec<_> = replay
        .changes()
        .map(|(allowed, actor, operation, environment, subject, change)| {
            format!("{actor} {operation} {environment} {subject} {} {}", if allowed { "allowed" } else { "denied" }, change.count)
        })
        .collect();
    assert_eq!(changes, ["ana secret.read production db/a denied 3"]);
    let counts = replay.counts();
    assert_eq!((counts.same, counts.denied, counts.allowed), (3, 3, 0));
    assert_eq!((counts.token_gone, counts.without_token, counts.need_nothing, counts.unknown), (2, 1, 1, 0));
    assert_eq!(world.state.policy(&policy("of-ana")).unwrap().version(), 1, "the replay changed nothing");
}
