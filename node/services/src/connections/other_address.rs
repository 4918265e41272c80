//! Tells a client that has a second route whether a denial may be due to its address, so that it repeats no other denied call.
//!
//! Only the holder of a token that is valid from this address learns that.

use crate::request::{ServiceContext, TokenStatus};
use proto::OTHER_ADDRESS_METADATA;
use std::net::IpAddr;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Response};

pub(super) fn has_rule(services: &ServiceContext, auth: TokenStatus, address: Option<IpAddr>) -> bool {
    let view = services.view();
    let token = auth.credential.and_then(|credential| view.state.token(&credential));
    token.zip(address).is_some_and(|(token, address)| view.state.grants_of(token).has_rule_for_other_address(address))
}

pub(super) fn mark(mut response: Response<Body>) -> Response<Body> {
    response.headers_mut().insert(OTHER_ADDRESS_METADATA, HeaderValue::from_static("true"));
    response
}
