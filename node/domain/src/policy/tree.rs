//! A trie of rules by path segment, so that a request visits only the rules that match its path.

use super::capability::{Capabilities, Capability};
use super::condition::Conditions;
use super::rule::Rule;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A rule's position among all rules of its `Grants`.
pub(super) type RuleNumber = u32;

/// The rules for one environment, or those for all environments.
#[derive(Debug)]
pub(super) struct Tree {
    /// Invariant: the first node is the root, and all child indexes are in bounds.
    nodes: Vec<Node>,
}

#[derive(Debug, Default)]
struct Node {
    /// Child nodes by segment. Sorted, so that a range scan finds those with a given prefix.
    children: BTreeMap<Box<str>, usize>,
    /// The child for `+`.
    wildcard: Option<usize>,
    /// Patterns that end here.
    exact: Slot,
    /// Patterns with a final `*`, by the prefix of the next segment.
    globs: BTreeMap<Box<str>, Slot>,
    /// Invariant: the distinct key lengths of `globs`, ascending.
    glob_lengths: Vec<usize>,
    /// The capabilities of all allow rules at or below this node.
    allowed_below: Capabilities,
}

/// The rules of one pattern.
#[derive(Debug, Default)]
pub(super) struct Slot {
    allow: RuleList,
    deny: RuleList,
}

/// Invariant: rule numbers ascend. Rules shadowed by earlier ones may be omitted.
#[derive(Debug, Default)]
struct RuleList {
    unconditional: Vec<(Capabilities, RuleNumber)>,
    conditional: Vec<(Capabilities, RuleNumber, Conditions)>,
}

/// The first applicable allow rule and deny rule found so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Matches {
    pub(super) allow: Option<RuleNumber>,
    pub(super) deny: Option<RuleNumber>,
}

impl Default for Tree {
    fn default() -> Tree {
        Tree { nodes: vec![Node::default()] }
    }
}

impl Tree {
    /// Inserts a rule. Rules must be inserted in ascending order of their numbers.
    pub(super) fn insert(&mut self, rule: &Rule, number: RuleNumber) {
        let mut segments: Vec<&str> = rule.path.stem().split('/').collect();
        let last = if rule.path.ends_with_star() { segments.pop() } else { None };
        let mut node = 0;
        self.mark_allowed(node, rule);
        let mut before_last = node;
        for segment in segments {
            before_last = node;
            node = self.ensure_child(node, segment);
            self.mark_allowed(node, rule);
        }
        if rule.deny && rule.path.ends_with_any_segment() {
            // A request for the whole collection has an empty segment in place of the `+`.
            let all = self.ensure_child(before_last, "");
            self.nodes[all].exact.insert(rule, number);
        }
        let slot = match last {
            None => &mut self.nodes[node].exact,
            // `db/+*` and `db/*` are the same: any next segment, and anything after it.
            Some("+") => self.nodes[node].glob_slot(""),
            Some(start) => self.nodes[node].glob_slot(start),
        };
        slot.insert(rule, number);
    }

    fn mark_allowed(&mut self, node: usize, rule: &Rule) {
        if !rule.deny {
            self.nodes[node].allowed_below = self.nodes[node].allowed_below.union(rule.capabilities.effective());
        }
    }

    fn ensure_child(&mut self, node: usize, segment: &str) -> usize {
        let fresh = self.nodes.len();
        let found = if segment == "+" {
            *self.nodes[node].wildcard.get_or_insert(fresh)
        } else {
            match self.nodes[node].children.get(segment) {
                Some(child) => *child,
                None => *self.nodes[node].children.entry(segment.into()).or_insert(fresh),
            }
        };
        if found == fresh {
            self.nodes.push(Node::default());
        }
        found
    }

    /// Visits the rules of every pattern that matches `path`.
    pub(super) fn visit_matching(&self, path: &str, visit: &mut impl FnMut(&Slot)) {
        self.walk(0, Some(path), &mut |slot, _| visit(slot));
    }

    /// Visits the rules of every pattern that matches all paths under `prefix`.
    pub(super) fn visit_covering(&self, prefix: &str, visit: &mut impl FnMut(&Slot)) {
        self.walk(0, Some(prefix), &mut |slot, is_glob| {
            if is_glob {
                visit(slot);
            }
        });
    }

    /// `rest` is the remaining path after this node; `None` at the end of the path.
    fn walk(&self, node: usize, rest: Option<&str>, visit: &mut impl FnMut(&Slot, bool)) {
        let node = &self.nodes[node];
        let Some(rest) = rest else { return visit(&node.exact, false) };
        let (segment, tail) = split(rest);
        for length in node.glob_lengths.iter().take_while(|length| **length <= segment.len()) {
            if let Some(slot) = segment.get(..*length).and_then(|start| node.globs.get(start)) {
                visit(slot, true);
            }
        }
        if let Some(child) = node.children.get(segment) {
            self.walk(*child, tail, visit);
        }
        if let Some(child) = node.wildcard.filter(|_| !segment.is_empty()) {
            self.walk(child, tail, visit);
        }
    }

    /// Finds an applicable allow rule that could match some path under `prefix`.
    pub(super) fn find_allow_under(
        &self,
        prefix: &str,
        capability: Capability,
        applies: &impl Fn(&Conditions) -> bool,
    ) -> Option<RuleNumber> {
        self.find_under(0, prefix, &|slot| slot.allow.first(capability, applies), capability)
    }

    fn find_under(
        &self,
        node: usize,
        prefix: &str,
        pick: &impl Fn(&Slot) -> Option<RuleNumber>,
        capability: Capability,
    ) -> Option<RuleNumber> {
        let node = &self.nodes[node];
        if !node.allowed_below.has(capability) {
            return None;
        }
        let (segment, tail) = split(prefix);
        let Some(tail) = tail else {
            // The last segment of a prefix may be partial.
            let globs = node.globs.iter().filter(|(start, _)| start.starts_with(segment) || segment.starts_with(&***start));
            let prefixed = node
                .children
                .range::<str, _>((Bound::Included(segment), Bound::Unbounded))
                .take_while(|(name, _)| name.starts_with(segment));
            let below = prefixed.map(|(_, child)| *child).chain(node.wildcard);
            return globs
                .map(|(_, slot)| slot)
                .find_map(pick)
                .or_else(|| below.into_iter().find_map(|child| self.find_in_subtree(child, pick, capability)));
        };
        let globs = node.globs.iter().filter(|(start, _)| segment.starts_with(&***start)).map(|(_, slot)| slot);
        let children = node.children.get(segment).copied().into_iter().chain(node.wildcard);
        globs
            .into_iter()
            .find_map(pick)
            .or_else(|| children.into_iter().find_map(|child| self.find_under(child, tail, pick, capability)))
    }

    /// Searches this node and all its descendants.
    fn find_in_subtree(
        &self,
        node: usize,
        pick: &impl Fn(&Slot) -> Option<RuleNumber>,
        capability: Capability,
    ) -> Option<RuleNumber> {
        let node = &self.nodes[node];
        if !node.allowed_below.has(capability) {
            return None;
        }
        let below = node.children.values().copied().chain(node.wildcard);
        pick(&node.exact)
            .or_else(|| node.globs.values().find_map(pick))
            .or_else(|| below.into_iter().find_map(|child| self.find_in_subtree(child, pick, capability)))
    }
}

fn split(path: &str) -> (&str, Option<&str>) {
    path.split_once('/').map_or((path, None), |(segment, tail)| (segment, Some(tail)))
}

impl Node {
    fn glob_slot(&mut self, start: &str) -> &mut Slot {
        if !self.globs.contains_key(start)
            && let Err(at) = self.glob_lengths.binary_search(&start.len())
        {
            self.glob_lengths.insert(at, start.len());
        }
        self.globs.entry(start.into()).or_default()
    }
}

impl Slot {
    fn insert(&mut self, rule: &Rule, number: RuleNumber) {
        let list = if rule.deny { &mut self.deny } else { &mut self.allow };
        let union = |sets: &mut dyn Iterator<Item = Capabilities>| sets.fold(Capabilities::default(), Capabilities::union);
        // Skip a rule that earlier rules shadow, because it can never be the first match.
        let always = union(&mut list.unconditional.iter().map(|(capabilities, _)| *capabilities));
        if rule.conditions.is_empty() {
            if !always.covers(rule.capabilities.effective()) {
                list.unconditional.push((rule.capabilities.effective(), number));
            }
            return;
        }
        let similar = list.conditional.iter().rev().take(SHADOW_CHECKS_MAX).filter(|(.., existing)| *existing == rule.conditions);
        let shadowed = union(&mut similar.map(|(capabilities, ..)| *capabilities)).union(always);
        if !shadowed.covers(rule.capabilities.effective()) {
            list.conditional.push((rule.capabilities.effective(), number, rule.conditions.clone()));
        }
    }

    /// Updates `found` with the lowest-numbered rules that cover `capability` and apply.
    pub(super) fn evaluate(&self, capability: Capability, applies: &impl Fn(bool, &Conditions) -> bool, found: &mut Matches) {
        let earlier = |current: Option<RuleNumber>, other: Option<RuleNumber>| match (current, other) {
            (Some(current), Some(other)) => Some(current.min(other)),
            (current, other) => current.or(other),
        };
        found.allow = earlier(found.allow, self.allow.first(capability, &|conditions| applies(false, conditions)));
        found.deny = earlier(found.deny, self.deny.first(capability, &|conditions| applies(true, conditions)));
    }
}

/// How many earlier conditional rules of a pattern are checked for shadowing. Keeping a shadowed rule costs time, but never
/// changes a verdict.
const SHADOW_CHECKS_MAX: usize = 64;

impl RuleList {
    fn first(&self, capability: Capability, applies: &impl Fn(&Conditions) -> bool) -> Option<RuleNumber> {
        let unconditional =
            self.unconditional.iter().find(|(capabilities, _)| capabilities.has(capability)).map(|(_, number)| *number);
        let before = unconditional.unwrap_or(RuleNumber::MAX);
        let conditional = self.conditional.iter().take_while(|(_, number, _)| *number < before);
        let first = conditional
            .filter(|(capabilities, ..)| capabilities.has(capability))
            .find(|(.., conditions)| applies(conditions))
            .map(|(_, number, _)| *number);
        first.or(unconditional)
    }
}
