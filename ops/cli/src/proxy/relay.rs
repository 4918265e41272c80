//! Turns one HTTP request of the program into a call to a node, and streams both bodies.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::{
    Request, Response, StatusCode, Version,
    body::{Body as _, Frame, Incoming},
    header::{self, HeaderName, HeaderValue},
};
use proto_client::{Client, ProxyBody, v1};
use tokio::sync::watch;

use super::{
    definitions::Definition,
    links::Links,
    refusal::{Body, ERROR_HEADER, Format, Refusal},
};
use crate::output::Output;

/// The number of the call's audit record.
const RECORD_HEADER: HeaderName = HeaderName::from_static("holdfast-record");
/// Request headers that are meant for the listener.
const LOCAL_HEADERS: [HeaderName; 3] = [header::PROXY_AUTHORIZATION, header::EXPECT, header::HOST];
/// How long the rest of a request is discarded after its call has ended.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(30);

/// The calls of one proxy.
pub(super) struct Relay {
    pub(super) definition: Definition,
    pub(super) base_url: String,
    /// It has the newest token.
    pub(super) client: watch::Receiver<Client>,
    pub(super) out: Output,
}

/// How a request names the upstream server.
#[derive(Clone, Copy)]
pub(super) enum Via {
    Origin,
    /// The path begins with this much of the base URL.
    BaseUrl {
        prefix_bytes: usize,
    },
}

/// A request's body. `None` once it has ended.
struct RequestBody(Option<Incoming>);

impl Relay {
    pub(super) async fn relay(&self, request: Request<Incoming>, via: Via) -> Response<Body> {
        let format = Format::of(&request);
        self.call(request, via).await.unwrap_or_else(|refusal| {
            let refusal = refusal.for_proxy(&self.definition.proxy.name);
            self.out.warn(&refusal.message);
            refusal.into_response(format)
        })
    }

    async fn call(&self, request: Request<Incoming>, via: Via) -> Result<Response<Body>, Refusal> {
        let (parts, body) = request.into_parts();
        let body = (!body.is_end_stream()).then(|| RequestBody(Some(body)).boxed());
        if parts.version < Version::HTTP_11 {
            let message = "HTTP/1.0 cannot tell a broken response from a complete one; use HTTP/1.1";
            return Err(Refusal::new(StatusCode::HTTP_VERSION_NOT_SUPPORTED, "invalid-request", message));
        }
        let target = parts.uri.path_and_query().map_or("", |target| target.as_str());
        let target = if let Via::BaseUrl { prefix_bytes } = via { &target[prefix_bytes..] } else { target };
        let headers = parts.headers.iter().filter(|(name, _)| !LOCAL_HEADERS.contains(name));
        let proxy = &self.definition.proxy;
        let head = v1::ProxyRequestHead {
            environment: proxy.environment.clone(),
            name: proxy.name.clone(),
            method: parts.method.to_string(),
            target: if target.starts_with(['/', '*']) { target.to_owned() } else { format!("/{target}") },
            headers: headers
                .map(|(name, value)| v1::ProxyHeader { name: name.to_string(), value: Bytes::copy_from_slice(value.as_bytes()) })
                .collect(),
            url: proxy.url.clone(),
        };
        let client = self.client.borrow().clone();
        let (head, body) = client.proxies().call(head, body).await.map_err(|error| Refusal::from_call(&error))?;
        self.response(head, body, via)
            .ok_or_else(|| Refusal::new(StatusCode::BAD_GATEWAY, "upstream-failed", "the response is not valid HTTP"))
    }

    fn response(&self, head: v1::ProxyResponseHead, body: ProxyBody, via: Via) -> Option<Response<Body>> {
        let status = StatusCode::from_u16(head.status.try_into().ok()?).ok().filter(|status| !status.is_informational())?;
        let mut response = Response::new(self.response_body(body));
        *response.status_mut() = status;
        let links = Links { origin: &self.definition.origin, base_url: &self.base_url };
        for v1::ProxyHeader { name, value } in head.headers {
            let name = HeaderName::try_from(name).ok()?;
            let value = match std::str::from_utf8(&value).ok().filter(|_| matches!(via, Via::BaseUrl { .. })) {
                Some(text) if name == header::LINK => links.rewrite_list(text).into(),
                Some(text) if name == header::LOCATION => links.rewrite_url(text).into(),
                _ => value,
            };
            response.headers_mut().try_append(name, HeaderValue::from_maybe_shared(value).ok()?).ok()?;
        }
        // Only this process may say that it refused a call.
        response.headers_mut().remove(ERROR_HEADER);
        response.headers_mut().insert(RECORD_HEADER, head.index.into());
        Some(response)
    }

    /// An error makes hyper close the connection without the last chunk, so that the response does not look complete.
    fn response_body(&self, body: ProxyBody) -> Body {
        let name = self.definition.proxy.name.clone();
        let out = self.out.clone();
        let frames = body.then(move |chunk| {
            if let Err(error) = &chunk {
                out.warn(&format!("proxy {name}: the response broke off: {error}"));
            }
            async move {
                if chunk.is_err() {
                    // hyper first sends what it has buffered. A client that has received nothing might repeat the request.
                    tokio::task::yield_now().await;
                }
                chunk.map(Frame::data).map_err(io::Error::other)
            }
        });
        StreamBody::new(frames).boxed_unsync()
    }
}

impl Stream for RequestBody {
    type Item = io::Result<Bytes>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<io::Result<Bytes>>> {
        let Some(body) = &mut self.0 else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if !matches!(frame, Some(Ok(_))) {
            self.0 = None;
        }
        // Trailers are dropped.
        Poll::Ready(frame.map(|frame| frame.map(|frame| frame.into_data().unwrap_or_default()).map_err(io::Error::other)))
    }
}

/// Many clients read the response only after they have sent the whole request. If the connection were closed before that, they would
/// report a broken pipe instead of an early response.
impl Drop for RequestBody {
    fn drop(&mut self) {
        let (Some(mut body), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) else { return };
        // The task ends with the request's connection at the latest.
        runtime.spawn(tokio::time::timeout(DISCARD_TIMEOUT, async move { while let Some(Ok(_)) = body.frame().await {} }));
    }
}
