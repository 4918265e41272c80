//! Runs one of reqsign's credential providers with our HTTP client, which keeps the rules on redirects, proxies and sizes.
//!
//! A provider gets its inputs as arguments: it cannot read a file or the process's environment, or run a command.
//! These parts of reqsign are not used:
//!
//! - Its chains, and its reader of AWS profiles. They skip a source that fails, and so would log in as another identity. Roles in
//!   profiles also ignore the endpoint of STS.
//! - Its errors for HTTP responses. They omit the server's explanation, or quote the whole body.
//! - Google's credential files. It would fetch a subject token through the proxy, post a user's login as JSON instead of a form,
//!   and impersonate only at the public endpoint.
//! - Google's identity token, for whose absence it gives no advice, and which it returns only inside a signed request.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use reqsign_core::time::Timestamp;
use reqsign_core::{Context, HttpSend, ProvideCredential, Sleep, StaticEnv};

use crate::crypto::AwsLc;
use crate::http::aws_error::throttled;
use crate::http::{self, Effect, Http, Response};
use crate::{ErrorKind, StoreError};

/// Headers and form fields that hold a credential, which a server may quote in its error.
const SECRET_HEADERS: [&str; 3] = ["authorization", "x-amz-security-token", "x-identity-header"];
const SECRET_FIELDS: [&str; 5] = ["assertion", "client_assertion", "client_secret", "subject_token", "WebIdentityToken"];

/// The requests of one login.
#[derive(Clone)]
pub(crate) struct Exchange {
    http: Http,
    url: Option<String>,
    variables: HashMap<String, String>,
    /// Providers replace the error of a request with their own, so it is kept here.
    failure: Arc<Mutex<Option<StoreError>>>,
}

impl Exchange {
    pub(crate) fn new(http: &Http) -> Exchange {
        Exchange { http: http.clone(), url: None, variables: HashMap::new(), failure: Arc::default() }
    }

    /// For a metadata service, which must never be reached through a proxy.
    pub(crate) fn direct() -> Result<Exchange, StoreError> {
        Ok(Exchange::new(&Http::direct()?))
    }

    /// Sends the provider's request to `url` instead of its default.
    pub(crate) fn with_url(self, url: String) -> Exchange {
        Exchange { url: Some(url), ..self }
    }

    /// Passes a setting that the provider accepts only as an environment variable.
    pub(crate) fn with_variable(mut self, name: &str, value: String) -> Exchange {
        self.variables.insert(name.to_owned(), value);
        self
    }

    pub(crate) fn context(&self) -> Context {
        let variables = StaticEnv { home_dir: None, envs: self.variables.clone() };
        Context::new().with_http_send(self.clone()).with_sleep(self.clone()).with_env(variables).with_crypto(AwsLc)
    }

    pub(crate) async fn provide<P: ProvideCredential>(&self, provider: P) -> Result<P::Credential, StoreError> {
        self.outcome(provider.provide_credential(&self.context()).await)
    }

    /// Converts what reqsign returned.
    pub(crate) fn outcome<T>(&self, result: reqsign_core::Result<Option<T>>) -> Result<T, StoreError> {
        match (self.failure.lock().take(), result) {
            (Some(failure), _) => Err(failure),
            (None, Ok(found)) => found.ok_or_else(|| StoreError::malformed("credential")),
            (None, Err(error)) => Err(store_error(&error)),
        }
    }

    async fn send(&self, request: ::http::Request<Bytes>) -> Result<Response, StoreError> {
        let (parts, body) = request.into_parts();
        let url = self.url.clone().unwrap_or_else(|| parts.uri.to_string());
        let request = self.http.request(parts.method, &url).headers(parts.headers.clone()).body(body.clone());
        let error = match http::send(request, Effect::Reads).await {
            Ok(response) if response.is_success() => return Ok(response),
            Ok(response) => throttled(&response).unwrap_or_else(|| response.refused_login()),
            Err(error) => error,
        };
        let headers = SECRET_HEADERS.iter().filter_map(|name| parts.headers.get(*name)?.to_str().ok());
        let form = str::from_utf8(&body).unwrap_or_default().split('&').filter_map(|field| field.split_once('='));
        let fields = form.filter(|(name, _)| SECRET_FIELDS.contains(name)).map(|(_, value)| value);
        let redact = |error: StoreError, sent: &str| error.redact(sent).redact(&percent_decode_str(sent).decode_utf8_lossy());
        Err(headers.chain(fields).fold(error, redact))
    }
}

impl HttpSend for Exchange {
    async fn http_send(&self, request: ::http::Request<Bytes>) -> reqsign_core::Result<::http::Response<Bytes>> {
        match self.send(request).await {
            // Providers put a role's name or a session token into their next request, with any line break.
            Ok(response) => Ok(::http::Response::new(Bytes::copy_from_slice(response.text().trim().as_bytes()))),
            Err(failure) => {
                *self.failure.lock() = Some(failure);
                Err(reqsign_core::Error::unexpected("the request failed"))
            }
        }
    }
}

impl Sleep for Exchange {
    async fn sleep(&self, duration: Duration) -> reqsign_core::Result<()> {
        tokio::time::sleep(duration).await;
        Ok(())
    }
}

impl fmt::Debug for Exchange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Exchange").finish_non_exhaustive()
    }
}

/// The seconds until a credential expires.
pub(crate) fn lifetime_s(expiry: Option<Timestamp>) -> u64 {
    let left_s = |expiry: Timestamp| (expiry.as_second() - Timestamp::now().as_second()).try_into().unwrap_or(0);
    expiry.map_or(crate::token_source::LIFETIME_S_DEFAULT, left_s)
}

/// Uses only the message: the error's context and source may quote a response.
fn store_error(error: &reqsign_core::Error) -> StoreError {
    use reqsign_core::ErrorKind as Kind;
    match error.kind() {
        Kind::ConfigInvalid | Kind::RequestInvalid => StoreError::misconfigured(error.to_string()),
        Kind::CredentialInvalid | Kind::PermissionDenied => StoreError::new(ErrorKind::Unauthenticated, error.to_string()),
        Kind::RateLimited | Kind::Unexpected => StoreError::malformed(&format!("credential ({error})")),
    }
}
