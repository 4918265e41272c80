//! The checkpoints of a node's stores.

use node_domain::State;

/// The first level at which every member synced its stores before it moved the checkpoint's marker.
const SYNCED_CHECKPOINTS_LEVEL: u32 = 19;

/// Whether the checkpoint beside a snapshot of this state can be trusted.
pub(crate) fn has_synced_checkpoint(state: &State) -> bool {
    state.members().level() >= SYNCED_CHECKPOINTS_LEVEL
}
