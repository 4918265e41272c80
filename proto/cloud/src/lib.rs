//! The credentials that a machine has in AWS, Azure and Google Cloud, and the HTTP client that obtains them.
//!
//! [`identity_token()`] returns the JWT with which a workload logs in. The hidden modules are for Holdfast's own programs, and may change in any release.
//!
//! # This crate never
//! follows a redirect, reaches a metadata service through a proxy, or writes a credential to a disk, a log or an error.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod aws;
#[doc(hidden)]
pub mod azure;
#[doc(hidden)]
pub mod context;
#[doc(hidden)]
pub mod credential;
mod crypto;
mod error;
mod exchange;
#[doc(hidden)]
pub mod gcp;
#[doc(hidden)]
pub mod http;
pub mod http_client;
mod identity_token;
mod limits;
#[doc(hidden)]
pub mod options;
#[doc(hidden)]
pub mod token_cache;
#[doc(hidden)]
pub mod token_source;

use std::pin::Pin;

pub use context::StoreContext;
pub use error::{Cause, ErrorKind, StoreError};
pub use identity_token::{AUDIENCE_DEFAULT, Cloud, IdentityError, UnknownCloud, identity_token, request_identity_token};
pub use limits::REQUEST_TIMEOUT;
use options::Options;

/// A boxed future for a server's response.
pub type Reply<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;
