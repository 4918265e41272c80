//! Requests that define policies with conditions, value rules and alert sinks.

use crate::input::{Input, part};
use crate::protobuf;
use node_domain::ids::{ClockTime, PolicyName, Stamp};
use node_domain::policy::{ConditionContext, Grants, Policy};
use prost::Message;
use proto::v1;
use std::sync::Arc;

pub(super) fn policy(bytes: &[u8]) {
    let Ok(request) = v1::PutPolicyRequest::decode(bytes) else { return };
    let Some(policy) = request.policy else { return };
    let Ok((rules, returned)) = node::fuzzing::policy_rules(&policy.rules) else { return };
    let (reparsed, _) = node::fuzzing::policy_rules(&returned).expect("the API accepts what it returns");
    assert_eq!(reparsed, rules, "the rules change in a round trip through the API");
    let Ok(name) = PolicyName::parse(&policy.name) else { return };
    evaluate_policy(Policy { name, rules, version: 1, updated: Stamp(0) });
}

/// Evaluates every capability on paths derived from the policy's first rules.
fn evaluate_policy(policy: Policy) {
    let subjects: Vec<(Option<_>, String)> =
        policy.rules.iter().map(|rule| (rule.environment.clone(), rule.path.to_string().replace('*', "x"))).collect();
    let capabilities: Vec<_> = node_domain::policy::Capability::ALL.iter().map(|(capability, _)| *capability).collect();
    let grants = Grants::compile([Arc::new(policy)]);
    let context = ConditionContext {
        address: None,
        now: Stamp(1_790_000_000_000_000),
        clock: ClockTime(1_790_000_000_000_000),
        mfa: false,
        token_created: Stamp(5),
    };
    for (environment, path) in subjects.iter().take(4) {
        for capability in &capabilities {
            drop(grants.evaluate(*capability, environment.as_ref(), path, &context));
        }
    }
}

pub(super) fn policy_seeds() -> Vec<Vec<u8>> {
    let rule = |path: &str, deny| v1::Rule {
        environment: "production".to_owned(),
        path: path.to_owned(),
        capabilities: vec!["read".to_owned(), "write".to_owned()],
        deny,
        conditions: Some(v1::Conditions {
            addresses: vec!["10.0.0.0/8".to_owned(), "fd00::1".to_owned()],
            hours: "mon-fri/08:00-18:00".to_owned(),
            mfa: true,
            token_age_ms_max: 60_000,
        }),
    };
    let policy = v1::Policy {
        name: "readers".to_owned(),
        rules: vec![rule("db/*", false), rule("+/password", true)],
        ..v1::Policy::default()
    };
    vec![v1::PutPolicyRequest { policy: Some(policy), ..v1::PutPolicyRequest::default() }.encode_to_vec()]
}

/// The input is a value rule, a value to check against it, and a sink request.
pub(super) fn values(bytes: &[u8]) {
    let mut input = Input(bytes);
    let rule = input.part();
    let is_structured = input.byte() % 2 == 1;
    let plaintext = input.part();
    if let Ok(request) = v1::ValueRule::decode(rule)
        && let Ok((rule, returned)) = node::fuzzing::value_rule(&request)
    {
        let (reparsed, _) = node::fuzzing::value_rule(&returned).expect("the API accepts what it returns");
        assert_eq!(reparsed, rule, "a rule changes in a round trip through the API");
        drop(node::fuzzing::rule_violation(rule, plaintext, is_structured));
    }
    if let Ok(request) = v1::PutSinkRequest::decode(input.0) {
        drop(node::fuzzing::parse_sink(&request));
    }
}

pub(super) fn value_seeds() -> Vec<Vec<u8>> {
    let rule = |regex: &str, schema: &str| v1::ValueRule {
        name: "strong".to_owned(),
        environment: "production".to_owned(),
        path: "db/*".to_owned(),
        min_length: 2,
        max_length: 40,
        classes: vec!["lower".to_owned(), "digit".to_owned()],
        regex: regex.to_owned(),
        json_schema: schema.to_owned(),
        reuse: "refuse".to_owned(),
        ..v1::ValueRule::default()
    };
    let schema =
        r#"{"type":"object","required":["user"],"properties":{"port":{"type":"integer","minimum":1},"user":{"pattern":"^a"}}}"#;
    let fields = v1::Fields { json: [("user".to_owned(), "\"ab1\"".to_owned()), ("port".to_owned(), "5".to_owned())].into() };
    let webhook = v1::WebhookSink { url: "https://hooks.example.com/a".to_owned(), secret: "s".to_owned() };
    let sink = |to| {
        // `least` is the minimum severity that the sink receives.
        v1::PutSinkRequest { name: "ops".to_owned(), least: "note".to_owned(), to: Some(to), kinds: Vec::new() }.encode_to_vec()
    };
    let smtp = v1::SmtpSink {
        host: "mail.example.com".to_owned(),
        port: 25,
        from: "a@example.com".to_owned(),
        to: vec!["Ops <ops@example.com>".to_owned(), "ops@mail_relay.corp".to_owned()],
        tls: "tls".to_owned(),
        ..v1::SmtpSink::default()
    };
    let seed = |rule: v1::ValueRule, structured: u8, value: &[u8], sink: Vec<u8>| {
        [part(&rule.encode_to_vec()), vec![structured], part(value), sink].concat()
    };
    vec![
        seed(rule("[a-z]{3}[0-9]+|x(?i)y", ""), 0, b"abc12", sink(v1::put_sink_request::To::Webhook(webhook))),
        seed(rule("", schema), 1, &fields.encode_to_vec(), sink(v1::put_sink_request::To::Smtp(smtp))),
        protobuf::sample_message("holdfast.v1.ValueRule", "strong"),
    ]
}
