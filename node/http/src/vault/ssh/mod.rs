//! Vault's `ssh` secrets engine: signed keys and one-time passwords (OTPs). Each mount is a folder of CAs and roles in the native
//! `Ssh` service.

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

/// The name of a mount's CA within its folder.
const AUTHORITY: &str = "ca";

/// The context of a request to an SSH mount.
struct SshContext<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount,
    environment: String,
    /// The folder of the mount's roles within the environment. Empty, or ends in `/`.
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

    /// Returns the native name of a role or the CA.
    fn native_name(&self, name: &str) -> String {
        format!("{}{}", self.folder, to_holdfast(name))
    }

    /// Converts a native role name to the one that Vault clients use.
    fn vault_name(&self, path: &str) -> String {
        to_vault(path.strip_prefix(&self.folder).unwrap_or(path))
    }

    fn role_request(&self, name: &str) -> v1::SshRoleRequest {
        v1::SshRoleRequest { environment: self.environment.clone(), name: self.native_name(name) }
    }

    /// Returns a role from local state. After a service call, that is at least as recent as the service's response.
    fn local_role(&self, name: &str) -> Option<Arc<SshRole>> {
        let environment = EnvironmentName::parse(&self.environment).ok()?;
        let path = SecretPath::parse(&self.native_name(name)).ok()?;
        self.vault.services.view().state.areas().ssh.role(&environment, &path).cloned()
    }

    /// Returns the CA from local state.
    fn local_authority(&self) -> Option<Arc<Authority>> {
        let environment = EnvironmentName::parse(&self.environment).ok()?;
        let path = SecretPath::parse(&self.native_name(AUTHORITY)).ok()?;
        self.vault.services.view().state.areas().ssh.authority(&environment, &path).cloned()
    }

    /// Loads the settings at this path of the mount as clients wrote them.
    async fn load_verbatim(&self, path: &str, settings: &'static [Setting]) -> Result<VerbatimSettings<'a>, Refusal> {
        VerbatimSettings::load(
            self.vault,
            self.call,
            &self.environment,
            &format!("{}{path}", self.mount.location.folder),
            settings,
        )
        .await
    }

    async fn delete_verbatim(&self, path: &str) -> Result<(), Refusal> {
        verbatim_settings::remove_all(self.vault, self.call, &self.environment, &format!("{}{path}", self.mount.location.folder))
            .await
    }

    /// Reads an object field as a string map. As in Vault, numbers and booleans become strings.
    fn options(&self, name: &str) -> Result<BTreeMap<String, String>, Refusal> {
        let options = self.call.object(name)?.into_iter().flatten();
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Ok(options.map(|(name, value)| (name.clone(), text(value))).collect())
    }
}

/// Whether a path needs no token. Hosts use these paths to fetch the CA's public key and to verify OTPs.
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
        // The service authorizes only the roles, and would miss a denial of this path.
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

/// Removes everything in a mount that is being disabled. Certificates that it signed stay valid.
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
