//! Streams the results of an audit search, and returns their coverage.

use futures::TryStreamExt;
use proto_client::v1;
use proto_record::leaf::Outcome;
use tonic::Code;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

/// Visits each record as it arrives. Returns the coverage, or `None` if the server's release does not report it.
pub(super) async fn for_each(
    session: &Session,
    request: v1::QueryRequest,
    mut visit: impl FnMut(v1::AuditRecord) -> Result<(), Failure>,
) -> Result<Option<v1::Coverage>, Failure> {
    let mut events = match session.client().await?.audit().search(request.clone()).await {
        Err(error) if error.code == Code::Unimplemented => return for_each_legacy(session, request, visit).await.map(|()| None),
        opened => opened.context(|| "search the journal".to_owned())?,
    };
    let mut coverage = None;
    while let Some(event) = events.try_next().await.context(|| "read all records".to_owned())? {
        event.record.map_or(Ok(()), &mut visit)?;
        coverage = event.coverage;
    }
    match coverage.iter().flat_map(|coverage| &coverage.gaps).find(|gap| gap.kind() == Some(v1::GapKind::UnknownActor)) {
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

/// Like [`for_each`], for older servers that report no coverage.
async fn for_each_legacy(
    session: &Session,
    request: v1::QueryRequest,
    mut visit: impl FnMut(v1::AuditRecord) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let unrestored = request.unrestored;
    let mut records = session.client().await?.audit().query(request).await.context(|| "search the journal".to_owned())?;
    while let Some(record) = records.try_next().await.context(|| "read all records".to_owned())? {
        // A release that ignores `unrestored` searches its journal instead. It sends no epoch.
        if unrestored && record.epoch == 0 {
            return Err(Failure::usage("cannot use --unrestored", "the server's release does not know it", "upgrade every node"));
        }
        visit(record)?;
    }
    Ok(())
}
