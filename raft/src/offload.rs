//! Work that waits for a disk, off the threads that serve.

use futures::future::{Either, Ready, TryFutureExt, ready};
use std::any::Any;
use storage::workers;
use tokio::task::{self, JoinError, JoinHandle};

/// What any work makes. tokio's tasks are generic, and would be compiled for each caller.
type Made = Box<dyn Any + Send>;

/// Runs `work` where it may block; in a simulation, whose one thread has nobody to wait for, at once.
pub fn offload<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> + Send + Unpin {
    start(Box::new(move || Box::new(work()))).map_ok(|made| *made.downcast().expect("it is what the work has made"))
}

fn start(work: Box<dyn FnOnce() -> Made + Send>) -> Either<Ready<Result<Made, JoinError>>, JoinHandle<Made>> {
    if workers::are_simulated() { Either::Left(ready(Ok(work()))) } else { Either::Right(task::spawn_blocking(work)) }
}
