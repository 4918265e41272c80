//! Operations of checkpoints, proofs and reports. Callers need `audit` on the system, as for every query of the journal.

macro_rules! proofs {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Ask for a signed checkpoint that covers all records so far.
            AuditCheckpoint = 520 "audit.checkpoint" Audit Action Allowed,
            /// Get the newest checkpoint.
            AuditCheckpointRead = 521 "audit.checkpoint-read" Audit Query Allowed,
            /// Get the public keys that sign checkpoints.
            AuditKeys = 522 "audit.keys" Audit Query Allowed,
            /// Get inclusion proofs for records, or a consistency proof between two checkpoints.
            AuditProve = 523 "audit.prove" Audit Query Allowed,
            /// Count the records of a period by operation and outcome.
            AuditSummary = 524 "audit.summary" Audit Query Allowed,
            /// Record the digest of a report.
            AuditReport = 525 "audit.report" Audit Action Allowed,
            /// Ask the voters to sign a checkpoint. Recorded by a node.
            CheckpointRequested = 526 "checkpoint.requested" nothing Progress Admin,
            /// Record one node's signature of a checkpoint.
            CheckpointSigned = 527 "checkpoint.signed" nothing Progress Admin,
            /// Record that a majority has signed the same root hash. Recorded with the last signature.
            CheckpointCompleted = 528 "checkpoint.completed" nothing Progress Admin,
            /// Record that a checkpoint was published. Recorded by the leader.
            CheckpointPublished = 529 "checkpoint.published" nothing Progress Admin,
            /// Record that an outside witness has cosigned a checkpoint. Recorded by the leader.
            CheckpointWitnessed = 850 "checkpoint.witnessed" nothing Progress Admin,
            /// Record that an outside witness does not vouch for a checkpoint. Recorded by the leader.
            CheckpointWitnessRefused = 851 "checkpoint.witness-refused" nothing Progress Admin,
        }
    };
}
