//! Signing keys for SSH, and passwords that log in once, as Vault's `ssh` has them. Authorities and roles are those of the node's service `Ssh`:
//! a mount is a folder of them.

mod authority;
pub(super) mod leases;
mod otp;
mod roles;
mod sign;

use super::call::{Call, Verb};
use super::mounts::{MOUNT_KIND, Mount, SSH};
use super::paths::{to_holdfast, to_vault};
use super::reply::{Refusal, Reply, ignore_code};
use super::verbatim_settings::{self, Setting, VerbatimSettings};
use super::{Vault, client};
use node_domain::areas::ssh::{Authority, SshRole};
use node_domain::ids::{EnvironmentName, SecretPath};
use proto::v1;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::Code;

/// What an authority is called in its folder.
const AUTHORITY: &str = "ca";

/// A request to one mount.
struct SshContext<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount,
    environment: String,
    /// Where its roles are among those of the environment: empty, or ends in `/`.
    folder: String,
}

type SshClient = v1::ssh_client::SshClient<crate::in_process::Requester>;

impl<'a> SshContext<'a> {
    fn new(vault: &'a Vault, call: &'a Call, mount: &'a Mount) -> SshContext<'a> {
        let folder = mount.engine_folder().to_owned();
        SshContext { vault, call, mount, environment: mount.location.environment.clone(), folder }
    }

    fn service(&self) -> SshClient {
        client!(self.call.requester(), ssh_client::SshClient)
    }

    /// The role, or the authority, as Holdfast names it.
    fn native_name(&self, name: &str) -> String {
        format!("{}{}", self.folder, to_holdfast(name))
    }

    /// The role as clients of Vault name it.
    fn vault_name(&self, path: &str) -> String {
        to_vault(path.strip_prefix(&self.folder).unwrap_or(path))
    }

    fn role_request(&self, name: &str) -> v1::SshRoleRequest {
        v1::SshRoleRequest { environment: self.environment.clone(), name: self.native_name(name) }
    }

    /// The role as this node knows it. After a service has answered that is at least as new as its answer.
    fn local_role(&self, name: &str) -> Option<Arc<SshRole>> {
        let (environment, path) =
            (EnvironmentName::parse(&self.environment).ok()?, SecretPath::parse(&self.native_name(name)).ok()?);
        self.vault.services.view().state.areas().ssh.role(&environment, &path).cloned()
    }

    /// The authority as this node knows it.
    fn local_authority(&self) -> Option<Arc<Authority>> {
        let (environment, path) =
            (EnvironmentName::parse(&self.environment).ok()?, SecretPath::parse(&self.native_name(AUTHORITY)).ok()?);
        self.vault.services.view().state.areas().ssh.authority(&environment, &path).cloned()
    }

    /// What clients wrote at this path of the mount.
    async fn load_verbatim(&self, path: &str, settings: &'static [Setting]) -> Result<VerbatimSettings<'a>, Refusal> {
        VerbatimSettings::load(
            self.vault,
            self.call,
            (&self.environment, &format!("{}{path}", self.mount.location.folder)),
            settings,
        )
        .await
    }

    async fn delete_verbatim(&self, path: &str) -> Result<(), Refusal> {
        verbatim_settings::remove_all(
            self.vault,
            self.call,
            (&self.environment, &format!("{}{path}", self.mount.location.folder)),
        )
        .await
    }

    /// Texts by name, from an object. Numbers and flags are taken for texts, as Vault does.
    fn options(&self, name: &str) -> Result<BTreeMap<String, String>, Refusal> {
        let options = self.call.object(name)?.into_iter().flatten();
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Ok(options.map(|(name, value)| (name.clone(), text(value))).collect())
    }
}

/// Whether a path is asked without a token: hosts do, for the key that they trust and for whom a password counts.
pub(super) fn is_public(vault: &Vault, path: &str) -> bool {
    let mount = path.strip_suffix("/verify").or(path.strip_suffix("/public_key"));
    mount.is_some_and(|mount| {
        mount == SSH || vault.entry(MOUNT_KIND, mount).is_some_and(|entry| entry.get("type").is_some_and(|kind| kind == SSH))
    })
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    let ctx = SshContext::new(vault, call, mount);
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    if parts == ["config", "zeroaddress"] {
        // The service is asked only about roles, and does not see a denial of this path.
        vault.check_path(call, mount, rest).await?;
    }
    match (parts.as_slice(), call.verb) {
        (["config", "ca"], Verb::Read) => authority::read(&ctx).await,
        (["config", "ca"], Verb::Write) => authority::write(&ctx).await,
        (["config", "ca"], Verb::Delete) => authority::delete(&ctx).await,
        (["public_key"], Verb::Read) => authority::public_key(&ctx),
        (["config", "zeroaddress"], Verb::Read) => roles::read_zero_address(&ctx).await,
        (["config", "zeroaddress"], Verb::Write) => roles::write_zero_address(&ctx).await,
        (["config", "zeroaddress"], Verb::Delete) => roles::set_zero_address(&ctx, &[]).await,
        (["roles"], Verb::List) => roles::list(&ctx).await,
        (["roles", name], Verb::Read) => roles::read(&ctx, name).await,
        (["roles", name], Verb::Write) => roles::write(&ctx, name).await,
        (["roles", name], Verb::Delete) => roles::delete(&ctx, name).await,
        (["lookup"], Verb::Write) => roles::lookup(&ctx).await,
        (["sign", role], Verb::Write) => sign::sign(&ctx, role).await,
        (["issue", role], Verb::Write) => sign::issue(&ctx, role).await,
        (["creds", role], Verb::Write) => otp::create(&ctx, role).await,
        (["verify"], Verb::Write) => otp::verify(&ctx).await,
        (["config" | "roles" | "sign" | "issue" | "creds" | "lookup" | "verify" | "public_key", ..], _) => {
            Err(Refusal::unsupported_operation())
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Removes everything in a mount that is taken away. Certificates that were signed there stay valid.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let ctx = SshContext::new(vault, call, mount);
    let passwords = v1::RevokeSshPasswordsRequest {
        environment: ctx.environment.clone(),
        roles: ctx.folder.clone(),
        accessor: String::new(),
    };
    ignore_code(ctx.service().revoke_passwords(passwords).await, Code::NotFound)?;
    for role in roles::fetch_all(&ctx).await? {
        let role = v1::SshRoleRequest { environment: role.environment, name: role.name };
        ignore_code(ctx.service().delete_role(role).await, Code::NotFound)?;
    }
    roles::prune_zero_address(&ctx, |_| true).await?;
    if ctx.local_authority().is_some() {
        ignore_code(ctx.service().delete_authority(authority::ca_request(&ctx)).await, Code::NotFound)?;
    }
    Ok(())
}
