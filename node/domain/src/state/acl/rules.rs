//! Finds the Vault rules of a token that match a path. Only these get their namespace and their templates filled in.

use super::evaluation::MatchedRule;
use super::templates::{self, FillError};
use crate::areas::entities::{Entities, EntityId};
use crate::ids::EnvironmentName;
use crate::policy::Grants;
use crate::policy::acl::index::{IndexedRule, Origin, RuleSet};
use crate::policy::acl::{AclCapabilities, AclPolicy, BUILT_IN, DEFAULT_POLICY, pattern};
use crate::state::State;
use crate::token::Token;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The compiled rules of a token, for one request.
#[derive(Debug)]
pub(crate) struct Rules<'a> {
    sets: Arc<[RuleSet]>,
    /// The namespace prefix of each applicable set. For a token without the `default` policy, the trailing default sets have no
    /// entry, and so are skipped.
    namespaces: Vec<String>,
    entities: &'a Entities,
    entity: Option<EntityId>,
}

/// A rule with its complete pattern.
pub(crate) struct Entry<'a> {
    set: &'a RuleSet,
    indexed: &'a IndexedRule,
    pattern: Cow<'a, str>,
}

impl State {
    /// The Vault policies that the token has, and the `default` of each of their namespaces.
    #[must_use]
    pub fn acl_policies(&self, token: &Token, grants: &Grants) -> Vec<&AclPolicy> {
        let [named, defaults] = self.named_and_default_policies(grants);
        named.into_iter().chain(defaults.into_iter().filter(|_| self.gets_default(token))).map(|policy| &**policy).collect()
    }

    pub(in crate::state) fn compile_acl(&self, grants: &Grants) -> Arc<[RuleSet]> {
        let [named, defaults] = self.named_and_default_policies(grants);
        RuleSet::compile(&named, &defaults)
    }

    pub(super) fn acl_rules(
        &self,
        token: &Token,
        grants: &Grants,
        namespace: Option<&EnvironmentName>,
        is_relative: bool,
    ) -> Rules<'_> {
        let token = self.policy_holder(token);
        let sets = grants.acl.iter().take_while(|set| set.origin == Origin::Named || self.gets_default(token));
        let namespaces = sets.map(|set| {
            let namespace = if set.is_built_in { namespace } else { set.namespace.as_ref() };
            namespace.filter(|_| !is_relative).map(|name| self.namespace_prefix(name.as_str())).unwrap_or_default()
        });
        let entity = self.entity_of(token).map(|(entry, _)| entry.id);
        Rules { sets: grants.acl.clone(), namespaces: namespaces.collect(), entities: &self.areas.entities, entity }
    }

    fn gets_default(&self, token: &Token) -> bool {
        self.identity.token_attributes(&token.accessor).is_none_or(|attributes| !attributes.is_bare)
    }

    fn named_and_default_policies(&self, grants: &Grants) -> [Vec<&Arc<AclPolicy>>; 2] {
        let names = grants.vault_policies().filter(|name| *name != DEFAULT_POLICY);
        let named: Vec<&Arc<AclPolicy>> = names.filter_map(|name| self.areas.acl.shared(name)).collect();
        let mut namespaces: BTreeSet<_> = named.iter().map(|policy| policy.namespace.as_ref()).collect();
        if namespaces.is_empty() {
            namespaces.insert(None);
        }
        let mut defaults = Vec::new();
        for namespace in namespaces {
            let name = namespace.map_or_else(|| DEFAULT_POLICY.to_owned(), |name| format!("{name}/{DEFAULT_POLICY}"));
            let custom = self.areas.acl.shared(&name).filter(|policy| policy.namespace.as_ref() == namespace);
            defaults.push(custom.unwrap_or(&BUILT_IN));
        }
        [named, defaults]
    }
}

impl Rules<'_> {
    /// An exact pattern decides before one with wildcards. For a list, each kind is tried with the final slash and then without it.
    pub(crate) fn lookup(&self, path: &str, is_listing: bool) -> Option<MatchedRule> {
        let spellings = [Some(path), path.strip_suffix('/').filter(|_| is_listing)];
        let matching = spellings.map(|path| path.map(|path| self.matching(path)).unwrap_or_default());
        let exact = matching.iter().find_map(|all| Some((all, all.iter().find(|entry| pattern::is_exact(&entry.pattern))?)));
        let (all, deciding) = exact.or_else(|| {
            matching.iter().find_map(|all| Some((all, all.iter().max_by_key(|entry| pattern::rank(&entry.pattern))?)))
        })?;
        all.iter().filter(|entry| entry.pattern == deciding.pattern).map(Entry::to_matched_rule).reduce(MatchedRule::merge)
    }

    /// The first rule with such capabilities that matches some path that starts with `prefix`.
    pub(crate) fn find_below(&self, prefix: &str, is_wanted: impl Fn(AclCapabilities) -> bool) -> Option<MatchedRule> {
        let is_match = |entry: &Entry<'_>| is_wanted(entry.capabilities()) && pattern::may_match_below(&entry.pattern, prefix);
        self.candidates(prefix, true).filter(is_match).min_by_key(Entry::order).map(|entry| entry.to_matched_rule())
    }

    pub(super) fn reaches(&self, prefix: &str) -> bool {
        let is_below =
            |glob: &str| glob.starts_with(prefix) || (pattern::has_plus(glob) && pattern::may_match_below(glob, prefix));
        let is_denied =
            |glob: &str| self.candidates(glob, false).any(|entry| entry.pattern == glob && entry.capabilities().is_deny());
        let allows_below =
            |entry: Entry<'_>| entry.capabilities().allows_something() && is_below(&entry.pattern) && !is_denied(&entry.pattern);
        // Where no pattern has a `+`, OpenBao shows a mount for any glob that covers it, even one that denies.
        let is_covered = self.matching(prefix).iter().any(|entry| !pattern::is_exact(&entry.pattern)) && !self.has_plus();
        is_covered
            || self.lookup(prefix, true).is_some_and(|rule| rule.capabilities.allows_something())
            || self.candidates(prefix, true).any(allows_below)
    }

    /// The last rule whose template would get a wildcard.
    pub(crate) fn poisoned_rule(&self) -> Option<MatchedRule> {
        let custom = self.sets().filter(|(set, _)| !set.is_built_in && self.entity.is_some());
        let unfilled = custom.flat_map(|(set, _)| set.index.templates.iter().map(move |indexed| Entry::new(set, indexed)));
        let poisoned =
            unfilled.filter(|entry| templates::fill(&entry.pattern, self.entities, self.entity) == Err(FillError::Wildcard));
        poisoned.max_by_key(Entry::order).map(|entry| entry.to_matched_rule())
    }

    /// The rules that the index selects for a path, or for all paths that start with it.
    pub(crate) fn candidates<'a>(&'a self, path: &str, is_prefix: bool) -> impl Iterator<Item = Entry<'a>> {
        self.sets().flat_map(move |(set, namespace)| {
            let found = set.index.candidates(namespace, path, is_prefix).into_iter().flatten();
            found.filter_map(move |indexed| self.expand(Entry::new(set, indexed), namespace))
        })
    }

    /// The rules that match a path, in the order in which they are merged.
    fn matching(&self, path: &str) -> Vec<Entry<'_>> {
        let mut found: Vec<_> = self.candidates(path, false).filter(|entry| pattern::matches(&entry.pattern, path)).collect();
        found.sort_unstable_by_key(Entry::order);
        found.dedup_by_key(|entry| entry.order());
        found
    }

    fn has_plus(&self) -> bool {
        self.sets().any(|(set, namespace)| {
            let rules = if pattern::has_plus(namespace) { set.index.all() } else { set.index.with_plus.as_slice() };
            let mut entries = rules.iter().filter_map(|indexed| self.expand(Entry::new(set, indexed), namespace));
            entries.any(|entry| pattern::has_plus(&entry.pattern))
        })
    }

    fn sets(&self) -> impl Iterator<Item = (&RuleSet, &String)> {
        self.sets.iter().zip(&self.namespaces)
    }

    /// `None` if a template has no usable value.
    fn expand<'a>(&self, mut entry: Entry<'a>, namespace: &str) -> Option<Entry<'a>> {
        if entry.indexed.is_template() {
            entry.pattern = templates::fill(&entry.pattern, self.entities, self.entity).ok()?.into();
        }
        if !namespace.is_empty() {
            entry.pattern = format!("{namespace}{}", entry.pattern).into();
        }
        Some(entry)
    }
}

impl<'a> Entry<'a> {
    fn new(set: &'a RuleSet, indexed: &'a IndexedRule) -> Entry<'a> {
        Entry { set, indexed, pattern: Cow::Borrowed(&indexed.rule().pattern) }
    }

    fn order(&self) -> (Origin, (u32, u32)) {
        (self.set.origin, self.indexed.position)
    }

    fn capabilities(&self) -> AclCapabilities {
        self.indexed.rule().capabilities
    }

    fn to_matched_rule(&self) -> MatchedRule {
        MatchedRule {
            policy: self.indexed.policy.name.clone(),
            pattern: self.pattern.to_string(),
            capabilities: self.capabilities(),
            constraints: self.indexed.rule().constraints.clone(),
            is_built_in: self.set.is_built_in,
        }
    }
}
