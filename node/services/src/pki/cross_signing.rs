//! The subject and key identifier that a renewed or cross-signed CA certificate must preserve, so that the certificates it has
//! issued still verify.

use rcgen::{CertificateParams, DistinguishedName, DnType, DnValue, KeyIdMethod};
use x509_parser::der_parser::asn1_rs::Tag;
use x509_parser::extensions::ParsedExtension;
use x509_parser::x509::X509Name;

/// How the certificates that an authority has issued refer to it.
pub(crate) struct IssuerIdentity {
    /// Its subject, with the order and string types of the attributes (RFC 5280, 4.1.2.6).
    subject: Option<DistinguishedName>,
    /// Its subject key identifier (RFC 5280, 4.2.1.2).
    key_id: Option<Vec<u8>>,
}

impl IssuerIdentity {
    /// From the subject and the extensions of its certificate or request.
    pub(super) fn new<'a, 'b: 'a>(
        subject: &X509Name<'_>,
        mut extensions: impl Iterator<Item = &'a ParsedExtension<'b>>,
    ) -> IssuerIdentity {
        let key_id = extensions.find_map(|extension| match extension {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
            _ => None,
        });
        IssuerIdentity { subject: exact_name(subject), key_id }
    }

    /// Puts the key identifier into a new certificate, and the subject if `keeps_subject`.
    pub(super) fn apply(&self, params: &mut CertificateParams, keeps_subject: bool) {
        if let Some(id) = &self.key_id {
            params.key_identifier_method = KeyIdMethod::PreSpecified(id.clone());
        }
        if let Some(subject) = self.subject.as_ref().filter(|_| keeps_subject) {
            params.distinguished_name = subject.clone();
        }
    }
}

fn exact_name(name: &X509Name<'_>) -> Option<DistinguishedName> {
    let mut exact = DistinguishedName::new();
    for attribute in name.iter_attributes() {
        let oid: Vec<u64> = attribute.attr_type().iter()?.collect();
        let text = attribute.as_str().ok()?;
        let value = match attribute.attr_value().header.tag() {
            Tag::PrintableString => DnValue::PrintableString(text.try_into().ok()?),
            Tag::Ia5String => DnValue::Ia5String(text.try_into().ok()?),
            _ => DnValue::Utf8String(text.to_owned()),
        };
        exact.push(DnType::from_oid(&oid), value);
    }
    Some(exact)
}
