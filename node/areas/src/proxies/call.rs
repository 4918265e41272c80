//! The handler of `Proxies.Call`, up to the moment at which the request may be sent.
//!
//! Every error that it returns tells the caller that nothing was sent (`node/services/src/connections/not_sent.rs`). So nothing may
//! fail or wait after `Exchange::start`.

use super::credential::Credential;
use super::echo::EchoReport;
use super::exchange::{Exchange, Responses, upstream_failed};
use super::headers::RequestHeaders;
use super::limits::FIRST_MESSAGE_TIMEOUT;
use super::metrics::Outcome;
use super::progress::Progress;
use super::slots::Slot;
use super::upload::{Chunk, Requests, Upload};
use super::{Proxies, to_command};
use futures::{StreamExt, stream};
use node_core::engine::{SubmitError, View};
use node_core::status::Refused;
use node_domain::areas::proxies::{Origin, ProxiesCommand, Proxy, ProxyRequest};
use node_domain::decide::ProxyCall;
use node_domain::ids::{EnvironmentName, IdentityName};
use node_domain::operation::Operation;
use node_domain::{CommandReply, Reason, Rejection};
use node_services::api::convert;
use node_services::request::grpc::{Messages, next_message};
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use reqwest::header::{CONTENT_LENGTH, HeaderMap, HeaderValue, TRANSFER_ENCODING};
use reqwest::{Method, Request, Url};
use std::sync::Arc;

/// The checked head of a call.
struct ParsedHead {
    environment: EnvironmentName,
    name: IdentityName,
    request: ProxyRequest,
    origin: Option<Origin>,
    headers: RequestHeaders,
}

/// A call whose record has committed.
struct RecordedCall {
    cleared: ProxyCall,
    view: Arc<View>,
    head: v1::ProxyRequestHead,
    headers: RequestHeaders,
    upload: Upload,
    first_chunk: Chunk,
    slot: Option<Slot>,
}

impl Proxies {
    pub(super) async fn call(&self, call: Call<Messages<v1::ProxyCallRequest>>) -> Reply<Responses> {
        let services = &self.services;
        if services.gate.is_closed() {
            return Err(services.gate.refusal());
        }
        let (call, messages) = call.replace_message(());
        let (head, requests) = read_head(messages).await?;
        let (caller, head) = services.receive(call.replace_message(head).0, Operation::SecretUse);
        let parsed = match parse(&head) {
            Ok(parsed) => parsed,
            Err(rejection) => return Err(self.record_refusal(&caller, &head, rejection).await),
        };
        services.check_live()?;
        let slot = self.slot_if_permitted(&caller, &parsed)?;
        let mut upload = Upload::new(requests, parsed.headers.content_length);
        let first_chunk = upload.first_chunk().await?;

        let (cleared, view) = self.record_use(&caller, &head, &parsed).await?;
        let recorded = RecordedCall { cleared, view, head, headers: parsed.headers, upload, first_chunk, slot };
        let exchange = self.prepare(&caller, recorded).await;
        Ok(exchange.inspect_err(|_| Outcome::count_failure())?.start())
    }

    async fn prepare(&self, caller: &Caller, recorded: RecordedCall) -> Reply<Exchange> {
        let RecordedCall { cleared, view, head, headers, upload, first_chunk, slot } = recorded;
        let ProxyCall { readable, proxy, .. } = cleared;
        let services = &self.services;
        let settings = &proxy.settings;
        let token = caller.token_for_reply(&view)?;
        let slot = slot.map_or_else(|| self.slots.take(view.state.proxy_allowance(token, &proxy)), Ok)?;
        let record = readable.index.0;
        let pooled = self.clients.client(settings.origin.as_str(), &settings.upstream_ca).await.map_err(upstream_failed)?;
        let value = services.read_version(&view, &proxy.environment, readable).await?.value;
        let Credential { name, value, mask } = Credential::new(value.as_ref(), &settings.field, &settings.header)
            .map_err(|why| Refused::failed_precondition(format!("the secret of proxy {} cannot be sent: {why}", proxy.name)))?;
        let request = build_request(&proxy, &head, headers.with_key(name, value), &first_chunk)?;
        // The client checked this only when it was built, and the cluster may have been superseded since.
        services.check_live()?;
        Ok(Exchange {
            client: pooled.client,
            request,
            upload,
            first_chunk,
            mask,
            echo: EchoReport { services: services.clone(), proxy: proxy.clone(), caller: token.principal.clone(), record },
            progress: Progress::new(self.turns.clone()),
            idle_timeout: self.idle_timeout,
            gate: services.gate.clone(),
            slot,
            outcome: Outcome::pending(),
        })
    }

    /// Takes a slot before the record, so that a busy node records nothing. A caller without permission gets none, and is refused by
    /// the leader unless this node's state is outdated.
    fn slot_if_permitted(&self, caller: &Caller, parsed: &ParsedHead) -> Reply<Option<Slot>> {
        let view = self.services.view();
        let proxy = view.state.areas().proxies.get(&parsed.environment, &parsed.name);
        let (Ok(()), Ok(token), Some(proxy)) = (caller.check_admitted(), caller.token(&view), proxy) else { return Ok(None) };
        if !view.state.may_use_proxy(&caller.access(&view, token), proxy) {
            return Ok(None);
        }
        self.slots.take(view.state.proxy_allowance(token, proxy)).map(Some)
    }

    async fn record_use(
        &self,
        caller: &Caller,
        head: &v1::ProxyRequestHead,
        parsed: &ParsedHead,
    ) -> Reply<(ProxyCall, Arc<View>)> {
        let command = to_command(ProxiesCommand::Use {
            environment: parsed.environment.clone(),
            name: parsed.name.clone(),
            request: parsed.request.clone(),
            origin: parsed.origin.clone(),
        });
        let decided = self.services.try_submit(caller, head, Ok(command)).await.map_err(as_unsent)?;
        let committed =
            decided.map_err(|rejection| self.services.refusal(caller, with_allowing_rule(rejection, &parsed.request)))?;
        match committed.reply {
            CommandReply::Proxy(cleared) => Ok((*cleared, committed.view)),
            // A use leaves no receipt, so only a change can have answered for this id.
            _ => Err(Refused::failed_precondition("this request id was used for another request")),
        }
    }

    async fn record_refusal(&self, caller: &Caller, head: &v1::ProxyRequestHead, rejection: Rejection) -> Refused {
        let recorded = self.services.submit(caller, head, Err(rejection.clone())).await;
        recorded.err().map_or_else(|| rejection.into(), as_unsent)
    }
}

/// The head, and all messages for their parts of the body.
async fn read_head(mut messages: Messages<v1::ProxyCallRequest>) -> Reply<(v1::ProxyRequestHead, Requests)> {
    let seconds = FIRST_MESSAGE_TIMEOUT.as_secs();
    let first = tokio::time::timeout(FIRST_MESSAGE_TIMEOUT, next_message(&mut messages)).await;
    let first =
        first.map_err(|_| Refused::invalid_argument(format!("the first message did not arrive within {seconds} s")))??;
    let mut first = first.unwrap_or_default();
    let head = first.head.take().ok_or_else(|| Refused::invalid_argument("the first message of a proxy call needs a head"))?;
    let rest =
        stream::unfold(messages, |mut messages| async move { Some((next_message(&mut messages).await.transpose()?, messages)) });
    Ok((head, stream::iter([Ok(first)]).chain(rest).boxed()))
}

fn parse(head: &v1::ProxyRequestHead) -> Result<ParsedHead, Rejection> {
    Ok(ParsedHead {
        environment: convert::environment(&head.environment)?,
        name: IdentityName::parse(&head.name)?,
        request: ProxyRequest::parse(&head.method, &head.target)?,
        origin: convert::optional(&head.url, Origin::parse)?,
        headers: RequestHeaders::parse(&head.headers)?,
    })
}

/// The rules have refused dot segments and backslashes, so the URL parser changes no segment. It only percent-encodes a few
/// characters, such as `"` and `{`.
fn build_request(proxy: &Proxy, head: &v1::ProxyRequestHead, mut headers: HeaderMap, first: &Chunk) -> Reply<Request> {
    let url = Url::parse(&[proxy.settings.origin.as_str(), &head.target].concat()).ok();
    let parsed = Method::from_bytes(head.method.as_bytes()).ok().zip(url);
    let (method, url) = parsed.ok_or_else(|| Refused::invalid_argument("the request's method or path is invalid"))?;
    // Left to itself, the HTTP library drops the streamed body of a GET, and gives an empty POST no length, which some servers refuse.
    if !headers.contains_key(CONTENT_LENGTH) {
        if !first.is_last {
            headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        } else if matches!(method, Method::POST | Method::PUT | Method::PATCH) {
            headers.insert(CONTENT_LENGTH, first.bytes.len().into());
        }
    }
    let mut request = Request::new(method, url);
    *request.headers_mut() = headers;
    Ok(request)
}

/// The rule contains the path, so it is added only here, after the refusal was recorded.
fn with_allowing_rule(rejection: Rejection, request: &ProxyRequest) -> Rejection {
    match (rejection.reason(), request.allowing_rule()) {
        (Some(Reason::ProxyRule { .. }), Some(rule)) => {
            rejection.with_detail(&format!("; it needs --allow '{}'", rule.replace('\'', r"'\''")))
        }
        _ => rejection,
    }
}

/// Whether or not the record has committed, the call's outcome is known: it was not sent.
fn as_unsent(refused: Refused) -> Refused {
    match refused {
        Refused::Submit(SubmitError::Unknown(why)) => {
            Refused::unavailable(format!("the call was not sent, because its record was not confirmed: {why}"))
        }
        other => other,
    }
}
