//! All rules of a token together, made ready to be asked.

use super::acl::index::RuleSet;
use super::capability::{Capabilities, Capability};
use super::condition::{Circumstances, Conditions};
use super::rule::{Policy, Rule};
use super::tree::{Found, Number, Tree};
use super::verdict::{Ground, Verdict};
use super::view::PolicyView;
use crate::ids::EnvironmentName;
use crate::limits;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// A compiled native rule takes about as much memory as this many compiled Vault rules.
const VAULT_RULES_PER_NATIVE: usize = 8;

/// The rules of some policies. The answer does not depend on the order in which the policies were named.
#[derive(Debug)]
pub struct Grants {
    /// Invariant: by name, each once.
    policies: Vec<Arc<Policy>>,
    /// Which policy and which rule of it, by number.
    rules: Vec<(u32, u32)>,
    /// Nothing where there are too many rules: then they are asked one after the other.
    trees: Option<Trees>,
    /// The native policies of the same names as the token's Vault policies. Their rules decide nothing.
    summaries: Vec<Arc<Policy>>,
    /// The rules of the token's Vault policies.
    pub(crate) acl: Arc<[RuleSet]>,
    allows_something: bool,
    /// All capabilities that [`Grants::estimate`] allows, by the environment that its rules name.
    estimated: OnceLock<BTreeMap<Option<EnvironmentName>, Capabilities>>,
}

#[derive(Debug, Default)]
struct Trees {
    /// Rules for every environment and for the system.
    every: Tree,
    /// Rules for one.
    one: BTreeMap<EnvironmentName, Tree>,
}

impl Grants {
    /// The rules of these policies.
    #[must_use]
    pub fn of(policies: impl IntoIterator<Item = Arc<Policy>>) -> Grants {
        let mut policies: Vec<Arc<Policy>> = policies.into_iter().collect();
        policies.sort_by(|one, other| one.name.cmp(&other.name));
        policies.dedup_by(|one, other| one.name == other.name);
        let places =
            policies.iter().zip(0_u32..).flat_map(|(policy, at)| (0_u32..).zip(&policy.rules).map(move |(rule, _)| (at, rule)));
        let rules: Vec<(u32, u32)> = places.collect();
        let trees = (rules.len() <= limits::COMPILED_RULES_MAX).then(|| Trees::of(&policies));
        let allows_something = policies.iter().flat_map(|policy| &policy.rules).any(|rule| !rule.deny);
        Grants {
            policies,
            rules,
            trees,
            summaries: Vec::new(),
            acl: Arc::default(),
            allows_something,
            estimated: OnceLock::new(),
        }
    }

    /// As `of`, for policies of both languages.
    pub(crate) fn of_views<'a>(policies: impl Iterator<Item = PolicyView<'a>>) -> Grants {
        let (mut summaries, mut native) = (Vec::new(), Vec::new());
        for policy in policies {
            match policy {
                PolicyView::Native(policy) => native.push(policy.clone()),
                PolicyView::Vault(..) => summaries.push(policy.for_display().clone()),
            }
        }
        summaries.sort_by(|one, other| one.name.cmp(&other.name));
        summaries.dedup_by(|one, other| one.name == other.name);
        Grants { summaries, ..Grants::of(native) }
    }

    pub(crate) fn has_acl(&self) -> bool {
        !self.summaries.is_empty()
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
                *allowed = allowed.with(rule.capabilities);
            }
            all
        });
        let allowed = |place: Option<EnvironmentName>| estimated.get(&place).copied().unwrap_or_default();
        allowed(None).with(allowed(Some(environment.clone())))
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

    /// Which rule decides about `capability` on `subject`; a system subject has no environment.
    #[must_use]
    pub fn judge(
        &self,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
        circumstances: &Circumstances,
    ) -> Verdict {
        self.judge_where((capability, environment, subject), |deny, conditions| conditions.unmet(deny, circumstances).is_none())
    }

    /// As `judge`. `counts` says whether a denying or an allowing rule with such conditions applies.
    pub(crate) fn judge_where(
        &self,
        (capability, environment, subject): (Capability, Option<&EnvironmentName>, &str),
        counts: impl Fn(bool, &Conditions) -> bool,
    ) -> Verdict {
        let mut found = Found::default();
        match &self.trees {
            Some(trees) => trees.about(environment).for_each(|tree| {
                tree.fitting(subject, &mut |slot| slot.weigh(capability, &counts, &mut found));
            }),
            None => {
                let about = |rule: &Rule| rule.is_about(capability, environment, subject) && counts(rule.deny, &rule.conditions);
                found.denying = self.first(|rule| rule.deny && about(rule));
                found.allowing = self.first(|rule| !rule.deny && about(rule));
            }
        }
        self.verdict(found)
    }

    /// Which rule decides whether anything at all may be listed under `prefix`, whatever stands there.
    #[must_use]
    pub fn judge_listing(&self, environment: &EnvironmentName, prefix: &str, circumstances: &Circumstances) -> Verdict {
        self.judge_under(Capability::List, environment, prefix, circumstances)
    }

    /// Which rule decides whether `capability` can be used on anything at all under `prefix`, whatever stands there.
    #[must_use]
    pub fn judge_under(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
        circumstances: &Circumstances,
    ) -> Verdict {
        let counts = |deny: bool, conditions: &Conditions| conditions.unmet(deny, circumstances).is_none();
        let environment = Some(environment);
        let mut found = Found::default();
        match &self.trees {
            Some(trees) => {
                let mut covering = Found::default();
                trees.about(environment).for_each(|tree| {
                    tree.covering(prefix, &mut |slot| slot.weigh(capability, &counts, &mut covering));
                });
                let allowing = |tree: &Tree| tree.allowing_under(prefix, capability, &|conditions| counts(false, conditions));
                found = Found { denying: covering.denying, allowing: trees.about(environment).find_map(allowing) };
            }
            None => {
                let about = |rule: &Rule| rule.is_of(capability, environment) && counts(rule.deny, &rule.conditions);
                found.denying = self.first(|rule| rule.deny && about(rule) && rule.path.matches_all_under(prefix));
                found.allowing = self.first(|rule| !rule.deny && about(rule) && rule.path.matches_some_under(prefix));
            }
        }
        self.verdict(found)
    }

    /// Which rule decides whether `capability` can be used on all that could ever stand under `prefix`. Asked seldom: it looks at every rule.
    #[must_use]
    pub fn judge_all_under(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        prefix: &str,
        circumstances: &Circumstances,
    ) -> Verdict {
        let is_of = |rule: &Rule| rule.is_of(capability, Some(environment));
        let allows = |rule: &Rule| {
            is_of(rule) && rule.path.matches_all_under(prefix) && rule.conditions.unmet(false, circumstances).is_none()
        };
        self.verdict(Found {
            denying: self.first(|rule| rule.deny && is_of(rule) && rule.path.matches_some_under(prefix)),
            allowing: self.first(|rule| !rule.deny && allows(rule)),
        })
    }

    /// Whether a permission that the token has now, on a path or on everything under a prefix, depends on conditions.
    pub(crate) fn is_conditional(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        (subject, is_prefix): (&str, bool),
    ) -> bool {
        let covers = |rule: &Rule| {
            if is_prefix {
                rule.is_of(capability, Some(environment)) && rule.path.matches_all_under(subject)
            } else {
                rule.is_about(capability, Some(environment), subject)
            }
        };
        let has = |deny, is_conditional| {
            self.first(|rule| rule.deny == deny && rule.conditions.is_empty() != is_conditional && covers(rule)).is_some()
        };
        has(true, true) || (has(false, true) && !has(false, false))
    }

    /// For each conditional rule about `read` there, whether it applies now.
    pub(crate) fn read_conditions_met(&self, environment: &EnvironmentName, circumstances: &Circumstances) -> Vec<bool> {
        let rules = self.rules.iter().map(|place| self.rule(*place));
        let conditional = rules.filter(|rule| !rule.conditions.is_empty() && rule.is_of(Capability::Read, Some(environment)));
        conditional.map(|rule| rule.conditions.unmet(rule.deny, circumstances).is_none()).collect()
    }

    /// Whether there may be circumstances under which `capability` can be used on `to` and not on `from`. Asked seldom: it looks at every rule.
    pub(crate) fn favours(&self, capability: Capability, environment: &EnvironmentName, to: &str, from: &str) -> bool {
        let is_about = |rule: &Rule, subject: &str| rule.is_about(capability, Some(environment), subject);
        let is_barred = |rule: &Rule| rule.deny && rule.conditions.is_empty() && is_about(rule, to);
        let is_better = |rule: &Rule| is_about(rule, to) != rule.deny && is_about(rule, from) == rule.deny;
        self.first(is_barred).is_none() && self.first(is_better).is_some()
    }

    fn first(&self, fits: impl Fn(&Rule) -> bool) -> Option<Number> {
        (0..).zip(&self.rules).find(|(_, place)| fits(self.rule(**place))).map(|(number, _)| number)
    }

    fn rule(&self, (policy, rule): (u32, u32)) -> &Rule {
        &self.policies[policy as usize].rules[rule as usize]
    }

    fn verdict(&self, found: Found) -> Verdict {
        let ground = |number: Number| {
            let (policy, rule) = self.rules[number as usize];
            Ground { policy: self.policies[policy as usize].clone(), at: rule as usize }
        };
        match (found.denying, found.allowing) {
            (Some(number), _) => Verdict::Denied(ground(number)),
            (None, Some(number)) => Verdict::Allowed(ground(number)),
            (None, None) => Verdict::NoRule,
        }
    }
}

impl Trees {
    fn of(policies: &[Arc<Policy>]) -> Trees {
        let mut trees = Trees::default();
        for (number, rule) in (0..).zip(policies.iter().flat_map(|policy| &policy.rules)) {
            let tree = match &rule.environment {
                None => &mut trees.every,
                Some(name) => trees.one.entry(name.clone()).or_default(),
            };
            tree.insert(rule, number);
        }
        trees
    }

    /// The trees whose rules are about this environment.
    fn about(&self, environment: Option<&EnvironmentName>) -> impl Iterator<Item = &Tree> {
        std::iter::once(&self.every).chain(environment.and_then(|name| self.one.get(name)))
    }
}
