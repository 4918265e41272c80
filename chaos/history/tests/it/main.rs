//! The judge, judged: histories known to be bad, histories known to be good, and a slower judge to compare with.

#![allow(clippy::unwrap_used)]

mod anomalies;
mod final_state;
mod generator;
mod journal;
mod large_histories;
mod notation;
mod oracle;
mod refusal;
