//! Repeats a call on the other route, direct or through `HTTPS_PROXY`, if it may have been refused for its address.
//!
//! Tokens, logins and rules may be bound to the host's address or to the proxy's. The route that worked last is tried first. A call
//! that a deny rule refused is never repeated, and neither is a password login, which would count twice toward a lockout.

use std::{sync::atomic::Ordering, time::Duration};

use futures::future::BoxFuture;
use proto::{OTHER_ADDRESS_METADATA, Timeline};
use proto_reason::{Kind, Reason};
use tokio::time::Instant;
use tonic::{
    Code, Request, Status,
    metadata::{MetadataMap, MetadataValue},
};
use uuid::Uuid;

use super::{Client, GrpcService, Node, TimeoutScope, call::Call};
use crate::{connection::TCP_TIMEOUT, error::ClientError};

/// The request id, and the address and timeline of the node that answered.
pub(super) type Outcome = Result<(Uuid, String, Option<Timeline>), ClientError>;

impl Client {
    pub(super) fn prefers_proxy(&self) -> bool {
        self.prefers_proxy.load(Ordering::Relaxed)
    }

    pub(super) async fn send(&self, scope: TimeoutScope, is_bulk: bool, bytes: usize, call: &mut dyn Call) -> Outcome {
        if self.nodes.iter().all(|node| node.through_proxy.is_none()) {
            return self.send_with_failover(false, scope, is_bulk, bytes, call).await;
        }
        Box::pin(self.send_on_either_route(scope, is_bulk, bytes, call)).await
    }

    async fn send_on_either_route(&self, scope: TimeoutScope, is_bulk: bool, bytes: usize, call: &mut dyn Call) -> Outcome {
        let deadline = Instant::now() + self.timeout;
        let time_left = || deadline.saturating_duration_since(Instant::now());
        let through_proxy = self.prefers_proxy();
        let mut call = RoutedCall { inner: call, has_other_rule: false };
        let first = self.send_with_failover(through_proxy, scope, is_bulk, bytes, &mut call).await;
        let (address, may_depend_on_address) = match &first {
            Ok((_, address, _)) => (address, call.has_other_rule && call.has_denied_item()),
            Err(error) => (&error.endpoint, self.may_depend_on_address(error, &call)),
        };
        // Many proxies do not reach the cluster, which must not delay a refusal until the deadline.
        if !may_depend_on_address || !(through_proxy || self.has_unused_proxy(address, TCP_TIMEOUT.min(time_left() / 2)).await) {
            return first;
        }
        let second = self.with_timeout(time_left()).send_with_failover(!through_proxy, scope, is_bulk, bytes, &mut call).await;
        let is_better = match (&first, &second) {
            (_, Ok(_)) => first.is_err() || !call.has_denied_item(),
            (Ok(_), Err(_)) => false,
            (Err(first), Err(second)) => {
                let useless = [first.code, Code::Unauthenticated, Code::ResourceExhausted, Code::Unavailable];
                second.outcome_unknown || !useless.contains(&second.code)
            }
        };
        if !is_better {
            return first;
        }
        self.prefers_proxy.store(!through_proxy, Ordering::Relaxed);
        second
    }

    /// A node does not say why a token is invalid or a login has failed, because that would help a thief.
    fn may_depend_on_address(&self, error: &ClientError, call: &RoutedCall<'_>) -> bool {
        let is_invalid_token = self.credentials.bearer.is_some() && error.details.is_kind(Kind::Unauthenticated);
        let is_failed_login = call.is_workload_login() && error.code == Code::Unauthenticated;
        let lacks_rule = call.has_other_rule && matches!(error.reason(), Some(Reason::NoRule { .. }));
        !error.outcome_unknown && (is_invalid_token || is_failed_login || lacks_rule)
    }

    async fn has_unused_proxy(&self, address: &str, timeout: Duration) -> bool {
        let node = self.nodes.iter().find(|node| node.address == address && node.through_proxy.is_some());
        let Some(Node { dialer: Some(dialer), endpoint, .. }) = node else { return false };
        dialer.has_unused_proxy(endpoint.uri(), timeout).await
    }
}

impl Node {
    /// This node with the connections of one route.
    pub(super) fn on_route(&self, through_proxy: bool) -> &Node {
        self.through_proxy.as_deref().filter(|_| through_proxy).unwrap_or(self)
    }
}

/// A call that asks the node whether the token has a rule for another address.
struct RoutedCall<'a> {
    inner: &'a mut dyn Call,
    has_other_rule: bool,
}

impl Call for RoutedCall<'_> {
    fn send(&mut self, service: GrpcService, mut request: Request<()>) -> BoxFuture<'_, Result<MetadataMap, Status>> {
        request.metadata_mut().insert(OTHER_ADDRESS_METADATA, MetadataValue::from_static("true"));
        Box::pin(async move {
            let result = self.inner.send(service, request).await;
            self.has_other_rule = result.as_ref().unwrap_or_else(|status| status.metadata()).contains_key(OTHER_ADDRESS_METADATA);
            result
        })
    }

    fn has_denied_item(&self) -> bool {
        self.inner.has_denied_item()
    }

    fn is_workload_login(&self) -> bool {
        self.inner.is_workload_login()
    }
}
