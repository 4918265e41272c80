//! The certificate authority (CA) of one run, and a certificate for each proxied host.

use std::{error::Error, sync::Arc};

use jiff::{Timestamp, ToSpan, tz::TimeZone};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CidrSubnet, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, KeyPair, KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivatePkcs8KeyDer},
};

use super::origin::Origin;

/// macOS rejects a server certificate that is valid for more than 825 days.
const VALID_DAYS: i32 = 820;

/// What remains of the CA. Its key is discarded as soon as it has signed the hosts' certificates.
pub(super) struct Certificates {
    pub(super) ca_pem: String,
    /// One for each origin, in their order.
    pub(super) acceptors: Vec<TlsAcceptor>,
}

impl Certificates {
    /// The key usages and key identifiers are those that strict verification requires, as in Python 3.13.
    pub(super) fn generate(origins: &[&Origin]) -> Result<Certificates, Box<dyn Error>> {
        // The name is unique because clients look up a CA by its name, and a nested run adds a second one.
        let mut params = parameters(&format!("Holdfast run CA {}", uuid::Uuid::new_v4().simple()), Vec::new())?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let permitted_subtrees = origins.iter().copied().map(subtree).collect();
        params.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?;
        let acceptors = origins.iter().map(|origin| acceptor(&ca, origin)).collect::<Result<_, _>>()?;
        Ok(Certificates { ca_pem: ca.pem(), acceptors })
    }
}

fn acceptor(ca: &CertifiedIssuer<'_, KeyPair>, origin: &Origin) -> Result<TlsAcceptor, Box<dyn Error>> {
    let mut params = parameters("Holdfast proxy", vec![origin.host.clone()])?;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = params.signed_by(&key, ca)?;
    let mut config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

fn parameters(common_name: &str, hosts: Vec<String>) -> Result<CertificateParams, Box<dyn Error>> {
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let after = |days: i32| {
        let date = today.saturating_add(days.days());
        date_time_ymd(date.year().into(), date.month().unsigned_abs(), date.day().unsigned_abs())
    };
    let mut params = CertificateParams::new(hosts)?;
    params.not_before = after(-1);
    params.not_after = after(VALID_DAYS);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

fn subtree(origin: &Origin) -> GeneralSubtree {
    match origin.address() {
        Some(address) => {
            GeneralSubtree::IpAddress(CidrSubnet::from_addr_prefix(address, if address.is_ipv4() { 32 } else { 128 }))
        }
        None => GeneralSubtree::DnsName(origin.host.clone()),
    }
}
