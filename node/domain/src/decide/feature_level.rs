//! Refuses what a member of the previous release could not read, until the cluster has reached this release's feature level.

use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;

impl State {
    /// Checks that all members support an operation.
    ///
    /// # Errors
    /// If the cluster has not reached the operation's feature level.
    pub fn check_level(&self, operation: Operation) -> Result<(), Rejection> {
        self.check_feature(operation.level(), operation.word())
    }

    /// Checks that all members have the feature level that `what` needs.
    ///
    /// # Errors
    /// `Conflict` while a node of an older release is a member.
    pub fn check_feature(&self, needed: u32, what: &str) -> Result<(), Rejection> {
        let level = self.members.level();
        if level >= needed {
            return Ok(());
        }
        Err(Rejection::Conflict {
            path: "the cluster".into(),
            found: format!("feature level {level}"),
            expected: format!("{needed}, which {what} needs: let every node run this release first"),
        })
    }
}
