//! Access tokens for mail servers that take no passwords, by the client credentials grant (RFC 6749, 4.4).

use crate::authn::provider_client::read_body;
use crate::outgoing::error_chain;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::form_urlencoded;
use zeroize::Zeroizing;

const MICROSOFT_365_SCOPE: &str = "https://outlook.office365.com/.default";
/// The errors of RFC 6749, 5.2. Nothing else of a response is quoted, because it could repeat the secret.
const ERROR_CODES: [&str; 6] =
    ["invalid_request", "invalid_client", "invalid_grant", "unauthorized_client", "unsupported_grant_type", "invalid_scope"];

/// An OAuth client. Its secret is the password of its sink.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OauthClient {
    pub(super) token_url: String,
    pub(super) client_id: String,
    /// The OAuth scope. If empty, Microsoft 365's is used.
    pub(super) scope: String,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum TokenError {
    #[error("the OAuth token endpoint did not answer: {0}")]
    Unreachable(String),
    #[error(
        "the OAuth token endpoint answered {0} ({1}): check its URL, the client id, and whether the client secret has expired"
    )]
    Refused(reqwest::StatusCode, &'static str),
}

impl OauthClient {
    /// Requests a new token. Alerts are too rare for a cache.
    pub(super) async fn token(&self, http: &reqwest::Client, secret: &str) -> Result<Zeroizing<String>, TokenError> {
        let scope = if self.scope.is_empty() { MICROSOFT_365_SCOPE } else { self.scope.as_str() };
        let fields = [
            ("grant_type", "client_credentials"),
            ("client_id", self.client_id.as_str()),
            ("client_secret", secret),
            ("scope", scope),
        ];
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let request = http.post(&self.token_url).header("content-type", "application/x-www-form-urlencoded").body(form);
        let response = request.send().await.map_err(|error| TokenError::Unreachable(error_chain(&error.without_url())))?;
        let status = response.status();
        let bytes = Zeroizing::new(read_body(response).await.map_err(TokenError::Unreachable)?);
        let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let code = ERROR_CODES.into_iter().find(|code| body["error"] == *code).unwrap_or("no token");
        let token = body["access_token"].as_str().filter(|token| status.is_success() && !token.is_empty());
        token.map(|token| Zeroizing::new(token.to_owned())).ok_or(TokenError::Refused(status, code))
    }
}
