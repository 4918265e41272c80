//! Applies the events that change secrets, and keeps the digest and the indexes up to date.

use super::{Environment, PathTombstone, State};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::keys::tally;
use crate::limits;
use crate::record::{Digest, DigestBuilder, ManualRows, RecordContext};
use crate::secret::{MetadataPatch, Secret, StoredMetadata, Version, VersionState};
use std::sync::Arc;

/// Secrets are in compact trees, and cache their hashes.
const SECRETS: ManualRows = ManualRows { kind: 2 };

impl Environment {
    /// Adds all secrets to a digest that is being recomputed.
    pub(super) fn add_secret_rows(&self, digest: &mut DigestBuilder) {
        self.secrets.values().for_each(|secret| digest.add(SECRETS.kind, &(&self.metadata.name, secret)));
    }

    /// Removes the secrets of a deleted environment from the digest.
    pub(super) fn subtract_secret_rows(&self, digest: &mut Digest) {
        self.secrets.values().for_each(|secret| SECRETS.subtract(&(&self.metadata.name, secret), digest));
    }
}

impl State {
    pub(super) fn fold_version(&mut self, event: &Event, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        let Event::SecretVersionAdded {
            environment,
            path,
            secret: id,
            version,
            sealed,
            expires,
            oldest_kept,
            about: metadata,
            ..
        } = event
        else {
            return Err("it adds no version");
        };
        let added = Version {
            number: *version,
            state: VersionState::Live,
            created: ctx.stamp,
            created_by: ctx.actor.cloned().ok_or("it changes something without an actor")?,
            expires: (*expires).into(),
            seal: sealed.seal.clone(),
            reuse: sealed.reuse.clone(),
            index: ctx.seq,
        };
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        let first = env.first_version(path);
        env.reserved.remove_in(environment, path, &mut self.digest);
        if !env.secrets.contains_key(path) {
            if *version != 1 && *version != first {
                return Err("the first version of a secret is 1, or follows those that its path has had");
            }
            let mut secret = Secret {
                id: *id,
                path: path.clone(),
                about: StoredMetadata::default(),
                created: ctx.stamp,
                updated: ctx.stamp,
                newest: *version,
                versions: Box::new([added]),
            };
            secret.about.apply(metadata);
            return self.create_secret(environment, path, secret);
        }
        let writer = self.areas.entities.all_logins_of(&added.created_by);
        let level = self.members.level();
        self.update_secret(environment, path, |secret| {
            if secret.id != *id || *version != first.max(secret.newest + 1) {
                return Err("its version is not the next of its secret");
            }
            let skips_numbers = *version > secret.newest + 1;
            secret.newest = *version;
            secret.updated = ctx.stamp;
            secret.change_metadata(metadata, level);
            secret.push_version(added);
            // Versions are pruned by their numbers, so a jump would remove the value that was current until now.
            if !skips_numbers || secret.versions.len() > limits::VERSIONS_MAX as usize {
                secret.prune(*oldest_kept, &writer, ctx.stamp);
            }
            Ok(())
        })
    }

    /// Stores a new secret, which replaces the tombstone at its path.
    fn create_secret(&mut self, environment: &EnvironmentName, path: &SecretPath, secret: Secret) -> Result<(), &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        env.vacated.remove_in(environment, path, &mut self.digest);
        SECRETS.add(&(environment, &secret), &mut self.digest);
        self.keys.uses.update(environment, &Vec::new(), &tally(&secret));
        self.reuse.add(environment, &secret);
        env.insert(Arc::new(secret));
        self.mount_index.note_change(environment, path);
        Ok(())
    }

    pub(super) fn fold_metadata(
        &mut self,
        environment: &EnvironmentName,
        path: &SecretPath,
        metadata: &MetadataPatch,
        ctx: &RecordContext<'_>,
    ) -> Result<(), &'static str> {
        self.update_secret(environment, path, |secret| {
            secret.change_metadata(metadata, ctx.level);
            secret.updated = ctx.stamp;
            Ok(())
        })
    }

    pub(super) fn fold_version_states(
        &mut self,
        environment: &EnvironmentName,
        path: &SecretPath,
        versions: &[u64],
        state: VersionState,
        stamp: Stamp,
    ) -> Result<(), &'static str> {
        self.update_secret(environment, path, |secret| {
            secret.updated = stamp;
            for number in versions {
                let version = secret.version_mut(*number).ok_or("its version does not exist")?;
                if version.state == VersionState::Destroyed {
                    return Err("a destroyed version stays destroyed");
                }
                version.state = state;
            }
            Ok(())
        })
    }

    fn fold_move(
        &mut self,
        environment: &EnvironmentName,
        from: &SecretPath,
        to: &SecretPath,
        stamp: Stamp,
    ) -> Result<PathTombstone, &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        if env.secrets.contains_key(to) {
            return Err("something stands where the secret moves to");
        }
        let secret = env.secrets.remove(from).ok_or("its secret does not exist")?;
        SECRETS.subtract(&(environment, &*secret), &mut self.digest);
        let moved = Secret { path: to.clone(), updated: stamp, ..Secret::clone(&secret) };
        SECRETS.add(&(environment, &moved), &mut self.digest);
        env.insert(Arc::new(moved));
        [from, to].into_iter().for_each(|path| self.mount_index.note_change(environment, path));
        Ok(PathTombstone { secret: secret.id, newest: secret.newest })
    }

    pub(super) fn fold_moved(&mut self, event: &Event, stamp: Stamp) -> Result<(), &'static str> {
        let (environment, from, to) = match event {
            // Only in old logs. It leaves no tombstone.
            Event::SecretMoved { environment, from, to, .. } => {
                return self.fold_move(environment, from, to, stamp).map(drop);
            }
            Event::SecretRenamed { environment, from, to, .. } => (environment, from, to),
            _ => return Err("it moves nothing"),
        };
        let tombstone = self.fold_move(environment, from, to, stamp)?;
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        env.vacated.remove_in(environment, to, &mut self.digest);
        env.vacated.put_in(environment, from.clone(), tombstone, &mut self.digest);
        Ok(())
    }

    pub(crate) fn update_secret(
        &mut self,
        environment: &EnvironmentName,
        path: &SecretPath,
        change: impl FnOnce(&mut Secret) -> Result<(), &'static str>,
    ) -> Result<(), &'static str> {
        let env = self.environments.get_mut(environment).ok_or("its environment does not exist")?;
        let old = &*Arc::clone(env.secrets.get(path).ok_or("its secret does not exist")?);
        SECRETS.subtract(&(environment, old), &mut self.digest);
        self.mount_index.note_change(environment, path);
        let mut secret = old.clone();
        // A replay continues after a record that applies only in part, and keeps that part.
        let outcome = change(&mut secret);
        SECRETS.add(&(environment, &secret), &mut self.digest);
        self.keys.uses.update(environment, &tally(old), &tally(&secret));
        self.reuse.replace(environment, old, &secret);
        let secret = Arc::new(secret);
        env.insert(secret.clone());
        self.track_credentials(environment, old, &secret);
        outcome
    }
}
