//! Which denials can take away some of what a rule allows.
//!
//! Most requests are judged by one path. Some are allowed by one path, and refused if a rule denies them under another. So denials are compared by
//! every path under which they count.

use super::capability::Capability::{Destroy, Governance, Tokens, Update};
use super::pattern::PathPattern;
use super::rule::Rule;
use super::vault_settings::{CONNECTIONS, OWN_TOKENS, VAULT_ENV};

impl Rule {
    /// Whether a denial may count for something that this rule allows, whatever the conditions of both are.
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

    /// Whether the rule is about tokens in one's own name. Nobody makes these who is denied `tokens` on that name.
    fn covers_own_tokens(&self) -> bool {
        self.environment.as_ref().is_none_or(|name| name.as_str() == VAULT_ENV) && self.path.matches(OWN_TOKENS)
    }
}

/// Whether one pattern fits the name of a connection, and the other its path below [`CONNECTIONS`].
fn match_same_connection(one: &PathPattern, other: &PathPattern) -> bool {
    one.with_prefix(CONNECTIONS).overlaps(other) || other.with_prefix(CONNECTIONS).overlaps(one)
}

/// Whether `denied` fits an issuer of a certificate authority, and `allowed` something that is refused there to whoever is denied that issuer.
///
/// An issuer also signs where none is named, can be made the default, and goes when all are deleted. So this is everything at the authority, except
/// for what is done by a role, with another issuer, or with certificates that are signed already.
fn concerns_issuer(allowed: &PathPattern, denied: &PathPattern) -> bool {
    let mut parts = denied.stem().splitn(3, '/');
    let (Some("pki" | "+"), Some(authority), Some(rest)) = (parts.next(), parts.next(), parts.next()) else { return false };
    // The last segment of an open pattern can be the start of one. `issue/server` is a role, and no issuer.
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
