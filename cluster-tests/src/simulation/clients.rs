//! Simulated clients, and the history of their operations.

use super::cluster::Endpoints;
use super::network::Incarnation;
use super::{invariants::InvariantChecker, rng};
use chaos_history::{Call, Expect, Operation, Outcome, version_named};
use parking_lot::Mutex;
use proto::v1;
use proto::v1::secrets_client::SecretsClient;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::service::Routes;
use tonic::{Code, Request, Status};
use uuid::Uuid;

/// The environment that clients use.
pub(super) const ENVIRONMENT: &str = "development";
/// The timeout of one attempt.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The attempts of a request share its id, and each goes to a random node. The number varies, so that some clients give up early.
pub(super) const ATTEMPTS_PER_REQUEST: std::ops::RangeInclusive<u64> = 1..=3;
/// How many acknowledged changes are remembered for repeating them later.
const CHANGES_REMEMBERED: usize = 400;
const RETRY_DELAY_MS: std::ops::RangeInclusive<u64> = 5..=150;

/// All clients of a cluster. Clones share the history.
#[derive(Clone)]
pub(super) struct Clients {
    endpoints: Endpoints,
    token: String,
    shared: Arc<Mutex<Shared>>,
    started_at: Instant,
}

#[derive(Default)]
struct Shared {
    history: Vec<Operation>,
    last_ns: u64,
    newest_versions: HashMap<String, u64>,
    /// The most recent acknowledged changes. Repeating one with the same request id must give the same response.
    changes: VecDeque<Operation>,
    /// Internal errors that clients received, with the id of the node that returned each.
    internal_errors: Vec<(u64, String)>,
    invariants: InvariantChecker,
}

struct AttemptResult {
    outcome: Outcome,
    record: Option<u64>,
    message: String,
}

/// A request whose outcome is not in the history yet.
#[derive(Clone, Copy)]
pub(super) struct PendingRequest {
    request: Uuid,
    called_ns: u64,
    /// Whether an earlier attempt has an unknown outcome, and may still take effect.
    is_indeterminate: bool,
}

impl Clients {
    pub(super) fn new(endpoints: Endpoints, token: String, started_at: Instant) -> Clients {
        Clients { endpoints, token, shared: Arc::default(), started_at }
    }

    /// The simulated time. It strictly increases with each call, so that events within one clock tick are still ordered.
    pub(super) fn now_ns(&self) -> u64 {
        let now = u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let mut shared = self.shared.lock();
        shared.last_ns = now.max(shared.last_ns + 1);
        shared.last_ns
    }

    /// All operations so far, in the order of their completion.
    pub(super) fn history(&self) -> Vec<Operation> {
        self.shared.lock().history.clone()
    }

    pub(super) fn history_len(&self) -> usize {
        self.shared.lock().history.len()
    }

    /// The operations from index `from` on.
    pub(super) fn history_from(&self, from: usize) -> Vec<Operation> {
        self.shared.lock().history[from..].to_vec()
    }

    /// The version of a secret that a client most recently saw, or 0.
    pub(super) fn newest_version(&self, key: &str) -> u64 {
        self.shared.lock().newest_versions.get(key).copied().unwrap_or(0)
    }

    /// Repeats a random acknowledged change. The response must be the same, whatever has happened since.
    pub(super) async fn repeat_random_change(&self, node: u64) {
        let changes: Vec<Operation> = self.shared.lock().changes.iter().cloned().collect();
        if changes.is_empty() {
            return;
        }
        let index = usize::try_from(rng::in_range(0..=changes.len() as u64 - 1)).unwrap_or(0);
        let first = &changes[index];
        self.repeat(node, first).await;
    }

    /// Repeats an operation with its original request id, and returns the new outcome. A different definite outcome is a
    /// violation.
    pub(super) async fn repeat(&self, node: u64, first: &Operation) -> Outcome {
        let repeated = self.attempt(node, first.request, &first.key, &first.call).await.outcome;
        let is_definite = matches!(repeated, Outcome::Written { .. } | Outcome::Deleted { .. } | Outcome::Refused { .. });
        if is_definite && first.is_answered() && repeated != first.outcome {
            let violation = format!("{first}, but node {node} answered {repeated:?} when the request was repeated");
            self.shared.lock().invariants.report(violation);
        }
        repeated
    }

    /// Returns the internal errors that clients received since the last call.
    pub(super) fn take_internal_errors(&self) -> Vec<(u64, String)> {
        std::mem::take(&mut self.shared.lock().internal_errors)
    }

    /// Calls `action` with the shared invariant checker.
    pub(super) fn with_invariants<T>(&self, action: impl FnOnce(&mut InvariantChecker) -> T) -> T {
        action(&mut self.shared.lock().invariants)
    }

    /// Sends a request and records it in the history. Without a definite response it retries at random nodes, up to `attempts`
    /// attempts in all.
    pub(super) async fn execute(&self, client: u32, key: String, call: Call, first_node: u64, attempts: u64) -> Operation {
        self.finish(PendingRequest { is_indeterminate: false, ..self.begin_delayed() }, client, key, call, first_node, attempts)
            .await
    }

    /// Begins a request whose first attempt is delayed.
    pub(super) fn begin_delayed(&self) -> PendingRequest {
        PendingRequest { request: Uuid::new_v4(), called_ns: self.now_ns(), is_indeterminate: true }
    }

    /// Delivers an attempt that its client no longer waits for. Returns whether the cluster decided it.
    pub(super) async fn deliver(&self, node: u64, pending: PendingRequest, key: &str, call: &Call) -> bool {
        !matches!(self.attempt(node, pending.request, key, call).await.outcome, Outcome::Unknown | Outcome::NotDone)
    }

    /// Like [`execute`](Self::execute), for a request that has already begun.
    pub(super) async fn finish(
        &self,
        pending: PendingRequest,
        client: u32,
        key: String,
        call: Call,
        mut node: u64,
        attempts: u64,
    ) -> Operation {
        let PendingRequest { request, called_ns, mut is_indeterminate } = pending;
        let mut result = AttemptResult { outcome: Outcome::NotDone, record: None, message: String::new() };
        for attempt in 1..=attempts {
            result = self.attempt(node, request, &key, &call).await;
            is_indeterminate |= result.outcome == Outcome::Unknown;
            if !matches!(result.outcome, Outcome::Unknown | Outcome::NotDone) || attempt == attempts {
                break;
            }
            tokio::time::sleep(Duration::from_millis(rng::in_range(RETRY_DELAY_MS))).await;
            node = rng::choose(&self.nodes()).unwrap_or(node);
        }
        if is_indeterminate && result.outcome == Outcome::NotDone {
            result.outcome = Outcome::Unknown;
        }
        let AttemptResult { outcome, record, message } = result;
        let returned_ns = self.now_ns();
        let operation = Operation { client, request, record, called_ns, returned_ns, key, call, outcome, message };
        let mut shared = self.shared.lock();
        if let Outcome::Written { version } | Outcome::Found { version, .. } | Outcome::Refused { found: Some(version) } =
            operation.outcome
        {
            shared.newest_versions.insert(operation.key.clone(), version);
        }
        if operation.changed_version().is_some() {
            shared.changes.push_back(operation.clone());
            if shared.changes.len() > CHANGES_REMEMBERED {
                shared.changes.pop_front();
            }
        }
        shared.history.push(operation.clone());
        operation
    }

    /// Nodes that are up.
    pub(super) fn nodes(&self) -> Vec<u64> {
        self.endpoints.lock().keys().copied().collect()
    }

    /// The gRPC services and the incarnation of a node, if it is up.
    pub(super) fn endpoint(&self, node: u64) -> Option<(Routes, Incarnation)> {
        self.endpoints.lock().get(&node).cloned()
    }

    pub(super) fn request<T>(&self, message: T, id: Uuid) -> Request<T> {
        let mut request = Request::new(message);
        let bearer = format!("Bearer {}", self.token);
        // Both are ASCII, so parsing succeeds.
        if let (Ok(bearer), Ok(id)) = (bearer.parse(), id.to_string().parse()) {
            request.metadata_mut().insert("authorization", bearer);
            request.metadata_mut().insert("x-request-id", id);
        }
        request.set_timeout(REQUEST_TIMEOUT);
        request
    }

    async fn attempt(&self, node: u64, id: Uuid, key: &str, call: &Call) -> AttemptResult {
        let Some((routes, incarnation)) = self.endpoint(node) else {
            return AttemptResult { outcome: Outcome::NotDone, record: None, message: format!("node {node} is down") };
        };
        let response = async {
            let result = self.call(SecretsClient::new(routes), id, key, call).await;
            if let Ok(AttemptResult { record: Some(record), .. }) = &result {
                self.shared.lock().invariants.record_response(node, *record);
            }
            result.unwrap_or_else(|status| {
                if matches!(status.code(), Code::Internal | Code::DataLoss) {
                    self.shared.lock().internal_errors.push((node, format!("{call:?} of {key}: {status}")));
                }
                classify_error(&status, key)
            })
        };
        let unknown = |message: &str| AttemptResult { outcome: Outcome::Unknown, record: None, message: message.to_owned() };
        tokio::select! {
            biased;
            () = incarnation.terminated() => unknown("the node terminated"),
            result = tokio::time::timeout(REQUEST_TIMEOUT, response) => result.unwrap_or_else(|_| unknown("timed out")),
        }
    }

    async fn call(&self, mut secrets: SecretsClient<Routes>, id: Uuid, key: &str, call: &Call) -> Result<AttemptResult, Status> {
        let environment = ENVIRONMENT.to_owned();
        let path = key.to_owned();
        let success = |record, outcome| AttemptResult { outcome, record: Some(record), message: String::new() };
        match call {
            Call::Put { value, expect } => {
                let kind = match expect {
                    Expect::Anything => None,
                    Expect::Absent => Some(v1::expectation::Kind::Absent(true)),
                    Expect::Version(version) => Some(v1::expectation::Kind::Version(*version)),
                };
                let value = v1::Value { kind: Some(v1::value::Kind::Bytes(value.clone().into_bytes().into())) };
                let expect = kind.map(|kind| v1::Expectation { kind: Some(kind) });
                let put = v1::PutRequest { environment, path, value: Some(value), expect, ..Default::default() };
                let response = secrets.put(self.request(put, id)).await?.into_inner();
                Ok(success(response.index, Outcome::Written { version: response.version }))
            }
            Call::Get => {
                let get = v1::GetRequest { environment, path, version: 0 };
                let response = secrets.get(self.request(get, id)).await?.into_inner();
                let version = response.version.as_ref().map_or(0, |version| version.version);
                Ok(success(response.index, Outcome::Found { version, value: text_of(response.value) }))
            }
            Call::Delete => {
                let delete = v1::VersionsRequest { environment, path, versions: Vec::new(), all: false };
                let response = secrets.delete(self.request(delete, id)).await?.into_inner();
                Ok(success(response.index, Outcome::Deleted { version: response.versions.last().copied().unwrap_or(0) }))
            }
            Call::List => {
                let prefix = path.rsplit_once('/').map_or(String::new(), |(folder, _)| format!("{folder}/"));
                let list = v1::ListRequest { environment, prefix, recursive: true, include_deleted: true, ..Default::default() };
                let response = secrets.list(self.request(list, id)).await?.into_inner();
                let found = response.entries.into_iter().find(|entry| entry.path == key).and_then(|entry| entry.secret);
                let outcome = found.map_or(Outcome::Listed { version: 0, live: false }, |secret| Outcome::Listed {
                    version: secret.newest_version,
                    live: !secret.deleted,
                });
                Ok(success(response.index, outcome))
            }
        }
    }
}

/// Decodes a secret's value as text.
pub(super) fn text_of(value: Option<v1::Value>) -> String {
    match value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        _ => "not bytes".to_owned(),
    }
}

/// Maps an error status to an outcome in the history.
fn classify_error(status: &Status, key: &str) -> AttemptResult {
    let is_marked_unknown = status.metadata().get("holdfast-outcome").is_some_and(|outcome| outcome == "unknown");
    let outcome = match status.code() {
        Code::DeadlineExceeded | Code::Unknown | Code::Cancelled => Outcome::Unknown,
        _ if is_marked_unknown => Outcome::Unknown,
        Code::NotFound | Code::FailedPrecondition => {
            version_named(status.message(), key).map_or(Outcome::NotDone, |found| Outcome::Refused { found: Some(found) })
        }
        _ => Outcome::NotDone,
    };
    AttemptResult { outcome, record: None, message: format!("{:?}: {}", status.code(), status.message()) }
}
