//! Vault policies that release 0.1.0 stored as native rules, and whose upgrade no operator has confirmed.
//!
//! Those rules cover the mounts and environments that existed when they were stored. At any other, a denial in the policy's text
//! would not apply.

use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;

const ADVICE: &str = "Review them with `holdfast policy check-upgrade`, then run `holdfast policy confirm-upgrade --all`";

/// Refuses a change of mounts or namespaces while such a policy exists.
pub(in crate::vault) async fn refuse_change(vault: &Vault, call: &Call) -> Result<(), Refusal> {
    if !exist(vault) {
        return Ok(());
    }
    // This also brings the node's state up to date, which may lack a confirmation.
    vault.authenticate(call).await?;
    if !exist(vault) {
        return Ok(());
    }
    let why = format!(
        "mounts and namespaces cannot be changed while Vault policies that release 0.1.0 stored are unconfirmed, because their \
         denials would not follow the change. {ADVICE}"
    );
    Err(Refusal::invalid(why).recorded())
}

/// The warning for the author of another policy, who may expect their denials to limit it.
pub(in crate::vault) fn warning(vault: &Vault) -> Option<String> {
    exist(vault).then(|| {
        format!("Vault policies that release 0.1.0 stored are unconfirmed, so their denials may not cover newer environments. {ADVICE}")
    })
}

/// Adds the [`warning`] to a request that sets up an environment which another API may have created since they were stored.
pub(in crate::vault) fn warn(vault: &Vault, call: &Call) {
    if let Some(text) = warning(vault) {
        call.warn(text);
    }
}

fn exist(vault: &Vault) -> bool {
    vault.services.view().state.translated_policies().next().is_some()
}
