//! Requests with an OAuth 2.0 bearer token, as Azure and Google take them.

use proto_cloud::token_source::TokenSource;
use reqwest::Method;
use serde_json::Value;

use super::http::{self, Effect, Http, Response};
use super::token_cache::TokenCache;
use super::{Permissions, Reply, StoreError};

pub(super) struct BearerSession {
    http: Http,
    source: Box<dyn TokenSource>,
    cache: TokenCache,
}

impl BearerSession {
    pub(super) fn new(http: Http, source: Box<dyn TokenSource>) -> BearerSession {
        BearerSession { http, source, cache: TokenCache::default() }
    }

    /// Sends a request. If the token is refused, logs in again and sends it once more.
    pub(super) fn send<'a>(&'a self, method: Method, url: &'a str, body: Option<&'a Value>) -> Reply<'a, Response> {
        Box::pin(async move {
            let effect = if method == Method::GET { Effect::Reads } else { Effect::Changes };
            let mut is_retry = false;
            loop {
                let token = self.cache.token(&|| self.source.token(&self.http)).await?;
                let request = self.http.json(method.clone(), url, body).bearer_auth(token.secret.as_str());
                let request = token.quota_project.iter().fold(request, |request, id| request.header("x-goog-user-project", id));
                // Google answers 411 to a POST without a length.
                let request =
                    if body.is_none() && method == Method::POST { request.header("content-length", 0) } else { request };
                let response = http::send(request, effect).await.map_err(|error| error.redact(&token.secret))?;
                if response.status != 401 {
                    return Ok(response);
                }
                self.cache.discard(&token);
                if is_retry {
                    return Err(response.refused_login().redact(&token.secret));
                }
                is_retry = true;
            }
        })
    }

    /// Sends requests that cannot change anything, and notes the permissions of those that are denied.
    pub(super) async fn probe(&self, probes: Vec<Probe>) -> Result<Permissions, StoreError> {
        let mut permissions = Permissions::default();
        for Probe { permission, method, url, body, is_conclusive } in probes {
            let response = self.send(method, &url, body.as_ref()).await?;
            match response.status {
                403 => match http::denial::classify(&response) {
                    error if error.kind == super::ErrorKind::Blocked => return Err(error),
                    error if error.kind == super::ErrorKind::Denied => {
                        permissions.deny(permission.to_owned(), response.explanation())
                    }
                    _ => permissions.unverified.push(permission.to_owned()),
                },
                _ if !response.body.is_object() => drop(response.into_body()?),
                _ if !is_conclusive => permissions.unverified.push(permission.to_owned()),
                _ => {}
            }
        }
        Ok(permissions)
    }
}

/// A request that needs one permission.
pub(super) struct Probe {
    pub(super) permission: &'static str,
    pub(super) method: Method,
    pub(super) url: String,
    pub(super) body: Option<Value>,
    /// False for a request that is invalid on purpose: the store may refuse it before it checks the permission.
    pub(super) is_conclusive: bool,
}

impl Probe {
    pub(super) fn new(permission: &'static str, method: Method, url: String, body: Option<Value>) -> Probe {
        Probe { permission, method, url, body, is_conclusive: true }
    }
}
