//! Rotation target for any other system: a webhook that receives each step as JSON over HTTPS, signed like alerts.
//!
//! `ops/docs/operate/databases.md` describes the protocol and points to an example.

pub(crate) mod keys;

use std::sync::Arc;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use reqwest::{Certificate, Client, ClientBuilder, StatusCode, Url};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::http_client::chain;
use crate::{Endpoint, Login, Privileges, RotationTarget, TargetError, TargetFuture, Tls};

const SCHEMA: &str = "holdfast/v1/credentials";
/// When the body was signed, in milliseconds since 1970.
const TIMESTAMP: &str = "x-holdfast-timestamp";
/// `v1=` and the hexadecimal HMAC-SHA256 of `timestamp "." body`.
const SIGNATURE: &str = "x-holdfast-signature";
/// An idempotency key: the same for every attempt of a request.
const DELIVERY: &str = "x-holdfast-delivery";
const REPLY_BYTES_MAX: usize = 64 << 10;

/// What HTTP-based targets need from the node: its HTTP client settings, and a clock for signatures.
pub struct HttpContext {
    /// Configured with the node's proxy and CA certificates. It must come from
    /// [`http_client::builder`](crate::http_client::builder).
    pub http: ClientBuilder,
    /// Milliseconds since 1970.
    pub now_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
}

/// A client for a rotation webhook.
pub(crate) struct Webhook {
    url: Url,
    http: Client,
    now_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Its password is the HMAC signing key.
    key: Login,
}

/// A webhook's response body. Fields that do not apply to the step may be omitted.
#[derive(Default, Deserialize)]
struct WebhookReply {
    works: Option<bool>,
    sessions: Option<u32>,
    #[serde(default)]
    missing: Vec<String>,
    error: Option<String>,
}

impl Webhook {
    pub(crate) fn new(endpoint: &Endpoint, key: Login, context: HttpContext) -> Result<Webhook, TargetError> {
        let invalid = |why: &str| TargetError::Refused(format!("the webhook URL {why}"));
        let url =
            Url::parse(&endpoint.address).map_err(|_| invalid("is invalid: write it like https://rotate.example.com/app"))?;
        match (url.scheme(), &endpoint.tls) {
            ("https", _) | ("http", Tls::Off) => {}
            ("http", _) => {
                return Err(invalid(
                    "uses http, which would send passwords unencrypted: use https, or disable TLS for this connection",
                ));
            }
            _ => return Err(invalid("uses https, but TLS is disabled for this connection")),
        }
        let http = with_custom_ca(context.http.timeout(TargetError::TIMEOUT), &endpoint.tls)?;
        let http = http.build().map_err(|error| TargetError::Refused(format!("cannot set up the HTTP client: {error}")))?;
        Ok(Webhook { url, http, now_ms: context.now_ms, key })
    }

    /// Names only the host, because the rest of the URL is often secret.
    fn name(&self) -> String {
        format!("the webhook at {}", self.url.host_str().unwrap_or_default())
    }

    fn sign(&self, text: &str) -> String {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.password.expose()).expect("a key of any length makes an HMAC");
        mac.update(text.as_bytes());
        HEXLOWER.encode(&mac.finalize().into_bytes())
    }

    async fn call(&self, step: &str, user: &str, request: Value) -> Result<WebhookReply, TargetError> {
        let (status, bytes) = self.post(SCHEMA, step, user, request).await?;
        let reply: Option<WebhookReply> =
            if bytes.is_empty() { Some(WebhookReply::default()) } else { serde_json::from_slice(&bytes).ok() };
        self.check_reply(step, status, reply)
    }

    /// Sends a signed request, and reads a bounded reply.
    async fn post(
        &self,
        schema: &str,
        step: &str,
        user: &str,
        mut request: Value,
    ) -> Result<(StatusCode, Zeroizing<Vec<u8>>), TargetError> {
        request["schema"] = schema.into();
        request["step"] = step.into();
        request["user"] = user.into();
        let body = request.to_string();
        let now = (self.now_ms)();
        let unavailable = |error: reqwest::Error| {
            let cause = chain(&error.without_url());
            TargetError::Unavailable(format!(
                "{} did not answer ({cause}): check that it is running and that its certificate is trusted",
                self.name()
            ))
        };
        let request = self
            .http
            .post(self.url.clone())
            .header("content-type", "application/json")
            .header(DELIVERY, self.sign(&body))
            .header(TIMESTAMP, now)
            .header(SIGNATURE, format!("v1={}", self.sign(&format!("{now}.{body}"))));
        let mut response = request.body(body).send().await.map_err(unavailable)?;
        let status = response.status();
        let mut bytes = Zeroizing::new(Vec::new());
        while let Some(part) = response.chunk().await.map_err(unavailable)? {
            bytes.extend_from_slice(&part);
            if bytes.len() > REPLY_BYTES_MAX {
                return Err(TargetError::Refused(format!(
                    "{} answered with more than {} KiB",
                    self.name(),
                    REPLY_BYTES_MAX >> 10
                )));
            }
        }
        Ok((status, bytes))
    }

    fn check_reply(&self, step: &str, status: StatusCode, reply: Option<WebhookReply>) -> Result<WebhookReply, TargetError> {
        let is_transient = status.is_server_error() || matches!(status.as_u16(), 408 | 425 | 429);
        let detail = reply.as_ref().and_then(|reply| reply.error.clone());
        match reply {
            Some(reply) if status.is_success() => Ok(reply),
            _ if status.is_success() => {
                Err(TargetError::Refused(format!("{} answered the step {step} with a body that is not JSON", self.name())))
            }
            _ => {
                let detail = detail.map(|detail| format!(": {detail}")).unwrap_or_default();
                let text = format!("{} answered {step} with {status}{detail}", self.name());
                Err(if is_transient { TargetError::Unavailable(text) } else { TargetError::Refused(text) })
            }
        }
    }
}

/// The client, with the connection's own CAs if it has any.
pub(crate) fn with_custom_ca(http: ClientBuilder, tls: &Tls) -> Result<ClientBuilder, TargetError> {
    let Tls::Verified { ca_pem: Some(pem) } = tls else { return Ok(http) };
    let unreadable = || TargetError::Refused("the CA certificate of this connection cannot be read: give it as PEM".to_owned());
    let roots = Certificate::from_pem_bundle(pem.as_bytes()).ok().filter(|found| !found.is_empty());
    Ok(http.tls_certs_only(roots.ok_or_else(unreadable)?))
}

fn password_json(login: &Login) -> Value {
    String::from_utf8_lossy(login.password.expose()).into()
}

impl RotationTarget for Webhook {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move { Ok(self.call("check", users.first().unwrap_or(&""), json!({ "users": users })).await?.missing) })
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            self.call("set", &login.user, json!({ "password": password_json(login), "like": template })).await.map(drop)
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            let works = self.call("test", &login.user, json!({ "password": password_json(login) })).await?.works;
            works.ok_or_else(|| {
                TargetError::Refused(format!("{} must answer the step test with {{\"works\": true}} or false", self.name()))
            })
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        Box::pin(async move { Ok(self.call("shut_out", user, json!({})).await?.sessions) })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.call("end_sessions", user, json!({})).await.map(drop) })
    }

    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()> {
        let fields = json!({ "password": password_json(login), "role": privileges.role, "until_unix": until_unix });
        Box::pin(async move { self.call("create", &login.user, fields).await.map(drop) })
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.call("remove", user, json!({})).await.map(drop) })
    }
}
