//! The hash chain over journal leaves: `chain_i = BLAKE3(context | chain_{i-1} | len | leaf_i)`.
//!
//! The genesis value binds the cluster, so that two clusters never share a chain.

/// A chain hash, which commits to its leaf and to all earlier ones.
pub type Link = [u8; 32];

const CONTEXT: &str = "holdfast/v1/journal/chain";
const GENESIS_CONTEXT: &str = "holdfast/v1/journal/genesis";

/// The epoch of a new cluster. Later epochs continue the existing chain.
const INITIAL_EPOCH: u32 = 1;

/// The link before the first leaf of `cluster`.
#[must_use]
pub fn genesis(cluster: &[u8; 16]) -> Link {
    let mut hasher = blake3::Hasher::new_derive_key(GENESIS_CONTEXT);
    hasher.update(cluster);
    hasher.update(&INITIAL_EPOCH.to_be_bytes());
    *hasher.finalize().as_bytes()
}

/// The link after `leaf`, given the one before it.
#[must_use]
pub fn next(previous: &Link, leaf: &[u8]) -> Link {
    // The derived context is the same for every link: deriving it once halves the cost of a short leaf.
    static BASE: std::sync::OnceLock<blake3::Hasher> = std::sync::OnceLock::new();
    let mut hasher = BASE.get_or_init(|| blake3::Hasher::new_derive_key(CONTEXT)).clone();
    hasher.update(previous);
    hasher.update(&(leaf.len() as u64).to_be_bytes());
    hasher.update(leaf);
    *hasher.finalize().as_bytes()
}
