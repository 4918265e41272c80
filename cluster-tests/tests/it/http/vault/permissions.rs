//! What callers are told at paths that their policies do not name, and how long their logins last.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn who_has_no_right_at_a_path_is_not_told_what_is_there() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let line = |(path, word): (&str, &str)| format!("path {path:?} {{ capabilities = [{word:?}] }}\n");
    let text =
        [("secret/metadata/*", "list"), ("secret/metadata/private", "deny"), ("sys/policies/acl", "list")].map(line).concat();
    root.gets("PUT", "sys/policies/acl/names", json!({ "policy": text }), &[]).await;
    let token = async |policy: &str, uses: u32| {
        let made = json!({ "policies": [policy], "ttl": "1h", "num_uses": uses });
        root.gets("POST", "auth/token/create", made, &[]).await["auth"]["client_token"].as_str().unwrap().to_owned()
    };
    let client = |token: String| Client { cluster: &cluster, token };
    let reader = client(token("names", 0).await);
    let nobody = client(token("default", 0).await);
    assert_eq!(
        reader.gets("LIST", "sys/policies/acl", Value::Null, &[]).await["data"]["keys"],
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
        for (client, code) in [&root, &reader, &nobody].into_iter().zip(codes) {
            assert_eq!(client.ask("LIST", path, Value::Null, &[]).await.code, code, "{path}");
        }
    }
    let device = json!({ "type": "file" });
    assert_eq!(root.is_refused("PUT", "sys/audit/file", device.clone()).await, 400);
    assert_eq!(reader.is_refused("PUT", "sys/audit/file", device).await, 403);

    let last = client(token("names", 1).await).gets("GET", "auth/token/lookup-self", Value::Null, &[]).await;
    assert!(last["data"]["ttl"].as_u64().unwrap() > 3000, "its last use shows how long it would have lasted: {last}");
    let password = json!({ "password": "correct horse battery" });
    let user = json!({ "password": password["password"], "policies": "Names" });
    root.gets("POST", "auth/userpass/users/leo", user, &[]).await;
    let leo = nobody.gets("POST", "auth/userpass/login/leo", password, &[]).await["auth"].clone();
    assert_eq!(leo["renewable"], true);
    assert_eq!(leo["token_policies"], json!(["default", "names"]), "case makes no difference in the names of policies");
    let leo = client(leo["client_token"].as_str().unwrap().to_owned());
    let renewed = leo.gets("POST", "auth/token/renew-self", Value::Null, &[]).await["auth"].clone();
    assert_eq!(
        renewed["metadata"],
        json!({ "username": "leo" }),
        "it lasts as long as it can already, and is renewed all the same"
    );
}
