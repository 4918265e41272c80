//! Streams that a command follows without end. When the node that answers is restarted, another one goes on where it stopped.

use std::time::Duration;

use futures::StreamExt;
use proto_client::{Answers, ClientError, Timeline};
use tonic::Code;

use crate::{exit::Failure, output::Output};

/// Pause before the next try to open a stream again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Whether another node, or the same one later, can go on after this error.
fn is_transient(error: &ClientError) -> bool {
    matches!(error.code, Code::Unavailable | Code::DeadlineExceeded)
}

/// Gives each answer to `take` until the node breaks the stream, and returns why it broke. An error after which no node can go on is a
/// failure of `doing`.
pub(crate) async fn read_until_closed<T>(
    stream: &mut Answers<T>,
    action: &str,
    mut on_message: impl FnMut(T) -> Result<(), Failure>,
) -> Result<String, Failure> {
    loop {
        match stream.next().await {
            Some(Ok(message)) => on_message(message)?,
            Some(Err(error)) if !is_transient(&error) => return Err(Failure::from_rpc(action, &error)),
            Some(Err(error)) => return Ok(error.to_string()),
            None => return Ok("the node closed the stream".to_owned()),
        }
    }
}

/// Continues a stream of the timeline `before` after the record `after`. A new timeline uses the record numbers after its fork again, so
/// `after` moves back to the fork.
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

/// Tries to open a stream again until a node answers.
async fn reopen<T>(open: &impl AsyncFn(u64) -> Result<Answers<T>, ClientError>, after: u64) -> Result<Answers<T>, ClientError> {
    loop {
        match open(after).await {
            Err(error) if is_transient(&error) => tokio::time::sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
}
