//! Resolves `environment:path` in audit queries, which may also name a deleted environment.

use proto_client::v1;

use super::search;
use crate::{
    advice::environments,
    exit::Failure,
    resolver::{self, Purpose},
    secret_path::may_be_environment,
    settings::Session,
};

/// Returns the environment and the path. Deletions before `from_ms` are not searched, because the archive has no index.
pub(super) async fn resolve(session: &Session, text: &str, from_ms: u64) -> Result<(String, String), Failure> {
    resolver::check_text(text)?;
    if let Some((name, path)) = text.split_once(':').filter(|(name, _)| may_be_environment(name)) {
        let existing = resolver::environments(&session.client().await?).await?;
        if existing.iter().any(|environment| environment.name == name) || was_deleted(session, name, from_ms).await {
            session.check_named_environment(name)?;
            return Ok((name.to_owned(), resolver::full_path(session, path, Purpose::Lookup)?));
        }
        // Only warn about a likely typo, because the audit log also covers paths that no longer exist.
        if resolver::suggest_environment(name, &existing).is_some() {
            environments::warn_if_missing(session, name).await;
        }
    }
    Ok((session.environment()?, resolver::full_path(session, text, Purpose::Lookup)?))
}

async fn was_deleted(session: &Session, name: &str, from_ms: u64) -> bool {
    let request = v1::QueryRequest {
        environment: name.to_owned(),
        operation: "environment.delete".to_owned(),
        outcome: "done".to_owned(),
        from_ms,
        limit: 1,
        ..Default::default()
    };
    let mut is_found = false;
    let visit = |_| {
        is_found = true;
        Ok(())
    };
    // The caller's own search reports a failure.
    let _ = search::for_each(session, request, visit).await;
    is_found
}
