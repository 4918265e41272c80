//! The Rust client of Holdfast.
//!
//! A [`Client`] knows every node of a cluster, and any node can serve any call. If one fails, the client retries on the next with
//! the same request id until its timeout. The cluster executes each request at most once.
//!
//! ```no_run
//! use proto_client::{Client, ClientConfig, Token, v1};
//!
//! # async fn example(ca: Vec<u8>) -> Result<(), Box<dyn std::error::Error>> {
//! let endpoints = ["https://10.0.0.1:7100", "https://10.0.0.2:7100"];
//! let client = Client::connect(ClientConfig {
//!     ca_pem: Some(ca),
//!     token: Some(Token::parse(std::env::var("HOLDFAST_TOKEN")?)?),
//!     ..ClientConfig::new(endpoints)
//! })
//! .await?;
//! let request = v1::GetRequest { environment: "production".into(), path: "db/password".into(), ..Default::default() };
//! let answer = client.secrets().get(request).await?;
//! # let _ = answer; Ok(())
//! # }
//! ```
//!
//! # This crate never
//! prints or stores a secret value, or makes access decisions: the cluster alone authorizes and reports outcomes.

mod bulk;
mod client;
mod cloud_login;
mod config;
mod connection;
mod details;
mod dns;
mod error;
mod error_text;
mod folders;
mod gateway;
mod link_speed;
mod node_choice;
mod ping_finder;
mod ping_timeout;
mod proxy;
mod proxy_call;
mod retry;
mod service;
mod services;
mod streams;
#[doc(hidden)]
pub mod testing;
mod timelines;

pub use proto::{Timeline, is_empty_field, is_empty_value, v1};
pub use proto_cloud::{Cloud, IdentityError};
pub use proto_reason::{Access, CODE_METADATA, Fields, Kind, ObjectKind, Reason};
pub use proxy::{Tunnels, has_fallback_proxy};

pub use crate::{
    bulk::{CALLS_IN_FLIGHT, Values, write_concurrency},
    client::{Client, Credentials, EditObserver, Service},
    cloud_login::{CloudLogin, CloudLoginError},
    config::{ClientConfig, ConfigError, Identity, Token},
    details::ErrorDetails,
    error::ClientError,
    error_text::{TransportFailure, of as describe_failure},
    folders::{FolderListing, ListedSecret},
    proxy_call::ProxyBody,
    retry::{Attempt, is_overload_code, with_retries},
    services::*,
    streams::{Answers, ReadStream},
    timelines::KnownTimelines,
};
