//! Calls over HTTP to one server.

use bytes::Bytes;
use reqwest::{Client, Method, StatusCode, header::HeaderValue};
use serde::{Serialize, de::DeserializeOwned};

use crate::{error::Fault, testbed::http::Http};

/// Characters of an error that are told.
const ERROR_CHARS_MAX: usize = 200;

/// The way to one server, for one caller.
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

    /// With connections of its own.
    pub(super) fn connect(certificate: &str, address: &str) -> Result<Api, Fault> {
        Ok(Api::new(Http::One.client(certificate)?, address))
    }

    pub(super) fn with_token(self, token: &HeaderValue) -> Api {
        Api { token: Some(token.clone()), ..self }
    }

    pub(super) async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, String> {
        parse(&self.send(Method::GET, path, Vec::new()).await?)
    }

    /// Writes, and says what came of it.
    pub(super) async fn write<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, String> {
        parse(&self.send(Method::POST, path, to_json(body)?).await?)
    }

    /// Writes what has no answer.
    pub(crate) async fn set(&self, path: &str, body: &impl Serialize) -> Result<(), String> {
        self.send(Method::POST, path, to_json(body)?).await.map(drop)
    }

    async fn send(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Bytes, String> {
        let mut request = self.client.request(method, format!("{}/v1/{path}", self.address)).body(body);
        if let Some(token) = &self.token {
            request = request.header("X-Vault-Token", token);
        }
        let answer = request.send().await.map_err(|error| with_causes(&error))?;
        let status = answer.status();
        let bytes = answer.bytes().await.map_err(|error| with_causes(&error))?;
        if status.is_success() { Ok(bytes) } else { Err(refusal(status, &bytes)) }
    }
}

fn to_json(body: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(body).map_err(|error| error.to_string())
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    serde_json::from_slice(bytes).map_err(|error| format!("an answer does not read: {error}"))
}

fn refusal(status: StatusCode, body: &[u8]) -> String {
    let text: String = String::from_utf8_lossy(body).chars().take(ERROR_CHARS_MAX).collect();
    format!("{status}: {}", text.trim())
}

/// An error with everything below it: reqwest's own text names only the address.
fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
