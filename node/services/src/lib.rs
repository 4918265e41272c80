//! A node's client services: request handlers, authentication, keys and certificates, and the leader's background tasks.
//!
//! # This crate never
//! responds before a request's records have committed, writes a secret to a log or an error, or decides a command's outcome:
//! `node-domain` does that.

#![allow(clippy::manual_async_fn, reason = "`impl Future + Send` is proved once, and an `async fn` again for each caller")]
#![allow(missing_docs, reason = "only the server uses this crate: as within one crate, what its name explains needs no comment")]
#![allow(rustdoc::private_intra_doc_links, reason = "its comments are for those who read the code")]

pub mod api;
pub mod authn;
pub mod connections;
pub mod health;
pub mod member_list;
pub mod outgoing;
pub mod periodic;
pub mod pki;
pub mod prometheus;
pub mod request;
pub mod rotation;
pub mod scim;
pub mod ssh;
mod stored;
pub mod tasks;
pub mod traces;
pub mod transit;
pub mod vault_policy;
