//! Response streams, and multiplexed reads over one bidirectional stream.

use std::{
    collections::HashMap,
    fmt,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use futures::{Stream, StreamExt};
use proto::{
    Timeline,
    v1::{self, get_many_result, secrets_client::SecretsClient},
};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    task::JoinHandle,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};
use uuid::Uuid;

use crate::{
    client::{Client, GrpcService, OpenStream},
    error::ClientError,
    timelines::StreamTimeline,
};

/// The response stream of one call. Dropping it cancels the call.
pub struct Answers<T> {
    messages: Streaming<T>,
    request_id: Uuid,
    address: String,
    timeline: StreamTimeline,
}

impl<T> Answers<T> {
    pub(crate) fn new(opened: OpenStream<Streaming<T>>) -> Answers<T> {
        Answers { messages: opened.response, request_id: opened.request_id, address: opened.address, timeline: opened.timeline }
    }

    /// The timeline that the records of this stream belong to. `None` for a cluster's first timeline, and for a test copy.
    #[must_use]
    pub fn timeline(&self) -> Option<Timeline> {
        self.timeline.own
    }

    /// The call's request id, as recorded in the journal (audit log).
    #[must_use]
    pub fn request_id(&self) -> Uuid {
        self.request_id
    }
}

impl<T> Stream for Answers<T> {
    type Item = Result<T, ClientError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let polled = self.messages.poll_next_unpin(context);
        let to_error = |status: Status| ClientError::from_status(&status, self.request_id, &self.address, 1);
        polled.map(|message| message.map(|message| self.timeline.check().and(message).map_err(to_error)))
    }
}

impl<T> fmt::Debug for Answers<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Answers").field("request_id", &self.request_id).finish_non_exhaustive()
    }
}

/// Multiplexes reads over one stream; each is answered when it commits. If the stream breaks, all pending and later reads fail:
/// open a new one.
pub struct ReadStream {
    requests: mpsc::Sender<v1::GetStreamRequest>,
    pending: Arc<PendingReads>,
    permits: Semaphore,
    reader: JoinHandle<()>,
    timeout: Duration,
    request_id: Uuid,
    address: String,
    timeline: StreamTimeline,
}

type ReadResult = Result<v1::GetResponse, Status>;

/// Reads that await their response.
struct PendingReads(Mutex<State>);

struct State {
    next_id: u64,
    reads: HashMap<u64, oneshot::Sender<ReadResult>>,
    /// Why the stream has ended, once it has.
    ended: Option<Status>,
}

impl ReadStream {
    pub(crate) async fn open(
        client: &Client,
        window: usize,
        generated: fn(GrpcService) -> SecretsClient<GrpcService>,
    ) -> Result<ReadStream, ClientError> {
        let window = window.max(1);
        // Each attempt creates its own outbound channel. The last sender stored belongs to the one that succeeded.
        let sender = Mutex::new(None);
        let message = || {
            let (requests, outbound) = mpsc::channel(window);
            *sender.lock().unwrap_or_else(PoisonError::into_inner) = Some(requests);
            ReceiverStream::new(outbound)
        };
        let send = |service, request| async move { generated(service).get_stream(request).await };
        let opened = client.open(message, send).await?;
        let requests = sender.into_inner().unwrap_or_else(PoisonError::into_inner);
        let pending = Arc::new(PendingReads::new());
        let reader = tokio::spawn(deliver(opened.response, Arc::clone(&pending)));
        Ok(ReadStream {
            requests: requests.expect("an attempt that succeeded has made its message"),
            pending,
            permits: Semaphore::new(window),
            reader,
            timeout: client.timeout(),
            request_id: opened.request_id,
            address: opened.address,
            timeline: opened.timeline,
        })
    }

    /// Reads one secret; waits for its turn when the window is full.
    ///
    /// # Errors
    /// When the cluster refuses this read, or the stream has ended.
    pub async fn read(&self, request: v1::GetRequest) -> Result<v1::GetResponse, ClientError> {
        let result = tokio::time::timeout(self.timeout, self.send_read(request)).await;
        let result = result.unwrap_or_else(|_| Err(Status::deadline_exceeded(format!("no answer within {:?}", self.timeout))));
        result.map_err(|status| ClientError::from_status(&status, self.request_id, &self.address, 1))
    }

    async fn send_read(&self, request: v1::GetRequest) -> ReadResult {
        let _permit = self.permits.acquire().await.map_err(|_| stream_ended())?;
        self.timeline.check()?;
        let (id, receiver) = self.pending.register()?;
        let _guard = ReadGuard { pending: &self.pending, id };
        let sent = self.requests.send(v1::GetStreamRequest { id, get: Some(request) }).await;
        sent.map_err(|_| stream_ended())?;
        receiver.await.map_err(|_| stream_ended())?
    }
}

impl Drop for ReadStream {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

impl fmt::Debug for ReadStream {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ReadStream").field("address", &self.address).finish_non_exhaustive()
    }
}

/// Unregisters a read on drop, so that a cancelled one does not leak.
struct ReadGuard<'a> {
    pending: &'a PendingReads,
    id: u64,
}

impl Drop for ReadGuard<'_> {
    fn drop(&mut self) {
        self.pending.state().reads.remove(&self.id);
    }
}

impl PendingReads {
    fn new() -> PendingReads {
        PendingReads(Mutex::new(State { next_id: 1, reads: HashMap::new(), ended: None }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn register(&self) -> Result<(u64, oneshot::Receiver<ReadResult>), Status> {
        let mut state = self.state();
        if let Some(status) = &state.ended {
            return Err(status.clone());
        }
        let id = state.next_id;
        state.next_id += 1;
        let (sender, receiver) = oneshot::channel();
        state.reads.insert(id, sender);
        Ok((id, receiver))
    }

    fn complete(&self, message: v1::GetStreamResponse) {
        let read = self.state().reads.remove(&message.id);
        if let Some(read) = read {
            // The read may have been cancelled.
            let _ = read.send(into_result(message.result));
        }
    }

    fn fail_all(&self, status: &Status) {
        let mut state = self.state();
        state.ended = Some(status.clone());
        for (_, read) in state.reads.drain() {
            let _ = read.send(Err(status.clone()));
        }
    }
}

async fn deliver(mut messages: Streaming<v1::GetStreamResponse>, pending: Arc<PendingReads>) {
    let end = loop {
        match messages.next().await {
            Some(Ok(message)) => pending.complete(message),
            Some(Err(status)) => break status,
            None => break stream_ended(),
        }
    };
    pending.fail_all(&end);
}

fn into_result(result: Option<v1::GetManyResult>) -> ReadResult {
    match result.and_then(|result| result.result) {
        Some(get_many_result::Result::Found(found)) => Ok(found),
        Some(get_many_result::Result::Refused(refusal)) => Err(Status::new(Code::from(refusal.code), refusal.message)),
        None => Err(Status::internal("the node returned an empty response to a read")),
    }
}

fn stream_ended() -> Status {
    Status::unavailable("the stream of reads has ended")
}
