//! Finds the newest history that this machine can reach. The location that the operator names may be a copy, or a former one.

use super::locations::{Location, has_later_records, recency};
use super::options::{Point, Wish};
use super::planner::Intent;
use super::unseal::OperatorKeys;
use super::{Backup, Progress, read_backup};
use crate::platform::{Ambient, BootError, failed};
use crate::seal::Unsealed;
use std::collections::BTreeSet;
use storage_backup::{Restorable, without_credentials};

/// The last state of an abandoned history is below this folder of a location.
const ABANDONED: &str = "/abandoned/";

/// A location with later records than the named one.
pub(super) struct Newer {
    place: String,
    history: Restorable,
    named_epoch: u32,
}

/// The named location, the `others` that answer, and all to which their settings lead.
pub(super) async fn reachable(
    named: &str,
    others: &[Option<&str>],
    keys: &mut OperatorKeys,
    notes: &mut Vec<String>,
) -> Result<Vec<Location>, BootError> {
    let mut locations = vec![Location::open(named).await.map_err(failed("open the backup location"))?];
    for place in others.iter().copied().flatten().chain(named.rsplit_once(ABANDONED).map(|(whole, _)| whole)) {
        if locations.iter().all(|known| known.place != place) {
            locations.extend(Location::open_optional(place).await);
        }
    }
    let mut tried: BTreeSet<String> = locations.iter().map(|location| location.place.clone()).collect();
    loop {
        let seals = keys.open(&locations).unwrap_or_default();
        let next = locations.iter().flat_map(|location| location.leads_to(&seals)).find(|place| tried.insert(place.clone()));
        let Some(place) = next else { return Ok(locations) };
        match Location::open_optional(&place).await {
            Ok(location) => locations.push(location),
            Err(why) => notes.push(format!("another backup location of this cluster may have later records, but {why}")),
        }
    }
}

/// Moves a location with later records than the first one to the front.
pub(super) async fn sort_newest_first(locations: &mut [Location], seal: &Unsealed) -> Option<Newer> {
    if locations.len() == 1 {
        return None;
    }
    let named = locations[0].newest(seal, None).await.ok()?;
    let (named_epoch, mut newest) = (named.epoch, (0, named));
    for (index, location) in locations.iter().enumerate().skip(1) {
        match location.newest(seal, None).await {
            Ok(history) if recency(&history) > recency(&newest.1) => newest = (index, history),
            _ => {}
        }
    }
    let (index, history) = Some(newest).filter(|(index, _)| *index > 0)?;
    locations.swap(0, index);
    Some(Newer { place: locations[0].place.clone(), history, named_epoch })
}

/// A takeover reads the newer location, also for an earlier restore point, because only that one has the later revocations.
/// A trial tests the named one. Returns which seal opened the snapshots.
pub(super) async fn read_newest(
    newer: Option<Newer>,
    seals: &[Unsealed],
    ambient: &Ambient,
    wish: &mut Wish,
    notes: &mut Vec<String>,
    progress: Progress<'_>,
) -> Result<(usize, Backup), BootError> {
    let Some(Newer { place, history, named_epoch }) = newer else { return read_with_any(seals, ambient, wish, progress).await };
    if wish.intent == Intent::TakeOver && !wish.from.contains(ABANDONED) {
        let (newer, named) = (without_credentials(&place), without_credentials(&wish.from));
        // Another epoch has other records under the same numbers.
        let epoch = wish.epoch.or((matches!(wish.at, Point::Revision(_)) && named_epoch != history.epoch).then_some(named_epoch));
        let has_point = wish.at != Point::Newest || wish.name.is_some() || wish.epoch.is_some();
        match read_with_any(seals, ambient, &Wish { from: place.clone(), epoch, ..wish.clone() }, progress).await {
            Ok(read) => {
                notes.push(format!("the restore uses {newer}, which has later records than {named}"));
                wish.from = place;
                return Ok(read);
            }
            Err(_) if has_point && !wish.reapply => {}
            Err(BootError { doing, cause }) => {
                let way = "To use that instead, without the later revocations, give a restore point and --no-reapply";
                return Err(BootError { doing, cause: format!("{cause}. {newer} is newer than {named}. {way}") });
            }
        }
    }
    notes.push(has_later_records(&place, &history));
    read_with_any(seals, ambient, wish, progress).await
}

/// Fails with the newest seal's error.
async fn read_with_any(
    seals: &[Unsealed],
    ambient: &Ambient,
    wish: &Wish,
    progress: Progress<'_>,
) -> Result<(usize, Backup), BootError> {
    let error = match read_backup(&seals[0], ambient, wish, progress).await {
        Ok(backup) => return Ok((0, backup)),
        Err(error) => error,
    };
    for (index, seal) in seals.iter().enumerate().skip(1) {
        if let Ok(backup) = read_backup(seal, ambient, wish, progress).await {
            return Ok((index, backup));
        }
    }
    Err(error)
}
