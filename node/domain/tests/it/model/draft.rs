//! Strategies that generate the steps of a random walk. There are few names, so that requests collide, and valid commands are
//! more likely than invalid ones.

use super::request::{Expect, MetadataChange, ModelRule, Versions};
use node_domain::operation::Operation;
use node_domain::secret::SecretType;
use proptest::prelude::*;
use proptest::sample::select;

/// One step of a walk, before it is resolved against the current state.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    /// The clock change before the step, in microseconds. A negative value moves the clock back.
    pub(super) tick_us: i64,
    /// The number of the caller's token. Some numbers belong to no token.
    pub(super) token: u8,
    pub(super) request_id: RequestId,
    pub(super) request: DraftRequest,
}

/// How the request id is chosen.
#[derive(Clone, Copy, Debug)]
pub(super) enum RequestId {
    Fresh,
    /// The same caller repeats the request from this many steps ago.
    Repeat(usize),
    /// A different request reuses the id from this many steps ago.
    Reuse(usize),
    /// This step's caller repeats the request from this many steps ago.
    Steal(usize),
}

/// A precondition, relative to the secret's current version.
#[derive(Clone, Copy, Debug)]
pub(super) enum DraftExpect {
    Anything,
    Absent,
    Newest,
    Stale,
}

/// The value that comes with a change.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum DraftValue {
    Valid,
    /// For a rollback or copy, a value that differs from the source version.
    Other,
    MissingPayload,
}

#[derive(Clone, Debug)]
pub(super) enum DraftChange {
    Put(DraftValue, MetadataChange),
    Delete,
    Check,
}

#[derive(Clone, Debug)]
pub(super) enum DraftRequest {
    Put(&'static str, &'static str, DraftValue, DraftExpect, MetadataChange, bool),
    Read(&'static str, &'static str, Option<u64>),
    ReadMany(&'static str, Vec<(&'static str, Option<u64>)>),
    SetMetadata(&'static str, &'static str, MetadataChange),
    Browse(&'static str, &'static str, Operation),
    History(&'static str, &'static str),
    Rollback(&'static str, &'static str, u64, DraftValue, DraftExpect),
    Delete(&'static str, &'static str, Versions),
    Undelete(&'static str, &'static str, Versions),
    Destroy(&'static str, &'static str, Versions),
    Copy(&'static str, &'static str, &'static str, DraftValue, DraftExpect),
    Move(&'static str, &'static str, &'static str),
    Transact(&'static str, Vec<(&'static str, DraftExpect, DraftChange)>),
    CreateEnvironment(&'static str),
    CreateToken(u8, &'static str, Vec<&'static str>, u64),
    Revoke(u8),
    PutPolicy(&'static str, Vec<ModelRule>),
    ReadPolicy(&'static str),
    DeletePolicy(&'static str),
    Cluster(u64),
    Parameterless(u8),
}

pub(super) const ENVIRONMENTS: [&str; 2] = ["one", "two"];
const PATHS: [&str; 7] = ["a", "db/a", "db/b", "db/x/a", "db/x/b", "web/a", "web"];
const PATTERNS: [&str; 10] = ["*", "a", "db/*", "db/+", "db/+/a", "+/a", "d*", "web/a", "db/x*", "+/x/*"];
const SYSTEM_PATTERNS: [&str; 6] = ["*", "ana", "team-*", "node-1", "all", "th*"];
const PRINCIPALS: [&str; 5] = ["ana", "bob", "carol", "root", "holdfast"];
const CAPABILITIES: [&str; 12] = [
    "read",
    "create",
    "update",
    "list",
    "metadata",
    "delete",
    "destroy",
    "tokens",
    "policies",
    "environments",
    "audit",
    "cluster",
];

fn env() -> impl Strategy<Value = &'static str> {
    prop_oneof![30 => Just("one"), 8 => Just("two"), 2 => Just("three"), 1 => Just("nowhere")]
}

fn path() -> impl Strategy<Value = &'static str> {
    prop_oneof![8 => Just("a"), 4 => Just("db/a"), 5 => select(&PATHS[..])]
}

/// An optional version, counted backwards: 1 is the newest, and 0 is the next one, which does not exist yet.
fn version() -> impl Strategy<Value = Option<u64>> {
    prop_oneof![3 => Just(None), 2 => (0..5u64).prop_map(Some)]
}

fn value() -> impl Strategy<Value = DraftValue> {
    prop_oneof![12 => Just(DraftValue::Valid), 1 => Just(DraftValue::Other), 1 => Just(DraftValue::MissingPayload)]
}

fn expect() -> impl Strategy<Value = DraftExpect> {
    let choices = [DraftExpect::Absent, DraftExpect::Newest, DraftExpect::Stale];
    prop_oneof![3 => Just(DraftExpect::Anything), 3 => select(choices.to_vec())]
}

fn version_selection() -> impl Strategy<Value = Versions> {
    prop_oneof![
        4 => Just(Versions::Newest),
        2 => Just(Versions::All),
        2 => prop::collection::vec(prop_oneof![1 => Just(0), 8 => 1..4u64], 0..3).prop_map(Versions::These),
    ]
}

fn metadata() -> impl Strategy<Value = MetadataChange> {
    let owner = prop::option::weighted(0.2, select(vec!["ops".to_owned(), "dev".to_owned()]));
    let kind = prop::option::weighted(0.2, select(SecretType::ALL.to_vec()));
    let tags =
        prop::option::weighted(0.2, prop::collection::vec(select(vec!["x".to_owned(), "y".to_owned(), "z".to_owned()]), 0..4));
    let bad_tags = prop::option::weighted(0.03, Just(vec![String::new()]));
    let max_versions = prop::option::weighted(0.2, select(vec![0, 1, 2, 3, 100, 101]));
    let ttl_ms = prop::option::weighted(0.2, select(vec![0, 1, 60_000, 86_400_000]));
    (owner, kind, tags, bad_tags, max_versions, ttl_ms).prop_map(|(owner, kind, tags, bad_tags, max_versions, ttl_ms)| {
        MetadataChange { owner, kind, tags: bad_tags.or(tags), max_versions, ttl_ms }
    })
}

fn rules() -> impl Strategy<Value = Vec<ModelRule>> {
    let rule = |patterns: &'static [&'static str], capability_names: &'static [&'static str]| {
        let envs = select(vec![None, None, Some("one".to_owned()), Some("two".to_owned())]);
        let capability_names = prop::sample::subsequence(capability_names, 1..=capability_names.len());
        (envs, select(patterns), capability_names, prop::bool::weighted(0.15)).prop_map(
            |(environment, pattern, capability_names, deny)| ModelRule {
                environment,
                pattern: pattern.to_owned(),
                words: capability_names,
                deny,
            },
        )
    };
    prop::collection::vec(
        prop_oneof![3 => rule(&PATTERNS, &CAPABILITIES[..7]), 1 => rule(&SYSTEM_PATTERNS, &CAPABILITIES[7..])],
        0..5,
    )
}

fn change() -> impl Strategy<Value = DraftChange> {
    prop_oneof![
        4 => (value(), metadata()).prop_map(|(value, metadata)| DraftChange::Put(value, metadata)),
        1 => Just(DraftChange::Delete),
        2 => Just(DraftChange::Check),
    ]
}

fn secret_requests() -> BoxedStrategy<DraftRequest> {
    let look = select(vec![Operation::SecretList, Operation::SecretSearch, Operation::SecretWatch]);
    let prefix = select(vec!["", "a", "db/", "db/b", "db/x/", "db/x/q", "w", "web/", "none/"]);
    let items = prop::collection::vec((path(), version()), 0..5);
    let changes = prop_oneof![1 => 0..4usize, 4 => 1..3usize]
        .prop_flat_map(|count| prop::collection::vec((path(), expect(), change()), count));
    prop_oneof![
        10 => (env(), path(), value(), expect(), metadata(), prop::bool::weighted(0.2))
            .prop_map(|(env, path, value, expect, metadata, patch)| DraftRequest::Put(env, path, value, expect, metadata, patch)),
        6 => (env(), path(), version()).prop_map(|(env, path, version)| DraftRequest::Read(env, path, version)),
        2 => (env(), items).prop_map(|(env, items)| DraftRequest::ReadMany(env, items)),
        2 => (env(), path(), metadata()).prop_map(|(env, path, metadata)| DraftRequest::SetMetadata(env, path, metadata)),
        4 => (env(), prefix, look).prop_map(|(env, prefix, look)| DraftRequest::Browse(env, prefix, look)),
        1 => (env(), path()).prop_map(|(env, path)| DraftRequest::History(env, path)),
        3 => (env(), path(), 0..5u64, value(), expect())
            .prop_map(|(env, path, to, value, expect)| DraftRequest::Rollback(env, path, to, value, expect)),
        3 => (env(), path(), version_selection()).prop_map(|(env, path, which)| DraftRequest::Delete(env, path, which)),
        4 => (env(), path(), version_selection()).prop_map(|(env, path, which)| DraftRequest::Undelete(env, path, which)),
        1 => (env(), path(), version_selection()).prop_map(|(env, path, which)| DraftRequest::Destroy(env, path, which)),
        3 => (env(), path(), path(), value(), expect())
            .prop_map(|(env, from, to, value, expect)| DraftRequest::Copy(env, from, to, value, expect)),
        2 => (env(), path(), path()).prop_map(|(env, from, to)| DraftRequest::Move(env, from, to)),
        4 => (env(), changes).prop_map(|(env, changes)| DraftRequest::Transact(env, changes)),
    ]
    .boxed()
}

fn system_requests() -> BoxedStrategy<DraftRequest> {
    let policy = || prop_oneof![1 => Just("team-a"), 8 => select(vec!["team-b", "team-c", "team-d", "deny", "root", "none"])];
    let ttl_ms = select(vec![0, 0, 1, 60_000, 3_600_000]);
    prop_oneof![
        1 => select(vec!["one", "three"]).prop_map(DraftRequest::CreateEnvironment),
        3 => (1..9u8, select(&PRINCIPALS[..]), prop::collection::vec(policy(), 0..3), ttl_ms)
            .prop_map(|(number, principal, policies, ttl_ms)| DraftRequest::CreateToken(number, principal, policies, ttl_ms)),
        1 => (1..9u8).prop_map(DraftRequest::Revoke),
        4 => (policy(), rules()).prop_map(|(name, rules)| DraftRequest::PutPolicy(name, rules)),
        1 => policy().prop_map(DraftRequest::ReadPolicy),
        1 => policy().prop_map(DraftRequest::DeletePolicy),
        1 => (0..3u64).prop_map(DraftRequest::Cluster),
        2 => (0..8u8).prop_map(DraftRequest::Parameterless),
    ]
    .boxed()
}

pub(super) fn draft() -> impl Strategy<Value = Draft> {
    const SECOND: i64 = 1_000_000;
    let tick = prop_oneof![
        20 => Just(1000),
        4 => Just(0),
        1 => Just(-10 * SECOND),
        2 => Just(20 * SECOND),
        1 => Just(1800 * SECOND),
        1 => Just(40 * 86_400 * SECOND),
    ];
    let token = prop_oneof![8 => Just(0u8), 8 => Just(1), 5 => 2..9u8];
    let request_id = prop_oneof![
        20 => Just(RequestId::Fresh),
        3 => (1..6usize).prop_map(RequestId::Repeat),
        1 => (1..6usize).prop_map(RequestId::Reuse),
        1 => (1..6usize).prop_map(RequestId::Steal),
    ];
    let request = prop_oneof![5 => secret_requests(), 1 => system_requests()];
    (tick, token, request_id, request).prop_map(|(tick_us, token, request_id, request)| Draft {
        tick_us,
        token,
        request_id,
        request,
    })
}

/// The expectation that the API sends with a patch: it always names the version that the patch was merged into.
pub(super) fn patch_expectation(expect: DraftExpect) -> DraftExpect {
    if matches!(expect, DraftExpect::Anything) { DraftExpect::Newest } else { expect }
}

/// Resolves a relative precondition, given the newest version.
pub(super) fn expectation(expect: DraftExpect, newest: u64) -> Expect {
    match expect {
        DraftExpect::Anything => Expect::Anything,
        DraftExpect::Absent => Expect::Absent,
        DraftExpect::Newest => Expect::At(newest),
        DraftExpect::Stale => Expect::At(newest + 1),
    }
}
