//! Compiled Vault rules: sorted by pattern, so that a path leads to the few rules that can match it.
//!
//! The index only selects candidates, and [`pattern`] decides. It depends on nothing but the policies: namespace paths and identity values
//! are filled in for each request, so a change of an entity, a group or an environment cannot make it stale.

use super::default::BUILT_IN;
use super::rule::{AclPolicy, AclRule};
use super::{pattern, template};
use crate::ids::EnvironmentName;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

/// Some of a token's rules, which all apply in the same namespace.
#[derive(Debug)]
pub(crate) struct RuleSet {
    pub(crate) origin: Origin,
    pub(crate) namespace: Option<EnvironmentName>,
    /// Whether it is the built-in policy `default`, which applies in the namespace of the request.
    pub(crate) is_built_in: bool,
    pub(crate) index: Arc<RuleIndex>,
}

/// How a token obtained a rule set. Rules are merged in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// The token, its roles, its entity or its groups name the policy.
    Named,
    /// The policy `default` of the token's n-th namespace.
    Default(usize),
}

#[derive(Debug)]
pub(crate) struct RuleIndex {
    /// Invariant: sorted by key.
    rules: Vec<IndexedRule>,
    /// The rules with a `+` in their pattern.
    pub(crate) with_plus: Vec<IndexedRule>,
    /// For each sequence of template parameters, the last rule that has it.
    pub(crate) templates: Vec<IndexedRule>,
}

#[derive(Clone, Debug)]
pub(crate) struct IndexedRule {
    pub(crate) policy: Arc<AclPolicy>,
    /// The position of the policy among those of the same origin, and of the rule in the policy.
    pub(crate) position: (u32, u32),
    /// For a templated pattern: the pattern with `+` in place of each templated segment, which matches at least the same paths.
    widened: Option<Box<str>>,
}

impl RuleSet {
    /// The rules of these policies, ordered by origin.
    pub(crate) fn compile(named: &[&Arc<AclPolicy>], defaults: &[&Arc<AclPolicy>]) -> Arc<[RuleSet]> {
        static BUILT_IN_INDEX: LazyLock<Arc<RuleIndex>> = LazyLock::new(|| RuleIndex::build(&[(0, &*BUILT_IN)]));
        let mut by_namespace: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (number, policy) in (0_u32..).zip(named) {
            by_namespace.entry(policy.namespace.clone()).or_default().push((number, *policy));
        }
        let named = by_namespace.into_iter().map(|(namespace, policies)| RuleSet {
            origin: Origin::Named,
            namespace,
            is_built_in: false,
            index: RuleIndex::build(&policies),
        });
        let defaults = defaults.iter().copied().enumerate().map(|(number, policy)| {
            let is_built_in = Arc::ptr_eq(policy, &BUILT_IN);
            let index = if is_built_in { BUILT_IN_INDEX.clone() } else { RuleIndex::build(&[(0, policy)]) };
            RuleSet { origin: Origin::Default(number), namespace: policy.namespace.clone(), is_built_in, index }
        });
        named.chain(defaults).collect()
    }
}

impl RuleIndex {
    fn build(policies: &[(u32, &Arc<AclPolicy>)]) -> Arc<RuleIndex> {
        let mut rules = Vec::with_capacity(policies.iter().map(|(_, policy)| policy.rules.len()).sum());
        let mut with_plus = Vec::new();
        let mut templates = BTreeMap::new();
        for &(number, policy) in policies {
            for (at, rule) in (0..).zip(&policy.rules) {
                let mut indexed = IndexedRule { policy: policy.clone(), position: (number, at), widened: None };
                if template::is_template(&rule.pattern) {
                    // A template that does not parse is never filled in.
                    let Ok((start, parts)) = template::parts(&rule.pattern) else { continue };
                    indexed.widened = Some(widen(start, &parts).into());
                    let parameters: Vec<_> = parts.iter().map(|(owner, field, _)| (*owner, *field)).collect();
                    templates.insert(parameters, indexed.clone());
                }
                if rule.pattern.contains('+') {
                    with_plus.push(indexed.clone());
                }
                rules.push(indexed);
            }
        }
        rules.sort_unstable_by(|one, other| one.key().cmp(other.key()));
        Arc::new(RuleIndex { rules, with_plus, templates: templates.into_values().collect() })
    }

    pub(crate) fn all(&self) -> &[IndexedRule] {
        &self.rules
    }

    /// Returns a superset of the rules that match `path` when their patterns are prefixed with `namespace`. It may contain
    /// duplicates. With `is_prefix`, it includes rules that match any path that starts with `path`. `namespace` is empty or ends
    /// in a slash.
    pub(crate) fn candidates(&self, namespace: &str, path: &str, is_prefix: bool) -> Vec<&[IndexedRule]> {
        let mut found = Vec::new();
        if namespace.is_empty() || pattern::may_match_below(&format!("{namespace}*"), path) {
            let segments = namespace.matches('/').count();
            let relative = path.splitn(segments + 1, '/').nth(segments).unwrap_or_default();
            descend(&self.rules, 0, relative.as_bytes(), is_prefix, &mut found);
        }
        found
    }
}

impl IndexedRule {
    pub(crate) fn rule(&self) -> &AclRule {
        &self.policy.rules[self.position.1 as usize]
    }

    pub(crate) fn is_template(&self) -> bool {
        self.widened.is_some()
    }

    fn key(&self) -> &[u8] {
        self.widened.as_deref().unwrap_or_else(|| self.rule().pattern.as_str()).as_bytes()
    }
}

/// Walks sorted rules like a trie. Their keys share the first `depth` bytes, which match the path before `rest`.
fn descend<'a>(
    mut rules: &'a [IndexedRule],
    mut depth: usize,
    mut rest: &[u8],
    is_prefix: bool,
    found: &mut Vec<&'a [IndexedRule]>,
) {
    while let Some(first) = rules.first() {
        if is_prefix && rest.is_empty() {
            return found.push(rules);
        }
        let open = with_byte(with_byte(rules, depth, Some(b'*')), depth + 1, None);
        if !open.is_empty() {
            found.push(open);
        }
        if depth == 0 || first.key()[depth - 1] == b'/' {
            let (segment, after) = rest.split_at(rest.iter().position(|byte| *byte == b'/').unwrap_or(rest.len()));
            // The loop follows a literal `+` anyway. Following it twice would double the work with each such segment.
            if segment != b"+" {
                descend(with_byte(rules, depth, Some(b'+')), depth + 1, after, is_prefix, found);
            }
        }
        rules = with_byte(rules, depth, rest.first().copied());
        let Some(after) = rest.get(1..) else { return found.push(rules) };
        depth += 1;
        rest = after;
    }
}

/// The rules with the byte `wanted` at `depth` in their key. `None` selects keys of exactly that length.
fn with_byte(rules: &[IndexedRule], depth: usize, wanted: Option<u8>) -> &[IndexedRule] {
    let byte = |rule: &IndexedRule| rule.key().get(depth).copied();
    match rules.first().map(byte).zip(rules.last().map(byte)) {
        Some((min, max)) if min == wanted && max == wanted => rules,
        Some((min, max)) if (min..=max).contains(&wanted) => {
            &rules[rules.partition_point(|rule| byte(rule) < wanted)..rules.partition_point(|rule| byte(rule) <= wanted)]
        }
        _ => &[],
    }
}

/// The pattern with `+` for each segment that has a template. An identity value never contains a slash or a wildcard.
fn widen(start: &str, parts: &[template::Placeholder<'_>]) -> String {
    let marked = parts.iter().fold(start.to_owned(), |text, (_, _, after)| text + "{{" + *after);
    let (stem, end) = marked.strip_suffix('*').map_or((marked.as_str(), ""), |stem| (stem, "*"));
    let segments: Vec<&str> = stem.split('/').map(|segment| if segment.contains("{{") { "+" } else { segment }).collect();
    segments.join("/") + end
}
