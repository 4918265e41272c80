//! Sends one put or delete, and converts the response to an outcome for the history.

use chaos_history::{Call, Expect, Outcome};
use proto_client::{Client, ClientError, v1};

use super::outcome;

/// Returns the record and the outcome. A put's value is padded to `value_bytes`; every other call is a delete.
pub(crate) async fn send(
    client: &Client,
    environment: &str,
    key: &str,
    call: &Call,
    value_bytes: usize,
) -> Result<(u64, Outcome), ClientError> {
    let environment = environment.to_owned();
    let path = key.to_owned();
    let Call::Put { value, expect } = call else {
        let response = client.secrets().delete(v1::VersionsRequest { environment, path, ..Default::default() }).await?;
        return Ok((response.index, Outcome::Deleted { version: response.versions.last().copied().unwrap_or(0) }));
    };
    let kind = match expect {
        Expect::Anything => None,
        Expect::Absent => Some(v1::expectation::Kind::Absent(true)),
        Expect::Version(version) => Some(v1::expectation::Kind::Version(*version)),
    };
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(outcome::value(value, value_bytes).into())) });
    let expect = kind.map(|kind| v1::Expectation { kind: Some(kind) });
    let response = client.secrets().put(v1::PutRequest { environment, path, value, expect, ..Default::default() }).await?;
    Ok((response.index, Outcome::Written { version: response.version }))
}
