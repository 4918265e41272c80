//! What the previous release's feature level means for a node. [`node_domain::migration`] migrates the state itself.

use node_domain::State;
use node_domain::migration::LEVEL_MIN;

/// Whether a peer of an earlier release can be a member beside a migrated state. `sent` is the level in its handshake.
///
/// A build that sends a level from [`LEVEL_MIN`] on can follow the log until it reads that it is too old, and then says so.
pub(crate) fn supports_peer(state: &State, sent: Option<u32>) -> bool {
    sent.map_or(state.members().level() <= LEVEL_MIN, |level| level >= LEVEL_MIN)
}

/// The level that a new timeline reaches at least, on a build of level `own`. After a forced promotion, the other standbys may run
/// the previous release.
pub(crate) fn first_level(own: u32, is_promotion: bool) -> u32 {
    if is_promotion { LEVEL_MIN } else { own }
}
