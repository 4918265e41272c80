//! Tracks where a rule was used, and derives narrower rules that cover those uses.

use super::needs::{Need, PathScope};
use crate::ids::EnvironmentName;
use crate::policy::{Capabilities, PathPattern, Rule, authorities};
use std::collections::BTreeMap;

/// The approximate maximum number of narrower rules per rule. Further uses keep the rule's original path pattern, in their
/// environment.
const LOCATIONS_MAX: usize = 32;

/// An environment and a top-level folder or secret. `None` keeps what the rule has.
type Location = (Option<EnvironmentName>, Option<String>);

/// The capabilities that were used at each location.
#[derive(Clone, Debug, Default)]
pub(super) struct RuleUse(BTreeMap<Location, Capabilities>);

impl RuleUse {
    /// Records that `rule` satisfied `need`.
    pub(super) fn add(&mut self, rule: &Rule, need: &Need) {
        let is_narrowed = need.environment.is_some() && rule.path == PathPattern::every();
        // A rule for `ssh/*` signs, so it is no narrower than a rule for secrets.
        let is_narrower = |pattern: &String| rule.applies_to_authorities() || !authorities::is_in_folder(pattern);
        let pattern = pattern_of(&need.scope).filter(|pattern| is_narrowed && is_narrower(pattern));
        let mut location = (need.environment.clone().or_else(|| rule.environment.clone()), pattern);
        if self.0.len() >= LOCATIONS_MAX && !self.0.contains_key(&location) && !is_of_authorities(&location) {
            location.1 = None;
        }
        let used = self.0.entry(location).or_default();
        *used = used.union(need.capability.into());
    }

    /// Rules that allow the same uses as `rule`, under the same conditions.
    pub(super) fn narrow(&self, rule: &Rule) -> Vec<Rule> {
        let narrowed = |(location, used): (&Location, &Capabilities)| {
            let (environment, pattern) = location;
            let wider = [(None, None), (environment.clone(), None)]
                .into_iter()
                .filter(|wider| wider != location && !is_of_authorities(location));
            let capabilities = wider.filter_map(|wider| self.0.get(&wider)).fold(*used, |left, covered| left.without(*covered));
            let path = pattern.as_ref().and_then(|text| PathPattern::parse(text).ok()).unwrap_or_else(|| rule.path.clone());
            (capabilities != Capabilities::default()).then(|| Rule {
                environment: environment.clone(),
                path,
                capabilities,
                ..rule.clone()
            })
        };
        self.0.iter().filter_map(narrowed).collect()
    }
}

/// A rule for `*` cannot stand in for such a location.
fn is_of_authorities(location: &Location) -> bool {
    location.1.as_deref().is_some_and(authorities::is_in_folder)
}

/// A whole top-level folder is kept, so that an application can still read the secrets that are added beside its own.
fn pattern_of(scope: &PathScope) -> Option<String> {
    let (PathScope::Path(subject) | PathScope::Below(subject)) = scope else { return None };
    match subject.split_once('/') {
        Some((folder, _)) => Some(format!("{folder}/*")),
        None => (matches!(scope, PathScope::Path(_)) && !subject.is_empty()).then(|| subject.clone()),
    }
}
