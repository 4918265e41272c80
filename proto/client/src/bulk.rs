//! Reads, writes and lists any number of secrets in few round trips. Each secret has its own result and audit record.

use std::time::Duration;

use futures::{StreamExt, stream};
use prost::Message;
use proto::v1::{self, get_many_result};
use proto_reason::Reason;
use tokio::sync::Semaphore;
use tonic::Code;
use uuid::Uuid;

use crate::{error::ClientError, retry, services::Secrets};

/// The number of concurrent small calls that complete in time even on a slow link or under a low rate limit.
pub const CALLS_IN_FLIGHT: usize = 64;
/// The server's limit for `GetMany`.
const BATCH_ITEMS_MAX: usize = 256;
const BATCHES_IN_FLIGHT: usize = 4;
/// A batch that is too large is read in this many parts. After two splits, even values of 1 MiB fit a response.
const BATCH_PARTS: usize = 4;
/// Half of the HTTP/2 streams that a node allows on a connection.
const SMALL_WRITES_IN_FLIGHT: usize = 512;
/// The total size up to which more than `CALLS_IN_FLIGHT` writes may be in flight: half a second at 2 Mbit/s.
const SMALL_WRITES_BYTES: usize = 128 << 10;
/// Limits the concurrent writes of large values, which must all meet their deadline.
const BYTES_IN_FLIGHT_MAX: usize = 16 << 20;
/// The server's limit for `List`.
const PAGE_ENTRIES_MAX: u32 = 10_000;

/// The result of [`Secrets::read_all`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Values {
    /// One result for each requested secret, in the same order.
    pub results: Vec<Result<v1::GetResponse, v1::Refusal>>,
    /// The journal index of the earliest read, or 0 without any. A watch from there misses no change.
    pub index: u64,
}

impl Secrets<'_> {
    /// Reads in concurrent batches. `progress` receives the number of new results.
    ///
    /// # Errors
    /// When the cluster refuses a whole batch, or no node answers in time.
    pub async fn read_all(
        &self,
        environment: &str,
        items: &[v1::GetManyItem],
        progress: impl Fn(usize),
    ) -> Result<Values, ClientError> {
        let batches: Vec<_> = items.chunks(BATCH_ITEMS_MAX).map(|batch| self.read_batch(environment, batch)).collect();
        let mut batches = stream::iter(batches).buffered(BATCHES_IN_FLIGHT);
        let mut values = Values::default();
        while let Some(responses) = batches.next().await {
            for response in responses? {
                progress(response.results.len());
                values.index = if values.results.is_empty() { response.index } else { values.index.min(response.index) };
                values.results.extend(response.results.into_iter().map(into_result));
            }
        }
        Ok(values)
    }

    /// Writes concurrently, so in no particular order, and returns the results in the order of the requests. Each write has a new
    /// request id. `progress` receives the number of new results.
    pub async fn put_all(
        &self,
        requests: &[v1::PutRequest],
        progress: impl Fn(usize),
    ) -> Vec<Result<v1::PutResponse, ClientError>> {
        let initial = write_concurrency(requests.iter().map(Message::encoded_len));
        let mean_bytes = requests.iter().map(Message::encoded_len).sum::<usize>() / requests.len().max(1);
        let maximum = (SMALL_WRITES_BYTES / mean_bytes.max(1)).clamp(initial, SMALL_WRITES_IN_FLIGHT);
        let rate_limited = Semaphore::new(CALLS_IN_FLIGHT);
        let mut calls = stream::FuturesOrdered::new();
        let mut in_flight = initial;
        let mut results = Vec::with_capacity(requests.len());
        loop {
            for request in requests[results.len() + calls.len()..].iter().take(in_flight - calls.len()) {
                calls.push_back(self.write_one(request, &rate_limited));
            }
            let Some(result) = calls.next().await else { return results };
            // Raise the concurrency only once the token is known to be valid, because a node closes a connection with many
            // unauthenticated calls.
            let is_authenticated = result.as_ref().err().is_none_or(|error| error.code == Code::FailedPrecondition);
            if is_authenticated && initial == CALLS_IN_FLIGHT {
                in_flight = maximum;
            }
            progress(1);
            results.push(result);
        }
    }

    /// All pages of a listing as one, with the index of the first. `limit` is ignored.
    ///
    /// # Errors
    /// When the cluster refuses, or no node answers in time.
    pub async fn list_all(&self, mut request: v1::ListRequest) -> Result<v1::ListResponse, ClientError> {
        request.limit = PAGE_ENTRIES_MAX;
        let mut all = self.list(request.clone()).await?;
        while !all.next_cursor.is_empty() {
            request.cursor.clone_from(&all.next_cursor);
            let page = self.list(request.clone()).await?;
            all.entries.extend(page.entries);
            all.next_cursor = page.next_cursor;
        }
        Ok(all)
    }

    async fn read_batch(&self, environment: &str, items: &[v1::GetManyItem]) -> Result<Vec<v1::GetManyResponse>, ClientError> {
        let mut waiting = vec![items];
        let mut responses = Vec::new();
        while let Some(items) = waiting.pop() {
            match self.get_many(v1::GetManyRequest { environment: environment.to_owned(), items: items.to_vec() }).await {
                Ok(mut response) => {
                    // A short response must not give later secrets the wrong values.
                    response.results.resize_with(items.len(), Default::default);
                    responses.push(response);
                }
                Err(error) if is_too_large(&error, items.len()) => {
                    waiting.extend(items.chunks(items.len().div_ceil(BATCH_PARTS)).rev())
                }
                Err(error) => return Err(error),
            }
        }
        Ok(responses)
    }

    /// Writes that exceed a rate limit queue up. If hundreds retried at once, some would use up their time without getting a turn.
    async fn write_one(&self, request: &v1::PutRequest, rate_limited: &Semaphore) -> Result<v1::PutResponse, ClientError> {
        let client = self.0.with_request_id(Uuid::now_v7());
        let without_wait = client.with_rate_limit_timeout(Duration::ZERO);
        let first = match without_wait.secrets().put(request.clone()).await {
            Err(error) if retry::is_rate_limit(&error.details) => error,
            result => return result,
        };
        let _permit = rate_limited.acquire().await;
        let result = client.secrets().put(request.clone()).await;
        result.map_err(|error| ClientError { outcome_unknown: error.outcome_unknown || first.outcome_unknown, ..error })
    }
}

/// How many values of these sizes can be written at a time: 1 to [`CALLS_IN_FLIGHT`].
#[must_use]
pub fn write_concurrency(sizes_bytes: impl Iterator<Item = usize>) -> usize {
    (BYTES_IN_FLIGHT_MAX / sizes_bytes.fold(1, usize::max)).clamp(1, CALLS_IN_FLIGHT)
}

/// Whether the values exceed one response, or what a slow link carries before the deadline.
fn is_too_large(error: &ClientError, count: usize) -> bool {
    match error.code {
        Code::ResourceExhausted => count > 1 && matches!(error.reason(), Some(Reason::ResponseTooLarge { .. })),
        Code::DeadlineExceeded => count > BATCH_ITEMS_MAX / BATCH_PARTS,
        _ => false,
    }
}

pub(crate) fn into_result(result: v1::GetManyResult) -> Result<v1::GetResponse, v1::Refusal> {
    match result.result {
        Some(get_many_result::Result::Found(found)) => Ok(found),
        Some(get_many_result::Result::Refused(refusal)) => Err(refusal),
        None => Err(v1::Refusal {
            code: Code::Internal as i32,
            message: "the node returned an empty response".to_owned(),
            ..Default::default()
        }),
    }
}
