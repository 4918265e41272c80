//! A stream: a receiver, and a cursor on the journal.

use crate::ids::{IdentityName, Revision, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

words! {
    /// The protocol of a stream.
    StreamKind, "the kind of an audit stream" {
        /// JSON lines, appended to a file on the leader.
        File "file",
        /// RFC 5424 messages over TLS (RFC 5425).
        Syslog "syslog",
        /// JSON lines in POST requests.
        Http "http",
        /// Events for Splunk's HTTP Event Collector.
        Splunk "splunk",
    }
}

/// Where a stream delivers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    /// The protocol.
    pub kind: StreamKind,
    /// The part of the address that is not secret.
    pub address: String,
    /// The whole address with its credentials, encrypted with the system key.
    pub sealed: Bytes,
}

/// One stream of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// Its name.
    pub name: IdentityName,
    /// The record that wrote it last. A leader's report about an older version is refused.
    pub version: Revision,
    /// What it is for.
    pub description: String,
    /// Where it delivers.
    pub destination: Destination,
    /// The cursor: the receiver has all records up to this one.
    pub delivered: Revision,
    /// Why it does not deliver.
    pub failure: Option<StreamFailure>,
}

/// Why a stream does not deliver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamFailure {
    /// When that was first recorded.
    pub since: Stamp,
    /// The newest recorded error.
    pub error: String,
}
