//! Sinks: destinations for alerts. Their connection details are encrypted, because a webhook URL is often itself a secret.

use super::alert::Severity;
use crate::ids::{SinkName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use bytes::Bytes;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

words! {
    /// The delivery method of a sink.
    SinkKind, "the kind of a sink" {
        /// A signed POST.
        Webhook "webhook",
        /// An email.
        Smtp "smtp",
        /// A line in the leader's log.
        Log "log",
        /// A message to a Slack incoming webhook.
        Slack "slack",
        /// An event for PagerDuty's Events API v2.
        PagerDuty "pagerduty",
        /// A card for a Microsoft Teams workflow.
        Teams "teams",
    }
}

/// A destination for alerts, with its delivery status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sink {
    /// Its name.
    pub name: SinkName,
    /// The delivery method.
    pub kind: SinkKind,
    /// The non-secret part of the address, for display: `https://hooks.example.com`.
    pub place: String,
    /// The encrypted address and credentials. Only the delivering node decrypts them.
    pub sealed: Bytes,
    /// The minimum severity. See `Outbox::sinks_for` for the exceptions.
    pub least: Severity,
    /// The number of successful deliveries.
    pub delivered: u64,
    /// Failures since the last delivery.
    pub failures: u32,
    /// The end of the backoff. No delivery is attempted earlier.
    pub resumes: Stamp,
    /// The latest delivery error. A successful delivery clears it.
    pub last_error: String,
}

/// The parameters of a sink to create or replace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkSpec {
    /// Its name.
    pub name: SinkName,
    /// The delivery method.
    pub kind: SinkKind,
    /// The non-secret part of the address, for display.
    pub place: String,
    /// The encrypted address and credentials.
    pub sealed: Bytes,
    /// The minimum severity of alerts to deliver.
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

    /// The delay before the next attempt. It doubles with each failure, from one second to ten minutes.
    pub(super) fn backoff_ms(&self) -> u64 {
        Backoff::from_millis(limits::SINK_WAIT_MS_MIN, limits::SINK_WAIT_MS_MAX).delay_ms(self.failures.saturating_sub(1))
    }
}
