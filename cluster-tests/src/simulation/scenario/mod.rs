//! Scenarios: scripts of requests and faults, with the expected outcomes.
//!
//! ```text
//! # A deposed leader's last batch must not take effect.
//! cluster 3
//! leader 1
//! put ana db/password expecting none      → v1
//! cut 1 | 2 3
//! put-at 1 ana db/password expecting v1   → unknown
//! leader 2
//! put-at 2 ana db/password expecting v1   → v2
//! heal
//! settle
//! same-state 1 2 3
//! ```
//!
//! A seed determines whatever the script leaves open, and a scenario must pass with every seed. It ends with the same final
//! checks as a random run.

mod parser;
mod runner;

pub use parser::{ExpectedOutcome, Line, Scenario};
pub(super) use runner::run;
