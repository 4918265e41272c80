//! Reads the secrets of completed windows, with all of their versions.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use chaos_history::{Call, FinalRegister, Operation, VersionContent};
use chaos_rig::evidence;
use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{Client, v1};
use uuid::Uuid;

use super::retry::Retry;
use crate::{
    error::RunError,
    nemesis::FaultContext,
    workload::{CHECKER_CLIENT, outcome},
};

/// After healing, a version may be unreadable for this long while a node repairs its copy.
const READABLE_TIMEOUT: Duration = Duration::from_secs(10);
/// With a very short `keys_for`, one listing of the whole run is cheaper than one for each of more folders than this.
const SEPARATE_LISTINGS_MAX: usize = 8;
const CONCURRENT_READS: usize = 16;

/// Reads every secret in `folders`. One read of each is recorded, so that its history ends with its final state.
pub(super) async fn secrets(
    context: &FaultContext,
    client: &Client,
    folders: &[String],
    retry: Retry,
) -> Result<Vec<FinalRegister>, RunError> {
    let paths = list_folders(context, client, folders.iter().map(String::as_str).collect(), retry).await?;
    let reads = paths.into_iter().map(|path| async move {
        record_final_read(context, client, &path).await;
        secret(context, client, &path, retry).await
    });
    stream::iter(reads).buffer_unordered(CONCURRENT_READS).try_collect().await
}

/// Reads every secret in the windows of `paths`, without recording anything.
pub(super) async fn secrets_again(
    context: &FaultContext,
    client: &Client,
    paths: Vec<String>,
    retry: Retry,
) -> Result<Vec<FinalRegister>, RunError> {
    let folders = paths.iter().filter_map(|path| context.secrets.folder_of(path)).collect();
    let paths = list_folders(context, client, folders, retry).await?;
    let reads = paths.into_iter().map(|path| async move { secret(context, client, &path, retry).await });
    stream::iter(reads).buffer_unordered(CONCURRENT_READS).try_collect().await
}

async fn list_folders(
    context: &FaultContext,
    client: &Client,
    folders: BTreeSet<&str>,
    retry: Retry,
) -> Result<Vec<String>, RunError> {
    let keys = &context.secrets;
    let prefixes = if folders.len() > SEPARATE_LISTINGS_MAX { BTreeSet::from([keys.prefix.as_str()]) } else { folders.clone() };
    let mut paths = Vec::new();
    for prefix in prefixes {
        paths.extend(retry.run(&context.recorder, || list(client, &keys.environment, prefix)).await?);
    }
    paths.retain(|path| keys.folder_of(path).is_some_and(|folder| folders.contains(folder)));
    Ok(paths)
}

async fn list(client: &Client, environment: &str, folder: &str) -> Result<Vec<String>, RunError> {
    let mut paths = Vec::new();
    let mut cursor = String::new();
    loop {
        let request = v1::ListRequest {
            environment: environment.to_owned(),
            prefix: folder.to_owned(),
            recursive: true,
            cursor,
            include_deleted: true,
            ..Default::default()
        };
        let page = client.secrets().list(request).await.map_err(RunError::call("list the secrets"))?;
        paths.extend(page.entries.into_iter().filter(|entry| entry.secret.is_some()).map(|entry| entry.path));
        cursor = page.next_cursor;
        if cursor.is_empty() {
            return Ok(paths);
        }
    }
}

async fn record_final_read(context: &FaultContext, client: &Client, path: &str) {
    let request = Uuid::new_v4();
    let called_ns = context.recorder.now_ns();
    let get = v1::GetRequest { environment: context.secrets.environment.clone(), path: path.to_owned(), version: 0 };
    let response = client.with_request_id(request).secrets().get(get).await;
    context.recorder.record(Operation {
        client: CHECKER_CLIENT,
        request,
        record: response.as_ref().ok().map(|response| response.index),
        called_ns,
        returned_ns: context.recorder.now_ns(),
        key: path.to_owned(),
        call: Call::Get,
        outcome: response.as_ref().map_or_else(|error| outcome::failed(error, path), outcome::found),
        message: response.err().map(|error| error.to_string()).unwrap_or_default(),
    });
}

/// During faults, an unreadable version may only mean that the environment is sealed, so it is retried like a failed request. After
/// healing, it is returned for the checkers to report.
async fn secret(context: &FaultContext, client: &Client, path: &str, retry: Retry) -> Result<FinalRegister, RunError> {
    let began = Instant::now();
    let attempt = || async move {
        let secret = evidence::secret(client, &context.secrets.environment, path, outcome::name_of).await?;
        let is_final = retry == Retry::AfterHealing && began.elapsed() > READABLE_TIMEOUT;
        for version in secret.versions.iter().filter(|_| !is_final) {
            if let VersionContent::Unreadable(reason) = &version.content {
                return Err(RunError::invalid(format!("read v{} of {path}", version.version), reason));
            }
        }
        Ok(secret)
    };
    retry.run(&context.recorder, attempt).await
}
