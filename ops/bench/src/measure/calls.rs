//! Unary requests to the `Secrets` gRPC service.

use std::time::Instant;

use proto_client::v1;
use tonic::Status;

use super::worker::{CallResult, Caller};
use crate::{
    plan::{BATCH_SIZE, Workload},
    testbed::{Connection, Rng, VALUE_BYTES, read_path, value, write_path},
};

/// Generates and sends the requests of one worker.
pub(crate) struct Job {
    workload: Workload,
    environment: String,
    rng: Rng,
}

impl Job {
    pub(crate) fn new(workload: Workload, environment: &str, worker: usize) -> Job {
        Job { workload, environment: environment.to_owned(), rng: Rng::for_worker(worker) }
    }

    async fn get(&mut self, connection: &mut Connection) -> CallResult {
        let request =
            v1::GetRequest { environment: self.environment.clone(), path: read_path(self.rng.secret_number()), version: 0 };
        let sent_at = Instant::now();
        let response = connection.get(request).await;
        (sent_at, response.map_err(|status| describe_status(&status)).and_then(|response| check(response.get_ref()).map(|()| 1)))
    }

    async fn put(&mut self, connection: &mut Connection) -> CallResult {
        let request = v1::PutRequest {
            environment: self.environment.clone(),
            path: write_path(self.rng.secret_number()),
            value: Some(value()),
            ..v1::PutRequest::default()
        };
        let sent_at = Instant::now();
        let response = connection.put(request).await;
        (sent_at, response.map(|_| 1).map_err(|status| describe_status(&status)))
    }

    async fn get_many(&mut self, connection: &mut Connection) -> CallResult {
        let items = (0..BATCH_SIZE).map(|_| v1::GetManyItem { path: read_path(self.rng.secret_number()), version: 0 }).collect();
        let request = v1::GetManyRequest { environment: self.environment.clone(), items };
        let sent_at = Instant::now();
        let response = connection.get_many(request).await;
        let all_found = |response: tonic::Response<v1::GetManyResponse>| {
            let results = response.into_inner().results;
            results.iter().try_for_each(check_result).map(|()| results.len() as u64)
        };
        (sent_at, response.map_err(|status| describe_status(&status)).and_then(all_found))
    }
}

impl Caller for Job {
    type Connection = Connection;

    async fn call(&mut self, connection: &mut Connection) -> CallResult {
        match self.workload {
            Workload::Writes => self.put(connection).await,
            Workload::BatchRead => self.get_many(connection).await,
            // The echo server implements the same `Get`. The disk and stream workloads have their own workers.
            Workload::Echo | Workload::Reads | Workload::Disk | Workload::Stream => self.get(connection).await,
        }
    }
}

/// Checks that one result of a batch or stream contains a value.
pub(crate) fn check_result(result: &v1::GetManyResult) -> Result<(), String> {
    match &result.result {
        Some(v1::get_many_result::Result::Found(found)) => check(found),
        Some(v1::get_many_result::Result::Refused(refusal)) => Err(refusal.message.clone()),
        None => Err("a node returned an empty result for a read".into()),
    }
}

/// Checks that the response contains a value of the length that was written.
fn check(response: &v1::GetResponse) -> Result<(), String> {
    match response.value.as_ref().and_then(|value| value.kind.as_ref()) {
        Some(v1::value::Kind::Bytes(bytes)) if bytes.len() == VALUE_BYTES => Ok(()),
        _ => Err(format!("a node returned something other than {VALUE_BYTES} bytes")),
    }
}

/// Formats a status with its chain of causes, because tonic's own message may be only "transport error".
pub(crate) fn describe_status(status: &Status) -> String {
    let mut text = format!("{:?}: {}", status.code(), status.message());
    let mut source = std::error::Error::source(status);
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.ends_with(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}
