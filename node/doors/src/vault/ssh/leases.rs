//! `sys/leases/` for passwords that log in once: `ssh/creds/`, the role, and the name that records have for the password.

use super::Desk;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{Mount, SSH};
use crate::vault::paths::entries;
use crate::vault::reply::{Answer, Refusal};
use proto::v1;

/// The lease of a password.
pub(super) fn name(desk: &Desk<'_>, password: &v1::SshPassword) -> String {
    format!("{}creds/{}/{}", desk.mount.path, desk.name_of(&password.role), password.accessor)
}

/// What is asked of the lease, or the leases, of a name that begins with the path of the mount.
pub(in crate::vault) async fn answer(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    (operation, named): (&str, &str),
) -> Result<Answer, Refusal> {
    let desk = Desk::new(vault, call, mount);
    let rest = named.strip_prefix(&mount.path).unwrap_or_default().trim_end_matches('/');
    let (role, accessor) = match rest.split('/').collect::<Vec<_>>().as_slice() {
        ["" | "creds"] => (desk.folder.clone(), String::new()),
        ["creds", role] => (desk.at(role), String::new()),
        ["creds", role, accessor] => (desk.at(role), (*accessor).to_owned()),
        // Nothing else here has leases.
        _ if operation == "lookup" => return Err(Refusal::missing()),
        _ => return vault.recognize(call).await.map(|_| Answer::Nothing),
    };
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let names: Vec<String> = all(&desk, role).await?.iter().map(|password| name(&desk, password)).collect();
            Answer::keys(entries(names.iter().map(String::as_str), &format!("{}/", named.trim_end_matches('/'))))
        }
        ("lookup", Verb::Write) => {
            let found = all(&desk, role).await?.into_iter().find(|password| password.accessor == accessor);
            let found = found.ok_or_else(|| Refusal::bad("invalid lease").recorded())?;
            Ok(Answer::lease(&name(&desk, &found), (found.created_at_ms, found.expires_at_ms), false, call.now))
        }
        ("renew", Verb::Write) => {
            vault.recognize(call).await?;
            Err(Refusal::bad("lease is not renewable").recorded())
        }
        ("revoke" | "revoke-prefix" | "revoke-force", Verb::Write) => {
            let asked = v1::RevokeSshPasswordsRequest { environment: desk.environment.clone(), roles: role, accessor };
            desk.service().revoke_passwords(asked).await?;
            Ok(Answer::Nothing)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Passwords that still count, of a role or of a folder.
async fn all(desk: &Desk<'_>, roles: String) -> Result<Vec<v1::SshPassword>, Refusal> {
    let asked = v1::ListSshPasswordsRequest { environment: desk.environment.clone(), roles };
    Ok(desk.service().list_passwords(asked).await?.into_inner().passwords)
}

/// The paths of mounts in which somebody may have such a password, for the list of all leases.
pub(in crate::vault) fn paths(vault: &Vault, call: &Call) -> Vec<String> {
    let view = vault.door.view();
    let waits = |mount: &Mount| {
        let environment = node_domain::ids::EnvironmentName::parse(&mount.place.environment);
        environment.is_ok_and(|environment| {
            let mut waiting = view.state.areas().ssh.passwords(&environment, call.now);
            waiting.any(|password| password.is_within(&environment, mount.engine_folder()))
        })
    };
    let mounts = vault.mounts(call).into_values().filter(|mount| mount.engine() == Some(SSH) && waits(mount));
    mounts.map(|mount| mount.path).collect()
}
