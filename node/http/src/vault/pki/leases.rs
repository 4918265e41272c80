//! `sys/leases/` for certificates of roles with `generate_lease`. A lease id is `MOUNT/issue/ROLE/SERIAL`. Revoking the lease
//! revokes the certificate.

use super::{PkiContext, issue};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{Mount, PKI};
use crate::vault::paths::entries;
use crate::vault::reply::{Envelope, Refusal, Reply, ignore_code};
use proto::v1;
use serde_json::Value;
use tonic::Code;

impl PkiContext<'_> {
    /// Whether this role's certificates have leases. With `no_store` they have none, because they could not be revoked.
    fn is_leased(&self, role: &str) -> bool {
        self.local_ca().is_some_and(|ca| ca.roles.get(role).is_some_and(|role| role.leased && !role.keeps_none))
    }

    fn lease_id(&self, certificate: &v1::Certificate) -> String {
        format!("{}issue/{}/{}", self.mount.path, certificate.role, certificate.serial)
    }

    /// Extracts the serial number from a lease id, if its role has leases.
    fn serial<'a>(&self, lease: &'a str) -> Option<&'a str> {
        let (role, serial) = lease.strip_prefix(&self.mount.path)?.strip_prefix("issue/")?.split_once('/')?;
        self.is_leased(role).then_some(serial)
    }

    fn certificate_request(&self, serial: &str) -> v1::CertificateRequest {
        let environment = self.environment.clone();
        let authority = self.authority.clone();
        v1::CertificateRequest { environment, authority, serial: serial.to_owned() }
    }
}

/// Builds the response for a new certificate, with a lease if its role has leases.
pub(super) fn with_lease(ctx: &PkiContext<'_>, certificate: &v1::Certificate, data: Value) -> Reply {
    if !ctx.is_leased(&certificate.role) {
        return Reply::data(data);
    }
    let lease_seconds = certificate.ends_at_ms.saturating_sub(ctx.call.clock.as_ms()) / 1000;
    let lease_id = ctx.lease_id(certificate);
    Envelope { data, lease_id, lease_seconds, is_nonrenewable: true, ..Envelope::default() }.into()
}

/// Handles a lease operation on a lease id or id prefix under this mount.
pub(in crate::vault) async fn route(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    operation: &str,
    lease_id: &str,
) -> Result<Reply, Refusal> {
    let ctx = PkiContext::new(vault, call, mount);
    let prefix = format!("{}/", lease_id.trim_end_matches('/'));
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let leases: Vec<String> = fetch_active(&ctx).await?.iter().map(|certificate| ctx.lease_id(certificate)).collect();
            Reply::keys(entries(leases.iter().map(String::as_str), &prefix))
        }
        ("lookup", Verb::Write) => look_up(&ctx, lease_id).await,
        ("renew", Verb::Write) => {
            vault.authenticate(call).await?;
            Err(Refusal::invalid("lease is not renewable").recorded())
        }
        ("revoke", Verb::Write) => match ctx.serial(lease_id) {
            Some(serial) => revoke(&ctx, serial).await.map(|()| Reply::NoContent),
            None => vault.authenticate(call).await.map(|_| Reply::NoContent),
        },
        ("revoke-prefix" | "revoke-force", Verb::Write) => {
            let leased = fetch_active(&ctx).await?.into_iter();
            for certificate in leased.filter(|certificate| format!("{}/", ctx.lease_id(certificate)).starts_with(&prefix)) {
                revoke(&ctx, &certificate.serial).await?;
            }
            Ok(Reply::NoContent)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Returns the leased certificates that are neither expired nor revoked. A mount without a CA has none.
async fn fetch_active(ctx: &PkiContext<'_>) -> Result<Vec<v1::Certificate>, Refusal> {
    if ctx.local_ca().is_none() {
        return ctx.vault.authenticate(ctx.call).await.map(|_| Vec::new());
    }
    let is_active = |certificate: &v1::Certificate| {
        certificate.revoked_at_ms == 0 && certificate.ends_at_ms > ctx.call.clock.as_ms() && ctx.is_leased(&certificate.role)
    };
    Ok(issue::fetch_all(ctx, false).await?.into_iter().filter(is_active).collect())
}

async fn look_up(ctx: &PkiContext<'_>, lease: &str) -> Result<Reply, Refusal> {
    let invalid = || Refusal::invalid("invalid lease").recorded();
    let Some(serial) = ctx.serial(lease) else {
        ctx.vault.authenticate(ctx.call).await?;
        return Err(invalid());
    };
    let found = ctx.service().get_certificate(ctx.certificate_request(serial)).await.map_err(|status| match status.code() {
        Code::NotFound | Code::InvalidArgument => invalid(),
        _ => status.into(),
    })?;
    let certificate = found.into_inner();
    if certificate.revoked_at_ms > 0 || ctx.lease_id(&certificate) != lease {
        return Err(invalid());
    }
    Ok(Reply::lease(lease, certificate.begins_at_ms, certificate.ends_at_ms, false, ctx.call.clock.as_stamp()))
}

async fn revoke(ctx: &PkiContext<'_>, serial: &str) -> Result<(), Refusal> {
    // If the certificate does not exist, neither does its lease.
    ignore_code(ctx.service().revoke(ctx.certificate_request(serial)).await, Code::NotFound)
}

/// Returns the paths of mounts that may have leased certificates, for listing all leases.
pub(in crate::vault) fn paths(vault: &Vault, call: &Call) -> Vec<String> {
    let has_leases = |mount: &Mount| {
        let ca = PkiContext::new(vault, call, mount).local_ca();
        mount.engine() == Some(PKI) && ca.is_some_and(|ca| ca.roles.values().any(|role| role.leased))
    };
    vault.mounts(call).into_values().filter(has_leases).map(|mount| mount.path).collect()
}
