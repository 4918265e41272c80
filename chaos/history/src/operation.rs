//! One operation as its client saw it.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A request and its outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The client that sent the request. A client has one request in flight at a time.
    pub client: u32,
    /// The request id, which is the same for every retry. The items of a batch request share it. It is nil for reads on a stream,
    /// because the server assigns their ids in the journal.
    pub request: Uuid,
    /// The sequence number of the journal record that the response refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<u64>,
    /// When the operation was invoked, in nanoseconds on the observer's monotonic clock.
    pub called_ns: u64,
    /// When the client received the response or stopped waiting for one.
    pub returned_ns: u64,
    /// Path of the secret.
    pub key: String,
    /// The request.
    pub call: Call,
    /// The outcome that the client observed.
    pub outcome: Outcome,
    /// The error message, if the request was refused or got no response.
    #[serde(rename = "words", default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// A request on one secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    /// Add a version.
    Put {
        /// The value to write, which is unique within the history.
        value: String,
        /// The precondition of the write.
        expect: Expect,
    },
    /// Read the newest version.
    Get,
    /// Look the secret up in a listing that includes soft-deleted secrets.
    #[serde(rename = "look")]
    List,
    /// Soft-delete the newest version.
    Delete,
}

/// The precondition of a put (compare-and-set).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Expect {
    /// The put is unconditional.
    Anything,
    /// The secret does not exist or is soft-deleted.
    Absent,
    /// The newest version, soft-deleted or not, has this number.
    Version(u64),
}

/// The outcome of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// A put created a version.
    Written {
        /// The version that was created.
        version: u64,
    },
    /// A get returned a value.
    Found {
        /// The newest version.
        version: u64,
        /// The value of that version.
        value: String,
    },
    /// A listing returned the state of the secret.
    #[serde(rename = "seen")]
    Listed {
        /// The newest version, or 0 if the secret was not listed.
        version: u64,
        /// Whether the secret exists and is not soft-deleted.
        live: bool,
    },
    /// A delete soft-deleted a version.
    #[serde(rename = "hidden")]
    Deleted {
        /// The version that was soft-deleted.
        version: u64,
    },
    /// The cluster refused the request because of the secret's state: it is missing, soft-deleted, or fails the precondition.
    Refused {
        /// The newest version, if the error reports it. 0 means that the secret does not exist.
        found: Option<u64>,
    },
    /// The operation definitely failed, for a reason unrelated to the secret's state: for example, no node accepted the request,
    /// or the environment was sealed.
    NotDone,
    /// The outcome is indeterminate (`:info` in Jepsen). The operation may have taken effect, may do so later, or may never.
    Unknown,
}

impl Operation {
    /// Whether the request is a put or a delete.
    #[must_use]
    pub fn is_write(&self) -> bool {
        matches!(self.call, Call::Put { .. } | Call::Delete)
    }

    /// Whether the response gives information about the secret's state.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        !matches!(self.outcome, Outcome::NotDone | Outcome::Unknown)
    }

    /// The version that this operation created or soft-deleted, if it is an acknowledged write.
    #[must_use]
    pub fn changed_version(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Written { version } | Outcome::Deleted { version } => Some(version),
            _ => None,
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |ns: u64| ns as f64 / 1e6;
        let client = self.client;
        let key = &self.key;
        write!(formatter, "[{:.3} … {:.3} ms] client {client}: ", ms(self.called_ns), ms(self.returned_ns))?;
        match &self.call {
            Call::Put { value, expect: Expect::Anything } => write!(formatter, "put {key} {value}")?,
            Call::Put { value, expect: Expect::Absent } => write!(formatter, "put {key} {value} if absent")?,
            Call::Put { value, expect: Expect::Version(version) } => write!(formatter, "put {key} {value} if at v{version}")?,
            Call::Get => write!(formatter, "get {key}")?,
            Call::List => write!(formatter, "list {key}")?,
            Call::Delete => write!(formatter, "delete {key}")?,
        }
        write!(formatter, " → {} ({})", self.outcome, self.request)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Written { version } => write!(formatter, "wrote v{version}"),
            Outcome::Found { version, value } => write!(formatter, "v{version} {value}"),
            Outcome::Listed { version: 0, .. } => write!(formatter, "not listed"),
            Outcome::Listed { version, live: true } => write!(formatter, "v{version}"),
            Outcome::Listed { version, live: false } => write!(formatter, "v{version}, soft-deleted"),
            Outcome::Deleted { version } => write!(formatter, "soft-deleted v{version}"),
            Outcome::Refused { found: Some(0) } => write!(formatter, "refused: the secret does not exist"),
            Outcome::Refused { found: Some(found) } => write!(formatter, "refused: the secret is at v{found}"),
            Outcome::Refused { found: None } => write!(formatter, "refused"),
            Outcome::NotDone => write!(formatter, "definitely failed"),
            Outcome::Unknown => write!(formatter, "unknown"),
        }
    }
}
