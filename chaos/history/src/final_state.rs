//! Compares the secrets at the end with the history: no acknowledged write is lost, and each stored value comes from a put.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    operation::{Call, Operation, Outcome},
    result::{CheckResult, Finding},
};

/// A secret as it stands when everything is quiet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalSecret {
    /// Its path.
    pub key: String,
    /// The newest version.
    pub newest: u64,
    /// How many of the newest versions are to be kept.
    pub versions_kept: u64,
    /// The versions that are still kept, oldest first.
    pub versions: Vec<FinalVersion>,
}

/// One of its versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalVersion {
    /// Its number.
    pub version: u64,
    /// What it holds.
    pub content: VersionContent,
}

/// What a version holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VersionContent {
    /// This.
    Value(String),
    /// It is hidden.
    Deleted,
    /// The cluster says that it is there, and does not give it out: why.
    Unreadable(String),
}

/// Every acknowledged write is there: its version was made, is kept where it is new enough, can be read and holds its value, and is hidden
/// where somebody hid it, and only there.
#[must_use]
pub fn no_lost_writes(operations: &[Operation], secrets: &[FinalSecret]) -> CheckResult {
    let acknowledged: Vec<&Operation> = operations.iter().filter(|operation| operation.changed_version().is_some()).collect();
    let mut verdict = CheckResult::of("what was acknowledged is there at the end", acknowledged.len());
    let secrets: BTreeMap<&str, &FinalSecret> = secrets.iter().map(|secret| (secret.key.as_str(), secret)).collect();
    let deletes = operations.iter().filter(|operation| operation.call == Call::Delete);
    let hidden: BTreeSet<(&str, Option<u64>)> =
        deletes.filter_map(|delete| Some((delete.key.as_str(), may_hide(delete)?))).collect();
    for operation in acknowledged {
        let lost = match secrets.get(operation.key.as_str()) {
            Some(secret) => what_is_missing(operation, secret, &hidden),
            None => Some(format!("{} is not there at the end", operation.key)),
        };
        if let Some(what) = lost {
            verdict.violated(Finding::new(what, [operation.clone()]));
        }
    }
    verdict
}

/// Every version that is kept at the end, and not hidden, holds the value of a put to that secret. No secret has more versions than
/// puts were tried. The history has to begin before these secrets did.
#[must_use]
pub fn no_phantom_values(operations: &[Operation], secrets: &[FinalSecret]) -> CheckResult {
    let mut verdict = CheckResult::of("what is there at the end was put by somebody", secrets.len());
    let mut puts: BTreeMap<&str, Vec<&String>> = BTreeMap::new();
    for operation in operations {
        if let Call::Put { value, .. } = &operation.call {
            puts.entry(&operation.key).or_default().push(value);
        }
    }
    for FinalSecret { key, newest, versions, .. } in secrets {
        let put = puts.get(key.as_str()).map_or(&[][..], Vec::as_slice);
        if *newest > put.len() as u64 {
            verdict.violated(Finding::new(format!("{key}: v{newest} is the newest, and {} puts were tried", put.len()), []));
        }
        for FinalVersion { version, content } in versions {
            let what = match content {
                VersionContent::Value(found) if !put.contains(&found) => {
                    format!("{key}: v{version} holds {found}, which nobody put there")
                }
                VersionContent::Unreadable(why) => format!("{key}: v{version} cannot be read: {why}"),
                _ => continue,
            };
            verdict.violated(Finding::new(what, []));
        }
    }
    verdict
}

/// The version that a delete hid; inside, nothing where nobody knows which.
fn may_hide(delete: &Operation) -> Option<Option<u64>> {
    match delete.outcome {
        Outcome::Deleted { version } => Some(Some(version)),
        Outcome::Unknown => Some(None),
        _ => None,
    }
}

fn what_is_missing(operation: &Operation, secret: &FinalSecret, hidden: &BTreeSet<(&str, Option<u64>)>) -> Option<String> {
    let version = operation.changed_version()?;
    let FinalSecret { key, newest, versions_kept, versions } = secret;
    if version > *newest {
        return Some(format!("{key}: v{version} was acknowledged, and v{newest} is the newest at the end"));
    }
    let Some(kept) = versions.iter().find(|kept| kept.version == version) else {
        // The oldest are dropped as newer ones are added.
        return (version + versions_kept > *newest).then(|| {
            format!("{key}: v{version} was acknowledged and is gone, and of {newest} the newest {versions_kept} are to be kept")
        });
    };
    match (&operation.outcome, &kept.content) {
        (Outcome::Deleted { .. }, VersionContent::Value(found)) => {
            Some(format!("{key}: v{version} was hidden, and can be read at the end ({found})"))
        }
        (Outcome::Written { .. }, VersionContent::Value(found)) => match &operation.call {
            Call::Put { value, .. } if value != found => {
                Some(format!("{key}: v{version} was acknowledged as {value} and holds {found} at the end"))
            }
            _ => None,
        },
        (Outcome::Written { .. }, VersionContent::Unreadable(why)) => {
            Some(format!("{key}: v{version} was acknowledged, and cannot be read at the end: {why}"))
        }
        (Outcome::Written { .. }, VersionContent::Deleted) => {
            let somebody_did = [Some(version), None].iter().any(|version| hidden.contains(&(key.as_str(), *version)));
            (!somebody_did)
                .then(|| format!("{key}: v{version} was acknowledged, and is hidden at the end, which nobody asked for"))
        }
        _ => None,
    }
}
