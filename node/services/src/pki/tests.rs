//! Certificates that other programs accept.

use super::*;
use node_domain::areas::pki::{
    Authority, Certificate, KeyFamily, PkiKeyKind, PkiRole, PkiTerms, Rank, Subject, SubjectPart, Usages, Wish,
};
use node_domain::ids::Stamp;
use std::sync::Arc;
use storage_crypto::entropy::OsEntropy;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::revocation_list::CertificateRevocationList;

const NOW: Stamp = Stamp(1_790_000_000_000_000);

fn wish(kind: PkiKeyKind, common_name: &str, rank: Rank) -> Wish {
    let subject = Subject::from([(SubjectPart::CommonName, common_name.to_owned()), (SubjectPart::Country, "DE".to_owned())]);
    let usages = Usages::parse(&["DigitalSignature".into()], &["ServerAuth".into()]).unwrap();
    Wish { subject, rank, usages, ..Wish::of(kind) }
}

#[test]
fn a_request_is_signed_for_its_key_and_names_and_its_revocation_is_on_the_list() {
    let any = Rank::Authority { path_length: None, domains: Vec::new() };
    for family in [KeyFamily::Ec, KeyFamily::Ed25519, KeyFamily::Rsa] {
        let kind = PkiKeyKind { family, bits: family.sizes()[0] };
        let (root_key, own_key) = (Key::draw(kind).unwrap(), Key::draw(kind).unwrap());
        assert_eq!((root_key.kind(), Key::open(root_key.der()).unwrap().id()), (Ok(kind), root_key.id()));
        let boundless = PkiRole::boundless(None);
        let crl_urls = vec!["http://a/{{issuer_id}}/crl".into()];
        let terms = PkiTerms { crl_urls, issuing_urls: vec!["http://a/ca".into()], ..PkiTerms::default() };
        let draft = boundless.draft(&wish(kind, "Root of all", any.clone()), NOW, None).unwrap();
        let der = root(&draft, &root_key, &terms, &serial(&OsEntropy)).unwrap();
        let root = issuer(&der, "").unwrap();
        assert_eq!((root.subject.as_str(), &root.key), ("Root of all", &root_key.id()));
        check_issuer(&root, &root_key).unwrap();
        assert!(check_issuer(&root, &own_key).is_err(), "another key");

        let draft = boundless.draft(&wish(kind, "a.example.org", Rank::Leaf), NOW, None).unwrap();
        let text = crate::transit::pem("CERTIFICATE REQUEST", &request(&draft, &own_key).unwrap());
        let asked = requested(&text).unwrap();
        assert_eq!((asked.wish.names.as_slice(), asked.left_out), (&["a.example.org".to_owned()][..], None));
        let number = serial(&OsEntropy);
        let signed = sign(&draft, &asked.key, (&root, &root_key), &terms, &number).unwrap();
        let (_, parsed) = X509Certificate::from_der(&signed).unwrap();
        let (_, above) = X509Certificate::from_der(&der).unwrap();
        parsed.verify_signature(Some(above.public_key())).unwrap();
        assert_eq!((parsed.issuer().as_raw(), parsed.raw_serial_as_string()), (above.subject().as_raw(), number.to_string()));
        assert!(!parsed.is_ca() && issuer(&signed, "").is_err());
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
        let list = crl(&authority, &root, &root_key).unwrap();
        let (_, list) = CertificateRevocationList::from_der(&list).unwrap();
        assert_eq!(list.iter_revoked_certificates().count(), 1);
    }
}

#[test]
fn what_cannot_be_read_is_refused_and_not_repeated() {
    for text in ["", "hunter2", "-----BEGIN PRIVATE KEY-----\naHVudGVyMg==\n-----END PRIVATE KEY-----\n"] {
        let refused = bundle(text).err().unwrap();
        assert!(!refused.contains("hunter2") && !refused.contains("aHVudGVyMg"), "{refused}");
        assert!(requested(text).is_err() && self_issued(text).is_err());
    }
}
