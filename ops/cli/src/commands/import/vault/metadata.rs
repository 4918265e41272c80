//! What is known of a secret besides its values, as Vault and Holdfast both tell it, and how the two compare.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

/// Versions of one secret that Holdfast keeps at most.
pub(super) const KEPT_MAX: u64 = 100;
/// Versions that are gone in Vault, and whose numbers are filled for those after them to keep theirs.
const FILLED_MAX: u64 = 10_000;

/// How a version stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Live,
    /// Its value is there, and cannot be read.
    Deleted,
    Destroyed,
}

impl Standing {
    fn of(version: &Value, now: Timestamp) -> Standing {
        // A version that is to be deleted later has the time already.
        let is_past = |text: &str| text.parse::<Timestamp>().is_ok_and(|time| time <= now);
        match version["deletion_time"].as_str().is_some_and(is_past) {
            _ if version["destroyed"] == true => Standing::Destroyed,
            true => Standing::Deleted,
            false => Standing::Live,
        }
    }
}

/// A secret without its values.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Known {
    /// 0: it has no version.
    pub(super) newest: u64,
    /// Those that are kept.
    pub(super) versions: BTreeMap<u64, Standing>,
    /// What is said of it, as it is written.
    pub(super) about: Value,
    /// Live versions that are deleted at a later time, with that time.
    pub(super) expiring: BTreeMap<u64, Timestamp>,
    /// Settings that Holdfast cannot have.
    pub(super) unsupported: Vec<String>,
}

impl Known {
    pub(super) fn read(told: &Value, now: Timestamp) -> Known {
        let versions = told["versions"].as_object().into_iter().flatten();
        let expiry = |(number, version): (&String, &Value)| {
            let time =
                version["deletion_time"].as_str()?.parse().ok().filter(|_| Standing::of(version, now) == Standing::Live)?;
            Some((number.parse().ok()?, time))
        };
        Known {
            newest: told["current_version"].as_u64().unwrap_or(0),
            expiring: versions.clone().filter_map(expiry).collect(),
            unsupported: super::differences::of_kv_settings(told, KEPT_MAX),
            versions: versions.filter_map(|(number, version)| Some((number.parse().ok()?, Standing::of(version, now)))).collect(),
            about: about(told),
        }
    }

    /// One that is there with its first version, and nothing said of it.
    pub(super) fn blank() -> Known {
        Known { about: about(&Value::Null), ..Known::default() }
    }

    pub(super) fn is_live(&self, number: u64) -> bool {
        self.versions.get(&number) == Some(&Standing::Live)
    }

    /// The newest version that has a value on both sides, or otherwise here.
    pub(super) fn comparable(&self, ours: &Known) -> Option<u64> {
        let live = || ours.versions.keys().copied().filter(|number| ours.is_live(*number));
        live().filter(|number| self.is_live(*number)).max().or_else(|| live().max())
    }

    /// Versions of ours that are hidden in Vault by now, with how they stand there.
    pub(super) fn hidden<'a>(&'a self, ours: &'a Known) -> impl Iterator<Item = (u64, Standing)> + 'a {
        let theirs = self.versions.iter().filter(|(number, standing)| **standing != Standing::Live && ours.is_live(**number));
        theirs.map(|(number, standing)| (*number, *standing))
    }

    /// Why these versions cannot follow each other in Holdfast as they do in Vault.
    pub(super) fn flaw(&self, ours: &Known) -> Option<String> {
        if ours.newest > self.newest {
            return Some(format!("it has {} versions here, and {} in Vault", ours.newest, self.newest));
        }
        let gone = (self.newest - ours.newest).saturating_sub(self.versions.len() as u64);
        (gone > FILLED_MAX).then(|| format!("Vault no longer has its first {gone} versions: write its value manually"))
    }

    /// Versions that come without their value.
    pub(super) fn unreadable(&self, ours: &Known) -> Vec<u64> {
        let to_come = self.versions.range(ours.newest + 1..);
        to_come.filter(|(_, standing)| **standing == Standing::Deleted).map(|(number, _)| *number).collect()
    }
}

/// The settings of a secret or of a mount, in one form.
pub(super) fn about(told: &Value) -> Value {
    let custom = told["custom_metadata"].as_object().cloned().unwrap_or_default();
    let after = told["delete_version_after"].as_str().filter(|text| !text.starts_with('-')).unwrap_or("0s");
    json!({
        "custom_metadata": custom,
        "max_versions": told["max_versions"].as_u64().unwrap_or(0).min(KEPT_MAX),
        "cas_required": told["cas_required"].as_bool().unwrap_or(false),
        "delete_version_after": after,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `L` is live, `D` deleted, `X` destroyed, `-` gone.
    fn known(versions: &str) -> Known {
        let standing = |letter| match letter {
            'L' => Some(Standing::Live),
            'D' => Some(Standing::Deleted),
            'X' => Some(Standing::Destroyed),
            _ => None,
        };
        let numbered = (1..).zip(versions.chars()).filter_map(|(number, letter)| Some((number, standing(letter)?)));
        Known { newest: versions.len() as u64, versions: numbered.collect(), ..Known::blank() }
    }

    #[test]
    fn a_secret_is_read_as_vault_tells_it() {
        let told = json!({
            "current_version": 5, "oldest_version": 2, "custom_metadata": null, "max_versions": 500,
            "versions": {
                "2": { "deletion_time": "2026-12-20T01:41:43.479293031Z", "destroyed": false },
                "3": { "deletion_time": "", "destroyed": true },
                "4": { "deletion_time": "2027-12-20T01:41:43Z", "destroyed": false },
                "5": { "deletion_time": "", "destroyed": false },
            },
        });
        let read = Known::read(&told, "2026-12-21T00:00:00Z".parse().unwrap());
        let expiring = [(4, "2027-12-20T01:41:43Z".parse().unwrap())].into();
        assert_eq!(read, Known { about: read.about.clone(), expiring, unsupported: read.unsupported.clone(), ..known("-DXLL") });
        assert!(read.unsupported[0].contains("max_versions is 500"));
        assert_eq!((&read.about["max_versions"], &read.about["custom_metadata"]), (&json!(100), &json!({})));
        assert_eq!(about(&json!({ "delete_version_after": "-1s" })), Known::blank().about);
    }

    #[test]
    fn what_is_here_is_compared_by_the_newest_value_that_both_have() {
        for (theirs, ours, number) in
            [("LLL", "LL", Some(2)), ("LDL", "LL", Some(1)), ("DDL", "LL", Some(2)), ("L", "", None), ("LL", "XX", None)]
        {
            assert_eq!(known(theirs).comparable(&known(ours)), number, "{theirs} {ours}");
        }
        let (theirs, ours) = (known("-DXL"), known("LLLL"));
        assert_eq!(theirs.hidden(&ours).collect::<Vec<_>>(), [(2, Standing::Deleted), (3, Standing::Destroyed)]);
    }

    #[test]
    fn numbers_are_kept_where_that_is_possible() {
        assert!(known("L").flaw(&known("LL")).is_some_and(|why| why.contains("2 versions here, and 1 in Vault")));
        assert_eq!(known("--LL").flaw(&known("")), None);
        let far = Known { newest: 1_000_000, versions: [(1_000_000, Standing::Live)].into(), ..Known::blank() };
        assert!(far.flaw(&Known::blank()).is_some_and(|why| why.contains("Vault no longer has its first 999999 versions")));
        assert_eq!(known("DXDL").unreadable(&known("L")), [3]);
    }
}
