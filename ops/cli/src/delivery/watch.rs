//! Waits on the watch stream until something that was read has changed.

use std::{collections::BTreeSet, time::Duration};

use futures::{StreamExt, future};
use proto_client::{Answers, Client, ClientError, Timeline, v1};
use proto_time::Backoff;
use tokio::time::sleep;
use tonic::Code;

use super::snapshot::{ReadSet, SecretId};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{Output, time},
};

/// Changes come in bursts, as in an import. Waiting this long after the first coalesces them into one restart.
const DEBOUNCE: Duration = Duration::from_millis(100);
/// With jitter, so that a fleet does not retry in step.
pub(crate) const RETRY: Backoff = Backoff::from_millis(500, 60_000).with_jitter(|| uuid::Uuid::new_v4().as_bytes()[0]);
/// The most secrets that the server lets one watch name.
const PATHS_MAX: usize = 1000;

type WatchResult = Result<Answers<v1::WatchEvent>, ClientError>;

/// Decides when secrets must be read again.
pub(crate) struct Watcher {
    backoff: Backoff,
    /// Secrets that have passed the check for `list` permission, which a folder watch needs to report their changes.
    visible: BTreeSet<SecretId>,
    /// The timeline (branch of the cluster's history) of the last stream. A different one, as after a restore, means that earlier
    /// reads may be outdated.
    timeline: Option<Timeline>,
}

impl Default for Watcher {
    fn default() -> Watcher {
        Watcher { backoff: RETRY, visible: BTreeSet::new(), timeline: None }
    }
}

impl Watcher {
    /// Waits before a retry, when there is no client to watch with.
    pub(crate) async fn pause(&mut self) {
        sleep(self.backoff.next_delay()).await;
    }

    /// Returns after a change or an expiry, after the stream broke, or when it is time to retry a round of reads that `has_failed`.
    ///
    /// # Errors
    /// When the token is no longer accepted.
    pub(crate) async fn wait(
        &mut self,
        client: &Client,
        read_set: &ReadSet,
        has_failed: bool,
        out: &Output,
    ) -> Result<(), Failure> {
        if has_failed {
            // Not every fix produces a watch event: a corrected policy does not.
            let retry = tokio::time::Instant::now() + self.backoff.next_delay();
            match tokio::time::timeout_at(retry, self.wait_for_change(client, read_set, true, out)).await {
                Ok(Err(failure)) if failure.exit == Exit::NotAuthenticated => return Err(failure),
                Ok(Err(_)) => tokio::time::sleep_until(retry).await,
                _ => {}
            }
            return Ok(());
        }
        let watched = tokio::time::timeout(until_expiry(read_set), self.wait_for_change(client, read_set, false, out))
            .await
            .unwrap_or(Ok(()));
        match watched {
            Err(failure) if failure.exit != Exit::NotAuthenticated => {
                let pause = if failure.exit == Exit::Unavailable { self.backoff.next_delay() } else { RETRY.max() };
                out.warn(&format!("{failure:#}; reading again in {} s", pause.as_secs()));
                sleep(pause).await;
                Ok(())
            }
            watched => watched,
        }
    }

    /// Fails if the token lacks the permission to watch one of the secrets that were read.
    pub(crate) async fn check(&mut self, client: &Client, read_set: &ReadSet) -> Result<(), Failure> {
        for environment in read_set.first_index.keys() {
            if watch_paths(client, read_set, environment, 0).await.is_none() {
                self.check_listable(client, read_set, environment).await?;
            }
        }
        Ok(())
    }

    /// Follows one stream for each environment.
    async fn wait_for_change(
        &mut self,
        client: &Client,
        read_set: &ReadSet,
        has_failed: bool,
        out: &Output,
    ) -> Result<(), Failure> {
        let mut streams = Vec::new();
        for (environment, index) in &read_set.first_index {
            let opened = watch_paths(client, read_set, environment, *index).await;
            if opened.is_none() && !has_failed {
                self.check_listable(client, read_set, environment).await?;
            }
            streams.push(Box::pin(watch_environment(client, read_set, environment.as_str(), *index, opened, self.timeline, out)));
        }
        if !has_failed {
            self.backoff = RETRY;
        }
        if streams.is_empty() {
            return future::pending().await;
        }
        let ended = future::select_all(streams).await.0;
        match ended {
            Ok(found) => {
                self.timeline = found;
                sleep(DEBOUNCE).await;
            }
            Err(error)
                if matches!(error.code, Code::Unavailable | Code::DeadlineExceeded | Code::OutOfRange | Code::Cancelled) =>
            {
                // Reading again, instead of resuming at an index, is also right after a restore, when indexes go back.
                sleep(RETRY.delay(0)).await;
            }
            Err(error) => return Err(Failure::from_rpc("watch for changes", &error)),
        }
        Ok(())
    }

    /// Checks that the token may list each individually read secret, because a folder watch reports only listable paths.
    async fn check_listable(&mut self, client: &Client, read_set: &ReadSet, environment: &str) -> Result<(), Failure> {
        for id in outside_folders(read_set, environment) {
            if self.visible.contains(id) {
                continue;
            }
            let request = v1::HistoryRequest { environment: id.environment.clone(), path: id.path.clone() };
            match client.secrets().history(request).await.context(|| format!("watch {}", id.path)) {
                Err(failure) if failure.exit == Exit::Denied => {
                    return Err(failure.hint("with over 1,000 secrets, watching needs `list` on the path, besides `read`"));
                }
                // An optional secret need not exist.
                Err(failure) if failure.exit != Exit::NotFound => return Err(failure),
                _ => self.visible.insert(id.clone()),
            };
        }
        Ok(())
    }
}

/// Returns the time until the first value expires. If it has expired by the local clock but the cluster still serves it, returns
/// the time since the expiry, so that retries back off.
fn until_expiry(read_set: &ReadSet) -> Duration {
    read_set.first_expiry_ms.map_or(Duration::MAX, |at_ms| Duration::from_millis(at_ms.abs_diff(time::now_ms())) + DEBOUNCE)
}

/// The secrets that are in no folder that was listed.
fn outside_folders<'a>(read_set: &'a ReadSet, environment: &str) -> Vec<&'a SecretId> {
    let is_listed = |id: &SecretId| read_set.folders.iter().any(|folder| folder.contains(environment, &id.path));
    read_set.secrets.difference(&read_set.denied).filter(|id| id.environment == environment && !is_listed(id)).collect()
}

/// Watches the secrets outside listed folders by name, which needs only `read`, together with the folders. Returns `None` if the
/// caller must fall back to a prefix watch.
async fn watch_paths(client: &Client, read_set: &ReadSet, environment: &str, after_index: u64) -> Option<WatchResult> {
    let paths: Vec<String> = outside_folders(read_set, environment).iter().map(|id| id.path.clone()).collect();
    if paths.is_empty() || paths.len() > PATHS_MAX {
        return None;
    }
    let folders: Vec<&str> =
        read_set.folders.iter().filter(|folder| folder.environment == environment).map(|folder| folder.prefix.as_str()).collect();
    let prefix = (!folders.is_empty()).then(|| common_folder(folders.iter().copied()).to_owned());
    let request = v1::WatchPathsRequest { environment: environment.to_owned(), paths, after_index, prefix };
    match client.secrets().watch_paths(request).await {
        // One denied path fails this whole request, whereas a prefix watch just omits it.
        Err(error) if matches!(error.code, Code::PermissionDenied | Code::InvalidArgument) => None,
        opened => Some(opened),
    }
}

/// Waits for a relevant change on `opened`, or else on a new watch of the common parent folder. Returns the stream's timeline,
/// immediately if it differs from `expected`.
async fn watch_environment(
    client: &Client,
    read_set: &ReadSet,
    environment: &str,
    after_index: u64,
    opened: Option<WatchResult>,
    expected: Option<Timeline>,
    out: &Output,
) -> Result<Option<Timeline>, ClientError> {
    let folders = || read_set.folders.iter().filter(|folder| folder.environment == environment);
    let paths =
        || read_set.secrets.difference(&read_set.denied).filter(|id| id.environment == environment).map(|id| id.path.as_str());
    let prefix = common_folder(folders().map(|folder| folder.prefix.as_str()).chain(paths())).to_owned();
    let is_by_name = opened.is_some();
    let mut events = match opened {
        Some(opened) => opened?,
        None => client.secrets().watch(v1::WatchRequest { environment: environment.to_owned(), prefix, after_index }).await?,
    };
    while events.timeline() == expected
        && let Some(event) = events.next().await
    {
        let event = match event {
            // Reading again shows which secret is denied now, and the next watch follows the others.
            Err(error) if is_by_name && error.code == Code::PermissionDenied => break,
            event => event?,
        };
        let is_read = folders().any(|folder| folder.contains(environment, &event.path)) || paths().any(|path| path == event.path);
        if event.cut_off {
            out.warn("the node is cut off from its cluster, and may be missing changes; reading again through another node");
            break;
        }
        // In a folder, a move is reported at its destination only, so any move may have taken a secret away.
        if !event.progress
            && (event.change() == Some(v1::WatchChange::Move) || (is_read && event.change() != Some(v1::WatchChange::Metadata)))
        {
            break;
        }
    }
    Ok(events.timeline())
}

/// The deepest folder that contains all these paths and folders.
fn common_folder<'a>(paths: impl Iterator<Item = &'a str>) -> &'a str {
    let folder = |path: &'a str, length: usize| {
        &path[..path.as_bytes()[..length].iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1)]
    };
    let shared =
        |left: &'a str, right: &'a str| folder(left, left.bytes().zip(right.bytes()).take_while(|(a, b)| a == b).count());
    paths.map(|path| folder(path, path.len())).reduce(shared).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_watch_covers_everything_that_was_read() {
        for (paths, folder) in [
            (&["app/db/password"][..], "app/db/"),
            (&["app/db/", "app/dns/key"], "app/"),
            (&["app/key", "app-billing/key"], ""),
            (&["key"], ""),
        ] {
            assert_eq!(common_folder(paths.iter().copied()), folder);
        }
    }
}
