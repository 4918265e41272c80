//! Rules as a tree of the segments of their patterns, so that a request meets those alone that are about it.

use super::capability::{Capabilities, Capability};
use super::condition::Conditions;
use super::rule::Rule;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The number of a rule among those of its grants: lower stands earlier.
pub(super) type RuleNumber = u32;

/// Rules that are all about one environment, or about every one.
#[derive(Debug)]
pub(super) struct Tree {
    /// Invariant: the first is the root, and every number in a node is one of a node.
    nodes: Vec<Node>,
}

#[derive(Debug, Default)]
struct Node {
    /// By the next segment. In order, so that those that start so are found by range.
    children: BTreeMap<Box<str>, usize>,
    /// Where `+` leads.
    wildcard: Option<usize>,
    /// Patterns that end here.
    exact: Slot,
    /// Patterns with a final `*`, by what the next segment starts with.
    globs: BTreeMap<Box<str>, Slot>,
    /// Invariant: the lengths of the keys of `open`, ascending.
    glob_lengths: Vec<usize>,
    /// What allowing rules at this node and below it are about.
    allowed_below: Capabilities,
}

/// The rules of one pattern.
#[derive(Debug, Default)]
pub(super) struct Slot {
    allow: RuleList,
    deny: RuleList,
}

/// Invariant: ascending numbers; a rule that can never be the first to count is left out.
#[derive(Debug, Default)]
struct RuleList {
    unconditional: Vec<(Capabilities, RuleNumber)>,
    conditional: Vec<(Capabilities, RuleNumber, Conditions)>,
}

/// The first rules found that count.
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
    /// Takes in a rule. Rules come in the order of their numbers.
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
            // The subject of a request about all at once ends before that segment.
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

    /// Looks at the rules of every pattern that `path` fits.
    pub(super) fn visit_matching(&self, path: &str, visit: &mut impl FnMut(&Slot)) {
        self.walk(0, Some(path), &mut |slot, _| visit(slot));
    }

    /// Looks at the rules of every pattern that all paths fit which start with `prefix`.
    pub(super) fn visit_covering(&self, prefix: &str, visit: &mut impl FnMut(&Slot)) {
        self.walk(0, Some(prefix), &mut |slot, is_glob| {
            if is_glob {
                visit(slot);
            }
        });
    }

    /// `rest` is what is left of the path behind this node: `None` where it ends here.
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

    /// An allowing rule that counts with a pattern that some path could fit which starts with `prefix`.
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
            // The last segment of a prefix is the start of one.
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

    /// Of this node or any below it.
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
        // What earlier rules say already, this one is never the first to say.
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

    /// Keeps the first rules that are about `capability` and count.
    pub(super) fn evaluate(&self, capability: Capability, applies: &impl Fn(bool, &Conditions) -> bool, found: &mut Matches) {
        let earlier = |current: Option<RuleNumber>, other: Option<RuleNumber>| match (current, other) {
            (Some(current), Some(other)) => Some(current.min(other)),
            (current, other) => current.or(other),
        };
        found.allow = earlier(found.allow, self.allow.first(capability, &|conditions| applies(false, conditions)));
        found.deny = earlier(found.deny, self.deny.first(capability, &|conditions| applies(true, conditions)));
    }
}

/// How many conditional rules of one pattern a new one is compared with: leaving one in costs a little time, never a verdict.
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
