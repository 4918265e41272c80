//! What handlers take and give, whichever protocol a request came by.

use crate::request::caller::{Oversized, TokenStatus};
use crate::request::warnings::Warnings;
use axum::http::HeaderMap;
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::policy::acl::AclRequest;
use rustls_pki_types::CertificateDer;
use std::net::IpAddr;
use std::sync::Arc;

/// What a handler gives: the answer, or what there is instead.
pub type Reply<T> = Result<T, Refused>;

/// A message for a handler, and how it came.
pub struct Call<T> {
    pub message: T,
    /// They name the token, the request's id and its deadline.
    pub(crate) headers: HeaderMap,
    /// Where it comes from, where that is known.
    pub address: Option<IpAddr>,
    /// Those that the client has shown on its connection.
    pub certificates: Option<Arc<Vec<CertificateDer<'static>>>>,
    /// Whether its caller knows no other node to go on to.
    pub(crate) has_one_address: bool,
    /// Its token, where that was looked up already.
    pub(crate) auth: Option<TokenStatus>,
    /// Why the message was not decoded, if it was too large.
    pub(crate) oversized: Option<Oversized>,
    /// The request to the Vault API that it is part of. Only this process can set it.
    pub(crate) vault: Option<Arc<AclRequest>>,
    /// Set when the effect of its command is wanted.
    pub(crate) edit: Option<Arc<super::Edit>>,
    /// How it relates to the client's request. Only this process can set it.
    pub(crate) attempt: Attempt,
    /// What the handler has to say besides its answer.
    pub warnings: Warnings,
}

pub(super) fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    Some(headers.get("authorization")?.to_str().ok()?.strip_prefix("Bearer ")?.trim())
}

impl<T> Call<T> {
    /// The text of the caller's token, if it came in a header.
    pub fn bearer_token(&self) -> Option<&str> {
        bearer_token(&self.headers)
    }

    /// A call by the node itself for whoever shows this token, from there.
    pub fn on_behalf_of(auth: TokenStatus, address: Option<IpAddr>, message: T) -> Call<T> {
        Call::from_http(HeaderMap::new(), Some(auth), address, message)
    }

    /// A call that a door for plain HTTP hands on, with these headers of its request.
    pub fn from_http(headers: HeaderMap, auth: Option<TokenStatus>, address: Option<IpAddr>, message: T) -> Call<T> {
        Call {
            message,
            headers,
            address,
            certificates: None,
            has_one_address: true,
            auth,
            oversized: None,
            vault: None,
            edit: None,
            attempt: Attempt::default(),
            warnings: Warnings::default(),
        }
    }

    /// The same call as a part of this request to the Vault API.
    #[must_use]
    pub fn with_vault_request(self, vault: Option<Arc<AclRequest>>) -> Call<T> {
        Call { vault, ..self }
    }
}
