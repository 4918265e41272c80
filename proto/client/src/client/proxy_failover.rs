//! The failover of a proxy call. The upstream server knows no request ids, so a call is repeated only if it certainly was not sent.

use std::{error::Error, io, time::Duration};

use futures::stream::BoxStream;
use proto::v1::{self, proxies_client::ProxiesClient};
use proto_reason::Reason;
use tokio::time::{Instant, timeout_at};
use tonic::{
    Status, Streaming,
    body::Body,
    codegen::{Bytes, http},
    metadata::MetadataMap,
};
use tower::ServiceExt;
use uuid::Uuid;

use super::{Client, Failure, Node, TimeoutScope, request};
use crate::{
    connection::{FAILOVER_DELAY, Link},
    details::ErrorDetails,
    error::ClientError,
    gateway::GatewayFilter,
    node_choice::Hint,
    ping_timeout::PING_TIMEOUT_MAX,
    proxy_call::{LeasedLink, ProxyBody, Upload},
    retry,
    services::Proxies,
};

/// Any response to it shows that the connection is alive. It is not recorded.
const PROBE_PATH: &str = "/grpc.health.v1.Health/Check";

/// A call whose response has begun.
struct Opened {
    metadata: MetadataMap,
    head: v1::ProxyResponseHead,
    first: Bytes,
    messages: Streaming<v1::ProxyCallResponse>,
}

impl Proxies<'_> {
    /// Makes one HTTPS request with a proxy's key, and returns when the response begins. An error in `body` aborts the request.
    ///
    /// The client's timeout limits only the search for a node. The node limits the wait for the upstream server.
    /// The attempts of one call have consecutive request ids, from the one given to [`Client::with_request_id`], if any.
    ///
    /// # Errors
    /// If the cluster refuses, no node responds, or the upstream server fails. [`ClientError::outcome_unknown`] says whether that server
    /// may have received the request.
    pub async fn call(
        &self,
        head: v1::ProxyRequestHead,
        body: Option<BoxStream<'static, io::Result<Bytes>>>,
    ) -> Result<(v1::ProxyResponseHead, ProxyBody), ClientError> {
        self.0.call_proxy(Upload::new(head, body)).await
    }
}

impl Client {
    async fn call_proxy(&self, upload: Upload) -> Result<(v1::ProxyResponseHead, ProxyBody), ClientError> {
        let deadline = Instant::now() + self.timeout;
        let first_id = self.request_id.unwrap_or_else(Uuid::now_v7);
        let mut last_failure: Option<Failure> = None;
        let choice = self.choice.begin();
        for attempt in 1_u32.. {
            let index = (choice.first + attempt as usize - 1) % self.nodes.len();
            let node = &self.nodes[index];
            let has_others = (attempt as usize) < self.nodes.len();
            // Each attempt is a use of its own, so it must not be taken for a repetition of an earlier one.
            let request_id = Uuid::from_u128(first_id.as_u128().wrapping_add((attempt - 1).into()));
            let mut link = node.proxy_links.lease(|| Link::new(&node.endpoint, node.dialer.as_ref(), PING_TIMEOUT_MAX));
            let probe_deadline = if has_others { deadline.min(Instant::now() + FAILOVER_DELAY) } else { deadline };
            let status = match self.open_proxy_call(&link, probe_deadline, request_id, &upload).await {
                Ok(Opened { metadata, head, first, messages }) => {
                    let addresses = self.nodes.iter().map(|node| node.address.as_str());
                    choice.record_success(index, Hint::parse(&metadata, index, addresses));
                    self.credentials.timelines.observe(&metadata);
                    link.record_answer();
                    upload.forbid_replay();
                    let address = node.address.clone();
                    return Ok((head, ProxyBody { first, messages, upload, link: Some(link), request_id, address }));
                }
                Err(status) => status,
            };
            self.credentials.timelines.observe(status.metadata());
            let is_link_reusable = upload.is_complete();
            let may_be_sent = upload.end_attempt() && !status.metadata().contains_key(proto::NOT_SENT_METADATA);
            let reason = ErrorDetails::from_status(&status).reason();
            let is_busy = matches!(reason, Some(Reason::ProxyBusy { .. }));
            let has_node_failed =
                retry::is_retryable(&status) && !is_busy && !matches!(reason, Some(Reason::UpstreamFailed { .. }));
            if has_node_failed {
                choice.record_failure(index);
            } else {
                choice.record_success(index, None);
            }
            node.settle(link, &status, is_link_reusable);
            let error = ClientError::from_status(&status, request_id, &node.address, attempt);
            let error = ClientError { outcome_unknown: may_be_sent, ..error };
            if may_be_sent || !(has_node_failed || (is_busy && has_others)) {
                return Err(error);
            }
            let failure = Failure::new(&status, error).merge(last_failure);
            let resume = Instant::now() + if has_others { Duration::ZERO } else { retry::delay(attempt) };
            if resume >= deadline || !upload.can_replay() {
                return Err(failure.error);
            }
            last_failure = Some(failure);
            tokio::time::sleep_until(resume).await;
        }
        unreachable!("attempts end by an answer, a refusal or the deadline")
    }

    /// One attempt, up to the first message. A node may send its gRPC headers before it knows the outcome.
    async fn open_proxy_call(
        &self,
        leased: &LeasedLink,
        probe_deadline: Instant,
        request_id: Uuid,
        upload: &Upload,
    ) -> Result<Opened, Status> {
        if leased.needs_probe() {
            let silent =
                |_| Status::from_error(Box::new(tonic::ConnectError(Box::new(io::Error::from(io::ErrorKind::TimedOut)))));
            timeout_at(probe_deadline, self.probe(&leased.link)).await.map_err(silent)??;
        }
        let request = request(request_id, TimeoutScope::StreamOpen, probe_deadline).map(|()| upload.messages());
        let mut generated = ProxiesClient::new(self.with_credentials(GatewayFilter(leased.link.channel.clone())));
        let (metadata, mut messages, _) = generated.call(request).await?.into_parts();
        match messages.message().await? {
            Some(v1::ProxyCallResponse { head: Some(head), body }) => Ok(Opened { metadata, head, first: body, messages }),
            _ => Err(Status::internal("the node's response has no head")),
        }
    }

    async fn probe(&self, link: &Link) -> Result<(), Status> {
        let request = http::Request::post(PROBE_PATH).header(http::header::CONTENT_TYPE, "application/grpc").body(Body::empty());
        let request = request.expect("the path and the header are valid");
        let response = self.with_credentials(link.channel.clone()).oneshot(request).await;
        response.map(drop).map_err(|error| Status::from_error(Box::new(error)))
    }
}

impl Node {
    /// Keeps or closes the connections after a failed attempt on `link`.
    fn settle(&self, mut link: LeasedLink, status: &Status, is_link_reusable: bool) {
        if status.source().is_some() || retry::is_redirect(status) {
            self.proxy_links.clear();
        } else if is_link_reusable {
            link.record_answer();
            link.release();
        }
    }
}
