//! Records which versions contained a credential, if that still matters after they are replaced or pruned.
//!
//! The audit log refers to versions, not credentials, and is searched only when a person leaves, so the mapping must outlive the
//! versions. No row is kept for a unique value without a known reader.

use crate::areas::exposures::{Revocation, ValueId};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretId};
use crate::secret::fingerprints::{Fingerprints, GeneratedFor};
use crate::secret::{Secret, Version, VersionState};
use crate::state::State;
use crate::stored::levels;

impl State {
    /// Updates the credential history after each change of a secret.
    pub(in crate::state) fn track_credentials(&mut self, environment: &EnvironmentName, old: &Secret, new: &Secret) {
        let newest = |secret: &Secret| secret.versions.last().map(|version| (version.number, version.state));
        let is_tracked = levels::compares_credentials(self.members.level()) && newest(old) != newest(new);
        let Some(previous) = old.versions.last().filter(|_| is_tracked) else { return };
        self.expect_revocations(environment, previous, new);
        self.remember_replaced(new, previous);
        let pruned = (old.versions.len() + usize::from(new.newest != old.newest)).saturating_sub(new.versions.len());
        for version in old.versions.iter().filter(|version| new.version(version.number).is_none()).take(pruned) {
            self.remember_pruned(new.id, version, &new.versions);
        }
    }

    /// `kept` are the versions that the secret still has.
    pub(in crate::state) fn remember_pruned(&mut self, secret: SecretId, version: &Version, kept: &[Version]) {
        for value in ValueId::all_in(secret, version) {
            let is_kept = kept.iter().any(|other| other.credentials().contains(&value.fingerprint));
            if is_kept || self.areas.exposures.is_known_to_anyone(value) || self.may_be_in_use(value) {
                self.areas.exposures.extend_lineage(value, version.number, &mut self.digest);
            } else if self.areas.exposures.lineage(value).is_some() || self.areas.exposures.revocation(value).is_some() {
                self.areas.exposures.forget(value, &mut self.digest);
            }
        }
    }

    /// Carries the generator and history of a value's origin over. Runs before the version is added.
    pub(super) fn track_origin(&mut self, event: &Event) {
        let Event::SecretVersionAdded { environment, path, secret, version, sealed, .. } = event else { return };
        let Some(origin) = sealed.reuse.origin() else { return };
        let (source, number) = origin.source;
        let Some((source_env, found)) = self.find_secret(source) else { return };
        let source_env = source_env.clone();
        let is_pruned = found.version(number).is_none();
        let newest = found.newest;
        if origin.generated != GeneratedFor::No
            && let Some(schedule) = self.rotation.generator_of(&source_env, source)
        {
            self.rotation.inherit_generator(&schedule, environment, path, *secret, *version, &mut self.digest);
        }
        // A snapshot brings back a forgotten credential. The reader of any pruned version may know it.
        for fingerprint in sealed.reuse.credentials().iter().filter(|_| is_pruned) {
            let exposures = &mut self.areas.exposures;
            let value = ValueId { secret: source, fingerprint: *fingerprint };
            if exposures.lineage(value).is_none() {
                exposures.copy_rows(ValueId::forgotten(source), value, &mut self.digest);
                [1, newest].into_iter().for_each(|number| exposures.extend_lineage(value, number, &mut self.digest));
            }
        }
    }

    /// Stores the credentials of versions that an earlier release wrote. What is known about a whole value now applies to each of them.
    pub(super) fn fold_parsed(&mut self, id: SecretId, parsed: &[(u64, Fingerprints)]) {
        let Some((environment, secret)) = self.find_secret(id) else { return };
        let environment = environment.clone();
        let mut secret = secret.clone();
        let mut replaced = Vec::new();
        for (number, fingerprints) in parsed {
            let Some(version) = secret.version_mut(*number).filter(|version| version.is_unparsed()) else { continue };
            replaced.extend(ValueId::all_in(id, version).map(|whole| (whole, fingerprints.credentials())));
            version.reuse = fingerprints.clone();
        }
        replaced.retain(|(whole, credentials)| **credentials != [whole.fingerprint]);
        for (whole, credentials) in replaced {
            // Secrets that no longer have a version with it are not parsed themselves.
            let mut copies = self.areas.exposures.linked_copies(whole);
            copies.retain(|copy| *copy == whole || self.locate(*copy).is_none_or(|location| location.version().is_none()));
            for copy in copies {
                for fingerprint in credentials.iter().copied() {
                    self.areas.exposures.copy_rows(copy, ValueId { fingerprint, ..copy }, &mut self.digest);
                }
            }
            self.areas.exposures.forget(whole, &mut self.digest);
        }
        let stored = self.update_secret(&environment, &secret.path, |stored| {
            stored.versions.clone_from(&secret.versions);
            Ok(())
        });
        debug_assert!(stored.is_ok(), "the secret was just found");
        self.adopt_revocations(&environment, &secret);
        for version in secret.versions.iter().filter(|version| version.state != VersionState::Destroyed) {
            self.remember_replaced(&secret, version);
        }
    }

    /// Only current values are indexed, so a replaced one needs a row to be found from another secret.
    fn remember_replaced(&mut self, secret: &Secret, version: &Version) {
        let current = secret.live().map_or(&[][..], Version::credentials);
        for value in ValueId::all_in(secret.id, version).filter(|value| !current.contains(&value.fingerprint)) {
            if self.areas.exposures.revocation(value).is_some() || self.may_be_in_use(value) {
                self.areas.exposures.extend_lineage(value, version.number, &mut self.digest);
            }
        }
    }

    /// Whether a rotation target may accept it, or another secret has it or can roll back to it.
    fn may_be_in_use(&self, value: ValueId) -> bool {
        self.areas.exposures.revocation(value).is_some_and(|revocation| *revocation != Revocation::Confirmed)
            || self.secrets_that_had(value.fingerprint).any(|other| other != value.secret)
    }
}
