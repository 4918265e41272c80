//! Why a request is allowed or denied, rule by rule.

use super::condition::{ConditionContext, UnmetCondition};
use super::rule::{Policy, Rule};
use super::verdict::{RuleRef, Verdict};
use crate::ids::RoleName;
use crate::limits;
use std::sync::Arc;

/// The verdict, and the rules that match the request.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// The verdict that `authorize` uses.
    pub verdict: Verdict,
    /// By policy and in the order of its rules; at most [`limits::EXPLAINED_RULES_MAX`].
    pub considered: Vec<MatchedRule>,
    /// The number of matching rules beyond that limit.
    pub omitted: usize,
}

/// A rule that matches a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MatchedRule {
    /// The rule.
    pub rule_ref: RuleRef,
    /// The roles that give the token this policy; empty if it is attached directly.
    pub roles: Vec<RoleName>,
    /// The condition that prevents the rule from applying, if any.
    pub unmet: Option<UnmetCondition>,
}

impl Explanation {
    /// Evaluates each rule separately. `policies` are ordered by name, each with the roles that grant it.
    pub(crate) fn new(
        verdict: Verdict,
        policies: impl Iterator<Item = (Arc<Policy>, Vec<RoleName>)>,
        context: &ConditionContext,
        is_match: impl Fn(&Policy, &Rule) -> bool,
    ) -> Explanation {
        let mut explanation = Explanation { verdict, considered: Vec::new(), omitted: 0 };
        for (policy, roles) in policies {
            let matching = policy.rules.iter().enumerate().filter(|(_, rule)| is_match(&policy, rule));
            for (index, rule) in matching {
                if explanation.considered.len() == limits::EXPLAINED_RULES_MAX {
                    explanation.omitted += 1;
                    continue;
                }
                let unmet = rule.conditions.unmet(rule.deny, context);
                let rule_ref = RuleRef { policy: policy.clone(), index };
                explanation.considered.push(MatchedRule { rule_ref, roles: roles.clone(), unmet });
            }
        }
        explanation
    }
}
