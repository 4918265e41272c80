//! Outside systems that hold credentials: databases, and whatever speaks the webhook.
//!
//! One trait, [`Outside`], says what rotation and dynamic credentials ask of them. One suite of tests (`tests/conformance`) says what that
//! means, and holds for every system and for [`twin::Twin`], the one in memory. [`generate`], [`ssh`] and [`tls`] make new values. [`ldap`] asks
//! directories who somebody is. [`stores`] has the clients of other secret stores. [`KeyIssuer`] is for systems that choose the value
//! of a key themselves.
//!
//! # This crate never
//! writes a password to a disk or a log, waits without a bound, tries again by itself, or knows what a secret of Holdfast is.

#![forbid(unsafe_code)]

mod bounded;
mod dialer;
pub mod fake;
pub mod generate;
mod key_issuer;
pub mod ldap;
mod login_error;
mod mysql;
mod panics;
mod postgres;
mod redis;
mod replicas;
pub mod ssh;
pub mod stores;
pub mod syslog;
mod target;
pub mod tls;
mod webhook;

use bounded::BoundedTarget;
use key_issuer::BoundedIssuer;

pub use key_issuer::{Key, KeyIssuer, KeyList};
pub use proto_cloud::http_client;
pub use target::{Endpoint, Kind, Login, Privileges, RotationTarget, TargetError, TargetFuture, Tls};
pub use webhook::HttpContext;

/// The system at `place`, asked as its `administrator`. Nothing is opened yet: each call opens what it needs, and closes it.
///
/// A place that cannot be used at all is refused by each call, with the reason.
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

/// A webhook that issues keys. The password of `signing` signs the requests.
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

/// AWS IAM. The user of `administrator` is the id of an access key, and its password the secret.
///
/// # Errors
/// When the address or the CA certificate cannot be used.
pub fn connect_aws_iam(
    address: &str,
    tls: &Tls,
    administrator: &Login,
    http_context: HttpContext,
) -> Result<Box<dyn KeyIssuer>, TargetError> {
    let context = stores::StoreContext::new(webhook::with_custom_ca(http_context.http, tls)?, http_context.now_ms);
    Ok(Box::new(BoundedIssuer { issuer: stores::iam::Iam::new(address, administrator, context)?, server: stores::iam::NAME }))
}

/// For the fuzz target: the keys that a webhook's or IAM's reply yields, and the ids that any step takes from it.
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
