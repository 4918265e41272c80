//! What an area consists of.

use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::record::{AuditTarget, Digest, RecordContext};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;

/// An area. The type of its part of the state implements it.
pub trait Area: Clone + Debug + Default {
    /// What callers ask of it.
    type Command: Described;
    /// What the node that leads asks by itself: an `enum` without variants where there is nothing.
    type SystemCommand: Described;
    /// What happens in it. New kinds are added at the end.
    type Event: Recorded;
    /// Its state in rows, as snapshots hold them.
    type Row: Clone + Debug + PartialEq + Serialize + DeserializeOwned;

    /// Kind of its rows in the digest of the state: from 192 on, and no other area's.
    const ROWS: u8;

    /// Changes the state as the event says. Each row that changes is subtracted from `digest` as it was, and added as it is now.
    ///
    /// # Errors
    /// When the event does not fit the state: the node stops.
    fn fold(&mut self, event: &Self::Event, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str>;

    /// All rows, lazily.
    fn rows(&self) -> impl Iterator<Item = Self::Row> + '_;

    /// Takes in one row of a snapshot.
    fn load_row(&mut self, row: Self::Row);

    /// Names in the event that stand in no record yet, because the area has nothing that is called so. None of them may look like a token.
    fn new_names<'a>(&self, event: &'a Self::Event) -> Vec<&'a str>;

    /// What the area has sealed by this version of an environment's key, in words for people. While there is something, the key cannot go.
    fn sealed_by(&self, environment: &EnvironmentName, version: u32) -> Option<&'static str>;
}

/// A command, for the record of a request that is not done.
pub trait Described {
    /// Operation, environment and subject.
    fn describe(&self) -> (Operation, String, String);
}

/// An event, for the record that holds it.
pub trait Recorded {
    /// What was asked.
    fn operation(&self) -> Operation;

    /// Environment, subject, secret and version.
    fn audit_target(&self) -> AuditTarget<'_>;

    /// Whether the state changes by it.
    fn is_change(&self) -> bool {
        true
    }

    /// Whether it goes along with a request instead of being what was asked.
    fn is_side_effect(&self) -> bool {
        false
    }

    /// About how many bytes of varying size it takes in the log, never much less than it does.
    fn varying_bytes(&self) -> usize {
        0
    }

    /// Takes out what a journal leaf does not hold: sealed bytes, whose digest stays. Whether there was something.
    fn drop_payload(&mut self) -> bool {
        false
    }

    /// Texts that people typed: what looks like a token in them is blanked before it is recorded.
    fn texts(&mut self) -> Vec<&mut String> {
        Vec::new()
    }
}
