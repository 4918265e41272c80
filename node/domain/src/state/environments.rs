//! How the state changes when an environment is created, changed or deleted.

use super::{Environment, EnvironmentMetadata, State};
use crate::areas::proxies::Proxy;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::record::{DigestBuilder, ManualRows};
use crate::stored::levels;
use std::sync::Arc;

/// An environment's metadata is one row, beside its secrets.
const METADATA: ManualRows = ManualRows { kind: 1 };

impl Environment {
    /// Adds all rows to a digest that is being recomputed.
    pub(super) fn add_rows(&self, digest: &mut DigestBuilder) {
        digest.add(METADATA.kind, &self.metadata);
        self.add_secret_rows(digest);
        self.reserved.add_rows_in(&self.metadata.name, digest);
        self.vacated.add_rows_in(&self.metadata.name, digest);
    }
}

impl State {
    /// The version of the first key of the next environment with this name.
    ///
    /// Commands name a key by environment name and version, and a lagging node may still encrypt with the key of a deleted environment.
    /// Versions therefore continue, so that such a value is refused instead of being stored unreadably.
    #[must_use]
    pub fn first_key_version(&self, name: &EnvironmentName) -> u32 {
        let current = self.environments.get(name).map(|environment| environment.metadata.newest_key());
        current.or(self.keys.deleted.get(name).map(|(version, _)| *version)).unwrap_or(0).saturating_add(1)
    }

    /// The current path of a proxy's secret, or the one that it was written with if the secret no longer exists.
    #[must_use]
    pub fn proxy_secret_path<'a>(&'a self, proxy: &'a Proxy) -> &'a SecretPath {
        let secret = self.environments.get(&proxy.environment).and_then(|env| env.secret_by_id(proxy.secret));
        secret.map_or(&proxy.path, |secret| &secret.path)
    }

    pub(super) fn fold_environment(&mut self, metadata: EnvironmentMetadata) -> Result<(), &'static str> {
        self.keys.deleted.remove(&metadata.name, &mut self.digest);
        METADATA.add(&metadata, &mut self.digest);
        self.mount_index.default_environment.invalidate();
        let name = metadata.name.clone();
        let environment = Environment::new(Arc::new(metadata));
        self.environments.insert(name, environment).map_or(Ok(()), |_| Err("its environment exists already"))
    }

    /// Updates the metadata of an environment, and the digest.
    pub(crate) fn update_environment(
        &mut self,
        environment: &EnvironmentName,
        change: impl FnOnce(&mut EnvironmentMetadata) -> Result<(), &'static str>,
    ) -> Result<(), &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        METADATA.subtract(&env.metadata, &mut self.digest);
        change(Arc::make_mut(&mut env.metadata))?;
        METADATA.add(&env.metadata, &mut self.digest);
        Ok(())
    }

    /// Removes an environment. All its secret versions are already destroyed, so the key use and reuse indexes need no update.
    pub(super) fn drop_environment(&mut self, name: &EnvironmentName, now: Stamp) -> Result<(), &'static str> {
        let mut deleted = self.environments.remove(name).ok_or("its environment does not exist")?;
        self.mount_index.default_environment.invalidate();
        if levels::compares_credentials(self.members.level()) {
            for secret in deleted.secrets.values() {
                secret.versions.iter().for_each(|version| self.remember_pruned(secret.id, version, &[]));
            }
        }
        let digest = &mut self.digest;
        METADATA.subtract(&deleted.metadata, digest);
        deleted.subtract_secret_rows(digest);
        deleted.secrets.values().for_each(|secret| self.areas.posture.remove_notice(secret.id, digest));
        deleted.vacated.clear_in(name, digest);
        deleted.reserved.clear_in(name, digest);
        for (version, _) in &deleted.metadata.keys {
            self.keys.added.remove(&(name.clone(), *version), digest);
        }
        self.guard.settings.remove_environment(name, digest);
        self.rotation.remove_environment(name, digest);
        self.areas.scan.remove_environment(name, digest);
        self.remember_deletion(name, deleted.metadata.newest_key(), now);
        Ok(())
    }

    fn remember_deletion(&mut self, name: &EnvironmentName, key_version: u32, now: Stamp) {
        if self.keys.deleted.len() >= limits::DELETED_ENVIRONMENTS_MAX
            && let Some(oldest) = self.keys.deleted.iter().min_by_key(|(_, (_, at))| *at).map(|(name, _)| name.clone())
        {
            self.keys.deleted.remove(&oldest, &mut self.digest);
        }
        self.keys.deleted.put(name.clone(), (key_version, now), &mut self.digest);
    }
}
