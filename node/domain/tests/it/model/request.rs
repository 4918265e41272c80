//! The requests of a random walk, as plain strings and numbers. Each is sent to both the domain and the reference model.

use crate::invariants::WRAPPED_KEY_MARK;
use node_domain::Command;
use node_domain::command::{BootstrapSpec, Expectation, Selection, TokenSpec, TransactChange, TransactItem};
use node_domain::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::{Capabilities, Conditions, PathPattern, Rule};
use node_domain::sealed::Sealed;
use node_domain::secret::{MetadataPatch, SecretType};

/// A value as its digest, and whether it came whole.
#[derive(Clone, Debug)]
pub(super) struct Value {
    pub(super) sealed: Sealed,
    pub(super) whole: bool,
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
pub(super) enum Which {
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

/// A rule in words.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Allow {
    pub(super) environment: Option<String>,
    pub(super) pattern: String,
    pub(super) words: Vec<&'static str>,
    pub(super) deny: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Request {
    Put { place: String, path: String, value: Value, expect: Expect, metadata: MetadataChange, patch: bool },
    Read { place: String, path: String, version: Option<u64> },
    ReadMany { place: String, items: Vec<(String, Option<u64>)> },
    SetMetadata { place: String, path: String, metadata: MetadataChange },
    Look { place: String, prefix: String, operation: Operation },
    History { place: String, path: String },
    Rollback { place: String, path: String, to: u64, value: Value, expect: Expect },
    Delete { place: String, path: String, which: Which },
    Undelete { place: String, path: String, which: Which },
    Destroy { place: String, path: String, which: Which },
    Copy { place: String, from: String, to: String, value: Value, expect: Expect },
    Move { place: String, from: String, to: String },
    Transact { place: String, items: Vec<(String, Expect, Change)> },
    ListEnvironments,
    CreateEnvironment { name: String },
    CreateToken { number: u8, principal: String, policies: Vec<String>, ttl_ms: u64 },
    LookupSelf,
    ListTokens,
    Revoke { number: u8 },
    PutPolicy { name: String, rules: Vec<Allow> },
    ReadPolicy { name: String },
    ListPolicies,
    DeletePolicy { name: String },
    Audit,
    Stray,
    Cluster { node: u64 },
    Malformed,
    FoundAgain,
}

/// The hash of the token that the walk calls by this number.
pub(super) fn token_hash(number: u8) -> [u8; 32] {
    [number; 32]
}

fn place(name: &str) -> EnvironmentName {
    EnvironmentName::parse(name).unwrap()
}

fn at(path: &str) -> SecretPath {
    SecretPath::parse(path).unwrap()
}

fn policy(name: &str) -> PolicyName {
    PolicyName::parse(name).unwrap()
}

fn about(metadata: &MetadataChange) -> MetadataPatch {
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

fn selection(which: &Which) -> Selection {
    match which {
        Which::Newest => Selection::Newest,
        Which::All => Selection::All,
        Which::These(versions) => Selection::These(versions.clone()),
    }
}

fn item(path: &str, expect: Expect, change: &Change) -> TransactItem {
    let change = match change {
        Change::Put(value, metadata) => {
            TransactChange::Put { sealed: Box::new(value.sealed.clone()), about: Box::new(about(metadata)) }
        }
        Change::Delete => TransactChange::Delete,
        Change::Check => TransactChange::Check,
    };
    TransactItem { path: at(path), expect: expectation(expect), change }
}

fn rule(allow: &Allow) -> Rule {
    Rule {
        environment: allow.environment.as_deref().map(place),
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
            Request::Put { place: home, path, value, expect, metadata, patch } => Command::Put {
                environment: place(home),
                path: at(path),
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
                about: about(metadata),
                patch: *patch,
            },
            Request::Read { place: home, path, version } => {
                Command::Read { environment: place(home), path: at(path), version: *version }
            }
            Request::ReadMany { place: home, items } => {
                let items = items.iter().map(|(path, version)| (at(path), *version)).collect();
                Command::ReadMany { environment: place(home), items }
            }
            Request::SetMetadata { place: home, path, metadata } => {
                Command::SetMetadata { environment: place(home), path: at(path), about: about(metadata), held: None }
            }
            Request::Look { place: home, prefix, operation } => {
                let environment = place(home);
                let prefix = prefix.clone();
                match operation {
                    Operation::SecretSearch => Command::Search { environment, prefix },
                    Operation::SecretWatch => Command::Watch { environment, prefix, after: 0 },
                    _ => Command::List { environment, prefix },
                }
            }
            Request::History { place: home, path } => Command::History { environment: place(home), path: at(path) },
            Request::Rollback { place: home, path, to, value, expect } => Command::Rollback {
                environment: place(home),
                path: at(path),
                to: *to,
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
            },
            Request::Delete { place: home, path, which } => {
                Command::Delete { environment: place(home), path: at(path), versions: selection(which) }
            }
            Request::Undelete { place: home, path, which } => {
                Command::Undelete { environment: place(home), path: at(path), versions: selection(which) }
            }
            Request::Destroy { place: home, path, which } => {
                Command::Destroy { environment: place(home), path: at(path), versions: selection(which) }
            }
            Request::Copy { place: home, from, to, value, expect } => Command::Copy {
                environment: place(home),
                from: at(from),
                to: at(to),
                sealed: value.sealed.clone(),
                expect: expectation(*expect),
            },
            Request::Move { place: home, from, to } => {
                Command::Move { environment: place(home), from: at(from), to: at(to), held: None }
            }
            Request::Transact { place: home, items } => Command::Transact {
                environment: place(home),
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
                    name: place(name),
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
            // Sent as a look at the journal, which it is not.
            Request::Stray => Command::Audit { operation: Operation::ClusterStatus, subject: "all".into() },
            Request::Cluster { node } => Command::Cluster { operation: Operation::ClusterPromote, node: *node },
            Request::Malformed => Command::Malformed {
                operation: Operation::SecretPut,
                environment: "p//".into(),
                subject: "x//y".into(),
                rejection: node_domain::Rejection::invalid("it does not parse"),
            },
            Request::FoundAgain => {
                Command::Found(Box::new(BootstrapSpec { environments: Vec::new(), root_token: [99; 32], keys: None }))
            }
            _ => Command::ListEnvironments,
        }
    }
}
