//! Builds and signs certificates, CSRs and CRLs.

use super::keys::Key;
use super::parse::ParsedRequest;
use super::signature::is_signed_by;
use bytes::Bytes;
use node_domain::areas::pki::{Authority, CertificateDraft, CertificateKind, Issuer, PkiSettings, Subject, SubjectPart, Usages};
use node_domain::ids::{SerialNumber, Stamp};
use rcgen::string::{Ia5String, PrintableString};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CrlDistributionPoint, CustomExtension,
    DistinguishedName, DnType, DnValue, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, KeyIdMethod, KeyPair, KeyUsagePurpose,
    NameConstraints, PublicKeyData, RevokedCertParams, SanType, date_time_ymd,
};
use rustls_pki_types::CertificateDer;
use std::time::Duration;
use storage_crypto::entropy::{Entropy, random};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::FromDer;

/// In the bit order of the domain's key usage mask.
const KEY_USAGES: [KeyUsagePurpose; 9] = [
    KeyUsagePurpose::DigitalSignature,
    KeyUsagePurpose::ContentCommitment,
    KeyUsagePurpose::KeyEncipherment,
    KeyUsagePurpose::DataEncipherment,
    KeyUsagePurpose::KeyAgreement,
    KeyUsagePurpose::KeyCertSign,
    KeyUsagePurpose::CrlSign,
    KeyUsagePurpose::EncipherOnly,
    KeyUsagePurpose::DecipherOnly,
];

/// In the bit order of the domain's extended key usage mask.
const PURPOSES: [ExtendedKeyUsagePurpose; 7] = [
    ExtendedKeyUsagePurpose::ServerAuth,
    ExtendedKeyUsagePurpose::ClientAuth,
    ExtendedKeyUsagePurpose::CodeSigning,
    ExtendedKeyUsagePurpose::EmailProtection,
    ExtendedKeyUsagePurpose::TimeStamping,
    ExtendedKeyUsagePurpose::OcspSigning,
    ExtendedKeyUsagePurpose::Any,
];

/// Authority information access (RFC 5280, 4.2.2.1).
const AIA_OID: [u64; 9] = [1, 3, 6, 1, 5, 5, 7, 1, 1];
/// The OIDs of its two access methods, as DER: the OCSP responder and the CA issuers.
const OCSP: [u8; 10] = [6, 8, 0x2B, 6, 1, 5, 5, 7, 0x30, 1];
const CA_ISSUERS: [u8; 10] = [6, 8, 0x2B, 6, 1, 5, 5, 7, 0x30, 2];

type PkiResult<T> = Result<T, String>;

fn sign_error(error: rcgen::Error) -> String {
    match error {
        rcgen::Error::IssuerNotCrlSigner => "the CA certificate is not allowed to sign revocation lists".to_owned(),
        rcgen::Error::InvalidAsn1String(_) => {
            "a name or subject attribute contains characters that are not allowed in a certificate".to_owned()
        }
        _ => "the certificate could not be signed".to_owned(),
    }
}

/// Generates a random positive serial number of 20 bytes, the maximum in RFC 5280.
pub(crate) fn random_serial(entropy: &dyn Entropy) -> SerialNumber {
    let mut bytes: [u8; 20] = random(entropy);
    bytes[0] = (bytes[0] & 0x3F) | 0x40;
    let text: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    SerialNumber::parse(&text.join(":")).expect("bytes are a serial number")
}

fn rcgen_serial(serial: &SerialNumber) -> rcgen::SerialNumber {
    let bytes = serial.as_str().split(':').filter_map(|pair| u8::from_str_radix(pair, 16).ok());
    bytes.collect::<Vec<u8>>().into()
}

/// Returns the whole seconds since the Unix epoch.
fn seconds(stamp: Stamp) -> Duration {
    Duration::from_secs(stamp.0 / 1_000_000)
}

/// The placeholder in URLs for the id of the signing issuer.
const ISSUER_ID: &str = "{{issuer_id}}";

/// The same settings, with `change` applied to each list of URLs.
fn with_urls(settings: &PkiSettings, change: impl Fn(&Vec<String>) -> Vec<String>) -> PkiSettings {
    PkiSettings {
        issuing_urls: change(&settings.issuing_urls),
        crl_urls: change(&settings.crl_urls),
        ocsp_urls: change(&settings.ocsp_urls),
        ..settings.clone()
    }
}

/// Creates a self-signed certificate, as DER.
///
/// # Errors
/// If the draft contains characters that a certificate cannot encode.
pub(crate) fn self_sign(
    draft: &CertificateDraft,
    key: &Key,
    settings: &PkiSettings,
    serial: &SerialNumber,
) -> PkiResult<Vec<u8>> {
    let signed = root_params(draft, settings, serial)?.self_signed(key.pair()).map_err(sign_error)?;
    Ok(signed.der().to_vec())
}

/// Like [`self_sign`], but keeps the key identifier and exact subject of an earlier root, so that the certificates it issued
/// still verify.
pub(crate) fn renew_root(
    draft: &CertificateDraft,
    old: &ParsedRequest,
    key: &Key,
    settings: &PkiSettings,
    serial: &SerialNumber,
) -> PkiResult<Vec<u8>> {
    let mut params = root_params(draft, settings, serial)?;
    old.identity.apply(&mut params, true);
    Ok(params.self_signed(key.pair()).map_err(sign_error)?.der().to_vec())
}

fn root_params(draft: &CertificateDraft, settings: &PkiSettings, serial: &SerialNumber) -> PkiResult<CertificateParams> {
    // A root's id is derived from its whole certificate, so its own URLs cannot contain it.
    let without_id = |urls: &Vec<String>| urls.iter().filter(|url| !url.contains(ISSUER_ID)).cloned().collect();
    base_params(draft, &with_urls(settings, without_id), serial)
}

/// Issues a certificate for `subject_key`, as DER.
///
/// # Errors
/// If the draft contains characters that a certificate cannot encode, or the issuer's certificate cannot be parsed.
pub fn sign(
    draft: &CertificateDraft,
    subject_key: &impl PublicKeyData,
    issuer: &Issuer,
    key: &Key,
    settings: &PkiSettings,
    serial: &SerialNumber,
) -> PkiResult<Vec<u8>> {
    let signed =
        issued_params(draft, issuer, settings, serial)?.signed_by(subject_key, &signer(issuer, key)?).map_err(sign_error)?;
    Ok(signed.der().to_vec())
}

/// Like [`sign`], for the key of a CSR. A CA certificate keeps the CSR's key identifier and, if the subject is unchanged, its
/// encoding.
pub(crate) fn sign_request(
    draft: &CertificateDraft,
    request: &ParsedRequest,
    issuer: &Issuer,
    key: &Key,
    settings: &PkiSettings,
    serial: &SerialNumber,
) -> PkiResult<Vec<u8>> {
    let mut params = issued_params(draft, issuer, settings, serial)?;
    if let CertificateKind::Authority { .. } = draft.kind {
        request.identity.apply(&mut params, request.unsupported.is_none() && draft.subject == request.spec.subject);
    }
    let signed = params.signed_by(&request.key, &signer(issuer, key)?).map_err(sign_error)?;
    Ok(signed.der().to_vec())
}

fn issued_params(
    draft: &CertificateDraft,
    issuer: &Issuer,
    settings: &PkiSettings,
    serial: &SerialNumber,
) -> PkiResult<CertificateParams> {
    let with_id = |urls: &Vec<String>| urls.iter().map(|url| url.replace(ISSUER_ID, issuer.id.as_str())).collect();
    base_params(draft, &with_urls(settings, with_id), serial)
}

fn signer<'a>(issuer: &Issuer, key: &'a Key) -> PkiResult<rcgen::Issuer<'static, &'a KeyPair>> {
    let certificate = CertificateDer::from(issuer.certificate.to_vec());
    rcgen::Issuer::from_ca_cert_der(&certificate, key.pair())
        .map_err(|_| "the subject of the CA certificate cannot be parsed".to_owned())
}

/// Creates a CSR for another CA to sign, as DER.
///
/// # Errors
/// If the draft contains characters that a certificate cannot encode.
pub(crate) fn create_csr(draft: &CertificateDraft, key: &Key) -> PkiResult<Vec<u8>> {
    let mut params = CertificateParams::default();
    params.distinguished_name = subject_name(&draft.subject)?;
    params.subject_alt_names = alt_names(draft)?;
    Ok(params.serialize_request(key.pair()).map_err(sign_error)?.der().to_vec())
}

/// Signs a test certificate to check that it chains to `issuer`.
///
/// # Errors
/// If the issuer's subject cannot be reproduced exactly, or `key` does not match its certificate.
pub(crate) fn check_issuer(issuer: &Issuer, key: &Key) -> PkiResult<()> {
    let draft = CertificateDraft {
        subject: Subject::new(),
        names: vec!["example.org".to_owned()],
        ips: Vec::new(),
        uris: Vec::new(),
        kind: CertificateKind::Leaf,
        usages: Usages::default(),
        not_before: issuer.begins,
        not_after: issuer.ends,
    };
    let signed = sign(&draft, key.pair(), issuer, key, &PkiSettings::default(), &issuer.serial)?;
    let parse = |der| X509Certificate::from_der(der).map_err(|_| "the certificate is damaged".to_owned());
    let (_, signed) = parse(&signed[..])?;
    let (_, ca) = parse(&issuer.certificate[..])?;
    if signed.issuer().as_raw() != ca.subject().as_raw() {
        return Err("the subject of the certificate has a part more than once, which is not supported here".to_owned());
    }
    is_signed_by(&signed, ca.public_key()).then_some(()).ok_or_else(|| "the key does not belong to the certificate".to_owned())
}

/// Signs the CRL of the revoked certificates that `issuer` has issued, as DER.
///
/// # Errors
/// If the issuer may not sign CRLs.
pub(crate) fn sign_crl(authority: &Authority, issuer: &Issuer, key: &Key) -> PkiResult<Bytes> {
    let settings = authority.settings();
    let epoch = date_time_ymd(1970, 1, 1);
    let revoked = authority.certificates.values().filter(|signed| signed.issuer == issuer.id && !settings.crl_off);
    let revoked = revoked.filter_map(|signed| {
        Some(RevokedCertParams {
            serial_number: rcgen_serial(&signed.serial),
            // Some clients ignore a revocation that a wrong clock has dated in the future.
            revocation_time: epoch + seconds(signed.revoked?.min(settings.crl_begins)),
            reason_code: None,
            invalidity_date: None,
        })
    });
    let params = CertificateRevocationListParams {
        this_update: epoch + seconds(settings.crl_begins),
        next_update: epoch + seconds(settings.crl_begins.plus_ms(settings.crl_ttl_ms)),
        crl_number: settings.crl_number.into(),
        issuing_distribution_point: None,
        revoked_certs: revoked.collect(),
        key_identifier_method: key_identifier(&issuer.certificate),
    };
    let signed = params.signed_by(&signer(issuer, key)?).map_err(sign_error)?;
    Ok(Bytes::copy_from_slice(signed.der()))
}

/// Returns the certificate's subject key identifier, or the SHA-256 method if it has none.
fn key_identifier(certificate: &[u8]) -> KeyIdMethod {
    let parsed = X509Certificate::from_der(certificate).ok();
    let found = parsed.and_then(|(_, parsed)| {
        parsed.iter_extensions().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
            _ => None,
        })
    });
    found.map_or(KeyIdMethod::Sha256, KeyIdMethod::PreSpecified)
}

fn base_params(draft: &CertificateDraft, settings: &PkiSettings, serial: &SerialNumber) -> PkiResult<CertificateParams> {
    let epoch = date_time_ymd(1970, 1, 1);
    let mut params = CertificateParams::default();
    params.not_before = epoch + seconds(draft.not_before);
    params.not_after = epoch + seconds(draft.not_after);
    params.serial_number = Some(rcgen_serial(serial));
    params.distinguished_name = subject_name(&draft.subject)?;
    params.subject_alt_names = alt_names(draft)?;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = select_by_mask(&KEY_USAGES, draft.usages.key);
    params.extended_key_usages = select_by_mask(&PURPOSES, draft.usages.purposes);
    params.is_ca = match &draft.kind {
        CertificateKind::Leaf => IsCa::ExplicitNoCa,
        CertificateKind::Authority { path_length: None, .. } => IsCa::Ca(BasicConstraints::Unconstrained),
        CertificateKind::Authority { path_length: Some(length), .. } => IsCa::Ca(BasicConstraints::Constrained(*length)),
    };
    if let CertificateKind::Authority { domains, .. } = &draft.kind
        && !domains.is_empty()
    {
        let permitted_subtrees = domains.iter().cloned().map(GeneralSubtree::DnsName).collect();
        params.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    }
    params.crl_distribution_points =
        settings.crl_urls.iter().map(|url| CrlDistributionPoint { uris: vec![url.clone()] }).collect();
    let access =
        settings.ocsp_urls.iter().map(|url| (&OCSP, url)).chain(settings.issuing_urls.iter().map(|url| (&CA_ISSUERS, url)));
    let access: Vec<u8> = access.flat_map(|(kind, url)| der(0x30, &[&kind[..], &der(0x86, url.as_bytes())].concat())).collect();
    if !access.is_empty() {
        params.custom_extensions.push(CustomExtension::from_oid_content(&AIA_OID, der(0x30, &access)));
    }
    Ok(params)
}

fn select_by_mask<T: Clone>(all: &[T], mask: u16) -> Vec<T> {
    all.iter().enumerate().filter(|(index, _)| mask & 1 << index != 0).map(|(_, item)| item.clone()).collect()
}

/// Encodes a DER tag, length and value. The length must fit in two bytes.
fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    let [.., high, low] = content.len().to_be_bytes();
    let mut value = match content.len() {
        0..128 => vec![tag, low],
        128..256 => vec![tag, 0x81, low],
        _ => vec![tag, 0x82, high, low],
    };
    value.extend_from_slice(content);
    value
}

fn subject_name(subject: &Subject) -> PkiResult<DistinguishedName> {
    let mut name = DistinguishedName::new();
    for (part, text) in subject.iter().filter(|(_, text)| !text.is_empty()) {
        let oid_arc = SubjectPart::ALL.iter().find(|(known, ..)| known == part).map_or(0, |(.., oid_arc)| *oid_arc);
        // These two must be a `PrintableString` (RFC 5280, appendix A).
        let value = match part {
            SubjectPart::Country | SubjectPart::SerialNumber => {
                DnValue::PrintableString(PrintableString::try_from(text.as_str()).map_err(sign_error)?)
            }
            _ => DnValue::Utf8String(text.clone()),
        };
        name.push(DnType::from_oid(&[2, 5, 4, oid_arc]), value);
    }
    Ok(name)
}

fn alt_names(draft: &CertificateDraft) -> PkiResult<Vec<SanType>> {
    let text = |text: &String| Ia5String::try_from(text.as_str()).map_err(sign_error);
    let names = draft.names.iter().map(|name| {
        let is_mail = name.contains('@');
        text(name).map(if is_mail { SanType::Rfc822Name } else { SanType::DnsName })
    });
    let uris = draft.uris.iter().map(|uri| text(uri).map(SanType::URI));
    names.chain(draft.ips.iter().map(|ip| Ok(SanType::IpAddress(*ip)))).chain(uris).collect()
}
