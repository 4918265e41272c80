//! Parses certificates, private keys and certificate signing requests (CSRs).

use super::cross_signing::IssuerIdentity;
use super::keys::{Key, derive_id, key_kind};
use super::signature::check_request;
use super::signature::is_signed_by;
use bytes::Bytes;
use node_domain::areas::pki::{CertificateKind, CertificateSpec, Issuer, Subject, SubjectPart};
use node_domain::ids::{PkiName, SerialNumber, Stamp};
use proto_text::pem::describe_error;
use rcgen::{PublicKeyData, SubjectPublicKeyInfo};
use rustls_pki_types::pem::{PemObject, SectionKind};
use std::net::IpAddr;
use x509_parser::certificate::X509Certificate;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::extensions::{ExtendedKeyUsage, GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Name;

/// The supported contents of a CSR, or of a CA certificate that is to be signed again.
pub(crate) struct ParsedRequest {
    /// The requested attributes.
    pub(crate) spec: CertificateSpec,
    /// The subject's public key.
    pub(crate) key: SubjectPublicKeyInfo,
    /// Describes a requested attribute that Holdfast cannot put into a certificate, if there is one.
    pub(crate) unsupported: Option<String>,
    /// The subject and key identifier that a CA certificate must preserve.
    pub(super) identity: IssuerIdentity,
}

/// Older PEM labels that tools still write, each with the standard one (RFC 7468, 5.3 and 7).
const OLD_LABELS: [(&str, &str); 3] = [
    (" NEW CERTIFICATE REQUEST-----", " CERTIFICATE REQUEST-----"),
    (" X509 CERTIFICATE-----", " CERTIFICATE-----"),
    (" X.509 CERTIFICATE-----", " CERTIFICATE-----"),
];

/// The text with standard labels, and without a byte order mark, which would hide its first section.
fn normalize_pem(text: &str) -> zeroize::Zeroizing<String> {
    let text = zeroize::Zeroizing::new(text.replace('\u{feff}', ""));
    OLD_LABELS.iter().fold(text, |text, (old, standard)| text.replace(old, standard).into())
}

/// Parses a PEM bundle into DER certificates and private keys.
///
/// # Errors
/// If the PEM or a key is invalid, or there is neither a certificate nor a key. The error never quotes the input.
pub(crate) fn parse_bundle(text: &str) -> Result<(Vec<Vec<u8>>, Vec<Key>), String> {
    let mut certificates = Vec::new();
    let mut keys = Vec::new();
    let text = normalize_pem(text);
    for section in <(SectionKind, Vec<u8>)>::pem_slice_iter(text.as_bytes()) {
        let (kind, der) = section.map_err(|error| describe_error(&error).to_owned())?;
        match kind {
            SectionKind::Certificate => certificates.push(der),
            SectionKind::RsaPrivateKey | SectionKind::PrivateKey | SectionKind::EcPrivateKey => {
                keys.push(Key::from_der(&zeroize::Zeroizing::new(der))?);
            }
            _ => {}
        }
    }
    if certificates.is_empty() && keys.is_empty() {
        return Err("the input contains no PEM certificate or key".to_owned());
    }
    Ok((certificates, keys))
}

/// Returns the single certificate in a PEM text, as DER.
///
/// # Errors
/// If there is not exactly one.
pub fn parse_certificate(text: &str) -> Result<Vec<u8>, String> {
    let (mut certificates, _) = parse_bundle(text)?;
    match (certificates.pop(), certificates.len()) {
        (Some(der), 0) => Ok(der),
        (_, more) => Err(format!("{} certificates found in PEM, expected 1", more + 1)),
    }
}

fn parse_der(der: &[u8]) -> Result<X509Certificate<'_>, String> {
    match X509Certificate::from_der(der) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err("the certificate is damaged".to_owned()),
    }
}

/// When the certificates in a PEM text are valid, in milliseconds since 1970. A chain expires with its first certificate to expire, and a
/// bundle of CAs with its last.
#[must_use]
pub fn validity_ms(text: &str) -> Option<std::ops::Range<u64>> {
    let text = normalize_pem(text);
    let sections: Vec<_> = rustls_pki_types::CertificateDer::pem_slice_iter(text.as_bytes()).map_while(Result::ok).collect();
    let certificates: Vec<_> = sections.iter().filter_map(|der| parse_der(der).ok()).collect();
    let periods =
        certificates.iter().map(|item| stamp(item.validity().not_before).as_ms()..stamp(item.validity().not_after).as_ms());
    if certificates.iter().all(|item| item.tbs_certificate.is_ca()) {
        periods.max_by_key(|period| period.end)
    } else {
        periods.min_by_key(|period| period.end)
    }
}

/// The serial number of a certificate.
///
/// # Errors
/// When it is damaged.
pub fn serial_of(der: &[u8]) -> Result<SerialNumber, String> {
    serial_text(parse_der(der)?.raw_serial())
}

/// Whether the only private key in a PEM text belongs to a certificate.
#[must_use]
pub fn is_key_of(text: &str, der: &[u8]) -> bool {
    let Ok((_, keys)) = parse_bundle(text) else { return false };
    let [key] = keys.as_slice() else { return false };
    // Only a signature proves it. The public key embedded in the PEM could be forged.
    let proof = rcgen::CertificateParams::default().self_signed(key.pair());
    proof.is_ok_and(|proof| {
        parse_der(proof.der()).is_ok_and(|proof| parse_der(der).is_ok_and(|cert| is_signed_by(&proof, cert.public_key())))
    })
}

/// Whether a certificate is signed by its own key.
#[must_use]
pub fn is_root(der: &[u8]) -> bool {
    parse_der(der).is_ok_and(|cert| cert.subject() == cert.issuer() && is_signed_by(&cert, cert.public_key()))
}

/// Parses a CA certificate into the `Issuer` that the state stores.
///
/// # Errors
/// If it is malformed, or not a CA certificate.
pub(crate) fn parse_issuer(der: &[u8], name: &str) -> Result<Issuer, String> {
    let certificate = parse_der(der)?;
    if !certificate.is_ca() {
        return Err("given certificate is not a CA certificate".to_owned());
    }
    let key = public_key(certificate.public_key().raw)?;
    let subject = certificate.subject();
    let common_name = subject.iter_common_name().find_map(|part| part.as_str().ok());
    Ok(Issuer {
        id: derive_id(der),
        name: name.to_owned(),
        serial: serial_text(certificate.raw_serial())?,
        subject: common_name.map_or_else(|| subject.to_string(), str::to_owned),
        begins: stamp(certificate.validity().not_before),
        ends: stamp(certificate.validity().not_after),
        key: key_id(&key),
        revoked: None,
        certificate: Bytes::copy_from_slice(der),
    })
}

fn key_id(key: &SubjectPublicKeyInfo) -> PkiName {
    derive_id(&key.subject_public_key_info())
}

fn public_key(der: &[u8]) -> Result<SubjectPublicKeyInfo, String> {
    SubjectPublicKeyInfo::from_der(der)
        .map_err(|_| "the key is of a kind that is not known here: use rsa, ec or ed25519".to_owned())
}

/// Formats a serial number as colon-separated hex, without DER's leading sign byte.
fn serial_text(raw: &[u8]) -> Result<SerialNumber, String> {
    let bytes = if raw.len() > 1 { raw.strip_prefix(&[0]).unwrap_or(raw) } else { raw };
    let text: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    SerialNumber::parse(&text.join(":")).map_err(|error| error.to_string())
}

fn stamp(time: ASN1Time) -> Stamp {
    Stamp(u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1_000_000))
}

/// Parses a PEM CSR and verifies its signature.
///
/// # Errors
/// If it is malformed, or not signed by its own key.
pub(crate) fn parse_csr(text: &str) -> Result<ParsedRequest, String> {
    let der =
        request_der(text).ok_or("csr contains no data: expected PEM that starts with -----BEGIN CERTIFICATE REQUEST-----")?;
    let (_, request) = X509CertificationRequest::from_der(&der).map_err(|_| "certificate request could not be parsed")?;
    check_request(&request)?;
    let info = &request.certification_request_info;
    let key = public_key(info.subject_pki.raw)?;
    let mut spec = CertificateSpec { excludes_common_name: true, ..CertificateSpec::new(key_kind(&key)?) };
    let mut unsupported = copy_subject(&mut spec.subject, &info.subject);
    for extension in request.requested_extensions().into_iter().flatten() {
        match extension {
            // The signer, not the CSR, decides whether the certificate is a CA.
            ParsedExtension::BasicConstraints(_) | ParsedExtension::SubjectKeyIdentifier(_) => {}
            other => unsupported = copy_extension(&mut spec, other).or(unsupported),
        }
    }
    let identity = IssuerIdentity::new(&info.subject, request.requested_extensions().into_iter().flatten());
    Ok(ParsedRequest { spec, key, unsupported, identity })
}

/// Whether a certificate signing request has the key usage extension. Its signature is not checked.
#[must_use]
pub fn has_key_usage(text: &str) -> bool {
    let Some(der) = request_der(text) else { return false };
    let Ok((_, request)) = X509CertificationRequest::from_der(&der) else { return false };
    request.requested_extensions().into_iter().flatten().any(|extension| matches!(extension, ParsedExtension::KeyUsage(_)))
}

fn request_der(text: &str) -> Option<Vec<u8>> {
    let text = normalize_pem(text);
    let mut sections = <(SectionKind, Vec<u8>)>::pem_slice_iter(text.as_bytes()).flatten();
    sections.find_map(|(kind, der)| (kind == SectionKind::Csr).then_some(der))
}

/// Parses a self-issued CA certificate for cross-signing, with the same key and validity period.
///
/// # Errors
/// If it is not a self-issued CA certificate.
pub(crate) fn parse_self_issued(text: &str) -> Result<ParsedRequest, String> {
    let der = parse_certificate(text)?;
    let certificate = parse_der(&der)?;
    if !certificate.is_ca() {
        return Err("given certificate is not a CA certificate".to_owned());
    }
    if certificate.subject().as_raw() != certificate.issuer().as_raw() {
        return Err("given certificate is not self-issued".to_owned());
    }
    request_from_ca(&certificate, Vec::new())
}

/// A request for the same key, subject, constraints and period as the certificate of an authority.
pub(crate) fn renewal_request(der: &[u8]) -> Result<ParsedRequest, String> {
    let certificate = parse_der(der)?;
    let mut request = request_from_ca(&certificate, permitted_domains(&certificate).unwrap_or_default())?;
    if certificate.extensions().iter().any(|item| matches!(item.parsed_extension(), ParsedExtension::ExtendedKeyUsage(_))) {
        request.unsupported = Some("extended key usages".to_owned());
    }
    Ok(request)
}

/// The name constraints, if they consist only of permitted DNS domains.
fn permitted_domains(certificate: &X509Certificate<'_>) -> Option<Vec<String>> {
    let constraints = certificate.name_constraints().ok()??.value;
    let permitted = constraints.permitted_subtrees.as_ref().filter(|_| constraints.excluded_subtrees.is_none())?;
    permitted
        .iter()
        .map(|tree| if let GeneralName::DNSName(name) = &tree.base { Some((*name).to_owned()) } else { None })
        .collect()
}

/// Builds a request from a CA certificate. If `domains` is empty, any name constraints are reported as unsupported.
fn request_from_ca(certificate: &X509Certificate<'_>, domains: Vec<String>) -> Result<ParsedRequest, String> {
    let has_domains = !domains.is_empty();
    let key = public_key(certificate.public_key().raw)?;
    let constraints = certificate.basic_constraints().ok().flatten();
    let path_length = constraints.and_then(|found| found.value.path_len_constraint).and_then(|length| u8::try_from(length).ok());
    let mut spec = CertificateSpec {
        excludes_common_name: true,
        rank: CertificateKind::Authority { path_length, domains },
        begins: Some(stamp(certificate.validity().not_before)),
        ends: Some(stamp(certificate.validity().not_after)),
        ..CertificateSpec::new(key_kind(&key)?)
    };
    let mut unsupported = copy_subject(&mut spec.subject, certificate.subject());
    for extension in certificate.extensions() {
        if let (ParsedExtension::SubjectAlternativeName(_), _) | (ParsedExtension::NameConstraints(_), false) =
            (extension.parsed_extension(), has_domains)
        {
            unsupported = copy_extension(&mut spec, extension.parsed_extension()).or(unsupported);
        }
    }
    let identity =
        IssuerIdentity::new(certificate.subject(), certificate.extensions().iter().map(|item| item.parsed_extension()));
    Ok(ParsedRequest { spec, key, unsupported, identity })
}

/// Copies the attributes of `name` into `subject`. Returns a description of an unsupported one, if any.
fn copy_subject(subject: &mut Subject, name: &X509Name<'_>) -> Option<String> {
    let mut unsupported = None;
    for attribute in name.iter_attributes() {
        let id = attribute.attr_type().to_id_string();
        let part = SubjectPart::ALL.iter().find(|(_, _, oid_arc)| id == format!("2.5.4.{oid_arc}"));
        match (part, attribute.as_str()) {
            (Some((part, ..)), Ok(text)) if !subject.contains_key(part) => drop(subject.insert(*part, text.to_owned())),
            _ => unsupported = Some(format!("the part {id} of the subject")),
        }
    }
    unsupported
}

fn copy_extension(spec: &mut CertificateSpec, extension: &ParsedExtension<'_>) -> Option<String> {
    match extension {
        ParsedExtension::SubjectAlternativeName(names) => {
            let others = names.general_names.iter().filter(|name| !copy_name(spec, name));
            (others.count() > 0).then(|| "a name of an unknown kind".to_owned())
        }
        ParsedExtension::KeyUsage(usage) => {
            spec.usages.key = usage.flags;
            None
        }
        ParsedExtension::ExtendedKeyUsage(usage) => {
            spec.usages.purposes = purposes(usage);
            (!usage.other.is_empty()).then(|| "a purpose of an unknown kind".to_owned())
        }
        _ => Some("an extension of an unknown kind".to_owned()),
    }
}

/// Returns the extended key usages as a bit mask, in the order of `PURPOSES`.
fn purposes(usage: &ExtendedKeyUsage<'_>) -> u16 {
    let all = [
        usage.server_auth,
        usage.client_auth,
        usage.code_signing,
        usage.email_protection,
        usage.time_stamping,
        usage.ocsp_signing,
        usage.any,
    ];
    all.into_iter().enumerate().filter(|(_, is_set)| *is_set).fold(0, |mask, (bit, _)| mask | 1 << bit)
}

/// Adds a subject alternative name to `spec`. Returns whether its type is supported.
fn copy_name(spec: &mut CertificateSpec, name: &GeneralName<'_>) -> bool {
    match name {
        GeneralName::DNSName(name) | GeneralName::RFC822Name(name) => spec.names.push((*name).to_owned()),
        GeneralName::URI(uri) => spec.uris.push((*uri).to_owned()),
        GeneralName::IPAddress(octets) => match (<[u8; 4]>::try_from(*octets), <[u8; 16]>::try_from(*octets)) {
            (Ok(v4), _) => spec.ips.push(IpAddr::from(v4)),
            (_, Ok(v6)) => spec.ips.push(IpAddr::from(v6)),
            _ => return false,
        },
        _ => return false,
    }
    true
}
