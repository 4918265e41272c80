//! Reading many values, and deciding which failures stop work on many secrets.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use proto_client::{
    Client,
    v1::{self, get_many_result},
};
use tonic::Code;

use super::permissions::may_each;
use crate::{
    exit::{self, Doing, Exit, Failure},
    settings::Session,
    value::Plain,
};

/// Concurrent calls about one secret each, where they carry little data. The leader commits them together.
pub(super) const CALLS_IN_FLIGHT: usize = 64;
/// Secrets read by one call, where their values are not too large for one answer.
const READ_TOGETHER: usize = 50;
const IN_FLIGHT: usize = 4;

/// For each requested version, in order: its value, or why it was refused.
type Values = Vec<Result<Plain, Failure>>;

/// Whether the remaining items would fail in the same way.
pub(super) fn is_fatal(failure: &Failure) -> bool {
    matches!(failure.exit, Exit::Unavailable | Exit::NotAuthenticated | Exit::Unexpected)
}

/// The version that a listing has shown, even if a newer one was written since.
pub(super) fn listed_version(secret: &v1::SecretSummary) -> v1::GetManyItem {
    v1::GetManyItem { path: secret.path.clone(), version: secret.newest_version }
}

/// As [`read`], but requests only what the caller may read.
pub(super) async fn read_permitted(
    session: &Session,
    client: &Client,
    environment: &str,
    items: Vec<v1::GetManyItem>,
) -> Result<Values, Failure> {
    let paths: BTreeSet<&str> = items.iter().map(|item| item.path.as_str()).collect();
    let answers = may_each(client, environment, paths.iter().map(|path| (*path, "read")).collect()).await?;
    let permitted: BTreeSet<&str> = paths.into_iter().zip(answers).filter_map(|(path, may)| may.then_some(path)).collect();
    let wanted: Vec<_> = items.iter().filter(|item| permitted.contains(item.path.as_str())).cloned().collect();
    let mut values = read(session, client, environment, &wanted).await?.into_iter();
    let denied =
        |path: &str| Failure::new(Exit::Denied, format!("cannot read {path}"), format!("no read permission in {environment}"));
    let value = |item: &v1::GetManyItem| {
        let value = if permitted.contains(item.path.as_str()) { values.next() } else { None };
        value.unwrap_or_else(|| Err(denied(&item.path)))
    };
    Ok(items.iter().map(value).collect())
}

/// Reads in batches, several at a time.
pub(super) async fn read(
    session: &Session,
    client: &Client,
    environment: &str,
    items: &[v1::GetManyItem],
) -> Result<Values, Failure> {
    let bar = session.out.progress(items.len() as u64, "reading");
    let batches: Vec<_> = items.chunks(READ_TOGETHER).map(|items| read_batch(client, environment, items)).collect();
    let mut answers = stream::iter(batches).buffered(IN_FLIGHT);
    let mut remaining = items.iter();
    let mut values = Vec::with_capacity(items.len());
    while let Some(results) = answers.next().await {
        for (result, v1::GetManyItem { path, .. }) in results?.into_iter().zip(remaining.by_ref()) {
            bar.inc(1);
            values.push(match result.result {
                Some(get_many_result::Result::Found(answer)) => Ok(Plain::from(answer.value)),
                Some(get_many_result::Result::Refused(refusal)) => {
                    Err(exit::refused(&format!("read {path}"), refusal.code, &refusal.message))
                }
                None => Err(exit::refused(&format!("read {path}"), 2, "the node returned an empty response")),
            });
        }
    }
    bar.finish_and_clear();
    Ok(values)
}

/// Reads in one call, or in several where the values are too large for one answer.
async fn read_batch(client: &Client, environment: &str, items: &[v1::GetManyItem]) -> Result<Vec<v1::GetManyResult>, Failure> {
    let mut waiting = vec![items];
    let mut results = Vec::with_capacity(items.len());
    while let Some(items) = waiting.pop() {
        let request = v1::GetManyRequest { environment: environment.to_owned(), items: items.to_vec() };
        match client.secrets().get_many(request).await {
            Err(error) if error.code == Code::ResourceExhausted && items.len() > 1 => {
                let (first, rest) = items.split_at(items.len() / 2);
                waiting.extend([rest, first]);
            }
            answer => results.extend(answer.doing(|| "read the secrets".to_owned())?.results),
        }
    }
    Ok(results)
}
