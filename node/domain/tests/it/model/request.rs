//! The requests of a random walk, as plain strings and numbers. Each is sent to both the domain and the reference model.

use crate::invariants::WRAPPED_KEY_MARK;
use node_domain::Command;
use node_domain::command::{BootstrapSpec, Expectation, Selection, TokenSpec, TransactChange, TransactItem};
use node_domain::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, SecretPath};
use node_domain::operation::{NEWEST_LEVEL, Operation};
use node_domain::policy::{Capabilities, Conditions, PathPattern, Rule};
use node_domain::sealed::Sealed;
use node_domain::secret::{MetadataPatch, SecretType};

/// A sealed value, and whether its payload is present.
#[derive(Clone, Debug)]
pub(super) struct Value {
    pub(super) sealed: Sealed,
    pub(super) has_payload: bool,
}

impl Value {
    pub(super) fn digest(&self) -> [u8; 32] {
        self.sealed.seal.digest
    }
}

/// A change to the metadata of a secret. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct MetadataChange {
    pub(super) owner: Option<String>,
    pub(super) kind: Option<SecretType>,
    pub(super) tags: Option<Vec<String>>,
    pub(super) max_versions: Option<u32>,
    pub(super) ttl_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Expect {
    Anything,
    Absent,
    At(u64),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Versions {
    Newest,
    All,
    These(Vec<u64>),
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Put(Box<Value>, MetadataChange),
    Delete,
    Check,
}

/// A policy rule as plain strings.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ModelRule {
    pub(super) environment: Option<String>,
    pub(super) pattern: String,
    pub(super) words: Vec<&'static str>,
    pub(super) deny: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Request {
    Put { env: String, path: String, value: Value, expect: Expect, metadata: MetadataChange, patch: bool },
    Read { env: String, path: String, version: Option<u64> },
    ReadMany { env: String, items: Vec<(String, Option<u64>)> },
    SetMetadata { env: String, path: String, metadata: MetadataChange },
    Browse { env: String, prefix: String, operation: Operation },
    History { env: String, path: String },
    Rollback { env: String, path: String, to: u64, value: Value, expect: Expect },
    Delete { env: String, path: String, which: Versions },
    Undelete { env: String, path: String, which: Versions },
    Destroy { env: String, path: String, which: Versions },
    Copy { env: String, from: String, to: String, value: Value, expect: Expect },
    Move { env: String, from: String, to: String },
    Transact { env: String, items: Vec<(String, Expect, Change)> },
    ListEnvironments,
    CreateEnvironment { name: String },
    CreateToken { number: u8, principal: String, policies: Vec<String>, ttl_ms: u64 },
    LookupSelf,
    ListTokens,
    Revoke { number: u8 },
    PutPolicy { name: String, rules: Vec<ModelRule> },
    ReadPolicy { name: String },
    ListPolicies,
    DeletePolicy { name: String },
    Audit,
    MislabeledAudit,
    Cluster { node: u64 },
    Malformed,
    BootstrapAgain,
}

/// The hash of the token that the walk calls by this number.
pub(super) fn token_hash(number: u8) -> [u8; 32] {
    [number; 32]
}

fn env(name: &str) -> EnvironmentName {
    EnvironmentName::parse(name).unwrap()
}

fn secret_path(path: &str) -> SecretPath {
    SecretPath::parse(path).unwrap()
}

fn policy(name: &str) -> PolicyName {
    PolicyName::parse(name).unwrap()
}

fn metadata_patch(metadata: &MetadataChange) -> MetadataPatch {
    MetadataPatch {
        owner: metadata.owner.clone(),
        kind: metadata.kind,
        tags: metadata.tags.clone(),
        max_versions: metadata.max_versions,
        ttl_ms: metadata.ttl_ms,
        ..MetadataPatch::default()
    }
}

fn expectation(expect: Expect) -> Option<Expectation> {
    match expect {
        Expect::Anything => None,
        Expect::Absent => Some(Expectation::Absent),
        Expect::At(version) => Some(Expectation::Version(version)),
    }
}

fn selection(which: &Versions) -> Selection {
    match which {
        Versions::Newest => Selection::Newest,
        Versions::All => Selection::All,
        Versions::These(versions) => Selection::These(versions.clone()),
    }
}

fn item(path: &str, expect: Expect, change: &Change) -> TransactItem {
    let change = match change {
        Change::Put(value, metadata) => {
            TransactChange::Put { sealed: Box::new(value.sealed.clone()), about: Box::new(metadata_patch(metadata)) }
        }
        Change::Delete => TransactChange::Delete,
        Change::Check => TransactChange::Check,
    };
    TransactItem { path: secret_path(path), expect: expectation(expect), change }
}

fn rule(allow: &ModelRule) -> Rule {
    Rule {
        environment: allow.environment.as_deref().map(env),
        path: PathPattern::parse(&allow.pattern).unwrap(),
        capabilities: Capabilities::parse(allow.words.iter().copied()).unwrap(),
        deny: allow.deny,
        conditions: Conditions::default(),
    }
}

impl Request {
    /// Converts the request to a command of the domain.
    pub(super) fn command(&self) -> Command {
        match self {
            Request::Put { env: environment_name, path, value, expect, metadata, patch } => Command::Put {
                environment: env(environment_name),
                path: secret_path(path),
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
                about: metadata_patch(metadata),
                patch: *patch,
            },
            Request::Read { env: environment_name, path, version } => {
                Command::Read { environment: env(environment_name), path: secret_path(path), version: *version }
            }
            Request::ReadMany { env: environment_name, items } => {
                let items = items.iter().map(|(path, version)| (secret_path(path), *version)).collect();
                Command::ReadMany { environment: env(environment_name), items }
            }
            Request::SetMetadata { env: environment_name, path, metadata } => Command::SetMetadata {
                environment: env(environment_name),
                path: secret_path(path),
                about: metadata_patch(metadata),
                held: None,
            },
            Request::Browse { env: environment_name, prefix, operation } => {
                let environment = env(environment_name);
                let prefix = prefix.clone();
                match operation {
                    Operation::SecretSearch => Command::Search { environment, prefix },
                    Operation::SecretWatch => Command::Watch { environment, prefix, after: 0 },
                    _ => Command::List { environment, prefix },
                }
            }
            Request::History { env: environment_name, path } => {
                Command::History { environment: env(environment_name), path: secret_path(path) }
            }
            Request::Rollback { env: environment_name, path, to, value, expect } => Command::Rollback {
                environment: env(environment_name),
                path: secret_path(path),
                to: *to,
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
            },
            Request::Delete { env: environment_name, path, which } => {
                Command::Delete { environment: env(environment_name), path: secret_path(path), versions: selection(which) }
            }
            Request::Undelete { env: environment_name, path, which } => {
                Command::Undelete { environment: env(environment_name), path: secret_path(path), versions: selection(which) }
            }
            Request::Destroy { env: environment_name, path, which } => {
                Command::Destroy { environment: env(environment_name), path: secret_path(path), versions: selection(which) }
            }
            Request::Copy { env: environment_name, from, to, value, expect } => Command::Copy {
                environment: env(environment_name),
                from: secret_path(from),
                to: secret_path(to),
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
            },
            Request::Move { env: environment_name, from, to } => {
                Command::Move { environment: env(environment_name), from: secret_path(from), to: secret_path(to), held: None }
            }
            Request::Transact { env: environment_name, items } => Command::Transact {
                environment: env(environment_name),
                items: items.iter().map(|(path, expect, change)| item(path, *expect, change)).collect(),
            },
            system => system.system_command(),
        }
    }

    fn system_command(&self) -> Command {
        match self {
            Request::CreateEnvironment { name } => {
                let mut id = [0; 16];
                id[..name.len()].copy_from_slice(name.as_bytes());
                Command::CreateEnvironment {
                    name: env(name),
                    id,
                    description: String::new(),
                    wrapped_key: WRAPPED_KEY_MARK.into(),
                }
            }
            Request::CreateToken { number, principal, policies, ttl_ms } => Command::CreateToken(Box::new(TokenSpec::plain(
                token_hash(*number),
                PrincipalName::parse(principal).unwrap(),
                policies.iter().map(|name| policy(name)).collect(),
                *ttl_ms,
            ))),
            Request::LookupSelf => Command::LookupSelf,
            Request::ListTokens => Command::ListTokens,
            Request::Revoke { number } => Command::RevokeToken { accessor: Accessor::from_hash(&token_hash(*number)) },
            Request::PutPolicy { name, rules } => {
                Command::PutPolicy { name: policy(name), rules: rules.iter().map(rule).collect() }
            }
            Request::ReadPolicy { name } => Command::ReadPolicy { name: policy(name) },
            Request::ListPolicies => Command::ListPolicies,
            Request::DeletePolicy { name } => Command::DeletePolicy { name: policy(name) },
            Request::Audit => Command::Audit { operation: Operation::AuditQuery, subject: "all".into() },
            // An audit command that names an operation unrelated to the audit log.
            Request::MislabeledAudit => Command::Audit { operation: Operation::ClusterStatus, subject: "all".into() },
            Request::Cluster { node } => Command::Cluster { operation: Operation::ClusterPromote, node: *node },
            Request::Malformed => Command::Malformed {
                operation: Operation::SecretPut,
                environment: "p//".into(),
                subject: "x//y".into(),
                rejection: node_domain::Rejection::invalid("it does not parse"),
            },
            Request::BootstrapAgain => Command::FoundAtLevel {
                founding: Box::new(BootstrapSpec { environments: Vec::new(), root_token: [99; 32], keys: None }),
                level: NEWEST_LEVEL,
            },
            _ => Command::ListEnvironments,
        }
    }
}
