//! After the faults: whether the cluster works again, what it holds, and what its nodes say of themselves.

use std::time::{Duration, Instant};

use chaos_history::{Call, FinalSecret, Operation, Outcome, VersionContent};
use chaos_rig::evidence;
use futures::{StreamExt, stream};
use proto_client::{Client, v1};
use uuid::Uuid;

use crate::{
    error::RunError,
    recorder::Recorder,
    workload::{Keys, outcome},
};

/// A write must succeed within this time once everything is whole.
pub(crate) const ALIVE: Duration = Duration::from_secs(10);
/// How long is waited for it all the same, so that the rest can be judged.
const ALIVE_AFTER_ALL: Duration = Duration::from_secs(120);
/// A version that is there can be read within so long.
const READABLE: Duration = Duration::from_secs(10);
const ASK_AGAIN: Duration = Duration::from_millis(50);
const CALL: Duration = Duration::from_secs(30);
/// Calls under way while everything is read back.
const AT_ONCE: usize = 16;
/// Clients of a plan have smaller numbers.
pub(crate) const CHECKER_CLIENT: u32 = 1_000;

/// Writes until a write succeeds; how long that took.
pub(crate) async fn liveness(client: &Client, keys: &Keys, recorder: &Recorder) -> Result<Duration, RunError> {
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
        let asked = client.with_timeout(Duration::from_secs(2)).with_request_id(request).secrets().put(put).await;
        let (outcome, message) = match &asked {
            Ok(answer) => (Outcome::Written { version: answer.version }, String::new()),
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
        match asked {
            Ok(_) => return Ok(began.elapsed()),
            Err(error) if began.elapsed() > ALIVE_AFTER_ALL => return Err(RunError::call("write after healing")(error)),
            Err(_) => tokio::time::sleep(ASK_AGAIN).await,
        }
    }
}

/// Every secret of the run as it stands. Reading them is told to the recorder too: the history ends with what is there.
pub(crate) async fn final_secrets(client: &Client, keys: &Keys, recorder: &Recorder) -> Result<Vec<FinalSecret>, RunError> {
    let client = client.with_timeout(CALL);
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
        let page = client.secrets().list(request).await.map_err(RunError::call("list what is there"))?;
        paths.extend(page.entries.into_iter().filter(|entry| entry.secret.is_some()).map(|entry| entry.path));
        cursor = page.next_cursor;
        if cursor.is_empty() {
            break;
        }
    }
    let read = paths.into_iter().map(|path| final_secret(&client, keys, recorder, path));
    let read: Vec<Result<FinalSecret, RunError>> = stream::iter(read).buffer_unordered(AT_ONCE).collect().await;
    read.into_iter().collect()
}

async fn final_secret(client: &Client, keys: &Keys, recorder: &Recorder, path: String) -> Result<FinalSecret, RunError> {
    let environment = keys.environment.clone();
    let request = Uuid::new_v4();
    let called_ns = recorder.now_ns();
    let got = v1::GetRequest { environment: environment.clone(), path: path.clone(), version: 0 };
    let outcome = match client.with_request_id(request).secrets().get(got).await {
        Ok(answer) => outcome::found(&answer),
        Err(error) => outcome::failed(&error, &path),
    };
    let returned_ns = recorder.now_ns();
    let key = path.clone();
    let call = Call::Get;
    let message = String::new();
    let record = None;
    recorder.record(Operation { client: CHECKER_CLIENT, request, record, called_ns, returned_ns, key, call, outcome, message });

    // A node that is mending its copy of a value may not have it for a moment.
    let deadline = Instant::now() + READABLE;
    loop {
        let secret = evidence::secret(client, &environment, &path, outcome::name_of).await?;
        let unreadable = secret.versions.iter().any(|version| matches!(version.content, VersionContent::Unreadable(_)));
        if !unreadable || Instant::now() > deadline {
            return Ok(secret);
        }
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

/// One node's journal.
pub(crate) struct Journal {
    pub(crate) node: u64,
    /// How many records it has, also where they are not kept.
    pub(crate) records_total: usize,
    pub(crate) read: evidence::Journal,
}
