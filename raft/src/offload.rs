//! Moves blocking disk work off the async worker threads.

use futures::future::{Either, Ready, TryFutureExt, ready};
use std::any::Any;
use storage::workers;
use tokio::task::{self, JoinError, JoinHandle};

/// A type-erased result, so that tokio's generic task code is not compiled for each caller.
type AnyOutput = Box<dyn Any + Send>;

/// Runs `work` on the blocking pool, or inline in a single-threaded simulation.
pub fn offload<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> + Send + Unpin {
    start(Box::new(move || Box::new(work()))).map_ok(|output| *output.downcast().expect("it is what the work has made"))
}

fn start(work: Box<dyn FnOnce() -> AnyOutput + Send>) -> Either<Ready<Result<AnyOutput, JoinError>>, JoinHandle<AnyOutput>> {
    if workers::are_simulated() { Either::Left(ready(Ok(work()))) } else { Either::Right(task::spawn_blocking(work)) }
}
