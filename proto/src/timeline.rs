//! The `holdfast-timeline` header, which lets clients avoid a superseded timeline. A timeline is the history that a restore,
//! recovery or standby promotion starts.
//!
//! A live cluster on such a timeline sends the header with each response. Clients repeat the newest value of each cluster in
//! their requests, separated by commas.

use std::fmt;

/// The name of the header.
pub const TIMELINE_METADATA: &str = "holdfast-timeline";

/// A live timeline that replaced others, written as `CLUSTER.EPOCH.SUPERSEDED.FORK`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// The id of the cluster, which all its timelines share.
    pub cluster: [u8; 16],
    /// The number of this timeline.
    pub epoch: u32,
    /// The highest epoch that it replaced. Of two timelines that did not know of each other, neither replaces the other.
    pub superseded_epoch: u32,
    /// The last record that it shares with its parent.
    pub fork_record: u64,
}

impl Timeline {
    /// Ignores further fields, which a later release may add.
    #[must_use]
    pub fn parse(text: &str) -> Option<Timeline> {
        let mut fields = text.trim().split('.');
        let timeline = Timeline {
            cluster: u128::from_str_radix(fields.next()?, 16).ok()?.to_be_bytes(),
            epoch: fields.next()?.parse().ok()?,
            superseded_epoch: fields.next()?.parse().ok()?,
            fork_record: fields.next()?.parse().ok()?,
        };
        (timeline.superseded_epoch < timeline.epoch).then_some(timeline)
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Timeline { cluster, epoch, superseded_epoch, fork_record } = self;
        write!(formatter, "{:032x}.{epoch}.{superseded_epoch}.{fork_record}", u128::from_be_bytes(*cluster))
    }
}
