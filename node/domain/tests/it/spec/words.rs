//! Builders for the specifications: facts that set up a world, and requests to send to it.
//!
//! A `Fact` is a setup step that must succeed. `done` turns a request into one.

use super::world::{HOME, World, wrapped_key};
use node_domain::command::{Expectation, Selection, TokenSpec, TransactChange, TransactItem};
use node_domain::ids::{EnvironmentName, PolicyName, PrincipalName, RoleName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::{AccessRequest, Capabilities, Capability, Conditions, Hours, PathPattern, Rule, TestedCaller};
use node_domain::sealed::Sealed;
use node_domain::secret::{MetadataPatch, SecretType};
use node_domain::{Command, CommandReply};

/// A setup step that runs before the request under test.
pub(crate) type Fact = Box<dyn FnOnce(&mut World)>;
/// Builds a command. Like the API layer, it may read the world to fetch what the command needs.
pub(crate) type Request = Box<dyn FnOnce(&mut World) -> Command>;

pub(crate) const DAY_MS: u64 = 24 * 60 * 60 * 1000;

pub(crate) fn environment(name: &str) -> EnvironmentName {
    EnvironmentName::parse(name).unwrap()
}

pub(crate) fn path(text: &str) -> SecretPath {
    SecretPath::parse(text).unwrap()
}

pub(crate) fn policy(name: &str) -> PolicyName {
    PolicyName::parse(name).unwrap()
}

pub(crate) fn principal(name: &str) -> PrincipalName {
    PrincipalName::parse(name).unwrap()
}

pub(crate) fn rule(capability_names: &str, pattern: &str) -> Rule {
    Rule {
        environment: None,
        path: PathPattern::parse(pattern).unwrap(),
        capabilities: Capabilities::parse(capability_names.split_whitespace()).unwrap(),
        deny: false,
        conditions: Conditions::default(),
    }
}

// Facts.

/// Grants `who` the capabilities on paths that match the pattern, in every environment and in the system scope.
pub(crate) fn granted(who: &'static str, capability_names: &'static str, pattern: &'static str) -> Fact {
    Box::new(move |world| world.rule(who, None, capability_names, pattern, false))
}

/// As `granted`, in one environment only.
pub(crate) fn granted_in(
    environment_name: &'static str,
    who: &'static str,
    capability_names: &'static str,
    pattern: &'static str,
) -> Fact {
    Box::new(move |world| world.rule(who, Some(environment_name), capability_names, pattern, false))
}

/// Adds a rule that denies `who` the capabilities on paths that match the pattern.
pub(crate) fn denied(who: &'static str, capability_names: &'static str, pattern: &'static str) -> Fact {
    Box::new(move |world| world.rule(who, None, capability_names, pattern, true))
}

/// Version `number` of `secret_path` was added, with the value `<at> v<number>`.
pub(crate) fn added(secret_path: &'static str, number: u64) -> Fact {
    added_in(HOME, secret_path, number)
}

pub(crate) fn added_in(environment_name: &'static str, secret_path: &'static str, number: u64) -> Fact {
    Box::new(move |world| {
        let sealed = world.seal(&format!("{secret_path} v{number}"));
        let answer = world.establish(put_command(environment_name, secret_path, sealed, None, MetadataPatch::default()));
        assert!(matches!(answer, CommandReply::Written { version, .. } if version == number), "{answer:?} is not v{number}");
    })
}

/// Sends the request as root, and requires it to succeed.
pub(crate) fn done(request: Request) -> Fact {
    Box::new(|world| {
        let command = request(world);
        world.establish(command);
    })
}

/// Advances the leader's clock.
pub(crate) fn later_ms(ms: u64) -> Fact {
    Box::new(move |world| world.now = world.now.plus_ms(ms))
}

/// Sets the leader's clock back.
pub(crate) fn earlier_ms(ms: u64) -> Fact {
    Box::new(move |world| world.now.0 -= ms * 1000)
}

/// Root creates a token for `who` with these policies. A TTL of 0 never expires.
pub(crate) fn holds_token(who: &'static str, policies: &'static [&'static str], ttl_ms: u64) -> Fact {
    Box::new(move |world| world.token_for("root", who, policies.iter().map(|name| policy(name)).collect(), ttl_ms))
}

// Requests.

fn put_command(
    environment_name: &str,
    secret_path: &str,
    sealed: Sealed,
    expect: Option<Expectation>,
    metadata: MetadataPatch,
) -> Command {
    Command::Put {
        environment: environment(environment_name),
        path: path(secret_path),
        sealed,
        expect,
        about: metadata,
        patch: false,
    }
}

/// Puts a value unconditionally.
pub(crate) fn put(secret_path: &'static str) -> Request {
    put_in(HOME, secret_path)
}

pub(crate) fn put_in(environment_name: &'static str, secret_path: &'static str) -> Request {
    put_expecting(environment_name, secret_path, None)
}

/// Puts a value if `version` is the newest version.
pub(crate) fn put_if(secret_path: &'static str, version: u64) -> Request {
    put_expecting(HOME, secret_path, Some(Expectation::Version(version)))
}

/// Puts a value if the path has no live secret.
pub(crate) fn put_if_absent(secret_path: &'static str) -> Request {
    put_expecting(HOME, secret_path, Some(Expectation::Absent))
}

fn put_expecting(environment_name: &'static str, secret_path: &'static str, expect: Option<Expectation>) -> Request {
    Box::new(move |world| put_command(environment_name, secret_path, world.seal("new value"), expect, MetadataPatch::default()))
}

/// Puts a value and sets metadata.
pub(crate) fn put_about(secret_path: &'static str, metadata: MetadataPatch) -> Request {
    Box::new(move |world| put_command(HOME, secret_path, world.seal("new value"), None, metadata))
}

/// Puts a value that the test has sealed itself.
pub(crate) fn put_sealed(secret_path: &'static str, seal: impl FnOnce(&mut World) -> Sealed + 'static) -> Request {
    Box::new(move |world| put_command(HOME, secret_path, seal(world), None, MetadataPatch::default()))
}

/// Patches the newest version, as if the API layer had just merged the patch into it.
pub(crate) fn patch(secret_path: &'static str) -> Request {
    Box::new(move |world| {
        let newest = world.secret_in(HOME, secret_path).map_or(0, |secret| secret.newest);
        patch_if(secret_path, newest)(world)
    })
}

pub(crate) fn patch_if(secret_path: &'static str, version: u64) -> Request {
    patch_expecting(secret_path, Some(Expectation::Version(version)))
}

pub(crate) fn patch_expecting(secret_path: &'static str, expect: Option<Expectation>) -> Request {
    Box::new(move |world| {
        let environment = environment(HOME);
        let path = path(secret_path);
        let sealed = world.seal("patched value");
        Command::Put { environment, path, sealed, expect, about: MetadataPatch::default(), patch: true }
    })
}

pub(crate) fn read(secret_path: &'static str) -> Request {
    read_in(HOME, secret_path)
}

pub(crate) fn read_in(environment_name: &'static str, secret_path: &'static str) -> Request {
    Box::new(move |_| Command::Read { environment: environment(environment_name), path: path(secret_path), version: None })
}

pub(crate) fn read_version(secret_path: &'static str, version: u64) -> Request {
    Box::new(move |_| Command::Read { environment: environment(HOME), path: path(secret_path), version: Some(version) })
}

pub(crate) fn read_many(items: Vec<(&'static str, Option<u64>)>) -> Request {
    let items = items.into_iter().map(|(secret_path, version)| (path(secret_path), version)).collect();
    Box::new(move |_| Command::ReadMany { environment: environment(HOME), items })
}

pub(crate) fn set_metadata(secret_path: &'static str, metadata: MetadataPatch) -> Request {
    Box::new(move |_| Command::SetMetadata {
        environment: environment(HOME),
        path: path(secret_path),
        about: metadata,
        held: None,
    })
}

pub(crate) fn list(prefix: &'static str) -> Request {
    Box::new(move |_| Command::List { environment: environment(HOME), prefix: prefix.into() })
}

pub(crate) fn search(prefix: &'static str) -> Request {
    Box::new(move |_| Command::Search { environment: environment(HOME), prefix: prefix.into() })
}

pub(crate) fn watch(prefix: &'static str) -> Request {
    Box::new(move |_| Command::Watch { environment: environment(HOME), prefix: prefix.into(), after: 0 })
}

pub(crate) fn history(secret_path: &'static str) -> Request {
    Box::new(move |_| Command::History { environment: environment(HOME), path: path(secret_path) })
}

/// Rolls back to an older version, with the sealed bytes that the API layer would fetch.
pub(crate) fn rollback(secret_path: &'static str, to: u64) -> Request {
    rollback_expecting(secret_path, to, None)
}

pub(crate) fn rollback_if(secret_path: &'static str, to: u64, newest: u64) -> Request {
    rollback_expecting(secret_path, to, Some(Expectation::Version(newest)))
}

fn rollback_expecting(secret_path: &'static str, to: u64, expect: Option<Expectation>) -> Request {
    Box::new(move |world| {
        let sealed = world.fetch(HOME, secret_path, Some(to));
        Command::Rollback { environment: environment(HOME), path: path(secret_path), to, sealed, expect }
    })
}

pub(crate) fn delete(secret_path: &'static str) -> Request {
    delete_those(secret_path, Selection::Newest)
}

pub(crate) fn delete_those(secret_path: &'static str, versions: Selection) -> Request {
    Box::new(move |_| Command::Delete { environment: environment(HOME), path: path(secret_path), versions })
}

pub(crate) fn undelete(secret_path: &'static str) -> Request {
    undelete_those(secret_path, Selection::Newest)
}

pub(crate) fn undelete_those(secret_path: &'static str, versions: Selection) -> Request {
    Box::new(move |_| Command::Undelete { environment: environment(HOME), path: path(secret_path), versions })
}

pub(crate) fn destroy(secret_path: &'static str) -> Request {
    destroy_those(secret_path, Selection::Newest)
}

pub(crate) fn destroy_those(secret_path: &'static str, versions: Selection) -> Request {
    Box::new(move |_| Command::Destroy { environment: environment(HOME), path: path(secret_path), versions })
}

pub(crate) fn these(versions: &[u64]) -> Selection {
    Selection::These(versions.to_vec())
}

/// Copies the newest version to a path that must be free, with the sealed bytes that the API layer would fetch.
pub(crate) fn copy(from: &'static str, to: &'static str) -> Request {
    copy_expecting(from, to, None)
}

pub(crate) fn copy_if(from: &'static str, to: &'static str, version: u64) -> Request {
    copy_expecting(from, to, Some(Expectation::Version(version)))
}

fn copy_expecting(from: &'static str, to: &'static str, expect: Option<Expectation>) -> Request {
    Box::new(move |world| {
        let sealed = world.fetch(HOME, from, None);
        Command::Copy { environment: environment(HOME), from: path(from), to: path(to), sealed, expect }
    })
}

pub(crate) fn rename(from: &'static str, to: &'static str) -> Request {
    Box::new(move |_| Command::Move { environment: environment(HOME), from: path(from), to: path(to), held: None })
}

/// One item of a transaction, still to be sealed.
pub(crate) type Item = Box<dyn FnOnce(&mut World) -> TransactItem>;

pub(crate) fn transact(items: Vec<Item>) -> Request {
    Box::new(move |world| {
        let items = items.into_iter().map(|item| item(world)).collect();
        Command::Transact { environment: environment(HOME), items }
    })
}

pub(crate) fn putting(secret_path: &'static str, expect: Option<Expectation>) -> Item {
    Box::new(move |world| {
        let change = TransactChange::Put { sealed: Box::new(world.seal("transacted value")), about: Box::default() };
        TransactItem { path: path(secret_path), expect, change }
    })
}

pub(crate) fn deleting(secret_path: &'static str) -> Item {
    Box::new(move |_| TransactItem { path: path(secret_path), expect: None, change: TransactChange::Delete })
}

pub(crate) fn checking(secret_path: &'static str, expect: Option<Expectation>) -> Item {
    Box::new(move |_| TransactItem { path: path(secret_path), expect, change: TransactChange::Check })
}

pub(crate) fn list_environments() -> Request {
    Box::new(|_| Command::ListEnvironments)
}

pub(crate) fn create_environment(name: &'static str) -> Request {
    Box::new(move |world| {
        let id = u128::from(world.next_id()).to_be_bytes();
        Command::CreateEnvironment { name: environment(name), id, description: String::new(), wrapped_key: wrapped_key(name) }
    })
}

/// Creates a token for `who`. Later requests do not use it unless the test arranges that.
pub(crate) fn create_token(who: &'static str, policies: &'static [&'static str]) -> Request {
    create_token_for_ms(who, policies, 0)
}

pub(crate) fn create_token_for_ms(who: &'static str, policies: &'static [&'static str], ttl_ms: u64) -> Request {
    Box::new(move |world| {
        let policies = policies.iter().map(|name| policy(name)).collect();
        Command::CreateToken(Box::new(TokenSpec::plain(world.next_token_hash(), principal(who), policies, ttl_ms)))
    })
}

pub(crate) fn lookup_self() -> Request {
    Box::new(|_| Command::LookupSelf)
}

pub(crate) fn list_tokens() -> Request {
    Box::new(|_| Command::ListTokens)
}

/// Revokes the token that this caller uses.
pub(crate) fn revoke(who: &'static str) -> Request {
    Box::new(move |world| Command::RevokeToken { accessor: world.accessor(who) })
}

pub(crate) fn put_policy(name: &'static str, rules: Vec<Rule>) -> Request {
    Box::new(move |_| Command::PutPolicy { name: policy(name), rules })
}

pub(crate) fn read_policy(name: &'static str) -> Request {
    Box::new(move |_| Command::ReadPolicy { name: policy(name) })
}

pub(crate) fn list_policies() -> Request {
    Box::new(|_| Command::ListPolicies)
}

pub(crate) fn delete_policy(name: &'static str) -> Request {
    Box::new(move |_| Command::DeletePolicy { name: policy(name) })
}

/// An audit command with any operation, including one that is not an audit operation.
pub(crate) fn audit_as(operation: Operation) -> Request {
    Box::new(move |_| Command::Audit { operation, subject: "x".into() })
}

/// A cluster command for node 3 with any operation, including one that is not a cluster operation.
pub(crate) fn cluster_as(operation: Operation) -> Request {
    Box::new(move |_| Command::Cluster { operation, node: 3 })
}

pub(crate) fn query_audit(subject: &'static str) -> Request {
    Box::new(move |_| Command::Audit { operation: Operation::AuditQuery, subject: subject.into() })
}

pub(crate) fn promote(node: u64) -> Request {
    Box::new(move |_| Command::Cluster { operation: Operation::ClusterPromote, node })
}

/// The command that the API layer submits for a request that it cannot parse.
pub(crate) fn malformed(subject: &'static str, why: &'static str) -> Request {
    Box::new(move |_| Command::Malformed {
        operation: Operation::SecretPut,
        environment: HOME.into(),
        subject: subject.into(),
        rejection: node_domain::Rejection::invalid(why),
    })
}

// Secret metadata.

pub(crate) fn of_type(kind: SecretType) -> MetadataPatch {
    MetadataPatch { kind: Some(kind), ..MetadataPatch::default() }
}

pub(crate) fn valid_for_ms(ttl_ms: u64) -> MetadataPatch {
    MetadataPatch { ttl_ms: Some(ttl_ms), ..MetadataPatch::default() }
}

pub(crate) fn max_versions(max_versions: u32) -> MetadataPatch {
    MetadataPatch { max_versions: Some(max_versions), ..MetadataPatch::default() }
}

pub(crate) fn described(description: &str) -> MetadataPatch {
    MetadataPatch { description: Some(description.into()), ..MetadataPatch::default() }
}

pub(crate) fn tagged(tags: &[&str]) -> MetadataPatch {
    MetadataPatch { tags: Some(tags.iter().map(|tag| (*tag).to_owned()).collect()), ..MetadataPatch::default() }
}

// Conditions and roles.

/// As `granted`, under conditions.
pub(crate) fn granted_when(
    who: &'static str,
    capability_names: &'static str,
    pattern: &'static str,
    conditions: Conditions,
) -> Fact {
    Box::new(move |world| world.add_rule(who, Rule { conditions, ..rule(capability_names, pattern) }))
}

/// As `denied`, under conditions.
pub(crate) fn denied_when(
    who: &'static str,
    capability_names: &'static str,
    pattern: &'static str,
    conditions: Conditions,
) -> Fact {
    Box::new(move |world| world.add_rule(who, Rule { deny: true, conditions, ..rule(capability_names, pattern) }))
}

/// Sets the source address of later requests. `None` means that it is unknown.
pub(crate) fn calling_from(address: Option<&'static str>) -> Fact {
    Box::new(move |world| world.address = address.map(|text| text.parse().unwrap()))
}

pub(crate) fn within(networks: &[&str]) -> Conditions {
    Conditions { addresses: networks.iter().map(|network| network.parse().unwrap()).collect(), ..Conditions::default() }
}

pub(crate) fn during(hours: &str) -> Conditions {
    Conditions { hours: Some(Hours::parse(hours).unwrap()), ..Conditions::default() }
}

pub(crate) fn role(name: &str) -> RoleName {
    RoleName::parse(name).unwrap()
}

fn roles(names: &[&str]) -> Vec<RoleName> {
    names.iter().map(|name| role(name)).collect()
}

/// Root creates a token for `who` with these policies and roles.
pub(crate) fn holds_roles(who: &'static str, policies: &'static [&'static str], names: &'static [&'static str]) -> Fact {
    Box::new(move |world| {
        let policies = policies.iter().map(|name| policy(name)).collect();
        world.token_with_roles("root", who, policies, roles(names), 0);
    })
}

/// Creates a token with roles.
pub(crate) fn create_token_with(who: &'static str, policies: &'static [&'static str], names: &'static [&'static str]) -> Request {
    Box::new(move |world| {
        let policies = policies.iter().map(|name| policy(name)).collect();
        let spec = TokenSpec::plain(world.next_token_hash(), principal(who), policies, 0);
        Command::CreateToken(Box::new(TokenSpec { roles: roles(names), ..spec }))
    })
}

pub(crate) fn put_role(name: &'static str, policies: &'static [&'static str]) -> Request {
    Box::new(move |_| Command::PutRole {
        name: role(name),
        description: String::new(),
        policies: policies.iter().map(|name| policy(name)).collect(),
    })
}

pub(crate) fn read_role(name: &'static str) -> Request {
    Box::new(move |_| Command::ReadRole { name: role(name) })
}

pub(crate) fn list_roles() -> Request {
    Box::new(|_| Command::ListRoles)
}

pub(crate) fn delete_role(name: &'static str) -> Request {
    Box::new(move |_| Command::DeleteRole { name: role(name) })
}

/// A policy test that asks whether a caller may read `secret_path` in production.
pub(crate) fn question(whom: TestedCaller, secret_path: &str) -> AccessRequest {
    AccessRequest {
        whom,
        capability: Capability::Read,
        environment: Some(environment(HOME)),
        subject: secret_path.to_owned(),
        address: None,
        at: None,
        mfa: None,
        token_age_ms: None,
    }
}

pub(crate) fn test_policy(question: AccessRequest) -> Request {
    Box::new(move |_| Command::TestPolicy(Box::new(question)))
}

pub(crate) fn simulate_policy(name: &'static str, rules: Vec<Rule>) -> Request {
    Box::new(move |_| Command::SimulatePolicy { name: policy(name), rules })
}
