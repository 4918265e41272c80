//! `holdfast transit`: encrypting and signing files with keys that the cluster holds.

use crate::command_line::CliFixture;
use std::fs::{read_to_string, write};

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_encrypted_decrypted_signed_and_verified() {
    let fixture = CliFixture::start(1).await;
    let file_argument = |name: &str, text: &str| {
        write(fixture.file(name), text).unwrap();
        format!("@{}", fixture.file(name).display())
    };
    let text = "4111 1111\n1111 1111\n";
    let order = file_argument("order", text);
    fixture.stdout_of(&["transit", "create", "cards", "-e", "production"]);
    let ciphertext = fixture.stdout_of(&["transit", "encrypt", "cards", &order, "-e", "production"]);
    assert!(ciphertext.starts_with("vault:v1:") && ciphertext.lines().count() == 1, "{ciphertext}");
    fixture.stdout_of(&["transit", "rotate", "cards", "-e", "production"]);
    let plaintext =
        fixture.stdout_of(&["transit", "decrypt", "cards", &file_argument("sealed", &ciphertext), "-e", "production"]);
    assert_eq!(plaintext, text);
    let (code, output) = fixture.code_and_output(&["transit", "encrypt", "cards", "4111", "-e", "production"]);
    assert!(code == Some(2) && output.contains("a value was given on the command line"), "{output}");

    fixture.stdout_of(&["transit", "create", "letters", "--type", "ed25519", "-e", "production"]);
    let shown = fixture.stdout_of(&["transit", "get", "letters", "-e", "production"]);
    assert!(shown.contains("ed25519") && shown.contains("v1"), "{shown}");
    assert_eq!(fixture.stdout_of(&["transit", "list", "-e", "production"]).lines().count(), 3);
    file_argument("signature", &fixture.stdout_of(&["transit", "sign", "letters", &order, "-e", "production"]));
    let signature = fixture.file("signature").display().to_string();
    let verify = |text: &str| {
        fixture.code_and_output(&["transit", "verify", "letters", text, "--signature", &signature, "-e", "production"])
    };
    assert_eq!(verify(&order).0, Some(0));
    assert_eq!(verify(&file_argument("other", "4111 1111")).0, Some(6));
    assert!(read_to_string(&signature).unwrap().starts_with("vault:v1:"));
}
