//! Checkpoint events.

use super::{Cosignature, Destination, Hash, NodeSignature, Round, SUBJECT, SignedCheckpoint, WitnessRefusal};
use crate::areas::Recorded;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A checkpoint event. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProofsEvent {
    /// A round began, and replaces the one before.
    Requested(Arc<Round>),
    /// A node signed. A late signature is recorded too: it makes the node's key known, and shows whether the node agrees.
    Signed {
        /// The round.
        round: u64,
        /// The signature.
        signature: NodeSignature,
    },
    /// A majority signed the same root.
    Completed {
        /// The result.
        checkpoint: Arc<SignedCheckpoint>,
        /// The hashes of the complete tiles that it adds to its tree.
        tiles: Vec<Hash>,
    },
    /// A destination accepted a checkpoint.
    Published {
        /// The round of the checkpoint.
        round: u64,
        /// Which destination.
        destination: Destination,
    },
    /// A witness has cosigned a checkpoint.
    Cosigned {
        /// The name of its key.
        witness: String,
        /// The cosignature that it returned.
        cosignature: Cosignature,
    },
    /// A witness has refused to cosign a checkpoint.
    WitnessRefused {
        /// The name of its key.
        witness: String,
        /// The round of the checkpoint.
        round: u64,
        /// Why.
        refusal: WitnessRefusal,
    },
}

impl Recorded for ProofsEvent {
    fn operation(&self) -> Operation {
        match self {
            ProofsEvent::Requested(_) => Operation::CheckpointRequested,
            ProofsEvent::Signed { .. } => Operation::CheckpointSigned,
            ProofsEvent::Completed { .. } => Operation::CheckpointCompleted,
            ProofsEvent::Published { .. } => Operation::CheckpointPublished,
            ProofsEvent::Cosigned { .. } => Operation::CheckpointWitnessed,
            ProofsEvent::WitnessRefused { .. } => Operation::CheckpointWitnessRefused,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            ProofsEvent::Published { destination, .. } => AuditTarget::system(destination.word()),
            ProofsEvent::Cosigned { witness, .. } | ProofsEvent::WitnessRefused { witness, .. } => AuditTarget::system(witness),
            _ => AuditTarget::system(SUBJECT),
        }
    }

    fn varying_bytes(&self) -> usize {
        const SIGNATURE_BYTES: usize = 144;
        match self {
            ProofsEvent::Requested(round) => round.voters.len() * 9,
            ProofsEvent::Signed { .. } => SIGNATURE_BYTES,
            ProofsEvent::Completed { checkpoint, tiles } => {
                (checkpoint.signatures.len() + 1) * SIGNATURE_BYTES + tiles.len() * 32
            }
            ProofsEvent::Published { .. } => 0,
            ProofsEvent::Cosigned { witness, cosignature } => {
                witness.len() + (cosignature.checkpoint.signatures.len() + 2) * SIGNATURE_BYTES
            }
            ProofsEvent::WitnessRefused { witness, .. } => witness.len(),
        }
    }

    /// Omits the tile hashes from the journal leaf, because the root hash already commits to them.
    fn drop_payload(&mut self) -> bool {
        match self {
            ProofsEvent::Completed { tiles, .. } => !std::mem::take(tiles).is_empty(),
            _ => false,
        }
    }
}
