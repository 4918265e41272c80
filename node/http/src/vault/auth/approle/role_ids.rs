//! Custom role ids. Each is an alias for the generated role id of its machine.

use super::{ROLE_IDS, ROLES, Role, find_machine};
use crate::vault::auth::require_root_namespace;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{VAULT_ENV, encode_flag, entry, set_field};
use node_domain::policy::vault_settings::{MACHINE, ROLE_ID, UNRECORDED};

pub(super) async fn set_custom(role: &Role<'_>) -> Result<Reply, Refusal> {
    let vault = role.vault;
    let call = role.call;
    require_root_namespace(call)?;
    let role_id = call.nonempty_text("role_id")?.ok_or_else(|| Refusal::invalid("missing role_id"))?;
    role.check_exists().await?;
    let entry_owner = vault.entry(ROLE_IDS, &role_id).and_then(|entry| entry.get(MACHINE).cloned());
    let resolved_owner = find_machine(vault, &role_id).map(|machine| machine.name.to_string());
    if entry_owner.into_iter().chain(resolved_owner).any(|owner| owner != role.machine) {
        return Err(Refusal::invalid("role_id already in use").recorded());
    }
    // Two entries are written. A caller who may write only the first could block the id for every other role.
    let role_path = format!("{ROLES}/{}", to_holdfast(&role.machine));
    let needed = if vault.entry(ROLES, &role.machine).is_some() { "update" } else { "create" };
    vault.authorize_any(call, VAULT_ENV, &[(needed, role_path.as_str())]).await?;
    let unrecorded = encode_flag(stays_unrecorded(role, &role_id));
    vault
        .put_entry(call, ROLE_IDS, &role_id, entry([(MACHINE, role.machine.clone()), (UNRECORDED, unrecorded.clone())]), "")
        .await?;
    let mut settings = role.settings();
    let before = settings.insert(ROLE_ID.to_owned(), role_id.clone());
    set_field(&mut settings, UNRECORDED, Some(unrecorded));
    vault.put_entry(call, ROLES, &role.machine, settings, "").await?;
    if let Some(before) = before.filter(|before| *before != role_id) {
        vault.delete_entry(call, ROLE_IDS, &before).await?;
    }
    Ok(Reply::NoContent)
}

/// Whether the role id never appears in the journal in plaintext: it will be masked now, and was masked whenever it was set
/// before.
fn stays_unrecorded(role: &Role<'_>, role_id: &str) -> bool {
    let vault = role.vault;
    let path = format!("{ROLE_IDS}/{}", to_holdfast(role_id));
    let earlier = vault.environment(VAULT_ENV).and_then(|env| env.secrets.get(path.as_str()).cloned());
    earlier.is_none_or(|entry| entry.about.custom.contains_key(UNRECORDED))
}
