//! AWS KMS: the errors when the service refuses a request, does not respond, or is unreachable.

use std::sync::Arc;
use std::time::Duration;

use node_adapters::{http_client, stores::StoreContext};
use node_kms::aws::AwsKms;
use node_kms::{AwsSettings, Context, Kms, KmsError, Timeouts};
use storage_crypto::{Key, KmsReference, OsEntropy};

const VARIABLES: &[(&str, &str)] = &[
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("AWS_REGION", "eu-west-1"),
    ("AWS_ACCESS_KEY_ID", "AKIDTEST"),
    ("AWS_SECRET_ACCESS_KEY", "not-a-secret"),
];

/// A node that has all of `VARIABLES` but `missing`.
pub(crate) fn node_without(missing: &'static str) -> StoreContext {
    let find = move |name: &str| VARIABLES.iter().find(|pair| pair.0 == name && name != missing).map(|pair| pair.1.to_owned());
    StoreContext::new(http_client::builder().no_proxy(), Arc::new(|| 0)).with_variables(Arc::new(find))
}

pub(crate) async fn connect(key_id: &str, endpoint: &str) -> AwsKms {
    AwsKms::connect(&settings(key_id, endpoint), node_without("")).await.unwrap()
}

fn settings(key_id: &str, endpoint: &str) -> AwsSettings {
    let timeouts = Timeouts { attempt: Duration::from_secs(2), operation: Duration::from_secs(5) };
    AwsSettings { key_id: key_id.to_owned(), region: None, endpoint: Some(endpoint.to_owned()), timeouts }
}

/// A loopback address with a closed port.
pub(crate) fn closed_endpoint() -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    format!("http://{}", listener.local_addr().unwrap())
}

#[tokio::test]
async fn a_server_that_never_responds_times_out() {
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", silent.local_addr().unwrap());
    let timeouts = Timeouts { attempt: Duration::from_millis(200), operation: Duration::from_millis(500) };
    let settings = AwsSettings { timeouts, ..settings("alias/holdfast", &endpoint) };
    let kms = AwsKms::connect(&settings, node_without("")).await.unwrap();
    let error = kms.decrypt(&[1; 64], &Context::for_cluster([1; 16])).await.unwrap_err();
    assert_eq!(error, KmsError::TimedOut { endpoint, after: Duration::from_millis(500) });
    assert!(error.is_transient());
}

#[tokio::test]
async fn the_error_for_a_closed_port_names_the_endpoint() {
    let endpoint = closed_endpoint();
    let kms = connect("alias/holdfast", &endpoint.replace("://", "://user:hunter2@")).await;
    let error = kms.decrypt(&[1; 64], &Context::for_cluster([1; 16])).await.unwrap_err();
    assert!(matches!(&error, KmsError::Unreachable { endpoint: named, .. } if *named == endpoint), "{error}");
    assert!(error.is_transient() && !error.to_string().contains("hunter2"), "{error}");
}

#[tokio::test]
async fn missing_credentials_and_a_missing_region_have_clear_errors() {
    let kms = AwsKms::connect(&settings("alias/holdfast", &closed_endpoint()), node_without("AWS_ACCESS_KEY_ID")).await.unwrap();
    let error = kms.encrypt(&Key::generate(&OsEntropy), &Context::for_cluster([1; 16])).await.unwrap_err();
    assert!(matches!(error, KmsError::Credentials(_)), "{error}");
    assert!(error.to_string().contains("check the role of this machine") && !error.is_transient(), "{error}");
    let error = AwsKms::connect(&settings("alias/holdfast", &closed_endpoint()), node_without("AWS_REGION"))
        .await
        .map(|_| ())
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "the key management service is not configured: no region: name it in the settings or in AWS_REGION"
    );
}

/// The service's response is untrusted data: it is mapped by its error code, and no part of the key is repeated.
#[tokio::test]
async fn service_errors_are_distinguished_by_their_code() {
    for (status, code, expected) in [
        (400, "AccessDeniedException", "may not be used for kms:Encrypt by this node's identity"),
        (400, "UnrecognizedClientException", "no usable credentials"),
        (400, "NotFoundException", "has no key alias/holdfast"),
        (400, "DisabledException", "enable it, or cancel its deletion"),
        (400, "KMSInvalidStateException", "enable it, or cancel its deletion"),
        (400, "IncorrectKeyException", "belongs to another key or another cluster"),
        (400, "InvalidCiphertextException", "belongs to another key or another cluster"),
        (400, "ThrottlingException", "is busy"),
        (500, "KMSInternalException", "is busy"),
        (400, "SomethingNew", "refused: SomethingNew: because"),
    ] {
        let endpoint = serve_fixed(status, format!(r#"{{"__type":"{code}","message":"because"}}"#)).await;
        let kms = connect("alias/holdfast", &endpoint).await;
        let key = Key::generate(&OsEntropy);
        let message = kms.encrypt(&key, &Context::for_cluster([1; 16])).await.unwrap_err().to_string();
        assert!(message.contains(expected) && !message.contains(&storage_crypto::hex::encode(key.expose())), "{code}: {message}");
    }
    let endpoint = serve_fixed(200, r#"{"KeyId":"k","Plaintext":"c2hvcnQ="}"#.to_owned()).await;
    let kms = connect("alias/holdfast", &endpoint).await;
    let error = kms.decrypt(&[1; 64], &Context::for_cluster([1; 16])).await.unwrap_err();
    assert!(matches!(error, KmsError::Mismatch { .. }), "five bytes are not a valid seal key: {error}");
}

#[tokio::test]
async fn an_error_that_quotes_the_request_does_not_show_the_seal_key() {
    let quoting = |request: &str| serde_json::json!({ "__type": "Invalid", "message": request.lines().last() }).to_string();
    let kms = connect("k", &serve_with(move |request| (400, quoting(request))).await).await;
    let message = kms.encrypt(&Key::generate(&OsEntropy), &Context::for_cluster([1; 16])).await.unwrap_err().to_string();
    assert!(message.contains(r#""Plaintext":"[redacted]""#), "{message}");
}

/// Manual rotation, as AWS documents it: a new key is created, and the alias is pointed at it.
#[tokio::test]
async fn a_ciphertext_still_decrypts_after_its_alias_moves_to_another_key() {
    let endpoint = serve_with(|request| {
        if request.contains(r#""KeyId""#) {
            return (400, r#"{"__type":"IncorrectKeyException","message":"because"}"#.to_owned());
        }
        (200, format!(r#"{{"KeyId":"the first key","Plaintext":"{}="}}"#, "A".repeat(43)))
    });
    let endpoint = endpoint.await;
    let decrypted = connect("alias/holdfast", &endpoint).await.decrypt(&[1; 64], &Context::for_cluster([1; 16])).await.unwrap();
    assert_eq!(decrypted.expose(), &[0; 32]);
    assert!(connect("alias/holdfast", &endpoint).await.is_rotated(&[1; 64], &Context::for_cluster([1; 16])).await.unwrap());
    // A key that is configured by its id has no such fallback.
    let refused =
        connect("00000000-0000-0000-0000-000000000000", &endpoint).await.decrypt(&[1; 64], &Context::for_cluster([1; 16])).await;
    assert!(matches!(refused, Err(KmsError::Mismatch { .. })));
}

/// Starts a server that gives the same response to every request.
async fn serve_fixed(status: u16, body: String) -> String {
    serve_with(move |_| (status, body.clone())).await
}

/// Starts a server that computes its response from the request.
async fn serve_with(response: impl Fn(&str) -> (u16, String) + Send + 'static) -> String {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = Vec::new();
            let mut buffer = [0; 4096];
            // Read the complete request first: the headers, and a body of the announced length.
            while let Ok(read @ 1..) = stream.read(&mut buffer).await {
                request.extend_from_slice(&buffer[..read]);
                if is_complete(&request) {
                    break;
                }
            }
            let (status, body) = response(&String::from_utf8_lossy(&request));
            let head = "content-type: application/x-amz-json-1.1\r\nconnection: close";
            let response = format!("HTTP/1.1 {status} X\r\n{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            let _ = stream.write_all(response.as_bytes()).await;
        }
    });
    endpoint
}

fn is_complete(request: &[u8]) -> bool {
    let text = String::from_utf8_lossy(request);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length:")?.trim().parse().ok());
    body.len() >= length.unwrap_or(0)
}

#[test]
fn settings_come_from_the_seal_file() {
    let reference = KmsReference {
        key_id: "alias/holdfast".to_owned(),
        region: Some("eu-west-1".to_owned()),
        endpoint: None,
        encrypted_seal_key: vec![1],
    };
    let settings = AwsSettings::from(&reference);
    assert_eq!(
        (settings.key_id.as_str(), settings.region.as_deref(), settings.endpoint),
        ("alias/holdfast", Some("eu-west-1"), None)
    );
    assert!(settings.timeouts.attempt < settings.timeouts.operation);
}
