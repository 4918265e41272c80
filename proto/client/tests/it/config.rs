//! Which configurations the client accepts, and the errors for the others.

use proto_client::{Client, ClientConfig, ConfigError, Identity, Token};
use zeroize::Zeroizing;

/// The error for a configuration, if any. No node is contacted, because only the first call connects.
async fn config_error(config: ClientConfig) -> Option<ConfigError> {
    Client::connect(config).await.err()
}

#[test]
fn nothing_secret_is_printed() {
    let identity = Identity { certificate_pem: b"certificate".to_vec(), key_pem: Zeroizing::new(b"private".to_vec()) };
    let token = Token::parse("hf_topsecret").unwrap();
    let config =
        ClientConfig { token: Some(token.clone()), identity: Some(identity.clone()), ..ClientConfig::new(["https://a:1"]) };
    let printed = format!("{config:?} {token:?} {identity:?}");
    assert!(!printed.contains("topsecret") && !printed.contains("private"));
}

#[test]
fn a_token_is_trimmed_and_otherwise_parsed_strictly() {
    assert_eq!(Token::parse(" hf_a\n").unwrap().expose(), "hf_a");
    assert_eq!(Token::parse(" \n").unwrap_err(), ConfigError::Token);
    // Docker's --env-file and `set` of Windows keep quotes.
    for text in ["hf a", "\"hf_a\"", "'hf_a'"] {
        assert_eq!(Token::parse(text).unwrap_err(), ConfigError::Token);
    }
}

#[tokio::test]
async fn a_token_is_never_sent_in_plaintext_to_a_remote_host() {
    let token = Some(Token::parse("hf_a").unwrap());
    let config = |endpoint| ClientConfig { token: token.clone(), ..ClientConfig::new([endpoint]) };
    assert!(config_error(config("http://10.0.0.1:7100")).await.is_some());
    assert_eq!(config_error(config("http://127.0.0.1:7100")).await, None);
    assert_eq!(config_error(config("http://[::1]:7100")).await, None);
}

#[tokio::test]
async fn an_endpoint_is_needed_and_a_ca_file_is_not() {
    let has_trust_store = !rustls_native_certs::load_native_certs().certs.is_empty();
    let expected = (!has_trust_store).then(|| ConfigError::NoCa("https://a:1".into()));
    assert_eq!(config_error(ClientConfig::new(["https://a:1"])).await, expected);
    assert_eq!(config_error(ClientConfig::new(Vec::<String>::new())).await, Some(ConfigError::NoEndpoint));
    assert!(config_error(ClientConfig::new(["ftp://a:1"])).await.is_some());
}

#[tokio::test]
async fn an_unusable_key_is_reported_without_its_contents() {
    let own = rcgen::generate_simple_self_signed(["ana".to_owned()]).unwrap();
    let other = rcgen::generate_simple_self_signed(["ana".to_owned()]).unwrap();
    let certificate = own.cert.pem();
    let key = own.signing_key.serialize_pem();
    let with = |key: &str| ClientConfig {
        ca_pem: Some(certificate.clone().into_bytes()),
        identity: Some(Identity {
            certificate_pem: certificate.clone().into_bytes(),
            key_pem: Zeroizing::new(key.as_bytes().to_vec()),
        }),
        ..ClientConfig::new(["https://node-1:7100"])
    };
    assert_eq!(config_error(with(&key)).await, None);
    for (key, named) in [
        (key.replace('\n', ""), "line breaks"),
        (key.replace("PRIVATE", "ENCRYPTED PRIVATE"), "password"),
        (certificate.clone(), "the file contains none"),
        (other.signing_key.serialize_pem(), "does not match the client certificate"),
    ] {
        let Some(ConfigError::Endpoint { reason, .. }) = config_error(with(&key)).await else {
            panic!("the key was accepted: {named}")
        };
        // The library shows bytes as numbers.
        assert!(reason.contains(named) && !reason.contains(|sign: char| sign.is_ascii_digit()), "{reason}");
    }
}
