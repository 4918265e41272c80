//! Batches in POST requests: JSON lines, or events for Splunk's HTTP Event Collector (HEC). A 2xx status acknowledges a batch.

use super::target::Target;
use node_domain::areas::audit_streams::StreamKind;
use node_services::api::audit::FeedRecord;
use node_services::outgoing::error_chain;
use node_services::request::ServiceContext;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use reqwest::{Certificate, Client, Response, StatusCode, Url};
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const HEC_PATH: &str = "/services/collector/event";
/// Half of what nginx accepts by default.
const BODY_BYTES_MAX: usize = 512 << 10;
/// How much of an error's body is read.
const ERROR_BYTES_MAX: usize = 4 << 10;

pub(super) struct Http {
    client: Client,
    url: Url,
    authorization: Option<HeaderValue>,
    is_splunk: bool,
    /// Lowered when the receiver refuses a batch as too large.
    body_bytes_max: usize,
}

impl Http {
    pub(super) fn new(services: &ServiceContext, kind: StreamKind, target: &Target) -> Result<Http, String> {
        let is_splunk = kind == StreamKind::Splunk;
        let mut url = parse_url(&target.address)?;
        if is_splunk && url.path() == "/" {
            url.set_path(HEC_PATH);
        }
        let authorities = Certificate::from_pem_bundle(target.ca_pem.as_bytes()).unwrap_or_default();
        if authorities.is_empty() && !target.ca_pem.is_empty() {
            return Err("the CA certificate cannot be read: give it as PEM".to_owned());
        }
        let client = services.outgoing.client(|builder| {
            let builder = builder.timeout(TIMEOUT).connect_timeout(CONNECT_TIMEOUT).user_agent("holdfast");
            if authorities.is_empty() { builder } else { builder.tls_certs_only(authorities) }
        })?;
        Ok(Http {
            client,
            url,
            authorization: authorization(is_splunk, &target.credential)?,
            is_splunk,
            body_bytes_max: BODY_BYTES_MAX,
        })
    }

    /// The part of the URL that is not secret.
    pub(super) fn origin(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    /// Sends the records in order, in as many requests as the receiver's size limit requires.
    pub(super) async fn send(&mut self, mut records: &[FeedRecord]) -> Result<(), String> {
        while let Some(first) = records.first() {
            let (body, count) = self.batch(records);
            let bytes = body.len();
            let mut response = self.post(body).await?;
            if response.status() == StatusCode::PAYLOAD_TOO_LARGE {
                if count > 1 {
                    self.body_bytes_max = bytes / 2;
                    continue;
                }
                response = self.post(self.line(&first.without_detail())).await?;
            }
            self.check(response).await?;
            records = &records[count..];
        }
        Ok(())
    }

    /// Builds a request body from as many leading records as fit, but at least one. Returns it with the record count.
    fn batch(&self, records: &[FeedRecord]) -> (String, usize) {
        let mut body = String::new();
        for (count, record) in records.iter().enumerate() {
            let line = self.line(record);
            if count > 0 && body.len() + line.len() > self.body_bytes_max {
                return (body, count);
            }
            body.push_str(&line);
        }
        (body, records.len())
    }

    fn line(&self, record: &FeedRecord) -> String {
        if self.is_splunk { hec_event(record) } else { json_lines(std::slice::from_ref(record)) }
    }

    async fn post(&self, body: String) -> Result<Response, String> {
        let content_type = if self.is_splunk { "application/json" } else { "application/x-ndjson" };
        let mut request = self.client.post(self.url.clone()).header(CONTENT_TYPE, content_type).body(body);
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization.clone());
        }
        request.send().await.map_err(|error| format!("{}: {}", self.origin(), error_chain(&error.without_url())))
    }

    /// Turns a non-2xx response into an error. The error omits the response body, because a receiver may echo the credential.
    async fn check(&self, response: Response) -> Result<(), String> {
        let status = response.status();
        if status.is_success() {
            return Ok(());
        }
        let code = if self.is_splunk { hec_code(response).await } else { None };
        let advice = match (status.as_u16(), code) {
            (401 | 403, _) => ": check the credential",
            (413, _) => ": raise its size limit, which is below one record",
            (_, Some(7)) => ": give the token a default index that it may write to",
            (_, Some(10 | 11)) => ": turn off indexer acknowledgement for the token",
            _ => "",
        };
        let code = code.map(|code| format!(" with HEC code {code}")).unwrap_or_default();
        Err(format!("{} answered {status}{code}{advice}", self.origin()))
    }
}

/// Splunk's own error code, from a body such as `{"text": "Incorrect index", "code": 7}`.
async fn hec_code(mut response: Response) -> Option<u8> {
    let mut body = Vec::new();
    while body.len() < ERROR_BYTES_MAX {
        let Some(chunk) = response.chunk().await.ok()? else { break };
        body.extend_from_slice(&chunk);
    }
    serde_json::from_slice::<Value>(&body).ok()?.get("code")?.as_u64()?.try_into().ok()
}

pub(super) fn json_lines(records: &[FeedRecord]) -> String {
    records.iter().map(|record| format!("{}\n", record.document)).collect()
}

fn hec_event(record: &FeedRecord) -> String {
    let time = record.stamp_ms as f64 / 1000.0;
    format!("{}\n", json!({ "time": time, "source": "holdfast", "sourcetype": "holdfast:audit", "event": record.document }))
}

/// The errors do not quote the URL, which may contain a secret.
fn parse_url(address: &str) -> Result<Url, String> {
    let url = Url::parse(address).map_err(|_| "the address is not a URL; it starts with https://".to_owned())?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme() != "https" && !(url.scheme() == "http" && is_loopback) {
        return Err("the URL must start with https://; http:// is allowed only for a collector on the node itself".to_owned());
    }
    Ok(url)
}

fn authorization(is_splunk: bool, credential: &str) -> Result<Option<HeaderValue>, String> {
    let value = match (is_splunk, credential) {
        (true, "") => return Err("a Splunk stream needs an HEC token".to_owned()),
        (false, "") => return Ok(None),
        (true, token) => format!("Splunk {}", token.strip_prefix("Splunk ").unwrap_or(token)),
        (false, token) if !token.contains(' ') => format!("Bearer {token}"),
        (false, header) => header.to_owned(),
    };
    // As bytes, because a credential need not be ASCII.
    let value = HeaderValue::try_from(value.into_bytes());
    let mut value = value.map_err(|_| "the credential must be one line without control characters".to_owned())?;
    value.set_sensitive(true);
    Ok(Some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_need_not_be_ascii() {
        assert_eq!(authorization(false, "schlüssel").unwrap().unwrap().as_bytes(), "Bearer schlüssel".as_bytes());
        assert!(authorization(false, "two\nlines").is_err());
    }
}
