//! Conventions that proxies, HTTP libraries, text editors and OpenSSH rely on.

use super::curl::curl;
use super::vault::Client;
use super::{JSON, start_node};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn conditional_requests_follow_rfc_9110_and_streams_are_not_buffered() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    let secret = "/api/v1/environments/production/secrets/a";
    let put = async |conditions: &[&str]| {
        let headers = conditions.iter().flat_map(|condition| ["--header", *condition]);
        let arguments: Vec<&str> = ["--request", "PUT", "--header", &token].into_iter().chain(JSON).chain(headers).collect();
        curl(&cluster, 0, secret, &arguments, br#"{"value":"a"}"#).await.code
    };
    let cases: [(&[&str], u16); 10] = [
        (&["if-match: *"], 412),
        (&["if-none-match: *"], 200),
        (&["if-match: *"], 200),
        (&[r#"if-match: W/"2""#], 412),
        (&[r#"if-match: "other""#], 412),
        (&[r#"if-match: "1", "3""#], 412),
        (&[r#"if-match: "1", W/"5", "2""#], 200),
        (&[r#"if-match: "3""#, r#"if-match: "9""#], 200),
        (&["if-match: four"], 400),
        (&[r#"if-match: "4""#], 200),
    ];
    for (conditions, expected) in cases {
        assert_eq!(put(conditions).await, expected, "{conditions:?}");
    }
    assert_eq!(curl(&cluster, 0, secret, &["--header", &token, "--header", "if-none-match: *"], b"").await.code, 304);
    let anonymous = [&["--request", "PUT", "--header", r#"if-match: W/"1""#][..], &JSON].concat();
    assert_eq!(curl(&cluster, 0, secret, &anonymous, br#"{"value":"a"}"#).await.code, 401, "authentication comes first");

    for accept in ["accept: text/event-stream", "accept: application/x-ndjson"] {
        let arguments = ["--header", &token, "--header", accept, "--max-time", "2"];
        let watch = curl(&cluster, 0, "/api/v1/environments/production/watch", &arguments, b"").await;
        assert_eq!(watch.headers["x-accel-buffering"], "no", "{accept}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_comments_accept_any_line_ending_and_certificates_without_principals_get_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &token);
    for (comment, newline) in [("#", "\r"), ("//", "\r"), ("#", "\r\n"), ("#", "\n")] {
        let policy =
            format!("{comment} shop{newline}path \"secret/data/app/*\" {{{newline}capabilities = [\"deny\"]{newline}}}\n");
        root.expect_ok("PUT", "sys/policies/acl/shop", json!({ "policy": policy }), &[]).await;
        let stored = curl(&cluster, 0, "/api/v1/policies/shop", &["--header", &token], b"").await;
        assert!(stored.body.contains("app/*"), "{policy:?}: {stored:?}");
    }

    root.expect_ok("POST", "sys/mounts/ssh", json!({ "type": "ssh" }), &[]).await;
    root.expect_ok("POST", "ssh/config/ca", json!({ "key_type": "ed25519" }), &[]).await;
    let role = json!({ "key_type": "ca", "allow_host_certificates": true, "allowed_domains": "*" });
    root.expect_ok("POST", "ssh/roles/hosts", role, &[]).await;
    let mut request = json!({ "cert_type": "host", "key_type": "ed25519" });
    let issued = root.expect_ok("POST", "ssh/issue/hosts", request.clone(), &[]).await;
    assert!(issued["warnings"][0].as_str().unwrap().contains("no principals"));
    request["valid_principals"] = "db.example.com".into();
    assert_eq!(root.expect_ok("POST", "ssh/issue/hosts", request, &[]).await["warnings"], Value::Null);
}
