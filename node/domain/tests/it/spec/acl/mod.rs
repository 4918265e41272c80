//! Vault policies. `cluster-tests/drills/vault-policies.sh` compares their evaluation with a real OpenBao.

mod compiled;
mod could_access;
mod delegation;
mod evaluation;
mod native;
mod oracle;
mod upgrade;

use super::matrix::samples::Sample;
use super::matrix::ways::DisclosurePath;
use super::*;
use crate::golden::assert_golden;
use node_domain::areas::acl::{AclCommand, AclEvent};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow};
use node_domain::operation::Operation;
use node_domain::policy::Rule;
use node_domain::policy::acl::{AclCapability, AclPolicy, AclRequest, AclRule, Constraints, ParameterValue, Scope};
use node_domain::state::StateRow;
use node_domain::state::acl::AclDecision;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use std::sync::Arc;

/// Patterns, each with its capabilities.
type Lines<'a> = &'a [(&'a str, &'a str)];

fn acl_rule(pattern: &str, capability_names: &str) -> AclRule {
    AclRule::new(
        pattern,
        &capability_names.split_whitespace().map(|word| AclCapability::parse(word).unwrap()).collect::<Vec<_>>(),
    )
}

fn acl_policy(name: &str, lines: Lines<'_>) -> AclPolicy {
    let rules = lines.iter().map(|(pattern, words)| acl_rule(pattern, words)).collect();
    AclPolicy { name: policy(name), namespace: None, rules, text: format!("{lines:?}") }
}

fn acl_request(command: AclCommand) -> Request {
    Box::new(move |_| Command::Area(Box::new(AreaCommand::Acl(command))))
}

fn put_acl(policy: AclPolicy) -> Request {
    acl_request(AclCommand::Put { policy: Arc::new(policy), summary: Vec::new() })
}

pub(super) fn acl_policy_written(name: &str, lines: Lines<'_>) -> Fact {
    done(put_acl(acl_policy(name, lines)))
}

fn request_for(operation: &str, path: &str) -> AclRequest {
    let scope = if path.starts_with("secret/") { Scope::Secrets } else { Scope::Other };
    AclRequest::new(AclCapability::parse(operation).unwrap(), path, scope)
}

/// Wraps the command in this Vault API request.
fn via_vault_api(request: AclRequest, command: Request) -> Request {
    Box::new(move |world| Command::Vault { request: Arc::new(request), command: Box::new(command(world)) })
}

fn allows(world: &World, who: &str, request: &AclRequest) -> bool {
    let token = world.state.token(&world.credential(who)).unwrap();
    matches!(world.state.acl(token, request).unwrap().evaluate(request), AclDecision::Delegated { .. } | AclDecision::Default)
}

/// Whether the permission check lets the command pass.
fn is_permitted(world: &World, who: &str, command: Request) -> bool {
    !world.clone().when(who, command).answer.is_err_and(|rejection| rejection.is_denial())
}

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let confirm = acl_request(AclCommand::Confirm { policy: Arc::new(acl_policy("team", &[("secret/*", "read")])), version: 1 });
    (operation == Operation::PolicyEnforce).then(|| (Sample::Asked(confirm), Vec::new()))
}

#[test]
fn writing_a_vault_policy_is_recorded_and_native_rules_replace_it() {
    let outcome = given([]).when("root", put_acl(acl_policy("app", &[("secret/*", "read")])));
    let world = outcome.then_records(["policy.put - app done", "policy.enforce - app done"]).then_is_done();
    assert!(world.state.areas().acl.get("app").is_some());
    for change in [put_policy("app", Vec::new()), delete_policy("app")] {
        assert!(world.clone().when("root", change).then_is_done().state.areas().acl.get("app").is_none());
    }
}

#[test]
fn invalid_patterns_are_refused() {
    for (pattern, why) in [
        ("secret/+*", "'+*' is forbidden"),
        ("secret/{{identity.entity.name", "unbalanced"),
        ("secret/{{identity.nothing}}", "unknown template parameter"),
        ("secret/hf_0123456789abcdef", "looks like a token"),
    ] {
        given([]).when("root", put_acl(acl_policy("app", &[(pattern, "read")]))).then_fails_with(why);
    }
}

#[test]
fn the_bytes_of_vault_policies_never_change() {
    use ParameterValue::{Flag, List, Other, Text};
    let constraints = Constraints {
        allowed: [("a".into(), vec![Text("b*".into()), Flag(true), List(vec![Other])])].into(),
        denied: [("c".into(), Vec::new())].into(),
        required: ["d".into()].into(),
        wrapping_min_ms: 1,
        wrapping_max_ms: 2,
    };
    let mut rules: Vec<AclRule> = AclCapability::ALL.iter().map(|(_, word)| acl_rule(word, word)).collect();
    rules[0].constraints = constraints;
    let stored = Arc::new(AclPolicy { name: policy("team/app"), namespace: Some(environment("team")), rules, text: "#".into() });
    let all = [
        ("Enforced", codec::encode(Kind::Event, &Event::Area(AreaEvent::Acl(AclEvent::Enforced(stored.clone()))))),
        ("Row", codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Acl(stored))))),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    assert_golden("acl", &all.map(|(name, bytes)| (name.to_owned(), hex(bytes))));
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["vault-policy-bytes"],
    prepare: |_| {},
    create: |world, number| {
        world.establish_all([put_acl(AclPolicy { text: "#".repeat(16 << 10), ..acl_policy(item(number), &[]) })])
    },
    delete: |world, number| world.establish_all([delete_policy(item(number))]),
}];
