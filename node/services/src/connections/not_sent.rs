//! Tells the caller of a proxy that a refused call did not reach the upstream server, whichever layer refused it.
//!
//! The handler begins the upstream request only when it returns its response stream. So an error in place of that stream means that
//! nothing was sent, unless another member was to handle the call and did not answer.

use node_core::status::OUTCOME;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Response};

pub(super) fn mark_refusal(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    // gRPC has a status among the headers only if there is no stream.
    if headers.contains_key("grpc-status") && !headers.contains_key(OUTCOME) {
        headers.insert(proto::NOT_SENT_METADATA, HeaderValue::from_static("true"));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::engine::SubmitError;
    use node_core::status::Refused;
    use tonic::Status;

    #[test]
    fn only_a_refusal_with_a_known_outcome_is_marked() {
        let is_marked = |response| mark_refusal(response).headers().contains_key(proto::NOT_SENT_METADATA);
        assert!(is_marked(Status::from(Refused::TryOtherNode("drained".into())).into_http()));
        assert!(!is_marked(Status::from(Refused::from(SubmitError::Unknown("node 2 did not answer".into()))).into_http()));
        assert!(!is_marked(Response::new(Body::empty())));
    }
}
