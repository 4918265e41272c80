//! The request of a proxy call as messages. Its beginning is kept, so that another node can get it if the first one sent nothing.

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker, ready},
};

use futures::{
    Stream, StreamExt,
    stream::{self, BoxStream},
};
use proto::v1;
use tokio::sync::{Semaphore, SemaphorePermit};
use tonic::codegen::Bytes;

/// The contract's limit for the body in one message.
const CHUNK_BYTES_MAX: usize = 64 << 10;
/// More than can leave before a node's refusal arrives: its flow-control window of 4 MiB, and the send buffer.
const REPLAY_BYTES_MAX: usize = 6 << 20;
/// What a kept message counts besides its body, so that tiny chunks are bounded too.
const MESSAGE_OVERHEAD_BYTES: usize = 256;

/// Each call may keep this much, whatever the others keep.
const OWN_BYTES_MAX: usize = 256 << 10;
const SHARED_BYTES_MAX: usize = 24 << 20;

/// What all calls of this process may keep beyond their own bytes. A call that gets nothing of it goes on, but cannot be repeated.
static SHARED_BYTES: Semaphore = Semaphore::const_new(SHARED_BYTES_MAX);

/// Dropping it ends the stream of the current attempt, and drops the body.
pub(crate) struct Upload(Arc<Mutex<State>>);

struct State {
    /// `None` once it has ended or failed.
    body: Option<BoxStream<'static, io::Result<Bytes>>>,
    /// Read from the body, but not yet in a message.
    rest: Bytes,
    /// Every message so far, unless some were discarded.
    kept: Vec<v1::ProxyCallRequest>,
    kept_bytes: usize,
    /// Its part of [`SHARED_BYTES`].
    permits: Vec<SemaphorePermit<'static>>,
    can_replay: bool,
    /// The stream of any other attempt has ended.
    attempt: u32,
    /// How many messages the current attempt has taken.
    position: usize,
    is_complete: bool,
    waker: Option<Waker>,
}

impl Upload {
    pub(crate) fn new(head: v1::ProxyRequestHead, body: Option<BoxStream<'static, io::Result<Bytes>>>) -> Upload {
        let first = v1::ProxyCallRequest { head: Some(head), body: Bytes::new(), end: body.is_none() };
        Upload(Arc::new(Mutex::new(State {
            body,
            rest: Bytes::new(),
            kept: vec![first],
            kept_bytes: 0,
            permits: Vec::new(),
            can_replay: true,
            attempt: 0,
            position: 0,
            is_complete: false,
            waker: None,
        })))
    }

    /// The messages of the current attempt, from the first one.
    pub(crate) fn messages(&self) -> impl Stream<Item = v1::ProxyCallRequest> + Send + use<> {
        let shared = Arc::clone(&self.0);
        let attempt = lock(&shared).attempt;
        stream::poll_fn(move |context| {
            let mut state = lock(&shared);
            if state.attempt != attempt {
                return Poll::Ready(None);
            }
            state.waker = Some(context.waker().clone());
            let message = ready!(state.poll_message(context));
            state.position += usize::from(message.is_some());
            state.is_complete |= message.as_ref().is_some_and(|message| message.end);
            Poll::Ready(message)
        })
    }

    /// Ends the stream of the current attempt. Returns whether the connection has taken any of its messages.
    pub(crate) fn end_attempt(&self) -> bool {
        let mut state = lock(&self.0);
        state.attempt += 1;
        state.is_complete = false;
        state.waker.take().into_iter().for_each(Waker::wake);
        std::mem::take(&mut state.position) > 0
    }

    /// Frees the kept messages, once the current attempt has taken them.
    pub(crate) fn forbid_replay(&self) {
        let mut state = lock(&self.0);
        state.can_replay = false;
        if state.position >= state.kept.len() {
            state.discard();
        }
    }

    /// Whether another attempt could get the whole request.
    pub(crate) fn can_replay(&self) -> bool {
        lock(&self.0).can_replay
    }

    /// Whether the current attempt has taken the last message.
    pub(crate) fn is_complete(&self) -> bool {
        lock(&self.0).is_complete
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.end_attempt();
        // The connection may keep the stream, and with it the state, for much longer.
        lock(&self.0).discard();
        let body = lock(&self.0).body.take();
        drop(body);
    }
}

impl State {
    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Option<v1::ProxyCallRequest>> {
        if let Some(message) = self.kept.get(self.position) {
            return Poll::Ready(Some(message.clone()));
        }
        while self.rest.is_empty() {
            let Some(body) = &mut self.body else { return Poll::Ready(None) };
            match ready!(body.poll_next_unpin(context)) {
                Some(Ok(chunk)) => self.rest = chunk,
                Some(Err(_)) => {
                    // Without `end`, the node aborts the upstream request.
                    self.body = None;
                    self.can_replay = false;
                }
                None => {
                    self.body = None;
                    return Poll::Ready(Some(self.keep(v1::ProxyCallRequest { end: true, ..Default::default() })));
                }
            }
        }
        let body = self.rest.split_to(self.rest.len().min(CHUNK_BYTES_MAX));
        Poll::Ready(Some(self.keep(v1::ProxyCallRequest { body, ..Default::default() })))
    }

    fn keep(&mut self, message: v1::ProxyCallRequest) -> v1::ProxyCallRequest {
        let bytes = message.body.len() + MESSAGE_OVERHEAD_BYTES;
        self.kept_bytes = self.kept_bytes.saturating_add(bytes);
        self.can_replay &= self.kept_bytes <= REPLAY_BYTES_MAX;
        if self.can_replay && self.kept_bytes > OWN_BYTES_MAX {
            let permit = u32::try_from(bytes).ok().and_then(|bytes| SHARED_BYTES.try_acquire_many(bytes).ok());
            self.can_replay = permit.is_some();
            self.permits.extend(permit);
        }
        if self.can_replay {
            self.kept.push(message.clone());
        } else {
            self.discard();
        }
        message
    }

    fn discard(&mut self) {
        self.kept = Vec::new();
        self.permits = Vec::new();
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
