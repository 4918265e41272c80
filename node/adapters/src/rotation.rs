//! Clients for rotation targets, which dynamic credentials also use, and generators of SSH and TLS keys.

pub(crate) mod bounded;
pub mod fake;
pub(crate) mod key_issuer;
mod login_error;
pub(crate) mod mysql;
pub(crate) mod postgres;
pub(crate) mod redis;
mod replicas;
pub mod ssh;
pub mod tls;
pub(crate) mod webhook;
