//! The specification of every command. `given` builds a world with real commands, `when` sends a request, and `then_…` checks the result.
//!
//! Every `when` also checks the invariants, and that a refusal leaves exactly one record.

mod access;
mod acl;
mod administration;
mod archive;
mod audit_streams;
mod bootstrap;
mod break_glass;
mod capacity;
mod changes;
mod conditions;
mod copy_and_move;
mod disclosure;
mod effects;
mod environment_deletion;
mod environments;
mod exposures;
mod final_answers;
pub(crate) mod guard;
mod identity;
mod interactions;
mod journal;
pub(crate) mod keys;
pub(crate) mod leases;
mod login_settings;
mod matrix;
pub(crate) mod members;
mod mount_index;
mod offboarding;
mod people;
mod pipelines;
mod pki;
mod policies;
mod posture;
mod proofs;
mod protection;
mod reading;
mod reasons;
mod receipts;
pub(crate) mod recovery;
mod redaction;
mod repair;
mod role_ids;
mod roles;
pub(crate) mod rotation;
mod round_trip;
mod scan;
mod secrecy;
mod soft_delete;
pub(crate) mod ssh;
mod stores;
mod tokens;
mod transactions;
pub(crate) mod transit;
mod vault_actions;
mod vault_mounts;
mod vault_paths;
mod vault_settings;
mod words;
mod world;
mod write_permissions;
mod writing;

use capacity::{Turnover, item};
use words::*;
use world::{World, given, newborn};

/// The areas that keep the sample requests for their operations with their specification.
const AREAS: &[matrix::OfArea] = &[
    acl::of_operation,
    pki::of_operation,
    scan::of_operation,
    break_glass::of_operation,
    pipelines::of_operation,
    audit_streams::of_operation,
    posture::of_operation,
    protection::of_operation,
    proofs::of_operation,
    stores::of_operation,
    offboarding::of_operation,
    disclosure::of_operation,
    identity::lockout::of_operation,
    vault_actions::of_operation,
    people::of_operation,
    administration::of_operation,
    exposures::of_operation,
    changes::of_operation,
];
