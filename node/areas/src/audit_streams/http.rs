//! Batches in POST requests: JSON lines, or events for Splunk's HTTP Event Collector (HEC). A 2xx status acknowledges a batch.

use super::target::Target;
use node_domain::areas::audit_streams::StreamKind;
use node_services::api::audit::FeedRecord;
use node_services::outgoing::chain;
use node_services::request::ServiceContext;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use reqwest::{Certificate, Client, Url};
use serde_json::json;
use std::net::IpAddr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const HEC_PATH: &str = "/services/collector/event";

pub(super) struct Http {
    client: Client,
    url: Url,
    authorization: Option<HeaderValue>,
    is_splunk: bool,
}

impl Http {
    pub(super) fn new(services: &ServiceContext, kind: StreamKind, target: &Target) -> Result<Http, String> {
        let (is_splunk, mut url) = (kind == StreamKind::Splunk, parse_url(&target.address)?);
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
        Ok(Http { client, url, authorization: authorization(is_splunk, &target.credential)?, is_splunk })
    }

    /// The part of the URL that is not secret.
    pub(super) fn origin(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    pub(super) async fn send(&self, records: &[FeedRecord]) -> Result<(), String> {
        let (content_type, body) = match self.is_splunk {
            true => ("application/json", records.iter().map(hec_event).collect()),
            false => ("application/x-ndjson", json_lines(records)),
        };
        let mut request = self.client.post(self.url.clone()).header(CONTENT_TYPE, content_type).body(body);
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization.clone());
        }
        let response = request.send().await.map_err(|error| format!("{}: {}", self.origin(), chain(&error.without_url())))?;
        // The body is not quoted: a receiver may echo the credential.
        match response.status() {
            status if status.is_success() => Ok(()),
            status if matches!(status.as_u16(), 401 | 403) => {
                Err(format!("{} answered {status}: check the credential", self.origin()))
            }
            status => Err(format!("{} answered {status}", self.origin())),
        }
    }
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
        (true, token) => HeaderValue::try_from(format!("Splunk {}", token.strip_prefix("Splunk ").unwrap_or(token))),
        (false, token) if !token.contains(' ') => HeaderValue::try_from(format!("Bearer {token}")),
        (false, header) => HeaderValue::try_from(header),
    };
    let mut value = value.map_err(|_| "the credential must be one line without control characters".to_owned())?;
    value.set_sensitive(true);
    Ok(Some(value))
}
