//! Certificates that other programs accept.

use super::*;
use node_domain::areas::pki::{
    Authority, Certificate, CertificateKind, CertificateSpec, KeyFamily, PkiKeyKind, PkiRole, PkiSettings, Subject, SubjectPart,
    Usages,
};
use node_domain::ids::Stamp;
use std::sync::Arc;
use storage_crypto::entropy::OsEntropy;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::revocation_list::CertificateRevocationList;

const NOW: Stamp = Stamp(1_790_000_000_000_000);

fn spec_for(kind: PkiKeyKind, common_name: &str, rank: CertificateKind) -> CertificateSpec {
    let subject = Subject::from([(SubjectPart::CommonName, common_name.to_owned()), (SubjectPart::Country, "DE".to_owned())]);
    let usages = Usages::parse(&["DigitalSignature".into()], &["ServerAuth".into()]).unwrap();
    CertificateSpec { subject, rank, usages, ..CertificateSpec::new(kind) }
}

#[test]
fn a_request_is_signed_for_its_key_and_names_and_its_revocation_is_on_the_list() {
    let any = CertificateKind::Authority { path_length: None, domains: Vec::new() };
    for family in [KeyFamily::Ec, KeyFamily::Ed25519, KeyFamily::Rsa] {
        let kind = PkiKeyKind { family, bits: family.sizes()[0] };
        let root_key = Key::generate(kind).unwrap();
        let own_key = Key::generate(kind).unwrap();
        assert_eq!((root_key.kind(), Key::from_der(root_key.der()).unwrap().id()), (Ok(kind), root_key.id()));
        let boundless = PkiRole::unrestricted(None);
        let crl_urls = vec!["http://a/{{issuer_id}}/crl".into()];
        let terms = PkiSettings { crl_urls, issuing_urls: vec!["http://a/ca".into()], ..PkiSettings::default() };
        let draft = boundless.draft(&spec_for(kind, "Root of all", any.clone()), NOW, None).unwrap();
        let der = self_sign(&draft, &root_key, &terms, &random_serial(&OsEntropy)).unwrap();
        let root = parse_issuer(&der, "").unwrap();
        assert_eq!((root.subject.as_str(), &root.key), ("Root of all", &root_key.id()));
        check_issuer(&root, &root_key).unwrap();
        assert!(check_issuer(&root, &own_key).is_err(), "another key");

        let draft = boundless.draft(&spec_for(kind, "a.example.org", CertificateKind::Leaf), NOW, None).unwrap();
        let text = crate::transit::pem("CERTIFICATE REQUEST", &create_csr(&draft, &own_key).unwrap());
        let asked = parse_csr(&text).unwrap();
        assert_eq!((asked.spec.names.as_slice(), asked.unsupported), (&["a.example.org".to_owned()][..], None));
        let number = random_serial(&OsEntropy);
        let signed = sign(&draft, &asked.key, &root, &root_key, &terms, &number).unwrap();
        let (_, parsed) = X509Certificate::from_der(&signed).unwrap();
        let (_, above) = X509Certificate::from_der(&der).unwrap();
        parsed.verify_signature(Some(above.public_key())).unwrap();
        assert_eq!((parsed.issuer().as_raw(), parsed.raw_serial_as_string()), (above.subject().as_raw(), number.to_string()));
        assert!(!parsed.is_ca() && parse_issuer(&signed, "").is_err());
        let says = |der: &[u8], text: &str| der.windows(text.len()).any(|part| part == text.as_bytes());
        assert!(says(&signed, &format!("http://a/{}/crl", root.id)) && says(&der, "http://a/ca") && !says(&der, "{{issuer"));

        let mut authority = Authority::default();
        authority.certificates.insert(
            number.clone(),
            Arc::new(Certificate {
                serial: number,
                issuer: root.id.clone(),
                role: None,
                name: String::new(),
                der: signed.into(),
                begins: NOW,
                ends: NOW,
                revoked: Some(NOW),
                request: [0; 16],
            }),
        );
        let list = sign_crl(&authority, &root, &root_key).unwrap();
        let (_, list) = CertificateRevocationList::from_der(&list).unwrap();
        assert_eq!(list.iter_revoked_certificates().count(), 1);
    }
}

#[test]
fn what_cannot_be_read_is_refused_and_not_repeated() {
    for text in ["", "hunter2", "-----BEGIN PRIVATE KEY-----\naHVudGVyMg==\n-----END PRIVATE KEY-----\n"] {
        let refused = parse_bundle(text).err().unwrap();
        assert!(!refused.contains("hunter2") && !refused.contains("aHVudGVyMg"), "{refused}");
        assert!(parse_csr(text).is_err() && parse_self_issued(text).is_err());
    }
}
