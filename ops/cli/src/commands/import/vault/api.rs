//! A minimal Vault HTTP API client with retries, used for both the source (Vault or OpenBao) and the target (Holdfast).

use std::{error::Error, time::Duration};

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto_client::{Attempt, with_retries};
use proto_time::Backoff;
use serde_json::Value;

use crate::exit::{Exit, Failure};

/// Maximum number of attempts per request. With backoff, they take about 15 seconds.
const ATTEMPTS: u32 = 10;
const RETRY: Backoff = Backoff::from_millis(50, 5000);

/// The characters to percent-encode in a path.
const PATH_ESCAPES: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A failed request.
#[derive(Debug)]
pub(super) enum ApiError {
    /// The server refused this request. Others may still succeed.
    Refused(String),
    /// The import cannot continue.
    Fatal(Failure),
}

/// An item or folder listed in Vault.
#[derive(Clone, Debug)]
pub(super) struct ListedItem {
    /// The path relative to the section being imported. It ends in `/` for a folder, and is empty for the root.
    pub(super) path: String,
    /// Whether it existed in Holdfast when last checked.
    pub(super) in_target: bool,
}

/// A raw HTTP response.
pub(super) struct RawResponse {
    pub(super) code: u16,
    /// The `Retry-After` header, if present.
    pub(super) retry_after: Option<Duration>,
    pub(super) body: Bytes,
}

/// A client for a server that implements Vault's HTTP API.
pub(super) trait VaultApi {
    /// The product name for messages.
    fn name(&self) -> &'static str;

    /// Sends one request: a POST if there is a body, otherwise a GET. The error says why no response arrived.
    async fn send(&self, uri: &str, body: Option<Bytes>) -> Result<RawResponse, String>;

    /// Decides from the HTTP status whether an error affects only this request or is fatal.
    fn classify_error(&self, _: u16, why: String) -> ApiError {
        ApiError::Refused(why)
    }

    /// Reads a path. Returns `None` if nothing is found.
    async fn read(&self, path: &str) -> Result<Option<Value>, ApiError> {
        self.request(&api_uri(path), None).await
    }

    /// Like `read`, for one version of a secret.
    async fn read_version(&self, path: &str, number: u64) -> Result<Option<Value>, ApiError> {
        self.request(&format!("{}?version={number}", api_uri(path)), None).await
    }

    /// Lists the keys under a path.
    async fn list(&self, path: &str) -> Result<Vec<String>, ApiError> {
        let response = self.request(&format!("{}?list=true", api_uri(path)), None).await?;
        let keys = response.as_ref().and_then(|response| response["keys"].as_array()).into_iter().flatten();
        Ok(keys.filter_map(Value::as_str).map(str::to_owned).collect())
    }

    async fn write(&self, path: &str, body: &Value) -> Result<(), ApiError> {
        let written = self.request(&api_uri(path), Some(body)).await?;
        written.map(drop).ok_or_else(|| ApiError::Refused("the server has no handler for that path".to_owned()))
    }

    /// Sends a request, and retries transient failures, for up to `ATTEMPTS` attempts.
    async fn request(&self, uri: &str, body: Option<&Value>) -> Result<Option<Value>, ApiError> {
        let body = body.map(|body| Bytes::from(body.to_string()));
        let attempt = || async {
            let (code, why, wait) = match self.send(uri, body.clone()).await {
                Ok(reply) if !is_transient(reply.code) => {
                    let code = reply.code;
                    return Attempt::Final(reply.into_data().map_err(|why| self.classify_error(code, why)));
                }
                Ok(reply) => (reply.code, reply.errors(), reply.retry_after),
                Err(why) => (0, why, None),
            };
            // A request that keeps failing with 500 must not abort the others.
            let error = if code == 500 { ApiError::Refused(why) } else { ApiError::Fatal(self.unavailable(why)) };
            Attempt::Transient(Err(error), wait)
        };
        with_retries(ATTEMPTS, RETRY, attempt).await
    }

    fn unavailable(&self, why: String) -> Failure {
        let failure = Failure::new(Exit::Unavailable, format!("{} does not answer", self.name()), why);
        failure.hint("import again when it is reachable: what is already imported is not written again")
    }
}

/// Whether a request with this HTTP status may succeed when retried.
fn is_transient(code: u16) -> bool {
    matches!(code, 412 | 429 | 500 | 502 | 503 | 504)
}

fn api_uri(path: &str) -> String {
    format!("/v1/{}", utf8_percent_encode(path, PATH_ESCAPES))
}

/// Returns the message of the innermost error. The outer ones say only that a request failed.
pub(super) fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

impl RawResponse {
    fn into_data(self) -> Result<Option<Value>, String> {
        if self.code == 204 {
            return Ok(Some(Value::Null));
        }
        let errors = self.errors();
        match (self.code, serde_json::from_slice::<Value>(&self.body)) {
            (200..300, Ok(mut response)) => {
                let data = response.get_mut("data").map(Value::take).filter(|data| !data.is_null());
                Ok(Some(data.unwrap_or(response)))
            }
            // A missing mount is treated like a missing item.
            (404, Ok(_)) if errors.is_empty() || errors.starts_with("no handler for route") => Ok(None),
            (_, Err(_)) => Err(format!("status {}, with a body that is not JSON", self.code)),
            _ => Err(errors),
        }
    }

    /// Joins the server's error messages into one line.
    fn errors(&self) -> String {
        let response: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        let errors: Vec<&str> = response["errors"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let words: Vec<&str> = errors.iter().flat_map(|error| error.split_whitespace()).collect();
        match words.is_empty() && self.code != 404 {
            true => format!("status {}", self.code),
            false => words.join(" "),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use serde_json::json;

    use super::*;

    /// Returns scripted responses, and records the requested addresses.
    struct FakeVault(RefCell<Vec<(u16, &'static str)>>, RefCell<Vec<String>>);

    impl VaultApi for FakeVault {
        fn name(&self) -> &'static str {
            "Vault"
        }

        async fn send(&self, address: &str, _: Option<Bytes>) -> Result<RawResponse, String> {
            self.1.borrow_mut().push(address.to_owned());
            let (code, body) = self.0.borrow_mut().pop().ok_or("nobody is there")?;
            Ok(RawResponse { code, retry_after: None, body: body.into() })
        }
    }

    fn fake_vault(mut answers: Vec<(u16, &'static str)>) -> FakeVault {
        answers.reverse();
        FakeVault(RefCell::new(answers), RefCell::default())
    }

    #[tokio::test(start_paused = true)]
    async fn what_passes_is_asked_again_and_what_stays_is_not() {
        let server =
            fake_vault(vec![(503, "{}"), (429, ""), (200, r#"{"data": {"keys": ["a b", "c/"]}}"#), (404, r#"{"errors": []}"#)]);
        assert_eq!(server.list("secret/metadata/é /").await.unwrap(), ["a b", "c/"]);
        assert_eq!(server.1.borrow()[0], "/v1/secret/metadata/%C3%A9%20/?list=true");
        assert!(server.read("secret/data/none").await.unwrap().is_none());
        let nowhere = fake_vault(vec![(404, r#"{"errors": ["no handler for route \"a\""]}"#)]).write("a", &json!({})).await;
        assert!(matches!(nowhere, Err(ApiError::Refused(_))), "what nobody takes is not written");
        let refused =
            fake_vault(vec![(400, r#"{"errors": ["1 error occurred:\n\t* no"]}"#)]).write("a", &json!({})).await.unwrap_err();
        assert!(matches!(refused, ApiError::Refused(why) if why == "1 error occurred: * no"));
        let silent = fake_vault(Vec::new()).read("a").await.unwrap_err();
        assert!(matches!(silent, ApiError::Fatal(failure) if failure.exit == Exit::Unavailable));
        let broken = fake_vault(vec![(500, "{}"); ATTEMPTS as usize]).read("a").await.unwrap_err();
        assert!(matches!(broken, ApiError::Refused(why) if why == "status 500"));
    }
}
