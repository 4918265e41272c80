//! Certificates: issued, signed, listed, revoked.

use super::Desk;
use super::authority::path_length;
use super::encoding::{Format, add_key, wish};
use super::leases::with_lease;
use crate::vault::reply::{Answer, Refusal, missing_is};
use crate::vault::times::moment_ms;
use node_services::pki::{certificate, has_key_usage, is_key_of, is_root, serial_of};
use proto::v1;
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

/// What Vault allows a key to do that is signed for without a role, where nobody says it.
const USAGES: [&str; 3] = ["DigitalSignature", "KeyAgreement", "KeyEncipherment"];

impl Desk<'_> {
    /// What the client wants, by the times of the mount where neither he nor the role says one.
    fn wish(&self, issuer: &str, role: &str, is_own: bool) -> Result<v1::CertificateWish, Refusal> {
        let mut wish = wish(self, is_own)?;
        let has_ttl = self.known().is_some_and(|known| known.roles.get(role).is_some_and(|role| role.ttl_ms > 0));
        if wish.ttl_ms == 0 && !has_ttl {
            wish.ttl_ms = self.ttl_ms;
        }
        wish.ends_at_ms = self.end_of(&wish, (issuer, role)).unwrap_or(wish.ends_at_ms);
        Ok(wish)
    }
}

pub(super) async fn issue(desk: &Desk<'_>, issuer: &str, role: &str) -> Result<Answer, Refusal> {
    let (call, format) = (desk.call, Format::of(desk.call)?);
    let asked = v1::IssueCertificateRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        role: role.to_owned(),
        wish: Some(desk.wish(issuer, role, false)?),
        r#type: call.text("key_type")?.unwrap_or_default(),
        bits: call.number_u32("key_bits")?.unwrap_or(0),
        issuer: issuer.to_owned(),
    };
    let has_roots = !call.is_on("remove_roots_from_chain").unwrap_or(false);
    let made = desk.service().issue(asked).await.map_err(missing_is(unknown(role)))?.into_inner();
    let mut data = shown(&made, format, has_roots);
    add_key(&mut data, call, format, &made.private_key, (&made.r#type, made.bits))?;
    Ok(with_lease(desk, &made.certificate.unwrap_or_default(), data.into()))
}

fn unknown(role: &str) -> String {
    if role.is_empty() {
        return "could not fetch the CA certificate (was one set?)".to_owned();
    }
    format!("unknown role: {role}, or the authority has no certificate yet")
}

pub(super) async fn sign(desk: &Desk<'_>, issuer: &str, role: &str, kind: v1::SigningKind) -> Result<Answer, Refusal> {
    use v1::SigningKind::{Authority, SelfIssued, Verbatim};
    let (call, format) = (desk.call, Format::of(desk.call)?);
    let request = call.text(if kind == SelfIssued { "certificate" } else { "csr" })?.unwrap_or_default();
    let mut wish = desk.wish(issuer, role, kind == Authority)?;
    if kind == Verbatim {
        let default = || if has_key_usage(&request) { Vec::new() } else { USAGES.map(str::to_owned).to_vec() };
        wish.key_usages = call.texts("key_usage")?.unwrap_or_else(default);
        wish.purposes = call.texts("ext_key_usage")?.unwrap_or_default();
    }
    let asked = v1::SignCertificateRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        role: role.to_owned(),
        request,
        wish: Some(wish),
        kind: kind.into(),
        issuer: issuer.to_owned(),
        as_requested: call.is_on("use_csr_values")?,
        path_length: path_length(call)?,
        domains: call.texts("permitted_dns_domains")?.unwrap_or_default(),
    };
    let has_roots = matches!(kind, Authority | SelfIssued) || !call.is_on("remove_roots_from_chain").unwrap_or(false);
    let made = desk.service().sign(asked).await.map_err(missing_is(unknown(role)))?.into_inner();
    let mut data = shown(&made, format, has_roots);
    let signed = made.certificate.unwrap_or_default();
    match kind {
        // Its chain begins with itself.
        Authority => {
            data.insert("ca_chain".into(), format.write_all(&[vec![signed.certificate.clone()], made.chain].concat()));
            data.remove("not_before");
        }
        SelfIssued => data.retain(|name, _| ["certificate", "issuing_ca"].contains(&name.as_str())),
        _ => {}
    }
    Ok(with_lease(desk, &signed, data.into()))
}

fn shown(made: &v1::IssuedCertificate, format: Format, has_roots: bool) -> Map<String, Value> {
    let mut chain = made.chain.clone();
    chain.retain(|pem| has_roots || !certificate(pem).is_ok_and(|der| is_root(&der)));
    let signed = made.certificate.clone().unwrap_or_default();
    let mut certificate = format.write(&signed.certificate);
    if format == Format::Bundle {
        certificate = [vec![certificate], chain.iter().map(|pem| format.write(pem)).collect()].concat().join("\n");
    }
    let data = json!({
        "certificate": certificate,
        "issuing_ca": made.chain.first().map(|pem| format.write(pem)).unwrap_or_default(),
        "ca_chain": format.write_all(&chain),
        "serial_number": signed.serial,
        "not_before": signed.begins_at_ms / 1000,
        "expiration": signed.ends_at_ms / 1000,
    });
    data.as_object().cloned().unwrap_or_default()
}

pub(super) async fn list(desk: &Desk<'_>, revoked: bool) -> Result<Answer, Refusal> {
    Answer::keys(all(desk, revoked).await?.into_iter().map(|certificate| certificate.serial).collect())
}

/// What the authority has signed and keeps, or has revoked of that.
pub(super) async fn all(desk: &Desk<'_>, revoked: bool) -> Result<Vec<v1::Certificate>, Refusal> {
    let (mut certificates, mut cursor) = (Vec::new(), String::new());
    loop {
        let asked = v1::ListCertificatesRequest {
            environment: desk.environment.clone(),
            authority: desk.authority.clone(),
            cursor,
            limit: 1_000,
            revoked,
        };
        let page = desk.service().list_certificates(asked).await?.into_inner();
        certificates.extend(page.certificates);
        cursor = page.next_cursor;
        if cursor.is_empty() {
            return Ok(certificates);
        }
    }
}

/// `needs_key`: the caller has to prove that they have the private key of the certificate.
pub(super) async fn revoke(desk: &Desk<'_>, needs_key: bool) -> Result<Answer, Refusal> {
    let call = desk.call;
    let said = |name: &str| call.nonempty_text(name);
    let serial = match (said("serial_number")?, said("certificate")?) {
        (None, None) => return Err(Refusal::bad("The serial number or certificate to revoke must be provided.")),
        (Some(_), Some(_)) => return Err(Refusal::bad("Must provide either the certificate or the serial to revoke; not both.")),
        (Some(serial), None) => plain(&serial),
        (None, Some(text)) => {
            let der = certificate(&text).map_err(Refusal::bad)?;
            serial_of(&der).map_err(Refusal::bad)?.to_string()
        }
    };
    if needs_key {
        desk.vault.recognize(call).await?;
        let key = Zeroizing::new(call.text("private_key")?.unwrap_or_default());
        let stored = desk.known().and_then(|known| known.certificates.get(serial.as_str()).cloned());
        if !stored.is_some_and(|stored| is_key_of(&key, &stored.der)) {
            return Err(Refusal::bad(format!("private_key is not the key of a stored certificate with serial {serial}")));
        }
    }
    let (environment, authority) = (desk.environment.clone(), desk.authority.clone());
    let asked = v1::CertificateRequest { environment, authority, serial: serial.clone() };
    let missing = missing_is(format!("certificate with serial {serial} not found."));
    let revoked = desk.service().revoke(asked).await.map_err(missing)?.into_inner();
    Ok(Answer::data(json!({
        "revocation_time": revoked.revoked_at_ms / 1000,
        "revocation_time_rfc3339": moment_ms(revoked.revoked_at_ms),
        "state": "revoked",
    })))
}

/// A serial number as the node writes it: Vault takes hyphens and capitals, too.
pub(super) fn plain(serial: &str) -> String {
    serial.to_ascii_lowercase().replace('-', ":")
}
