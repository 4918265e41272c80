//! Exports request traces to an OpenTelemetry (OTLP) collector.
//!
//! Each request has two spans: one from arrival to outcome, and a child span for the time until its record was committed and
//! applied on this node. They name the operation and its outcome, never the caller or the target.
//!
//! A background task sends traces from a bounded buffer. Traces are dropped if the buffer is full or the collector does not
//! accept them.

mod otlp;

use crate::outgoing::{Outgoing, error_chain};
use node_core::config::TelemetryConfig;
use node_domain::ids::ClockTime;
use parking_lot::Mutex;
use std::time::Duration;
use storage_crypto::hex;
use tokio::time::Instant;
use tonic::codegen::http::{HeaderMap, HeaderName};

/// Maximum number of buffered traces.
const PENDING_MAX: usize = 2048;
const SEND_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a request to the collector.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
const FAILURE_BACKOFF: Duration = Duration::from_secs(30);

/// The W3C Trace Context header that names the caller's trace.
pub const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The buffer of unsent traces. It stays empty if no collector is configured.
pub struct Traces {
    collector: Option<String>,
    pending: Mutex<Vec<Trace>>,
}

/// The trace of a request in progress.
#[derive(Clone, Copy, Debug)]
pub struct ActiveTrace {
    /// The caller's trace id and span id.
    parent: Option<([u8; 16], [u8; 8])>,
    started: Instant,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    Refused,
    /// No leader answered, or not in time.
    Lost,
}

/// The trace of a completed request.
#[derive(Clone, Copy, Debug)]
struct Trace {
    parent: Option<([u8; 16], [u8; 8])>,
    request: [u8; 16],
    operation: &'static str,
    outcome: Outcome,
    ended: ClockTime,
    duration: Duration,
    /// The part of `duration` spent committing and applying the record.
    commit_duration: Duration,
}

impl Traces {
    pub fn new(config: &TelemetryConfig) -> Traces {
        let collector = config.otlp.as_ref().map(|address| format!("{}/v1/traces", address.trim_end_matches('/')));
        Traces { collector, pending: Mutex::default() }
    }

    /// Starts tracing a request. Returns `None` if there is no collector, or the caller's trace is not sampled.
    pub(crate) fn begin(&self, headers: &HeaderMap) -> Option<ActiveTrace> {
        self.collector.as_ref()?;
        let parent = headers.get(TRACEPARENT).and_then(|header| parse_traceparent(header.to_str().ok()?));
        // Respect the caller's sampling decision.
        if parent.is_some_and(|(.., is_sampled)| !is_sampled) {
            return None;
        }
        Some(ActiveTrace { parent: parent.map(|(trace, span, _)| (trace, span)), started: Instant::now() })
    }

    /// Completes the trace of the request with this id and buffers it. `submitted` is when its record was submitted.
    pub fn end(
        &self,
        active: ActiveTrace,
        request: [u8; 16],
        operation: &'static str,
        outcome: Outcome,
        submitted: Instant,
        ended: ClockTime,
    ) {
        let trace = Trace {
            parent: active.parent,
            request,
            operation,
            outcome,
            ended,
            duration: active.started.elapsed(),
            commit_duration: submitted.elapsed(),
        };
        let mut pending = self.pending.lock();
        if pending.len() < PENDING_MAX {
            pending.push(trace);
        }
    }

    /// Periodically sends the buffered traces. Returns only if no collector is configured.
    pub async fn send(&self, outgoing: Outgoing, node: u64) {
        let Some(collector) = &self.collector else { return };
        let mut is_failing = false;
        loop {
            tokio::time::sleep(SEND_INTERVAL).await;
            let traces = std::mem::take(&mut *self.pending.lock());
            if traces.is_empty() {
                continue;
            }
            match post(&outgoing, collector, otlp::body(node, &traces)).await {
                Ok(()) => is_failing = false,
                Err(why) => {
                    if !is_failing {
                        tracing::warn!(why, "the trace collector is not accepting traces: they are dropped until it does");
                    }
                    is_failing = true;
                    tokio::time::sleep(FAILURE_BACKOFF).await;
                }
            }
        }
    }
}

async fn post(outgoing: &Outgoing, collector: &str, body: Vec<u8>) -> Result<(), String> {
    // Building the client reads CA certificates from files, which must not block the async runtime.
    let outgoing = outgoing.clone();
    let client = raft::offload(move || outgoing.client(|builder| builder.timeout(SEND_TIMEOUT))).await;
    let client = client.map_err(|error| error.to_string())??;
    let request = client.post(collector).header("content-type", "application/json").body(body).send();
    let response = request.await.map_err(|error| error_chain(&error))?;
    if response.status().is_success() { Ok(()) } else { Err(format!("the server answered {}", response.status())) }
}

/// Parses a W3C `traceparent` header, `00-TRACE-SPAN-FLAGS`, into the trace id, the span id and the sampled flag.
fn parse_traceparent(text: &str) -> Option<([u8; 16], [u8; 8], bool)> {
    let mut parts = text.trim().split('-');
    let mut next = |digits: usize| hex::decode(parts.next().filter(|part| part.len() == digits)?).ok();
    let version = next(2)?;
    let trace = next(32)?;
    let span = next(16)?;
    let flags = next(2)?;
    let is_valid = version[0] != 0xff && trace.iter().any(|byte| *byte != 0) && span.iter().any(|byte| *byte != 0);
    is_valid.then_some((trace.try_into().ok()?, span.try_into().ok()?, flags[0] & 1 == 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    fn traces(collector: &str) -> Traces {
        Traces::new(&TelemetryConfig { otlp: Some(collector.to_owned()) })
    }

    #[test]
    fn a_caller_says_which_trace_it_is_and_whether_it_is_kept() {
        let (trace, span, is_kept) = parse_traceparent(PARENT).unwrap();
        assert_eq!((trace[0], span[7], is_kept), (0x0a, 0x31, true));
        for bad in ["", "00", &PARENT[..54], &PARENT.replace("0af7", "0ag7"), &PARENT.replace("00-0a", "ff-0a")] {
            assert!(parse_traceparent(bad).is_none(), "{bad}");
        }
        let sent = |text: &str| HeaderMap::from_iter([(TRACEPARENT, text.parse().unwrap())]);
        let traces = traces("http://127.0.0.1:1");
        assert!(traces.begin(&sent(&PARENT.replace("-01", "-00"))).is_none());
        assert!(traces.begin(&sent("nonsense")).is_some_and(|traced| traced.parent.is_none()));
        assert!(Traces::new(&TelemetryConfig::default()).begin(&sent(PARENT)).is_none(), "nobody wants it");
    }

    #[test]
    fn what_nobody_takes_has_a_bound() {
        let traces = traces("http://127.0.0.1:1");
        for _ in 0..2 * PENDING_MAX {
            let traced = traces.begin(&HeaderMap::new()).unwrap();
            traces.end(traced, [1; 16], "secret.read", Outcome::Done, Instant::now(), ClockTime(1));
        }
        assert_eq!(traces.pending.lock().len(), PENDING_MAX);
    }
}
