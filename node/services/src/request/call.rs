//! The protocol-independent input and output types of handlers.

use crate::request::caller::{Oversized, TokenStatus};
use crate::request::warnings::Warnings;
use axum::http::HeaderMap;
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::policy::acl::AclRequest;
use rustls_pki_types::CertificateDer;
use std::net::IpAddr;
use std::sync::Arc;

/// A handler's result.
pub type Reply<T> = Result<T, Refused>;

/// A request message with its transport metadata.
pub struct Call<T> {
    pub message: T,
    /// Carry the token, the request id and the deadline.
    pub(crate) headers: HeaderMap,
    /// The client's address, if known.
    pub address: Option<IpAddr>,
    /// The client's TLS certificate chain.
    pub certificates: Option<Arc<Vec<CertificateDer<'static>>>>,
    /// Whether the client knows only one address, and so cannot fail over to another node.
    pub(crate) has_one_address: bool,
    /// The token's status, if it was already looked up.
    pub(crate) auth: Option<TokenStatus>,
    /// Why the message was not decoded, if it was too large.
    pub(crate) oversized: Option<Oversized>,
    /// The Vault API request that this call is part of. Only this process can set it.
    pub(crate) vault: Option<Arc<AclRequest>>,
    /// Set if the caller wants a report of the command's effect.
    pub(crate) edit: Option<Arc<super::Edit>>,
    /// Retry information that ties this call to the client's original request. Only this process can set it.
    pub(crate) attempt: Attempt,
    /// Warnings that the handler adds to the response.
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

    /// Creates an internal call on behalf of the client with this token and address.
    pub fn on_behalf_of(auth: TokenStatus, address: Option<IpAddr>, message: T) -> Call<T> {
        Call::from_http(HeaderMap::new(), Some(auth), address, message)
    }

    /// Creates a call from a plain HTTP request with these headers.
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

    /// Returns the same call with another message, and the message that it had.
    pub fn replace_message<U>(self, new: U) -> (Call<U>, T) {
        let Call { message, headers, address, certificates, has_one_address, auth, oversized, vault, edit, attempt, warnings } =
            self;
        let call = Call {
            message: new,
            headers,
            address,
            certificates,
            has_one_address,
            auth,
            oversized,
            vault,
            edit,
            attempt,
            warnings,
        };
        (call, message)
    }

    /// The same call as a part of this request to the Vault API.
    #[must_use]
    pub fn with_vault_request(self, vault: Option<Arc<AclRequest>>) -> Call<T> {
        Call { vault, ..self }
    }
}
