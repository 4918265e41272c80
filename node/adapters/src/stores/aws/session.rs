//! Signed requests to Secrets Manager and KMS, and what their errors mean.

use std::sync::Arc;

use jiff::fmt::rfc2822::DateTimeParser;
pub(super) use proto_cloud::http::aws_error::{code, throttled};
use serde_json::Value;

use super::config::{Config, Purpose};
use super::credentials::Provider;
use super::sigv4::Signer;
use crate::stores::context::Node;
use crate::stores::http::{self, Effect, Http, Response};
use crate::stores::login::Credential;
use crate::stores::token_cache::{Token, TokenCache};
use crate::stores::{ErrorKind, Reply, StoreError, StoreSettings};

const REFUSED_CREDENTIALS: &[&str] = &[
    "UnrecognizedClientException",
    "InvalidSignatureException",
    "IncompleteSignatureException",
    "IncompleteSignature",
    "SignatureDoesNotMatch",
    "InvalidClientTokenId",
    "ExpiredTokenException",
    "ExpiredToken",
    "RequestExpired",
];

pub(super) struct Session {
    http: Http,
    pub(super) address: String,
    /// What precedes the action in `X-Amz-Target`.
    target: &'static str,
    signer: Signer,
    provider: Provider,
    cache: TokenCache,
}

impl Session {
    pub(super) fn new(
        settings: &StoreSettings,
        credential: Option<Credential>,
        http: Http,
        node: Node,
    ) -> Result<Session, StoreError> {
        Session::with_config(settings, settings.option("endpoint"), credential, http, Config::new(node, Purpose::Store))
    }

    /// A session with the service that the purpose of `config` needs.
    pub(super) fn with_config(
        settings: &StoreSettings,
        endpoint: Option<&str>,
        credential: Option<Credential>,
        http: Http,
        config: Config,
    ) -> Result<Session, StoreError> {
        let (service, target) = match config.purpose {
            Purpose::Store => ("secretsmanager", "secretsmanager"),
            Purpose::Seal => ("kms", "TrentService"),
        };
        let address = endpoint.map_or_else(|| config.address(service, &settings.options), str::to_owned);
        let signer = Signer::new(service, &settings.options, config.node.clone());
        let provider = Provider::new(&settings.options, credential, config)?;
        Ok(Session { http, address, target, signer, provider, cache: TokenCache::default() })
    }

    pub(super) async fn keys(&self) -> Result<Arc<Token>, StoreError> {
        self.cache.token(&|| Box::pin(self.provider.credentials(&self.http))).await
    }

    /// The result of an action that reads. `None`: the secret does not exist, or is scheduled for deletion.
    pub(super) async fn fetch(&self, action: &str, request: &Value) -> Result<Option<Value>, StoreError> {
        let response = self.send(action, request, Effect::Reads).await?;
        if is_gone(&response) { Ok(None) } else { into_body(response).map(Some) }
    }

    /// Sends an action. If the credentials are refused, fetches them again and sends it once more.
    pub(super) fn send<'a>(&'a self, action: &'a str, request: &'a Value, effect: Effect) -> Reply<'a, Response> {
        Box::pin(async move {
            let url = format!("{}/", self.address.trim_end_matches('/'));
            let target = format!("{}.{action}", self.target);
            let headers = [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", target.as_str())];
            let mut is_retry = false;
            let mut server_time = None;
            loop {
                let keys = self.keys().await?;
                let signed = self.signer.sign(&self.http, &url, &headers, request.to_string(), &keys, server_time).await?;
                let response = http::send(signed, effect).await.map_err(|error| error.redact(&keys.session_token))?;
                if !REFUSED_CREDENTIALS.contains(&code(&response)) {
                    return throttled(&response).map_or(Ok(response), Err);
                }
                self.cache.discard(&keys);
                if is_retry {
                    // A signature error quotes the canonical request, which contains the session token.
                    return Err(response.refused_login().redact(&keys.session_token));
                }
                // AWS also refuses a signature from a clock that is five minutes off.
                server_time = response.header("date").and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
                is_retry = true;
            }
        })
    }
}

pub(super) fn is_gone(response: &Response) -> bool {
    let is_deleted = || ["for deletion", "marked deleted"].iter().any(|words| response.explanation().contains(words));
    code(response) == "ResourceNotFoundException" || (code(response) == "InvalidRequestException" && is_deleted())
}

pub(super) fn into_body(response: Response) -> Result<Value, StoreError> {
    let (kind, what) = match code(&response) {
        "AccessDeniedException" | "AccessDenied" => (ErrorKind::Denied, "denied the request. Run `holdfast store check`"),
        "EncryptionFailure" | "DecryptionFailure" => {
            (ErrorKind::Denied, "cannot use the secret's KMS key. Check its state and policy")
        }
        "LimitExceededException" => (ErrorKind::Invalid, "has reached a quota, such as the versions of one secret in a day"),
        _ => return response.into_body(),
    };
    Err(response.error(kind, what))
}
