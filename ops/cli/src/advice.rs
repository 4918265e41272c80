//! Advice that needs the session or the cluster. The rest belongs to each [`Cause`].

pub(crate) mod environments;

use crate::{
    exit::{Cause, Failure},
    settings::Session,
};

/// Adds what only the session knows: where the token came from, and which environments exist.
pub(crate) async fn complete(failure: Failure, session: &Session) -> Failure {
    let advice = match failure.cause() {
        Cause::InvalidToken => Some(session.token_advice()),
        Cause::MissingEnvironment(name) => environments::advice_if_missing(session, name).await,
        _ => None,
    };
    failure.or_next(advice)
}

#[cfg(test)]
mod tests;
