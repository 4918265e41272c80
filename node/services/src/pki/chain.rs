//! Who stands above a certificate, as far as its authority knows.

use bytes::Bytes;
use node_domain::areas::pki::{Authority, Issuer};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// Longer chains are refused by who checks them.
const LINKS_MAX: usize = 10;

/// The certificate itself and those above it, as DER.
pub fn chain(authority: &Authority, issuer: &Issuer) -> Vec<Bytes> {
    let mut chain = vec![issuer.certificate.clone()];
    while chain.len() < LINKS_MAX {
        let Some(next) = chain.last().and_then(|last| above(authority, last)).filter(|next| !chain.contains(next)) else { break };
        chain.push(next);
    }
    chain
}

/// A certificate whose subject has signed this one.
fn above(authority: &Authority, der: &[u8]) -> Option<Bytes> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let is_above = |other: &Issuer| {
        let parsed = X509Certificate::from_der(&other.certificate).ok();
        parsed.is_some_and(|(_, parsed)| {
            let is_named = parsed.subject().as_raw() == certificate.issuer().as_raw();
            is_named && super::signature::is_signed_by(&certificate, parsed.public_key())
        })
    };
    authority.issuers.values().find(|other| is_above(other)).map(|other| other.certificate.clone())
}
