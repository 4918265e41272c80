//! Generates random histories that are linearizable by construction: each operation takes effect atomically on a sequential model
//! of its secret, at a random time.

use std::collections::BTreeMap;

use chaos_history::{Call, Expect, Operation, Outcome};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use uuid::Uuid;

/// The parameters of a generated history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    pub(crate) operations: usize,
    pub(crate) keys: usize,
    pub(crate) clients: u32,
    /// The percentage of operations that get no response.
    pub(crate) unknown_percent: u32,
}

#[derive(Clone, Default)]
struct Secret {
    newest: u64,
    live: bool,
    value: String,
}

struct ScheduledOperation {
    operation: Operation,
    /// The linearization point, or `None` if the operation never takes effect.
    takes_effect_ns: Option<u64>,
}

/// Generates a history that a correct cluster could have produced.
pub(crate) fn valid_history(seed: u64, workload: Workload) -> Vec<Operation> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut scheduled: Vec<ScheduledOperation> = Vec::new();
    let mut idle_since = vec![0_u64; workload.clients as usize];
    let mut newest_guess: BTreeMap<String, u64> = BTreeMap::new();
    for index in 0..workload.operations {
        let client = rng.random_range(0..workload.clients);
        let client_idle_since = &mut idle_since[client as usize];
        let called = *client_idle_since + rng.random_range(1..20);
        let returned = called + rng.random_range(2..60);
        *client_idle_since = returned;
        let key = format!("k{}", rng.random_range(0..workload.keys));
        let guess = newest_guess.entry(key.clone()).or_default();
        let call = random_call(&mut rng, index, guess);
        let is_indeterminate = rng.random_range(0..100) < workload.unknown_percent;
        let takes_effect_ns = match is_indeterminate {
            true if rng.random_range(0..3) == 0 => None,
            true => Some(called + rng.random_range(1..2_000)),
            false => Some(rng.random_range(called + 1..returned)),
        };
        let outcome = if is_indeterminate { Outcome::Unknown } else { Outcome::NotDone };
        let request = Uuid::from_u128(index as u128 + 1);
        let called_ns = called;
        let returned_ns = returned;
        let message = String::new();
        let operation = Operation { client, request, record: None, called_ns, returned_ns, key, call, outcome, message };
        scheduled.push(ScheduledOperation { operation, takes_effect_ns });
    }
    execute(scheduled)
}

fn random_call(rng: &mut ChaCha8Rng, index: usize, guess: &mut u64) -> Call {
    let value = format!("w{index}");
    match rng.random_range(0..10) {
        0..3 => {
            *guess += 1;
            Call::Put { value, expect: Expect::Anything }
        }
        3..5 => {
            let expect = Expect::Version(guess.saturating_sub(rng.random_range(0..2)));
            Call::Put { value, expect }
        }
        5 => Call::Put { value, expect: Expect::Absent },
        6 => Call::Delete,
        7 => Call::List,
        _ => Call::Get,
    }
}

/// Applies the operations in the order of their linearization points, and fills in their outcomes.
fn execute(mut scheduled: Vec<ScheduledOperation>) -> Vec<Operation> {
    let mut secrets: BTreeMap<String, Secret> = BTreeMap::new();
    scheduled.sort_by_key(|entry| entry.takes_effect_ns);
    for ScheduledOperation { operation, takes_effect_ns } in &mut scheduled {
        if takes_effect_ns.is_none() {
            continue;
        }
        let secret = secrets.entry(operation.key.clone()).or_default();
        let outcome = apply(secret, &operation.call);
        if operation.outcome != Outcome::Unknown {
            operation.outcome = outcome;
        }
    }
    scheduled.into_iter().map(|entry| entry.operation).collect()
}

fn apply(secret: &mut Secret, call: &Call) -> Outcome {
    let refused = Outcome::Refused { found: Some(secret.newest) };
    match call {
        Call::Put { value, expect } => {
            let is_satisfied = match expect {
                Expect::Anything => true,
                Expect::Absent => !secret.live,
                Expect::Version(version) => secret.newest == *version,
            };
            if !is_satisfied {
                return refused;
            }
            *secret = Secret { newest: secret.newest + 1, live: true, value: value.clone() };
            Outcome::Written { version: secret.newest }
        }
        Call::Get if secret.live => Outcome::Found { version: secret.newest, value: secret.value.clone() },
        Call::Delete if secret.live => {
            secret.live = false;
            Outcome::Deleted { version: secret.newest }
        }
        Call::List => Outcome::Listed { version: secret.newest, live: secret.live },
        Call::Get | Call::Delete => refused,
    }
}
