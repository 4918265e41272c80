//! Native policies and their rules.

use super::capability::{Capabilities, Capability};
use super::condition::Conditions;
use super::pattern::PathPattern;
use crate::ids::{EnvironmentName, PolicyName, Stamp};
use crate::limits;
use serde::{Deserialize, Serialize};

/// A named set of rules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The name by which tokens and roles refer to it.
    pub name: PolicyName,
    /// Its rules; their order does not matter.
    pub rules: Vec<Rule>,
    /// Starts at 1, and increases with each change.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
}

/// Allows or denies capabilities on matching paths.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// An environment, or `None` for all of them and for the system.
    pub environment: Option<EnvironmentName>,
    /// The paths that it covers.
    pub path: PathPattern,
    /// The capabilities that it allows or denies.
    pub capabilities: Capabilities,
    /// Whether it denies rather than allows.
    pub deny: bool,
    /// The conditions under which it applies.
    pub conditions: Conditions,
}

impl Rule {
    /// Whether this rule applies wherever `narrow` does, with the same effect.
    pub(crate) fn covers(&self, narrow: &Rule) -> bool {
        // Match the narrow pattern as if it were a path: a `+` segment in it then matches only a wildcard in the wide pattern.
        let pattern = narrow.path.to_string();
        let has_paths =
            pattern.strip_suffix('*').map_or_else(|| self.path.matches(&pattern), |stem| self.path.matches_all_under(stem));
        self.deny == narrow.deny
            && (self.path == narrow.path || has_paths)
            && (self.environment.is_none() || self.environment == narrow.environment)
            && self.capabilities.covers(narrow.capabilities)
            && (self.applies_to_authorities() || !narrow.may_allow_signing())
            && (self.conditions == narrow.conditions || self.conditions == Conditions::default())
    }

    /// Whether the rule matches `capability` on `subject`, ignoring conditions. A system subject has no environment.
    ///
    /// Some requests cover a whole collection, such as `token list`. A rule that allows `+` does not allow them, but one that
    /// denies `+` denies them.
    #[must_use]
    pub fn matches(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> bool {
        self.matches_scope(capability, environment)
            && (self.path.matches(subject) || (self.deny && self.path.matches_collection(subject)))
    }

    /// Whether the rule covers this capability and environment, ignoring the path.
    pub(crate) fn matches_scope(&self, capability: Capability, environment: Option<&EnvironmentName>) -> bool {
        self.capabilities.effective().has(capability) && (self.environment.is_none() || self.environment.as_ref() == environment)
    }

    /// An upper bound of its size in the log, in bytes.
    pub(crate) fn size_hint(&self) -> usize {
        limits::PATH_BYTES_MAX + limits::NAME_BYTES_MAX + 16 + self.conditions.size_hint()
    }

    /// `ENV:PATH:CAPABILITIES`, as the command line takes it.
    #[must_use]
    pub fn as_argument(&self) -> String {
        let environment = self.environment.as_ref().map_or("*", EnvironmentName::as_str);
        format!("{environment}:{}:{}", self.path, Vec::from_iter(self.capabilities.words()).join(","))
    }

    /// `allow`, `deny`.
    #[must_use]
    pub fn effect(&self) -> &'static str {
        if self.deny { "deny" } else { "allow" }
    }
}

impl Policy {
    /// The policy that allows everything.
    #[must_use]
    pub fn root(name: PolicyName, updated: Stamp) -> Policy {
        let rule = Rule {
            environment: None,
            path: PathPattern::every(),
            capabilities: Capabilities::EVERY,
            deny: false,
            conditions: Conditions::default(),
        };
        Policy { name, rules: vec![rule], version: 1, updated }
    }
}
