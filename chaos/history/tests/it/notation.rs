//! A compact notation for test histories, with one operation per line: `CALLED_NS RETURNED_NS CALL -> OUTCOME [#REQUEST_ID]`.

use chaos_history::{Call, Expect, Operation, Outcome};
use uuid::Uuid;

/// Parses a history. Each line gets its own client, and its own request id unless it specifies one.
#[track_caller]
pub(crate) fn history(text: &str) -> Vec<Operation> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .enumerate()
        .map(|(index, line)| parse_operation(index, line))
        .collect()
}

#[track_caller]
fn parse_operation(index: usize, line: &str) -> Operation {
    let (invocation, response) = line.split_once(" -> ").unwrap_or_else(|| panic!("no outcome in {line}"));
    let (response, request) = match response.split_once(" #") {
        Some((response, request)) => (response, request.parse().unwrap()),
        None => (response, 1_000 + index as u128),
    };
    let invocation: Vec<&str> = invocation.split_whitespace().collect();
    let response: Vec<&str> = response.split_whitespace().collect();
    let call = match invocation[2..] {
        ["put", _, value] => Call::Put { value: value.into(), expect: Expect::Anything },
        ["put", _, value, "absent"] => Call::Put { value: value.into(), expect: Expect::Absent },
        ["put", _, value, "over", expected] => Call::Put { value: value.into(), expect: Expect::Version(version(expected)) },
        ["get", _] => Call::Get,
        ["list", _] => Call::List,
        ["delete", _] => Call::Delete,
        _ => panic!("invalid call in {line}"),
    };
    let outcome = match (&call, response.as_slice()) {
        (_, ["unknown"]) => Outcome::Unknown,
        (_, ["not-done"]) => Outcome::NotDone,
        (_, ["refused"]) => Outcome::Refused { found: None },
        (_, ["refused", found]) => Outcome::Refused { found: Some(version(found)) },
        (Call::Put { .. }, [created]) => Outcome::Written { version: version(created) },
        (Call::Delete, [deleted]) => Outcome::Deleted { version: version(deleted) },
        (Call::Get, [found, value]) => Outcome::Found { version: version(found), value: (*value).into() },
        (Call::List, [found, "deleted"]) => Outcome::Listed { version: version(found), live: false },
        (Call::List, [found]) => Outcome::Listed { version: version(found), live: version(found) > 0 },
        _ => panic!("invalid outcome in {line}"),
    };
    Operation {
        client: u32::try_from(index).unwrap(),
        request: Uuid::from_u128(request),
        record: None,
        called_ns: invocation[0].parse().unwrap(),
        returned_ns: invocation[1].parse().unwrap(),
        key: invocation[3].into(),
        call,
        outcome,
        message: String::new(),
    }
}

fn version(text: &str) -> u64 {
    text.trim_start_matches('v').parse().unwrap()
}
