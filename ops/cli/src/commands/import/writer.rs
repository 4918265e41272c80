//! Writes the secrets of a file, each with its own call and result.
//!
//! Transactions would be faster, but their audit records differ: queries for `secret.put` would miss them, and a denial would name the
//! wrong secret.

use proto_client::{Client, v1};

use super::{Entry, EntryOutcome, FileImport};
use crate::{exit::ErrorContext, settings::Session, value::Plain};

/// How many of these values are written at a time.
pub(super) fn concurrency<'a>(values: impl Iterator<Item = &'a Plain>) -> usize {
    proto_client::write_concurrency(values.map(Plain::size_bytes))
}

/// Writes the entries, and returns the outcome of each, in order.
pub(super) async fn write(
    import: &FileImport,
    session: &Session,
    client: &Client,
    environment: &str,
    entries: Vec<Entry>,
) -> Vec<(String, EntryOutcome)> {
    let bar = session.out.progress(entries.len() as u64, "importing");
    let request = |(path, plain): Entry| v1::PutRequest {
        environment: environment.to_owned(),
        expect: import.precondition(&path),
        path,
        value: Some(v1::Value::from(&plain)),
        allow_empty: true,
        ..Default::default()
    };
    let requests: Vec<_> = entries.into_iter().map(request).collect();
    let results = client.secrets().put_all(&requests, |count| bar.inc(count as u64)).await;
    bar.finish_and_clear();
    let mut outcomes = Vec::with_capacity(requests.len());
    for (v1::PutRequest { path, .. }, result) in requests.into_iter().zip(results) {
        if let Some(warning) = result.as_ref().ok().and_then(|result| result.warning_text(&path)) {
            session.out.warn(&warning);
        }
        let outcome = import.classify(result.context(|| format!("write {path}")));
        outcomes.push((path, outcome));
    }
    outcomes
}
