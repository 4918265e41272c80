//! Changes of users and roles. As in Vault, they do not revoke the tokens of earlier logins.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::identity::{IdentityCommand, RoleUpdate};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;

/// Changes the user or role with the name `identity` in Holdfast. An update that did not parse is recorded as refused.
pub(super) async fn submit(
    vault: &Vault,
    call: &Call,
    operation: Operation,
    identity: &str,
    update: Result<RoleUpdate, Rejection>,
) -> Result<(), Refusal> {
    let command = update.map(|update| IdentityCommand::UpdateRole(Box::new(update)));
    let request = vault.direct_call(call, &call.token, v1::IssuerRequest { name: identity.to_owned() });
    let (caller, request) = vault.services.receive_change(request, operation);
    vault.services.submit(&caller, &request, command.map(|command| Command::Identity(Box::new(command)))).await?;
    Ok(())
}
