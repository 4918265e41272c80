//! The rules of the areas in `crate::areas`: a file or folder each, with `decide` for callers and `upkeep` for the leader.

pub(super) mod acl;
mod administration;
mod archive;
mod audit_streams;
pub(crate) mod break_glass;
pub(super) mod changes;
pub(super) mod credentials;
mod entities;
pub(super) mod exposures;
mod leases;
mod lockout;
mod offboarding;
pub(super) mod people;
pub(super) mod pipelines;
mod pki;
pub(super) mod posture;
mod proofs;
pub(crate) mod protection;
mod scan;
mod ssh;
pub(super) mod stores;
mod transit;

pub(super) use entities::AuthenticatedUser;
pub(super) use ssh::log_in_once;

use super::{Context, Decided, Desk};
use crate::areas::ssh::SshCommand;
use crate::areas::{AreaCommand, AreaUpkeep, Described, each_area};
use crate::ids::{EnvironmentName, SecretPath};
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;

/// Gives each command to the rules of its area. Their module has the name of the area's field in the state.
macro_rules! rules {
    ($($name:ident $area:ident: $state:ty;)*) => {
        /// What a caller's command leads to.
        pub(super) fn decide(desk: &Desk<'_>, command: &AreaCommand) -> Decided {
            match command { $(AreaCommand::$name(command) => $area::decide(desk, command),)* }
        }

        /// What the leader's own command leads to.
        pub(super) fn upkeep(state: &State, context: &Context, upkeep: &AreaUpkeep) -> Decided {
            match upkeep { $(AreaUpkeep::$name(upkeep) => $area::upkeep(state, context, upkeep),)* }
        }
    };
}

each_area!(rules);

/// Refuses a repeated request if the caller has lost the right to it: the answer shows the present state, not only what he was told before.
///
/// The right is the one that the operation needs on the subject of the command. Areas with other rules check it themselves.
pub(super) fn permit_again(desk: &Desk<'_>, command: &AreaCommand) -> Result<(), Rejection> {
    match command {
        AreaCommand::Leases(command) => return leases::permit_again(desk, command),
        AreaCommand::BreakGlass(command) => return break_glass::permit_again(desk, command),
        AreaCommand::Changes(command) => return changes::permit_again(desk, command),
        AreaCommand::Pipelines(command) => return pipelines::permit(desk, command),
        AreaCommand::Pki(command) => return pki::permit_again(desk, command),
        AreaCommand::Posture(command) => return posture::permit(desk, command),
        AreaCommand::Proofs(_) => return proofs::permit(desk),
        AreaCommand::Scan(command) => return scan::permit(desk, command),
        // Callers revoke their own passwords without any right, and learn at most their number.
        AreaCommand::Ssh(SshCommand::RevokePasswords { .. }) => return Ok(()),
        _ => {}
    }
    let (operation, environment, subject) = command.describe();
    if environment.is_empty() {
        return desk.permit_system(needed(operation)?, &subject).map(drop);
    }
    desk.permit_operation(operation, &EnvironmentName::parse(&environment)?, SecretPath::parse(&subject)?)
}

fn needed(operation: Operation) -> Result<Capability, Rejection> {
    operation.capability().ok_or_else(|| Rejection::invalid("only the cluster itself can perform this operation"))
}

impl Desk<'_> {
    /// Refuses an operation that the caller may not do at `subject`, whether anything exists there or not.
    fn permit_operation(
        &self,
        operation: Operation,
        environment: &EnvironmentName,
        subject: SecretPath,
    ) -> Result<(), Rejection> {
        let capability = needed(operation)?;
        self.state.check_level(operation)?;
        self.permit(capability, environment, subject)?;
        self.state.environment(environment)?;
        Ok(())
    }
}
