//! Vault's `pki` secrets engine. Each mount is one certificate authority (CA) of the native `Pki` service.

mod authority;
mod encoding;
mod issue;
mod issuers;
mod keys;
pub(super) mod leases;
mod mount_settings;
mod public;
mod roles;
mod settings;

use super::call::{Call, Verb};
use super::mounts::{LEASE_SECONDS, Mount};
use super::reply::{Refusal, Reply, ignore_code};
use super::verbatim_settings::{self, Setting, VerbatimSettings};
use super::{Vault, client};
use node_domain::areas::pki::{Authority, PkiSettings};
use node_domain::ids::{EnvironmentName, PkiName};
use proto::v1;
use std::sync::Arc;
use tonic::Code;

/// The context of a request to a PKI mount.
struct PkiContext<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount,
    environment: String,
    authority: String,
    /// The mount's default and maximum certificate TTLs, in milliseconds.
    ttl_ms: u64,
    ttl_ms_max: u64,
}

type PkiClient = v1::pki_client::PkiClient<crate::in_process::Requester>;

impl<'a> PkiContext<'a> {
    fn new(vault: &'a Vault, call: &'a Call, mount: &'a Mount) -> PkiContext<'a> {
        let ms = |name: &str| Some(mount.lease_seconds(name)).filter(|seconds| *seconds > 0).unwrap_or(LEASE_SECONDS) * 1000;
        PkiContext {
            vault,
            call,
            mount,
            environment: mount.location.environment.clone(),
            authority: mount.engine_folder().trim_end_matches('/').to_owned(),
            ttl_ms: ms("default_lease_ttl"),
            ttl_ms_max: ms("max_lease_ttl"),
        }
    }

    fn service(&self) -> PkiClient {
        client!(self.call.requester(), pki_client::PkiClient)
    }

    /// Returns the CA from local state. After a service call, that is at least as recent as the service's response.
    fn local_ca(&self) -> Option<Arc<Authority>> {
        let environment = EnvironmentName::parse(&self.environment).ok()?;
        let authority = PkiName::parse(&self.authority).ok()?;
        self.vault.services.view().state.areas().pki.authority(&environment, &authority).cloned()
    }

    /// Authorizes and audits a read of `part`, then returns the CA from local state, or an empty one.
    async fn read_ca(&self, part: &str) -> Result<Arc<Authority>, Refusal> {
        let request =
            v1::PkiRequest { environment: self.environment.clone(), authority: self.authority.clone(), part: part.to_owned() };
        // In Vault, a mount has settings even before it has a CA.
        ignore_code(self.service().get(request).await, Code::NotFound)?;
        Ok(self.local_ca().unwrap_or_default())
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

    fn ca_settings(&self) -> PkiSettings {
        self.local_ca().map(|ca| ca.settings()).unwrap_or_default()
    }

    /// A request to change settings, without any changes yet.
    fn configure_request(&self) -> v1::ConfigurePkiRequest {
        v1::ConfigurePkiRequest {
            environment: self.environment.clone(),
            authority: self.authority.clone(),
            ..v1::ConfigurePkiRequest::default()
        }
    }

    fn ca_request(&self) -> v1::PkiRequest {
        v1::PkiRequest { environment: self.environment.clone(), authority: self.authority.clone(), part: String::new() }
    }
}

/// Whether this path of a mount needs no authentication.
pub(super) fn is_public(rest: &str, verb: Verb) -> bool {
    public::parse_resource(&rest.split('/').collect::<Vec<_>>(), verb).is_some()
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    let ctx = PkiContext::new(vault, call, mount);
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    if let Some(resource) = public::parse_resource(&parts, call.verb) {
        return public::respond(&ctx, resource).await;
    }
    if is_path_alias(&parts) {
        vault.check_path(call, mount, rest).await?;
    }
    match (parts.as_slice(), call.verb) {
        (["root", "generate", kind] | ["root", "rotate", kind] | ["issuers", "generate", "root", kind], Verb::Write) => {
            authority::generate(&ctx, kind, false).await
        }
        (["intermediate", "generate", kind] | ["issuers", "generate", "intermediate", kind], Verb::Write) => {
            authority::generate(&ctx, kind, true).await
        }
        (["intermediate", "cross-sign"], Verb::Write) => authority::generate(&ctx, "existing", true).await,
        (["config", "ca"] | ["issuers", "import", "bundle"], Verb::Write) => authority::import(&ctx, false).await,
        (["intermediate", "set-signed"] | ["issuers", "import", "cert"], Verb::Write) => authority::import(&ctx, true).await,
        (["root"], Verb::Delete) => authority::delete_all(&ctx).await,
        (["config", "urls"], Verb::Read) => settings::read_urls(&ctx).await,
        (["config", "urls"], Verb::Write | Verb::Patch) => settings::write_urls(&ctx).await,
        (["config", "crl"], Verb::Read) => settings::read_crl(&ctx).await,
        (["config", "crl"], Verb::Write | Verb::Patch) => settings::write_crl(&ctx).await,
        (["config", "cluster"], Verb::Read) => mount_settings::read_cluster(&ctx).await,
        (["config", "cluster"], Verb::Write) => mount_settings::write_cluster(&ctx).await,
        (["config", "issuers"], Verb::Read) => settings::read_issuers(&ctx).await,
        (["config", "issuers"], Verb::Write) => settings::write_issuers(&ctx).await,
        (["crl", "rotate"], Verb::Read) => settings::rotate_crl(&ctx).await,
        (["config", "auto-tidy"], Verb::Read) => settings::read_auto_tidy(&ctx).await,
        (["config", "auto-tidy"], Verb::Write) => settings::write_auto_tidy(&ctx).await,
        (["tidy"], Verb::Write) => settings::tidy(&ctx).await,
        (["roles"], Verb::List) => roles::list(&ctx).await,
        (["roles", name], Verb::Read) => roles::read(&ctx, name).await,
        (["roles", name], Verb::Write) => roles::write(&ctx, name, false).await,
        (["roles", name], Verb::Patch) => roles::write(&ctx, name, true).await,
        (["roles", name], Verb::Delete) => roles::delete(&ctx, name).await,
        (["issuer", issuer], Verb::Read) => issuers::read(&ctx, issuer).await,
        (["issuer", issuer], Verb::Write | Verb::Patch) => issuers::write(&ctx, issuer).await,
        (["issuer", issuer], Verb::Delete) => issuers::delete(&ctx, issuer).await,
        (["issuer", issuer, "revoke"], Verb::Write) => issuers::revoke(&ctx, issuer).await,
        (["keys"], Verb::List) => keys::list(&ctx).await,
        (["keys", "generate", kind], Verb::Write) => authority::add_standalone_key(&ctx, Some(kind)).await,
        (["keys", "import"], Verb::Write) => authority::add_standalone_key(&ctx, None).await,
        (["key", key], Verb::Read) => keys::read(&ctx, key).await,
        (["key", key], Verb::Write) => keys::rename(&ctx, key).await,
        (["key", key], Verb::Delete) => issuers::delete_key(&ctx, key).await,
        (["certs"], Verb::List) => issue::list(&ctx, false).await,
        (["certs", "revoked"], Verb::List) => issue::list(&ctx, true).await,
        (["revoke"], Verb::Write) => issue::revoke(&ctx, false).await,
        (["revoke-with-key"], Verb::Write) => issue::revoke(&ctx, true).await,
        (["issuer", issuer, rest @ ..], Verb::Write) => sign(&ctx, issuer, rest).await,
        (rest, Verb::Write) => sign(&ctx, "", rest).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Whether the service authorizes this request under a different path. It would then miss a denial of this one, so the router
/// checks it.
fn is_path_alias(parts: &[&str]) -> bool {
    matches!(
        parts,
        ["issuers" | "issuer" | "key", ..]
            | ["root", "rotate", _]
            | [_, "generate", "existing"]
            | ["intermediate", "cross-sign"]
            | ["config", "auto-tidy" | "cluster"]
            | ["certs", "revoked"]
            | ["revoke-with-key"]
    )
}

/// Routes the issue and sign endpoints. An empty `issuer` selects the default.
async fn sign(ctx: &PkiContext<'_>, issuer: &str, rest: &[&str]) -> Result<Reply, Refusal> {
    use v1::SigningKind::{Authority, SelfIssued, Unspecified, Verbatim};
    match rest {
        ["issue", role] => issue::issue(ctx, issuer, role).await,
        ["sign", role] => issue::sign(ctx, issuer, role, Unspecified).await,
        ["sign-verbatim"] => issue::sign(ctx, issuer, "", Verbatim).await,
        ["sign-verbatim", role] => issue::sign(ctx, issuer, role, Verbatim).await,
        ["root", "sign-intermediate"] | ["sign-intermediate"] => issue::sign(ctx, issuer, "", Authority).await,
        ["root", "sign-self-issued"] | ["sign-self-issued"] => issue::sign(ctx, issuer, "", SelfIssued).await,
        ["certs" | "roles" | "issuers" | "keys" | "config" | "tidy" | "ca" | "crl" | "cert", ..] => {
            Err(Refusal::unsupported_operation())
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Deletes the CA of a mount that is being disabled. Its certificates stay valid, and can no longer be revoked.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let ctx = PkiContext::new(vault, call, mount);
    let request = v1::DeletePkiRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        ..v1::DeletePkiRequest::default()
    };
    ignore_code(ctx.service().delete(request).await, Code::NotFound)
}
