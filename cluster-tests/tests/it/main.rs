//! End-to-end tests of complete clusters.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod access;
mod api;
mod archive;
mod bad_input;
mod break_glass_failover;
mod canary;
mod certificates;
mod command_line;
mod developer_workflows;
mod development;
mod disk_full;
mod encryption;
mod error_messages;
mod exit_codes;
mod failures;
mod flags;
mod folders;
mod guardrails;
mod host_environment;
mod http;
mod identity;
mod import_export;
mod input_forms;
mod interoperability;
mod keys;
mod leaks;
mod leases;
mod maintenance;
mod membership;
#[cfg(debug_assertions)]
mod migration;
mod moto;
mod moved_databases;
mod notifications;
mod peer_authentication;
mod pipelines;
mod postgres;
mod races;
mod read_nodes;
mod recovery;
mod root_access;
mod rotation;
mod rotation_end_state;
mod rust_guide;
mod scan;
mod seal;
mod seal_kinds;
mod secret_readers;
mod self_repair;
mod simulation;
mod slapd;
mod slow_link;
mod streams;
mod tickets;
mod timed;

/// Whether `variable` names the server that a test needs. If it is not set, the test is skipped with a notice, or fails in CI.
fn has_server(variable: &str) -> bool {
    let is_set = std::env::var_os(variable).is_some();
    if !is_set {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "{variable} is not set: run `ops/test.sh aws`");
        println!("NOT CHECKED: {variable} is not set");
    }
    is_set
}
