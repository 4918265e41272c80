//! Why a request is allowed or denied, rule by rule.

use super::capability::Capability;
use super::condition::UnmetCondition;
use super::rule::Policy;
use super::verdict::{AccessContext, RuleRef, Verdict};
use crate::ids::{EnvironmentName, RoleName};
use crate::limits;
use std::sync::Arc;

/// The verdict, and every rule that is about the request.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// What `authorize` goes by.
    pub verdict: Verdict,
    /// By policy and in the order of its rules; at most [`limits::EXPLAINED_RULES_MAX`].
    pub considered: Vec<MatchedRule>,
    /// How many more there are.
    pub omitted: usize,
}

/// A rule that is about a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MatchedRule {
    /// The rule.
    pub rule_ref: RuleRef,
    /// The roles through which the token has its policy; empty where the token names it itself.
    pub roles: Vec<RoleName>,
    /// Why it does not count, where it does not.
    pub unmet: Option<UnmetCondition>,
}

impl Explanation {
    /// Asks each rule by itself. `policies` come with the roles that give them, by name.
    pub(crate) fn new(
        verdict: Verdict,
        policies: impl Iterator<Item = (Arc<Policy>, Vec<RoleName>)>,
        access: &AccessContext<'_>,
        (capability, environment, subject): (Capability, Option<&EnvironmentName>, &str),
    ) -> Explanation {
        let context = access.condition_context();
        let mut explanation = Explanation { verdict, considered: Vec::new(), omitted: 0 };
        for (policy, roles) in policies {
            let matching = policy.rules.iter().enumerate().filter(|(_, rule)| rule.matches(capability, environment, subject));
            for (index, rule) in matching {
                if explanation.considered.len() == limits::EXPLAINED_RULES_MAX {
                    explanation.omitted += 1;
                    continue;
                }
                let unmet = rule.conditions.unmet(rule.deny, &context);
                let rule_ref = RuleRef { policy: policy.clone(), index };
                explanation.considered.push(MatchedRule { rule_ref, roles: roles.clone(), unmet });
            }
        }
        explanation
    }
}
