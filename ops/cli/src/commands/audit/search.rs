//! Streams the results of an audit search, and returns their coverage.

use futures::TryStreamExt;
use proto_client::v1;
use proto_record::leaf::Outcome;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

/// Visits each record as it arrives. Returns the coverage, without which the stream was cut short.
pub(crate) async fn for_each(
    session: &Session,
    request: v1::QueryRequest,
    mut visit: impl FnMut(v1::AuditRecord) -> Result<(), Failure>,
) -> Result<v1::Coverage, Failure> {
    let mut events = session.client().await?.audit().search(request).await.context(|| "search the journal".to_owned())?;
    let mut coverage = None;
    while let Some(event) = events.try_next().await.context(|| "read all records".to_owned())? {
        event.record.map_or(Ok(()), &mut visit)?;
        coverage = event.coverage;
    }
    let coverage = coverage.ok_or_else(|| Failure::new(Exit::Partial, "cannot read all records", "the answer ended early"))?;
    match coverage.gaps.iter().find(|gap| gap.kind() == Some(v1::GapKind::UnknownActor)) {
        Some(gap) => Err(Failure::new(Exit::NotFound, "cannot search the journal", gap.text.clone())
            .hint("check the name with `holdfast entity list` or `holdfast user list`")),
        None => Ok(coverage),
    }
}

/// Whether the record proves that its environment existed. Failed requests and policy tests are also recorded under mistyped
/// names.
pub(super) fn is_success(record: &v1::AuditRecord) -> bool {
    Outcome::parse(&record.outcome) == Some(Outcome::Done) && record.operation != "policy.test"
}
