//! The list of areas: features that have their own commands, events and part of the state.
//!
//! An area is a file or folder here, with its decision logic in `decide/areas`. The command, event, row and state types are
//! generated from this list, so a new area is registered only here. `keys`, `identity`, `guard`, `recovery`, `repair`, `members`
//! and `rotation` predate the list, and keep their own variants in the released record format.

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
pub mod lifecycle;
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
pub mod proxies;
pub mod reviews;
pub mod scan;
pub mod scim;
pub mod ssh;
pub mod stores;
pub mod transit;

pub use traits::{Area, Described, Recorded};

use crate::operation::Operation;
use crate::record::{Digest, RecordContext};
use serde::{Deserialize, Serialize};

/// Passes the list of areas to the macro `$callback`, which generates the types here, or the dispatch functions in `decide/areas`.
macro_rules! each_area {
    ($callback:ident) => {
        $callback! {
            // `Name field: module::Type;` Records and snapshots store the position, so add new areas at the end.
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
            Lifecycle lifecycle: lifecycle::Lifecycle;
            Reviews reviews: reviews::Reviews;
            Scim scim: scim::Scim;
            Proxies proxies: proxies::Proxies;
        }
    };
}

pub(crate) use each_area;

each_area!(areas);
