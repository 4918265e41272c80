//! Whose people have names at a mount of Vault.
//!
//! An alias is about whoever has its name at a mount. The same name by other keys is somebody else, so this holds for every alias: **whoever comes by
//! an issuer has a name of a mount only if the issuer has the keys that the settings of the mount name.** It is checked where an alias gets
//! somebody, and where an issuer gets keys. To give an issuer other keys takes `identities` on all entities.
//!
//! A name in the journal, such as `jwt/idp/ana`, is no name of a mount. It is that of whoever comes by this issuer, whatever keys it has.

use super::ALL;
use crate::areas::entities::{Alias, Entry};
use crate::decide::RequestContext;
use crate::identity::{Issuer, IssuerKeys, LoginSource};
use crate::ids::PrincipalName;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

impl Issuer {
    /// Setting of a mount: whose tokens it takes, as [`Issuer::source_of`] says it.
    pub const SOURCE: &str = "issuer";

    /// Whose tokens are taken, as a digest of the issuer's name and of its keys or their address.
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
    /// Whether an issuer has the keys that the settings of a mount name. `mount` is the accessor by which aliases name it.
    #[must_use]
    pub fn is_issuer_of(&self, mount: &str, issuer: &Issuer) -> bool {
        // Settings that an earlier release has kept do not tell.
        self.auth_mount_config(mount)
            .is_some_and(|config| config.get(Issuer::SOURCE).is_none_or(|source| *source == issuer.source()))
    }

    /// Whether somebody is known by the name of this alias, but comes by other keys than those of its mount.
    fn is_foreign(&self, alias: &Alias, who: &PrincipalName) -> bool {
        let Some(LoginSource::Issuer(issuer)) = self.identity.login_source(who) else { return false };
        alias.name != who.as_str() && !self.is_issuer_of(&alias.mount, issuer)
    }

    /// Whether an alias gets such a stranger once it is written so.
    pub(super) fn adds_foreign_login(&self, entry: &Entry) -> bool {
        let Some(alias) = entry.alias() else { return false };
        let before = self.areas.entities.alias(entry.id).map(|(_, before)| before);
        let was_foreign = |who| before.is_some_and(|before| before.principals.contains(who) && self.is_foreign(before, who));
        alias.principals.iter().any(|who| self.is_foreign(alias, who) && !was_foreign(who))
    }
}

impl RequestContext<'_> {
    /// Refuses to give an issuer other keys than those of the mounts where its people have names, unless the caller has `identities` on all entities.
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
        self.permit_system(Capability::Identities, ALL).map(drop).map_err(|denied| denied.with_detail(&why))
    }
}
