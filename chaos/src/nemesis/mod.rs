//! The adversary: how each kind of fault strikes, and the record of those that did.

mod backup;
mod certificates;
mod clock;
mod cluster;
mod conductor;
mod disk;
mod hooks;
mod late_attempts;
mod network;
mod owed;
mod process;
mod regions;
mod scene;
mod staging;

use serde::{Deserialize, Serialize};

pub(crate) use self::{
    conductor::conduct,
    hooks::{Hooks, START, STOP},
    owed::Owed,
    regions::add_standby,
    scene::{Members, Scene, Trial},
};
use crate::kind::Kind;

/// A fault that struck, or tried to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Strike {
    /// What.
    pub(crate) kind: Kind,
    /// Whom.
    pub(crate) target: String,
    /// When it began and when everything was as before, in milliseconds of the run.
    pub(crate) began_ms: u64,
    pub(crate) ended_ms: u64,
    /// Whether it really struck.
    pub(crate) fired: bool,
    /// How that shows; or why it did not.
    pub(crate) evidence: String,
}

/// What a fault says of itself when it has struck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Blow {
    pub(crate) target: String,
    pub(crate) evidence: String,
}

impl Blow {
    pub(crate) fn of(target: impl Into<String>, evidence: impl Into<String>) -> Blow {
        Blow { target: target.into(), evidence: evidence.into() }
    }
}
