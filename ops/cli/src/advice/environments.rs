//! Names the environment that was probably meant.

use std::sync::Once;

use proto_client::v1;

use crate::{exit::cause::LIST_ENVIRONMENTS, output::Output, settings::Session};

/// `None` if the environment exists, or the cluster does not say.
pub(crate) async fn advice_if_missing(session: &Session, name: &str) -> Option<String> {
    let known = session.client().await.ok()?.environments().list(v1::ListEnvironmentsRequest {}).await.ok()?.environments;
    known.iter().all(|environment| environment.name != name).then(|| match nearest(name, &known) {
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

/// Warns once that `name:path` is used as a path, if `name` looks like a mistyped environment.
pub(crate) fn warn_of_prefix(name: &str, path: &str, known: &[v1::Environment]) {
    static WARNED: Once = Once::new();
    if let Some(meant) = nearest(name, known) {
        let warning =
            format!("environment {name} does not exist, so {name}:{path} is used as a path: did you mean {meant}:{path}?");
        WARNED.call_once(|| Output::new(None, false).warn(&warning));
    }
}

fn nearest<'a>(name: &str, known: &'a [v1::Environment]) -> Option<&'a str> {
    proto_text::nearest(name, known.iter().map(|environment| environment.name.as_str()))
}
