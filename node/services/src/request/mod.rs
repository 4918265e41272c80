//! The path that every request takes, whichever service it is for: authentication, rate limits, submission to the leader, and its record.
//!
//! Handlers know no protocol. They take a [`Call`] and return a [`Reply`], and [`grpc`] makes a gRPC service of them.

mod call;
mod caller;
mod catalog;
pub(crate) mod change_feed;
mod context;
mod edit;
mod fingerprint;
pub mod grpc;
pub mod json_limits;
mod operation_metrics;
pub mod rate_limit;
pub mod refusals;
mod retries;
mod risks;
pub mod streams;
mod unwrap_locks;
mod warnings;

pub use call::{Call, Reply};
pub use caller::{Caller, OneAddress, Oversized, RequestScope, TokenStatus};
pub use catalog::{ObjectCatalog, ObjectKey, StoredObject};
pub use context::{Committed, ServiceContext, ServiceParts};
pub use edit::{Describe, Edit, EditOutcome, Transition};
pub use grpc::{gated, served, sized};
pub use retries::ATTEMPTS_MAX;
pub(crate) use risks::Hold;
pub use unwrap_locks::UnwrapLocks;
pub use warnings::Warnings;
