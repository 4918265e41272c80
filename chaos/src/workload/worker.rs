//! One client of the workload. It sends one random request at a time, and remembers the versions that it has seen.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use chaos_history::{Call, Expect, Operation, Outcome};
use futures::future::join_all;
use proto_client::{Client, ClientError, ReadStream, v1};
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use tonic::Code;
use uuid::Uuid;

use super::{KeySpace, change, outcome, rate_limit::RateLimiter};
use crate::recorder::Recorder;

/// The number of secrets in one `get_many` request.
const GET_MANY_KEYS: usize = 4;
/// The number of concurrent reads on one stream.
const STREAM_WINDOW: usize = 6;
/// A stream is replaced after this many uses.
const STREAM_USES_MAX: u32 = 40;

pub(super) struct Worker {
    pub(super) number: u32,
    pub(super) client: Client,
    pub(super) keys: KeySpace,
    pub(super) recorder: Recorder,
    pub(super) rng: ChaCha8Rng,
    pub(super) value_bytes_max: usize,
    pub(super) rate_limiter: Arc<RateLimiter>,
    pub(super) stop: Arc<AtomicBool>,
    /// Gives each written value a unique name.
    pub(super) values_written: u64,
    /// The newest version of each secret that this client has seen.
    pub(super) known_versions: HashMap<String, u64>,
    pub(super) stream: Option<(ReadStream, u32)>,
}

/// The start of an operation.
struct Invocation {
    /// The request id, which is nil for reads on a stream.
    request: Uuid,
    called_ns: u64,
}

/// The result of an operation.
struct Completion {
    outcome: Outcome,
    /// The number of the audit record that the response names.
    record: Option<u64>,
    message: String,
}

impl Completion {
    fn at(record: u64, outcome: Outcome) -> Completion {
        Completion { outcome, record: Some(record), message: String::new() }
    }

    fn found(response: &v1::GetResponse) -> Completion {
        Completion::at(response.index, outcome::found(response))
    }
}

impl Worker {
    pub(super) async fn run(mut self) {
        let mut folder = String::new();
        while !self.stop.load(Ordering::Relaxed) {
            self.rate_limiter.acquire().await;
            let window = self.keys.hold_current(&self.recorder);
            if folder != window.folder {
                folder.clone_from(&window.folder);
                self.known_versions.clear();
            }
            let keys = &window.keys;
            match self.rng.random_range(0..100) {
                0..20 => self.put(keys, Expect::Anything).await,
                20..42 => self.put_if(keys).await,
                42..46 => self.put(keys, Expect::Absent).await,
                46..51 => self.delete(keys).await,
                51..78 => self.get(keys).await,
                78..86 => self.get_many(keys).await,
                86..90 => self.list(&folder, keys).await,
                _ => self.read_on_stream(keys).await,
            }
        }
    }

    fn invoke(&self) -> Invocation {
        Invocation { request: Uuid::new_v4(), called_ns: self.recorder.now_ns() }
    }

    fn pick(&mut self, keys: &[String]) -> String {
        keys.choose(&mut self.rng).cloned().unwrap_or_default()
    }

    fn record(&mut self, invocation: &Invocation, key: &str, call: Call, completion: Completion) {
        let Completion { outcome, record, message } = completion;
        if let Outcome::Written { version } | Outcome::Found { version, .. } | Outcome::Refused { found: Some(version) } = outcome
        {
            self.known_versions.insert(key.to_owned(), version);
        }
        self.recorder.record(Operation {
            client: self.number,
            request: invocation.request,
            record,
            called_ns: invocation.called_ns,
            returned_ns: self.recorder.now_ns(),
            key: key.to_owned(),
            call,
            outcome,
            message,
        });
    }

    fn record_failure(&mut self, invocation: &Invocation, key: &str, call: Call, error: &ClientError) {
        self.record(
            invocation,
            key,
            call,
            Completion { outcome: outcome::failed(error, key), record: None, message: error.to_string() },
        );
    }

    /// A conditional put on the newest version that this client has seen, so that many succeed and many conflict.
    async fn put_if(&mut self, keys: &[String]) {
        let key = self.pick(keys);
        let expect = Expect::Version(self.known_versions.get(&key).copied().unwrap_or(0));
        self.put_to(key, expect).await;
    }

    async fn put(&mut self, keys: &[String], expect: Expect) {
        let key = self.pick(keys);
        self.put_to(key, expect).await;
    }

    async fn put_to(&mut self, key: String, expect: Expect) {
        self.values_written += 1;
        let name = format!("c{}-{}", self.number, self.values_written);
        let bytes = self.rng.random_range(0..=self.value_bytes_max);
        self.change(&key, Call::Put { value: name, expect }, bytes).await;
    }

    async fn delete(&mut self, keys: &[String]) {
        let key = self.pick(keys);
        self.change(&key, Call::Delete, 0).await;
    }

    async fn change(&mut self, key: &str, call: Call, value_bytes: usize) {
        let invocation = self.invoke();
        let client = self.client.with_request_id(invocation.request);
        match change::send(&client, &self.keys.environment, key, &call, value_bytes).await {
            Ok((record, outcome)) => self.record(&invocation, key, call, Completion::at(record, outcome)),
            Err(error) => self.record_failure(&invocation, key, call, &error),
        }
    }

    fn read_request(&self, key: &str) -> v1::GetRequest {
        v1::GetRequest { environment: self.keys.environment.clone(), path: key.to_owned(), version: 0 }
    }

    async fn get(&mut self, keys: &[String]) {
        let key = self.pick(keys);
        let invocation = self.invoke();
        match self.client.with_request_id(invocation.request).secrets().get(self.read_request(&key)).await {
            Ok(response) => self.record(&invocation, &key, Call::Get, Completion::found(&response)),
            Err(error) => self.record_failure(&invocation, &key, Call::Get, &error),
        }
    }

    async fn get_many(&mut self, keys: &[String]) {
        let chosen: Vec<String> = keys.sample(&mut self.rng, GET_MANY_KEYS.min(keys.len())).cloned().collect();
        let items = chosen.iter().map(|key| v1::GetManyItem { path: key.clone(), version: 0 }).collect();
        let request = v1::GetManyRequest { environment: self.keys.environment.clone(), items };
        let invocation = self.invoke();
        match self.client.with_request_id(invocation.request).secrets().get_many(request).await {
            Ok(response) => {
                for (key, result) in chosen.iter().zip(response.results) {
                    let completion = match result.result {
                        Some(v1::get_many_result::Result::Found(found)) => Completion::found(&found),
                        Some(v1::get_many_result::Result::Refused(refusal)) => {
                            let outcome = outcome::refused(Code::from(refusal.code), &refusal.message, key);
                            Completion { outcome, record: None, message: refusal.message }
                        }
                        None => Completion {
                            outcome: Outcome::NotDone,
                            record: None,
                            message: "the response had no result".to_owned(),
                        },
                    };
                    self.record(&invocation, key, Call::Get, completion);
                }
            }
            Err(error) => {
                for key in &chosen {
                    self.record_failure(&invocation, key, Call::Get, &error);
                }
            }
        }
    }

    async fn list(&mut self, folder: &str, keys: &[String]) {
        let request = v1::ListRequest {
            environment: self.keys.environment.clone(),
            prefix: folder.to_owned(),
            recursive: true,
            include_deleted: true,
            ..Default::default()
        };
        let invocation = self.invoke();
        match self.client.with_request_id(invocation.request).secrets().list(request).await {
            // A partial listing cannot show that a secret is absent, so it is not recorded.
            Ok(response) if !response.next_cursor.is_empty() => {}
            Ok(response) => {
                let listed: HashMap<String, v1::SecretSummary> =
                    response.entries.into_iter().filter_map(|entry| Some((entry.path, entry.secret?))).collect();
                for key in keys {
                    let outcome = listed.get(key).map_or(Outcome::Listed { version: 0, live: false }, |secret| Outcome::Listed {
                        version: secret.newest_version,
                        live: !secret.deleted,
                    });
                    self.record(&invocation, key, Call::List, Completion::at(response.index, outcome));
                }
            }
            Err(error) => self.record_failure(&invocation, folder, Call::List, &error),
        }
    }

    async fn read_on_stream(&mut self, keys: &[String]) {
        let (stream, uses) = match self.stream.take() {
            Some(open) => open,
            None => match self.client.secrets().get_stream(STREAM_WINDOW).await {
                Ok(stream) => (stream, 0),
                Err(_) => return,
            },
        };
        let chosen: Vec<String> = keys.sample(&mut self.rng, STREAM_WINDOW.min(keys.len())).cloned().collect();
        let invocation = Invocation { request: Uuid::nil(), called_ns: self.recorder.now_ns() };
        let responses = join_all(chosen.iter().map(|key| stream.read(self.read_request(key)))).await;
        let mut broken = false;
        for (key, response) in chosen.iter().zip(responses) {
            match response {
                Ok(response) => self.record(&invocation, key, Call::Get, Completion::found(&response)),
                Err(error) => {
                    broken |= matches!(error.code, Code::Unavailable | Code::DeadlineExceeded);
                    self.record_failure(&invocation, key, Call::Get, &error);
                }
            }
        }
        if !broken && uses < STREAM_USES_MAX {
            self.stream = Some((stream, uses + 1));
        }
    }
}
