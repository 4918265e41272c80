//! Break-glass: emergency access that other people approve, that expires automatically, and that is cleaned up and reviewed.
//!
//! A [`Profile`] defines who may request what. An [`Incident`] is one request and its history. Its grant is a separate token, so
//! the requester's login never has more permissions than usual. The [`Activity`] of an incident is what that token and its
//! children did.

mod activity;
mod command;
mod event;
mod incident;
mod profile;
mod state;

pub use activity::{Action, Activity, Effect, Exposure, ExposureKey, ExposureState, Tally, Usage};
pub use command::{BreakGlassCommand, BreakGlassSystemCommand};
pub use event::{BreakGlassEvent, Step};
pub use incident::{
    AccessRequest, Approval, Closure, ClosureKind, Grant, Incident, NextStep, RequestKind, Review, Signature, Status,
};
pub use profile::{Approver, Profile, Requester};
pub use state::{BreakGlass, BreakGlassRow};

/// The folder of the system paths by which policies refer to profiles.
pub const FOLDER: &str = "break-glass/";

/// The system path of the profile with this name.
#[must_use]
pub fn profile_path(name: &str) -> String {
    format!("{FOLDER}{name}")
}

/// The tag of a break-glass request in the audit log. It is the subject of records about the request, and part of the source of
/// records written under its grant.
#[must_use]
pub fn audit_tag(id: u64) -> String {
    format!("break-glass:{id}")
}
