//! Compares the final state with the history: no acknowledged write is lost, and each stored value comes from a put.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    operation::{Call, Operation, Outcome},
    result::{CheckResult, Finding},
};

/// The state of a secret after the workload has stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalRegister {
    /// Its path.
    pub key: String,
    /// The newest version.
    pub newest: u64,
    /// The retention limit: how many of the newest versions the cluster must keep.
    pub versions_kept: u64,
    /// The versions that are still kept, oldest first.
    pub versions: Vec<FinalVersion>,
}

/// One version of a [`FinalRegister`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalVersion {
    /// The version number.
    pub version: u64,
    /// The result of reading the version.
    #[serde(rename = "held")]
    pub content: VersionContent,
}

/// The result of reading a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VersionContent {
    /// The read returned this value.
    Value(String),
    /// The version is soft-deleted.
    #[serde(rename = "hidden")]
    Deleted,
    /// The version is listed as live, but reading it failed with this error.
    Unreadable(String),
}

/// Checks that every acknowledged write is in the final state.
///
/// The version must exist, unless it is beyond the retention limit. It must be soft-deleted if a delete of it was acknowledged,
/// and may be if a delete was indeterminate. Otherwise it must be readable and have the value that was written.
#[must_use]
pub fn no_lost_writes(operations: &[Operation], secrets: &[FinalRegister]) -> CheckResult {
    let acknowledged: Vec<&Operation> = operations.iter().filter(|operation| operation.changed_version().is_some()).collect();
    let mut result =
        CheckResult::new("no lost writes: every acknowledged write is in the final state", acknowledged.len(), "writes");
    let secrets: BTreeMap<&str, &FinalRegister> = secrets.iter().map(|secret| (secret.key.as_str(), secret)).collect();
    let deletes = operations.iter().filter(|operation| operation.call == Call::Delete);
    let deleted: BTreeSet<(&str, Option<u64>)> =
        deletes.filter_map(|delete| Some((delete.key.as_str(), possibly_deleted_version(delete)?))).collect();
    for operation in acknowledged {
        let lost = match secrets.get(operation.key.as_str()) {
            Some(secret) => describe_loss(operation, secret, &deleted),
            None => Some(format!("lost write: {}: the secret is missing from the final state", operation.key)),
        };
        if let Some(description) = lost {
            result.add_violation(Finding::new(description, [operation.clone()]));
        }
    }
    result
}

/// Checks that every live version in the final state has the value of a put to that secret, and that no secret has more versions
/// than attempted puts. The history must start before these secrets were created.
#[must_use]
pub fn no_phantom_values(operations: &[Operation], secrets: &[FinalRegister]) -> CheckResult {
    let mut result =
        CheckResult::new("no phantom values: every value in the final state was written by a client", secrets.len(), "secrets");
    let mut puts: BTreeMap<&str, Vec<&String>> = BTreeMap::new();
    for operation in operations {
        if let Call::Put { value, .. } = &operation.call {
            puts.entry(&operation.key).or_default().push(value);
        }
    }
    for FinalRegister { key, newest, versions, .. } in secrets {
        let attempted = puts.get(key.as_str()).map_or(&[][..], Vec::as_slice);
        if *newest > attempted.len() as u64 {
            result.add_violation(Finding::new(
                format!(
                    "phantom version: {key}: the final version is v{newest}, but only {} puts were attempted",
                    attempted.len()
                ),
                [],
            ));
        }
        for FinalVersion { version, content } in versions {
            let description = match content {
                VersionContent::Value(found) if !attempted.contains(&found) => {
                    format!("phantom value: {key}: v{version} contains {found}, which no client wrote to this secret")
                }
                VersionContent::Unreadable(error) => format!("unreadable version: {key}: reading v{version} failed: {error}"),
                _ => continue,
            };
            result.add_violation(Finding::new(description, []));
        }
    }
    result
}

/// Returns `Some(Some(version))` for an acknowledged delete, `Some(None)` for an indeterminate one, which may have deleted any
/// version, and `None` for one that failed.
fn possibly_deleted_version(delete: &Operation) -> Option<Option<u64>> {
    match delete.outcome {
        Outcome::Deleted { version } => Some(Some(version)),
        Outcome::Unknown => Some(None),
        _ => None,
    }
}

fn describe_loss(operation: &Operation, secret: &FinalRegister, deleted: &BTreeSet<(&str, Option<u64>)>) -> Option<String> {
    let version = operation.changed_version()?;
    let FinalRegister { key, newest, versions_kept, versions } = secret;
    if version > *newest {
        return Some(format!("lost write: {key}: v{version} was acknowledged, but the final version is v{newest}"));
    }
    let Some(stored) = versions.iter().find(|stored| stored.version == version) else {
        // Versions beyond the retention limit are pruned, which is not a loss.
        return (version + versions_kept > *newest).then(|| {
            format!(
                "lost write: {key}: v{version} was acknowledged but is missing, although the newest {versions_kept} of {newest} \
                 versions must be retained"
            )
        });
    };
    match (&operation.outcome, &stored.content) {
        (Outcome::Deleted { .. }, VersionContent::Value(found)) => {
            Some(format!("lost delete: {key}: the delete of v{version} was acknowledged, but a final read returned {found}"))
        }
        (Outcome::Written { .. }, VersionContent::Value(found)) => match &operation.call {
            Call::Put { value, .. } if value != found => {
                Some(format!("lost write: {key}: v{version} was acknowledged with {value}, but a final read returned {found}"))
            }
            _ => None,
        },
        (Outcome::Written { .. }, VersionContent::Unreadable(error)) => {
            Some(format!("lost write: {key}: v{version} was acknowledged, but a final read failed: {error}"))
        }
        (Outcome::Written { .. }, VersionContent::Deleted) => {
            let was_requested = [Some(version), None].iter().any(|version| deleted.contains(&(key.as_str(), *version)));
            (!was_requested).then(|| format!("lost write: {key}: v{version} is soft-deleted, but no client deleted it"))
        }
        _ => None,
    }
}
