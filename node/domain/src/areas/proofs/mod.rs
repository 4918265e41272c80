//! Signed checkpoints of the journal, and the upper part of its Merkle tree.
//!
//! The state holds one hash per *tile* of [`TILE_RECORDS`] records. So the tree is in every snapshot, and survives archiving, joining and
//! restoring without files of its own. A checkpoint takes one *round*: a node requests it, each voter hashes its own copy of the new
//! records and signs the root, and the signature that makes a majority completes it.

mod command;
mod event;
mod state;
mod witness;

pub use command::{ProofsCommand, ProofsSystemCommand};
pub use event::ProofsEvent;
pub use state::{Destination, NodeSignature, Proofs, ProofsRow, Round, SignedCheckpoint, Tree, Voters};
pub use witness::{Cosignature, WitnessRefusal, WitnessStatus};

/// A SHA-256 hash.
pub type Hash = [u8; 32];

/// Records in one tile. A proof reads one tile from the journal. Stored hashes depend on it, so it never changes.
pub const TILE_RECORDS: u64 = 4_096;
/// Most tiles that one round adds: 256 KiB of hashes. A longer journal takes several rounds.
pub const ROUND_TILES_MAX: u64 = 8_192;
/// A round without a majority after this long may be replaced.
pub const ROUND_TIMEOUT_MS: u64 = 5 * 60_000;
/// Most witnesses in the state. A new one replaces the one that has been silent longest.
const WITNESSES_MAX: usize = 64;
/// The subject of the records of checkpoints.
const SUBJECT: &str = "checkpoints";
