//! Checks that no request is applied twice, however often it is retried.

use std::collections::HashMap;

use uuid::Uuid;

use crate::{
    journal::Record,
    operation::{Call, Operation, Outcome},
    result::{CheckResult, Finding},
};

pub(crate) const INVARIANT: &str = "exactly once: no request is applied twice, however often it is retried";

/// Checks that:
///
/// - all acknowledgements of a request report the same version;
/// - no two requests created the same version;
/// - no value appears at two versions;
/// - no request has two journal records that changed the same secret.
///
/// Pass an empty `records` if the journal is not available.
#[must_use]
pub fn exactly_once(operations: &[Operation], records: &[Record]) -> CheckResult {
    let mut result = CheckResult::new(INVARIANT, operations.len(), "operations");
    check_one_version_per_request(operations, &mut result);
    check_one_request_per_version(operations, &mut result);
    check_one_version_per_value(operations, &mut result);
    check_one_change_per_request(operations, records, &mut result);
    result
}

fn check_one_version_per_request(operations: &[Operation], result: &mut CheckResult) {
    let mut acknowledged: HashMap<(Uuid, &str), &Operation> = HashMap::new();
    for operation in operations.iter().filter(|operation| operation.changed_version().is_some()) {
        let first = *acknowledged.entry((operation.request, &operation.key)).or_insert(operation);
        if first.outcome != operation.outcome {
            let description =
                format!("duplicate write: {}: one request was acknowledged with two different results", operation.key);
            result.add_violation(Finding::new(description, [first.clone(), operation.clone()]));
        }
    }
}

fn check_one_request_per_version(operations: &[Operation], result: &mut CheckResult) {
    let mut writers: HashMap<(&str, u64), &Operation> = HashMap::new();
    for operation in operations {
        let Outcome::Written { version } = operation.outcome else { continue };
        let first = *writers.entry((&operation.key, version)).or_insert(operation);
        if first.request != operation.request {
            let description = format!("conflicting writes: {}: two requests were both acknowledged as v{version}", operation.key);
            result.add_violation(Finding::new(description, [first.clone(), operation.clone()]));
        }
    }
}

fn check_one_version_per_value(operations: &[Operation], result: &mut CheckResult) {
    let mut first_seen: HashMap<(&str, &str), (u64, &Operation)> = HashMap::new();
    for operation in operations {
        let (value, version) = match (&operation.call, &operation.outcome) {
            (Call::Put { value, .. }, Outcome::Written { version }) => (value, *version),
            (_, Outcome::Found { version, value }) => (value, *version),
            _ => continue,
        };
        let (first, first_operation) = *first_seen.entry((&operation.key, value)).or_insert((version, operation));
        if first != version {
            let description =
                format!("duplicate write: {}: the value {value} appears at both v{first} and v{version}", operation.key);
            result.add_violation(Finding::new(description, [first_operation.clone(), operation.clone()]));
        }
    }
}

fn check_one_change_per_request(operations: &[Operation], records: &[Record], result: &mut CheckResult) {
    let mut changes: HashMap<(Uuid, &str), u64> = HashMap::new();
    for record in records.iter().filter(|record| record.is_change()) {
        if let Some(first) = changes.insert((record.request, &record.subject), record.seq) {
            let description = format!(
                "duplicate write: {}: request {} was applied at both record {first} and record {}",
                record.subject, record.request, record.seq
            );
            let involved = operations.iter().filter(|operation| operation.request == record.request);
            result.add_violation(Finding::new(description, involved.cloned()));
        }
    }
}
