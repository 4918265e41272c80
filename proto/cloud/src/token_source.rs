//! Logins that return an OAuth 2.0 bearer token.

use reqwest::RequestBuilder;

use crate::http::{self, Effect, Http};
use crate::token_cache::Token;
use crate::{Reply, StoreError};

/// The lifetime assumed if a token response has no `expires_in`.
pub(crate) const LIFETIME_S_DEFAULT: u64 = 600;

/// A login method.
pub trait TokenSource: Send + Sync {
    fn token<'a>(&'a self, http: &'a Http) -> Reply<'a, Token>;
}

/// Reads the response of RFC 6749, section 5.1.
pub(crate) async fn request_token(request: RequestBuilder) -> Result<Token, StoreError> {
    let body = http::send(request, Effect::Reads).await?.into_login()?;
    let lifetime_s = http::integer(&body["expires_in"]).unwrap_or(LIFETIME_S_DEFAULT);
    Ok(Token::new(http::required(&body, "access_token")?, Some(lifetime_s)))
}
