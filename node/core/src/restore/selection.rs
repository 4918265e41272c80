//! Chooses the files that lead to a restore point, and checks them.

use super::Progress;
use super::options::RestorePoint;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use storage_backup::{BackupSet, Entry, LocalCopy, Restorable, RestorePlan, Store, Succession};
use storage_crypto::{PublicKey, hex};

/// The cluster, signer and keys that a snapshot must match to be accepted.
pub(super) struct Trusted<'a> {
    pub(super) cluster: [u8; 16],
    pub(super) signer: PublicKey,
    /// Whether the keyring holds a version of the root key.
    pub(super) has_key: &'a (dyn Fn(u32) -> bool + Sync),
}

/// Verified local copies of the files to restore.
pub(super) struct Selection {
    pub(super) files: Vec<(Entry, PathBuf)>,
    pub(super) location: String,
    pub(super) store: Store,
    /// The files of the timeline that is followed.
    pub(super) followed: BackupSet,
    pub(super) restorable: Restorable,
    /// Where the last of the files is in the log.
    pub(super) position: Vec<u8>,
    pub(super) known: KnownTimelines,
    /// Says which files would have been used if they were intact, and what replaces them.
    pub(super) fallback: Option<String>,
    _downloads: tempfile::TempDir,
}

/// All timelines of the cluster that the location shows, whether they are followed or not.
pub(super) struct KnownTimelines {
    pub(super) epochs: BTreeSet<u32>,
    pub(super) successions: Vec<Succession>,
}

impl Selection {
    pub(super) fn last(&self) -> &Entry {
        &self.files.last().expect("a plan starts with a full snapshot").0
    }
}

pub(super) async fn open_store(location: &str) -> Result<Store, String> {
    let location = location.to_owned();
    raft::offload(move || Store::open_existing(&location))
        .await
        .map_err(|error| error.to_string())?
        .map_err(|error| error.to_string())
}

/// Chooses intact files, and downloads them if they are in an object store. A damaged file is bypassed if others reach the same point.
/// So are the `unloadable` ones, which are given by name with their fault.
pub(super) async fn select_files(
    store: Store,
    at: RestorePoint,
    epoch: Option<u32>,
    trusted: &Trusted<'_>,
    unloadable: &BTreeMap<String, String>,
    progress: Progress<'_>,
) -> Result<Selection, String> {
    let downloads = tempfile::tempdir().map_err(|error| format!("cannot create a temporary directory: {error}"))?;
    let (mut followed, known) = list(&store, epoch, trusted).await?;
    followed.faults.extend(unloadable.clone());
    let mut copies = BTreeMap::<String, LocalCopy>::new();
    let mut is_relisted = false;
    let plan = loop {
        let plan = followed.usable_plan(at.into());
        if let Ok(plan) = &plan {
            let faults = check(&store, plan, downloads.path(), &mut copies, progress).await?;
            if !faults.is_empty() {
                followed.faults.extend(faults);
                continue;
            }
        }
        match check_plan(plan, &followed, at) {
            Ok(plan) => break plan,
            Err(why) if is_relisted => return Err(format!("{}: {why}", store.location())),
            // A running cluster may have changed the files since they were listed.
            Err(_) => {
                let faults = std::mem::take(&mut followed.faults);
                followed = list(&store, epoch, trusted).await?.0;
                is_relisted = true;
                followed.faults.extend(faults);
            }
        }
    };
    for (name, why) in &followed.invalid {
        tracing::warn!(name, why, "skipping a snapshot whose manifest cannot be verified");
    }
    let restorable = store.restorable(&followed).await.map_err(|error| error.to_string())?;
    let files = plan.files().map(|entry| (entry.clone(), copies[&entry.file].path.clone())).collect();
    let position = copies[&plan.last().file].position.clone();
    let location = store.location().to_owned();
    let fallback = describe_fallback(&followed, &plan, at);
    Ok(Selection { files, location, store, followed, restorable, position, known, fallback, _downloads: downloads })
}

fn describe_fallback(set: &BackupSet, used: &RestorePlan, at: RestorePoint) -> Option<String> {
    let intended = set.plan(at.into()).ok().filter(|intended| intended.full != used.full)?;
    let fault = intended.files().find_map(|entry| set.faults.get(&entry.file))?;
    Some(format!("{fault}. The restore uses the older full snapshot {} and its increments instead", used.full.file))
}

/// The files of the timeline to follow.
pub(super) async fn list(
    store: &Store,
    epoch: Option<u32>,
    trusted: &Trusted<'_>,
) -> Result<(BackupSet, KnownTimelines), String> {
    let all = store.whole_set().await.map_err(|error| error.to_string())?;
    let cluster = hex::encode(&trusted.cluster);
    let signer = trusted.signer.to_string();
    let mut own = all.for_cluster(&cluster).filtered(|entry| entry.signer == signer);
    if let (None, Some(other)) = (own.entries.first(), all.entries.first()) {
        return Err(match all.entries.iter().find(|entry| entry.cluster == cluster) {
            Some(forged) => format!("{} is signed by {}, not by {signer}", forged.file, forged.signer),
            None => format!("{} belongs to cluster {}, but the seal file is of another one", other.file, other.cluster),
        });
    }
    own.require_keys(trusted.has_key);
    let timelines = store.timelines(&cluster).await.map_err(|error| error.to_string())?;
    let followed = timelines.follow(&own, epoch).map_err(|error| format!("{}: {error}", store.location()))?;
    let mut successions = timelines.successions;
    successions.retain(|record| record.signer == signer);
    let epochs = own.entries.iter().map(|entry| entry.epoch).chain(successions.iter().map(|record| record.epoch)).collect();
    Ok((followed, KnownTimelines { epochs, successions }))
}

/// Adds the plan's intact files to `copies`, and returns the faults of the others.
async fn check(
    store: &Store,
    plan: &RestorePlan,
    downloads: &Path,
    copies: &mut BTreeMap<String, LocalCopy>,
    progress: Progress<'_>,
) -> Result<Vec<(String, String)>, String> {
    let mut faults = Vec::new();
    let mut done = 0;
    // The newest first: a running cluster soon merges those.
    for entry in plan.increments.iter().rev().chain([&plan.full]) {
        progress("checking", done, plan.bytes());
        done += entry.bytes;
        if copies.contains_key(&entry.file) {
            continue;
        }
        match store.checked_copy(entry, downloads).await.map_err(|error| error.to_string())? {
            Ok(copy) => drop(copies.insert(entry.file.clone(), copy)),
            Err(why) => {
                tracing::warn!(why, "a backup file cannot be used");
                faults.push((entry.file.clone(), why));
            }
        }
    }
    Ok(faults)
}

/// Rejects a restore of the newest state if later records are unrestorable. Falling back to an older state needs the operator's
/// consent.
fn check_plan(plan: Result<RestorePlan, String>, set: &BackupSet, at: RestorePoint) -> Result<RestorePlan, String> {
    let restorable = set.restorable();
    match restorable.revision {
        _ if at != RestorePoint::Newest || restorable.problem.is_none() => plan,
        0 => Err(restorable.to_string()),
        revision => Err(format!(
            "{restorable}. To restore without the later records, add --at-revision {revision} (with holdfast: --at-seq {revision})"
        )),
    }
}
