//! Which allow rules apply to certificate authorities (CAs).
//!
//! CAs share their paths with secrets, but a rule such as `production:*` is written for secrets. So signing, and changing a CA or
//! its roles, needs a rule that names `pki/` or `ssh/`. Reading them does not, and every matching deny rule applies.

use super::capability::Capability::{Delete, Destroy, Governance, Update};
use super::capability::{Capabilities, Capability};
use super::rule::Rule;

const PKI: &str = "pki/";
const SSH: &str = "ssh/";
/// The first segment below `pki/CA/` of each path that signs or changes something.
const PKI_ENDPOINTS: [&str; 13] = [
    "all",
    "config",
    "intermediate",
    "issue",
    "issuer",
    "key",
    "keys",
    "revoke",
    "roles",
    "root",
    "sign",
    "sign-verbatim",
    "tidy",
];
/// The capabilities that sign, or change a CA or role.
pub const CAPABILITIES: [Capability; 4] = [Update, Delete, Destroy, Governance];

/// Whether a path or a pattern is below `pki/` or `ssh/`.
#[must_use]
pub fn is_in_folder(path: &str) -> bool {
    path.starts_with(PKI) || path.starts_with(SSH)
}

/// Whether `capability` on this path signs a certificate, issues an SSH credential, or changes a CA or role.
pub(crate) fn is_privileged(capability: Capability, path: &str) -> bool {
    if let Some(rest) = path.strip_prefix(PKI) {
        let is_endpoint = rest.split('/').nth(1).is_some_and(|endpoint| PKI_ENDPOINTS.contains(&endpoint));
        return is_endpoint && matches!(capability, Update | Delete | Destroy);
    }
    match path.strip_prefix(SSH).and_then(|rest| rest.split_once('/')) {
        Some(("sign" | "issue" | "creds", _)) => capability == Update,
        Some(("config" | "roles", _)) => matches!(capability, Governance | Destroy),
        _ => false,
    }
}

impl Rule {
    /// Whether this allow rule applies to CAs: it names their folder, or has every capability, as an administrator's does.
    pub(crate) fn applies_to_authorities(&self) -> bool {
        is_in_folder(self.path.stem()) || self.capabilities.covers(Capabilities::EVERY)
    }

    /// Whether this rule may allow signing, or changing a CA.
    pub(super) fn may_allow_signing(&self) -> bool {
        !self.deny && self.applies_to_authorities() && CAPABILITIES.iter().any(|capability| self.capabilities.has(*capability))
    }
}
