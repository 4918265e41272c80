//! A minimal HTTP client for the Vault API of one server.

use bytes::Bytes;
use reqwest::{Client, Method, StatusCode, header::HeaderValue};
use serde::{Serialize, de::DeserializeOwned};

use crate::{error::BenchError, testbed::http::Http};

/// Error bodies are truncated to this many characters.
const ERROR_CHARS_MAX: usize = 200;

/// A connection to one server, with an optional token.
#[derive(Clone)]
pub(crate) struct Api {
    client: Client,
    /// `https://HOST:PORT`
    address: String,
    token: Option<HeaderValue>,
}

impl Api {
    pub(super) fn new(client: Client, address: &str) -> Api {
        Api { client, address: address.to_owned(), token: None }
    }

    /// Creates a client with its own connection pool.
    pub(super) fn connect(certificate: &str, address: &str) -> Result<Api, BenchError> {
        Ok(Api::new(Http::One.client(certificate)?, address))
    }

    pub(super) fn with_token(self, token: &HeaderValue) -> Api {
        Api { token: Some(token.clone()), ..self }
    }

    pub(super) async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, String> {
        parse(&self.send(Method::GET, path, Vec::new()).await?)
    }

    /// Sends a POST, and parses the response.
    pub(super) async fn write<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, String> {
        parse(&self.send(Method::POST, path, to_json(body)?).await?)
    }

    /// Sends a POST, and ignores the response body.
    pub(crate) async fn set(&self, path: &str, body: &impl Serialize) -> Result<(), String> {
        self.send(Method::POST, path, to_json(body)?).await.map(drop)
    }

    async fn send(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Bytes, String> {
        let mut request = self.client.request(method, format!("{}/v1/{path}", self.address)).body(body);
        if let Some(token) = &self.token {
            request = request.header("X-Vault-Token", token);
        }
        let response = request.send().await.map_err(|error| with_causes(&error))?;
        let status = response.status();
        let bytes = response.bytes().await.map_err(|error| with_causes(&error))?;
        if status.is_success() { Ok(bytes) } else { Err(describe_error(status, &bytes)) }
    }
}

fn to_json(body: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(body).map_err(|error| error.to_string())
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    serde_json::from_slice(bytes).map_err(|error| format!("cannot parse the response: {error}"))
}

fn describe_error(status: StatusCode, body: &[u8]) -> String {
    let text: String = String::from_utf8_lossy(body).chars().take(ERROR_CHARS_MAX).collect();
    format!("{status}: {}", text.trim())
}

/// Formats an error with its chain of causes, because reqwest's own message names only the URL.
fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
