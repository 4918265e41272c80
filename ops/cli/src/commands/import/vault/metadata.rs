//! Parses KV v2 metadata, and compares the version histories in Vault and Holdfast.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

/// Maximum number of versions that Holdfast keeps per secret.
pub(super) const VERSIONS_MAX: u64 = 100;
/// Maximum number of fillers to write for versions that Vault has pruned, so that later versions keep their numbers.
const FILLERS_MAX: u64 = 10_000;

/// The state of one version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VersionState {
    Live,
    /// Soft-deleted: the value exists, but cannot be read.
    Deleted,
    Destroyed,
}

impl VersionState {
    fn parse(version: &Value, now: Timestamp) -> VersionState {
        // A version that is scheduled for deletion has a `deletion_time` in the future.
        let is_past = |text: &str| text.parse::<Timestamp>().is_ok_and(|time| time <= now);
        match version["deletion_time"].as_str().is_some_and(is_past) {
            _ if version["destroyed"] == true => VersionState::Destroyed,
            true => VersionState::Deleted,
            false => VersionState::Live,
        }
    }
}

/// The metadata of a KV v2 secret. In comparisons, `self` is Vault's and `target` is Holdfast's.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct KvMetadata {
    /// The current version number, or 0 if there is none.
    pub(super) newest: u64,
    /// The retained versions.
    pub(super) versions: BTreeMap<u64, VersionState>,
    /// The normalized settings, in the form that is written.
    pub(super) settings: Value,
    /// Live versions that are scheduled for deletion, with the deletion time.
    pub(super) expiring: BTreeMap<u64, Timestamp>,
    /// Descriptions of the settings that Holdfast does not support.
    pub(super) unsupported: Vec<String>,
}

impl KvMetadata {
    pub(super) fn parse(response: &Value, now: Timestamp) -> KvMetadata {
        let versions = response["versions"].as_object().into_iter().flatten();
        let expiry = |(number, version): (&String, &Value)| {
            let time = version["deletion_time"]
                .as_str()?
                .parse()
                .ok()
                .filter(|_| VersionState::parse(version, now) == VersionState::Live)?;
            Some((number.parse().ok()?, time))
        };
        KvMetadata {
            newest: response["current_version"].as_u64().unwrap_or(0),
            expiring: versions.clone().filter_map(expiry).collect(),
            unsupported: super::differences::unsupported_kv_settings(response, VERSIONS_MAX),
            versions: versions
                .filter_map(|(number, version)| Some((number.parse().ok()?, VersionState::parse(version, now))))
                .collect(),
            settings: kv_settings(response),
        }
    }

    /// Returns metadata with no versions and default settings.
    pub(super) fn empty() -> KvMetadata {
        KvMetadata { settings: kv_settings(&Value::Null), ..KvMetadata::default() }
    }

    pub(super) fn is_live(&self, number: u64) -> bool {
        self.versions.get(&number) == Some(&VersionState::Live)
    }

    /// Returns the newest version that is live on both sides, or else the newest that is live in `target`.
    pub(super) fn version_to_compare(&self, target: &KvMetadata) -> Option<u64> {
        let live = || target.versions.keys().copied().filter(|number| target.is_live(*number));
        live().filter(|number| self.is_live(*number)).max().or_else(|| live().max())
    }

    /// Returns the versions that are live in `target` but deleted or destroyed in Vault, with their state there.
    pub(super) fn removed_versions<'a>(&'a self, target: &'a KvMetadata) -> impl Iterator<Item = (u64, VersionState)> + 'a {
        let removed = self.versions.iter().filter(|(number, state)| **state != VersionState::Live && target.is_live(**number));
        removed.map(|(number, state)| (*number, *state))
    }

    /// Returns why Vault's version numbers cannot be reproduced in `target`.
    pub(super) fn version_conflict(&self, target: &KvMetadata) -> Option<String> {
        if target.newest > self.newest {
            return Some(format!("it has {} versions here, and {} in Vault", target.newest, self.newest));
        }
        let pruned = (self.newest - target.newest).saturating_sub(self.versions.len() as u64);
        (pruned > FILLERS_MAX).then(|| format!("Vault no longer has its first {pruned} versions: write its value manually"))
    }

    /// Returns the versions still to be imported that are soft-deleted, so that their values cannot be read.
    pub(super) fn unreadable(&self, target: &KvMetadata) -> Vec<u64> {
        let pending = self.versions.range(target.newest + 1..);
        pending.filter(|(_, state)| **state == VersionState::Deleted).map(|(number, _)| *number).collect()
    }
}

/// Normalizes the settings of a KV secret or mount.
pub(super) fn kv_settings(response: &Value) -> Value {
    let custom = response["custom_metadata"].as_object().cloned().unwrap_or_default();
    let delete_after = response["delete_version_after"].as_str().filter(|text| !text.starts_with('-')).unwrap_or("0s");
    json!({
        "custom_metadata": custom,
        "max_versions": response["max_versions"].as_u64().unwrap_or(0).min(VERSIONS_MAX),
        "cas_required": response["cas_required"].as_bool().unwrap_or(false),
        "delete_version_after": delete_after,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `L` is live, `D` deleted, `X` destroyed, `-` gone.
    fn known(versions: &str) -> KvMetadata {
        let standing = |letter| match letter {
            'L' => Some(VersionState::Live),
            'D' => Some(VersionState::Deleted),
            'X' => Some(VersionState::Destroyed),
            _ => None,
        };
        let numbered = (1..).zip(versions.chars()).filter_map(|(number, letter)| Some((number, standing(letter)?)));
        KvMetadata { newest: versions.len() as u64, versions: numbered.collect(), ..KvMetadata::empty() }
    }

    #[test]
    fn a_secret_is_read_as_vault_tells_it() {
        let response = json!({
            "current_version": 5, "oldest_version": 2, "custom_metadata": null, "max_versions": 500,
            "versions": {
                "2": { "deletion_time": "2026-12-20T01:41:43.479293031Z", "destroyed": false },
                "3": { "deletion_time": "", "destroyed": true },
                "4": { "deletion_time": "2027-12-20T01:41:43Z", "destroyed": false },
                "5": { "deletion_time": "", "destroyed": false },
            },
        });
        let read = KvMetadata::parse(&response, "2026-12-21T00:00:00Z".parse().unwrap());
        let expiring = [(4, "2027-12-20T01:41:43Z".parse().unwrap())].into();
        assert_eq!(
            read,
            KvMetadata { settings: read.settings.clone(), expiring, unsupported: read.unsupported.clone(), ..known("-DXLL") }
        );
        assert!(read.unsupported[0].contains("max_versions is 500"));
        assert_eq!((&read.settings["max_versions"], &read.settings["custom_metadata"]), (&json!(100), &json!({})));
        assert_eq!(kv_settings(&json!({ "delete_version_after": "-1s" })), KvMetadata::empty().settings);
    }

    #[test]
    fn what_is_here_is_compared_by_the_newest_value_that_both_have() {
        for (theirs, ours, number) in
            [("LLL", "LL", Some(2)), ("LDL", "LL", Some(1)), ("DDL", "LL", Some(2)), ("L", "", None), ("LL", "XX", None)]
        {
            assert_eq!(known(theirs).version_to_compare(&known(ours)), number, "{theirs} {ours}");
        }
        let theirs = known("-DXL");
        let ours = known("LLLL");
        assert_eq!(
            theirs.removed_versions(&ours).collect::<Vec<_>>(),
            [(2, VersionState::Deleted), (3, VersionState::Destroyed)]
        );
    }

    #[test]
    fn numbers_are_kept_where_that_is_possible() {
        assert!(known("L").version_conflict(&known("LL")).is_some_and(|why| why.contains("2 versions here, and 1 in Vault")));
        assert_eq!(known("--LL").version_conflict(&known("")), None);
        let far = KvMetadata { newest: 1_000_000, versions: [(1_000_000, VersionState::Live)].into(), ..KvMetadata::empty() };
        assert!(
            far.version_conflict(&KvMetadata::empty())
                .is_some_and(|why| why.contains("Vault no longer has its first 999999 versions"))
        );
        assert_eq!(known("DXDL").unreadable(&known("L")), [3]);
    }
}
