//! The access review: which permissions each principal did not use, and the smaller policies that would have been enough.
//!
//! A request counts as a use of every rule of its principal that allows it. Where a record does not say all that its request needed, the
//! review assumes more, so that a proposal errs towards keeping a permission.
//!
//! `subjects` and `entries` list who must be kept or removed in a recorded review. `areas::reviews` stores those decisions.

mod entries;
mod needs;
mod rule_use;
mod subjects;

pub use entries::{EntryState, ReviewEntry, ReviewProgress};

use crate::areas::pipelines::{PRINCIPAL_PREFIX, Pipeline};
use crate::identity::{machine_principal, user_principal};
use crate::ids::{PolicyName, PrincipalName, RoleName};
use crate::limits;
use crate::operation::Operation;
use crate::policy::{Capabilities, Policy, PolicyView, ROOT, Rule, SYSTEM_PRINCIPAL};
use crate::state::State;
use crate::token::Token;
use rule_use::RuleUse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Clients enforce a rule with exactly this path, so its use is not in the audit log.
const OFFLINE_CACHE: &str = "offline-cache";

/// A group of identical allowed requests, as the audit log's index counts them.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct RequestGroup<'a> {
    pub actor: &'a str,
    pub operation: Operation,
    pub environment: &'a str,
    pub subject: &'a str,
    /// The id of the secret that the records name, or 0.
    pub secret: u64,
    pub version: u64,
    pub count: u64,
}

/// What principals hold today, and what they have used of it.
#[derive(Debug)]
pub struct AccessReview<'a> {
    state: &'a State,
    holders: BTreeMap<PrincipalName, PrincipalUsage>,
    /// For each policy that was used, one entry per rule.
    uses: BTreeMap<PolicyName, Vec<RuleUse>>,
    unattributed: u64,
}

/// The policies of one principal, and how it used them.
#[derive(Debug, Default)]
pub struct PrincipalUsage {
    /// The policies of its tokens and its login, each with the capabilities that it used of each rule.
    policies: BTreeMap<PolicyName, (Arc<Policy>, Vec<Capabilities>)>,
    /// Its allowed requests.
    pub requests: u64,
}

impl<'a> AccessReview<'a> {
    /// A review of everyone who has a token, of all users and machines, and of all who have logged in through an identity provider.
    #[must_use]
    pub fn new(state: &'a State) -> AccessReview<'a> {
        let mut holders = BTreeMap::<PrincipalName, PrincipalUsage>::new();
        let users = state.identity.users().map(|user| user_principal(&user.name));
        let external = state.areas.people.profiles().map(|profile| profile.principal.clone());
        for principal in users.chain(external).chain(state.identity.machines().map(|machine| machine_principal(&machine.name))) {
            holders.extend(PrincipalUsage::from_login(state, &principal).map(|holder| (principal, holder)));
        }
        for token in state.tokens() {
            let principal = &token.principal;
            let holder = holders
                .entry(principal.clone())
                .or_insert_with(|| PrincipalUsage::from_login(state, principal).unwrap_or_default());
            holder.add_token(state, token);
        }
        AccessReview { state, holders, uses: BTreeMap::new(), unattributed: 0 }
    }

    /// Counts requests as uses of the rules that allow them.
    pub fn record(&mut self, requests: &RequestGroup<'_>) {
        if !self.holders.contains_key(requests.actor) {
            let Ok(principal) = PrincipalName::parse(requests.actor) else { return };
            self.holders.extend(PrincipalUsage::from_login(self.state, &principal).map(|holder| (principal, holder)));
        }
        let existing = self.holders.get(requests.actor);
        let needs = needs::infer(self.state, requests, |need| existing.is_some_and(|holder| holder.satisfies(need)));
        let Some(holder) = self.holders.get_mut(requests.actor) else {
            if !needs.is_empty() && ![SYSTEM_PRINCIPAL, ROOT].contains(&requests.actor) {
                self.unattributed += requests.count;
            }
            return;
        };
        holder.requests += requests.count;
        for (name, (policy, used)) in &mut holder.policies {
            for (at, rule) in policy.rules.iter().enumerate() {
                let everything = needs::for_unrestricted(requests.operation, rule);
                for need in everything.as_ref().unwrap_or(&needs).iter().filter(|need| need.is_met_by(rule)) {
                    used[at] = used[at].union(need.capability.into());
                    let uses = self.uses.entry(name.clone()).or_insert_with(|| vec![RuleUse::default(); policy.rules.len()]);
                    uses[at].add(rule, need);
                }
            }
        }
    }

    /// All principals, by name.
    pub fn holders(&self) -> impl Iterator<Item = (&PrincipalName, &PrincipalUsage)> {
        self.holders.iter()
    }

    /// Requests of principals with unknown policies, because they have neither a token nor a login now.
    #[must_use]
    pub fn unattributed(&self) -> u64 {
        self.unattributed
    }

    /// Rules that allow what any holder of the policy has used and never more than it does today; `None` if it cannot be smaller.
    #[must_use]
    pub fn proposal(&self, policy: &Policy) -> Option<Vec<Rule>> {
        let uses = self.uses.get(&policy.name);
        let narrowed = |(at, rule): (usize, &Rule)| match uses {
            _ if !is_use_recorded(rule) => vec![rule.clone()],
            Some(uses) => uses[at].narrow(rule),
            None => Vec::new(),
        };
        let rules: Vec<Rule> = policy.rules.iter().enumerate().flat_map(narrowed).collect();
        // Native rules would replace the text of a Vault policy.
        let is_native = self.state.areas.acl.get(policy.name.as_str()).is_none();
        (is_native && self.state.is_reviewable(&policy.name) && rules != policy.rules && rules.len() <= limits::POLICY_RULES_MAX)
            .then_some(rules)
    }
}

impl PrincipalUsage {
    /// Its policies, by name.
    pub fn policies(&self) -> impl Iterator<Item = &PolicyName> {
        self.policies.keys()
    }

    /// Its allow rules, each reduced to the capabilities that it did not use.
    pub fn unused(&self) -> impl Iterator<Item = (&PolicyName, Rule)> {
        self.policies.iter().flat_map(|(name, (policy, used))| {
            let allowing = policy.rules.iter().zip(used).filter(|(rule, _)| is_use_recorded(rule));
            let unused = allowing.map(|(rule, used)| Rule { capabilities: rule.capabilities.without(*used), ..rule.clone() });
            unused.filter(|rule| rule.capabilities != Capabilities::default()).map(move |rule| (name, rule))
        })
    }

    fn satisfies(&self, need: &needs::Need) -> bool {
        self.policies.values().any(|(policy, _)| policy.rules.iter().any(|rule| need.is_met_by(rule)))
    }

    /// Collects the policies that the principal would get by logging in. `None` if it cannot log in.
    fn from_login(state: &State, principal: &PrincipalName) -> Option<PrincipalUsage> {
        let mut holder = PrincipalUsage::default();
        if let Some(name) = principal.as_str().strip_prefix(PRINCIPAL_PREFIX) {
            let pipeline = state.areas.pipelines.all().find(|pipeline| pipeline.name.as_str() == name)?;
            holder.add(state, &[pipeline.policies.as_slice(), &[pipeline.policy_name()]].concat(), &[]);
            return Some(holder);
        }
        let grants = state.possible_grants(principal)?;
        holder.add(state, &grants.policies, &grants.roles);
        holder.add(state, &Vec::from_iter(state.areas.entities.login_policies(principal)), &[]);
        Some(holder)
    }

    fn add_token(&mut self, state: &State, token: &Token) {
        self.add(state, &state.own_policies(token), &token.roles);
        self.add(state, &state.policies_by_entity(token), &[]);
    }

    fn add(&mut self, state: &State, policies: &[PolicyName], roles: &[RoleName]) {
        for policy in state.policies_of(policies, roles).map(PolicyView::for_display) {
            let unused = || (policy.clone(), vec![Capabilities::default(); policy.rules.len()]);
            self.policies.entry(policy.name.clone()).or_insert_with(unused);
        }
    }
}

impl State {
    /// Whether the review should propose narrowing this policy. It skips `root`, which is fixed, pipeline policies, which are
    /// generated, and break-glass policies, which are meant to go unused.
    #[must_use]
    pub fn is_reviewable(&self, policy: &PolicyName) -> bool {
        let generated = Pipeline::name_of_policy(policy);
        policy.as_str() != ROOT
            && generated.is_none_or(|name| self.areas.pipelines.get(&name).is_none())
            && !self.areas.break_glass.profiles().any(|profile| profile.policies.contains(policy))
    }
}

fn is_use_recorded(rule: &Rule) -> bool {
    !rule.deny && rule.path.to_string() != OFFLINE_CACHE
}
