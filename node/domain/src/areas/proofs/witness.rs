//! Responses from witnesses: external services that cosign a checkpoint only if it extends the last one that they cosigned.

use super::SignedCheckpoint;
use crate::ids::Stamp;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A witness's signature, which the node that received it has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cosignature {
    /// What it signed. After a restore, this is needed to ask the witness about the earlier epoch.
    pub checkpoint: Arc<SignedCheckpoint>,
    /// Key id, time and signature.
    pub bytes: Vec<u8>,
}

/// Why a witness does not confirm this cluster's history. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum WitnessRefusal {
    /// The checkpoint does not extend the one that it has cosigned.
    Inconsistent,
    /// It has cosigned records up to `last`, which the cluster has no checkpoint of.
    Ahead { last: u64 },
    /// The log is not registered with it.
    UnknownLog,
    /// It trusts none of the nodes that signed.
    UnknownKeys,
    /// It rejects the request with another HTTP status.
    Rejected { status: u16 },
    /// It no longer knows the checkpoint up to `last`, which it had cosigned.
    Forgotten { last: u64 },
    /// It had cosigned these records, which a restore has discarded.
    Discarded { first: u64, last: u64 },
    /// A restore replaced this epoch, and the restored state has no cosigned checkpoint of it with which to query the witness.
    Unlinked { epoch: u32 },
    /// It answers with success, but without a valid cosignature.
    BadSignature,
}

impl WitnessRefusal {
    /// Its name in the subject of an alert.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            WitnessRefusal::Inconsistent => "inconsistent",
            WitnessRefusal::Ahead { .. } => "ahead",
            WitnessRefusal::UnknownLog => "unknown log",
            WitnessRefusal::UnknownKeys => "unknown keys",
            WitnessRefusal::Rejected { .. } => "rejected",
            WitnessRefusal::Forgotten { .. } => "forgotten",
            WitnessRefusal::Discarded { .. } => "discarded",
            WitnessRefusal::Unlinked { .. } => "unlinked",
            WitnessRefusal::BadSignature => "bad signature",
        }
    }
}

/// Formats the rest of a sentence whose subject is the witness's name.
impl fmt::Display for WitnessRefusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const REWRITTEN: &str = "the audit log was rolled back or rewritten, or a node's key was misused";
        match self {
            WitnessRefusal::Inconsistent => write!(out, "has cosigned a different history: {REWRITTEN}"),
            WitnessRefusal::Ahead { last } => {
                write!(out, "has cosigned up to record {last}, beyond the newest checkpoint: {REWRITTEN}")
            }
            WitnessRefusal::UnknownLog => {
                out.write_str("does not know this log: check its URL, and have its operator register the log")
            }
            WitnessRefusal::UnknownKeys => {
                out.write_str("does not trust the nodes that signed: have its operator register their keys")
            }
            WitnessRefusal::Rejected { status } => write!(out, "rejected the checkpoint with HTTP status {status}"),
            WitnessRefusal::Unlinked { epoch } => {
                write!(out, "may have cosigned records of epoch {epoch} that a restore has discarded: ask its operator")
            }
            WitnessRefusal::BadSignature => {
                out.write_str("answered without a valid cosignature by its key in the witness policy")
            }
            WitnessRefusal::Forgotten { last } => {
                write!(out, "has lost the checkpoint at record {last} that it had cosigned, so it could not notice a rewrite")
            }
            WitnessRefusal::Discarded { first, last } => {
                write!(out, "had cosigned records {first} to {last}, which are not in the restored audit log")
            }
        }
    }
}

/// The newest answers of one witness.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WitnessStatus {
    /// The name of its key.
    pub name: String,
    /// Its newest cosignature.
    pub cosignature: Option<Cosignature>,
    /// Its newest refusal since then, with the round of the checkpoint.
    pub refusal: Option<(u64, WitnessRefusal)>,
    /// When it last answered.
    pub at: Stamp,
}

impl WitnessStatus {
    /// Its signature of the checkpoint of this round.
    #[must_use]
    pub fn cosignature_of(&self, round: u64) -> Option<&Cosignature> {
        self.cosignature.as_ref().filter(|cosignature| cosignature.checkpoint.round == round)
    }
}
