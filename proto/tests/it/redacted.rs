//! Messages that carry secrets print none of them.

use proto::v1;

#[test]
fn root_token_and_setup_secrets_are_not_printed() {
    let root = v1::RootTokenRequest { current: vec!["hunter2".into()], ttl_ms: 7 };
    let response = v1::RootTokenResponse { token: "hunter2".into(), ..Default::default() };
    let adopt = v1::AdoptRequest { setup_code: "hunter2".into(), ..Default::default() };
    let printed = format!("{root:?} {response:?} {adopt:?}");
    assert!(printed.contains("ttl_ms: 7") && !printed.contains("hunter2"), "{printed}");
}

#[test]
fn wrapped_and_unwrapped_contents_are_not_printed() {
    let wrap = v1::WrapRequest { about: "a letter".into(), contents: "hunter2".into(), ttl_ms: 1 };
    let contents = Some(v1::unwrap_response::Contents::Given("hunter2".into()));
    let printed = format!("{wrap:?} {:?}", v1::UnwrapResponse { contents, ..Default::default() });
    assert!(printed.contains("a letter") && printed.contains("redacted") && !printed.contains("hunter2"), "{printed}");
    // Bytes are printed as text or as numbers.
    assert!(!printed.contains("104, 117"), "{printed}");
}

#[test]
fn values_tokens_and_sink_credentials_are_not_printed() {
    let fields = v1::Fields { json: [("password".to_owned(), "hunter2".to_owned())].into() };
    let kind = v1::value::Kind::Fields(fields.clone());
    let value = v1::Value { kind: Some(kind.clone()) };
    let token = v1::CreateTokenResponse { token: "hunter2".into(), ..Default::default() };
    let webhook = v1::WebhookSink { url: "https://hooks.example.com/hunter2".into(), ..Default::default() };
    let mail = v1::SmtpSink { password: "hunter2".into(), ..Default::default() };
    let printed = format!("{fields:?} {kind:?} {value:?} {token:?} {webhook:?} {mail:?}");
    assert!(printed.contains("CreateTokenResponse") && !printed.contains("hunter2"), "{printed}");
}
