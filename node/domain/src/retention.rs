//! Version retention: which versions of a secret are pruned when a new one is written.

use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::secret::{Secret, SecretMetadata, VersionState};
use std::collections::BTreeSet;

/// All principals of the person who writes a version.
pub(crate) type Writer = BTreeSet<PrincipalName>;

/// The custom metadata key under which the Vault API stores its space-separated flags for a secret.
pub const VAULT_FLAGS: &str = "vault";
/// The Vault mount setting for the minimum number of versions that its secrets retain.
pub const MOUNT_VERSIONS: &str = "max_versions";

impl SecretMetadata {
    /// The secret's own version count and lifetime in milliseconds, if its Vault mount overrides them. A write through the Vault
    /// API restores them once the mount allows it.
    #[must_use]
    pub fn own_retention(&self) -> Option<(u32, u64)> {
        let pair = self.custom.get(VAULT_FLAGS)?.split(' ').filter_map(|word| word.strip_prefix("own=")).next_back()?;
        let (versions, ms) = pair.split_once('/')?;
        Some((versions.parse().ok()?, ms.parse().ok()?))
    }

    /// The lowest version count that can apply without another change to the secret's settings.
    pub(crate) fn min_versions_kept(&self) -> u64 {
        let own = self.own_retention().map(|(versions, _)| if versions == 0 { limits::VERSIONS_DEFAULT } else { versions });
        own.map_or(u64::MAX, u64::from).min(self.versions_kept())
    }

    /// For a mount's settings: the minimum number of versions that its secrets retain, or 0 if unset.
    pub(crate) fn mount_versions(&self) -> u32 {
        self.custom.get(MOUNT_VERSIONS).and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

impl Secret {
    /// The oldest version below `floor` that a write by `writer` must not prune.
    pub(crate) fn protected_below(&self, floor: u64, writer: &Writer, now: Stamp) -> Option<u64> {
        self.protected_versions(writer, now).find(|number| *number < floor)
    }

    /// The versions exempt from pruning: those recently in use, and the last one by another writer if it was recently current. A
    /// burst of writes thus cannot erase another person's work.
    fn protected_versions<'a>(&'a self, writer: &Writer, now: Stamp) -> impl Iterator<Item = u64> + 'a {
        let last_by_other = self.versions.iter().rposition(|version| !writer.contains(&version.created_by));
        let is_protected =
            move |index: &usize| self.was_in_use(*index, now) || (last_by_other == Some(*index) && self.is_recent(*index, now));
        (0..self.versions.len()).filter(is_protected).map(|index| self.versions[index].number)
    }

    /// Prunes old versions after a write. `oldest_kept` comes from the write's record. If it is below the retention floor, only
    /// the versions in between that are protected from `writer` remain.
    pub(crate) fn prune(&mut self, oldest_kept: u64, writer: &Writer, now: Stamp) {
        let floor = self.retention_floor(self.newest);
        if oldest_kept >= floor {
            self.retain_versions(|version| version.number >= oldest_kept);
            return;
        }
        let protected: Vec<u64> = self.protected_versions(writer, now).filter(|number| *number >= oldest_kept).collect();
        let is_protected = |number: u64| protected.binary_search(&number).is_ok();
        self.retain_versions(|version| version.number >= floor || is_protected(version.number));
        // To stay within the hard limit, drop the oldest unprotected versions.
        let mut excess = self.versions.len().saturating_sub(limits::VERSIONS_MAX as usize);
        self.retain_versions(|version| {
            let is_pruned = excess > 0 && !is_protected(version.number);
            excess -= usize::from(is_pruned);
            !is_pruned
        });
    }

    /// The oldest version number within the secret's version count, once `newest` is written.
    pub(crate) fn retention_floor(&self, newest: u64) -> u64 {
        (newest + 1).saturating_sub(self.about.versions_kept())
    }

    /// Whether this version was current recently, and for at least `limits::IN_USE_MS_MIN`.
    fn was_in_use(&self, index: usize, now: Stamp) -> bool {
        self.is_recent(index, now) && self.replaced_at(index, now) >= self.versions[index].created.plus_ms(limits::IN_USE_MS_MIN)
    }

    /// Whether this version is not destroyed, and was current within `limits::PRUNE_GRACE_MS`.
    fn is_recent(&self, index: usize, now: Stamp) -> bool {
        self.versions[index].state != VersionState::Destroyed
            && now < self.replaced_at(index, now).plus_ms(limits::PRUNE_GRACE_MS)
    }

    /// When the next stored version was created; `now` for the current one.
    fn replaced_at(&self, index: usize, now: Stamp) -> Stamp {
        self.versions.get(index + 1).map_or(now, |next| next.created)
    }
}
