//! Gives Vault's clients the domain's refusal and warning about unconfirmed policies of release 0.1.0.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;

/// Refuses a change of mounts or namespaces while such a policy exists.
pub(in crate::vault) async fn refuse_change(vault: &Vault, call: &Call) -> Result<(), Refusal> {
    let check = || vault.services.view().state.check_policies_confirmed();
    if check().is_ok() {
        return Ok(());
    }
    // This also brings the node's state up to date, which may lack a confirmation.
    vault.authenticate(call).await?;
    check().map_err(|why| Refusal::invalid(why.to_string()).recorded())
}

/// The warning for the author of another policy, who may expect their denials to limit it.
pub(in crate::vault) fn warning(vault: &Vault) -> Option<String> {
    vault.services.view().state.unconfirmed_policies_warning()
}

/// Adds the [`warning`] to a request that sets up an environment which another API may have created since they were stored.
pub(in crate::vault) fn warn(vault: &Vault, call: &Call) {
    if let Some(text) = warning(vault) {
        call.warn(text);
    }
}
