//! Compares the policy engine with a brute-force oracle that is written from `ops/docs/reference/policies.md` and shares no code
//! with it.
//!
//! The oracle represents a pattern as the set of matching paths in a small universe, a network as a list of bits, and a time as a
//! minute of the week. Each of 500 random configurations gets 200 random queries; set `HOLDFAST_ORACLE_WORLDS=5000` for more.

mod reference;
pub(crate) mod rng;

use node_domain::ids::{Accessor, ClockTime, EnvironmentName, PolicyName, RoleName, Stamp};
use node_domain::policy::{AccessContext, Capabilities, Capability, Conditions, Grants, Hours, PathPattern, Policy, Rule};
use node_domain::token::{Token, TokenLimits};
use node_domain::{Event, State};
use reference::{CAPABILITIES, ENVIRONMENTS, Query, Reference, universe};
use rng::Rng;
use std::collections::BTreeMap;
use std::sync::Arc;

const QUERIES_PER_WORLD: usize = 200;

fn worlds() -> usize {
    std::env::var("HOLDFAST_ORACLE_WORLDS").ok().and_then(|text| text.parse().ok()).unwrap_or(500)
}

/// Converts a reference rule to the engine's type.
fn rule(rule: &reference::Rule) -> Rule {
    let when = &rule.when;
    Rule {
        environment: (rule.environment != "*").then(|| EnvironmentName::parse(&rule.environment).unwrap()),
        path: PathPattern::parse(&rule.pattern).unwrap(),
        capabilities: Capabilities::parse(rule.words.iter().copied()).unwrap(),
        deny: rule.deny,
        conditions: Conditions {
            addresses: when.networks.iter().map(|network| network.text().parse().unwrap()).collect(),
            hours: when.hours.as_ref().map(|hours| Hours::parse(&hours.text()).unwrap()),
            mfa: when.mfa,
            token_age_ms_max: when.age_s.map(|seconds| seconds * 1000),
        },
    }
}

/// Builds a state with the reference's policies and roles by applying events.
fn state(reference: &Reference) -> State {
    let mut state = State::empty([7; 16]);
    let policies = reference.policies.iter().map(|(name, rules)| Event::PolicyPut {
        name: PolicyName::parse(name).unwrap(),
        rules: rules.iter().map(rule).collect(),
        version: 1,
    });
    let roles = reference.roles.iter().map(|(name, policies)| Event::RolePut {
        name: RoleName::parse(name).unwrap(),
        description: String::new(),
        policies: policies.iter().map(|name| PolicyName::parse(name).unwrap()).collect(),
        version: 1,
    });
    for (index, event) in policies.chain(roles).enumerate() {
        let decision = node_domain::Decision {
            stamp: Stamp(index as u64 + 1),
            actor: Some(node_domain::ids::PrincipalName::parse("root").unwrap()),
            accessor: None,
            policies: state.policies_changed(),
            request: [index as u8; 16],
            fingerprint: 0,
            source: String::new(),
            events: vec![event],
        };
        state.apply(&decision).unwrap();
    }
    state
}

fn token(holder: &reference::TokenGrants, index: usize) -> Token {
    Token {
        hash: [index as u8; 32],
        accessor: Accessor([index as u8; 12]),
        principal: node_domain::ids::PrincipalName::parse("ana").unwrap(),
        policies: holder.policies.iter().map(|name| PolicyName::parse(name).unwrap()).collect(),
        roles: holder.roles.iter().map(|name| RoleName::parse(name).unwrap()).collect(),
        created: Stamp(0),
        created_by: node_domain::ids::PrincipalName::parse("root").unwrap(),
        login: node_domain::token::Login::Token,
        mfa: false,
        expires: None,
        terms: TokenLimits {
            environments: holder.bound_to.iter().map(|name| EnvironmentName::parse(name).unwrap()).collect(),
            ..TokenLimits::default()
        },
    }
}

/// Whether the engine allows the request. Also asserts that all of its entry points agree.
fn engine_allows(state: &State, token: &Token, query: &Query) -> bool {
    let token = &Token { mfa: query.mfa, created: Stamp((query.now_s - query.age_s) * 1_000_000), ..token.clone() };
    let address = query.address.as_ref().map(|address| address.text().parse().unwrap());
    let context = AccessContext { address, ..AccessContext::at(token, Stamp(query.now_s * 1_000_000)) };
    let environment = query.environment.as_ref().map(|name| EnvironmentName::parse(name).unwrap());
    if query.listing {
        let environment = environment.expect("only an environment is listed");
        return state.authorize_listing(&context, &environment, query.subject.clone()).is_ok();
    }
    let capability = Capability::parse(query.word).unwrap();
    let allowed = state.authorize(&context, capability, environment.as_ref(), query.subject.as_str()).is_ok();
    let explained = state.explain(&context, capability, environment.as_ref(), &query.subject);
    assert_eq!(explained.verdict.is_allowed(), allowed, "an explanation disagrees with the verdict");
    if token.terms.environments.is_empty() {
        let applicable = |deny| explained.considered.iter().any(|rule| rule.unmet.is_none() && rule.rule_ref.rule().deny == deny);
        assert_eq!(
            applicable(false) && !applicable(true),
            allowed,
            "the rules that are listed disagree with the verdict: {explained:?}"
        );
    }
    if let (Some(environment), "list") = (&environment, query.word) {
        assert_eq!(state.list_filter(&context, environment).allows(&query.subject), allowed, "a listing shows something else");
    }
    allowed
}

#[test]
fn random_queries_are_evaluated_as_documented() {
    let mut rng = Rng::new(0x5EED_0F04);
    let mut total = 0;
    let mut allowed = 0;
    let mut denied_by_rule = 0;
    for world in 0..worlds() {
        let reference = Reference::random(&mut rng);
        let state = state(&reference);
        let tokens: Vec<Token> = reference.holders.iter().enumerate().map(|(index, holder)| token(holder, index)).collect();
        for _ in 0..QUERIES_PER_WORLD {
            let index = rng.below(reference.holders.len());
            let query = Query::random(&mut rng);
            let expected = reference.evaluate(&reference.holders[index], &query);
            let is_allowed = engine_allows(&state, &tokens[index], &query);
            assert_eq!(
                is_allowed, expected.allowed,
                "world {world}: {:?}\n{query:?}\n{:#?}",
                reference.holders[index], reference
            );
            if let Some(environment) = query.environment.as_ref().filter(|_| !query.listing) {
                let environment = EnvironmentName::parse(environment).unwrap();
                let word = Capability::parse(query.word).unwrap();
                let unbound = Token { terms: TokenLimits::default(), ..tokens[index].clone() };
                let could_allow = state.token_could(&unbound, word, Some(&environment), &query.subject);
                assert_eq!(
                    could_allow,
                    reference.could_allow(&reference.holders[index], &query),
                    "world {world}: {query:?}\n{reference:#?}"
                );
            }
            total += 1;
            allowed += usize::from(is_allowed);
            denied_by_rule += usize::from(expected.denied_by_rule);
        }
    }
    println!("{total} questions: {allowed} allowed, {denied_by_rule} denied by a rule, the others by none");
    assert!(total >= 100_000 || worlds() < 500);
    // Both outcomes must be common, or the comparison proves little.
    assert!(allowed * 8 > total && denied_by_rule * 16 > total, "{total} asked, {allowed} allowed, {denied_by_rule} denied");
}

#[test]
fn the_order_of_policies_roles_and_rules_makes_no_difference() {
    let mut rng = Rng::new(0x5EED_0F05);
    for _ in 0..100 {
        let mut reference = Reference::random(&mut rng);
        let first = state(&reference);
        let mut tokens: Vec<Token> = reference.holders.iter().enumerate().map(|(index, holder)| token(holder, index)).collect();
        let queries: Vec<(usize, Query)> =
            (0..100).map(|_| (rng.below(reference.holders.len()), Query::random(&mut rng))).collect();
        let before: Vec<bool> = queries.iter().map(|(index, query)| engine_allows(&first, &tokens[*index], query)).collect();
        reference.policies.values_mut().for_each(|rules| rng.shuffle(rules));
        reference.roles.values_mut().for_each(|policies| rng.shuffle(policies));
        for token in &mut tokens {
            rng.shuffle(&mut token.policies);
            rng.shuffle(&mut token.roles);
        }
        let second = state(&reference);
        let after: Vec<bool> = queries.iter().map(|(index, query)| engine_allows(&second, &tokens[*index], query)).collect();
        assert_eq!(before, after, "{reference:#?}");
    }
}

#[test]
fn a_policy_without_a_matching_pattern_never_changes_a_result() {
    let mut rng = Rng::new(0x5EED_0F06);
    for _ in 0..100 {
        let mut reference = Reference::random(&mut rng);
        let queries: Vec<(usize, Query)> =
            (0..100).map(|_| (rng.below(reference.holders.len()), Query::random(&mut rng))).collect();
        let answers = |reference: &Reference| -> Vec<bool> {
            let state = state(reference);
            let engine_answer =
                |(index, query): &(usize, Query)| engine_allows(&state, &token(&reference.holders[*index], *index), query);
            queries.iter().map(engine_answer).collect()
        };
        let before = answers(&reference);
        let mut rules = reference.policies.values().flatten().cloned().collect::<Vec<_>>();
        for rule in &mut rules {
            // No path in the universe has this prefix.
            rule.pattern = format!("nowhere/{}", rule.pattern);
        }
        reference.policies.insert("elsewhere".into(), rules);
        // A rule for any path allows listing everything, because a listing concerns the paths that could exist.
        let everything = |query: &Query| query.listing && "nowhere/".starts_with(&query.subject);
        reference.holders.iter_mut().for_each(|holder| holder.policies.push("elsewhere".into()));
        for ((before, after), (_, query)) in before.iter().zip(answers(&reference)).zip(&queries) {
            assert!(*before == after || everything(query), "{query:?}");
        }
    }
}

#[test]
fn linear_evaluation_of_large_rule_sets_agrees_with_the_index() {
    let mut rng = Rng::new(0x5EED_0F07);
    // Enough irrelevant rules that the engine stops using its index trees.
    let filler = Rule {
        environment: None,
        path: PathPattern::parse("nowhere").unwrap(),
        capabilities: Capabilities::parse(["cluster"]).unwrap(),
        deny: false,
        conditions: Conditions::default(),
    };
    let count = node_domain::limits::COMPILED_RULES_MAX / 100 + 1;
    let policy = |name: &str, rules: Vec<Rule>| {
        Arc::new(Policy { name: PolicyName::parse(name).unwrap(), rules, version: 1, updated: Stamp(0) })
    };
    let fillers: Vec<_> = (0..100).map(|index| policy(&format!("filler-{index}"), vec![filler.clone(); count])).collect();
    for _ in 0..10 {
        let reference = Reference::random(&mut rng);
        let named: BTreeMap<_, _> =
            reference.policies.iter().map(|(name, rules)| (name, rules.iter().map(rule).collect())).collect();
        let policies: Vec<_> = named.into_iter().map(|(name, rules)| policy(name, rules)).collect();
        let quick = Grants::compile(policies.iter().cloned());
        let slow = Grants::compile(policies.into_iter().chain(fillers.iter().cloned()));
        for _ in 0..20 {
            let query = Query::random(&mut rng);
            let environment = query.environment.as_ref().map(|name| EnvironmentName::parse(name).unwrap());
            let context = node_domain::policy::ConditionContext {
                address: query.address.as_ref().map(|address| address.text().parse().unwrap()),
                now: Stamp(query.now_s * 1_000_000),
                clock: ClockTime(query.now_s * 1_000_000),
                mfa: query.mfa,
                token_created: Stamp((query.now_s - query.age_s) * 1_000_000),
            };
            let evaluate = |grants: &Grants| match (&environment, query.listing) {
                (Some(environment), true) => grants.evaluate_listing(environment, &query.subject, &context).is_allowed(),
                _ => {
                    let capability = Capability::parse(query.word).unwrap();
                    let verdict = grants.evaluate(capability, environment.as_ref(), &query.subject, &context);
                    assert!(verdict.deciding_rule().is_none_or(|rule_ref| rule_ref.rule().matches(
                        capability,
                        environment.as_ref(),
                        &query.subject
                    )));
                    verdict.is_allowed()
                }
            };
            assert_eq!(evaluate(&quick), evaluate(&slow), "{query:?}");
        }
    }
}

#[test]
fn the_deciding_rule_is_the_first_by_policy_name_and_position() {
    let mut rng = Rng::new(0x5EED_0F08);
    let mut named = 0;
    for _ in 0..100 {
        let reference = Reference::random(&mut rng);
        let state = state(&reference);
        for _ in 0..100 {
            let index = rng.below(reference.holders.len());
            let query = Query { listing: false, ..Query::random(&mut rng) };
            let token = Token { terms: TokenLimits::default(), ..token(&reference.holders[index], index) };
            let environment = query.environment.as_ref().map(|name| EnvironmentName::parse(name).unwrap());
            let context = AccessContext::at(&token, Stamp(query.now_s * 1_000_000));
            let capability = Capability::parse(query.word).unwrap();
            let explained = state.explain(&context, capability, environment.as_ref(), &query.subject);
            let first = |deny| explained.considered.iter().find(|rule| rule.unmet.is_none() && rule.rule_ref.rule().deny == deny);
            let expected = first(true).or(first(false)).map(|rule| &rule.rule_ref);
            assert_eq!(explained.verdict.deciding_rule(), expected);
            named += usize::from(expected.is_some());
        }
    }
    assert!(named > 1000, "only {named} questions were decided by a rule");
}

#[test]
fn the_universe_is_large_enough_for_what_is_asked_in_it() {
    assert!(universe().len() > 750);
    assert!(CAPABILITIES.len() == 3 && ENVIRONMENTS.len() == 3);
}
