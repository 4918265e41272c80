//! Audit stream and retention events.

use super::{ApplicationEvent, Stream, stream_path};
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, IdentityName, Revision};
use crate::operation::Operation;
use crate::record::AuditTarget;
use bytes::Bytes;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// An audit stream event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AuditStreamsEvent {
    /// `digest` is the BLAKE3 hash of the encrypted destination, which the journal omits.
    Put {
        subject: String,
        stream: Box<Stream>,
        digest: [u8; 32],
    },
    Deleted {
        subject: String,
        name: IdentityName,
    },
    Delivered {
        subject: String,
        name: IdentityName,
        through: Revision,
    },
    Failed {
        subject: String,
        name: IdentityName,
        error: String,
    },
    RetentionSet {
        subject: String,
        environment: EnvironmentName,
        keep_ms: u64,
    },
    Application(Box<ApplicationEvent>),
}

impl AuditStreamsEvent {
    /// The deletion of a stream.
    #[must_use]
    pub fn deleted(name: &IdentityName) -> AuditStreamsEvent {
        AuditStreamsEvent::Deleted { subject: stream_path(name.as_str()), name: name.clone() }
    }
}

impl Recorded for AuditStreamsEvent {
    fn operation(&self) -> Operation {
        match self {
            AuditStreamsEvent::Put { .. } => Operation::AuditStreamPut,
            AuditStreamsEvent::Deleted { .. } => Operation::AuditStreamDelete,
            AuditStreamsEvent::Delivered { .. } => Operation::AuditStreamDelivered,
            AuditStreamsEvent::Failed { .. } => Operation::AuditStreamFailed,
            AuditStreamsEvent::RetentionSet { .. } => Operation::AuditRetentionSet,
            AuditStreamsEvent::Application(_) => Operation::ApplicationEvent,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            AuditStreamsEvent::Put { subject, .. }
            | AuditStreamsEvent::Deleted { subject, .. }
            | AuditStreamsEvent::Delivered { subject, .. }
            | AuditStreamsEvent::Failed { subject, .. }
            | AuditStreamsEvent::RetentionSet { subject, .. } => AuditTarget::system(subject),
            AuditStreamsEvent::Application(event) => {
                AuditTarget { environment: event.environment.as_str(), ..AuditTarget::system(event.path.as_str()) }
            }
        }
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn drop_payload(&mut self) -> bool {
        let AuditStreamsEvent::Put { stream, .. } = self else { return false };
        stream.destination.sealed = Bytes::new();
        true
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            AuditStreamsEvent::Put { stream, .. } => vec![&mut stream.description],
            AuditStreamsEvent::Failed { error, .. } => vec![error],
            _ => Vec::new(),
        }
    }
}
