//! All rules of a token, compiled for evaluation.

use super::acl::index::RuleSet;
use super::capability::{Capabilities, Capability};
use super::condition::{ConditionContext, Conditions};
use super::rule::{Policy, Rule};
use super::tree::{Matches, RuleNumber, Tree};
use super::verdict::{RuleRef, Verdict};
use super::view::PolicyView;
use crate::ids::{EnvironmentName, PolicyName};
use crate::limits;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// A compiled native rule takes about as much memory as this many compiled Vault rules.
const VAULT_RULES_PER_NATIVE: usize = 8;

/// The compiled rules of a set of policies. Verdicts do not depend on the order of the policies.
#[derive(Debug)]
pub struct Grants {
    /// Invariant: sorted by name, without duplicates.
    policies: Vec<Arc<Policy>>,
    /// For each rule number, the index of its policy and its index in that policy.
    rules: Vec<(u32, u32)>,
    /// `None` if there are too many rules, which are then scanned linearly.
    trees: Option<Trees>,
    /// Native approximations of the token's Vault policies, for display and estimates. `evaluate` ignores them.
    summaries: Vec<Arc<Policy>>,
    /// The rules of the token's Vault policies.
    pub(crate) acl: Arc<[RuleSet]>,
    allows_something: bool,
    limits_age: bool,
    /// All capabilities that [`Grants::estimate`] allows, by the environment that its rules name.
    estimated: OnceLock<BTreeMap<Option<EnvironmentName>, Capabilities>>,
}

#[derive(Debug, Default)]
struct Trees {
    /// Rules for every environment and for the system.
    global: Tree,
    by_environment: BTreeMap<EnvironmentName, Tree>,
}

impl Grants {
    /// Compiles these policies.
    #[must_use]
    pub fn compile(policies: impl IntoIterator<Item = Arc<Policy>>) -> Grants {
        let mut policies: Vec<Arc<Policy>> = policies.into_iter().collect();
        policies.sort_by(|one, other| one.name.cmp(&other.name));
        policies.dedup_by(|one, other| one.name == other.name);
        let positions =
            policies.iter().zip(0_u32..).flat_map(|(policy, at)| (0_u32..).zip(&policy.rules).map(move |(rule, _)| (at, rule)));
        let rules: Vec<(u32, u32)> = positions.collect();
        let trees = (rules.len() <= limits::COMPILED_RULES_MAX).then(|| Trees::build(&policies));
        let allows_something = policies.iter().flat_map(|policy| &policy.rules).any(|rule| !rule.deny);
        let limits_age = policies.iter().flat_map(|policy| &policy.rules).any(|rule| rule.conditions.token_age_ms_max.is_some());
        Grants {
            policies,
            rules,
            trees,
            summaries: Vec::new(),
            acl: Arc::default(),
            allows_something,
            limits_age,
            estimated: OnceLock::new(),
        }
    }

    /// Like `compile`, for a mix of native and Vault policies.
    pub(crate) fn from_views<'a>(policies: impl Iterator<Item = PolicyView<'a>>) -> Grants {
        let mut summaries = Vec::new();
        let mut native = Vec::new();
        for policy in policies {
            match policy {
                PolicyView::Native(policy) => native.push(policy.clone()),
                PolicyView::Vault(..) => summaries.push(policy.for_display().clone()),
            }
        }
        summaries.sort_by(|one, other| one.name.cmp(&other.name));
        summaries.dedup_by(|one, other| one.name == other.name);
        Grants { summaries, ..Grants::compile(native) }
    }

    pub(crate) fn has_acl(&self) -> bool {
        !self.summaries.is_empty()
    }

    /// Whether a rule has a condition on the token's age.
    pub(crate) fn limits_age(&self) -> bool {
        self.limits_age
    }

    /// Whether this native or Vault policy is among them.
    pub(crate) fn has_policy(&self, name: &PolicyName) -> bool {
        [&self.policies, &self.summaries].iter().any(|sorted| sorted.binary_search_by(|policy| policy.name.cmp(name)).is_ok())
    }

    /// The names of the token's Vault policies.
    pub(crate) fn vault_policies(&self) -> impl Iterator<Item = &str> {
        self.summaries.iter().map(|policy| policy.name.as_str())
    }

    /// The rules of all policies and summaries, for estimates of what a token can do.
    pub(crate) fn estimate(&self) -> impl Iterator<Item = &Rule> {
        self.policies.iter().chain(&self.summaries).flat_map(|policy| &policy.rules)
    }

    /// What some rule of [`Grants::estimate`] allows somewhere in this environment.
    pub(crate) fn estimate_in(&self, environment: &EnvironmentName) -> Capabilities {
        let estimated = self.estimated.get_or_init(|| {
            let mut all = BTreeMap::new();
            for rule in self.estimate().filter(|rule| !rule.deny) {
                let allowed: &mut Capabilities = all.entry(rule.environment.clone()).or_default();
                *allowed = allowed.union(rule.capabilities);
            }
            all
        });
        let allowed = |scope: Option<EnvironmentName>| estimated.get(&scope).copied().unwrap_or_default();
        allowed(None).union(allowed(Some(environment.clone())))
    }

    pub(crate) fn allows_something(&self) -> bool {
        self.allows_something
    }

    /// Its share of [`limits::COMPILED_RULES_MAX`].
    pub(super) fn weight(&self) -> usize {
        self.rules.len() + self.acl.iter().map(|set| set.index.all().len()).sum::<usize>() / VAULT_RULES_PER_NATIVE
    }

    /// How many rules there are.
    #[must_use]
    pub fn rule_count(&self) -> usize {
        self.rules.len()
    }

    /// Its policies, by name.
    pub fn policies(&self) -> impl Iterator<Item = &Arc<Policy>> {
        self.policies.iter()
    }

    /// Evaluates `capability` on `subject`. A system subject has no environment.
    #[must_use]
    pub fn evaluate(
        &self,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
        context: &ConditionContext,
    ) -> Verdict {
        self.evaluate_with(capability, environment, subject, |deny, conditions| conditions.unmet(deny, context).is_none())
    }

    /// Like `evaluate`, but `applies` decides whether the conditions of a deny rule (`true`) or an allow rule hold.
    pub(crate) fn evaluate_with(
        &self,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
        applies: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        let mut found = Matches::default();
        match &self.trees {
            Some(trees) => trees.for_environment(environment).for_each(|tree| {
                tree.visit_matching(subject, &mut |slot| slot.evaluate(capability, &applies, &mut found));
            }),
            None => {
                let is_match =
                    |rule: &Rule| rule.matches(capability, environment, subject) && applies(rule.deny, &rule.conditions);
                found.deny = self.find_rule(|rule| rule.deny && is_match(rule));
                found.allow = self.find_rule(|rule| !rule.deny && is_match(rule));
            }
        }
        self.verdict(found)
    }

    /// The verdict of the first allow rule that satisfies `predicate`. It ignores deny rules, and scans all others.
    pub(crate) fn first_allowing(&self, predicate: impl Fn(&Policy, &Rule) -> bool) -> Verdict {
        let found = self.policies.iter().find_map(|policy| {
            let index = policy.rules.iter().position(|rule| !rule.deny && predicate(policy, rule))?;
            Some(RuleRef { policy: policy.clone(), index })
        });
        found.map_or(Verdict::NoRule, Verdict::Allowed)
    }

    /// Evaluates whether any possible path under `prefix` may be listed.
    #[must_use]
    pub fn evaluate_listing(&self, environment: &EnvironmentName, prefix: &str, context: &ConditionContext) -> Verdict {
        self.evaluate_under(Capability::List, environment, prefix, context)
    }

    /// Evaluates whether `capability` is allowed on any possible path under `prefix`.
    #[must_use]
    pub fn evaluate_under(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
        context: &ConditionContext,
    ) -> Verdict {
        let applies = |deny: bool, conditions: &Conditions| conditions.unmet(deny, context).is_none();
        let environment = Some(environment);
        let mut found = Matches::default();
        match &self.trees {
            Some(trees) => {
                let mut covering = Matches::default();
                trees.for_environment(environment).for_each(|tree| {
                    tree.visit_covering(prefix, &mut |slot| slot.evaluate(capability, &applies, &mut covering));
                });
                let allowing = |tree: &Tree| tree.find_allow_under(prefix, capability, &|conditions| applies(false, conditions));
                found = Matches { deny: covering.deny, allow: trees.for_environment(environment).find_map(allowing) };
            }
            None => {
                let is_match = |rule: &Rule| rule.matches_scope(capability, environment) && applies(rule.deny, &rule.conditions);
                found.deny = self.find_rule(|rule| rule.deny && is_match(rule) && rule.path.matches_all_under(prefix));
                found.allow = self.find_rule(|rule| !rule.deny && is_match(rule) && rule.path.matches_some_under(prefix));
            }
        }
        self.verdict(found)
    }

    /// Evaluates whether `capability` is allowed on every possible path under `prefix`. It is rarely called, and scans all rules.
    #[must_use]
    pub fn evaluate_all_under(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
        context: &ConditionContext,
    ) -> Verdict {
        let in_scope = |rule: &Rule| rule.matches_scope(capability, Some(environment));
        let allows = |rule: &Rule| {
            in_scope(rule) && rule.path.matches_all_under(prefix) && rule.conditions.unmet(false, context).is_none()
        };
        self.verdict(Matches {
            deny: self.find_rule(|rule| rule.deny && in_scope(rule) && rule.path.matches_some_under(prefix)),
            allow: self.find_rule(|rule| !rule.deny && allows(rule)),
        })
    }

    /// Whether a permission that the token has now, on a path or on everything under a prefix, depends on conditions.
    pub(crate) fn is_conditional(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        subject: &str,
        is_prefix: bool,
    ) -> bool {
        let covers = |rule: &Rule| {
            if is_prefix {
                rule.matches_scope(capability, Some(environment)) && rule.path.matches_all_under(subject)
            } else {
                rule.matches(capability, Some(environment), subject)
            }
        };
        let has = |deny, is_conditional| {
            self.find_rule(|rule| rule.deny == deny && rule.conditions.is_empty() != is_conditional && covers(rule)).is_some()
        };
        has(true, true) || (has(false, true) && !has(false, false))
    }

    /// For each conditional rule on `read` in this environment, whether it applies now.
    pub(crate) fn read_conditions_met(&self, environment: &EnvironmentName, context: &ConditionContext) -> Vec<bool> {
        let rules = self.rules.iter().map(|&(policy, rule)| self.rule(policy, rule));
        let conditional =
            rules.filter(|rule| !rule.conditions.is_empty() && rule.matches_scope(Capability::Read, Some(environment)));
        conditional.map(|rule| rule.conditions.unmet(rule.deny, context).is_none()).collect()
    }

    /// Whether `capability` might, under some conditions, be allowed on `to` but not on `from`. It is rarely called, and scans
    /// all rules.
    pub(crate) fn may_gain_access(&self, capability: Capability, environment: &EnvironmentName, to: &str, from: &str) -> bool {
        let matches = |rule: &Rule, subject: &str| rule.matches(capability, Some(environment), subject);
        let is_denied = |rule: &Rule| rule.deny && rule.conditions.is_empty() && matches(rule, to);
        let widens = |rule: &Rule| matches(rule, to) != rule.deny && matches(rule, from) == rule.deny;
        self.find_rule(is_denied).is_none() && self.find_rule(widens).is_some()
    }

    fn find_rule(&self, predicate: impl Fn(&Rule) -> bool) -> Option<RuleNumber> {
        (0..).zip(&self.rules).find(|(_, (policy, rule))| predicate(self.rule(*policy, *rule))).map(|(number, _)| number)
    }

    fn rule(&self, policy: u32, rule: u32) -> &Rule {
        &self.policies[policy as usize].rules[rule as usize]
    }

    fn verdict(&self, found: Matches) -> Verdict {
        let rule_ref = |number: RuleNumber| {
            let (policy, rule) = self.rules[number as usize];
            RuleRef { policy: self.policies[policy as usize].clone(), index: rule as usize }
        };
        match (found.deny, found.allow) {
            (Some(number), _) => Verdict::Denied(rule_ref(number)),
            (None, Some(number)) => Verdict::Allowed(rule_ref(number)),
            (None, None) => Verdict::NoRule,
        }
    }
}

impl Trees {
    fn build(policies: &[Arc<Policy>]) -> Trees {
        let mut trees = Trees::default();
        for (number, rule) in (0..).zip(policies.iter().flat_map(|policy| &policy.rules)) {
            let tree = match &rule.environment {
                None => &mut trees.global,
                Some(name) => trees.by_environment.entry(name.clone()).or_default(),
            };
            tree.insert(rule, number);
        }
        trees
    }

    /// The trees with the rules that cover this environment.
    fn for_environment(&self, environment: Option<&EnvironmentName>) -> impl Iterator<Item = &Tree> {
        std::iter::once(&self.global).chain(environment.and_then(|name| self.by_environment.get(name)))
    }
}
