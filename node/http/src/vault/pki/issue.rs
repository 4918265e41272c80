//! Issues, signs, lists and revokes certificates.

use super::PkiContext;
use super::authority::path_length;
use super::encoding::{Format, add_key, parse_spec};
use super::leases::with_lease;
use crate::vault::reply::{Refusal, Reply, invalid_if_missing};
use crate::vault::times::rfc3339_ms;
use node_services::pki::{has_key_usage, is_key_of, is_root, parse_certificate, serial_of};
use proto::v1;
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

/// Vault's default key usages for `sign-verbatim`.
const USAGES: [&str; 3] = ["DigitalSignature", "KeyAgreement", "KeyEncipherment"];

impl PkiContext<'_> {
    /// Builds the certificate spec from the request. The mount's TTL applies if neither the request nor the role sets one.
    fn build_spec(&self, issuer: &str, role: &str, is_ca: bool) -> Result<v1::CertificateWish, Refusal> {
        let mut spec = parse_spec(self, is_ca)?;
        let has_ttl = self.local_ca().is_some_and(|ca| ca.roles.get(role).is_some_and(|role| role.ttl_ms > 0));
        if spec.ttl_ms == 0 && !has_ttl {
            spec.ttl_ms = self.ttl_ms;
        }
        spec.ends_at_ms = self.truncated_expiry(&spec, issuer, role).unwrap_or(spec.ends_at_ms);
        Ok(spec)
    }
}

pub(super) async fn issue(ctx: &PkiContext<'_>, issuer: &str, role: &str) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let format = Format::parse(ctx.call)?;
    let request = v1::IssueCertificateRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        role: role.to_owned(),
        wish: Some(ctx.build_spec(issuer, role, false)?),
        r#type: call.text("key_type")?.unwrap_or_default(),
        bits: call.number_u32("key_bits")?.unwrap_or(0),
        issuer: issuer.to_owned(),
    };
    let has_roots = !call.is_on("remove_roots_from_chain").unwrap_or(false);
    let issued = ctx.service().issue(request).await.map_err(invalid_if_missing(not_found_message(role)))?.into_inner();
    let mut data = to_response(&issued, format, has_roots);
    add_key(&mut data, call, format, &issued.private_key, (&issued.r#type, issued.bits))?;
    Ok(with_lease(ctx, &issued.certificate.unwrap_or_default(), data.into()))
}

fn not_found_message(role: &str) -> String {
    if role.is_empty() {
        return "could not fetch the CA certificate (was one set?)".to_owned();
    }
    format!("unknown role: {role}, or the authority has no certificate yet")
}

pub(super) async fn sign(ctx: &PkiContext<'_>, issuer: &str, role: &str, kind: v1::SigningKind) -> Result<Reply, Refusal> {
    use v1::SigningKind::{Authority, SelfIssued, Verbatim};
    let call = ctx.call;
    let format = Format::parse(ctx.call)?;
    let request = call.text(if kind == SelfIssued { "certificate" } else { "csr" })?.unwrap_or_default();
    let mut spec = ctx.build_spec(issuer, role, kind == Authority)?;
    if kind == Verbatim {
        let default = || if has_key_usage(&request) { Vec::new() } else { USAGES.map(str::to_owned).to_vec() };
        spec.key_usages = call.texts("key_usage")?.unwrap_or_else(default);
        spec.purposes = call.texts("ext_key_usage")?.unwrap_or_default();
    }
    let sign_request = v1::SignCertificateRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        role: role.to_owned(),
        request,
        wish: Some(spec),
        kind: kind.into(),
        issuer: issuer.to_owned(),
        as_requested: call.is_on("use_csr_values")?,
        path_length: path_length(call)?,
        domains: call.texts("permitted_dns_domains")?.unwrap_or_default(),
    };
    let has_roots = matches!(kind, Authority | SelfIssued) || !call.is_on("remove_roots_from_chain").unwrap_or(false);
    let issued = ctx.service().sign(sign_request).await.map_err(invalid_if_missing(not_found_message(role)))?.into_inner();
    let mut data = to_response(&issued, format, has_roots);
    let signed = issued.certificate.unwrap_or_default();
    match kind {
        // The chain of an intermediate CA starts with its own certificate.
        Authority => {
            data.insert("ca_chain".into(), format.encode_all(&[vec![signed.certificate.clone()], issued.chain].concat()));
            data.remove("not_before");
        }
        SelfIssued => data.retain(|name, _| ["certificate", "issuing_ca"].contains(&name.as_str())),
        _ => {}
    }
    Ok(with_lease(ctx, &signed, data.into()))
}

fn to_response(issued: &v1::IssuedCertificate, format: Format, has_roots: bool) -> Map<String, Value> {
    let mut chain = issued.chain.clone();
    chain.retain(|pem| has_roots || !parse_certificate(pem).is_ok_and(|der| is_root(&der)));
    let signed = issued.certificate.clone().unwrap_or_default();
    let mut certificate = format.encode(&signed.certificate);
    if format == Format::Bundle {
        certificate = [vec![certificate], chain.iter().map(|pem| format.encode(pem)).collect()].concat().join("\n");
    }
    let data = json!({
        "certificate": certificate,
        "issuing_ca": issued.chain.first().map(|pem| format.encode(pem)).unwrap_or_default(),
        "ca_chain": format.encode_all(&chain),
        "serial_number": signed.serial,
        "not_before": signed.begins_at_ms / 1000,
        "expiration": signed.ends_at_ms / 1000,
    });
    data.as_object().cloned().unwrap_or_default()
}

pub(super) async fn list(ctx: &PkiContext<'_>, revoked: bool) -> Result<Reply, Refusal> {
    Reply::keys(fetch_all(ctx, revoked).await?.into_iter().map(|certificate| certificate.serial).collect())
}

/// Fetches all stored certificates of the CA, or only the revoked ones.
pub(super) async fn fetch_all(ctx: &PkiContext<'_>, revoked: bool) -> Result<Vec<v1::Certificate>, Refusal> {
    let mut certificates = Vec::new();
    let mut cursor = String::new();
    loop {
        let request = v1::ListCertificatesRequest {
            environment: ctx.environment.clone(),
            authority: ctx.authority.clone(),
            cursor,
            limit: 1_000,
            revoked,
        };
        let page = ctx.service().list_certificates(request).await?.into_inner();
        certificates.extend(page.certificates);
        cursor = page.next_cursor;
        if cursor.is_empty() {
            return Ok(certificates);
        }
    }
}

/// Revokes a certificate. With `needs_key`, the request must include the certificate's private key.
pub(super) async fn revoke(ctx: &PkiContext<'_>, needs_key: bool) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let param = |name: &str| call.nonempty_text(name);
    let serial = match (param("serial_number")?, param("certificate")?) {
        (None, None) => return Err(Refusal::invalid("The serial number or certificate to revoke must be provided.")),
        (Some(_), Some(_)) => {
            return Err(Refusal::invalid("Must provide either the certificate or the serial to revoke; not both."));
        }
        (Some(serial), None) => normalize_serial(&serial),
        (None, Some(text)) => {
            let der = parse_certificate(&text).map_err(Refusal::invalid)?;
            serial_of(&der).map_err(Refusal::invalid)?.to_string()
        }
    };
    if needs_key {
        ctx.vault.authenticate(call).await?;
        let key = Zeroizing::new(call.text("private_key")?.unwrap_or_default());
        let stored = ctx.local_ca().and_then(|ca| ca.certificates.get(serial.as_str()).cloned());
        if !stored.is_some_and(|stored| is_key_of(&key, &stored.der)) {
            return Err(Refusal::invalid(format!("private_key is not the key of a stored certificate with serial {serial}")));
        }
    }
    let environment = ctx.environment.clone();
    let authority = ctx.authority.clone();
    let request = v1::CertificateRequest { environment, authority, serial: serial.clone() };
    let missing = invalid_if_missing(format!("certificate with serial {serial} not found."));
    let revoked = ctx.service().revoke(request).await.map_err(missing)?.into_inner();
    Ok(Reply::data(json!({
        "revocation_time": revoked.revoked_at_ms / 1000,
        "revocation_time_rfc3339": rfc3339_ms(revoked.revoked_at_ms),
        "state": "revoked",
    })))
}

/// Normalizes a serial number to lower case with colons. Vault also accepts hyphens and upper case.
pub(super) fn normalize_serial(serial: &str) -> String {
    serial.to_ascii_lowercase().replace('-', ":")
}
