//! Changes of users and roles. As in Vault, they do not revoke the tokens of earlier logins.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::identity::{IdentityCommand, RoleUpdate};
use node_domain::operation::{ACL_LEVEL, Operation};
use node_domain::{Command, Rejection};
use proto::v1;

/// Changes the user or role with the name `identity` in Holdfast. An update that did not parse is recorded as refused.
pub(super) async fn submit(
    vault: &Vault,
    call: &Call,
    (operation, identity): (Operation, &str),
    update: Result<RoleUpdate, Rejection>,
) -> Result<(), Refusal> {
    let keeps_tokens = vault.door.view().state.members().level() >= ACL_LEVEL;
    let command =
        update.map(|update| if keeps_tokens { IdentityCommand::UpdateRole(Box::new(update)) } else { update.revoking() });
    let asked = vault.asked_by(call, &call.token, v1::IssuerRequest { name: identity.to_owned() });
    let (caller, asked) = vault.door.receive_change(asked, operation);
    vault.door.submit(&caller, &asked, command.map(|command| Command::Identity(Box::new(command)))).await?;
    Ok(())
}
