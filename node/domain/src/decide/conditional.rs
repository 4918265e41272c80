//! Writes of policies and roles that fail if another write came first.

use super::checks::decide_step;
use super::concurrent_edits::own_version;
use super::{DecideResult, RequestContext, describe_briefly};
use crate::command::{Command, Expectation};
use crate::operation::Operation;
use crate::rejection::{Reason, Rejection};

impl RequestContext<'_> {
    pub(super) fn conditional(&self, expect: Expectation, command: Command) -> DecideResult {
        let (operation, _, name) = describe_briefly(&command);
        // First, so that a caller without the permission does not learn the version.
        let decided = decide_step(self, command)?;
        let found = own_version(self.state, operation, &name)
            .ok_or_else(|| Rejection::invalid("this request takes no expected version"))?;
        let what = if operation == Operation::PolicyPut { "policy" } else { "role" };
        let expected = match expect {
            Expectation::Absent => 0,
            Expectation::Version(version) => version,
        };
        match found {
            found if found == expected => Ok(decided),
            found => Err(Reason::ObjectVersion { object: format!("{what} {name}"), found, expected }.into()),
        }
    }
}
