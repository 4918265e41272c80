//! A Vault policy as it is stored.

use super::constraints::Constraints;
use super::template;
use crate::ids::{EnvironmentName, PolicyName};
use crate::limits;
use crate::rejection::Rejection;
use crate::token_text::contains_token;
use serde::{Deserialize, Serialize};

/// A policy that was written through the Vault API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclPolicy {
    /// Its name, which begins with the namespace if it has one.
    pub name: PolicyName,
    /// The namespace that its patterns are relative to.
    pub namespace: Option<EnvironmentName>,
    /// Its `path` blocks. Their order does not matter.
    pub rules: Vec<AclRule>,
    /// The HCL or JSON as it was written.
    pub text: String,
}

/// One `path` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclRule {
    /// `+` matches one segment, and a final `*` any rest. It may contain templates.
    pub pattern: String,
    /// What it allows, or `deny`.
    pub capabilities: AclCapabilities,
    /// Restrictions on parameters and response wrapping.
    pub constraints: Constraints,
}

/// Vault's capabilities, in alphabetical order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AclCapability {
    Create,
    Delete,
    Deny,
    List,
    Patch,
    Read,
    Scan,
    Sudo,
    Update,
}

/// A set of Vault's capabilities. Invariant: a set with `deny` has nothing else.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclCapabilities(u16);

impl AclCapability {
    /// Every capability with its word.
    pub const ALL: [(AclCapability, &'static str); 9] = [
        (AclCapability::Create, "create"),
        (AclCapability::Delete, "delete"),
        (AclCapability::Deny, "deny"),
        (AclCapability::List, "list"),
        (AclCapability::Patch, "patch"),
        (AclCapability::Read, "read"),
        (AclCapability::Scan, "scan"),
        (AclCapability::Sudo, "sudo"),
        (AclCapability::Update, "update"),
    ];

    /// The capability that this word names.
    #[must_use]
    pub fn parse(word: &str) -> Option<AclCapability> {
        AclCapability::ALL.into_iter().find(|(_, known)| *known == word).map(|(capability, _)| capability)
    }

    /// The word in a policy.
    #[must_use]
    pub fn word(self) -> &'static str {
        AclCapability::ALL[self as usize].1
    }

    pub(crate) fn is_listing(self) -> bool {
        matches!(self, AclCapability::List | AclCapability::Scan)
    }
}

impl AclCapabilities {
    const DENY: AclCapabilities = AclCapabilities(1 << AclCapability::Deny as u16);

    /// Whether `capability` is in the set.
    #[must_use]
    pub fn has(self, capability: AclCapability) -> bool {
        self.0 & (1 << capability as u16) != 0
    }

    /// Whether the set is `deny`.
    #[must_use]
    pub fn is_deny(self) -> bool {
        self.has(AclCapability::Deny)
    }

    /// Whether the set allows anything.
    #[must_use]
    pub fn allows_something(self) -> bool {
        self.0 != 0 && !self.is_deny()
    }

    /// The union, or `deny` if either set is `deny`.
    #[must_use]
    pub fn union(self, other: AclCapabilities) -> AclCapabilities {
        let both = AclCapabilities(self.0 | other.0);
        if both.is_deny() { AclCapabilities::DENY } else { both }
    }

    /// The capabilities in alphabetical order.
    pub fn iter(self) -> impl Iterator<Item = AclCapability> {
        AclCapability::ALL.into_iter().map(|(capability, _)| capability).filter(move |capability| self.has(*capability))
    }
}

impl FromIterator<AclCapability> for AclCapabilities {
    fn from_iter<I: IntoIterator<Item = AclCapability>>(capabilities: I) -> AclCapabilities {
        let sets = capabilities.into_iter().map(|capability| AclCapabilities(1 << capability as u16));
        sets.fold(AclCapabilities::default(), AclCapabilities::union)
    }
}

impl AclRule {
    /// A rule without constraints.
    #[must_use]
    pub fn new(pattern: &str, capabilities: &[AclCapability]) -> AclRule {
        let capabilities = capabilities.iter().copied().collect();
        AclRule { pattern: pattern.to_owned(), capabilities, constraints: Constraints::default() }
    }

    /// # Errors
    /// Why the rule is not valid.
    pub fn check(&self) -> Result<(), String> {
        if self.pattern.len() > limits::ACL_PATTERN_BYTES_MAX {
            return Err(format!("a pattern has at most {} bytes", limits::ACL_PATTERN_BYTES_MAX));
        }
        if self.pattern.contains("+*") {
            return Err("invalid use of wildcards ('+*' is forbidden)".to_owned());
        }
        template::check(&self.pattern)?;
        if self.capabilities.is_deny() && self.has_unknown_template() {
            return Err("Holdfast does not store this alias metadata, so the deny rule would never apply".to_owned());
        }
        self.constraints.check()
    }

    /// Whether the pattern refers to login metadata that Holdfast does not store.
    #[must_use]
    pub fn has_unknown_template(&self) -> bool {
        template::is_never_filled(&self.pattern)
    }
}

impl AclPolicy {
    /// Its approximate size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.text.len() + self.rules.iter().map(|rule| rule.pattern.len() + rule.constraints.bytes() + 16).sum::<usize>()
    }

    pub(crate) fn has_denials(&self) -> bool {
        self.rules.iter().any(|rule| rule.capabilities.is_deny())
    }

    /// Whether it may change an auth method, and so decide who logs in.
    pub(crate) fn controls_logins(&self) -> bool {
        self.rules.iter().any(|rule| {
            let writes = rule.capabilities.has(AclCapability::Create) || rule.capabilities.has(AclCapability::Update);
            writes && !rule.pattern.starts_with("auth/token/") && super::pattern::may_match_below(&rule.pattern, "auth/")
        })
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.rules.len() > limits::ACL_RULES_MAX {
            return Err(Rejection::invalid(format!("a policy has at most {} paths", limits::ACL_RULES_MAX)));
        }
        // The journal records the policy.
        let has_token = |rule: &AclRule| contains_token(&rule.pattern) || rule.constraints.contains_token();
        if contains_token(&self.text) || self.rules.iter().any(has_token) {
            return Err(Rejection::invalid(
                "the policy contains what looks like a token: remove it, and revoke it if it is real",
            ));
        }
        self.rules.iter().try_for_each(AclRule::check).map_err(Rejection::invalid)
    }
}
