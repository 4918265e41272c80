//! The specification of every command. `given` builds a world with real commands, `when` sends a request, and `then_…` checks the result.
//!
//! Every `when` also checks the invariants, and that a refusal leaves exactly one record.
//!
//! A `World` is a cluster in memory, a `Fact` is a setup step, and `Asked` is the outcome of a request. `HOME` is the default
//! environment, `production`. An *area* is a feature with its own commands, events and state. `ops/docs/reference/glossary.md`
//! defines the terms of the product.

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
mod proxies;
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
mod scoped_tokens;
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

use capacity::{CapacityFixture, item};
use words::*;
use world::{World, given, given_at, initialize, uninitialized_world};

/// The areas that keep the sample requests for their operations with their specification.
const AREAS: &[matrix::AreaSampler] = &[
    acl::matrix_sample,
    pki::matrix_sample,
    scan::matrix_sample,
    break_glass::matrix_sample,
    pipelines::matrix_sample,
    audit_streams::matrix_sample,
    posture::matrix_sample,
    protection::matrix_sample,
    proofs::matrix_sample,
    stores::matrix_sample,
    offboarding::matrix_sample,
    disclosure::matrix_sample,
    identity::lockout::matrix_sample,
    vault_actions::matrix_sample,
    people::matrix_sample,
    people::scim::matrix_sample,
    people::lifecycle::matrix_sample,
    administration::matrix_sample,
    exposures::matrix_sample,
    changes::matrix_sample,
    people::reviews::matrix_sample,
    proxies::matrix_sample,
];
