//! How the state changes when an environment is created or deleted.

use super::{Environment, EnvironmentMetadata, State, row};
use crate::ids::{EnvironmentName, Stamp};
use crate::keys::{self, KeysRow};
use crate::limits;
use crate::operation::CREDENTIALS_LEVEL;
use std::sync::Arc;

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

    pub(super) fn fold_environment(&mut self, metadata: EnvironmentMetadata) -> Result<(), &'static str> {
        self.forget_deletion(&metadata.name);
        self.digest.add(row::ENVIRONMENT, &metadata);
        self.mount_index.default_environment.invalidate();
        let (name, environment) = (metadata.name.clone(), Environment::new(Arc::new(metadata)));
        self.environments.insert(name, environment).map_or(Ok(()), |_| Err("its environment exists already"))
    }

    /// Removes an environment. All its secret versions are already destroyed, so the key use and reuse indexes need no update.
    pub(super) fn drop_environment(&mut self, name: &EnvironmentName, now: Stamp) -> Result<(), &'static str> {
        let deleted = self.environments.remove(name).ok_or("its environment does not exist")?;
        self.mount_index.default_environment.invalidate();
        if self.members.level() >= CREDENTIALS_LEVEL {
            for secret in deleted.secrets.values() {
                secret.versions.iter().for_each(|version| self.remember_pruned(secret.id, version, &[]));
            }
        }
        let digest = &mut self.digest;
        digest.subtract(row::ENVIRONMENT, &*deleted.metadata);
        for secret in deleted.secrets.values() {
            digest.subtract_cached(row::SECRET, &(name, &**secret), &secret.summand);
            self.areas.posture.remove_notice(secret.id, digest);
        }
        deleted.vacated.iter().for_each(|(path, tombstone)| digest.subtract(row::VACATED, &(name, path, *tombstone)));
        deleted.reserved.iter().for_each(|(path, reserved)| digest.subtract(row::RESERVED, &(name, path, *reserved)));
        for (version, _) in &deleted.metadata.keys {
            if let Some(added) = self.keys.added.remove(&(name.clone(), *version)) {
                digest.subtract(keys::row::ADDED, &KeysRow::Added(name.clone(), *version, added));
            }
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
            self.forget_deletion(&oldest);
        }
        self.digest.add(keys::row::DELETED, &KeysRow::Deleted(name.clone(), key_version, now));
        self.keys.deleted.insert(name.clone(), (key_version, now));
    }

    fn forget_deletion(&mut self, name: &EnvironmentName) {
        if let Some((key_version, at)) = self.keys.deleted.remove(name) {
            self.digest.subtract(keys::row::DELETED, &KeysRow::Deleted(name.clone(), key_version, at));
        }
    }
}
