//! Invariants that must hold after every decision. They are checked after each step of every specification and random walk.

mod identities;

use node_domain::ids::{EnvironmentName, Revision, Stamp};
use node_domain::keys::KeysEvent;
use node_domain::limits;
use node_domain::secret::VersionState;
use node_domain::state::{StateLoader, StateRow};
use node_domain::testing::audit_text;
use node_domain::{Batch, Decision, Event, State};
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};

/// A marker contained in every ciphertext that the tests generate.
pub(crate) const CIPHERTEXT_MARK: &[u8] = b"<<ciphertext>>";
/// A marker contained in every wrapped key that the tests generate, for values and for environments.
pub(crate) const WRAPPED_KEY_MARK: &[u8] = b"<<wrapped key>>";

/// One decision and the states on both sides of it.
pub(crate) struct Step<'a> {
    pub(crate) before: &'a State,
    pub(crate) decision: &'a Decision,
    pub(crate) after: &'a State,
}

/// A state with its rows. Listing them is slow in debug builds, so the checks of one step share the list.
struct StateWithRows<'a> {
    state: &'a State,
    rows: Vec<StateRow>,
}

impl<'a> StateWithRows<'a> {
    fn of(state: &'a State) -> StateWithRows<'a> {
        StateWithRows { state, rows: state.rows().collect() }
    }
}

/// Checks all invariants for one step.
pub(crate) fn check_step(step: &Step<'_>) {
    stamps_strictly_increase(step);
    revision_counts_records(step);
    versions_ascend_and_never_exceed_newest(step.after);
    incremental_digest_equals_recomputed(step.after);
    no_payload_in_any_leaf(step);
    audit_leaves_match_the_decision(step);
    read_only_decisions_keep_the_digest(step);
    environments_do_not_touch_each_other(step);
    let after = StateWithRows::of(step.after);
    a_batch_based_on_a_stale_revision_changes_nothing(step, &after);
    listed_receipts_are_bounded(&after);
    listed_rows_round_trip(&after);
    token_expiry_index_is_complete(step.after);
    identities::check(step);
    uses_of_keys_are_counted(step.after);
    secrets_are_found_by_their_ids(step.after);
    outbox_is_bounded_and_consistent(step.after);
    rotations_are_counted(step.after);
}

/// Lookup by id works even after a secret has been moved.
fn secrets_are_found_by_their_ids(state: &State) {
    for secret in
        state.environments().flat_map(|environment| environment.secrets.values().map(move |secret| (environment, secret)))
    {
        let (environment, secret) = secret;
        assert_eq!(environment.secret_by_id(secret.id).map(|found| &found.path), Some(&secret.path));
    }
}

/// The cached usage count of each key equals a recount, and no value is encrypted with a missing key.
pub(crate) fn uses_of_keys_are_counted(state: &State) {
    for environment in state.environments() {
        let mut counted = std::collections::BTreeMap::<u32, u64>::new();
        let versions = environment.secrets.values().flat_map(|secret| &secret.versions);
        for version in versions.filter(|version| version.state != VersionState::Destroyed) {
            *counted.entry(version.seal.key_version).or_default() += 1;
        }
        for (version, count) in &counted {
            assert_eq!(
                state.keys().uses(&environment.metadata.name, *version),
                *count,
                "{} k{version}",
                environment.metadata.name
            );
            assert!(
                environment.metadata.keys.iter().any(|(known, _)| known == version),
                "{} has lost k{version}",
                environment.metadata.name
            );
        }
        for (version, _) in environment.metadata.keys.iter().filter(|(version, _)| !counted.contains_key(version)) {
            assert_eq!(state.keys().uses(&environment.metadata.name, *version), 0, "{} k{version}", environment.metadata.name);
        }
    }
}

pub(crate) fn stamps_strictly_increase(step: &Step<'_>) {
    assert!(step.decision.stamp > step.before.stamp(), "the timestamp did not increase");
    let last = step.decision.stamp.0 + step.decision.events.len() as u64 - 1;
    assert_eq!(step.after.stamp(), Stamp(last), "the i-th record's stamp is the decision's plus i");
}

pub(crate) fn revision_counts_records(step: &Step<'_>) {
    assert!(!step.decision.events.is_empty(), "every request leaves a record");
    assert_eq!(step.after.revision().0, step.before.revision().0 + step.decision.events.len() as u64);
}

pub(crate) fn versions_ascend_and_never_exceed_newest(state: &State) {
    for secret in state.environments().flat_map(|environment| environment.secrets.values()) {
        let numbers: Vec<u64> = secret.versions.iter().map(|version| version.number).collect();
        assert!(numbers.windows(2).all(|pair| pair[0] < pair[1]), "{} holds {numbers:?}", secret.path);
        assert_eq!(numbers.last(), Some(&secret.newest), "{} holds {numbers:?}", secret.path);
        assert!(numbers.len() <= limits::VERSIONS_MAX as usize, "{} holds {} versions", secret.path, numbers.len());
    }
}

pub(crate) fn incremental_digest_equals_recomputed(state: &State) {
    assert_eq!(state.check_digest(), Ok(()));
}

/// `replayed` is the result of applying all decisions so far to the empty state.
pub(crate) fn head_equals_replay(head: &State, replayed: &State) {
    assert_same_state(head, replayed);
}

pub(crate) fn rows_round_trip(state: &State) {
    listed_rows_round_trip(&StateWithRows::of(state));
}

fn listed_rows_round_trip(listed: &StateWithRows<'_>) {
    let restored = rebuilt(listed.rows.iter().cloned());
    assert_same_as_listed(listed, &restored);
    token_expiry_index_is_complete(&restored);
}

/// Rebuilds the state from its rows, as a node does when it loads a snapshot.
pub(crate) fn restored(state: &State) -> State {
    rebuilt(state.rows())
}

/// Checks that the state survives encoding and decoding its rows, as in a snapshot.
pub(crate) fn encoded_rows_round_trip(state: &State) {
    let bytes: Vec<Vec<u8>> = state.rows().map(|row| codec::encode(Kind::StateRow, &row)).collect();
    let rows = bytes.iter().map(|bytes| codec::decode::<StateRow>(Kind::StateRow, bytes).expect("an encoded row decodes"));
    assert_same_state(state, &rebuilt(rows));
    assert_eq!(state.check_round_trip(), Ok(()));
}

/// The same round trip for a state that was not built from records, so its digest is not recomputed.
pub(crate) fn encoded_rows_round_trip_without_digest(state: &State) {
    let bytes: Vec<Vec<u8>> = state.rows().map(|row| codec::encode(Kind::StateRow, &row)).collect();
    let mut rows = bytes.iter().map(|bytes| codec::decode::<StateRow>(Kind::StateRow, bytes).expect("an encoded row decodes"));
    let mut reloaded =
        State::from_header(rows.next().expect("a state has at least one row")).expect("the first row is the header");
    rows.for_each(|row| reloaded.load_row(row).expect("the row loads"));
    assert_same_state(state, &reloaded);
    assert_eq!(state.identity().counts(), reloaded.identity().counts());
}

fn rebuilt(mut rows: impl Iterator<Item = StateRow>) -> State {
    let head = rows.next().expect("a state has at least one row");
    let mut loader = StateLoader::start(head).expect("the first row is the header");
    for row in rows {
        loader.load_row(row).expect("the row loads");
    }
    let state = loader.finish();
    for environment in state.environments() {
        assert!(
            environment
                .secrets
                .values()
                .all(|secret| environment.secret_by_id(secret.id).is_some_and(|found| std::sync::Arc::ptr_eq(found, secret)))
        );
    }
    assert_eq!(state.check_digest(), Ok(()));
    state
}

pub(crate) fn no_payload_in_any_leaf(step: &Step<'_>) {
    for leaf in leaves(step) {
        for mark in [CIPHERTEXT_MARK, WRAPPED_KEY_MARK] {
            assert!(!contains_bytes(&leaf, mark), "a leaf holds {}", String::from_utf8_lossy(mark));
        }
    }
}

/// Whether `bytes` contains `mark`.
pub(crate) fn contains_bytes(bytes: &[u8], mark: &[u8]) -> bool {
    bytes.iter().enumerate().any(|(index, first)| *first == mark[0] && bytes[index..].starts_with(mark))
}

pub(crate) fn audit_leaves_match_the_decision(step: &Step<'_>) {
    for (index, (bytes, event)) in leaves(step).zip(&step.decision.events).enumerate() {
        let leaf = Leaf::decode(&bytes).expect("a leaf reads back");
        assert_eq!(leaf.seq, step.before.revision().0 + 1 + index as u64);
        assert_eq!(leaf.stamp_us, step.decision.stamp.0 + index as u64);
        assert_eq!(leaf.operation, event.operation() as u16);
        assert_eq!(leaf.actor, step.decision.actor.as_ref().map_or("-", |actor| actor.as_str()));
        // The journal shows no role id.
        let masked = node_domain::role_ids::masked(event);
        let event = masked.as_ref().unwrap_or(event);
        let (outcome, reason) = match event {
            Event::Refused { rejection, .. } if rejection.is_violation() => (Outcome::Violation, audit_text(rejection)),
            Event::Refused { rejection, .. } if rejection.is_denial() => (Outcome::Denied, audit_text(rejection)),
            Event::Refused { rejection, .. } => (Outcome::Refused, audit_text(rejection)),
            _ => (Outcome::Done, String::new()),
        };
        assert_eq!((leaf.outcome, leaf.reason), (outcome, reason.as_str()));
        let detail: Event = codec::decode(Kind::Event, leaf.detail).expect("the detail of a leaf is an event");
        assert_eq!(detail, *event.without_payload());
    }
}

fn leaves<'a>(step: &Step<'a>) -> impl Iterator<Item = Vec<u8>> + use<'a> {
    let decision = step.decision;
    let cluster = *step.after.cluster();
    let first = step.before.revision().0 + 1;
    (0..decision.events.len()).map(move |index| decision.leaf(index, Revision(first + index as u64), &cluster, 1))
}

pub(crate) fn read_only_decisions_keep_the_digest(step: &Step<'_>) {
    if !step.decision.events.iter().any(Event::is_change) {
        assert_eq!(step.before.digest(), step.after.digest(), "{:?} changed the state", step.decision.events);
    }
}

/// A decision affects at most one environment, except when it bootstraps the cluster.
pub(crate) fn environments_do_not_touch_each_other(step: &Step<'_>) {
    let touched: Vec<&EnvironmentName> = step.decision.events.iter().filter_map(environment_of).collect();
    for environment in step.before.environments() {
        let name = &environment.metadata.name;
        if step.decision.events.contains(&Event::Keys(KeysEvent::EnvironmentDeleted { environment: name.clone() })) {
            assert!(environment.metadata.keys.iter().all(|(version, _)| step.before.keys().uses(name, *version) == 0));
            continue;
        }
        let after = step.after.environment(name).expect("only a deletion removes an environment");
        if !step.decision.events.iter().any(|event| matches!(event, Event::Keys(_))) {
            assert_eq!(environment.metadata, after.metadata, "{name} itself was changed");
        }
        if !touched.contains(&name) {
            assert!(environment.secrets == after.secrets, "{name} was changed by {:?}", step.decision.events);
        }
    }
    if step.before.revision() > Revision(0) {
        assert!(touched.windows(2).all(|pair| pair[0] == pair[1]), "one request changed several environments");
    }
}

fn environment_of(event: &Event) -> Option<&EnvironmentName> {
    match event {
        Event::EnvironmentCreated { name, .. } => Some(name),
        Event::SecretVersionAdded { environment, .. }
        | Event::SecretMetadataChanged { environment, .. }
        | Event::SecretVersionsDeleted { environment, .. }
        | Event::SecretVersionsUndeleted { environment, .. }
        | Event::SecretVersionsDestroyed { environment, .. }
        | Event::SecretMoved { environment, .. }
        | Event::SecretRenamed { environment, .. }
        | Event::Keys(KeysEvent::Rewrapped { environment, .. }) => Some(environment),
        _ => None,
    }
}

fn a_batch_based_on_a_stale_revision_changes_nothing(step: &Step<'_>, after: &StateWithRows<'_>) {
    let batch = Batch { based_on: step.before.revision(), decisions: vec![step.decision.clone()] };
    let mut applied = step.before.clone();
    assert_eq!(applied.apply_batch(&batch), Ok(true));
    assert_same_as_listed(after, &applied);
    let mut moved = step.after.clone();
    assert_eq!(moved.apply_batch(&batch), Ok(false));
    assert_same_as_listed(after, &moved);
}

pub(crate) fn receipts_are_bounded(state: &State) {
    listed_receipts_are_bounded(&StateWithRows::of(state));
}

fn listed_receipts_are_bounded(listed: &StateWithRows<'_>) {
    let receipts: Vec<_> =
        listed.rows.iter().filter_map(|row| if let StateRow::Receipt(receipt) = row { Some(receipt) } else { None }).collect();
    assert!(receipts.len() <= limits::RECEIPTS_MAX);
    let newest = receipts.last().map_or(0, |receipt| receipt.stamp.0);
    for receipt in &receipts {
        assert!(newest - receipt.stamp.0 <= limits::RECEIPT_AGE_US_MAX, "a receipt is older than receipts may be");
    }
    assert!(receipts.windows(2).all(|pair| pair[0].stamp < pair[1].stamp), "receipts are out of order");
}

/// The expiry index lists every expiring token, in order of expiry.
pub(crate) fn token_expiry_index_is_complete(state: &State) {
    let found: Vec<_> = state.expired_tokens(Stamp(u64::MAX)).map(|token| (token.expires, token.accessor)).collect();
    let mut expected: Vec<_> =
        state.tokens().filter(|token| token.expires.is_some()).map(|token| (token.expires, token.accessor)).collect();
    expected.sort();
    assert_eq!(found, expected);
}

/// Compares every row and the incrementally maintained digest.
pub(crate) fn assert_same_state(one: &State, other: &State) {
    assert_same_as_listed(&StateWithRows::of(one), other);
}

fn assert_same_as_listed(one: &StateWithRows<'_>, other: &State) {
    assert_eq!(one.state.digest(), other.digest());
    let other = StateWithRows::of(other);
    assert_eq!(one.rows.len(), other.rows.len());
    for pair in one.rows.iter().zip(&other.rows) {
        let same = match pair {
            (
                StateRow::Head { cluster, epoch, revision, stamp, digest, policies_changed: _ },
                StateRow::Head {
                    cluster: cluster2,
                    epoch: epoch2,
                    revision: revision2,
                    stamp: stamp2,
                    digest: digest2,
                    policies_changed: _,
                },
            ) => (cluster, epoch, revision, stamp, digest) == (cluster2, epoch2, revision2, stamp2, digest2),
            (StateRow::Environment(one), StateRow::Environment(other)) => one == other,
            (StateRow::Secret(name, one), StateRow::Secret(name2, other)) => name == name2 && one == other,
            (StateRow::Token(one), StateRow::Token(other)) => one == other,
            (StateRow::Policy(one), StateRow::Policy(other)) => one == other,
            (StateRow::Receipt(one), StateRow::Receipt(other)) => one == other,
            (StateRow::FinalAnswer(one), StateRow::FinalAnswer(other)) => one == other,
            (StateRow::Activity(one), StateRow::Activity(other)) => one == other,
            (StateRow::ProxyUsage(one), StateRow::ProxyUsage(other)) => one == other,
            (StateRow::Role(one), StateRow::Role(other)) => one == other,
            (StateRow::Identity(one), StateRow::Identity(other)) => one == other,
            (StateRow::Keys(one), StateRow::Keys(other)) => one == other,
            (StateRow::Guard(one), StateRow::Guard(other)) => one == other,
            (StateRow::Left(name, path, one), StateRow::Left(name2, path2, other))
            | (StateRow::Reserved(name, path, one), StateRow::Reserved(name2, path2, other)) => {
                (name, path, one) == (name2, path2, other)
            }
            (StateRow::Recovery(one), StateRow::Recovery(other)) => one == other,
            (StateRow::Members(one), StateRow::Members(other)) => one == other,
            (StateRow::Area(one), StateRow::Area(other)) => one == other,
            (StateRow::Rotation(one), StateRow::Rotation(other)) => one == other,
            _ => false,
        };
        assert!(same, "rows differ: {pair:?}");
    }
}

/// The index of unfinished rotations equals a full scan, and no running rotation is also queued.
fn rotations_are_counted(state: &State) {
    for (name, environment) in state.rotation().environments() {
        assert!(environment.unfinished().eq(environment.runs.values().filter(|run| !run.is_published())), "{name}");
        let is_running = |secret| environment.runs.get(secret).is_some_and(|run| !run.is_published() && !run.is_given_up);
        assert!(!environment.queued.keys().any(is_running), "{name} has queued a rotation that is already running");
    }
}

/// The number of alerts is bounded, each alert is consistent, and no delivery is pending for a missing sink.
pub(crate) fn outbox_is_bounded_and_consistent(state: &State) {
    let outbox = &state.guard().outbox;
    let alerts: Vec<_> = outbox.alerts().collect();
    assert!(alerts.len() <= limits::ALERTS_MAX, "{} alerts are kept", alerts.len());
    assert!(alerts.windows(2).all(|pair| pair[0].id < pair[1].id), "alerts are out of order");
    for alert in alerts {
        assert!(alert.count >= 1 && alert.first <= alert.last && alert.id <= state.revision().0, "{alert:?}");
        assert!(alert.owed.iter().all(|owed| outbox.sink(owed).is_some()), "{alert:?} is pending for a sink that does not exist");
        assert!(alert.owed.windows(2).all(|pair| pair[0] < pair[1]), "{alert:?} lists a sink twice");
    }
}
