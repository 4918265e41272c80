//! Checks whether a path already exists, and in which form, without reading any value.

use proto_client::{Client, v1};
use tonic::Code;

use crate::{
    exit::{ErrorContext, Failure},
    numbers::split_version,
};

/// Looks for `path` in the listing of its parent folder, so that its last segment, which may be a mistyped secret value, is not
/// sent. Returns `None` if the caller may not list `probe`, which defaults to a placeholder name in that folder.
pub(super) async fn is_listed(
    client: &Client,
    environment: &str,
    path: &str,
    probe: Option<String>,
) -> Result<Option<bool>, Failure> {
    let path = path.trim_end_matches('/');
    let parent = path.rfind('/').map_or("", |end| &path[..=end]);
    // Test the permission first: a listing silently omits what the caller may not see, and a denied listing may raise an alert.
    let policy_test = v1::TestPolicyRequest {
        capability: "list".to_owned(),
        environment: environment.to_owned(),
        path: probe.unwrap_or_else(|| format!("{parent}=")),
        ..Default::default()
    };
    let response = client.policies().test(policy_test).await;
    if !response.is_ok_and(|response| response.judgements.iter().any(|decision| decision.allowed)) {
        return Ok(None);
    }
    let names = [path, split_version(path).map_or(path, |(path, _)| path)];
    let request = v1::ListRequest {
        environment: environment.to_owned(),
        prefix: parent.to_owned(),
        include_deleted: true,
        ..Default::default()
    };
    let listed = match client.secrets().list_all(request).await {
        Err(error) if error.code == Code::PermissionDenied => return Ok(None),
        listed => listed.context(|| format!("list the secrets of {environment}"))?,
    };
    Ok(Some(listed.entries.iter().any(|entry| names.contains(&entry.path.trim_end_matches('/')))))
}

/// Whether a secret exists that the caller may overwrite. It is for a caller who may write but not list.
pub(super) async fn may_overwrite(client: &Client, environment: &str, path: &str) -> bool {
    let request = v1::TestPolicyRequest {
        capability: "update".to_owned(),
        environment: environment.to_owned(),
        path: path.to_owned(),
        check_overwrite: true,
        ..Default::default()
    };
    client.policies().test(request).await.is_ok_and(|response| response.may_overwrite == Some(true))
}

/// Whether the newest version of a secret has fields.
pub(crate) async fn has_fields(client: &Client, environment: &str, path: &str) -> Result<bool, Failure> {
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let versions = client.secrets().history(request).await.context(|| format!("find {path} in {environment}"))?.versions;
    Ok(versions.iter().max_by_key(|version| version.version).is_some_and(|version| version.structured))
}
