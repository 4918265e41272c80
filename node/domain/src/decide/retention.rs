//! What a write takes besides `update`: changing what is said of a secret, and pushing out versions of others.

use super::Desk;
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::members::SPARING_LEVEL;
use crate::policy::vault_settings::{HOME, place_of_settings};
use crate::policy::{Asking, Capability, Verdict};
use crate::rejection::Rejection;
use crate::secret::{About, AboutChange, Secret, VersionState};
use crate::token::Token;

impl Desk<'_> {
    /// What a write changes of what is said of a secret that stands: it takes `metadata`. What was said before is no change.
    pub(super) fn permit_describing(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        about: AboutChange,
        after: &About,
    ) -> Result<AboutChange, Rejection> {
        if *after == *secret.about {
            return Ok(AboutChange::default());
        }
        let told = |rejection: Rejection| rejection.because("; you can still write the value alone");
        self.permit(Capability::Metadata, environment, secret.path.clone()).map_err(told)?;
        self.permit_keeping(environment, secret, after, 1)?;
        Ok(about)
    }

    /// `create` covers the metadata of a new secret, unless a rule denies `metadata` there.
    pub(super) fn permit_first_metadata(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        about: &About,
    ) -> Result<(), Rejection> {
        // Settings of the Vault API are stored as metadata, and have permissions of their own.
        let is_setting = environment.as_str() == HOME && !path.as_str().starts_with("kv/");
        let verdict = || self.state.judge(&self.asking(), Capability::Metadata, Some(environment), path.as_str());
        if is_setting || *about == About::default() || !matches!(verdict(), Verdict::Denied(_)) {
            return Ok(());
        }
        let permit = self.permit(Capability::Metadata, environment, path.clone());
        permit.map(drop).map_err(|rejection| rejection.because("; you can still write the value alone"))
    }

    /// That the caller may have fewer versions kept, where some would go for it; `added` is how many come.
    pub(super) fn permit_keeping(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        after: &About,
        added: u64,
    ) -> Result<(), Rejection> {
        // Versions go by their numbers, whatever has become of those between.
        let (newest, floor) = (secret.newest + added, secret.floor(secret.newest + added));
        let oldest = secret.versions.iter().find(|version| version.state != VersionState::Destroyed && version.number >= floor);
        let needed = oldest.map_or(0, |oldest| newest + 1 - oldest.number);
        let is_lowered = |kept: fn(&About) -> u64| kept(after) < kept(&secret.about).min(needed);
        if !is_lowered(About::versions_kept) && !is_lowered(About::versions_kept_least) {
            return Ok(());
        }
        let told = |rejection: Rejection| rejection.because(&format!("; keep at least {needed} versions"));
        self.permit(Capability::Destroy, environment, secret.path.clone()).map(drop).map_err(told)
    }

    /// That the caller may have fewer versions kept in a whole mount of Vault, where `path` holds its settings. The next write of each secret
    /// there drops them. `after` is `None` where the settings go.
    pub(super) fn permit_keeping_in_mount(
        &self,
        environment: &EnvironmentName,
        path: &str,
        after: Option<&About>,
    ) -> Result<(), Rejection> {
        let Some((home, folder)) = place_of_settings(environment, path) else { return Ok(()) };
        let settings = self.state.environment(environment)?.secrets.get(path).filter(|settings| settings.live().is_some());
        let (before, after) =
            (settings.map_or(0, |settings| settings.about.versions_of_mount()), after.map_or(0, About::versions_of_mount));
        // Where the mount says nothing, a secret keeps the usual number, or fewer if it says so itself.
        let needed = if before == 0 { limits::VERSIONS_DEFAULT } else { before };
        if after == before || after >= needed || !self.has_values(&home, &folder) {
            return Ok(());
        }
        let permit = self.state.authorize_all_under(&self.asking(), Capability::Destroy, &home, &folder);
        permit.map(drop).map_err(|rejection| rejection.because(&format!("; keep at least {needed} versions")))
    }

    /// Whether values stand in a folder, or were moved out of it and may come back.
    pub(super) fn has_values(&self, environment: &EnvironmentName, folder: &str) -> bool {
        let (Ok(home), Ok(folder)) = (self.state.environment(environment), Folder::parse(folder)) else { return false };
        let mut versions = home.under(&folder, "").flat_map(|secret| &secret.versions);
        versions.any(|version| version.state != VersionState::Destroyed)
            || home.left.keys().any(|path| path.as_str().starts_with(folder.as_str()))
    }

    /// Refuses a move after which the caller could destroy a secret more easily than now. The tokens of his that made this one count, too: it
    /// may have been made to have fewer rights.
    pub(super) fn permit_exposing(
        &self,
        environment: &EnvironmentName,
        from: &SecretPath,
        to: &SecretPath,
    ) -> Result<(), Rejection> {
        let maker = |token: &&Token| self.state.token_by_accessor(token.terms.parent.as_ref()?);
        let own = std::iter::successors(Some(&**self.token), maker).filter(|token| token.principal == self.token.principal);
        for token in own {
            // Rules of Vault policies are not compared, so their holder must be allowed to destroy it where it is.
            let asking = Asking { token, ..self.asking() };
            let by_acl = self.state.has_acl(token)
                && self.state.judge(&asking, Capability::Destroy, Some(environment), to.as_str()).is_allowed();
            if by_acl || self.state.grants_of(token).favours(Capability::Destroy, environment, to.as_str(), from.as_str()) {
                let permit = self.state.authorize(&asking, Capability::Destroy, Some(environment), from.as_str());
                permit.map_err(|rejection| {
                    rejection.because(&format!("; at {to} it could be destroyed, so copy it there instead"))
                })?;
            }
        }
        Ok(())
    }

    /// The oldest version that stays when version `newest` comes at `now` and so many are kept. Whoever may not destroy pushes out none
    /// that was in use lately, nor the last one of somebody else, however often he writes.
    pub(super) fn oldest_kept(
        &self,
        environment: &EnvironmentName,
        existing: Option<&Secret>,
        (newest, kept): (u64, u64),
        now: Stamp,
    ) -> u64 {
        let oldest = (newest + 1).saturating_sub(kept);
        let Some(secret) = existing.filter(|_| self.state.members.level() >= SPARING_LEVEL) else { return oldest };
        let writer = self.state.areas.entities.all_logins_of(&self.token.principal);
        let Some(spared) = secret.spared_below(oldest, &writer, now) else { return oldest };
        let may_destroy =
            self.state.authorize(&self.asking(), Capability::Destroy, Some(environment), secret.path.as_str()).is_ok();
        if may_destroy { oldest } else { spared }
    }
}
