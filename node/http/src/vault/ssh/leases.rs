//! `sys/leases/` for SSH one-time passwords. A lease id is `MOUNT/creds/ROLE/ACCESSOR`.

use super::SshContext;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{Mount, SSH};
use crate::vault::paths::entries;
use crate::vault::reply::{Refusal, Reply};
use proto::v1;

pub(super) fn lease_id(ctx: &SshContext<'_>, password: &v1::SshPassword) -> String {
    format!("{}creds/{}/{}", ctx.mount.path, ctx.vault_name(&password.role), password.accessor)
}

/// Handles a lease operation on a lease id or id prefix under this mount.
pub(in crate::vault) async fn route(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    operation: &str,
    id: &str,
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
            Ok(Reply::lease(&lease_id(&ctx, &found), found.created_at_ms, found.expires_at_ms, false, call.now))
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

/// Fetches the valid OTPs of a role or a folder of roles.
async fn fetch_active(ctx: &SshContext<'_>, roles: String) -> Result<Vec<v1::SshPassword>, Refusal> {
    let request = v1::ListSshPasswordsRequest { environment: ctx.environment.clone(), roles };
    Ok(ctx.service().list_passwords(request).await?.into_inner().passwords)
}

/// Returns the paths of mounts that have valid OTPs, for listing all leases.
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
