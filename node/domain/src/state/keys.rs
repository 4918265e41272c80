//! Applies key management events to the state.

use super::State;
use crate::ids::EnvironmentName;
use crate::keys::{EnvironmentSeal, FIRST_ROOT, KeysEvent, Rewrap, WrappedKeys};
use crate::operation::SAFE_DEFAULTS_LEVEL;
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
                let before = self.keys.sealed.put(environment.clone(), seal, &mut self.digest);
                before.map_or(Ok(()), |_| Err("its environment is sealed already"))
            }
            KeysEvent::EnvironmentUnsealed { environment } => {
                self.keys.sealed.remove(environment, &mut self.digest).ok_or("its environment is not sealed")?;
                Ok(())
            }
            KeysEvent::SystemKeyAdded { version, wrapped_key, .. } => {
                let before = self.keys.system.put(*version, wrapped_key.clone(), &mut self.digest);
                before.map_or(Ok(()), |_| Err("its version of the system's key is there already"))
            }
            KeysEvent::RootRotated { version, wrapped, .. } => self.fold_root(*version, wrapped),
            KeysEvent::SealChanged { seal } | KeysEvent::SealInitialized { seal } => {
                self.keys.seal.put(seal.clone(), &mut self.digest);
                if ctx.level >= SAFE_DEFAULTS_LEVEL && matches!(event, KeysEvent::SealChanged { .. }) {
                    self.keys.seal_changed.put(ctx.stamp, &mut self.digest);
                }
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
        self.keys.added.put((environment.clone(), version), ctx.stamp, &mut self.digest);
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
        self.keys.added.remove(&(environment.clone(), version), &mut self.digest);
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
            self.keys.system.put(*number, key.clone(), &mut self.digest).ok_or("it wraps a system key that does not exist")?;
        }
        self.keys.root.set((version != FIRST_ROOT).then_some(version), &mut self.digest);
        Ok(())
    }
}
