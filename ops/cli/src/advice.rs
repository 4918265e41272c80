//! Advice that needs the session or the cluster. The rest belongs to each [`Cause`].

pub(crate) mod environments;

use proto_client::{ObjectKind, Reason};

use crate::{
    exit::{Cause, Exit, Failure},
    resolver::suppliers,
    settings::Session,
};

/// Adds what only the session knows: where the token came from, and which environments and variables exist.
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
        Cause::Missing(ObjectKind::Secret) => other_source(&failure, session).await,
        _ => None,
    };
    failure.or_hint(advice)
}

/// Names the secret from which `run` gets a variable that an older project's own folder lacks.
async fn other_source(failure: &Failure, session: &Session) -> Option<String> {
    let Some(Reason::Missing { name, .. }) = failure.reason() else { return None };
    session.project_folder().ok()?.filter(|folder| name.starts_with(folder))?;
    let path = suppliers::in_older_project(session, &session.client().await.ok()?, name).await?;
    let environment = session.environment().ok()?;
    Some(format!("in {environment}, `run` gets that variable from {path}. Name that path, or run `holdfast init --upgrade`"))
}

#[cfg(test)]
mod tests;
