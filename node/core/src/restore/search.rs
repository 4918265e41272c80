//! Finds the newest history that this machine can reach. The location that the operator names may be a copy, or a former one.

use super::locations::{Location, later_records_warning, recency};
use super::options::{RestoreOptions, RestorePoint};
use super::planner::Intent;
use super::unseal::OperatorKeys;
use super::{Backup, Progress, read_backup};
use crate::platform::{BootError, Platform, boot_error};
use crate::seal::Unsealed;
use std::collections::BTreeSet;
use storage_backup::{Restorable, without_credentials};

/// The last state of an abandoned history is below this folder of a location.
pub(super) const ABANDONED_FOLDER: &str = "/abandoned/";

/// A location with later records than the named one.
pub(super) struct NewerLocation {
    url: String,
    history: Restorable,
    named_epoch: u32,
}

/// Opens the named location, the `others` that respond, and all that their saved settings refer to.
pub(super) async fn open_reachable(
    named: &str,
    others: &[Option<&str>],
    keys: &mut OperatorKeys,
    notes: &mut Vec<String>,
) -> Result<Vec<Location>, BootError> {
    let mut locations = vec![Location::open(named).await.map_err(boot_error("open the backup location"))?];
    for url in others.iter().copied().flatten().chain(named.rsplit_once(ABANDONED_FOLDER).map(|(parent, _)| parent)) {
        if locations.iter().all(|known| known.url != url) {
            locations.extend(Location::open_optional(url).await);
        }
    }
    let mut tried: BTreeSet<String> = locations.iter().map(|location| location.url.clone()).collect();
    loop {
        let seals = keys.open(&locations).unwrap_or_default();
        let next = locations.iter().flat_map(|location| location.linked_locations(&seals)).find(|url| tried.insert(url.clone()));
        let Some(url) = next else { return Ok(locations) };
        match Location::open_optional(&url).await {
            Ok(location) => locations.push(location),
            Err(why) => notes.push(format!("another backup location of this cluster may have later records, but {why}")),
        }
    }
}

/// Moves a location with later records than the first one to the front.
pub(super) async fn sort_newest_first(locations: &mut [Location], seal: &Unsealed) -> Option<NewerLocation> {
    if locations.len() == 1 {
        return None;
    }
    let named = locations[0].newest(seal, None).await.ok()?;
    let named_epoch = named.epoch;
    let mut newest = (0, named);
    for (index, location) in locations.iter().enumerate().skip(1) {
        match location.newest(seal, None).await {
            Ok(history) if recency(&history) > recency(&newest.1) => newest = (index, history),
            _ => {}
        }
    }
    let (index, history) = Some(newest).filter(|(index, _)| *index > 0)?;
    locations.swap(0, index);
    Some(NewerLocation { url: locations[0].url.clone(), history, named_epoch })
}

/// Reads the backup, and returns it with the index of the seal that opened it.
///
/// A takeover prefers the `newer` location even for an earlier restore point, because only that location has the later
/// revocations. Any other restore reads the location that the operator named.
pub(super) async fn read_newest(
    newer: Option<NewerLocation>,
    seals: &[Unsealed],
    platform: &Platform,
    options: &mut RestoreOptions,
    notes: &mut Vec<String>,
    progress: Progress<'_>,
) -> Result<(usize, Backup), BootError> {
    let Some(NewerLocation { url, history, named_epoch }) = newer else {
        return read_with_any(seals, platform, options, progress).await;
    };
    if options.intent == Intent::TakeOver && !options.from.contains(ABANDONED_FOLDER) {
        let newer = without_credentials(&url);
        let named = without_credentials(&options.from);
        // Another epoch has other records under the same numbers.
        let epoch = options
            .epoch
            .or((matches!(options.at, RestorePoint::Revision(_)) && named_epoch != history.epoch).then_some(named_epoch));
        let has_point = options.at != RestorePoint::Newest || options.name.is_some() || options.epoch.is_some();
        match read_with_any(seals, platform, &RestoreOptions { from: url.clone(), epoch, ..options.clone() }, progress).await {
            Ok(read) => {
                notes.push(format!("the restore uses {newer}, which has later records than {named}"));
                options.from = url;
                return Ok(read);
            }
            Err(_) if has_point && !options.reapply => {}
            Err(BootError { action, cause, setting }) => {
                let hint = "To use that instead, without the later revocations, give a restore point and --no-reapply";
                return Err(BootError { action, cause: format!("{cause}. {newer} is newer than {named}. {hint}"), setting });
            }
        }
    }
    notes.push(later_records_warning(&url, &history));
    read_with_any(seals, platform, options, progress).await
}

/// Reads the backup with the first seal that works. If none does, returns the newest seal's error.
pub(super) async fn read_with_any(
    seals: &[Unsealed],
    platform: &Platform,
    options: &RestoreOptions,
    progress: Progress<'_>,
) -> Result<(usize, Backup), BootError> {
    let error = match read_backup(&seals[0], platform, options, progress).await {
        Ok(backup) => return Ok((0, backup)),
        Err(error) => error,
    };
    for (index, seal) in seals.iter().enumerate().skip(1) {
        if let Ok(backup) = read_backup(seal, platform, options, progress).await {
            return Ok((index, backup));
        }
    }
    Err(error)
}
