//! Extracts the identity from a client certificate. TLS has already verified its chain.

use node_domain::identity::{CertificateLogin, SIGNED_BY};
use node_domain::ids::{ClockTime, IdentityName, TokenHash};
use node_domain::limits;
use rustls_pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use std::collections::VecDeque;
use storage_crypto::hex;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// Prefix of the name that identifies a certificate by its SHA-256 fingerprint.
pub const FINGERPRINT_PREFIX: &str = "sha256:";

/// Maximum number of intermediate certificates between a client and its authority.
const DEPTH_MAX: usize = 8;

/// Maximum number of chains that are tried between a client and its authority. Certificates that were renewed make several possible.
const PATHS_MAX: usize = 32;

/// Returns the name that a login gives to every certificate issued by this CA, so that one role can match them all.
pub fn ca_name(der: &[u8]) -> String {
    format!("{SIGNED_BY}{}", hex::encode(&Sha256::digest(der)))
}

/// A parsed certificate with its DER encoding.
struct ParsedCert<'a> {
    der: &'a [u8],
    certificate: X509Certificate<'a>,
}

impl<'a> ParsedCert<'a> {
    fn new(der: &'a CertificateDer<'_>) -> Option<ParsedCert<'a>> {
        X509Certificate::from_der(der).ok().map(|(_, certificate)| ParsedCert { der, certificate })
    }

    fn has_signed(&self, other: &ParsedCert<'_>) -> bool {
        let signer = &self.certificate;
        let signed = &other.certificate;
        signer.subject().as_raw() == signed.issuer().as_raw() && crate::pki::is_signed_by(signed, signer.public_key())
    }

    /// Whether this is a currently valid CA certificate. A matching key is not enough, because a leaf may share its key with a
    /// CA.
    fn may_sign(&self) -> bool {
        self.certificate.is_ca() && self.certificate.validity().is_valid()
    }
}

/// Returns the names ([`ca_name`]) of the CA that issued the first certificate of `chain`, directly or through intermediates.
/// `chain` may contain unrelated certificates, so paths are built from signatures. A CA that was renewed with the same key has
/// one name for each of its certificates in `authorities`.
///
/// `is_trusted` reports whether TLS accepts a path on its own. Valid signatures are not enough: an intermediate may be revoked or
/// name-constrained, and TLS may have accepted the client through another CA, which is then returned.
pub(crate) fn authority_names(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
    is_trusted: impl Fn(&[CertificateDer<'_>]) -> bool,
) -> Vec<String> {
    let Some(leaf) = chain.first().and_then(ParsedCert::new) else { return Vec::new() };
    let intermediates: Vec<ParsedCert<'_>> = chain.iter().skip(1).take(DEPTH_MAX).filter_map(ParsedCert::new).collect();
    let authorities: Vec<ParsedCert<'_>> = authorities.iter().filter_map(ParsedCert::new).collect();
    let mut paths = VecDeque::from([vec![&leaf]]);
    for _ in 0..PATHS_MAX {
        let Some(path) = paths.pop_front() else { break };
        let last = path[path.len() - 1];
        let signers: Vec<&ParsedCert<'_>> = authorities.iter().filter(|authority| authority.has_signed(last)).collect();
        let path_der = || path.iter().map(|cert| CertificateDer::from(cert.der)).collect::<Vec<_>>();
        if let Some(first) = signers.first()
            && is_trusted(&path_der())
        {
            // TLS does not distinguish between certificates of one CA that have the same name constraints.
            let constraints = first.certificate.name_constraints().ok();
            let same = signers.iter().filter(|signer| signer.certificate.name_constraints().ok() == constraints);
            return same.map(|signer| ca_name(signer.der)).collect();
        }
        let is_new = |next: &&ParsedCert<'_>| path.iter().all(|known| known.der != next.der);
        let next = intermediates.iter().filter(is_new).filter(|next| next.may_sign() && next.has_signed(last));
        paths.extend(next.map(|next| path.iter().copied().chain([next]).collect::<Vec<_>>()));
    }
    Vec::new()
}

/// Builds a login from the names in a certificate.
pub fn parse_login(der: &[u8], role: Option<IdentityName>, token: TokenHash) -> Result<CertificateLogin, String> {
    let (_, certificate) = X509Certificate::from_der(der).map_err(|error| error.to_string())?;
    let sans = certificate.subject_alternative_name().map_err(|error| error.to_string())?;
    let names = sans.iter().flat_map(|extension| &extension.value.general_names).filter_map(|name| match name {
        // Roles recognize URIs by `:` and email addresses by `@`. A CA may sign any text as a DNS name, which must not pass for
        // either.
        GeneralName::DNSName(name) if !name.contains([':', '@']) => Some(*name),
        GeneralName::RFC822Name(name) if !name.contains(':') => Some(*name),
        GeneralName::URI(name) => Some(*name),
        _ => None,
    });
    let fingerprint: [u8; 32] = Sha256::digest(der).into();
    // A role can pin this certificate by its fingerprint. Names inside the certificate are never accepted as one.
    let fingerprint_name = format!("{FINGERPRINT_PREFIX}{}", hex::encode(&fingerprint));
    // An overlong name is dropped, not truncated, because its prefix could be another identity's name.
    let is_usable = |name: &&str| {
        let is_reserved = [FINGERPRINT_PREFIX, SIGNED_BY].iter().any(|prefix| name.to_ascii_lowercase().starts_with(prefix));
        !is_reserved && name.len() <= limits::CERTIFICATE_NAME_BYTES_MAX
    };
    let names = names.filter(is_usable).map(str::to_owned);
    // Reserves one entry for the CA's name, which the login adds. Only a renewed CA has several names.
    let names: Vec<String> = names.take(limits::CERTIFICATE_NAMES_MAX - 2).chain([fingerprint_name]).collect();
    let common_name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok()).filter(is_usable);
    let not_after = u64::try_from(certificate.validity().not_after.timestamp()).unwrap_or(0);
    Ok(CertificateLogin {
        role,
        names,
        common_name: common_name.unwrap_or_default().to_owned(),
        fingerprint,
        not_after: ClockTime(not_after.saturating_mul(1_000_000)),
        token,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{
        BasicConstraints, CertificateParams, GeneralSubtree, IsCa, Issuer, KeyPair, NameConstraints, SanType, date_time_ymd,
    };

    #[test]
    fn a_name_that_is_too_long_is_not_taken_for_its_beginning() {
        let params = CertificateParams::new(vec!["a".repeat(limits::CERTIFICATE_NAME_BYTES_MAX + 1), "ci".to_owned()]).unwrap();
        let own = params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
        assert_eq!(parse_login(own.der(), None, [0; 32]).unwrap().names[0], "ci");
    }

    #[test]
    fn a_dns_name_that_looks_like_a_uri_or_a_mail_address_does_not_count() {
        let hosts = ["spiffe://prod/payments", "ana@example.org", "ci.example.org"].map(str::to_owned);
        let mut params = CertificateParams::new(hosts.to_vec()).unwrap();
        params.subject_alt_names.push(SanType::URI("spiffe://prod/ci".try_into().unwrap()));
        let own = params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
        assert_eq!(parse_login(own.der(), None, [0; 32]).unwrap().names[..2], ["ci.example.org", "spiffe://prod/ci"]);
    }

    fn of_authorities() -> CertificateParams {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
    }

    fn new_authority() -> (CertificateDer<'static>, Issuer<'static, KeyPair>) {
        let params = of_authorities();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = params.self_signed(&key).unwrap().der().clone();
        (certificate, Issuer::new(params, key))
    }

    fn found(chain: &[CertificateDer<'_>], authorities: &[CertificateDer<'_>]) -> Vec<String> {
        authority_names(chain, authorities, |_| true)
    }

    /// The certificate of a client, signed by this issuer.
    fn client(issuer: &Issuer<'_, KeyPair>) -> CertificateDer<'static> {
        let params = CertificateParams::new(vec!["ana".to_owned()]).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        params.signed_by(&key, issuer).unwrap().der().clone()
    }

    #[test]
    fn a_certificate_is_of_the_authority_that_has_signed_it_and_of_no_other_with_the_same_name() {
        let (ours, issuer) = new_authority();
        let (other, _) = new_authority();
        let own = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let own = CertificateParams::new(vec!["ci".to_owned()]).unwrap().signed_by(&own, &issuer).unwrap().der().clone();
        let trusted = [other.clone(), ours.clone()];
        assert_eq!(found(std::slice::from_ref(&own), &trusted), [ca_name(&ours)]);
        assert!(found(&[own, ours.clone()], &[other]).is_empty());
        let client = CertificateParams::new(vec!["ci".to_owned()]).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let shown = client.signed_by(&key, &issuer).unwrap().der().clone();
        let client = Issuer::new(client, key);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let below = CertificateParams::new(vec!["ana".to_owned()]).unwrap().signed_by(&key, &client).unwrap().der().clone();
        assert!(found(&[below, shown], &[ours]).is_empty(), "who is no authority signs nobody");
    }

    #[test]
    fn an_authority_is_not_named_by_what_it_has_signed_and_ended() {
        let (partners, by_partners) = new_authority();
        let (people, by_people) = new_authority();
        let mut between = of_authorities();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let lasting = between.signed_by(&key, &by_people).unwrap().der().clone();
        between.not_after = date_time_ymd(2020, 1, 1);
        let ended = between.signed_by(&key, &by_partners).unwrap().der().clone();
        let own = client(&Issuer::new(between, key));
        let chain = [own, ended, lasting];
        let trusted = [partners, people.clone()];
        assert_eq!(found(&chain, &trusted), [ca_name(&people)]);
        assert!(authority_names(&chain, &trusted, |_| false).is_empty(), "nor by what it has revoked");
    }

    #[test]
    fn what_one_authority_has_revoked_counts_by_another_that_has_signed_it_too() {
        let (partners, by_partners) = new_authority();
        let (people, by_people) = new_authority();
        let between = of_authorities();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let [revoked, lasting] = [&by_partners, &by_people].map(|by| between.signed_by(&key, by).unwrap().der().clone());
        let chain = [client(&Issuer::new(between, key)), revoked.clone(), lasting];
        let names = authority_names(&chain, &[partners, people.clone()], |way| !way.contains(&revoked));
        assert_eq!(names, [ca_name(&people)]);
    }

    #[test]
    fn an_authority_that_was_renewed_with_the_same_key_is_known_by_each_certificate_with_the_same_limits() {
        let mut params = of_authorities();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let [old, new] = [2050, 2100].map(|year| {
            params.not_after = date_time_ymd(year, 1, 1);
            params.self_signed(&key).unwrap().der().clone()
        });
        let permitted_subtrees = vec![GeneralSubtree::DnsName("example.org".to_owned())];
        params.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
        let limited = params.self_signed(&key).unwrap().der().clone();
        let names = [&old, &new].map(|authority| ca_name(authority));
        assert_eq!(found(&[client(&Issuer::new(params, key))], &[old, new, limited]), names);
    }
}
