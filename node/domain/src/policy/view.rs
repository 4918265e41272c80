//! A view of a stored policy as either a native or a Vault policy.

use super::acl::AclPolicy;
use super::rule::{Policy, Rule};
use crate::ids::{PolicyName, Stamp};
use std::sync::Arc;

/// What the state returns for the name of a policy.
#[derive(Clone, Copy, Debug)]
pub enum PolicyView<'a> {
    /// Native rules. They may be the translation of a Vault policy whose upgrade is not confirmed.
    Native(&'a Arc<Policy>),
    /// A policy that is evaluated as Vault does.
    Vault(&'a AclPolicy, Summary<'a>),
}

/// The native approximation of a Vault policy. Its rules lack templates, constraints and priorities, so it must not be used to
/// authorize requests.
#[derive(Clone, Copy, Debug)]
pub struct Summary<'a>(&'a Arc<Policy>);

impl<'a> PolicyView<'a> {
    pub(crate) fn new(stored: &'a Arc<Policy>, text: Option<&'a AclPolicy>) -> PolicyView<'a> {
        text.map_or(PolicyView::Native(stored), |text| PolicyView::Vault(text, Summary(stored)))
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'a PolicyName {
        &self.for_display().name
    }

    /// Starts at 1, and increases with each change.
    #[must_use]
    pub fn version(self) -> u64 {
        self.for_display().version
    }

    /// When it last changed.
    #[must_use]
    pub fn updated(self) -> Stamp {
        self.for_display().updated
    }

    /// The policy, unless it is a Vault policy.
    #[must_use]
    pub fn native(self) -> Option<&'a Policy> {
        match self {
            PolicyView::Native(policy) => Some(policy),
            PolicyView::Vault(..) => None,
        }
    }

    /// The native rules that apply. A Vault policy has none.
    #[must_use]
    pub fn native_rules(self) -> &'a [Rule] {
        self.native().map_or(&[], |policy| policy.rules.as_slice())
    }

    /// Whether it has no rule in its own language.
    #[must_use]
    pub fn is_empty(self) -> bool {
        match self {
            PolicyView::Native(policy) => policy.rules.is_empty(),
            PolicyView::Vault(policy, _) => policy.rules.is_empty(),
        }
    }

    /// Whether it denies anything.
    #[must_use]
    pub fn has_denials(self) -> bool {
        match self {
            PolicyView::Native(policy) => policy.rules.iter().any(|rule| rule.deny),
            PolicyView::Vault(policy, _) => policy.has_denials(),
        }
    }

    /// The policy as listings and reports show it. For a Vault policy, that is its [`Summary`].
    #[must_use]
    pub fn for_display(self) -> &'a Arc<Policy> {
        let (PolicyView::Native(policy) | PolicyView::Vault(_, Summary(policy))) = self;
        policy
    }
}
