//! `sys/leases/` for certificates of roles with `generate_lease`: `pki/issue/`, the role, and the serial number. Whoever ends such a lease revokes
//! the certificate.

use super::{Desk, issue};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{Mount, PKI};
use crate::vault::paths::entries;
use crate::vault::reply::{Answer, Envelope, Refusal, done_or};
use proto::v1;
use serde_json::Value;
use tonic::Code;

impl Desk<'_> {
    /// Whether certificates of this role have leases. Those that are not kept have none: nobody could revoke them.
    fn is_leased(&self, role: &str) -> bool {
        self.known().is_some_and(|known| known.roles.get(role).is_some_and(|role| role.leased && !role.keeps_none))
    }

    fn lease(&self, certificate: &v1::Certificate) -> String {
        format!("{}issue/{}/{}", self.mount.path, certificate.role, certificate.serial)
    }

    /// The serial number in the name of a lease.
    fn serial<'a>(&self, lease: &'a str) -> Option<&'a str> {
        let (role, serial) = lease.strip_prefix(&self.mount.path)?.strip_prefix("issue/")?.split_once('/')?;
        self.is_leased(role).then_some(serial)
    }

    fn certificate(&self, serial: &str) -> v1::CertificateRequest {
        let (environment, authority) = (self.environment.clone(), self.authority.clone());
        v1::CertificateRequest { environment, authority, serial: serial.to_owned() }
    }
}

/// The answer that has a new certificate, with its lease.
pub(super) fn with_lease(desk: &Desk<'_>, certificate: &v1::Certificate, data: Value) -> Answer {
    if !desk.is_leased(&certificate.role) {
        return Answer::data(data);
    }
    let lease_seconds = certificate.ends_at_ms.saturating_sub(desk.call.clock.as_ms()) / 1000;
    let lease_id = desk.lease(certificate);
    Envelope { data, lease_id, lease_seconds, is_fixed: true, ..Envelope::default() }.into()
}

/// What is asked of the lease, or the leases, of a name that begins with the path of the mount.
pub(in crate::vault) async fn answer(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    (operation, named): (&str, &str),
) -> Result<Answer, Refusal> {
    let desk = Desk::new(vault, call, mount);
    let below = format!("{}/", named.trim_end_matches('/'));
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let leases: Vec<String> = all(&desk).await?.iter().map(|certificate| desk.lease(certificate)).collect();
            Answer::keys(entries(leases.iter().map(String::as_str), &below))
        }
        ("lookup", Verb::Write) => look_up(&desk, named).await,
        ("renew", Verb::Write) => {
            vault.recognize(call).await?;
            Err(Refusal::bad("lease is not renewable").recorded())
        }
        ("revoke", Verb::Write) => match desk.serial(named) {
            Some(serial) => revoke(&desk, serial).await.map(|()| Answer::Nothing),
            None => vault.recognize(call).await.map(|_| Answer::Nothing),
        },
        ("revoke-prefix" | "revoke-force", Verb::Write) => {
            let meant = all(&desk).await?.into_iter();
            for certificate in meant.filter(|certificate| format!("{}/", desk.lease(certificate)).starts_with(&below)) {
                revoke(&desk, &certificate.serial).await?;
            }
            Ok(Answer::Nothing)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Certificates that have a lease, until they end or are revoked. A mount without an authority has none.
async fn all(desk: &Desk<'_>) -> Result<Vec<v1::Certificate>, Refusal> {
    if desk.known().is_none() {
        return desk.vault.recognize(desk.call).await.map(|_| Vec::new());
    }
    let lives = |certificate: &v1::Certificate| {
        certificate.revoked_at_ms == 0 && certificate.ends_at_ms > desk.call.clock.as_ms() && desk.is_leased(&certificate.role)
    };
    Ok(issue::all(desk, false).await?.into_iter().filter(lives).collect())
}

async fn look_up(desk: &Desk<'_>, lease: &str) -> Result<Answer, Refusal> {
    let invalid = || Refusal::bad("invalid lease").recorded();
    let Some(serial) = desk.serial(lease) else {
        desk.vault.recognize(desk.call).await?;
        return Err(invalid());
    };
    let found = desk.service().get_certificate(desk.certificate(serial)).await.map_err(|status| match status.code() {
        Code::NotFound | Code::InvalidArgument => invalid(),
        _ => status.into(),
    })?;
    let certificate = found.into_inner();
    if certificate.revoked_at_ms > 0 || desk.lease(&certificate) != lease {
        return Err(invalid());
    }
    Ok(Answer::lease(lease, (certificate.begins_at_ms, certificate.ends_at_ms), false, desk.call.clock.as_stamp()))
}

async fn revoke(desk: &Desk<'_>, serial: &str) -> Result<(), Refusal> {
    // Without such a certificate, its lease has ended.
    done_or(desk.service().revoke(desk.certificate(serial)).await, Code::NotFound)
}

/// The paths of mounts in which there may be such certificates, for the list of all leases.
pub(in crate::vault) fn paths(vault: &Vault, call: &Call) -> Vec<String> {
    let has_leases = |mount: &Mount| {
        let known = Desk::new(vault, call, mount).known();
        mount.engine() == Some(PKI) && known.is_some_and(|known| known.roles.values().any(|role| role.leased))
    };
    vault.mounts(call).into_values().filter(has_leases).map(|mount| mount.path).collect()
}
