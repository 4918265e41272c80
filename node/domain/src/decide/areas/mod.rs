//! The decision logic of the areas in `crate::areas`. Each has a file or folder, with one entry point for client commands and one
//! for system commands.

pub(super) mod acl;
pub(super) mod administration;
mod archive;
mod audit_streams;
pub(crate) mod break_glass;
pub(super) mod changes;
pub(super) mod credentials;
mod entities;
pub(super) mod exposures;
mod leases;
mod lifecycle;
mod lockout;
mod offboarding;
pub(super) mod people;
pub(super) mod pipelines;
mod pki;
pub(super) mod posture;
mod proofs;
pub(crate) mod protection;
mod proxies;
mod reviews;
mod scan;
mod scim;
mod ssh;
pub(super) mod stores;
mod transit;

pub(super) use entities::{AuthenticatedUser, disable_entities};
pub use proxies::ProxyCall;
pub(crate) use scim::refused_notice_records;
pub(super) use scim::with_revocation_alerts;
pub(super) use ssh::redeem_otp;

use super::{Context, DecideResult, RequestContext};
use crate::areas::ssh::SshCommand;
use crate::areas::{AreaCommand, AreaSystemCommand, Described, each_area};
use crate::ids::{EnvironmentName, SecretPath};
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;

/// Dispatches each command to its area's module, which is named after the area's field in the state.
macro_rules! rules {
    ($($name:ident $area:ident: $state:ty;)*) => {
        /// Decides a client command.
        pub(super) fn decide(ctx: &RequestContext<'_>, command: &AreaCommand) -> DecideResult {
            match command { $(AreaCommand::$name(command) => $area::decide(ctx, command),)* }
        }

        /// Decides a command that the cluster itself has issued.
        pub(super) fn system_command(state: &State, context: &Context, system_command: &AreaSystemCommand) -> DecideResult {
            match system_command { $(AreaSystemCommand::$name(system_command) => $area::system_command(state, context, system_command),)* }
        }
    };
}

each_area!(rules);

/// Rejects a retried request if the caller has lost the permission for it, because the reply shows the current state.
///
/// By default, that is the operation's capability on the command's subject. Areas with other rules check it themselves.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &AreaCommand) -> Result<(), Rejection> {
    match command {
        AreaCommand::Leases(command) => return leases::permit_retry(ctx, command),
        AreaCommand::BreakGlass(command) => return break_glass::permit_retry(ctx, command),
        AreaCommand::Changes(command) => return changes::permit_retry(ctx, command),
        AreaCommand::Pipelines(command) => return pipelines::permit(ctx, command),
        AreaCommand::Pki(command) => return pki::permit_retry(ctx, command),
        AreaCommand::Posture(command) => return posture::permit(ctx, command),
        AreaCommand::Proofs(_) => return proofs::permit(ctx),
        AreaCommand::Proxies(command) => return proxies::permit_retry(ctx, command),
        AreaCommand::Scan(command) => return scan::permit(ctx, command),
        AreaCommand::Scim(command) => return scim::permit(ctx, command),
        // Callers need no permission to revoke their own passwords, and learn at most their number.
        AreaCommand::Ssh(SshCommand::RevokePasswords { .. }) => return Ok(()),
        _ => {}
    }
    let (operation, environment, subject) = command.describe();
    if environment.is_empty() {
        return ctx.permit_system(required_capability(operation)?, &subject).map(drop);
    }
    ctx.permit_operation(operation, &EnvironmentName::parse(&environment)?, SecretPath::parse(&subject)?)
}

fn required_capability(operation: Operation) -> Result<Capability, Rejection> {
    operation.capability().ok_or_else(|| Rejection::invalid("only the cluster itself can perform this operation"))
}

impl RequestContext<'_> {
    /// Refuses an operation that the caller may not do at `subject`, whether anything exists there or not.
    fn permit_operation(
        &self,
        operation: Operation,
        environment: &EnvironmentName,
        subject: SecretPath,
    ) -> Result<(), Rejection> {
        let capability = required_capability(operation)?;
        self.permit(capability, environment, subject)?;
        self.state.environment(environment)?;
        Ok(())
    }

    /// Like `permit_operation`, for an operation of a certificate authority.
    fn permit_authority_operation(
        &self,
        operation: Operation,
        environment: &EnvironmentName,
        subject: &SecretPath,
    ) -> Result<(), Rejection> {
        self.permit_operation(operation, environment, subject.clone())?;
        self.state.authorize_for_authority(&self.access(), required_capability(operation)?, environment, subject.as_str())
    }
}
