//! Writes the secrets of a file, each with its own result.
//!
//! A large file goes in transactions, which cost the cluster much less per secret. A refused transaction writes nothing, so its secrets
//! are then written one by one.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use futures::{StreamExt, stream};
use indicatif::ProgressBar;
use proto_client::{Client, ClientError, v1};

use super::{Entry, Fate, Import};
use crate::{
    exit::{Doing, Exit, Failure},
    settings::Session,
};

/// The server's limit for a transaction.
const BATCH_ITEMS_MAX: usize = 128;
/// Far below the server's limit, so that a batch meets its deadline on a slow link.
const BATCH_BYTES_MAX: usize = 512 << 10;
/// All of them may be denied, which must stay below the threshold of an alert.
const BATCHES_IN_FLIGHT: usize = 3;
/// Per batch.
const PUTS_IN_FLIGHT: usize = 16;
const RATE_LIMIT_PAUSE: Duration = Duration::from_millis(250);
const RATE_LIMIT_PAUSES_MAX: usize = 240;

/// The result of each entry, in order.
pub(super) async fn write(
    import: &Import,
    session: &Session,
    client: &Client,
    environment: &str,
    entries: Vec<Entry>,
) -> Vec<(String, Fate)> {
    let is_large = entries.len() > BATCH_ITEMS_MAX;
    let writer = Writer {
        import,
        session,
        client,
        environment,
        bar: session.out.progress(entries.len() as u64, "importing"),
        expects_success: AtomicBool::new(false),
        was_denied: AtomicBool::new(false),
        awaits_rate_limit: AtomicBool::new(is_large),
    };
    // Single writes come first, so that an import into the wrong place sends no transaction.
    let (first, rest) = entries.split_at(if is_large { PUTS_IN_FLIGHT } else { entries.len() });
    let mut fates = writer.put_each(first).await;
    let writes: Vec<_> = batches(rest).into_iter().map(|batch| writer.write_batch(batch)).collect();
    fates.extend(stream::iter(writes).buffered(BATCHES_IN_FLIGHT).concat().await);
    writer.bar.finish_and_clear();
    entries.into_iter().map(|(path, _)| path).zip(fates).collect()
}

struct Writer<'a> {
    import: &'a Import,
    session: &'a Session,
    client: &'a Client,
    environment: &'a str,
    bar: ProgressBar,
    /// Whether all of the latest single writes succeeded.
    expects_success: AtomicBool,
    /// Abuse detection counts every denied transaction, but the denied single writes of a minute only once.
    was_denied: AtomicBool,
    awaits_rate_limit: AtomicBool,
}

impl Writer<'_> {
    async fn write_batch(&self, batch: &[Entry]) -> Vec<Fate> {
        if !self.expects_success.load(Relaxed) || self.was_denied.load(Relaxed) {
            return self.put_each(batch).await;
        }
        let send = || async move { self.client.secrets().transact(self.import.transaction(self.environment, batch)).await };
        let fates = match self.within_rate_limit(send).await {
            Ok(answer) => {
                answer.warnings.iter().for_each(|warning| self.warn(warning));
                answer.versions.into_iter().map(Fate::Written).collect()
            }
            Err(error) => {
                let exit = Failure::of_call("write", &error).exit;
                self.was_denied.fetch_or(exit == Exit::Denied, Relaxed);
                // The retry of a committed transaction gets its answer again, never a conflict.
                if !error.outcome_unknown || exit == Exit::Conflict {
                    return self.put_each(batch).await;
                }
                // Writing them again could add a second version.
                batch.iter().map(|(path, _)| Fate::Failed(Failure::of_call(&format!("write {path}"), &error))).collect()
            }
        };
        self.bar.inc(batch.len() as u64);
        fates
    }

    async fn put_each(&self, entries: &[Entry]) -> Vec<Fate> {
        let puts: Vec<_> = entries.iter().map(|entry| self.put(entry)).collect();
        let fates: Vec<Fate> = stream::iter(puts).buffered(PUTS_IN_FLIGHT).collect().await;
        self.expects_success.store(fates.iter().all(|fate| matches!(fate, Fate::Written(_))), Relaxed);
        fates
    }

    async fn put(&self, (path, plain): &Entry) -> Fate {
        let send = || async move {
            let request = v1::PutRequest {
                environment: self.environment.to_owned(),
                path: path.clone(),
                value: Some(v1::Value::from(plain)),
                expect: self.import.expect(),
                metadata: None,
            };
            self.client.secrets().put(request).await
        };
        let answer = self.within_rate_limit(send).await.doing(|| format!("write {path}"));
        self.bar.inc(1);
        if let Some(warning) = answer.as_ref().ok().and_then(|answer| answer.warning_text(path)) {
            self.warn(&warning);
        }
        self.import.fate(answer)
    }

    /// Repeats a call that exceeded the rate limit. Once a call has waited in vain, no other one waits.
    async fn within_rate_limit<T, F>(&self, send: impl Fn() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        for _ in 0..RATE_LIMIT_PAUSES_MAX {
            let answer = send().await;
            let is_limited =
                matches!(&answer, Err(error) if error.case.as_deref() == Some("throttled") && !error.outcome_unknown);
            if !is_limited || !self.awaits_rate_limit.load(Relaxed) {
                return answer;
            }
            tokio::time::sleep(RATE_LIMIT_PAUSE).await;
        }
        self.awaits_rate_limit.store(false, Relaxed);
        send().await
    }

    fn warn(&self, warning: &str) {
        self.bar.suspend(|| self.session.out.warn(warning));
    }
}

/// A value that exceeds the size of a batch gets its own.
fn batches(mut entries: &[Entry]) -> Vec<&[Entry]> {
    let mut batches = Vec::new();
    while !entries.is_empty() {
        let mut bytes = 0;
        let fitting = entries.iter().take(BATCH_ITEMS_MAX).take_while(|(_, plain)| {
            bytes += plain.size_bytes();
            bytes <= BATCH_BYTES_MAX
        });
        let (batch, rest) = entries.split_at(fitting.count().max(1));
        batches.push(batch);
        entries = rest;
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Plain;

    fn batch_lengths(sizes: &[usize]) -> Vec<usize> {
        let entries: Vec<Entry> = sizes.iter().map(|size| (String::new(), Plain::bytes("x".repeat(*size)))).collect();
        batches(&entries).into_iter().map(<[Entry]>::len).collect()
    }

    #[test]
    fn a_batch_is_limited_by_count_and_by_size() {
        assert_eq!(batch_lengths(&[1; 257]), [128, 128, 1]);
        assert_eq!(batch_lengths(&[1, BATCH_BYTES_MAX - 1, 1, BATCH_BYTES_MAX + 1, 0]), [2, 1, 1, 1]);
        assert!(batch_lengths(&[]).is_empty());
    }
}
