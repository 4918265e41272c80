//! Writes the secrets of a file, each with its own call and result.
//!
//! Transactions would be faster, but their audit records differ: queries for `secret.put` would miss them, and a denial would name the
//! wrong secret.

use proto_client::{Client, v1};

use super::{Entry, Fate, Import};
use crate::{exit::Doing, settings::Session, value::Plain};

/// How many of these values are written at a time.
pub(super) fn concurrency<'a>(values: impl Iterator<Item = &'a Plain>) -> usize {
    proto_client::write_concurrency(values.map(Plain::size_bytes))
}

/// The result of each entry, in order.
pub(super) async fn write(
    import: &Import,
    session: &Session,
    client: &Client,
    environment: &str,
    entries: Vec<Entry>,
) -> Vec<(String, Fate)> {
    let bar = session.out.progress(entries.len() as u64, "importing");
    let request = |(path, plain): Entry| v1::PutRequest {
        environment: environment.to_owned(),
        path,
        value: Some(v1::Value::from(&plain)),
        expect: import.expect(),
        metadata: None,
    };
    let requests: Vec<_> = entries.into_iter().map(request).collect();
    let answers = client.secrets().put_all(&requests, |count| bar.inc(count as u64)).await;
    bar.finish_and_clear();
    let mut fates = Vec::with_capacity(requests.len());
    for (v1::PutRequest { path, .. }, answer) in requests.into_iter().zip(answers) {
        if let Some(warning) = answer.as_ref().ok().and_then(|answer| answer.warning_text(&path)) {
            session.out.warn(&warning);
        }
        let fate = import.fate(answer.doing(|| format!("write {path}")));
        fates.push((path, fate));
    }
    fates
}
