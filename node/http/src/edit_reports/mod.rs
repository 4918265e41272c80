//! Describes what an edit changes and what it risks, for the service [`edits`](crate::edits) and for direct calls.

mod direct;
pub(crate) mod fields;
mod leases;
pub(crate) mod report;
pub(crate) mod schema;

pub(crate) use direct::DirectEdit;
