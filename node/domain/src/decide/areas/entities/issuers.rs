//! Restricts the aliases of an auth mount to users of that mount's issuer.
//!
//! The same name verified with other keys is a different user. Invariant: **a principal that logs in through an issuer has an
//! alias at a mount only if the issuer's keys match the mount's configuration.** This is checked when an alias gains a principal,
//! and when an issuer's keys are set. Setting keys that do not match needs `identities` on all entities.
//!
//! An alias named after the principal itself, such as `jwt/idp/ana`, is exempt: it follows the issuer, whatever its keys.

use super::ENTITIES_FOLDER;
use crate::areas::entities::{Alias, Entry};
use crate::decide::RequestContext;
use crate::identity::{Issuer, IssuerKeys, LoginSource};
use crate::ids::PrincipalName;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

impl Issuer {
    /// The key of the mount setting that identifies its token issuer. The value is computed by [`Issuer::source_of`].
    pub const SOURCE: &str = "issuer";

    /// Identifies a token issuer by a digest of its URL and its keys (or their URL).
    #[must_use]
    pub fn source_of(url: &str, keys: &str) -> String {
        blake3::hash(format!("{} {url} {keys}", url.len()).as_bytes()).to_hex().to_string()
    }

    fn source(&self) -> String {
        let (IssuerKeys::Inline(keys) | IssuerKeys::Url(keys)) = &self.keys;
        Issuer::source_of(&self.url, keys)
    }
}

impl State {
    /// Whether an issuer matches the configuration of the auth mount with the accessor `mount`.
    #[must_use]
    pub fn is_issuer_of(&self, mount: &str, issuer: &Issuer) -> bool {
        // Settings written by an earlier release lack the digest.
        self.auth_mount_config(mount)
            .is_some_and(|config| config.get(Issuer::SOURCE).is_none_or(|source| *source == issuer.source()))
    }

    /// Whether `who` logs in through an issuer that does not match the alias's mount. Aliases named after the principal are
    /// exempt.
    fn is_foreign(&self, alias: &Alias, who: &PrincipalName) -> bool {
        let Some(LoginSource::Issuer(issuer)) = self.identity.login_source(who) else { return false };
        alias.name != who.as_str() && !self.is_issuer_of(&alias.mount, issuer)
    }

    /// Whether writing this alias would newly bind a principal whose issuer does not match the mount.
    pub(super) fn adds_foreign_login(&self, entry: &Entry) -> bool {
        let Some(alias) = entry.alias() else { return false };
        let before = self.areas.entities.alias(entry.id).map(|(_, before)| before);
        let was_foreign = |who| before.is_some_and(|before| before.principals.contains(who) && self.is_foreign(before, who));
        alias.principals.iter().any(|who| self.is_foreign(alias, who) && !was_foreign(who))
    }
}

impl RequestContext<'_> {
    /// Rejects issuer keys that do not match the mounts where its users have aliases, unless the caller has `identities` on all
    /// entities.
    pub(in crate::decide) fn check_source(&self, issuer: &Issuer) -> Result<(), Rejection> {
        if self.state.identity.issuer(&issuer.name).is_some_and(|before| before.source() == issuer.source()) {
            return Ok(());
        }
        let prefix = format!("jwt/{}/", issuer.name);
        let uses_issuer =
            |alias: &&Alias| alias.principals.iter().any(|who| who.as_str().starts_with(&prefix) && alias.name != who.as_str());
        let aliases = self.state.areas.entities.entries().filter_map(|entry| entry.alias()).filter(uses_issuer);
        let mounts: BTreeSet<&str> = aliases.map(|alias| alias.mount.as_str()).collect();
        if mounts.into_iter().all(|mount| self.state.is_issuer_of(mount, issuer)) {
            return Ok(());
        }
        let why = format!("; users of {} have aliases at an auth mount, and these keys are not that mount's keys", issuer.name);
        self.permit_system(Capability::Identities, ENTITIES_FOLDER).map(drop).map_err(|denied| denied.with_detail(&why))
    }
}
