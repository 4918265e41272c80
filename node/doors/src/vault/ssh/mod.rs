//! Signing keys for SSH, and passwords that log in once, as Vault's `ssh` has them. Authorities and roles are those of the node's service `Ssh`:
//! a mount is a folder of them.

mod authority;
pub(super) mod leases;
mod otp;
mod roles;
mod sign;

use super::call::{Call, Verb};
use super::mounts::{Mount, SHELF, SSH};
use super::paths::{to_holdfast, to_vault};
use super::reply::{Answer, Refusal, done_or};
use super::verbatim_settings::{self, Setting, Written};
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
struct Desk<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount,
    environment: String,
    /// Where its roles are among those of the environment: empty, or ends in `/`.
    folder: String,
}

type SshClient = v1::ssh_client::SshClient<crate::in_process::Asker>;

impl<'a> Desk<'a> {
    fn new(vault: &'a Vault, call: &'a Call, mount: &'a Mount) -> Desk<'a> {
        let folder = mount.engine_folder().to_owned();
        Desk { vault, call, mount, environment: mount.place.environment.clone(), folder }
    }

    fn service(&self) -> SshClient {
        client!(self.call.asker(), ssh_client::SshClient)
    }

    /// The role, or the authority, as Holdfast names it.
    fn at(&self, name: &str) -> String {
        format!("{}{}", self.folder, to_holdfast(name))
    }

    /// The role as clients of Vault name it.
    fn name_of(&self, at: &str) -> String {
        to_vault(at.strip_prefix(&self.folder).unwrap_or(at))
    }

    fn role(&self, name: &str) -> v1::SshRoleRequest {
        v1::SshRoleRequest { environment: self.environment.clone(), name: self.at(name) }
    }

    /// The role as this node knows it. After a service has answered that is at least as new as its answer.
    fn known_role(&self, name: &str) -> Option<Arc<SshRole>> {
        let (environment, at) = (EnvironmentName::parse(&self.environment).ok()?, SecretPath::parse(&self.at(name)).ok()?);
        self.vault.door.view().state.areas().ssh.role(&environment, &at).cloned()
    }

    /// The authority as this node knows it.
    fn known_authority(&self) -> Option<Arc<Authority>> {
        let (environment, at) = (EnvironmentName::parse(&self.environment).ok()?, SecretPath::parse(&self.at(AUTHORITY)).ok()?);
        self.vault.door.view().state.areas().ssh.authority(&environment, &at).cloned()
    }

    /// What clients wrote at this path of the mount.
    async fn written(&self, path: &str, settings: &'static [Setting]) -> Result<Written<'a>, Refusal> {
        Written::load(self.vault, self.call, (&self.environment, &format!("{}{path}", self.mount.place.folder)), settings).await
    }

    async fn forget(&self, path: &str) -> Result<(), Refusal> {
        verbatim_settings::forget(self.vault, self.call, (&self.environment, &format!("{}{path}", self.mount.place.folder))).await
    }

    /// Texts by name, from an object. Numbers and flags are taken for texts, as Vault does.
    fn options(&self, name: &str) -> Result<BTreeMap<String, String>, Refusal> {
        let options = self.call.object(name)?.into_iter().flatten();
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Ok(options.map(|(name, value)| (name.clone(), text(value))).collect())
    }
}

/// Whether a path is asked without a token: hosts do, for the key that they trust and for whom a password counts.
pub(super) fn is_open(vault: &Vault, path: &str) -> bool {
    let mount = path.strip_suffix("/verify").or(path.strip_suffix("/public_key"));
    mount.is_some_and(|mount| {
        mount == SSH || vault.shelved(SHELF, mount).is_some_and(|about| about.get("type").is_some_and(|kind| kind == SSH))
    })
}

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Answer, Refusal> {
    let desk = Desk::new(vault, call, mount);
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    if parts == ["config", "zeroaddress"] {
        // The service is asked only about roles, and does not see a denial of this path.
        vault.check_path(call, mount, rest).await?;
    }
    match (parts.as_slice(), call.verb) {
        (["config", "ca"], Verb::Read) => authority::read(&desk).await,
        (["config", "ca"], Verb::Write) => authority::write(&desk).await,
        (["config", "ca"], Verb::Delete) => authority::delete(&desk).await,
        (["public_key"], Verb::Read) => authority::public_key(&desk),
        (["config", "zeroaddress"], Verb::Read) => roles::open_ones(&desk).await,
        (["config", "zeroaddress"], Verb::Write) => roles::open(&desk).await,
        (["config", "zeroaddress"], Verb::Delete) => roles::open_these(&desk, &[]).await,
        (["roles"], Verb::List) => roles::list(&desk).await,
        (["roles", name], Verb::Read) => roles::read(&desk, name).await,
        (["roles", name], Verb::Write) => roles::write(&desk, name).await,
        (["roles", name], Verb::Delete) => roles::delete(&desk, name).await,
        (["lookup"], Verb::Write) => roles::of_address(&desk).await,
        (["sign", role], Verb::Write) => sign::sign(&desk, role).await,
        (["issue", role], Verb::Write) => sign::issue(&desk, role).await,
        (["creds", role], Verb::Write) => otp::create(&desk, role).await,
        (["verify"], Verb::Write) => otp::verify(&desk).await,
        (["config" | "roles" | "sign" | "issue" | "creds" | "lookup" | "verify" | "public_key", ..], _) => {
            Err(Refusal::unsupported_operation())
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Removes everything in a mount that is taken away. Certificates that were signed there stay valid.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let desk = Desk::new(vault, call, mount);
    let passwords = v1::RevokeSshPasswordsRequest {
        environment: desk.environment.clone(),
        roles: desk.folder.clone(),
        accessor: String::new(),
    };
    done_or(desk.service().revoke_passwords(passwords).await, Code::NotFound)?;
    for role in roles::all(&desk).await? {
        let role = v1::SshRoleRequest { environment: role.environment, name: role.name };
        done_or(desk.service().delete_role(role).await, Code::NotFound)?;
    }
    roles::take_off_list(&desk, |_| true).await?;
    if desk.known_authority().is_some() {
        done_or(desk.service().delete_authority(authority::named(&desk)).await, Code::NotFound)?;
    }
    Ok(())
}
