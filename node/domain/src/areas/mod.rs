//! The list of areas: features with commands, events and a part of the state of their own.
//!
//! An area is a file or folder here, with its rules in `decide/areas`. Commands, events, pieces and the state hold all areas of this list
//! in one place each, so a new one needs no other. `keys`, `identity`, `guard`, `recovery`, `repair`, `members` and `rotation` are older: their records
//! were released with places of their own.

pub mod acl;
pub mod administration;
pub mod archive;
pub mod audit_streams;
pub mod break_glass;
pub mod changes;
pub mod credentials;
pub mod entities;
pub mod exposures;
pub mod leases;
pub mod lockout;
pub mod offboarding;
pub mod people;
pub mod pipelines;
mod traits;
#[macro_use]
mod dispatch;
pub mod pki;
pub mod posture;
pub mod proofs;
pub mod protection;
pub mod scan;
pub mod ssh;
pub mod stores;
pub mod transit;

pub use traits::{Area, Described, Recorded};

use crate::operation::Operation;
use crate::record::{Digest, RecordContext};
use serde::{Deserialize, Serialize};

/// The list of areas. It is given to the macro `$given`, which makes the types here, and in `decide/areas` what finds the rules.
macro_rules! each_area {
    ($given:ident) => {
        $given! {
            // `Name field: module::Type;` Records and snapshots hold the position: new areas go to the end.
            Leases leases: leases::Leases;
            Transit transit: transit::Transit;
            Archive archive: archive::Archive;
            Ssh ssh: ssh::Ssh;
            Pki pki: pki::Pki;
            Entities entities: entities::Entities;
            Scan scan: scan::Scan;
            BreakGlass break_glass: break_glass::BreakGlass;
            Pipelines pipelines: pipelines::Pipelines;
            AuditStreams audit_streams: audit_streams::AuditStreams;
            Posture posture: posture::Posture;
            Protection protection: protection::Protection;
            Proofs proofs: proofs::Proofs;
            Stores stores: stores::Stores;
            Acl acl: acl::AclPolicies;
            Offboarding offboarding: offboarding::Offboarding;
            Credentials credentials: credentials::Credentials;
            Lockout lockout: lockout::Lockout;
            People people: people::People;
            Exposures exposures: exposures::Exposures;
            Changes changes: changes::Changes;
            Administration administration: administration::Administration;
        }
    };
}

pub(crate) use each_area;

each_area!(areas);
