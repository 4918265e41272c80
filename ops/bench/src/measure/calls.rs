//! Calls of the secrets' service with one answer.

use std::time::Instant;

use proto_client::v1;
use tonic::Status;

use super::worker::{Caller, Outcome};
use crate::{
    plan::{MANY, Work},
    testbed::{Connection, Dice, VALUE_BYTES, read_path, value, write_path},
};

/// What one worker of a slot does.
pub(crate) struct Job {
    work: Work,
    environment: String,
    dice: Dice,
}

impl Job {
    pub(crate) fn new(work: Work, environment: &str, worker: usize) -> Job {
        Job { work, environment: environment.to_owned(), dice: Dice::of_worker(worker) }
    }

    async fn get(&mut self, connection: &mut Connection) -> Outcome {
        let request = v1::GetRequest { environment: self.environment.clone(), path: read_path(self.dice.secret()), version: 0 };
        let asked = Instant::now();
        let answer = connection.get(request).await;
        (asked, answer.map_err(|status| described(&status)).and_then(|answer| check(answer.get_ref()).map(|()| 1)))
    }

    async fn put(&mut self, connection: &mut Connection) -> Outcome {
        let request = v1::PutRequest {
            environment: self.environment.clone(),
            path: write_path(self.dice.secret()),
            value: Some(value()),
            ..v1::PutRequest::default()
        };
        let asked = Instant::now();
        let answer = connection.put(request).await;
        (asked, answer.map(|_| 1).map_err(|status| described(&status)))
    }

    async fn get_many(&mut self, connection: &mut Connection) -> Outcome {
        let items = (0..MANY).map(|_| v1::GetManyItem { path: read_path(self.dice.secret()), version: 0 }).collect();
        let request = v1::GetManyRequest { environment: self.environment.clone(), items };
        let asked = Instant::now();
        let answer = connection.get_many(request).await;
        let all_found = |answer: tonic::Response<v1::GetManyResponse>| {
            let results = answer.into_inner().results;
            results.iter().try_for_each(check_result).map(|()| results.len() as u64)
        };
        (asked, answer.map_err(|status| described(&status)).and_then(all_found))
    }
}

impl Caller for Job {
    type Connection = Connection;

    async fn call(&mut self, connection: &mut Connection) -> Outcome {
        match self.work {
            Work::Writes => self.put(connection).await,
            Work::Many => self.get_many(connection).await,
            // The echo answers the same call. The disk and streams have workers of their own.
            Work::Echo | Work::Reads | Work::Disk | Work::Stream => self.get(connection).await,
        }
    }
}

/// One result among many: the value is there.
pub(crate) fn check_result(result: &v1::GetManyResult) -> Result<(), String> {
    match &result.result {
        Some(v1::get_many_result::Result::Found(found)) => check(found),
        Some(v1::get_many_result::Result::Refused(refusal)) => Err(refusal.message.clone()),
        None => Err("a node answered a read with nothing".into()),
    }
}

/// The value is there, and as long as it was written.
fn check(answer: &v1::GetResponse) -> Result<(), String> {
    match answer.value.as_ref().and_then(|value| value.kind.as_ref()) {
        Some(v1::value::Kind::Bytes(bytes)) if bytes.len() == VALUE_BYTES => Ok(()),
        _ => Err(format!("a node answered with something other than {VALUE_BYTES} bytes")),
    }
}

/// A status with what lies below it: tonic's own text may say only "transport error".
pub(crate) fn described(status: &Status) -> String {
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
