//! `sys/leases/` for passwords that log in once: `ssh/creds/`, the role, and the name that records have for the password.

use super::SshContext;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{Mount, SSH};
use crate::vault::paths::entries;
use crate::vault::reply::{Refusal, Reply};
use proto::v1;

/// The lease of a password.
pub(super) fn lease_id(ctx: &SshContext<'_>, password: &v1::SshPassword) -> String {
    format!("{}creds/{}/{}", ctx.mount.path, ctx.vault_name(&password.role), password.accessor)
}

/// What is asked of the lease, or the leases, of a name that begins with the path of the mount.
pub(in crate::vault) async fn route(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    (operation, id): (&str, &str),
) -> Result<Reply, Refusal> {
    let ctx = SshContext::new(vault, call, mount);
    let rest = id.strip_prefix(&mount.path).unwrap_or_default().trim_end_matches('/');
    let (role, accessor) = match rest.split('/').collect::<Vec<_>>().as_slice() {
        ["" | "creds"] => (ctx.folder.clone(), String::new()),
        ["creds", role] => (ctx.native_name(role), String::new()),
        ["creds", role, accessor] => (ctx.native_name(role), (*accessor).to_owned()),
        // Nothing else here has leases.
        _ if operation == "lookup" => return Err(Refusal::not_found()),
        _ => return vault.authenticate(call).await.map(|_| Reply::NoContent),
    };
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let names: Vec<String> = fetch_active(&ctx, role).await?.iter().map(|password| lease_id(&ctx, password)).collect();
            Reply::keys(entries(names.iter().map(String::as_str), &format!("{}/", id.trim_end_matches('/'))))
        }
        ("lookup", Verb::Write) => {
            let found = fetch_active(&ctx, role).await?.into_iter().find(|password| password.accessor == accessor);
            let found = found.ok_or_else(|| Refusal::invalid("invalid lease").recorded())?;
            Ok(Reply::lease(&lease_id(&ctx, &found), (found.created_at_ms, found.expires_at_ms), false, call.now))
        }
        ("renew", Verb::Write) => {
            vault.authenticate(call).await?;
            Err(Refusal::invalid("lease is not renewable").recorded())
        }
        ("revoke" | "revoke-prefix" | "revoke-force", Verb::Write) => {
            let request = v1::RevokeSshPasswordsRequest { environment: ctx.environment.clone(), roles: role, accessor };
            ctx.service().revoke_passwords(request).await?;
            Ok(Reply::NoContent)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Passwords that still count, of a role or of a folder.
async fn fetch_active(ctx: &SshContext<'_>, roles: String) -> Result<Vec<v1::SshPassword>, Refusal> {
    let request = v1::ListSshPasswordsRequest { environment: ctx.environment.clone(), roles };
    Ok(ctx.service().list_passwords(request).await?.into_inner().passwords)
}

/// The paths of mounts in which somebody may have such a password, for the list of all leases.
pub(in crate::vault) fn paths(vault: &Vault, call: &Call) -> Vec<String> {
    let view = vault.services.view();
    let has_active = |mount: &Mount| {
        let environment = node_domain::ids::EnvironmentName::parse(&mount.location.environment);
        environment.is_ok_and(|environment| {
            let mut active = view.state.areas().ssh.passwords(&environment, call.now);
            active.any(|password| password.is_within(&environment, mount.engine_folder()))
        })
    };
    let mounts = vault.mounts(call).into_values().filter(|mount| mount.engine() == Some(SSH) && has_active(mount));
    mounts.map(|mount| mount.path).collect()
}
