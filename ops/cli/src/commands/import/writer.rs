//! Writes the secrets of a file, each with its own call and result.
//!
//! Transactions would be faster, but their audit records differ: queries for `secret.put` would miss them, and a denial would name the
//! wrong secret.

use futures::{StreamExt, stream};
use indicatif::ProgressBar;
use proto_client::{Client, v1};

use super::{Entry, Fate, Import};
use crate::{commands::bulk, exit::Doing, settings::Session, value::Plain};

/// Limits the concurrent writes of large values, which must all meet their deadline.
const BYTES_IN_FLIGHT_MAX: usize = 16 << 20;

/// How many of these values are written at a time.
pub(super) fn concurrency<'a>(values: impl Iterator<Item = &'a Plain>) -> usize {
    let largest = values.map(Plain::size_bytes).fold(1, usize::max);
    (BYTES_IN_FLIGHT_MAX / largest).clamp(1, bulk::CALLS_IN_FLIGHT)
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
    let writer = Writer { import, session, client, environment, bar };
    let in_flight = concurrency(entries.iter().map(|(_, plain)| plain));
    let fates: Vec<Fate> = stream::iter(0..entries.len()).map(|at| writer.put(&entries[at])).buffered(in_flight).collect().await;
    writer.bar.finish_and_clear();
    entries.into_iter().map(|(path, _)| path).zip(fates).collect()
}

struct Writer<'a> {
    import: &'a Import,
    session: &'a Session,
    client: &'a Client,
    environment: &'a str,
    bar: ProgressBar,
}

impl Writer<'_> {
    async fn put(&self, (path, plain): &Entry) -> Fate {
        let request = v1::PutRequest {
            environment: self.environment.to_owned(),
            path: path.clone(),
            value: Some(v1::Value::from(plain)),
            expect: self.import.expect(),
            metadata: None,
        };
        let answer = self.client.secrets().put(request).await.doing(|| format!("write {path}"));
        self.bar.inc(1);
        if let Some(warning) = answer.as_ref().ok().and_then(|answer| answer.warning_text(path)) {
            self.bar.suspend(|| self.session.out.warn(&warning));
        }
        self.import.fate(answer)
    }
}
