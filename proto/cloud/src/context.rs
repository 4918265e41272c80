//! What a client gets from the node that it runs on.

use std::sync::Arc;

use reqwest::ClientBuilder;
use zeroize::Zeroizing;

use super::http::Http;
use super::{ErrorKind, Options, StoreError};

type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;
type Variables = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// The node's HTTP client settings, clock and environment variables.
pub struct StoreContext {
    http: ClientBuilder,
    /// The clock and the environment.
    pub node: Node,
}

impl StoreContext {
    /// `http` comes from [`builder`](crate::http_client::builder), with the node's proxy and CAs. `now_ms` returns milliseconds since 1970.
    #[must_use]
    pub fn new(http: ClientBuilder, now_ms: Clock) -> StoreContext {
        StoreContext { http, node: Node { now_ms, variables: Arc::new(|name| std::env::var(name).ok()) } }
    }

    /// Replaces the process's environment variables, which are read only for the node's own identity.
    #[must_use]
    pub fn with_variables(mut self, variables: Variables) -> StoreContext {
        self.node.variables = variables;
        self
    }

    /// Builds the HTTP client, which also trusts the option `ca-cert`.
    pub fn into_parts(self, settings: &Options) -> Result<(Http, Node), StoreError> {
        self.into_parts_trusting(settings.option("ca-cert"))
    }

    /// Builds the HTTP client, which also trusts `ca_pem`.
    pub fn into_parts_trusting(self, ca_pem: Option<&str>) -> Result<(Http, Node), StoreError> {
        Ok((Http::new(self.http, ca_pem)?, self.node))
    }
}

/// The clock and the environment.
#[derive(Clone)]
pub struct Node {
    now_ms: Clock,
    variables: Variables,
}

impl Node {
    pub fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::from_millisecond((self.now_ms)().try_into().unwrap_or(0)).unwrap_or_default()
    }

    pub fn variable(&self, name: &str) -> Option<String> {
        (self.variables)(name).filter(|value| !value.is_empty())
    }
}

/// Reads a token from a file. Call it for every login, because Kubernetes replaces such files.
pub async fn read_token_file(path: &str) -> Result<Zeroizing<String>, StoreError> {
    let unreadable = |cause: String| {
        StoreError::new(ErrorKind::Unauthenticated, format!("cannot read this node's identity from {path}: {cause}"))
    };
    let bytes = Zeroizing::new(tokio::fs::read(path).await.map_err(|error| unreadable(error.to_string()))?);
    let text = proto_text::decode(&bytes).map_err(|error| unreadable(error.to_string()))?;
    Ok(Zeroizing::new(text.trim().to_owned()))
}
