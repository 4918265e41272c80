//! Names the environment that was probably meant.

use crate::{exit::cause::LIST_ENVIRONMENTS, resolver, settings::Session};

/// `None` if the environment exists, or the cluster does not say.
pub(crate) async fn advice_if_missing(session: &Session, name: &str) -> Option<String> {
    let known = resolver::environments(&session.client().await.ok()?).await.ok()?;
    known.iter().all(|environment| environment.name != name).then(|| match resolver::suggest_environment(name, &known) {
        Some(meant) => format!("did you mean {meant}? Otherwise {LIST_ENVIRONMENTS}"),
        None => LIST_ENVIRONMENTS.to_owned(),
    })
}

/// For commands that accept any name, where a mistyped one would look like "nothing found". An empty name means all environments.
pub(crate) async fn warn_if_missing(session: &Session, name: &str) {
    // Permissions in `vault` apply before that environment is created.
    if !["", "vault"].contains(&name)
        && let Some(advice) = advice_if_missing(session, name).await
    {
        session.out.warn(&format!("environment {name} does not exist: {advice}"));
    }
}
