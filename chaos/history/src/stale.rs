//! Detects stale reads.
//!
//! Linearizability implies this invariant. A separate checker is fast, needs no search, and gives a more specific message.

use std::collections::BTreeMap;

use crate::{
    operation::{Operation, Outcome},
    result::{CheckResult, Finding},
};

/// Checks that no response reports an older version than one that any client had written or seen before the request was sent.
#[must_use]
pub fn no_stale_reads(operations: &[Operation]) -> CheckResult {
    let mut result = CheckResult::new(
        "no stale reads: every response reflects all operations that completed before its request",
        operations.len(),
        "operations",
    );
    let mut by_key: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| reported_version(operation).is_some()) {
        by_key.entry(&operation.key).or_default().push(operation);
    }
    for (key, operations) in by_key {
        let mut by_call = operations.clone();
        by_call.sort_by_key(|operation| operation.called_ns);
        let mut by_return = operations;
        by_return.sort_by_key(|operation| operation.returned_ns);
        let mut returned = by_return.into_iter().peekable();
        let mut newest: Option<&Operation> = None;
        for operation in by_call {
            while let Some(earlier) = returned.next_if(|earlier| earlier.returned_ns < operation.called_ns) {
                if newest.is_none_or(|newest| reported_version(newest) < reported_version(earlier)) {
                    newest = Some(earlier);
                }
            }
            if let Some(known) = newest.filter(|known| reported_version(operation) < reported_version(known)) {
                let version = |operation| reported_version(operation).unwrap_or_default();
                let description = format!(
                    "stale read: {key}: a response reported v{}, but v{} had been observed before the request was sent",
                    version(operation),
                    version(known)
                );
                result.add_violation(Finding::new(description, [known.clone(), operation.clone()]));
            }
        }
    }
    result
}

/// The newest version of the secret according to the operation's response.
fn reported_version(operation: &Operation) -> Option<u64> {
    match operation.outcome {
        Outcome::Written { version }
        | Outcome::Found { version, .. }
        | Outcome::Listed { version, .. }
        | Outcome::Deleted { version } => Some(version),
        Outcome::Refused { found } => found,
        Outcome::NotDone | Outcome::Unknown => None,
    }
}
