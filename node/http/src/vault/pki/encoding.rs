//! Encodes certificates and keys in Vault's output formats, and parses certificate request fields.

use super::PkiContext;
use crate::vault::call::Call;
use crate::vault::reply::Refusal;
use node_domain::areas::transit::KeyKind;
use node_services::transit::traditional_pem;
use proto::v1;
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

/// The request's `format` parameter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Pem,
    Der,
    /// The key and all certificates, concatenated as PEM.
    Bundle,
}

impl Format {
    pub(super) fn parse(call: &Call) -> Result<Format, Refusal> {
        match call.text("format")?.unwrap_or_default().as_str() {
            "" | "pem" => Ok(Format::Pem),
            "der" => Ok(Format::Der),
            "pem_bundle" => Ok(Format::Bundle),
            _ => Err(Refusal::invalid("the \"format\" path parameter must be \"pem\", \"der\", or \"pem_bundle\"")),
        }
    }

    /// Returns the PEM text, or for `Der` only its Base64 body.
    pub(super) fn encode(self, pem: &str) -> String {
        match self {
            Format::Der => pem.lines().filter(|line| !line.starts_with("-----")).collect(),
            Format::Pem | Format::Bundle => pem.trim().to_owned(),
        }
    }

    pub(super) fn encode_all(self, pems: &[String]) -> Value {
        pems.iter().map(|pem| self.encode(pem)).collect::<Vec<_>>().into()
    }
}

/// Encodes a private key in Vault's default format for its type, unless the client requests PKCS #8.
pub(super) fn private_key(call: &Call, format: Format, pkcs8: &str, kind: (&str, u32)) -> Result<Zeroizing<String>, Refusal> {
    let wants_pkcs8 = call.text("private_key_format")?.is_some_and(|form| form == "pkcs8");
    let kind = match kind {
        ("rsa", _) => KeyKind::Rsa2048,
        ("ec", 384) => KeyKind::EcdsaP384,
        ("ec", 521) => KeyKind::EcdsaP521,
        ("ec", _) => KeyKind::EcdsaP256,
        _ => KeyKind::Ed25519,
    };
    if wants_pkcs8 || kind == KeyKind::Ed25519 {
        return Ok(Zeroizing::new(format.encode(pkcs8)));
    }
    let der = PrivatePkcs8KeyDer::from_pem_slice(pkcs8.as_bytes()).map_err(|_| Refusal::invalid("the key is damaged"))?;
    let text = traditional_pem(kind, der.secret_pkcs8_der()).map_err(Refusal::invalid)?;
    Ok(Zeroizing::new(format.encode(&text)))
}

/// Adds a private key to a response. In a bundle it is also prepended to the certificate or CSR.
pub(super) fn add_key(
    data: &mut Map<String, Value>,
    call: &Call,
    format: Format,
    pkcs8: &str,
    kind: (&str, u32),
) -> Result<(), Refusal> {
    let key = private_key(call, format, pkcs8, kind)?;
    let first = if data.contains_key("csr") { "csr" } else { "certificate" };
    if format == Format::Bundle
        && let Some(Value::String(text)) = data.get_mut(first)
    {
        *text = format!("{}\n{text}", key.as_str());
    }
    data.insert("private_key".into(), key.as_str().into());
    data.insert("private_key_type".into(), kind.0.into());
    Ok(())
}

/// Subject fields that are lists in Vault, but have a single value here.
const SUBJECT_FIELDS: [&str; 7] = ["country", "organization", "ou", "locality", "province", "street_address", "postal_code"];

/// Parses the `SUBJECT_FIELDS` of a request, which do not include the common name.
pub(super) fn parse_subject(call: &Call) -> Result<std::collections::BTreeMap<String, String>, Refusal> {
    let mut subject = std::collections::BTreeMap::new();
    for part in SUBJECT_FIELDS {
        let mut values = call.texts(part)?.unwrap_or_default();
        if let Some(Value::String(whole)) = call.peek(part).filter(|_| values.len() > 1) {
            call.warn(format!("{part} is used as one value, with its commas"));
            values = vec![whole];
        }
        if values.len() > 1 {
            return Err(Refusal::invalid(format!("{part}: a certificate can have only one value, not {}", values.len())));
        }
        subject.extend(values.into_iter().map(|text| (part.to_owned(), text)));
    }
    Ok(subject)
}

const NAME_CONSTRAINTS: [&str; 7] = [
    "excluded_dns_domains",
    "excluded_email_addresses",
    "excluded_ip_ranges",
    "excluded_uri_domains",
    "permitted_email_addresses",
    "permitted_ip_ranges",
    "permitted_uri_domains",
];

/// Parses the requested certificate attributes. With `is_ca`, the whole subject comes from the request rather than from a role.
pub(super) fn parse_spec(ctx: &PkiContext<'_>, is_ca: bool) -> Result<v1::CertificateWish, Refusal> {
    let call = ctx.call;
    if let Some(id) = call.texts("user_ids")?.unwrap_or_default().first() {
        // Clients match on this message.
        return Err(Refusal::invalid(format!(
            "user_id {id} is not allowed by this role: Holdfast does not support user ids in certificates"
        )));
    }
    for param in ["other_sans", "skid", "policy_identifiers", "ext_key_usage_oids", "not_before"] {
        if call.texts(param)?.is_some_and(|texts| !texts.is_empty()) {
            return Err(Refusal::invalid(format!("{param} is not supported")));
        }
    }
    call.refuse_any(&NAME_CONSTRAINTS, "The only name constraint is permitted_dns_domains")?;
    if is_ca {
        call.refuse_any(&["ext_key_usage"], "The certificate of an authority has no extended key usage")?;
    }
    let mut subject = if is_ca { parse_subject(call)? } else { Default::default() };
    for part in ["common_name", "serial_number"] {
        subject.extend(call.nonempty_text(part)?.map(|text| (part.to_owned(), text)));
    }
    let ends_at_ms = match call.nonempty_text("not_after")? {
        None => 0,
        Some(text) => {
            let time = text.parse::<jiff::Timestamp>().ok().and_then(|time| u64::try_from(time.as_millisecond()).ok());
            time.ok_or_else(|| Refusal::invalid("not_after is not a valid time: write it like 2027-01-31T12:00:00Z"))?
        }
    };
    Ok(v1::CertificateWish {
        subject,
        names: call.texts("alt_names")?.unwrap_or_default(),
        ips: call.texts("ip_sans")?.unwrap_or_default(),
        uris: call.texts("uri_sans")?.unwrap_or_default(),
        excludes_common_name: call.is_on("exclude_cn_from_sans")?,
        ttl_ms: call.duration_ms("ttl")?.unwrap_or(0),
        ttl_ms_max: ctx.ttl_ms_max,
        ends_at_ms,
        key_usages: Vec::new(),
        purposes: Vec::new(),
    })
}
