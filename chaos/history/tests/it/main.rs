//! Tests the checkers with known anomalies, with generated valid histories, and against a brute-force oracle.

#![allow(clippy::unwrap_used)]

mod anomalies;
mod final_state;
mod generator;
mod incremental;
mod journal;
mod large_histories;
mod notation;
mod oracle;
mod proxy_calls;
mod refusal;
mod watch;
