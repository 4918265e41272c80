//! Certificates, requests and lists, signed.

use super::keys::Key;
use super::parse::Requested;
use super::signature::is_signed_by;
use bytes::Bytes;
use node_domain::areas::pki::{Authority, Draft, Issuer, PkiTerms, Rank, Subject, SubjectPart, Usages};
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

/// In the order of `KEY_USAGES`.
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

/// In the order of `PURPOSES`.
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
const ACCESS: [u64; 9] = [1, 3, 6, 1, 5, 5, 7, 1, 1];
/// The two kinds of it, as DER: where to ask about a certificate, and who has signed it.
const OCSP: [u8; 10] = [6, 8, 0x2B, 6, 1, 5, 5, 7, 0x30, 1];
const ISSUERS: [u8; 10] = [6, 8, 0x2B, 6, 1, 5, 5, 7, 0x30, 2];

type Made<T> = Result<T, String>;

fn unsigned(error: rcgen::Error) -> String {
    match error {
        rcgen::Error::IssuerNotCrlSigner => "the CA certificate is not allowed to sign revocation lists".to_owned(),
        rcgen::Error::InvalidAsn1String(_) => {
            "a name or subject attribute contains characters that are not allowed in a certificate".to_owned()
        }
        _ => "the certificate could not be signed".to_owned(),
    }
}

/// A serial number by chance, of 20 bytes as RFC 5280 allows at most, and positive.
pub(crate) fn serial(entropy: &dyn Entropy) -> SerialNumber {
    let mut bytes: [u8; 20] = random(entropy);
    bytes[0] = (bytes[0] & 0x3F) | 0x40;
    let text: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    SerialNumber::parse(&text.join(":")).expect("bytes are a serial number")
}

fn raw(serial: &SerialNumber) -> rcgen::SerialNumber {
    let bytes = serial.as_str().split(':').filter_map(|pair| u8::from_str_radix(pair, 16).ok());
    bytes.collect::<Vec<u8>>().into()
}

/// Since 1970. The library counts by itself from there.
fn seconds(stamp: Stamp) -> Duration {
    Duration::from_secs(stamp.0 / 1_000_000)
}

/// Stands in URLs for the id of the certificate that signs.
const ISSUER_ID: &str = "{{issuer_id}}";

/// The same settings, with `change` applied to each list of URLs.
fn with_urls(terms: &PkiTerms, change: impl Fn(&Vec<String>) -> Vec<String>) -> PkiTerms {
    PkiTerms {
        issuing_urls: change(&terms.issuing_urls),
        crl_urls: change(&terms.crl_urls),
        ocsp_urls: change(&terms.ocsp_urls),
        ..terms.clone()
    }
}

/// A certificate that its own key has signed, as DER.
///
/// # Errors
/// When the draft has characters that no certificate has.
pub(crate) fn root(draft: &Draft, key: &Key, terms: &PkiTerms, serial: &SerialNumber) -> Made<Vec<u8>> {
    let signed = root_params(draft, terms, serial)?.self_signed(key.pair()).map_err(unsigned)?;
    Ok(signed.der().to_vec())
}

/// As [`root`], with the key identifier and the exact subject of an earlier certificate, so that what that has signed still verifies.
pub(crate) fn renewed_root(
    draft: &Draft,
    (old, key): (&Requested, &Key),
    terms: &PkiTerms,
    serial: &SerialNumber,
) -> Made<Vec<u8>> {
    let mut params = root_params(draft, terms, serial)?;
    old.identity.apply(&mut params, true);
    Ok(params.self_signed(key.pair()).map_err(unsigned)?.der().to_vec())
}

fn root_params(draft: &Draft, terms: &PkiTerms, serial: &SerialNumber) -> Made<CertificateParams> {
    // The id of a root follows from its whole certificate, so its own URLs cannot contain it.
    let without_id = |urls: &Vec<String>| urls.iter().filter(|url| !url.contains(ISSUER_ID)).cloned().collect();
    params(draft, &with_urls(terms, without_id), serial)
}

/// A certificate for this key, as DER.
///
/// # Errors
/// When the draft has characters that no certificate has, or the issuer is damaged.
pub fn sign(
    draft: &Draft,
    subject_key: &impl PublicKeyData,
    (issuer, key): (&Issuer, &Key),
    terms: &PkiTerms,
    serial: &SerialNumber,
) -> Made<Vec<u8>> {
    let signed = issued_params(draft, issuer, terms, serial)?.signed_by(subject_key, &signer(issuer, key)?).map_err(unsigned)?;
    Ok(signed.der().to_vec())
}

/// As [`sign`], for the key of a request. The certificate of an authority keeps the request's key identifier and the encoding of its subject.
pub(crate) fn sign_request(
    draft: &Draft,
    request: &Requested,
    (issuer, key): (&Issuer, &Key),
    terms: &PkiTerms,
    serial: &SerialNumber,
) -> Made<Vec<u8>> {
    let mut params = issued_params(draft, issuer, terms, serial)?;
    if let Rank::Authority { .. } = draft.rank {
        request.identity.apply(&mut params, request.left_out.is_none() && draft.subject == request.wish.subject);
    }
    let signed = params.signed_by(&request.key, &signer(issuer, key)?).map_err(unsigned)?;
    Ok(signed.der().to_vec())
}

fn issued_params(draft: &Draft, issuer: &Issuer, terms: &PkiTerms, serial: &SerialNumber) -> Made<CertificateParams> {
    let with_id = |urls: &Vec<String>| urls.iter().map(|url| url.replace(ISSUER_ID, issuer.id.as_str())).collect();
    params(draft, &with_urls(terms, with_id), serial)
}

fn signer<'a>(issuer: &Issuer, key: &'a Key) -> Made<rcgen::Issuer<'static, &'a KeyPair>> {
    let certificate = CertificateDer::from(issuer.certificate.to_vec());
    rcgen::Issuer::from_ca_cert_der(&certificate, key.pair())
        .map_err(|_| "the subject of the CA certificate cannot be parsed".to_owned())
}

/// A request that another authority signs, as DER.
///
/// # Errors
/// When the draft has characters that no certificate has.
pub(crate) fn request(draft: &Draft, key: &Key) -> Made<Vec<u8>> {
    let mut params = CertificateParams::default();
    (params.distinguished_name, params.subject_alt_names) = (name(&draft.subject)?, names(draft)?);
    Ok(params.serialize_request(key.pair()).map_err(unsigned)?.der().to_vec())
}

/// Makes sure that what this authority signs will be held for its own: it names it as its certificate does, and the key is the right one.
///
/// # Errors
/// When it would not.
pub(crate) fn check_issuer(issuer: &Issuer, key: &Key) -> Made<()> {
    let draft = Draft {
        subject: Subject::new(),
        names: vec!["example.org".to_owned()],
        ips: Vec::new(),
        uris: Vec::new(),
        rank: Rank::Leaf,
        usages: Usages::default(),
        begins: issuer.begins,
        ends: issuer.ends,
    };
    let signed = sign(&draft, key.pair(), (issuer, key), &PkiTerms::default(), &issuer.serial)?;
    let parse = |der| X509Certificate::from_der(der).map_err(|_| "the certificate is damaged".to_owned());
    let ((_, signed), (_, own)) = (parse(&signed[..])?, parse(&issuer.certificate[..])?);
    if signed.issuer().as_raw() != own.subject().as_raw() {
        return Err("the subject of the certificate has a part more than once, which is not supported here".to_owned());
    }
    is_signed_by(&signed, own.public_key()).then_some(()).ok_or_else(|| "the key does not belong to the certificate".to_owned())
}

/// The list of revoked certificates that this one has signed, as DER.
///
/// # Errors
/// When the certificate may not sign lists.
pub(crate) fn crl(authority: &Authority, issuer: &Issuer, key: &Key) -> Made<Bytes> {
    let (terms, epoch) = (authority.terms(), date_time_ymd(1970, 1, 1));
    let revoked = authority.certificates.values().filter(|signed| signed.issuer == issuer.id && !terms.crl_off);
    let revoked = revoked.filter_map(|signed| {
        Some(RevokedCertParams {
            serial_number: raw(&signed.serial),
            // Some clients ignore a revocation that a wrong clock has dated in the future.
            revocation_time: epoch + seconds(signed.revoked?.min(terms.crl_begins)),
            reason_code: None,
            invalidity_date: None,
        })
    });
    let params = CertificateRevocationListParams {
        this_update: epoch + seconds(terms.crl_begins),
        next_update: epoch + seconds(terms.crl_begins.plus_ms(terms.crl_ttl_ms)),
        crl_number: terms.crl_number.into(),
        issuing_distribution_point: None,
        revoked_certs: revoked.collect(),
        key_identifier_method: key_identifier(&issuer.certificate),
    };
    let signed = params.signed_by(&signer(issuer, key)?).map_err(unsigned)?;
    Ok(Bytes::copy_from_slice(signed.der()))
}

/// The identifier that the certificate has for its key.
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

fn params(draft: &Draft, terms: &PkiTerms, serial: &SerialNumber) -> Made<CertificateParams> {
    let epoch = date_time_ymd(1970, 1, 1);
    let mut params = CertificateParams::default();
    (params.not_before, params.not_after) = (epoch + seconds(draft.begins), epoch + seconds(draft.ends));
    params.serial_number = Some(raw(serial));
    (params.distinguished_name, params.subject_alt_names) = (name(&draft.subject)?, names(draft)?);
    params.use_authority_key_identifier_extension = true;
    params.key_usages = chosen(&KEY_USAGES, draft.usages.key);
    params.extended_key_usages = chosen(&PURPOSES, draft.usages.purposes);
    params.is_ca = match &draft.rank {
        Rank::Leaf => IsCa::ExplicitNoCa,
        Rank::Authority { path_length: None, .. } => IsCa::Ca(BasicConstraints::Unconstrained),
        Rank::Authority { path_length: Some(length), .. } => IsCa::Ca(BasicConstraints::Constrained(*length)),
    };
    if let Rank::Authority { domains, .. } = &draft.rank
        && !domains.is_empty()
    {
        let permitted_subtrees = domains.iter().cloned().map(GeneralSubtree::DnsName).collect();
        params.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    }
    params.crl_distribution_points = terms.crl_urls.iter().map(|url| CrlDistributionPoint { uris: vec![url.clone()] }).collect();
    let access = terms.ocsp_urls.iter().map(|url| (&OCSP, url)).chain(terms.issuing_urls.iter().map(|url| (&ISSUERS, url)));
    let access: Vec<u8> = access.flat_map(|(kind, url)| der(0x30, &[&kind[..], &der(0x86, url.as_bytes())].concat())).collect();
    if !access.is_empty() {
        params.custom_extensions.push(CustomExtension::from_oid_content(&ACCESS, der(0x30, &access)));
    }
    Ok(params)
}

fn chosen<T: Clone>(all: &[T], set: u16) -> Vec<T> {
    all.iter().enumerate().filter(|(at, _)| set & 1 << at != 0).map(|(_, one)| one.clone()).collect()
}

/// A value with its tag and its length, which fits two bytes.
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

fn name(subject: &Subject) -> Made<DistinguishedName> {
    let mut name = DistinguishedName::new();
    for (part, text) in subject.iter().filter(|(_, text)| !text.is_empty()) {
        let last = SubjectPart::ALL.iter().find(|(known, ..)| known == part).map_or(0, |(.., last)| *last);
        // These two are limited to plain characters (RFC 5280, appendix A).
        let value = match part {
            SubjectPart::Country | SubjectPart::SerialNumber => {
                DnValue::PrintableString(PrintableString::try_from(text.as_str()).map_err(unsigned)?)
            }
            _ => DnValue::Utf8String(text.clone()),
        };
        name.push(DnType::from_oid(&[2, 5, 4, last]), value);
    }
    Ok(name)
}

fn names(draft: &Draft) -> Made<Vec<SanType>> {
    let text = |text: &String| Ia5String::try_from(text.as_str()).map_err(unsigned);
    let names = draft.names.iter().map(|name| {
        let is_mail = name.contains('@');
        text(name).map(if is_mail { SanType::Rfc822Name } else { SanType::DnsName })
    });
    let uris = draft.uris.iter().map(|uri| text(uri).map(SanType::URI));
    names.chain(draft.ips.iter().map(|ip| Ok(SanType::IpAddress(*ip)))).chain(uris).collect()
}
