//! Permissions that a write needs besides `update`: to change metadata, and to prune versions.

use super::RequestContext;
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings::{VAULT_ENV, kv_config_target};
use crate::policy::{AccessContext, Capability, Verdict};
use crate::rejection::Rejection;
use crate::secret::{MetadataPatch, Secret, SecretMetadata, VersionState};
use crate::token::Token;

impl RequestContext<'_> {
    /// Requires `metadata` if a write changes an existing secret's metadata. Returns the change, which is empty if nothing
    /// differs.
    pub(super) fn permit_metadata_change(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        change: MetadataPatch,
        after: &SecretMetadata,
    ) -> Result<MetadataPatch, Rejection> {
        if *after == *secret.about {
            return Ok(MetadataPatch::default());
        }
        let with_hint = |rejection: Rejection| rejection.with_detail("; you can still write the value alone");
        self.permit(Capability::Metadata, environment, secret.path.clone()).map_err(with_hint)?;
        self.permit_retention(environment, secret, after, 1)?;
        Ok(change)
    }

    /// `create` covers the metadata of a new secret, unless a rule denies `metadata` there.
    pub(super) fn permit_first_metadata(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        metadata: &SecretMetadata,
    ) -> Result<(), Rejection> {
        // Settings of the Vault API are stored as metadata, and have permissions of their own.
        let is_setting = environment.as_str() == VAULT_ENV && !path.as_str().starts_with("kv/");
        let verdict = || self.state.evaluate(&self.access(), Capability::Metadata, Some(environment), path.as_str());
        if is_setting || *metadata == SecretMetadata::default() || !matches!(verdict(), Verdict::Denied(_)) {
            return Ok(());
        }
        let permit = self.permit(Capability::Metadata, environment, path.clone());
        permit.map(drop).map_err(|rejection| rejection.with_detail("; you can still write the value alone"))
    }

    /// Requires `destroy` if a lower version limit would prune versions. `added` is the number of versions being written.
    pub(super) fn permit_retention(
        &self,
        environment: &EnvironmentName,
        secret: &Secret,
        after: &SecretMetadata,
        added: u64,
    ) -> Result<(), Rejection> {
        // Pruning goes by version number, whatever the state of the versions in between.
        let newest = secret.newest + added;
        let floor = secret.retention_floor(secret.newest + added);
        let oldest = secret.versions.iter().find(|version| version.state != VersionState::Destroyed && version.number >= floor);
        let needed = oldest.map_or(0, |oldest| newest + 1 - oldest.number);
        let is_lowered = |kept: fn(&SecretMetadata) -> u64| kept(after) < kept(&secret.about).min(needed);
        if !is_lowered(SecretMetadata::versions_kept) && !is_lowered(SecretMetadata::min_versions_kept) {
            return Ok(());
        }
        let with_hint = |rejection: Rejection| rejection.with_detail(&format!("; keep at least {needed} versions"));
        self.permit(Capability::Destroy, environment, secret.path.clone()).map(drop).map_err(with_hint)
    }

    /// Requires `destroy` on a whole Vault mount to lower its version limit, because each secret's next write would prune
    /// versions. `path` holds the mount's settings, and `after` is `None` if they are being deleted.
    pub(super) fn permit_mount_retention(
        &self,
        environment: &EnvironmentName,
        path: &str,
        after: Option<&SecretMetadata>,
    ) -> Result<(), Rejection> {
        let Some((mount_env, folder)) = kv_config_target(environment, path) else { return Ok(()) };
        let settings = self.state.environment(environment)?.secrets.get(path).filter(|settings| settings.live().is_some());
        let before = settings.map_or(0, |settings| settings.about.mount_versions());
        let after = after.map_or(0, SecretMetadata::mount_versions);
        // Without a mount limit, a secret keeps the default number of versions, or fewer by its own setting.
        let needed = if before == 0 { limits::VERSIONS_DEFAULT } else { before };
        if after == before || after >= needed || !self.has_values(&mount_env, &folder) {
            return Ok(());
        }
        let permit = self.state.authorize_all_under(&self.access(), Capability::Destroy, &mount_env, &folder);
        permit.map(drop).map_err(|rejection| rejection.with_detail(&format!("; keep at least {needed} versions")))
    }

    /// Whether a folder contains values, or had secrets that were moved out and may be moved back.
    pub(super) fn has_values(&self, environment: &EnvironmentName, folder: &str) -> bool {
        let (Ok(env), Ok(folder)) = (self.state.environment(environment), Folder::parse(folder)) else { return false };
        let mut versions = env.under(&folder, "").flat_map(|secret| &secret.versions);
        versions.any(|version| version.state != VersionState::Destroyed)
            || env.vacated.keys().any(|path| path.as_str().starts_with(folder.as_str()))
    }

    /// Rejects a move that would make it easier for the caller to destroy the secret. Ancestor tokens of the same principal are
    /// checked too, because this token may have been restricted on purpose.
    pub(super) fn check_move_protection(
        &self,
        environment: &EnvironmentName,
        from: &SecretPath,
        to: &SecretPath,
    ) -> Result<(), Rejection> {
        let parent = |token: &&Token| self.state.token_by_accessor(token.terms.parent.as_ref()?);
        let own = std::iter::successors(Some(&**self.token), parent).filter(|token| token.principal == self.token.principal);
        for token in own {
            // The rules of Vault policies cannot be compared between paths. So if their holder could destroy the secret at `to`,
            // they need `destroy` at `from` too.
            let access = AccessContext { token, ..self.access() };
            let by_acl = self.state.has_acl(token)
                && self.state.evaluate(&access, Capability::Destroy, Some(environment), to.as_str()).is_allowed();
            if by_acl || self.state.grants_of(token).may_gain_access(Capability::Destroy, environment, to.as_str(), from.as_str())
            {
                let permit = self.state.authorize(&access, Capability::Destroy, Some(environment), from.as_str());
                permit.map_err(|rejection| {
                    rejection.with_detail(&format!("; at {to} it could be destroyed, so copy it there instead"))
                })?;
            }
        }
        Ok(())
    }

    /// The oldest version to retain when version `newest` is written and `kept` versions are retained. However often they write,
    /// a caller without `destroy` prunes neither a recently used version nor, while it is recent, the last one by another writer.
    pub(super) fn oldest_kept(
        &self,
        environment: &EnvironmentName,
        existing: Option<&Secret>,
        newest: u64,
        kept: u64,
        now: Stamp,
    ) -> u64 {
        let oldest = (newest + 1).saturating_sub(kept);
        let Some(secret) = existing else { return oldest };
        let writer = self.state.areas.entities.all_logins_of(&self.token.principal);
        let Some(spared) = secret.protected_below(oldest, &writer, now) else { return oldest };
        let may_destroy =
            self.state.authorize(&self.access(), Capability::Destroy, Some(environment), secret.path.as_str()).is_ok();
        if may_destroy { oldest } else { spared }
    }
}
