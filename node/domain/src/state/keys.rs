//! Applies key management events to the state.

use super::State;
use crate::ids::EnvironmentName;
use crate::keys::{EnvironmentSeal, FIRST_ROOT, KeysEvent, KeysRow, Rewrap, SealMetadata, WrappedKeys, row};
use crate::record::RecordContext;
use crate::secret::VersionState;
use bytes::Bytes;

impl State {
    pub(crate) fn fold_keys(&mut self, event: &KeysEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        match event {
            KeysEvent::EnvironmentKeyAdded { environment, version, wrapped_key, .. } => {
                self.fold_environment_key(environment, *version, wrapped_key, ctx)
            }
            KeysEvent::Rewrapped { environment, items } => items.iter().try_for_each(|item| self.fold_rewrap(environment, item)),
            KeysEvent::EnvironmentKeyRetired { environment, version } => self.fold_retirement(environment, *version),
            KeysEvent::EnvironmentDeleted { environment } => self.drop_environment(environment, ctx.stamp),
            KeysEvent::EnvironmentSealed { environment } => {
                let by = ctx.actor.cloned().ok_or("it seals an environment but has no actor")?;
                let seal = EnvironmentSeal { since: ctx.stamp, by };
                self.digest.add(row::SEALED, &KeysRow::Sealed(environment.clone(), seal.clone()));
                let before = self.keys.sealed.insert(environment.clone(), seal);
                before.map_or(Ok(()), |_| Err("its environment is sealed already"))
            }
            KeysEvent::EnvironmentUnsealed { environment } => {
                let seal = self.keys.sealed.remove(environment).ok_or("its environment is not sealed")?;
                self.digest.subtract(row::SEALED, &KeysRow::Sealed(environment.clone(), seal));
                Ok(())
            }
            KeysEvent::SystemKeyAdded { version, wrapped_key, .. } => {
                self.digest.add(row::SYSTEM, &KeysRow::System(*version, wrapped_key.clone()));
                let before = self.keys.system.insert(*version, wrapped_key.clone());
                before.map_or(Ok(()), |_| Err("its version of the system's key is there already"))
            }
            KeysEvent::RootRotated { version, wrapped, .. } => self.fold_root(*version, wrapped),
            KeysEvent::SealChanged { seal } | KeysEvent::SealInitialized { seal } => {
                self.fold_seal(seal.clone());
                Ok(())
            }
            KeysEvent::NodeUnsealed { .. }
            | KeysEvent::NodeSealed { .. }
            | KeysEvent::NodeSealedAlone { .. }
            | KeysEvent::RootMinted { .. } => Ok(()),
        }
    }

    fn fold_environment_key(
        &mut self,
        environment: &EnvironmentName,
        version: u32,
        wrapped: &Bytes,
        ctx: &RecordContext<'_>,
    ) -> Result<(), &'static str> {
        self.update_environment(environment, |metadata| {
            if metadata.keys.last().is_some_and(|(newest, _)| *newest >= version) {
                return Err("its version of the key is not the next");
            }
            metadata.keys.push((version, wrapped.clone()));
            Ok(())
        })?;
        self.digest.add(row::ADDED, &KeysRow::Added(environment.clone(), version, ctx.stamp));
        self.keys.added.insert((environment.clone(), version), ctx.stamp);
        Ok(())
    }

    fn fold_rewrap(&mut self, environment: &EnvironmentName, item: &Rewrap) -> Result<(), &'static str> {
        self.update_secret(environment, &item.path, |secret| {
            if secret.id != item.secret {
                return Err("another secret stands at its path");
            }
            let version = secret.version_mut(item.version).ok_or("its version does not exist")?;
            if version.state == VersionState::Destroyed || version.seal.value_id != item.sealed.seal.value_id {
                return Err("it is not the value that it rewraps");
            }
            version.seal = item.sealed.seal.clone();
            Ok(())
        })
    }

    fn fold_retirement(&mut self, environment: &EnvironmentName, version: u32) -> Result<(), &'static str> {
        self.update_environment(environment, |metadata| {
            let before = metadata.keys.len();
            metadata.keys.retain(|(number, _)| *number != version);
            if metadata.keys.len() + 1 == before { Ok(()) } else { Err("its version of the key does not exist") }
        })?;
        if let Some(stamp) = self.keys.added.remove(&(environment.clone(), version)) {
            self.digest.subtract(row::ADDED, &KeysRow::Added(environment.clone(), version, stamp));
        }
        Ok(())
    }

    fn fold_root(&mut self, version: u32, wrapped: &WrappedKeys) -> Result<(), &'static str> {
        for (environment, keys) in &wrapped.environments {
            self.update_environment(environment, |metadata| {
                if !metadata.keys.iter().map(|(version, _)| version).eq(keys.iter().map(|(version, _)| version)) {
                    return Err("it wraps other versions of an environment's key than there are");
                }
                metadata.keys.clone_from(keys);
                Ok(())
            })?;
        }
        for (number, key) in &wrapped.system {
            let old = self.keys.system.insert(*number, key.clone()).ok_or("it wraps a system key that does not exist")?;
            self.digest.subtract(row::SYSTEM, &KeysRow::System(*number, old));
            self.digest.add(row::SYSTEM, &KeysRow::System(*number, key.clone()));
        }
        if self.keys.root != FIRST_ROOT {
            self.digest.subtract(row::ROOT, &KeysRow::Root(self.keys.root));
        }
        self.keys.root = version;
        if version != FIRST_ROOT {
            self.digest.add(row::ROOT, &KeysRow::Root(version));
        }
        Ok(())
    }

    fn fold_seal(&mut self, seal: SealMetadata) {
        self.digest.add(row::SEAL, &KeysRow::Seal(seal.clone()));
        if let Some(old) = self.keys.seal.replace(seal) {
            self.digest.subtract(row::SEAL, &KeysRow::Seal(old));
        }
    }
}
