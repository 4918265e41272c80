//! Where alerts go. How to reach a sink is sealed: the address of a webhook is often a secret by itself.

use super::alert::Severity;
use crate::ids::{SinkName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use bytes::Bytes;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

words! {
    /// How a sink is reached.
    SinkKind, "the kind of a sink" {
        /// A signed POST.
        Webhook "webhook",
        /// A mail.
        Smtp "smtp",
        /// A line in the log of the node that leads.
        Log "log",
        /// A message to a Slack incoming webhook.
        Slack "slack",
        /// An event for PagerDuty's Events API v2.
        PagerDuty "pagerduty",
        /// A card for a Microsoft Teams workflow.
        Teams "teams",
    }
}

/// One place where alerts go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sink {
    /// Its name.
    pub name: SinkName,
    /// How it is reached.
    pub kind: SinkKind,
    /// Where, as far as everybody with a view of alerts may know: `https://hooks.example.com`.
    pub place: String,
    /// Address and credentials, sealed; opened only by the node that delivers.
    pub sealed: Bytes,
    /// Alerts that matter less are not sent there.
    pub least: Severity,
    /// Deliveries.
    pub delivered: u64,
    /// Failures since the last delivery.
    pub failures: u32,
    /// No delivery is tried before.
    pub resumes: Stamp,
    /// What went wrong the last time, since the last delivery.
    pub last_error: String,
}

/// A sink that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkSpec {
    /// Its name.
    pub name: SinkName,
    /// How it is reached.
    pub kind: SinkKind,
    /// Where, without anything secret.
    pub place: String,
    /// Address and credentials, sealed.
    pub sealed: Bytes,
    /// Alerts that matter less are not sent there.
    pub least: Severity,
}

impl SinkSpec {
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.place.len() > limits::TEXT_BYTES_MAX || self.sealed.len() > limits::SINK_BYTES_MAX {
            return Err(Rejection::Limit(format!(
                "address and credentials of a sink are at most {} bytes",
                limits::SINK_BYTES_MAX
            )));
        }
        Ok(())
    }
}

impl Sink {
    pub(crate) fn new(spec: SinkSpec) -> Sink {
        let SinkSpec { name, kind, place, sealed, least } = spec;
        Sink { name, kind, place, sealed, least, delivered: 0, failures: 0, resumes: Stamp(0), last_error: String::new() }
    }

    /// How long a sink that failed is left alone: it doubles from a second to ten minutes.
    pub(super) fn backoff_ms(&self) -> u64 {
        Backoff::from_millis(limits::SINK_WAIT_MS_MIN, limits::SINK_WAIT_MS_MAX).delay_ms(self.failures.saturating_sub(1))
    }
}
