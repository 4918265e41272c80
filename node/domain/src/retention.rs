//! Which versions of a secret stay when another one comes.

use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::secret::{Secret, SecretMetadata, VersionState};
use std::collections::BTreeSet;

/// The person who writes a version, under all names by which he logs in.
pub(crate) type Writer = BTreeSet<PrincipalName>;

/// The entry of custom metadata in which the API of Vault keeps words about a secret.
pub const VAULT_FLAGS: &str = "vault";
/// The setting of a mount of Vault: how many versions its secrets keep at least.
pub const MOUNT_VERSIONS: &str = "max_versions";

impl SecretMetadata {
    /// How many versions the secret itself keeps and for how many milliseconds, where its mount of Vault says something else. A write by the
    /// API of Vault goes back to this once the mount allows it.
    #[must_use]
    pub fn own_retention(&self) -> Option<(u32, u64)> {
        let pair = self.custom.get(VAULT_FLAGS)?.split(' ').filter_map(|word| word.strip_prefix("own=")).next_back()?;
        let (versions, ms) = pair.split_once('/')?;
        Some((versions.parse().ok()?, ms.parse().ok()?))
    }

    /// The fewest versions that are kept from now on, without anybody saying so again.
    pub(crate) fn min_versions_kept(&self) -> u64 {
        let own = self.own_retention().map(|(versions, _)| if versions == 0 { limits::VERSIONS_DEFAULT } else { versions });
        own.map_or(u64::MAX, u64::from).min(self.versions_kept())
    }

    /// Of the settings of a mount: how many versions its secrets keep at least; 0 where they say nothing of it.
    pub(crate) fn mount_versions(&self) -> u32 {
        self.custom.get(MOUNT_VERSIONS).and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

impl Secret {
    /// The oldest version below `floor` that `writer` does not push out.
    pub(crate) fn protected_below(&self, floor: u64, writer: &Writer, now: Stamp) -> Option<u64> {
        self.protected_versions(writer, now).find(|number| *number < floor)
    }

    /// Versions that were in use lately, and the last one that somebody else than `writer` made: many writes at once replace the work of
    /// nobody else.
    fn protected_versions<'a>(&'a self, writer: &Writer, now: Stamp) -> impl Iterator<Item = u64> + 'a {
        let last_by_other = self.versions.iter().rposition(|version| !writer.contains(&version.created_by));
        let is_protected =
            move |index: &usize| self.was_in_use(*index, now) || (last_by_other == Some(*index) && self.is_recent(*index, now));
        (0..self.versions.len()).filter(is_protected).map(|index| self.versions[index].number)
    }

    /// Removes the versions that the newest one pushes out. `oldest_kept` is from its record. If that is below the newest versions that the
    /// secret keeps, only some of those between stay: the ones that its `writer` may not push out.
    pub(crate) fn prune(&mut self, oldest_kept: u64, writer: &Writer, now: Stamp) {
        let floor = self.retention_floor(self.newest);
        if oldest_kept >= floor {
            self.retain_versions(|version| version.number >= oldest_kept);
            return;
        }
        let protected: Vec<u64> = self.protected_versions(writer, now).filter(|number| *number >= oldest_kept).collect();
        let is_protected = |number: u64| protected.binary_search(&number).is_ok();
        self.retain_versions(|version| version.number >= floor || is_protected(version.number));
        // Room for them is made by the oldest of the others.
        let mut excess = self.versions.len().saturating_sub(limits::VERSIONS_MAX as usize);
        self.retain_versions(|version| {
            let is_pruned = excess > 0 && !is_protected(version.number);
            excess -= usize::from(is_pruned);
            !is_pruned
        });
    }

    /// The oldest of as many versions as the secret keeps, once `newest` has come.
    pub(crate) fn retention_floor(&self, newest: u64) -> u64 {
        (newest + 1).saturating_sub(self.about.versions_kept())
    }

    /// Whether the version at this place was the current one for long, and was so not long ago.
    fn was_in_use(&self, index: usize, now: Stamp) -> bool {
        self.is_recent(index, now) && self.replaced_at(index, now) >= self.versions[index].created.plus_ms(limits::IN_USE_MS_MIN)
    }

    /// Whether the version at this place was the current one not long ago.
    fn is_recent(&self, index: usize, now: Stamp) -> bool {
        self.versions[index].state != VersionState::Destroyed
            && now < self.replaced_at(index, now).plus_ms(limits::PRUNE_GRACE_MS)
    }

    /// When another version took its place; now, for the current one.
    fn replaced_at(&self, index: usize, now: Stamp) -> Stamp {
        self.versions.get(index + 1).map_or(now, |next| next.created)
    }
}
