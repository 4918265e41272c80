//! Any other system, by an address that answers the steps: JSON over HTTPS, signed as alerts are.
//!
//! `ops/docs/operate/databases.md` describes what is asked and answered, and names an example.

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
use crate::{Answer, Fault, Login, Outside, Place, Rights, Tls};

const SCHEMA: &str = "holdfast/v1/credentials";
/// When the body was signed, in milliseconds since 1970.
const TIMESTAMP: &str = "x-holdfast-timestamp";
/// `v1=` and the hexadecimal HMAC-SHA256 of `timestamp "." body`.
const SIGNATURE: &str = "x-holdfast-signature";
/// The same for every try of the same request.
const DELIVERY: &str = "x-holdfast-delivery";
/// Longest answer that is read.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// What only webhooks need: the way to them by the node's settings, and the time for signatures.
pub struct Webhooks {
    /// With the node's proxy and authorities.
    /// It must come from [`http_client::builder`](crate::http_client::builder).
    pub http: ClientBuilder,
    /// Milliseconds since 1970.
    pub now_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
}

/// A system behind an address.
pub(crate) struct Webhook {
    url: Url,
    http: Client,
    now_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Its password is the key of signatures.
    key: Login,
}

/// What may be answered. Everything may be left out that the step does not ask for.
#[derive(Default, Deserialize)]
struct Answered {
    works: Option<bool>,
    sessions: Option<u32>,
    #[serde(default)]
    missing: Vec<String>,
    error: Option<String>,
}

impl Webhook {
    pub(crate) fn new(place: &Place, key: Login, webhooks: Webhooks) -> Result<Webhook, Fault> {
        let wrong = |why: &str| Fault::Refused(format!("the webhook URL {why}"));
        let url = Url::parse(&place.address).map_err(|_| wrong("is invalid: write it like https://rotate.example.com/app"))?;
        match (url.scheme(), &place.tls) {
            ("https", _) | ("http", Tls::Off) => {}
            ("http", _) => {
                return Err(wrong(
                    "uses http, which would send passwords unencrypted: use https, or disable TLS for this connection",
                ));
            }
            _ => return Err(wrong("uses https, but TLS is disabled for this connection")),
        }
        let http = trusting(webhooks.http.timeout(Fault::LIMIT), &place.tls)?;
        let http = http.build().map_err(|error| Fault::Refused(format!("cannot set up the HTTP client: {error}")))?;
        Ok(Webhook { url, http, now_ms: webhooks.now_ms, key })
    }

    /// Scheme and host: the rest of an address is often secret.
    fn name(&self) -> String {
        format!("the webhook at {}", self.url.host_str().unwrap_or_default())
    }

    fn signed(&self, text: &str) -> String {
        let mut mac = Hmac::<Sha256>::new_from_slice(self.key.password.expose()).expect("a key of any length makes an HMAC");
        mac.update(text.as_bytes());
        HEXLOWER.encode(&mac.finalize().into_bytes())
    }

    async fn ask(&self, step: &str, user: &str, request: Value) -> Result<Answered, Fault> {
        let (status, answer) = self.post((SCHEMA, step, user), request).await?;
        let answered: Option<Answered> =
            if answer.is_empty() { Some(Answered::default()) } else { serde_json::from_slice(&answer).ok() };
        self.judge(step, status, answered)
    }

    /// Sends a signed request, and reads a bounded reply.
    async fn post(
        &self,
        (schema, step, user): (&str, &str, &str),
        mut request: Value,
    ) -> Result<(StatusCode, Zeroizing<Vec<u8>>), Fault> {
        request["schema"] = schema.into();
        request["step"] = step.into();
        request["user"] = user.into();
        let (body, now) = (request.to_string(), (self.now_ms)());
        let away = |error: reqwest::Error| {
            let cause = chain(&error.without_url());
            Fault::Away(format!(
                "{} did not answer ({cause}): check that it is running and that its certificate is trusted",
                self.name()
            ))
        };
        let request = self
            .http
            .post(self.url.clone())
            .header("content-type", "application/json")
            .header(DELIVERY, self.signed(&body))
            .header(TIMESTAMP, now)
            .header(SIGNATURE, format!("v1={}", self.signed(&format!("{now}.{body}"))));
        let mut response = request.body(body).send().await.map_err(away)?;
        let (status, mut answer) = (response.status(), Zeroizing::new(Vec::new()));
        while let Some(part) = response.chunk().await.map_err(away)? {
            answer.extend_from_slice(&part);
            if answer.len() > ANSWER_BYTES_MAX {
                return Err(Fault::Refused(format!("{} answered with more than {} KiB", self.name(), ANSWER_BYTES_MAX >> 10)));
            }
        }
        Ok((status, answer))
    }

    fn judge(&self, step: &str, status: StatusCode, answered: Option<Answered>) -> Result<Answered, Fault> {
        let is_passing = status.is_server_error() || matches!(status.as_u16(), 408 | 425 | 429);
        let said = answered.as_ref().and_then(|answered| answered.error.clone());
        match answered {
            Some(answered) if status.is_success() => Ok(answered),
            _ if status.is_success() => {
                Err(Fault::Refused(format!("{} answered the step {step} with a body that is not JSON", self.name())))
            }
            _ => {
                let said = said.map(|said| format!(": {said}")).unwrap_or_default();
                let text = format!("{} answered {step} with {status}{said}", self.name());
                Err(if is_passing { Fault::Away(text) } else { Fault::Refused(text) })
            }
        }
    }
}

/// The client, with the connection's own CAs if it has any.
pub(crate) fn trusting(http: ClientBuilder, tls: &Tls) -> Result<ClientBuilder, Fault> {
    let Tls::Verified { ca_pem: Some(pem) } = tls else { return Ok(http) };
    let unreadable = || Fault::Refused("the CA certificate of this connection cannot be read: give it as PEM".to_owned());
    let authorities = Certificate::from_pem_bundle(pem.as_bytes()).ok().filter(|found| !found.is_empty());
    Ok(http.tls_certs_only(authorities.ok_or_else(unreadable)?))
}

/// The password as JSON has it.
fn text(login: &Login) -> Value {
    String::from_utf8_lossy(login.password.expose()).into()
}

impl Outside for Webhook {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move { Ok(self.ask("check", users.first().unwrap_or(&""), json!({ "users": users })).await?.missing) })
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(async move { self.ask("set", &login.user, json!({ "password": text(login), "like": like })).await.map(drop) })
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(async move {
            let works = self.ask("test", &login.user, json!({ "password": text(login) })).await?.works;
            works.ok_or_else(|| {
                Fault::Refused(format!("{} must answer the step test with {{\"works\": true}} or false", self.name()))
            })
        })
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        Box::pin(async move { Ok(self.ask("shut_out", user, json!({})).await?.sessions) })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.ask("end_sessions", user, json!({})).await.map(drop) })
    }

    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, until_unix: u64) -> Answer<'a, ()> {
        let more = json!({ "password": text(login), "role": rights.role, "until_unix": until_unix });
        Box::pin(async move { self.ask("create", &login.user, more).await.map(drop) })
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.ask("remove", user, json!({})).await.map(drop) })
    }
}
