//! Generates TLS keys and certificates, signed by a certificate authority (CA) stored in Holdfast.

use std::time::Duration;

use rcgen::{
    CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData as _, date_time_ymd,
};
use storage_crypto::SecretBytes;
use x509_parser::parse_x509_certificate;
use x509_parser::pem::parse_x509_pem;

const DAY_SECONDS: u64 = 24 * 60 * 60;
/// Certificates are backdated to allow for clock skew.
const BACKDATE_SECONDS: u64 = 60 * 60;

/// A certificate authority.
pub struct Authority {
    /// Its certificate, as PEM.
    pub certificate_pem: String,
    /// Its private key, as PEM.
    pub key_pem: SecretBytes,
}

/// A key with its certificate.
pub struct IssuedCertificate {
    /// As PEM, in PKCS#8.
    pub private_key: SecretBytes,
    /// As PEM.
    pub certificate: String,
    /// The CA's certificates, as PEM.
    pub ca: String,
}

/// Issues a key and a certificate for `names`: host names and addresses, of which the first is the common name. It is valid from
/// an hour before `from_unix` until `days` after `now_unix`.
///
/// # Errors
/// If the arguments are invalid, or the CA is unusable or would expire before the certificate.
pub fn issue_certificate(
    authority: &Authority,
    names: &[String],
    days: u32,
    from_unix: u64,
    now_unix: u64,
) -> Result<IssuedCertificate, String> {
    let (Some(first), true) = (names.first(), days > 0) else {
        return Err("a certificate needs at least one name and a validity of at least one day".to_owned());
    };
    let until = now_unix + u64::from(days) * DAY_SECONDS;
    let issuer = load_issuer(authority, until)?;
    let mut params = CertificateParams::new(names.to_vec()).map_err(|error| format!("invalid certificate names: {error}"))?;
    params.distinguished_name.push(DnType::CommonName, first);
    params.is_ca = IsCa::NoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let to_time = |unix: u64| date_time_ymd(1970, 1, 1) + Duration::from_secs(unix);
    params.not_before = to_time(from_unix.saturating_sub(BACKDATE_SECONDS));
    params.not_after = to_time(until);
    let signed =
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).and_then(|key| Ok((params.signed_by(&key, &issuer)?, key)));
    let (certificate, key) = signed.map_err(|error| format!("cannot sign the certificate: {error}"))?;
    check_issuer_name(certificate.der(), &authority.certificate_pem)?;
    Ok(IssuedCertificate {
        private_key: key.serialize_pem().into(),
        certificate: certificate.pem(),
        ca: certificates_in(&authority.certificate_pem),
    })
}

/// rcgen keeps one value for each attribute type, so it writes `DC=org, DC=example` as `DC=example`. No client would accept such a certificate.
fn check_issuer_name(issued_der: &[u8], authority_pem: &str) -> Result<(), String> {
    let is_equal = || {
        let (_, pem) = parse_x509_pem(authority_pem.as_bytes()).ok()?;
        let authority = pem.parse_x509().ok()?;
        let (_, issued) = parse_x509_certificate(issued_der).ok()?;
        Some(issued.issuer().as_raw() == authority.subject().as_raw())
    };
    if is_equal() == Some(true) {
        return Ok(());
    }
    Err("the certificate authority's subject repeats an attribute, such as DC or OU, which Holdfast cannot write as an issuer name. \
         Use an intermediate authority whose subject has each attribute once"
        .to_owned())
}

/// The certificates of a file, without whatever else it holds. Many tools put the private key into the same file.
fn certificates_in(pem: &str) -> String {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    let bodies = pem.split(BEGIN).skip(1).filter_map(|rest| Some(rest.split_once(END)?.0));
    bodies.map(|body| [BEGIN, body, END, "\n"].concat()).collect()
}

fn load_issuer(authority: &Authority, until_unix: u64) -> Result<Issuer<'static, KeyPair>, String> {
    let invalid = |why: &str| format!("the certificate authority {why}");
    let key = std::str::from_utf8(authority.key_pem.expose()).ok().and_then(|pem| KeyPair::from_pem(pem).ok());
    let key = key.ok_or_else(|| invalid("has no private key that can be read: give it as PEM, without a passphrase"))?;
    let (_, pem) =
        parse_x509_pem(authority.certificate_pem.as_bytes()).map_err(|_| invalid("has no certificate that can be read"))?;
    let certificate = pem.parse_x509().map_err(|_| invalid("has no certificate that can be read"))?;
    if !certificate.is_ca() {
        return Err(invalid("cannot sign: its certificate is not a CA certificate"));
    }
    if certificate.public_key().raw != key.subject_public_key_info() {
        return Err(invalid("has a certificate and a private key that do not belong together"));
    }
    if certificate.validity().not_after.timestamp() < i64::try_from(until_unix).unwrap_or(i64::MAX) {
        return Err(invalid("expires before the new certificate would: renew it first, or ask for fewer days"));
    }
    Issuer::from_ca_cert_pem(&authority.certificate_pem, key).map_err(|error| invalid(&format!("cannot be used: {error}")))
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertifiedIssuer};

    use super::*;

    /// 2026-01-01.
    const NOW: u64 = 1_767_225_600;

    fn authority(is_ca: IsCa) -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = is_ca;
        params.not_after = date_time_ymd(2027, 1, 1);
        let made = CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
        Authority { certificate_pem: made.pem(), key_pem: made.key().serialize_pem().into() }
    }

    #[test]
    fn a_certificate_is_signed_for_its_names_and_its_time() {
        let authority = authority(IsCa::Ca(BasicConstraints::Constrained(0)));
        let issued = issue_certificate(&authority, &["db.example.com".to_owned(), "10.0.0.1".to_owned()], 30, NOW, NOW).unwrap();
        let (_, pem) = parse_x509_pem(issued.certificate.as_bytes()).unwrap();
        let (_, ca) = parse_x509_pem(issued.ca.as_bytes()).unwrap();
        let read = pem.parse_x509().unwrap();
        let ca = ca.parse_x509().unwrap();
        read.verify_signature(Some(ca.public_key())).unwrap();
        assert_eq!(read.validity().not_after.timestamp(), i64::try_from(NOW + 30 * DAY_SECONDS).unwrap());
        assert_eq!(read.subject_alternative_name().unwrap().unwrap().value.general_names.len(), 2);
        let key = KeyPair::from_pem(std::str::from_utf8(issued.private_key.expose()).unwrap()).unwrap();
        assert_eq!(key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    }

    #[test]
    fn no_certificate_is_issued_under_a_wrong_issuer_name() {
        let folder = tempfile::tempdir().unwrap();
        let key = folder.path().join("key");
        let pem = folder.path().join("pem");
        for (subject, is_issued) in [("/DC=example/CN=Example CA", true), ("/DC=org/DC=example/CN=Example CA", false)] {
            let mut openssl = std::process::Command::new("openssl");
            openssl.args(["req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "30", "-subj", subject]);
            assert!(openssl.arg("-keyout").arg(&key).arg("-out").arg(&pem).output().unwrap().status.success());
            let read = |path| std::fs::read_to_string(path).unwrap();
            let authority = Authority { certificate_pem: read(&pem), key_pem: read(&key).into() };
            let refusal = issue_certificate(&authority, &["db".to_owned()], 1, 0, 0).err();
            assert_eq!(
                refusal.as_ref().map(|why| why.contains("repeats an attribute")),
                (!is_issued).then_some(true),
                "{refusal:?}"
            );
        }
    }

    #[test]
    fn a_key_in_the_file_of_the_authority_goes_to_no_reader() {
        let apart = authority(IsCa::Ca(BasicConstraints::Unconstrained));
        let certificate_pem = format!("{}{}", apart.certificate_pem, String::from_utf8_lossy(apart.key_pem.expose()));
        let together = Authority { certificate_pem, key_pem: apart.key_pem };
        assert_eq!(issue_certificate(&together, &["db".to_owned()], 1, NOW, NOW).unwrap().ca, apart.certificate_pem);
    }

    #[test]
    fn an_authority_that_cannot_sign_this_is_refused() {
        let name = ["db".to_owned()];
        let good = authority(IsCa::Ca(BasicConstraints::Unconstrained));
        let why = |authority: &Authority, days| issue_certificate(authority, &name, days, NOW, NOW).err().unwrap_or_default();
        assert!(why(&good, 400).contains("renew it first"));
        assert!(why(&authority(IsCa::NoCa), 1).contains("cannot sign"));
        let other = authority(IsCa::Ca(BasicConstraints::Unconstrained));
        assert!(why(&Authority { key_pem: other.key_pem, ..good }, 1).contains("do not belong together"));
        let bare = Authority { certificate_pem: String::new(), ..authority(IsCa::NoCa) };
        assert!(why(&bare, 1).contains("no certificate"));
    }
}
