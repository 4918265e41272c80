//! Converts policy rules, roles and verdicts between protobuf messages and domain types. Rules for values are in `value_rules`.

use crate::api::{convert, people};
use node_domain::ids::EnvironmentName;
use node_domain::policy::{
    Capabilities, Conditions, Explanation, Hours, MatchedRule, PathPattern, Policy, Role, Rule, RuleRef, UnmetCondition,
};
use node_domain::token::Token;
use node_domain::{Rejection, State, limits};
use proto::v1;

/// Parses and validates the rules of a policy.
pub fn parse(rules: &[v1::Rule]) -> Result<Vec<Rule>, Rejection> {
    convert::check_count("rules", rules.len(), limits::POLICY_RULES_MAX)?;
    rules.iter().map(parse_rule).collect()
}

fn parse_rule(rule: &v1::Rule) -> Result<Rule, Rejection> {
    let environment = match rule.environment.as_str() {
        "*" => None,
        name => Some(EnvironmentName::parse(name)?),
    };
    Ok(Rule {
        environment,
        path: PathPattern::parse(&rule.path)?,
        capabilities: Capabilities::parse(rule.capabilities.iter().map(String::as_str))?,
        deny: rule.deny,
        conditions: rule.conditions.as_ref().map(parse_conditions).transpose()?.unwrap_or_default(),
    })
}

fn parse_conditions(message: &v1::Conditions) -> Result<Conditions, Rejection> {
    let conditions = Conditions {
        addresses: convert::networks(&message.addresses)?,
        hours: (!message.hours.is_empty()).then(|| Hours::parse(&message.hours)).transpose()?,
        mfa: message.mfa,
        token_age_ms_max: (message.token_age_ms_max > 0).then_some(message.token_age_ms_max),
    };
    conditions.check()?;
    Ok(conditions)
}

pub fn rule_to_proto(rule: &Rule) -> v1::Rule {
    let conditions = &rule.conditions;
    let to_proto = || v1::Conditions {
        addresses: conditions.addresses.iter().map(ToString::to_string).collect(),
        hours: conditions.hours.map(|hours| hours.to_string()).unwrap_or_default(),
        mfa: conditions.mfa,
        token_age_ms_max: conditions.token_age_ms_max.unwrap_or(0),
    };
    v1::Rule {
        environment: rule.environment.as_ref().map_or_else(|| "*".to_owned(), ToString::to_string),
        path: rule.path.to_string(),
        capabilities: rule.capabilities.words().map(str::to_owned).collect(),
        deny: rule.deny,
        conditions: (!conditions.is_empty()).then(to_proto),
    }
}

pub(crate) fn policy_to_proto(policy: &Policy) -> v1::Policy {
    v1::Policy {
        vault_text: String::new(),
        name: policy.name.to_string(),
        rules: policy.rules.iter().map(rule_to_proto).collect(),
        version: policy.version,
        updated_at_ms: policy.updated.as_ms(),
    }
}

pub(crate) fn role_to_proto(role: &Role) -> v1::Role {
    v1::Role {
        name: role.name.to_string(),
        description: role.description.clone(),
        policies: role.policies.iter().map(ToString::to_string).collect(),
        version: role.version,
        updated_at_ms: role.updated.as_ms(),
    }
}

/// Converts the verdict of a policy test, with the rules that were considered. A hypothetical token has an all-zero accessor.
pub(crate) fn verdict_to_proto(state: &State, token: &Token, explanation: &Explanation) -> v1::Judgement {
    let verdict = &explanation.verdict;
    let is_hypothetical = token.accessor.0 == [0; 12];
    let deciding_rule = |rule_ref: &RuleRef| {
        let found = explanation.considered.iter().find(|rule| rule.rule_ref == *rule_ref);
        found.map_or_else(|| rule_ref_to_proto(rule_ref, &[], None), considered_to_proto)
    };
    v1::Judgement {
        accessor: if is_hypothetical { String::new() } else { token.accessor.to_string() },
        principal: if is_hypothetical { String::new() } else { token.principal.to_string() },
        display_name: people::display_name(state, token.principal.as_str()),
        allowed: verdict.is_allowed(),
        why: verdict.reason(token),
        decided_by: verdict.deciding_rule().map(deciding_rule),
        considered: explanation.considered.iter().map(considered_to_proto).collect(),
        left_out: explanation.omitted as u64,
    }
}

fn considered_to_proto(rule: &MatchedRule) -> v1::ConsideredRule {
    rule_ref_to_proto(&rule.rule_ref, &rule.roles, rule.unmet)
}

fn rule_ref_to_proto(
    rule_ref: &RuleRef,
    roles: &[node_domain::ids::RoleName],
    unmet: Option<UnmetCondition>,
) -> v1::ConsideredRule {
    v1::ConsideredRule {
        policy: rule_ref.policy.name.to_string(),
        policy_version: rule_ref.policy.version,
        number: u32::try_from(rule_ref.index + 1).unwrap_or(u32::MAX),
        rule: Some(rule_to_proto(rule_ref.rule())),
        roles: roles.iter().map(ToString::to_string).collect(),
        counts: unmet.is_none(),
        why_not: unmet.map(|unmet| unmet.to_string()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_is_shown_as_it_was_written() {
        let written = v1::Rule {
            environment: "production".into(),
            path: "db/+/password".into(),
            capabilities: vec!["read".into(), "list".into()],
            deny: true,
            conditions: Some(v1::Conditions {
                addresses: vec!["10.0.0.0/8".into(), "fd00::1/128".into()],
                hours: "mon-fri/08:00-18:00".into(),
                mfa: true,
                token_age_ms_max: 3_600_000,
            }),
        };
        assert_eq!(rule_to_proto(&parse_rule(&written).unwrap()), written);
    }

    #[test]
    fn an_address_is_a_network_of_one_and_host_bits_are_cut() {
        let written = |network: &str| v1::Conditions { addresses: vec![network.into()], ..v1::Conditions::default() };
        assert_eq!(parse_conditions(&written("10.1.2.3")).unwrap().addresses[0].to_string(), "10.1.2.3/32");
        assert_eq!(parse_conditions(&written("10.1.2.3/8")).unwrap().addresses[0].to_string(), "10.0.0.0/8");
        assert!(parse_conditions(&written("10.1.2")).is_err());
    }
}
