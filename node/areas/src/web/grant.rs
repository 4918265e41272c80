//! Whether a break-glass grant belongs to a browser session.

use axum::http::HeaderValue;
use node_domain::ids::Stamp;
use node_services::request::ServiceContext;

/// An active grant.
pub(super) struct Grant {
    /// The id of its request.
    pub(super) id: u64,
    pub(super) ends_at_ms: u64,
    pub(super) authorization: HeaderValue,
}

impl Grant {
    /// The grant in `authorization`, if it is active and `login` is a valid token of its requester. The next person to log in with the same
    /// browser does not inherit it.
    pub(super) fn verify(
        services: &ServiceContext,
        login: &HeaderValue,
        authorization: HeaderValue,
        now: Stamp,
    ) -> Option<Grant> {
        let view = services.view();
        let valid = |header: &HeaderValue| {
            let hash = services.barrier.token_hash(header.to_str().ok()?.strip_prefix("Bearer ")?.trim());
            view.state.token(&hash).filter(|token| token.is_valid_at(now))
        };
        let login = valid(login)?;
        let token = valid(&authorization)?;
        let incident =
            view.state.restricting_grant(&token.accessor).filter(|incident| incident.request.requester == login.principal)?;
        Some(Grant { id: incident.id(), ends_at_ms: token.expires?.as_ms(), authorization })
    }
}
