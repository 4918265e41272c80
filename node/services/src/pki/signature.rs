//! Verifies the signatures of certificates and certificate requests.
//!
//! `x509-parser` supports neither P-521 nor ECDSA with SHA-512. Those go to `aws-lc-rs` directly.

use aws_lc_rs::signature::{self, EcdsaVerificationAlgorithm, UnparsedPublicKey};
use x509_parser::certificate::X509Certificate;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::error::X509Error;
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo};

/// Object identifiers of curves (RFC 5480, 2.1.1.1).
const P256: &str = "1.2.840.10045.3.1.7";
const P384: &str = "1.3.132.0.34";
const P521: &str = "1.3.132.0.35";
/// Object identifiers of ECDSA signatures (RFC 5758, 3.2).
const SHA256: &str = "1.2.840.10045.4.3.2";
const SHA384: &str = "1.2.840.10045.4.3.3";
const SHA512: &str = "1.2.840.10045.4.3.4";

/// Whether `key` signed the certificate.
pub(crate) fn is_signed_by(certificate: &X509Certificate<'_>, key: &SubjectPublicKeyInfo<'_>) -> bool {
    match ecdsa(key, &certificate.signature_algorithm) {
        Some(algorithm) => is_valid(algorithm, key, certificate.tbs_certificate.as_ref(), &certificate.signature_value.data),
        None => certificate.verify_signature(Some(key)).is_ok(),
    }
}

/// Checks that a request was signed by its own key.
///
/// # Errors
/// When the signature is wrong, or its algorithm is not supported.
pub(super) fn check_request(request: &X509CertificationRequest<'_>) -> Result<(), &'static str> {
    let info = &request.certification_request_info;
    let is_signed = match ecdsa(&info.subject_pki, &request.signature_algorithm) {
        Some(algorithm) => is_valid(algorithm, &info.subject_pki, info.raw, &request.signature_value.data),
        None => match request.verify_signature() {
            Err(X509Error::SignatureUnsupportedAlgorithm) => {
                return Err(
                    "the request uses an unsupported curve or signature algorithm; use RSA, P-256, P-384 or P-521 with SHA-256, \
                            SHA-384 or SHA-512, or Ed25519",
                );
            }
            verified => verified.is_ok(),
        },
    };
    if is_signed { Ok(()) } else { Err("request signature invalid") }
}

/// The algorithm, for the combinations that `x509-parser` lacks.
fn ecdsa(key: &SubjectPublicKeyInfo<'_>, signed_with: &AlgorithmIdentifier<'_>) -> Option<&'static EcdsaVerificationAlgorithm> {
    let curve = key.algorithm.parameters.as_ref()?.as_oid().ok()?.to_id_string();
    match (curve.as_str(), signed_with.algorithm.to_id_string().as_str()) {
        (P256, SHA512) => Some(&signature::ECDSA_P256_SHA512_ASN1),
        (P384, SHA512) => Some(&signature::ECDSA_P384_SHA512_ASN1),
        (P521, SHA256) => Some(&signature::ECDSA_P521_SHA256_ASN1),
        (P521, SHA384) => Some(&signature::ECDSA_P521_SHA384_ASN1),
        (P521, SHA512) => Some(&signature::ECDSA_P521_SHA512_ASN1),
        _ => None,
    }
}

fn is_valid(
    algorithm: &'static EcdsaVerificationAlgorithm,
    key: &SubjectPublicKeyInfo<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    UnparsedPublicKey::new(algorithm, &key.subject_public_key.data).verify(message, signature).is_ok()
}
