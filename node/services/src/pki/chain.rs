//! Builds an issuer's certificate chain from the other issuers of its CA.

use bytes::Bytes;
use node_domain::areas::pki::{Authority, Issuer};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// Verifiers reject longer chains.
const CHAIN_LENGTH_MAX: usize = 10;

/// Returns the issuer's certificate followed by its known ancestors, as DER.
pub fn chain(authority: &Authority, issuer: &Issuer) -> Vec<Bytes> {
    let mut chain = vec![issuer.certificate.clone()];
    while chain.len() < CHAIN_LENGTH_MAX {
        let Some(next) = chain.last().and_then(|last| find_parent(authority, last)).filter(|next| !chain.contains(next)) else {
            break;
        };
        chain.push(next);
    }
    chain
}

/// Finds the certificate of the issuer that signed `der`.
fn find_parent(authority: &Authority, der: &[u8]) -> Option<Bytes> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let is_parent = |other: &Issuer| {
        let parsed = X509Certificate::from_der(&other.certificate).ok();
        parsed.is_some_and(|(_, parsed)| {
            let name_matches = parsed.subject().as_raw() == certificate.issuer().as_raw();
            name_matches && super::signature::is_signed_by(&certificate, parsed.public_key())
        })
    };
    authority.issuers.values().find(|other| is_parent(other)).map(|other| other.certificate.clone())
}
