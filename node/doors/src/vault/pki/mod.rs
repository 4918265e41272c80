//! Certificates, as Vault's `pki` has them. A mount is one authority of the node's service `Pki`.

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
use super::reply::{Answer, Refusal, done_or};
use super::verbatim_settings::{self, Setting, Written};
use super::{Vault, client};
use node_domain::areas::pki::{Authority, PkiTerms};
use node_domain::ids::{EnvironmentName, PkiName};
use proto::v1;
use std::sync::Arc;
use tonic::Code;

/// A request to one mount of certificates.
struct Desk<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount,
    environment: String,
    authority: String,
    /// How long a certificate is valid where nobody says it, and at most, in milliseconds.
    ttl_ms: u64,
    ttl_ms_max: u64,
}

type PkiClient = v1::pki_client::PkiClient<crate::in_process::Asker>;

impl<'a> Desk<'a> {
    fn new(vault: &'a Vault, call: &'a Call, mount: &'a Mount) -> Desk<'a> {
        let ms = |name: &str| Some(mount.lease_seconds(name)).filter(|seconds| *seconds > 0).unwrap_or(LEASE_SECONDS) * 1000;
        Desk {
            vault,
            call,
            mount,
            environment: mount.place.environment.clone(),
            authority: mount.engine_folder().trim_end_matches('/').to_owned(),
            ttl_ms: ms("default_lease_ttl"),
            ttl_ms_max: ms("max_lease_ttl"),
        }
    }

    fn service(&self) -> PkiClient {
        client!(self.call.asker(), pki_client::PkiClient)
    }

    /// What this node knows of the authority. After a service has answered that is at least as new as its answer.
    fn known(&self) -> Option<Arc<Authority>> {
        let (environment, authority) = (EnvironmentName::parse(&self.environment).ok()?, PkiName::parse(&self.authority).ok()?);
        self.vault.door.view().state.areas().pki.authority(&environment, &authority).cloned()
    }

    /// As `known`, once it is on record who looks at this part of it.
    async fn seen(&self, part: &str) -> Result<Arc<Authority>, Refusal> {
        let asked =
            v1::PkiRequest { environment: self.environment.clone(), authority: self.authority.clone(), part: part.to_owned() };
        // In Vault a mount has its settings from the start.
        done_or(self.service().get(asked).await, Code::NotFound)?;
        Ok(self.known().unwrap_or_default())
    }

    /// What clients wrote at this path of the mount.
    async fn written(&self, path: &str, settings: &'static [Setting]) -> Result<Written<'a>, Refusal> {
        Written::load(self.vault, self.call, (&self.environment, &format!("{}{path}", self.mount.place.folder)), settings).await
    }

    async fn forget(&self, path: &str) -> Result<(), Refusal> {
        verbatim_settings::forget(self.vault, self.call, (&self.environment, &format!("{}{path}", self.mount.place.folder))).await
    }

    fn terms(&self) -> PkiTerms {
        self.known().map(|known| known.terms()).unwrap_or_default()
    }

    /// A request to change settings, without any changes yet.
    fn change(&self) -> v1::ConfigurePkiRequest {
        v1::ConfigurePkiRequest {
            environment: self.environment.clone(),
            authority: self.authority.clone(),
            ..v1::ConfigurePkiRequest::default()
        }
    }

    fn asked(&self) -> v1::PkiRequest {
        v1::PkiRequest { environment: self.environment.clone(), authority: self.authority.clone(), part: String::new() }
    }
}

/// Whether everybody may ask for this path of a mount.
pub(super) fn is_open(rest: &str, verb: Verb) -> bool {
    public::wanted(&rest.split('/').collect::<Vec<_>>(), verb).is_some()
}

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Answer, Refusal> {
    let desk = Desk::new(vault, call, mount);
    let parts: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    if let Some(wanted) = public::wanted(&parts, call.verb) {
        return public::answer(&desk, wanted).await;
    }
    if has_other_name(&parts) {
        vault.check_path(call, mount, rest).await?;
    }
    match (parts.as_slice(), call.verb) {
        (["root", "generate", kind] | ["root", "rotate", kind] | ["issuers", "generate", "root", kind], Verb::Write) => {
            authority::generate(&desk, kind, false).await
        }
        (["intermediate", "generate", kind] | ["issuers", "generate", "intermediate", kind], Verb::Write) => {
            authority::generate(&desk, kind, true).await
        }
        (["intermediate", "cross-sign"], Verb::Write) => authority::generate(&desk, "existing", true).await,
        (["config", "ca"] | ["issuers", "import", "bundle"], Verb::Write) => authority::import(&desk, false).await,
        (["intermediate", "set-signed"] | ["issuers", "import", "cert"], Verb::Write) => authority::import(&desk, true).await,
        (["root"], Verb::Delete) => authority::delete_all(&desk).await,
        (["config", "urls"], Verb::Read) => settings::read_urls(&desk).await,
        (["config", "urls"], Verb::Write | Verb::Patch) => settings::write_urls(&desk).await,
        (["config", "crl"], Verb::Read) => settings::read_crl(&desk).await,
        (["config", "crl"], Verb::Write | Verb::Patch) => settings::write_crl(&desk).await,
        (["config", "cluster"], Verb::Read) => mount_settings::read_places(&desk).await,
        (["config", "cluster"], Verb::Write) => mount_settings::write_places(&desk).await,
        (["config", "issuers"], Verb::Read) => settings::read_issuers(&desk).await,
        (["config", "issuers"], Verb::Write) => settings::write_issuers(&desk).await,
        (["crl", "rotate"], Verb::Read) => settings::next_crl(&desk).await,
        (["config", "auto-tidy"], Verb::Read) => settings::read_auto_tidy(&desk).await,
        (["config", "auto-tidy"], Verb::Write) => settings::write_auto_tidy(&desk).await,
        (["tidy"], Verb::Write) => settings::tidy(&desk).await,
        (["roles"], Verb::List) => roles::list(&desk).await,
        (["roles", name], Verb::Read) => roles::read(&desk, name).await,
        (["roles", name], Verb::Write) => roles::write(&desk, name, false).await,
        (["roles", name], Verb::Patch) => roles::write(&desk, name, true).await,
        (["roles", name], Verb::Delete) => roles::delete(&desk, name).await,
        (["issuer", issuer], Verb::Read) => issuers::read(&desk, issuer).await,
        (["issuer", issuer], Verb::Write | Verb::Patch) => issuers::write(&desk, issuer).await,
        (["issuer", issuer], Verb::Delete) => issuers::delete(&desk, issuer).await,
        (["issuer", issuer, "revoke"], Verb::Write) => issuers::revoke(&desk, issuer).await,
        (["keys"], Verb::List) => keys::list(&desk).await,
        (["keys", "generate", kind], Verb::Write) => authority::add_key_alone(&desk, Some(kind)).await,
        (["keys", "import"], Verb::Write) => authority::add_key_alone(&desk, None).await,
        (["key", key], Verb::Read) => keys::read(&desk, key).await,
        (["key", key], Verb::Write) => keys::rename(&desk, key).await,
        (["key", key], Verb::Delete) => issuers::delete_key(&desk, key).await,
        (["certs"], Verb::List) => issue::list(&desk, false).await,
        (["certs", "revoked"], Verb::List) => issue::list(&desk, true).await,
        (["revoke"], Verb::Write) => issue::revoke(&desk, false).await,
        (["revoke-with-key"], Verb::Write) => issue::revoke(&desk, true).await,
        (["issuer", issuer, rest @ ..], Verb::Write) => sign(&desk, issuer, rest).await,
        (rest, Verb::Write) => sign(&desk, "", rest).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Whether the service knows what is asked by another path. Then it does not see a denial of this one, which is checked here.
fn has_other_name(parts: &[&str]) -> bool {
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

/// What is signed, by the certificate that is named or by the one that is meant where none is.
async fn sign(desk: &Desk<'_>, issuer: &str, rest: &[&str]) -> Result<Answer, Refusal> {
    use v1::SigningKind::{Authority, SelfIssued, Unspecified, Verbatim};
    match rest {
        ["issue", role] => issue::issue(desk, issuer, role).await,
        ["sign", role] => issue::sign(desk, issuer, role, Unspecified).await,
        ["sign-verbatim"] => issue::sign(desk, issuer, "", Verbatim).await,
        ["sign-verbatim", role] => issue::sign(desk, issuer, role, Verbatim).await,
        ["root", "sign-intermediate"] | ["sign-intermediate"] => issue::sign(desk, issuer, "", Authority).await,
        ["root", "sign-self-issued"] | ["sign-self-issued"] => issue::sign(desk, issuer, "", SelfIssued).await,
        ["certs" | "roles" | "issuers" | "keys" | "config" | "tidy" | "ca" | "crl" | "cert", ..] => {
            Err(Refusal::unsupported_operation())
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// An authority goes with its mount: what it has signed stays valid, and nobody revokes it any more.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<(), Refusal> {
    let desk = Desk::new(vault, call, mount);
    let asked = v1::DeletePkiRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        ..v1::DeletePkiRequest::default()
    };
    done_or(desk.service().delete(asked).await, Code::NotFound)
}
