//! Interoperability with certificate signing requests (CSRs) and certificate authorities that OpenSSL generated.

use super::start_node;
use super::vault::Client;
use serde_json::json;
use std::path::Path;
use std::process::Command;

fn openssl(directory: &Path, arguments: &str) -> String {
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_curve_and_hash_is_verified_and_a_cross_signed_root_keeps_its_certificates_valid() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let folder = directory.path();
    let run = |arguments: &str| openssl(folder, arguments);
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    let key = |curve: &str, file: &str| format!("-newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout {file}");

    run(&format!("req -x509 {} -sha512 -subj /CN=New -days 30 -out new.pem", key("P-521", "new.key")));
    root.expect_ok("POST", "sys/mounts/pki", json!({ "type": "pki" }), &[]).await;
    root.expect_ok("POST", "pki/config/ca", json!({ "pem_bundle": read("new.pem") + &read("new.key") }), &[]).await;
    let sign = async |csr: String| root.send("POST", "pki/sign-verbatim", json!({ "csr": csr, "ttl": "1h" }), &[]).await;
    for (curve, hash) in ["P-256", "P-384", "P-521"].into_iter().flat_map(|curve| [256, 384, 512].map(|hash| (curve, hash))) {
        let csr = run(&format!("req -new {} -sha{hash} -subj /CN=a.example.org", key(curve, "leaf.key")));
        let signed = sign(csr).await;
        assert_eq!(signed.code, 200, "{curve}, SHA-{hash}: {signed:?}");
        std::fs::write(folder.join("leaf.pem"), signed.json()["data"]["certificate"].as_str().unwrap()).unwrap();
        run("verify -CAfile new.pem leaf.pem");
    }

    // Java and Windows tools write the legacy PEM label, a byte order mark and CRLF line endings.
    let old_label = run("req -new -newhdr -key leaf.key -sha512 -subj /CN=a.example.org");
    assert!(old_label.contains("NEW CERTIFICATE REQUEST"));
    assert_eq!(sign(format!("\u{feff}{}", old_label.replace('\n', "\r\n"))).await.code, 200);

    run("req -new -key leaf.key -sha512 -subj /CN=a.example.org -outform DER -out request.der");
    let mut der = std::fs::read(folder.join("request.der")).unwrap();
    *der.last_mut().unwrap() ^= 1;
    std::fs::write(folder.join("request.der"), der).unwrap();
    assert_eq!(sign(run("req -inform DER -in request.der")).await.code, 400, "the signature is wrong");

    for subject in ["/C=DE/O=Shop/CN=Old", "/CN=Old/O=Shop/C=DE"] {
        run(&format!("req -x509 {} -subj {subject} -days 10 -out old.pem", key("P-256", "old.key")));
        run("req -x509 -key leaf.key -subj /CN=a.example.org -CA old.pem -CAkey old.key -days 1 -out leaf.pem");
        let signed = root.expect_ok("POST", "pki/root/sign-self-issued", json!({ "certificate": read("old.pem") }), &[]).await;
        std::fs::write(folder.join("cross.pem"), signed["data"]["certificate"].as_str().unwrap()).unwrap();
        run("verify -CAfile new.pem -untrusted cross.pem leaf.pem");
    }
}
