//! What this build understands, so that nodes of two releases run together.

use node_domain::State;
use node_domain::members::Build;
use node_domain::operation::NEWEST_LEVEL;
use storage::{injected_bugs, snapshot};

/// The feature level that this build understands. It goes up by one with a release that writes records which the one before cannot read, or
/// that speaks to it no more; both wait until [`level`](node_domain::members::MembersState::level) of the state says that everybody can.
/// Snapshots that hold such records need a higher format then, or an older build would take them for damaged.
///
/// [`Operation::level`](node_domain::operation::Operation::level) says which operations each brings. Besides them:
///
/// 2: members prove that they hold the ring; versions of a secret may have gaps.
/// 3: the journal is asked who has read what; secret ids have terms of their own.
/// 5: policies of entities and groups count for tokens; whatever was wrapped of an environment waits while that is sealed; tokens have notes;
/// keys that encrypt can be imported.
/// 6: a rotation that was cancelled waits until its schedule comes round again; what is wanted while one is given up is done after it;
/// people log in by a directory.
/// 7: the journal does not record role ids.
/// 8: Vault policies are evaluated on the request's own path; external groups have policies.
/// 9: owners, credential resets and forwarded secrets are recorded.
/// 10: timeline roles, witnesses and invitations are recorded.
/// 11: standby members and their promotion are recorded.
/// 12: logins record what their identity provider stated.
/// 13: a new TTL never applies to existing versions.
/// 14: exposures are recorded.
/// 15: refusals of changes are final.
/// 16: fingerprints of credentials, and revocations.
/// 17: more kinds of change requests.
/// 18: operations on folders.
const LEVEL: u32 = 18;

// Operations with new numbers need this build.
const _: () = assert!(LEVEL == NEWEST_LEVEL);

/// What this program is. A test may have it understand more or less.
pub(crate) fn build() -> Build {
    let test_level = cfg!(debug_assertions).then(|| std::env::var("HOLDFAST_FEATURE_LEVEL").ok()?.parse().ok()).flatten();
    Build { level: test_level.unwrap_or(LEVEL), version: env!("CARGO_PKG_VERSION").to_owned() }
}

/// Refuses a state that has gone beyond what a build understands.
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

/// The format of a snapshot of this state, or of what led to it: one that every member reads.
pub(crate) fn snapshot_format(state: &State) -> u32 {
    // So far, each level has brought the format with its number.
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
            [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, LEVEL].map(format),
            [2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, snapshot::FORMAT]
        );
    }
}
