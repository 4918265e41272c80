//! Sends one request to an upstream server, once, and streams its response to the caller.
//!
//! The exchange is a task of its own, so that its timeouts also apply while the caller reads nothing. Dropping the response stream
//! aborts it, and with it the upstream request.

use super::echo::EchoReport;
use super::headers::filter_response;
use super::limits::{
    CHUNK_BYTES_MAX, CONNECT_TIMEOUT, HEADERS_MAX, IDLE_CONNECTIONS_MAX, LATE_UPLOAD_TIMEOUT, QUEUED_MESSAGES_MAX,
};
use super::metrics::Outcome;
use super::progress::{Progress, grace_expired};
use super::response_mask::ResponseMask;
use super::slots::Slot;
use super::upload::{Chunk, Upload};
use bytes::Bytes;
use futures::future::FusedFuture;
use futures::{FutureExt, Stream};
use node_core::gate::Gate;
use node_core::status::{Code, Refused};
use node_domain::Reason;
use node_services::outgoing::error_chain;
use node_services::request::Reply;
use proto::v1;
use proto_time::duration::exact;
use reqwest::{Client, ClientBuilder, Method, Request, StatusCode};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// A recorded call that is ready to be sent.
pub(super) struct Exchange {
    pub(super) client: Client,
    /// With the key, and without its body.
    pub(super) request: Request,
    pub(super) upload: Upload,
    pub(super) first_chunk: Chunk,
    pub(super) mask: ResponseMask,
    pub(super) echo: EchoReport,
    pub(super) progress: Progress,
    pub(super) idle_timeout: Duration,
    pub(super) gate: Gate,
    pub(super) slot: Slot,
    pub(super) outcome: Outcome,
}

/// The messages for the caller. They end with an error unless the response was complete.
pub(crate) struct Responses {
    messages: mpsc::Receiver<v1::ProxyCallResponse>,
    task: JoinSet<Reply<()>>,
}

/// Masks a response on its way to the caller.
struct Download<'a> {
    origin: &'a str,
    record: u64,
    mask: ResponseMask,
    /// `None` once an echo was reported.
    echo: Option<EchoReport>,
    progress: &'a Progress,
    messages: mpsc::Sender<v1::ProxyCallResponse>,
}

/// With HTTP/1.1 each call has its own connection, so one that stalls or breaks affects no other.
pub(super) fn configure_client(builder: ClientBuilder) -> ClientBuilder {
    builder
        .https_only(true)
        .http1_only()
        .http1_max_headers(HEADERS_MAX)
        .retry(reqwest::retry::never())
        .connect_timeout(CONNECT_TIMEOUT)
        .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
}

pub(super) fn upstream_failed(detail: String) -> Refused {
    Refused::with_reason(Code::Unavailable, Reason::UpstreamFailed { detail })
}

impl Exchange {
    /// From here on, the upstream server may receive the request.
    pub(super) fn start(self) -> Responses {
        let (sender, messages) = mpsc::channel(QUEUED_MESSAGES_MAX);
        let mut task = JoinSet::new();
        task.spawn(self.run(sender));
        Responses { messages, task }
    }

    async fn run(self, messages: mpsc::Sender<v1::ProxyCallResponse>) -> Reply<()> {
        let Exchange { client, mut request, upload, first_chunk, mask, echo, progress, idle_timeout, gate, slot, mut outcome } =
            self;
        let proxy = echo.proxy.clone();
        let origin = proxy.settings.origin.as_str();
        let (body, feed) = upload.into_body(first_chunk, &progress);
        *request.body_mut() = Some(body);
        let download = Download { origin, record: echo.record, mask, echo: Some(echo), progress: &progress, messages };
        let result = tokio::select! {
            biased;
            result = both_directions(feed, download.run(client, request), &progress) => result,
            () = progress.stalled(idle_timeout) => Err(upstream_failed(format!(
                "the call to {origin} was aborted, because no data passed for {} (setting limits.proxy_idle_ms)",
                exact(idle_timeout.as_millis() as u64)
            ))),
            () = grace_expired(&gate) => {
                Err(Refused::unavailable(format!("the call to {origin} was aborted, because this node is drained or stopping")))
            }
        };
        outcome.set(&result);
        drop(slot);
        result
    }
}

/// A server may respond before it has read the request's body, so both run at once.
async fn both_directions(
    upload: impl Future<Output = Reply<()>>,
    download: impl Future<Output = Reply<StatusCode>>,
    progress: &Progress,
) -> Reply<()> {
    let mut upload = pin!(upload.fuse());
    let mut download = pin!(download);
    let status = loop {
        tokio::select! {
            biased;
            uploaded = &mut upload => uploaded?,
            status = &mut download => break status?,
        }
    };
    // A server that has accepted the request may still be reading it.
    if status.is_success() && !upload.is_terminated() {
        tokio::select! {
            _ = upload => {}
            () = progress.stalled(LATE_UPLOAD_TIMEOUT) => {}
        }
    }
    Ok(())
}

impl Download<'_> {
    async fn run(mut self, client: Client, request: Request) -> Reply<StatusCode> {
        let origin = self.origin;
        let is_head = request.method() == Method::HEAD;
        let began = Instant::now();
        let mut response = client.execute(request).await.map_err(|error| request_failed(origin, error))?;
        metrics::histogram!("holdfast_proxy_upstream_seconds").record(began.elapsed());
        let status = response.status();
        let unusable = |why: &str| upstream_failed(format!("{origin} answered with status {}, but {why}", status.as_u16()));
        if status.is_informational() {
            return Err(unusable("a proxy cannot switch protocols"));
        }
        let has_body = !is_head && !matches!(status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
        filter_response(response.headers_mut(), has_body).map_err(|why| unusable(&why))?;
        let headers = self.mask.headers(response.headers());
        let head = v1::ProxyResponseHead { status: status.as_u16().into(), headers, index: self.record };
        self.progress.advance(0).await;
        self.send(Some(head), Bytes::new()).await?;
        let broken = |error: reqwest::Error| unusable(&format!("its response broke off: {}", error_chain(&error.without_url())));
        let counter = metrics::counter!("holdfast_proxy_bytes_total", "direction" => "response");
        while let Some(received) = response.chunk().await.map_err(broken)? {
            counter.increment(received.len() as u64);
            for chunk in received.chunks(CHUNK_BYTES_MAX) {
                self.progress.advance(chunk.len()).await;
                let masked = self.mask.chunk(chunk);
                self.send(None, masked).await?;
            }
        }
        let rest = self.mask.finish();
        self.send(None, rest).await?;
        Ok(status)
    }

    /// Reports an echo before the caller can see it, so that hanging up does not prevent the alert.
    async fn send(&mut self, head: Option<v1::ProxyResponseHead>, body: Bytes) -> Reply<()> {
        if self.mask.has_echo()
            && let Some(echo) = self.echo.take()
        {
            Box::pin(echo.submit()).await;
        }
        if head.is_none() && body.is_empty() {
            return Ok(());
        }
        self.messages.send(v1::ProxyCallResponse { head, body }).await.map_err(|_| Refused::cancelled("the caller has hung up"))
    }
}

fn request_failed(origin: &str, error: reqwest::Error) -> Refused {
    let is_unsent = error.is_connect() || error.is_builder();
    let cause = error_chain(&error.without_url());
    if is_unsent {
        Refused::NotSent(Box::new(upstream_failed(format!("the node cannot connect to {origin}: {cause}"))))
    } else {
        upstream_failed(format!("{origin} did not answer, but may have received the request: {cause}"))
    }
}

impl Stream for Responses {
    type Item = Reply<v1::ProxyCallResponse>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if let Some(message) = ready!(self.messages.poll_recv(context)) {
            return Poll::Ready(Some(Ok(message)));
        }
        Poll::Ready(match ready!(self.task.poll_join_next(context)) {
            None | Some(Ok(Ok(()))) => None,
            Some(Ok(Err(refused))) => Some(Err(refused)),
            Some(Err(error)) => Some(Err(Refused::fault("run a proxy call", &error))),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxies::progress::Turns;
    use std::future;

    #[tokio::test(start_paused = true)]
    async fn an_early_refusal_ends_the_call_and_an_early_success_waits_while_the_upload_moves() {
        for (status, seconds) in [(StatusCode::PAYLOAD_TOO_LARGE, 0), (StatusCode::OK, 5 + LATE_UPLOAD_TIMEOUT.as_secs())] {
            let progress = Progress::new(Turns::new());
            let upload = async {
                for _ in 0..5 {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    progress.advance(1).await;
                }
                future::pending().await
            };
            let began = Instant::now();
            both_directions(upload, future::ready(Ok(status)), &progress).await.unwrap();
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }
}
