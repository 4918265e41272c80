//! Compares the calls that a credential proxy's upstream server received with the journal (audit log).
//!
//! A record has no URL. Each call therefore has its own request id, which the caller also puts into the URL. The client counts
//! up from that id for each further attempt, so every record can be traced to its call.

use std::collections::{HashMap, VecDeque};

use uuid::Uuid;

use crate::{
    journal::{Record, RecordOutcome, RecordedOperation},
    result::{CheckResult, Finding},
};

const INVARIANT: &str = "every proxy call that reaches the upstream server has its own audit record, and none arrives twice";
const UNIT: &str = "calls";

/// The recent calls through one proxy.
///
/// An `epoch` identifies a period in which the cluster may lose no record. It is `None` while all disks lose power. A call needs no
/// record if its epoch has changed since it began, but it must still arrive at most once.
#[derive(Debug, Default)]
pub struct ProxyCalls {
    calls: HashMap<Uuid, ProxyCall>,
    /// The keys of `calls`, oldest first.
    order: VecDeque<Uuid>,
    unchecked: Vec<Observation>,
    has_succeeded: bool,
}

#[derive(Debug, Default)]
struct ProxyCall {
    epoch: Option<u64>,
    /// The checked arrivals at the upstream server.
    arrivals: u32,
    /// Its successful `secret.use` records. An attempt that a node recorded but did not send leaves one too.
    records: Vec<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Observation {
    request: Uuid,
    epoch: Option<u64>,
    kind: ObservationKind,
}

#[derive(Clone, Copy, Debug)]
enum ObservationKind {
    Arrival,
    Response { record: u64 },
}

impl ProxyCalls {
    /// How many checked calls are remembered. It covers at least ten minutes, which is longer than any connection holds a request.
    pub const REMEMBERED_MAX: usize = 100_000;

    /// The request id of the call that an attempt belongs to. The lowest 16 bits count the attempts.
    #[must_use]
    pub fn first_attempt(request: Uuid) -> Uuid {
        Uuid::from_u128(request.as_u128() >> 16 << 16)
    }

    /// Adds a call before it is sent. `request` is the id of its [first attempt](ProxyCalls::first_attempt).
    pub fn begin(&mut self, request: Uuid, epoch: Option<u64>) {
        self.calls.insert(request, ProxyCall { epoch, ..ProxyCall::default() });
        self.order.push_back(request);
    }

    /// The upstream server has received a call.
    pub fn add_arrival(&mut self, request: Uuid, epoch: Option<u64>) {
        self.unchecked.push(Observation { request, epoch, kind: ObservationKind::Arrival });
    }

    /// The caller has received the upstream server's successful response, which names `record`.
    pub fn add_response(&mut self, request: Uuid, record: u64, epoch: Option<u64>) {
        self.has_succeeded = true;
        self.unchecked.push(Observation { request, epoch, kind: ObservationKind::Response { record } });
    }

    /// Adds the next records of the journal.
    pub fn add_records(&mut self, records: &[Record]) {
        let is_use = |record: &&Record| record.operation == RecordedOperation::Use && record.outcome == RecordOutcome::Done;
        for record in records.iter().filter(is_use) {
            if let Some(call) = self.calls.get_mut(&Self::first_attempt(record.request)) {
                call.records.push(record.seq);
            }
        }
    }

    /// The number of arrivals and responses that have not been checked. Their records must have committed by now.
    #[must_use]
    pub fn unchecked(&self) -> usize {
        self.unchecked.len()
    }

    /// Checks the oldest `count` arrivals and responses, and forgets old calls. The journal must have been added up to a head that was
    /// requested after [`unchecked`](ProxyCalls::unchecked) returned `count`.
    pub fn check(&mut self, count: usize) -> CheckResult {
        let mut result = CheckResult::new(INVARIANT, 0, UNIT);
        for observation in self.unchecked.drain(..count) {
            result.examined += usize::from(matches!(observation.kind, ObservationKind::Arrival));
            let violation = match self.calls.get_mut(&observation.request) {
                Some(call) => call.check(observation),
                None => Some(format!("unexpected proxy call: no caller has sent request {} recently", observation.request)),
            };
            if let Some(description) = violation {
                result.add_violation(Finding::new(description, []));
            }
        }
        for request in self.order.drain(..self.order.len().saturating_sub(Self::REMEMBERED_MAX)) {
            self.calls.remove(&request);
        }
        result
    }

    /// Undecided unless a call has succeeded, because a proxy that refuses everything violates nothing.
    #[must_use]
    pub fn coverage(&self) -> CheckResult {
        CheckResult::new(INVARIANT, 0, UNIT).with_undecided((!self.has_succeeded).then(|| "no proxy call succeeded".to_owned()))
    }
}

impl ProxyCall {
    fn check(&mut self, Observation { request, epoch, kind }: Observation) -> Option<String> {
        let needs_record = epoch.is_some() && epoch == self.epoch;
        self.arrivals += u32::from(matches!(kind, ObservationKind::Arrival));
        match kind {
            ObservationKind::Arrival if self.arrivals > 1 => {
                Some(format!("duplicate proxy call: the upstream server received request {request} {} times", self.arrivals))
            }
            ObservationKind::Arrival if needs_record && self.records.is_empty() => Some(format!(
                "unaudited proxy call: the upstream server received request {request}, which has no record of a use"
            )),
            ObservationKind::Response { record } if needs_record && !self.records.contains(&record) => Some(format!(
                "proxy record mismatch: the response to request {request} names record {record}, but its uses are {:?}",
                self.records
            )),
            _ => None,
        }
    }
}
