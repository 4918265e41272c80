//! Streams that a command follows without end. When the node that answers is restarted, another one goes on where it stopped.

use std::time::Duration;

use futures::StreamExt;
use proto_client::{Answers, ClientError};
use tonic::Code;

use crate::exit::Failure;

/// Pause before the next try to open a stream again.
const AGAIN: Duration = Duration::from_secs(1);

/// Whether another node, or the same one later, can go on after this error.
fn is_passing(error: &ClientError) -> bool {
    matches!(error.code, Code::Unavailable | Code::DeadlineExceeded)
}

/// Gives each answer to `take` until the node breaks the stream, and returns why it broke. An error after which no node can go on is a
/// failure of `doing`.
pub(crate) async fn until_broken<T>(
    answers: &mut Answers<T>,
    doing: &str,
    mut take: impl FnMut(T) -> Result<(), Failure>,
) -> Result<String, Failure> {
    loop {
        match answers.next().await {
            Some(Ok(answer)) => take(answer)?,
            Some(Err(error)) if !is_passing(&error) => return Err(Failure::of_call(doing, &error)),
            Some(Err(error)) => return Ok(error.to_string()),
            None => return Ok("the node closed the stream".to_owned()),
        }
    }
}

/// Tries to open a stream again until a node answers.
pub(crate) async fn opened_again<T>(open: impl AsyncFn() -> Result<Answers<T>, ClientError>) -> Result<Answers<T>, ClientError> {
    loop {
        match open().await {
            Err(error) if is_passing(&error) => tokio::time::sleep(AGAIN).await,
            answered => return answered,
        }
    }
}
