//! The memory that a secret takes in the state.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]
#![allow(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use bytes::Bytes;
use node_domain::event::Cause;
use node_domain::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};
use node_domain::sealed::{Fingerprints, SealRef, Sealed};
use node_domain::secret::MetadataPatch;
use node_domain::{Decision, Event, State};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

const SECRETS: u64 = 4000;

thread_local! {
    /// What this thread has allocated and not freed.
    static LIVE_BYTES: Cell<isize> = const { Cell::new(0) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: every call is passed on unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        LIVE_BYTES.set(LIVE_BYTES.get() + layout.size().cast_signed());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        LIVE_BYTES.set(LIVE_BYTES.get() - layout.size().cast_signed());
        unsafe { System.dealloc(block, layout) }
    }
}

fn production() -> EnvironmentName {
    EnvironmentName::parse("production").unwrap()
}

fn apply(state: &mut State, events: Vec<Event>) {
    let decision = Decision {
        stamp: Stamp(state.stamp().0 + 1),
        actor: PrincipalName::parse("ana").ok(),
        accessor: None,
        policies: Revision(0),
        request: u128::from(state.revision().0).to_be_bytes(),
        fingerprint: 0,
        source: String::new(),
        events,
    };
    state.apply(&decision).unwrap();
}

fn empty_production() -> State {
    let mut state = State::empty([7; 16]);
    let description = String::new();
    let wrapped_key = Bytes::new();
    let created = Event::EnvironmentCreated { name: production(), id: [1; 16], description, wrapped_key, key_digest: [0; 32] };
    apply(&mut state, vec![created]);
    state
}

fn added(id: u64, version: u64) -> Event {
    let digest = *blake3::hash(&(version * SECRETS + id).to_be_bytes()).as_bytes();
    let seal = SealRef { key_version: 1, value_id: [0; 16], digest, size_bytes: 64, structured: false };
    Event::SecretVersionAdded {
        environment: production(),
        path: SecretPath::parse(&format!("service-{id:04}/password")).unwrap(),
        secret: SecretId(id),
        version,
        sealed: Sealed { seal, payload: None, reuse: Fingerprints::Unparsed(*digest.first_chunk().unwrap()), checked: None },
        expires: None,
        oldest_kept: 1,
        about: MetadataPatch::default(),
        cause: Cause::Put,
    }
}

/// Writes this version of every secret, a hundred per request. Returns the growth in bytes per secret.
fn write_all(state: &mut State, version: u64) -> isize {
    let before = LIVE_BYTES.get();
    for first in (0..SECRETS).step_by(100) {
        apply(state, (first..first + 100).map(|id| added(id, version)).collect());
    }
    (LIVE_BYTES.get() - before) / SECRETS as isize
}

#[test]
fn a_secret_takes_at_most_320_bytes_and_its_second_version_180() {
    let mut state = empty_production();
    let [first, second] = [1, 2].map(|version| write_all(&mut state, version));
    assert!((100..=320).contains(&first) && (100..=180).contains(&second), "{first} and {second} bytes");
}

#[test]
fn values_with_colliding_short_fingerprints_are_not_reported_as_reused() {
    let mut state = empty_production();
    apply(&mut state, vec![added(1, 1)]);
    let staging = EnvironmentName::parse("staging").unwrap();
    let mut version = state.stored_version(&production(), SecretId(1), 1).unwrap().clone();
    assert_eq!(state.reused_in(&staging, &version), Some(&production()));
    let mut other = version.reuse.whole().unwrap();
    other[15] ^= 1;
    version.reuse = Fingerprints::Unparsed(other);
    assert_eq!(state.reused_in(&staging, &version), None);
}
