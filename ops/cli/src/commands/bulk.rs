//! Reads secrets in bulk, and decides which failures abort a bulk operation.

use std::collections::BTreeSet;

pub(super) use proto_client::CALLS_IN_FLIGHT;
use proto_client::{Client, v1};

use super::permissions::test_permissions;
use crate::{
    exit::{self, ErrorContext, Exit, Failure},
    settings::Session,
    value::Plain,
};

/// For each requested version, in order: its value, or why it was refused.
type Values = Vec<Result<Plain, Failure>>;

/// Whether the remaining items would fail in the same way.
pub(super) fn is_fatal(failure: &Failure) -> bool {
    matches!(failure.exit, Exit::Unavailable | Exit::NotAuthenticated | Exit::Unexpected)
}

/// Requests the version that the listing showed, even if a newer one was written since.
pub(super) fn listed_version(secret: &v1::SecretSummary) -> v1::GetManyItem {
    v1::GetManyItem { path: secret.path.clone(), version: secret.newest_version }
}

/// Like [`read`], but requests only the secrets that the caller may read. The others get a permission error.
pub(super) async fn read_permitted(
    session: &Session,
    client: &Client,
    environment: &str,
    items: Vec<v1::GetManyItem>,
) -> Result<Values, Failure> {
    let paths: BTreeSet<&str> = items.iter().map(|item| item.path.as_str()).collect();
    let decisions = test_permissions(client, environment, paths.iter().map(|path| (*path, "read")).collect()).await?;
    let permitted: BTreeSet<&str> =
        paths.into_iter().zip(decisions).filter_map(|(path, allowed)| allowed.then_some(path)).collect();
    let wanted: Vec<_> = items.iter().filter(|item| permitted.contains(item.path.as_str())).cloned().collect();
    let mut values = read(session, client, environment, &wanted).await?.into_iter();
    let denied =
        |path: &str| Failure::new(Exit::Denied, format!("cannot read {path}"), format!("no read permission in {environment}"));
    let value = |item: &v1::GetManyItem| {
        let value = if permitted.contains(item.path.as_str()) { values.next() } else { None };
        value.unwrap_or_else(|| Err(denied(&item.path)))
    };
    Ok(items.iter().map(value).collect())
}

/// Reads with a progress bar.
pub(super) async fn read(
    session: &Session,
    client: &Client,
    environment: &str,
    items: &[v1::GetManyItem],
) -> Result<Values, Failure> {
    let bar = session.out.progress(items.len() as u64, "reading");
    let response = client.secrets().read_all(environment, items, |count| bar.inc(count as u64)).await;
    bar.finish_and_clear();
    let results = response.context(|| "read the secrets".to_owned())?.results;
    Ok(items.iter().zip(results).map(|(item, result)| to_value(&item.path, result)).collect())
}

/// Converts the result of reading the secret at `path`.
pub(super) fn to_value(path: &str, result: Result<v1::GetResponse, v1::Refusal>) -> Result<Plain, Failure> {
    result.map(|found| Plain::from(found.value)).map_err(|refusal| exit::item_failure(&format!("read {path}"), &refusal))
}
