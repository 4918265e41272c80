//! The responses that callers get at paths that their policies do not cover, and the lifetime of their tokens.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_without_permission_cannot_learn_whether_a_path_exists() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let line = |(path, capability): (&str, &str)| format!("path {path:?} {{ capabilities = [{capability:?}] }}\n");
    let text =
        [("secret/metadata/*", "list"), ("secret/metadata/private", "deny"), ("sys/policies/acl", "list")].map(line).concat();
    root.expect_ok("PUT", "sys/policies/acl/names", json!({ "policy": text }), &[]).await;
    let token = async |policy: &str, uses: u32| {
        let request = json!({ "policies": [policy], "ttl": "1h", "num_uses": uses });
        root.expect_ok("POST", "auth/token/create", request, &[]).await["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let client = |token: String| Client { cluster: &cluster, token };
    let reader = client(token("names", 0).await);
    let unprivileged = client(token("default", 0).await);
    assert_eq!(
        reader.expect_ok("LIST", "sys/policies/acl", Value::Null, &[]).await["data"]["keys"],
        json!(["default", "names", "root"])
    );
    for (path, codes) in [
        ("secret/metadata/app", [200, 200, 403]),
        ("secret/metadata/none", [404, 404, 403]),
        ("secret/metadata/private", [404, 403, 403]),
        ("secret", [404, 403, 403]),
        ("nowhere/metadata", [404, 403, 403]),
        ("sys/policies/acl", [200, 200, 403]),
    ] {
        for (client, code) in [&root, &reader, &unprivileged].into_iter().zip(codes) {
            assert_eq!(client.send("LIST", path, Value::Null, &[]).await.code, code, "{path}");
        }
    }
    let device = json!({ "type": "file" });
    assert_eq!(root.expect_error("PUT", "sys/audit/file", device.clone()).await, 400);
    assert_eq!(reader.expect_error("PUT", "sys/audit/file", device).await, 403);

    let last = client(token("names", 1).await).expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await;
    assert!(last["data"]["ttl"].as_u64().unwrap() > 3000, "a lookup on the token's last use still shows its TTL: {last}");
    let password = json!({ "password": "correct horse battery" });
    let user = json!({ "password": password["password"], "policies": "Names" });
    root.expect_ok("POST", "auth/userpass/users/leo", user, &[]).await;
    let leo = unprivileged.expect_ok("POST", "auth/userpass/login/leo", password, &[]).await["auth"].clone();
    assert_eq!(leo["renewable"], true);
    assert_eq!(leo["token_policies"], json!(["default", "names"]), "policy names are case-insensitive");
    let leo = client(leo["client_token"].as_str().unwrap().to_owned());
    let renewed = leo.expect_ok("POST", "auth/token/renew-self", Value::Null, &[]).await["auth"].clone();
    assert_eq!(
        renewed["metadata"],
        json!({ "username": "leo" }),
        "renewal succeeds although the token is already at its maximum TTL"
    );
}
