//! The fuzz targets. Related targets share a file.
//!
//! | target | input |
//! |---|---|
//! | `records`, `leaf`, `state` | envelopes of batches, events, commands, responses, votes and log entries; leaves; state chunks with batches applied on top |
//! | `log-body`, `log-files` | Raft log frames; segment directories, both raw and with valid checksums and encryption |
//! | `journal-body`, `journal-files` | the same for the audit log |
//! | `snapshot-file`, `snapshot-records`, `backup-entry`, `succession` | raw snapshots; arbitrary records under valid encryption; backup set entries and succession records, including signed ones |
//! | `audit-files` | names and contents of audit log copies and access baselines in a backup location |
//! | `snapshot-archive` | the archive of `vault operator raft snapshot save` |
//! | `seal-file`, `shares`, `sealed-blobs` | `seal.json`, typed shares and key files, encrypted blobs |
//! | `proofs` | checkpoints, proofs, key files and witness policies |
//! | `journal-bundle`, `dotenv`, `documents`, `references`, `ticket`, `node-files` | the CLI's input; `documents` covers JSON, YAML and TOML, and `references` covers `holdfast://` references and templates' lookups |
//! | `settings`, `node-plan`, `identity-file` | settings with flags and variables, log filters, kit plans, tokens, `identity.json`, `members.json` |
//! | `scan`, `scan-baseline` | files as the secret scanner reads them; its baseline |
//! | `names`, `policy`, `value-rules` | names, paths, patterns, networks, time windows, cron expressions and timeline headers; policies with conditions and their evaluation; value rules; sinks |
//! | `signed-tokens`, `certificates` | JWKS and JWTs, including validly signed ones; client certificates and node credentials |
//! | `key-texts` | SSH public keys, PEM certificates, backups of transit keys, and expiry dates in stored values |
//! | `redis-replies`, `ldap-names` | the Redis protocol; distinguished names, security ids and LDAP filters |
//! | `aws-files`, `forwarded-for`, `proxy-protocol` | the shared AWS configuration and credentials files; `X-Forwarded-For` and PROXY protocol headers |
//! | `aws-login`, `cloud-credentials` | signed STS requests, their replies, and ARNs; stored credentials of cloud accounts |
//! | `ping-frames` | HTTP/2 frame headers, as the client follows them |
//! | `rest` | bodies, query parameters and `If-Match` headers of the REST API |
//! | `scim` | users, patches, searches and filters of SCIM |
//! | `proxy` | rules, paths, origins, headers and variables of credential proxies; the masking of responses |
//! | `vault-patterns`, `vault-settings` | patterns and templates of ACL policies; database URLs, durations and templates of identity tokens |
//! | `issued-keys` | the replies of a key webhook and of AWS IAM; values that contain an AWS access key |
//! | `connection-strings` | URLs and `key=value` strings in which a rotation replaces the password |
//! | `message-limits`, `json-limits`, `vault-policy` | the scanners that bound protobuf, JSON and HCL before they are parsed |
//! | `password-policy` | Vault password policies, and the passwords that they generate |
//! | `peer-messages` | messages between nodes |
//! | `api` | every gRPC method on an in-process node, from decoding to the response. Methods that take an address, make outbound calls or stop the node are called without permissions |

mod api;
mod audit_files;
mod aws_files;
mod aws_login;
mod certificates;
mod cli_input;
mod cloud_credentials;
mod config_files;
mod connection_strings;
mod external;
mod forwarded_for;
mod issued_keys;
mod journal;
mod key_texts;
mod log;
mod names;
mod peers;
mod ping_frames;
mod proofs;
mod proxy;
mod proxy_protocol;
mod records;
mod references;
mod requests;
mod rest;
mod rules;
mod scan;
mod scim;
mod seals;
mod snapshot_archive;
mod snapshots;
mod state;
mod vault_texts;

use crate::memory::{CHUNKED, LARGE, MemoryBudget, SMALL};

/// A fuzz target: one parser, or a few that read the same input.
pub(crate) struct Target {
    pub(crate) name: &'static str,
    /// Runs once before the first input.
    pub(crate) prepare: fn(),
    pub(crate) run: fn(&[u8]),
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
    pub(crate) memory: MemoryBudget,
}

const fn target(name: &'static str, run: fn(&[u8]), seeds: fn() -> Vec<Vec<u8>>, memory: MemoryBudget) -> Target {
    Target { name, prepare: no_preparation, run, seeds, memory }
}

fn no_preparation() {}

/// All targets. `ops/checks/fuzz.sh` runs them in this order.
pub(crate) const ALL: &[Target] = &[
    target("records", records::run, records::seeds, SMALL),
    target("leaf", records::leaf, records::leaf_seeds, SMALL),
    target("state", state::run, state::seeds, SMALL),
    target("log-body", log::body, log::body_seeds, SMALL),
    Target { prepare: log::prepare, ..target("log-files", log::files, log::file_seeds, SMALL) },
    target("journal-body", journal::body, journal::body_seeds, SMALL),
    Target { prepare: log::prepare, ..target("journal-files", journal::files, journal::file_seeds, SMALL) },
    target("snapshot-file", snapshots::file, snapshots::file_seeds, CHUNKED),
    target("snapshot-records", snapshots::records, snapshots::record_seeds, CHUNKED),
    target("snapshot-archive", snapshot_archive::run, snapshot_archive::seeds, SMALL),
    target("backup-entry", snapshots::entry, snapshots::entry_seeds, SMALL),
    target("succession", snapshots::succession, snapshots::succession_seeds, SMALL),
    target("audit-files", audit_files::run, audit_files::seeds, SMALL),
    target("seal-file", seals::file, seals::file_seeds, SMALL),
    target("shares", seals::shares, seals::share_seeds, SMALL),
    target("sealed-blobs", seals::blobs, seals::blob_seeds, SMALL),
    target("journal-bundle", cli_input::bundle, cli_input::bundle_seeds, SMALL),
    target("proofs", proofs::run, proofs::seeds, SMALL),
    target("dotenv", cli_input::dotenv, cli_input::dotenv_seeds, SMALL),
    target("documents", cli_input::document, cli_input::document_seeds, LARGE),
    target("references", references::run, references::seeds, SMALL),
    target("scan", scan::run, scan::seeds, LARGE),
    target("scan-baseline", scan::baseline, scan::baseline_seeds, SMALL),
    target("ticket", cli_input::ticket, cli_input::ticket_seeds, SMALL),
    target("node-files", cli_input::node_files, cli_input::node_file_seeds, SMALL),
    Target { prepare: config_files::prepare, ..target("settings", config_files::settings, config_files::settings_seeds, SMALL) },
    target("node-plan", config_files::plan, config_files::plan_seeds, SMALL),
    target("identity-file", config_files::identity, config_files::identity_seeds, SMALL),
    target("names", names::run, names::seeds, SMALL),
    target("policy", rules::policy, rules::policy_seeds, SMALL),
    target("value-rules", rules::values, rules::value_seeds, LARGE),
    target("signed-tokens", certificates::tokens, certificates::token_seeds, SMALL),
    target("certificates", certificates::run, certificates::seeds, LARGE),
    target("connection-strings", connection_strings::run, connection_strings::seeds, SMALL),
    target("issued-keys", issued_keys::run, issued_keys::seeds, LARGE),
    target("key-texts", key_texts::run, key_texts::seeds, SMALL),
    target("redis-replies", external::redis, external::redis_seeds, SMALL),
    target("ldap-names", external::ldap, external::ldap_seeds, SMALL),
    target("aws-files", aws_files::run, aws_files::seeds, SMALL),
    target("aws-login", aws_login::run, aws_login::seeds, SMALL),
    target("cloud-credentials", cloud_credentials::run, cloud_credentials::seeds, SMALL),
    target("scim", scim::run, scim::seeds, SMALL),
    target("proxy", proxy::run, proxy::seeds, SMALL),
    target("forwarded-for", forwarded_for::run, forwarded_for::seeds, SMALL),
    target("proxy-protocol", proxy_protocol::run, proxy_protocol::seeds, SMALL),
    target("ping-frames", ping_frames::run, ping_frames::seeds, SMALL),
    target("rest", rest::run, rest::seeds, LARGE),
    target("vault-patterns", vault_texts::patterns, vault_texts::pattern_seeds, SMALL),
    target("vault-settings", vault_texts::settings, vault_texts::setting_seeds, SMALL),
    target("message-limits", requests::message, requests::message_seeds, LARGE),
    target("json-limits", requests::json, requests::json_seeds, SMALL),
    target("vault-policy", requests::policy, requests::policy_seeds, LARGE),
    target("password-policy", requests::password_policy, requests::password_policy_seeds, LARGE),
    target("peer-messages", peers::run, peers::seeds, SMALL),
    Target { prepare: api::prepare, ..target("api", api::run, api::seeds, LARGE) },
];

/// The target with this name.
pub(crate) fn find(name: &str) -> Option<&'static Target> {
    ALL.iter().find(|target| target.name == name)
}
