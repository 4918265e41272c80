//! Role ids that an administrator chooses. Each stands for the generated id of its machine.

use super::{ROLE_IDS, ROLES, Role, machine_of};
use crate::vault::auth::only_without_namespace;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{HOME, entry, mark, put};
use node_domain::operation::ROLE_IDS_LEVEL;
use node_domain::policy::vault_settings::{MACHINE, ROLE_ID, UNRECORDED};

pub(super) async fn choose(role: &Role<'_>) -> Result<Answer, Refusal> {
    let (vault, call) = (role.vault, role.call);
    only_without_namespace(call)?;
    let chosen = call.nonempty_text("role_id")?.ok_or_else(|| Refusal::bad("missing role_id"))?;
    role.check().await?;
    let by_choice = vault.shelved(ROLE_IDS, &chosen).and_then(|entry| entry.get(MACHINE).cloned());
    let by_itself = machine_of(vault, &chosen).map(|machine| machine.name.to_string());
    if by_choice.into_iter().chain(by_itself).any(|whose| whose != role.machine) {
        return Err(Refusal::bad("role_id already in use").recorded());
    }
    // Two entries are written. A caller who may write only the first would keep the id from every other role.
    let of_role = format!("{ROLES}/{}", to_holdfast(&role.machine));
    let needed = if vault.shelved(ROLES, &role.machine).is_some() { "update" } else { "create" };
    vault.check_any(call, HOME, &[(needed, of_role.as_str())]).await?;
    let unrecorded = mark(stays_unrecorded(role, &chosen));
    vault.shelve(call, ROLE_IDS, &chosen, entry([(MACHINE, role.machine.clone()), (UNRECORDED, unrecorded.clone())]), "").await?;
    let mut settings = role.settings();
    let before = settings.insert(ROLE_ID.to_owned(), chosen.clone());
    put(&mut settings, UNRECORDED, Some(unrecorded));
    vault.shelve(call, ROLES, &role.machine, settings, "").await?;
    if let Some(before) = before.filter(|before| *before != chosen) {
        vault.unshelve(call, ROLE_IDS, &before).await?;
    }
    Ok(Answer::Nothing)
}

/// Whether the journal will mask the id, and has masked it whenever it was chosen before.
fn stays_unrecorded(role: &Role<'_>, chosen: &str) -> bool {
    let vault = role.vault;
    let path = format!("{ROLE_IDS}/{}", to_holdfast(chosen));
    let earlier = vault.environment(HOME).and_then(|home| home.secrets.get(path.as_str()).cloned());
    vault.door.view().state.members().level() >= ROLE_IDS_LEVEL
        && earlier.is_none_or(|entry| entry.about.custom.contains_key(UNRECORDED))
}
