//! Decides which timeline of a backup set is the live one. A timeline is the history of one epoch; each restore, recovery or
//! promotion starts a new one.

use crate::entry::{Entry, parse_position};
use crate::set::BackupSet;
use crate::store::{Store, StoreError};
use crate::succession::{Succession, UnreadableRecord};
use std::collections::{BTreeMap, BTreeSet};

/// A superseded cluster stops within seconds. One that saved for this much longer than its successor was never fenced, and may be in use.
const OUTLIVED_US: u64 = 10 * 60 * 1_000_000;

/// Why no timeline can be chosen. Each variant describes the choices.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimelineError {
    /// Several may be live.
    #[error("the snapshots fork into timelines of which none replaces the others. Choose one: {0}")]
    Fork(String),
    /// The chosen one is not in the set.
    #[error("there is no snapshot of epoch {0}. Choose one of these: {1}")]
    Unknown(u32, String),
    /// The newest one has a revocation that cannot be verified.
    #[error("epoch {0} may have been revoked ({1}). Make that file readable, or choose one: {2}")]
    MaybeRevoked(u32, String, String),
}

/// What a location says about one cluster's timelines. Restores, health and verification all choose their files through it.
pub struct Timelines {
    /// The intact succession records, newest first.
    pub successions: Vec<Succession>,
    unreadable: Vec<UnreadableRecord>,
}

impl Store {
    /// Reads the succession records of a cluster.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn timelines(&self, cluster: &str) -> Result<Timelines, StoreError> {
        let (successions, unreadable) = self.read_successions(cluster, 0).await?;
        Ok(Timelines { successions, unreadable })
    }
}

impl Timelines {
    /// Narrows the set of the cluster to the live timeline, or to the `chosen` one, and its ancestors.
    ///
    /// # Errors
    /// When several timelines may be live, or the chosen one is unknown.
    pub fn follow(&self, set: &BackupSet, chosen: Option<u32>) -> Result<BackupSet, TimelineError> {
        let followed = set.follow(&self.successions, chosen)?;
        let head = followed.entries.last().map(|entry| entry.epoch);
        match self.unreadable.iter().find(|record| chosen.is_none() && record.may_be_revoked && Some(record.epoch) == head) {
            Some(record) => {
                let choices = choices(set.timelines(&self.successions).iter());
                Err(TimelineError::MaybeRevoked(record.epoch, record.error.to_string(), choices))
            }
            None => Ok(followed),
        }
    }
}

/// The succession record and the backup files of one epoch.
#[derive(Default)]
struct Timeline<'a> {
    epoch: u32,
    record: Option<&'a Succession>,
    /// Oldest first.
    entries: Vec<&'a Entry>,
}

impl BackupSet {
    fn follow(&self, successions: &[Succession], chosen: Option<u32>) -> Result<BackupSet, TimelineError> {
        let mut followed = self.clone();
        if self.entries.is_empty() {
            return Ok(followed);
        }
        let timelines = self.timelines(successions);
        let head = match chosen {
            Some(epoch) => {
                let found = timelines.iter().find(|timeline| timeline.epoch == epoch);
                found.ok_or_else(|| TimelineError::Unknown(epoch, choices(timelines.iter())))?
            }
            None => live_timeline(&timelines)?,
        };
        followed.entries.retain(|entry| head.includes(entry.epoch));
        // A bad manifest of any other epoch may be all that shows the live timeline.
        let is_revoked = |epoch: u32| timelines.iter().any(|timeline| timeline.epoch == epoch && timeline.is_revoked());
        let may_matter = |epoch: u32| head.includes(epoch) || (chosen.is_none() && !is_revoked(epoch));
        followed.invalid.retain(|(path, _)| parse_position(path).is_none_or(|(epoch, _)| may_matter(epoch)));
        Ok(followed)
    }

    fn timelines<'a>(&'a self, successions: &'a [Succession]) -> Vec<Timeline<'a>> {
        let mut timelines = BTreeMap::<u32, Timeline<'a>>::new();
        for entry in &self.entries {
            timelines.entry(entry.epoch).or_default().entries.push(entry);
        }
        let signers: BTreeSet<&String> = self.entries.iter().map(|entry| &entry.signer).collect();
        for record in successions.iter().filter(|record| signers.contains(&record.signer)) {
            timelines.entry(record.epoch).or_default().record = Some(record);
        }
        timelines.into_iter().map(|(epoch, timeline)| Timeline { epoch, ..timeline }).collect()
    }
}

/// Returns the only timeline that no other replaces. Timelines without backup files are ignored, and so are revoked ones unless
/// no other remains.
fn live_timeline<'a, 'b>(timelines: &'a [Timeline<'b>]) -> Result<&'a Timeline<'b>, TimelineError> {
    let has_valid = timelines.iter().any(|timeline| !timeline.entries.is_empty() && !timeline.is_revoked());
    let saved = || timelines.iter().filter(|timeline| !(timeline.entries.is_empty() || (has_valid && timeline.is_revoked())));
    let heads: Vec<_> = saved().filter(|timeline| !saved().any(|later| later.replaces(timeline))).collect();
    match heads[..] {
        [head] => Ok(head),
        _ => Err(TimelineError::Fork(choices(heads.into_iter()))),
    }
}

impl Timeline<'_> {
    /// Without a succession record, as in sets of release 0.2.0, the earlier timeline must have ended before this one began.
    fn replaces(&self, earlier: &Timeline<'_>) -> bool {
        let saved_us = |entry: &&Entry| entry.stamp_us.max(entry.created_ms.saturating_mul(1000));
        let deadline_us = match self.record {
            Some(record) if !record.supersedes.contains(&earlier.epoch) => return false,
            Some(_) => self.entries.last().map_or(0, saved_us).saturating_add(OUTLIVED_US),
            None => self.entries.first().map_or(0, saved_us),
        };
        // After a clock jump the earlier timeline's log time is ahead, which does not mean that it kept running.
        let written_us = |entry: &Entry| entry.stamp_us.min(entry.created_ms.saturating_mul(1000));
        earlier.epoch < self.epoch && earlier.entries.last().is_none_or(|newest| written_us(newest) <= deadline_us)
    }

    fn is_revoked(&self) -> bool {
        self.record.is_some_and(|record| record.is_revoked)
    }

    fn includes(&self, epoch: u32) -> bool {
        epoch == self.epoch || self.record.map_or(epoch < self.epoch, |record| record.ancestors.contains(&epoch))
    }
}

fn choices<'a, 'b: 'a>(timelines: impl Iterator<Item = &'a Timeline<'b>>) -> String {
    let describe = |newest: &&Entry| {
        let Entry { epoch, revision, secrets, stamp_us, .. } = newest;
        let time = jiff::Timestamp::from_second((stamp_us / 1_000_000).cast_signed()).unwrap_or(jiff::Timestamp::MAX);
        format!("`--epoch {epoch}` reaches record {revision} of {time}, with {secrets} secrets")
    };
    timelines.filter_map(|timeline| timeline.entries.last()).map(describe).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::tests::full;

    fn saved(epoch: u32, minute: u64) -> Entry {
        Entry { epoch, stamp_us: minute * 60_000_000, created_ms: minute * 60_000, ..full(minute) }
    }

    fn child_of_first(epoch: u32, supersedes: &[u32]) -> Succession {
        let Entry { cluster, chain, signer, .. } = full(1);
        Succession {
            cluster,
            epoch,
            ancestors: vec![1],
            revision: 1,
            chain,
            since_us: 0,
            supersedes: supersedes.to_vec(),
            promoted: Vec::new(),
            is_takeover: false,
            is_revoked: false,
            signer,
        }
    }

    fn followed(entries: &[Entry], records: &[Succession], chosen: Option<u32>) -> Result<Vec<u32>, TimelineError> {
        Ok(BackupSet::new(entries.to_vec()).follow(records, chosen)?.entries.iter().map(|entry| entry.epoch).collect())
    }

    #[test]
    fn without_records_a_timeline_replaces_only_those_that_had_ended() {
        assert_eq!(followed(&[saved(1, 1), saved(7, 2)], &[], None), Ok(vec![1, 7]));
        let forked = [saved(1, 1), saved(7, 2), saved(1, 3)];
        let refused = followed(&forked, &[], None).unwrap_err().to_string();
        assert!(
            refused.contains("`--epoch 1` reaches record 3") && refused.contains("`--epoch 7` reaches record 2"),
            "{refused}"
        );
        assert_eq!(followed(&forked, &[], Some(1)), Ok(vec![1, 1]));
        assert!(matches!(followed(&forked, &[], Some(5)), Err(TimelineError::Unknown(5, _))));
    }

    #[test]
    fn a_record_decides_unless_it_is_foreign_or_the_old_side_went_on() {
        let entries = [saved(7, 2), saved(1, 3)];
        let record = || child_of_first(7, &[1]);
        assert_eq!(followed(&entries, &[record()], None), Ok(vec![1, 7]));
        assert!(followed(&entries, &[Succession { signer: "another".into(), ..record() }], None).is_err());
        assert!(followed(&[saved(7, 2), saved(1, 60)], &[record()], None).is_err());
    }

    #[test]
    fn a_revoked_timeline_is_followed_only_on_request() {
        let entries = [saved(1, 1), saved(7, 2)];
        let records = [Succession { is_revoked: true, ..child_of_first(7, &[1]) }];
        assert_eq!(followed(&entries, &records, None), Ok(vec![1]));
        assert_eq!(followed(&entries, &records, Some(7)), Ok(vec![1, 7]));
    }

    #[test]
    fn an_unreadable_record_needs_a_choice_only_if_it_may_be_revoked() {
        let set = BackupSet::new(vec![saved(1, 1), saved(7, 2)]);
        for may_be_revoked in [false, true] {
            let unreadable = vec![UnreadableRecord { epoch: 7, may_be_revoked, error: StoreError::Missing(String::new()) }];
            let timelines = Timelines { successions: Vec::new(), unreadable };
            assert_eq!(timelines.follow(&set, None).is_err(), may_be_revoked);
            assert!(timelines.follow(&set, Some(7)).is_ok());
        }
    }

    #[test]
    fn an_unreadable_manifest_of_a_later_epoch_matters_unless_that_is_ruled_out() {
        let set =
            BackupSet { invalid: vec![("7-2-ab.full.entry".into(), "archived".into())], ..BackupSet::new(vec![saved(1, 1)]) };
        for (is_revoked, chosen, matters) in [(false, None, true), (true, None, false), (false, Some(1), false)] {
            let records = [Succession { is_revoked, ..child_of_first(7, &[1]) }];
            assert_eq!(set.follow(&records, chosen).unwrap().restorable().problem.is_some(), matters);
        }
    }

    #[test]
    fn two_restores_are_a_fork_unless_the_second_knew_of_the_first() {
        let entries = [saved(1, 1), saved(7, 2), saved(9, 3)];
        assert_eq!(followed(&entries, &[child_of_first(7, &[1]), child_of_first(9, &[1, 7])], None), Ok(vec![1, 9]));
        assert!(followed(&entries, &[child_of_first(7, &[1]), child_of_first(9, &[1])], None).is_err());
    }
}
