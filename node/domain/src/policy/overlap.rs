//! Which denials can take away some of what a rule allows.
//!
//! Most requests are judged by one path. Some are allowed by one path, and refused if a rule denies them under another. So denials are compared by
//! every path under which they count.

use super::capability::Capability::{Destroy, Governance, Tokens, Update};
use super::pattern::PathPattern;
use super::rule::Rule;
use super::vault_settings::{CONNECTIONS, HOME, OWN_TOKENS};

impl Rule {
    /// Whether a denial may count for something that this rule allows, whatever the conditions of both are.
    #[must_use]
    pub fn may_meet(&self, denial: &Rule) -> bool {
        let same_place = match (&self.environment, &denial.environment) {
            (Some(one), Some(other)) => one == other,
            _ => true,
        };
        let share = |capability| self.capabilities.has(capability) && denial.capabilities.has(capability);
        same_place
            && self.capabilities.effective().meets(denial.capabilities.effective())
            && (self.path.meets(&denial.path)
                || (share(Governance) && name_one_connection(&self.path, &denial.path))
                || ((share(Update) || share(Destroy)) && concerns_issuer(&self.path, &denial.path))
                || (share(Tokens) && self.makes_own_tokens() && denial.environment.is_none()))
    }

    /// Whether the rule is about tokens in one's own name. Nobody makes these who is denied `tokens` on that name.
    fn makes_own_tokens(&self) -> bool {
        self.environment.as_ref().is_none_or(|name| name.as_str() == HOME) && self.path.matches(OWN_TOKENS)
    }
}

/// Whether one pattern fits the name of a connection, and the other its path below [`CONNECTIONS`].
fn name_one_connection(one: &PathPattern, other: &PathPattern) -> bool {
    one.below(CONNECTIONS).meets(other) || other.below(CONNECTIONS).meets(one)
}

/// Whether `denied` fits an issuer of a certificate authority, and `allowed` something that is refused there to whoever is denied that issuer.
///
/// An issuer also signs where none is named, can be made the default, and goes when all are deleted. So this is everything at the authority, except
/// for what is done by a role, with another issuer, or with certificates that are signed already.
fn concerns_issuer(allowed: &PathPattern, denied: &PathPattern) -> bool {
    let mut parts = denied.stem().splitn(3, '/');
    let (Some("pki" | "+"), Some(authority), Some(rest)) = (parts.next(), parts.next(), parts.next()) else { return false };
    // The last segment of an open pattern can be the start of one. `issue/server` is a role, and no issuer.
    let is_of_issuers = match rest.split_once('/') {
        Some((part, _)) => matches!(part, "+" | "issuer"),
        None => matches!(rest, "+" | "issuer") || (denied.is_open() && "issuer".starts_with(rest)),
    };
    let mut work = allowed.stem().split('/').skip(2);
    let is_apart = matches!(
        (work.next(), work.next(), work.next()),
        (Some("issue" | "sign"), Some(_), _) | (Some("issuer"), Some(_), Some(_)) | (Some("revoke" | "tidy"), None, _)
    );
    is_of_issuers && !is_apart && PathPattern::parse(&format!("pki/{authority}/*")).is_ok_and(|all| all.meets(allowed))
}
