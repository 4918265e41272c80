//! Client and system commands for checkpoints and proofs.

use super::{Cosignature, Destination, Hash, NodeSignature, SUBJECT, WitnessRefusal};
use crate::areas::Described;
use crate::operation::Operation;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

/// Client commands. None changes the state: the receiving node requests a round if it needs one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProofsCommand {
    /// A checkpoint that covers this request.
    Checkpoint,
    /// The newest checkpoint.
    ReadCheckpoint,
    /// The public keys.
    ReadKeys,
    /// Inclusion proofs.
    Prove {
        /// The records to prove.
        records: Vec<u64>,
    },
    /// A consistency proof.
    ProveConsistency,
    /// One page of a summary of the audit log, as counts of records.
    Summarize,
    /// Record that a report exists.
    RecordReport {
        /// SHA-256 of its manifest.
        digest: Hash,
    },
}

impl Described for ProofsCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            ProofsCommand::Checkpoint => (Operation::AuditCheckpoint, String::new()),
            ProofsCommand::ReadCheckpoint => (Operation::AuditCheckpointRead, String::new()),
            ProofsCommand::ReadKeys => (Operation::AuditKeys, String::new()),
            ProofsCommand::Prove { records } => match records[..] {
                [record] => (Operation::AuditProve, format!("record {record}")),
                _ => (Operation::AuditProve, format!("{} records", records.len())),
            },
            ProofsCommand::ProveConsistency => (Operation::AuditProve, "consistency".to_owned()),
            ProofsCommand::Summarize => (Operation::AuditSummary, String::new()),
            // Verifiers compare this subject, so its form is permanent.
            ProofsCommand::RecordReport { digest } => (Operation::AuditReport, format!("sha256:{}", HEXLOWER.encode(digest))),
        };
        (operation, String::new(), subject)
    }
}

/// Commands that nodes issue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProofsSystemCommand {
    /// Begin a round over all records so far.
    Request {
        /// The first record of the tree.
        first: u64,
    },
    /// A node has hashed the records of a round.
    Sign {
        /// The round.
        round: u64,
        /// Its signature.
        signature: NodeSignature,
        /// The hashes of the complete tiles that the round adds.
        tiles: Vec<Hash>,
        /// The hash of the records after them, if there are any.
        tail: Option<Hash>,
    },
    /// A destination has accepted a checkpoint.
    Publish {
        /// The round of the checkpoint.
        round: u64,
        /// Which destination.
        destination: Destination,
    },
    /// A witness has cosigned a checkpoint.
    Cosign {
        /// The name of its key.
        witness: String,
        /// The cosignature that it returned.
        cosignature: Cosignature,
    },
    /// A witness has refused to cosign a checkpoint.
    RecordRefusal {
        /// The name of its key.
        witness: String,
        /// The round of the checkpoint.
        round: u64,
        /// Why.
        refusal: WitnessRefusal,
    },
}

impl Described for ProofsSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let operation = match self {
            ProofsSystemCommand::Request { .. } => Operation::CheckpointRequested,
            ProofsSystemCommand::Sign { .. } => Operation::CheckpointSigned,
            ProofsSystemCommand::Publish { .. } => Operation::CheckpointPublished,
            ProofsSystemCommand::Cosign { .. } => Operation::CheckpointWitnessed,
            ProofsSystemCommand::RecordRefusal { .. } => Operation::CheckpointWitnessRefused,
        };
        (operation, String::new(), SUBJECT.to_owned())
    }
}
