//! Determines whether a deny rule can restrict what an allow rule grants.
//!
//! Most requests are evaluated on one path. Some are allowed on one path, but refused if a rule denies another. Deny rules are
//! therefore compared on every path through which they apply.

use super::capability::Capability::{Destroy, Governance, Tokens, Update};
use super::pattern::PathPattern;
use super::rule::Rule;
use super::vault_settings::{CONNECTIONS, OWN_TOKENS, VAULT_ENV};

impl Rule {
    /// Whether `denial` may apply to something that this rule allows, ignoring the conditions of both.
    #[must_use]
    pub fn may_overlap(&self, denial: &Rule) -> bool {
        let same_scope = match (&self.environment, &denial.environment) {
            (Some(one), Some(other)) => one == other,
            _ => true,
        };
        let share = |capability| self.capabilities.has(capability) && denial.capabilities.has(capability);
        same_scope
            && self.capabilities.effective().intersects(denial.capabilities.effective())
            && (self.path.overlaps(&denial.path)
                || (share(Governance) && match_same_connection(&self.path, &denial.path))
                || ((share(Update) || share(Destroy)) && concerns_issuer(&self.path, &denial.path))
                || (share(Tokens) && self.covers_own_tokens() && denial.environment.is_none()))
    }

    /// Whether the rule covers the path for creating tokens for one's own principal. Denying `tokens` on that principal blocks
    /// this too.
    fn covers_own_tokens(&self) -> bool {
        self.environment.as_ref().is_none_or(|name| name.as_str() == VAULT_ENV) && self.path.matches(OWN_TOKENS)
    }
}

/// Whether one pattern matches a connection's name, and the other its path below [`CONNECTIONS`].
fn match_same_connection(one: &PathPattern, other: &PathPattern) -> bool {
    one.with_prefix(CONNECTIONS).overlaps(other) || other.with_prefix(CONNECTIONS).overlaps(one)
}

/// Whether `denied` matches an issuer of a CA, and `allowed` an operation that this denial also blocks.
///
/// An issuer also signs when none is named, can be made the default, and is removed when all are deleted. So this covers every
/// operation of the CA, except those that use a role, another issuer, or already signed certificates.
fn concerns_issuer(allowed: &PathPattern, denied: &PathPattern) -> bool {
    let mut parts = denied.stem().splitn(3, '/');
    let (Some("pki" | "+"), Some(authority), Some(rest)) = (parts.next(), parts.next(), parts.next()) else { return false };
    // The segment before a final `*` may be partial. `issue/server` names a role, not an issuer.
    let denies_issuer = match rest.split_once('/') {
        Some((part, _)) => matches!(part, "+" | "issuer"),
        None => matches!(rest, "+" | "issuer") || (denied.ends_with_star() && "issuer".starts_with(rest)),
    };
    let mut operation = allowed.stem().split('/').skip(2);
    let is_unrelated = matches!(
        (operation.next(), operation.next(), operation.next()),
        (Some("issue" | "sign"), Some(_), _) | (Some("issuer"), Some(_), Some(_)) | (Some("revoke" | "tidy"), None, _)
    );
    denies_issuer && !is_unrelated && PathPattern::parse(&format!("pki/{authority}/*")).is_ok_and(|all| all.overlaps(allowed))
}
