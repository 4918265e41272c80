//! The feature level of this build, which lets nodes of two releases run together.

use node_domain::State;
use node_domain::members::Build;
use node_domain::operation::NEWEST_LEVEL;
use storage::{injected_bugs, snapshot};

/// The feature level that this build supports. It is incremented by a release that writes records which the previous one cannot
/// read, or that stops talking to it. Both changes wait until the state's [`level`](node_domain::members::MembersState::level)
/// shows that all members support them. Snapshots with such records need a higher format, or an older build would treat them as
/// corrupt.
///
/// [`Operation::level`](node_domain::operation::Operation::level) gives the operations that each level adds. Other changes:
///
/// - 2: members prove that they hold the keyring; a secret's versions may have gaps.
/// - 3: the journal can be queried for readers; secret ids have their own limits.
/// - 5: entity and group policies apply to tokens; no unwrapping from a sealed environment; token notes; encryption key import.
/// - 6: a cancelled rotation waits for its next scheduled time; one requested during an abort runs afterwards; LDAP login.
/// - 7: the journal does not record role ids.
/// - 8: Vault policies are evaluated on the request's own path; external groups have policies.
/// - 9: owners, credential resets and forwarded secrets are recorded.
/// - 10: timeline roles, witnesses and invitations are recorded.
/// - 11: standby members and their promotion are recorded.
/// - 12: logins record their identity provider's claims.
/// - 13: a new TTL never applies to existing versions.
/// - 14: exposures are recorded.
/// - 15: refusals of changes are final.
/// - 16: fingerprints of credentials, and revocations.
/// - 17: more kinds of change requests.
/// - 18: operations on folders.
/// - 19: refusals have typed reasons, and their records a code; tokens can be read-only, names-only or use-only.
/// - 20: safe defaults, and the reasons of their refusals.
const LEVEL: u32 = 20;

// Operations with new numbers need this build.
const _: () = assert!(LEVEL == NEWEST_LEVEL);

/// Returns this build's version and feature level. In debug builds, a test can override the level.
pub(crate) fn build() -> Build {
    let test_level = cfg!(debug_assertions).then(|| std::env::var("HOLDFAST_FEATURE_LEVEL").ok()?.parse().ok()).flatten();
    Build { level: test_level.unwrap_or(LEVEL), version: env!("CARGO_PKG_VERSION").to_owned() }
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
            [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, LEVEL].map(format),
            [2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, snapshot::FORMAT]
        );
    }
}
