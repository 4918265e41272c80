//! The feature level of this build, which lets nodes of this release and the previous one run together.
//!
//! A release that writes records which the previous one cannot read has a higher level, [`NEWEST_LEVEL`]. It writes them only once
//! the state's [`level`](node_domain::members::MembersState::level) shows that all members support them. A state from before the
//! previous release is [migrated](node_domain::migration) before anything is decided on it.

use node_domain::State;
use node_domain::members::Build;
use node_domain::operation::NEWEST_LEVEL;
use storage::{injected_bugs, snapshot};

/// The release that has [`LEVEL_MIN`](node_domain::migration::LEVEL_MIN), for messages.
pub(crate) const PREVIOUS_RELEASE: &str = "0.6.0";

/// Returns this build's version and feature level. In debug builds, a test can override the level.
pub(crate) fn build() -> Build {
    let test_level = cfg!(debug_assertions).then(|| std::env::var("HOLDFAST_FEATURE_LEVEL").ok()?.parse().ok()).flatten();
    Build { level: test_level.unwrap_or(NEWEST_LEVEL), version: env!("CARGO_PKG_VERSION").to_owned() }
}

/// Fails if the state needs a higher feature level than the build supports.
pub(crate) fn check_level(own: &Build, needed: u32) -> Result<(), String> {
    if own.level >= needed || injected_bugs::is_active("level-not-checked") {
        return Ok(());
    }
    Err(format!(
        "the cluster uses features of level {needed}, and version {} understands level {}: start the version that ran here before, or a \
         newer one",
        own.version, own.level
    ))
}

/// Returns the format for snapshots and increments of this state, which every member can read.
pub(crate) fn snapshot_format(state: &State) -> u32 {
    // So far, each level has introduced the format with the same number.
    state.members().level().clamp(snapshot::FORMAT_MIN, snapshot::FORMAT)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::system_decision;
    use node_domain::Event;
    use node_domain::ids::Stamp;
    use node_domain::members::MembersEvent;

    #[test]
    fn a_snapshot_has_the_format_that_the_oldest_member_reads() {
        let format = |level| {
            let mut state = State::empty([7; 16]);
            state.apply(&system_decision(Stamp(1), Event::Members(MembersEvent::LevelRaised { level }))).unwrap();
            snapshot_format(&state)
        };
        assert_eq!(
            [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, NEWEST_LEVEL].map(format),
            [2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, snapshot::FORMAT]
        );
    }
}
