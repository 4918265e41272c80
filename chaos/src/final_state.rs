//! After healing: waits for the cluster to recover, and reads its final state.

use std::time::{Duration, Instant};

use chaos_history::{Call, FinalSecret, Operation, Outcome, VersionContent};
use chaos_rig::evidence;
use futures::{StreamExt, stream};
use proto_client::{Client, v1};
use uuid::Uuid;

use crate::{
    error::RunError,
    recorder::Recorder,
    workload::{KeySpace, outcome},
};

/// A write must succeed within this time after healing.
pub(crate) const RECOVERY_TIME_MAX: Duration = Duration::from_secs(10);
/// After a late recovery the other invariants can still be checked, so the runner waits this long.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// How long an unreadable version is retried.
const READABLE_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const CONCURRENT_READS: usize = 16;
/// The client number of the checker's own requests. The workload's clients have lower numbers.
pub(crate) const CHECKER_CLIENT: u32 = 1_000;

/// Retries a write until it succeeds, and returns how long that took.
pub(crate) async fn wait_for_recovery(client: &Client, keys: &KeySpace, recorder: &Recorder) -> Result<Duration, RunError> {
    let began = Instant::now();
    let key = format!("{}alive", keys.prefix);
    loop {
        let request = Uuid::new_v4();
        let called_ns = recorder.now_ns();
        let name = format!("alive-{request}");
        let put = v1::PutRequest {
            environment: keys.environment.clone(),
            path: key.clone(),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(outcome::value(&name, 0).into())) }),
            expect: None,
            metadata: None,
        };
        let result = client.with_timeout(Duration::from_secs(2)).with_request_id(request).secrets().put(put).await;
        let (outcome, message) = match &result {
            Ok(response) => (Outcome::Written { version: response.version }, String::new()),
            Err(error) => (outcome::failed(error, &key), error.to_string()),
        };
        let call = Call::Put { value: name, expect: chaos_history::Expect::Anything };
        let returned_ns = recorder.now_ns();
        let record = None;
        recorder.record(Operation {
            client: CHECKER_CLIENT,
            request,
            record,
            called_ns,
            returned_ns,
            key: key.clone(),
            call,
            outcome,
            message,
        });
        match result {
            Ok(_) => return Ok(began.elapsed()),
            Err(error) if began.elapsed() > RECOVERY_TIMEOUT => return Err(RunError::call("write after healing")(error)),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Reads every secret of the run. The reads are recorded too, so that the history ends with the final state.
pub(crate) async fn final_secrets(client: &Client, keys: &KeySpace, recorder: &Recorder) -> Result<Vec<FinalSecret>, RunError> {
    let client = client.with_timeout(REQUEST_TIMEOUT);
    let mut paths = Vec::new();
    let mut cursor = String::new();
    loop {
        let request = v1::ListRequest {
            environment: keys.environment.clone(),
            prefix: keys.prefix.clone(),
            recursive: true,
            cursor,
            include_deleted: true,
            ..Default::default()
        };
        let page = client.secrets().list(request).await.map_err(RunError::call("list the secrets"))?;
        paths.extend(page.entries.into_iter().filter(|entry| entry.secret.is_some()).map(|entry| entry.path));
        cursor = page.next_cursor;
        if cursor.is_empty() {
            break;
        }
    }
    let read = paths.into_iter().map(|path| final_secret(&client, keys, recorder, path));
    let read: Vec<Result<FinalSecret, RunError>> = stream::iter(read).buffer_unordered(CONCURRENT_READS).collect().await;
    read.into_iter().collect()
}

async fn final_secret(client: &Client, keys: &KeySpace, recorder: &Recorder, path: String) -> Result<FinalSecret, RunError> {
    let environment = keys.environment.clone();
    let request = Uuid::new_v4();
    let called_ns = recorder.now_ns();
    let get = v1::GetRequest { environment: environment.clone(), path: path.clone(), version: 0 };
    let outcome = match client.with_request_id(request).secrets().get(get).await {
        Ok(response) => outcome::found(&response),
        Err(error) => outcome::failed(&error, &path),
    };
    let returned_ns = recorder.now_ns();
    let key = path.clone();
    let call = Call::Get;
    let message = String::new();
    let record = None;
    recorder.record(Operation { client: CHECKER_CLIENT, request, record, called_ns, returned_ns, key, call, outcome, message });

    // A value may be briefly unreadable while a node repairs its copy.
    let deadline = Instant::now() + READABLE_TIMEOUT;
    loop {
        let secret = evidence::secret(client, &environment, &path, outcome::name_of).await?;
        let unreadable = secret.versions.iter().any(|version| matches!(version.content, VersionContent::Unreadable(_)));
        if !unreadable || Instant::now() > deadline {
            return Ok(secret);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// One node's journal.
pub(crate) struct Journal {
    pub(crate) node: u64,
    /// The number of records, even if `read.records` was dropped to save memory.
    pub(crate) records_total: usize,
    pub(crate) read: evidence::Journal,
}
