//! Follows a server stream indefinitely. When the serving node restarts, the stream is resumed on any available node.

use std::time::Duration;

use futures::StreamExt;
use proto_client::{Answers, ClientError, Timeline};
use tonic::Code;

use crate::{exit::Failure, output::Output};

/// The delay between attempts to reopen a stream.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Whether the stream can be resumed after this error, on another node or later.
fn is_transient(error: &ClientError) -> bool {
    matches!(error.code, Code::Unavailable | Code::DeadlineExceeded)
}

/// Passes each message to `on_message` until the stream is interrupted, and returns the reason. A non-transient error is returned
/// as a failure of `action`. `interruption` gives the reason if a message asks to continue elsewhere.
pub(crate) async fn read_until_closed<T>(
    stream: &mut Answers<T>,
    action: &str,
    interruption: impl Fn(&T) -> Option<&'static str>,
    mut on_message: impl FnMut(T) -> Result<(), Failure>,
) -> Result<String, Failure> {
    loop {
        match stream.next().await {
            Some(Ok(message)) => match interruption(&message) {
                Some(reason) => return Ok(reason.to_owned()),
                None => on_message(message)?,
            },
            Some(Err(error)) if !is_transient(&error) => return Err(Failure::from_rpc(action, &error)),
            Some(Err(error)) => return Ok(error.to_string()),
            None => return Ok("the node closed the stream".to_owned()),
        }
    }
}

/// Reopens a stream after record `after`. `previous` is the timeline (branch of the cluster's history) of the interrupted stream.
/// A new timeline, as after a restore, reuses the record numbers after its fork, so `after` is rewound to the fork.
pub(crate) async fn resume<T>(
    previous: Option<Timeline>,
    after: &mut u64,
    out: &Output,
    open: impl AsyncFn(u64) -> Result<Answers<T>, ClientError>,
) -> Result<Answers<T>, ClientError> {
    loop {
        let stream = reopen(&open, *after).await?;
        let forked = stream.timeline().filter(|current| Some(*current) != previous && current.fork_record < *after);
        let Some(Timeline { epoch, fork_record, .. }) = forked else { return Ok(stream) };
        out.warn(&format!(
            "the cluster is now at epoch {epoch}, which lacks what was shown after record {fork_record}; continuing there"
        ));
        *after = fork_record;
    }
}

/// Retries opening a stream while it fails with a transient error.
async fn reopen<T>(open: &impl AsyncFn(u64) -> Result<Answers<T>, ClientError>, after: u64) -> Result<Answers<T>, ClientError> {
    loop {
        match open(after).await {
            Err(error) if is_transient(&error) => tokio::time::sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
}
