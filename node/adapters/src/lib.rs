//! Clients for external systems that hold credentials: databases and webhooks.
//!
//! [`RotationTarget`] defines the operations that rotation and dynamic credentials need. The suite in `tests/conformance`
//! specifies them for every implementation, including the in-memory [`fake::FakeTarget`]. [`generate`], [`ssh`] and [`tls`]
//! generate new values. [`ldap`] authenticates users. [`stores`] has the clients of other secret stores. [`KeyIssuer`] is for
//! systems that generate keys themselves.
//!
//! # This crate never
//! writes a password to a disk or a log, waits without a timeout, retries by itself, or knows about Holdfast's secrets.

#![forbid(unsafe_code)]

mod dialer;
pub mod generate;
pub mod ldap;
mod panics;
mod rotation;
mod rotation_target;
pub mod stores;
pub mod syslog;

use rotation::bounded::BoundedTarget;
use rotation::key_issuer::BoundedIssuer;
use rotation::{mysql, postgres, redis, webhook};

pub use proto_cloud::http_client;
pub use rotation::key_issuer::{Key, KeyIssuer, KeyList};
pub use rotation::webhook::HttpContext;
pub use rotation::{fake, ssh, tls};
pub use rotation_target::{Endpoint, Kind, Login, Privileges, RotationTarget, TargetError, TargetFuture, Tls};

/// Creates a client for `endpoint` that logs in as `administrator`. It does not connect yet: each call opens and closes its own
/// connections.
///
/// If the endpoint is invalid, every call fails with the reason.
#[must_use]
pub fn connect(endpoint: Endpoint, administrator: Login, context: HttpContext) -> Box<dyn RotationTarget> {
    let user = if endpoint.kind == Kind::Webhook { String::new() } else { administrator.user.clone() };
    let (server, target) = match endpoint.kind {
        Kind::Postgres => (endpoint.address.clone(), postgres::Postgres::new(&endpoint, administrator).map(boxed)),
        Kind::Mysql => (endpoint.address.clone(), mysql::Mysql::new(&endpoint, administrator).map(boxed)),
        Kind::Redis => (endpoint.address.clone(), redis::Redis::new(&endpoint, administrator).map(boxed)),
        // The address of a webhook may hold a secret.
        Kind::Webhook => ("the webhook".to_owned(), webhook::Webhook::new(&endpoint, administrator, context).map(boxed)),
    };
    Box::new(BoundedTarget::new(target, server, user))
}

/// Creates a client for a webhook that issues keys. The password of `signer` signs the requests.
///
/// # Errors
/// When the address or the CA certificate cannot be used.
pub fn connect_key_webhook(
    address: &str,
    tls: Tls,
    signer: Login,
    context: HttpContext,
) -> Result<Box<dyn KeyIssuer>, TargetError> {
    let endpoint = Endpoint { kind: Kind::Webhook, address: address.to_owned(), database: String::new(), tls };
    let issuer = webhook::keys::KeyWebhook(webhook::Webhook::new(&endpoint, signer, context)?);
    Ok(Box::new(BoundedIssuer { issuer, server: "the webhook" }))
}

/// Creates a client for AWS IAM. The user of `administrator` is an access key id, and its password is the secret access key.
///
/// # Errors
/// If the address or the CA certificate is invalid.
pub fn connect_aws_iam(
    address: &str,
    tls: &Tls,
    administrator: &Login,
    http_context: HttpContext,
) -> Result<Box<dyn KeyIssuer>, TargetError> {
    let context = stores::StoreContext::new(webhook::with_custom_ca(http_context.http, tls)?, http_context.now_ms);
    Ok(Box::new(BoundedIssuer { issuer: stores::iam::Iam::new(address, administrator, context)?, server: stores::iam::NAME }))
}

/// For the fuzz target: parses `reply` as every kind of webhook and IAM response, and returns the keys and key ids found.
#[doc(hidden)]
#[must_use]
pub fn keys_in_reply(reply: &[u8]) -> (Vec<Key>, Vec<String>) {
    let xml = String::from_utf8_lossy(reply);
    let keys: Vec<Key> = [webhook::keys::parse_key(reply), stores::iam::parse_key(&xml)].into_iter().flatten().collect();
    let lists = [webhook::keys::parse_key_list(reply), stores::iam::parse_key_list(&xml)].into_iter().flatten();
    let tested = keys.iter().filter_map(|key| webhook::keys::parse_test_result(reply, key).ok().flatten());
    let ids = lists.flat_map(|list| list.keys).map(|(id, _)| id).chain(tested).collect();
    (keys, ids)
}

fn boxed(target: impl RotationTarget + 'static) -> Box<dyn RotationTarget> {
    Box::new(target)
}
