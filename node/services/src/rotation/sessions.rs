//! Frees a target's connections at the start of an emergency rotation.

use super::Rotator;
use node_adapters::RotationTarget;
use node_domain::rotation::{Account, Phase, Run, SystemKind, TargetObservations};

impl Rotator {
    /// Ignores failures, which must not keep the password from changing. The last step ends the sessions again, and reports them.
    pub(super) async fn end_sessions_first(&self, path: &str, account: &Account, target: &dyn RotationTarget) {
        for user in [&account.other, &account.user] {
            if !user.is_empty() {
                let _ = self.send("rotation: ending sessions first", path, target.end_sessions(user)).await;
            }
        }
    }
}

/// Whether an emergency terminates its users' sessions before it changes the password, because they may hold every connection.
///
/// It does not once the target has refused a password: each retry would disconnect the application, and revoke nothing.
pub(super) fn ends_sessions_first(run: &Run, kind: SystemKind, observed: &TargetObservations) -> bool {
    let follows_refusal = run.failures > 0 && run.failed < run.since;
    run.is_emergency()
        && run.phase == Phase::Setting
        && kind != SystemKind::Webhook
        && !follows_refusal
        && !observed.have_sessions_ended
}
