//! Advice that needs the session or the cluster. The rest belongs to each [`Cause`].

pub(crate) mod environments;

use crate::{
    exit::{Cause, Exit, Failure},
    settings::Session,
};

/// Adds what only the session knows: where the token came from, and which environments exist.
pub(crate) async fn complete(failure: Failure, session: &Session) -> Failure {
    if failure.exit == Exit::NotAuthenticated && session.addresses.iter().any(|address| proto_client::has_fallback_proxy(address))
    {
        session.out.warn(
            "a direct connection is tried before HTTPS_PROXY; if access depends on the proxy's address, set HOLDFAST_PROXY to it",
        );
    }
    let advice = match failure.cause() {
        Cause::InvalidToken => Some(session.token_advice()),
        Cause::MissingEnvironment(name) => environments::advice_if_missing(session, name).await,
        _ => None,
    };
    failure.or_hint(advice)
}

#[cfg(test)]
mod tests;
