//! The main workflows of Vault clients. `cluster-tests/drills/compat.sh` compares the full API with a real OpenBao.

mod access_control;
mod databases;
mod fields;
mod groups;
mod identities;
mod kubernetes;
mod ldap;
mod login_limits;
mod namespaces;
mod oidc;
mod permissions;
mod policies;
mod read_back;
mod roles;
mod sso_setup;
mod unconfirmed_policies;

use super::curl::{Response, curl};
use super::start_node;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use cluster_tests::processes::ProcessCluster;
use serde_json::{Value, json};

pub(super) struct Client<'a> {
    pub(super) cluster: &'a ProcessCluster,
    pub(super) token: String,
}

impl<'a> Client<'a> {
    /// Creates a client from a bare token or from an `authorization` header.
    pub(super) fn new(cluster: &'a ProcessCluster, header: &str) -> Client<'a> {
        Client { cluster, token: header.rsplit(' ').next().unwrap().to_owned() }
    }
}

impl Client<'_> {
    pub(super) async fn send(&self, method: &str, path: &str, body: Value, extra: &[&str]) -> Response {
        let token = format!("x-vault-token: {}", self.token);
        let arguments = [&["--request", method, "--data-binary", "@-", "--header", &token][..], extra].concat();
        let body = if body.is_null() { String::new() } else { body.to_string() };
        curl(self.cluster, 0, &format!("/v1/{path}"), &arguments, body.as_bytes()).await
    }

    /// Writes a native policy. An administrator with Vault policies may grant it only if they hold it.
    pub(super) async fn put_native_policy(&self, name: &str) {
        let rules = json!({ "rules": [{ "environment": "production", "path": format!("{name}/*"), "capabilities": ["read"] }] });
        let token = format!("authorization: Bearer {}", self.token);
        let arguments = [&["--request", "PUT", "--header", &token][..], &super::JSON].concat();
        let response = curl(self.cluster, 0, &format!("/api/v1/policies/{name}"), &arguments, rules.to_string().as_bytes()).await;
        assert_eq!(response.code, 200, "{response:?}");
    }

    /// Sends a request, asserts that it succeeds, and returns the JSON body (null for status 204).
    pub(super) async fn expect_ok(&self, method: &str, path: &str, body: Value, extra: &[&str]) -> Value {
        let response = self.send(method, path, body, extra).await;
        assert!(response.code < 300, "{method} {path}: {response:?}");
        if response.code == 204 { Value::Null } else { response.json() }
    }

    /// Sends a request, asserts that it fails with a Vault error body, and returns the status.
    pub(super) async fn expect_error(&self, method: &str, path: &str, body: Value) -> u16 {
        let response = self.send(method, path, body, &[]).await;
        assert!(response.code >= 400 && response.json().get("errors").is_some(), "{method} {path}: {response:?}");
        response.code
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_clients_get_the_responses_and_errors_that_they_expect() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);

    assert_eq!(root.expect_ok("GET", "sys/health", Value::Null, &[]).await["sealed"], false);
    // On an empty cluster, KV version 1 can be mounted at `secret/`. Removing that mount restores version 2.
    root.expect_ok("POST", "sys/mounts/secret", json!({ "type": "kv" }), &[]).await;
    root.expect_ok("POST", "secret/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(root.expect_ok("GET", "secret/note", Value::Null, &[]).await["data"], json!({ "a": 1 }));
    root.expect_ok("DELETE", "sys/mounts/secret", Value::Null, &[]).await;
    root.expect_ok("POST", "sys/mounts/secret", json!({ "type": "kv-v2" }), &[]).await;
    let secret = json!({ "data": { "password": "one" }, "options": { "cas": 0 } });
    assert_eq!(root.expect_ok("POST", "secret/data/app/db", secret.clone(), &[]).await["data"]["version"], 1);
    assert_eq!(root.expect_error("POST", "secret/data/app/db", secret).await, 400);
    assert_eq!(
        root.expect_error("POST", "sys/mounts/secret", json!({ "type": "kv" })).await,
        400,
        "the mount would hide an existing secret"
    );
    let staging = ["--header", "x-vault-namespace: staging"];
    assert_eq!(root.send("GET", "secret/data/app/db", Value::Null, &staging).await.code, 404);
    root.expect_ok("DELETE", "secret/metadata/app/db", Value::Null, &[]).await;
    let recreated = root.expect_ok("POST", "secret/data/app/db", json!({ "data": { "password": "two" } }), &[]).await;
    assert_eq!(recreated["data"]["version"], 1, "version numbers start at 1 again");
    assert_eq!(root.expect_ok("LIST", "secret/metadata/app", Value::Null, &[]).await["data"]["keys"], json!(["db"]));

    let text = "path \"secret/data/app/*\" {\n  capabilities = [\"read\"]\n}\n";
    root.expect_ok("PUT", "sys/policies/acl/app", json!({ "policy": text }), &[]).await;
    assert_eq!(root.expect_ok("GET", "sys/policies/acl/app", Value::Null, &[]).await["data"]["policy"], text);
    let early_policy = json!({ "policy": "path \"later/*\" { capabilities = [\"read\", \"list\"] }" });
    root.expect_ok("PUT", "sys/policies/acl/early", early_policy, &[]).await;
    let custom_id = json!({ "id": "a-text-of-my-own", "policies": ["early"], "ttl": "1h" });
    let created = root.expect_ok("POST", "auth/token/create", custom_id, &[]).await;
    assert_eq!(created["auth"]["client_token"], "a-text-of-my-own");
    assert!(created["warnings"].to_string().contains("a custom token ID can be guessed"), "{created}");
    let early_client = Client { cluster: &cluster, token: "a-text-of-my-own".into() };
    let kv_v2 = json!({ "type": "kv", "options": { "version": "2" } });
    assert_eq!(early_client.expect_error("POST", "sys/mounts/secret", kv_v2).await, 403);
    root.expect_ok("POST", "sys/mounts/later", json!({ "type": "kv" }), &[]).await;
    root.expect_ok("POST", "later/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(
        early_client.expect_ok("GET", "later/note", Value::Null, &[]).await["data"]["a"],
        1,
        "a policy applies to a mount that is created later"
    );

    let wrap = ["--header", "x-vault-wrap-ttl: 60s"];
    let wrapped = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["app"], "ttl": "1h" }), &wrap).await;
    let recipient = Client { cluster: &cluster, token: wrapped["wrap_info"]["token"].as_str().unwrap().to_owned() };
    let created = recipient.expect_ok("POST", "sys/wrapping/unwrap", Value::Null, &[]).await;
    assert_eq!(recipient.expect_error("POST", "sys/wrapping/unwrap", Value::Null).await, 400, "it can be unwrapped only once");

    let reader = Client { cluster: &cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(reader.expect_ok("GET", "secret/data/app/db", Value::Null, &[]).await["data"]["data"]["password"], "two");
    let renewed = reader.expect_ok("POST", "auth/token/renew-self", json!({ "increment": "20s" }), &[]).await;
    let remaining_ttl = reader.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["ttl"].as_u64();
    assert_eq!(
        (&renewed["auth"]["lease_duration"], remaining_ttl > Some(20)),
        (&json!(20), true),
        "the TTL is at least the increment"
    );
    // Vault's command line first asks where a path is mounted. No policy is needed for that.
    let bare = json!({ "policies": ["app"], "no_default_policy": true, "ttl": "1h" });
    let bare = root.expect_ok("POST", "auth/token/create", bare, &[]).await["auth"]["client_token"].clone();
    let bare = Client { cluster: &cluster, token: bare.as_str().unwrap().to_owned() };
    bare.expect_ok("GET", "sys/internal/ui/mounts/secret/app/db", Value::Null, &[]).await;
    assert_eq!(bare.expect_error("GET", "auth/token/lookup-self", Value::Null).await, 403);
    // A caller without permission gets the same error whether or not the path exists and has further requirements, such as
    // check-and-set.
    root.expect_ok("POST", "secret/metadata/app/db", json!({ "cas_required": true }), &[]).await;
    assert_eq!(root.expect_error("POST", "secret/data/app/db", json!({ "data": {} })).await, 400);
    root.expect_ok("POST", "auth/userpass/users/leo", json!({ "password": "correct horse battery" }), &[]).await;
    for path in ["secret/data/app/db", "secret/data/app/none", "auth/userpass/users/leo", "auth/userpass/users/none"] {
        assert_eq!(reader.expect_error("POST", path, json!({ "data": {} })).await, 403, "{path}");
    }
    let many_keys: Value = (0..64).map(|number| (number.to_string(), json!(""))).collect();
    let many_keys = json!({ "custom_metadata": many_keys });
    let versions = json!({ "versions": (1..=101).collect::<Vec<u64>>() });
    let patch = ["--header", "content-type: application/merge-patch+json"];
    for (method, part, body) in
        [("POST", "metadata", &many_keys), ("PATCH", "metadata", &many_keys), ("PUT", "destroy", &versions)]
    {
        let response_for = async |name: &str| {
            let response = reader.send(method, &format!("secret/{part}/app/{name}"), body.clone(), &patch).await;
            (response.code, response.json().to_string().replace("app/db", "app/none"))
        };
        let for_missing = response_for("none").await;
        assert_eq!((for_missing.0, response_for("db").await), (403, for_missing.clone()), "{method} {part}");
    }
    assert_eq!(reader.expect_error("GET", "secret/data/other", Value::Null).await, 403);
    let anonymous = Client { cluster: &cluster, token: "wrong".into() };
    assert_eq!(anonymous.expect_error("GET", "nothing/at/all", Value::Null).await, 403);
    for (path, code) in [("production/sys/health", 200), ("nosuch/sys/health", 200), ("nosuch/sys/mounts", 403)] {
        assert_eq!(
            anonymous.send("GET", path, Value::Null, &[]).await.code,
            code,
            "{path}: the status must not reveal what exists"
        );
    }

    reader.expect_ok("POST", "cubbyhole/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(reader.expect_ok("GET", "cubbyhole/note", Value::Null, &[]).await["data"], json!({ "a": 1 }));
    assert_eq!(root.expect_error("GET", "cubbyhole/note", Value::Null).await, 404, "each token has its own cubbyhole");
    // A caller without permission to change roles gets the same error whether or not the role exists.
    root.expect_ok("POST", "auth/approle/role/ci", json!({ "token_policies": "written-later" }), &[]).await;
    for role in ["ci", "none"] {
        for part in ["", "/secret-id", "/role-id", "/policies"] {
            assert_eq!(
                reader.expect_error("POST", &format!("auth/approle/role/{role}{part}"), json!({ "role_id": "x" })).await,
                403
            );
        }
    }
    // Deleting a role setting restores its default. Setting the password of an unknown user does not create the user.
    root.expect_ok("POST", "auth/approle/role/ci", json!({ "token_max_ttl": "2h", "secret_id_num_uses": 3 }), &[]).await;
    root.expect_ok("DELETE", "auth/approle/role/ci/secret-id-num-uses", Value::Null, &[]).await;
    let role = root.expect_ok("GET", "auth/approle/role/ci", Value::Null, &[]).await["data"].clone();
    assert_eq!([&role["token_ttl"], &role["token_max_ttl"], &role["secret_id_num_uses"]], [&json!(0), &json!(7200), &json!(0)]);
    let password = json!({ "password": "correct horse battery" });
    assert_eq!(root.expect_error("POST", "auth/userpass/users/none/password", password).await, 400);
    assert_eq!(root.send("POST", "auth/token/tidy", Value::Null, &[]).await.code, 202);
    let restricted = root.expect_ok("POST", "auth/approle/role/ci/secret-id", json!({ "cidr_list": "192.0.2.0/24" }), &[]).await;
    let role_id = root.expect_ok("GET", "auth/approle/role/ci/role-id", Value::Null, &[]).await["data"]["role_id"].clone();
    let wrong_network = json!({ "role_id": role_id, "secret_id": restricted["data"]["secret_id"] });
    assert_eq!(anonymous.expect_error("POST", "auth/approle/login", wrong_network).await, 400);
    let open = json!({ "bind_secret_id": false, "token_bound_cidrs": "127.0.0.0/8,::1/128", "token_policies": "app" });
    root.expect_ok("POST", "auth/approle/role/open", open, &[]).await;
    let role_id = root.expect_ok("GET", "auth/approle/role/open/role-id", Value::Null, &[]).await["data"]["role_id"].clone();
    anonymous.expect_ok("POST", "auth/approle/login", json!({ "role_id": role_id }), &[]).await;
    // The forged entry `role-ids/other` points to the machine (AppRole) `open`. A login with the role ID `other` still fails,
    // because the settings of `open` do not list that ID.
    let inside = ["--header", "x-vault-namespace: vault"];
    root.expect_ok("POST", "secret/data/role-ids/other", json!({ "data": { "a": 1 } }), &inside).await;
    let forged = json!({ "custom_metadata": { "machine": "open" } });
    root.expect_ok("POST", "secret/metadata/role-ids/other", forged, &inside).await;
    assert_eq!(anonymous.expect_error("POST", "auth/approle/login", json!({ "role_id": "other" })).await, 400);
    // The forged entry for the mount `led/` points to the folder of `later/`. Disabling `led/` deletes nothing in `later/`.
    root.expect_ok("POST", "secret/data/mounts/led", json!({ "data": { "a": 1 } }), &inside).await;
    root.expect_ok("POST", "secret/metadata/mounts/led", json!({ "custom_metadata": { "at": "kv/later/" } }), &inside).await;
    root.expect_ok("DELETE", "sys/mounts/led", Value::Null, &[]).await;
    root.expect_ok("GET", "later/note", Value::Null, &[]).await;
    // Internally, a role that requires no secret ID has a fixed, publicly known one. Turning `bind_secret_id` back on revokes it.
    // A rejected request changes nothing.
    let bound = json!({ "bind_secret_id": true, "token_bound_cidrs": "nowhere" });
    root.expect_error("POST", "auth/approle/role/open", bound).await;
    assert_eq!(root.expect_ok("GET", "auth/approle/role/open", Value::Null, &[]).await["data"]["bind_secret_id"], false);
    root.expect_ok("POST", "auth/approle/role/open", json!({ "bind_secret_id": true }), &[]).await;
    let fixed_secret_id = json!({ "role_id": role_id, "secret_id": "bind_secret_id=false" });
    assert_eq!(anonymous.expect_error("POST", "auth/approle/login", fixed_secret_id).await, 400);
    // A rejected request does not remove the only restriction of a role that requires no secret ID.
    let cidr_role = json!({ "bind_secret_id": false, "secret_id_bound_cidrs": "192.0.2.0/24" });
    root.expect_ok("POST", "auth/approle/role/near", cidr_role, &[]).await;
    let cidr_role = root.expect_ok("GET", "auth/approle/role/near/role-id", Value::Null, &[]).await["data"].clone();
    let invalid = json!({ "secret_id_bound_cidrs": "", "token_bound_cidrs": "nowhere" });
    root.expect_error("POST", "auth/approle/role/near", invalid).await;
    assert_eq!(anonymous.expect_error("POST", "auth/approle/login", cidr_role.clone()).await, 400);
    let loopback = json!({ "secret_id_bound_cidrs": "", "token_bound_cidrs": "127.0.0.0/8,::1/128" });
    root.expect_ok("POST", "auth/approle/role/near", loopback, &[]).await;
    anonymous.expect_ok("POST", "auth/approle/login", cidr_role, &[]).await;
    root.expect_ok("PUT", "sys/leases/revoke-prefix/auth/token/create", Value::Null, &[]).await;
    assert_eq!(reader.expect_error("GET", "auth/token/lookup-self", Value::Null).await, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn unseal_shares_can_generate_a_root_token_and_rekey_the_seal() {
    const PASSWORD: &str = "ygs0vL8GIxu0AjRVEmJ5jLCVq8";
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let retry = ["--retry", "50", "--retry-delay", "0", "--retry-connrefused"];
    let mut client = Client { cluster: &cluster, token: "none".into() };
    let options = json!({ "secret_shares": 3, "secret_threshold": 2, "setup_code": cluster.setup_code().trim() });
    let initialized = client.expect_ok("PUT", "sys/init", options, &retry).await;
    for (share, sealed) in [(0, true), (1, false)] {
        let unseal = json!({ "key": initialized["keys"][share] });
        assert_eq!(client.expect_ok("PUT", "sys/unseal", unseal, &retry).await["sealed"], sealed);
    }
    assert_eq!(client.expect_error("PUT", "sys/generate-root/attempt", json!({ "otp": PASSWORD })).await, 403);

    client.token = initialized["root_token"].as_str().unwrap().to_owned();
    let attempt = client.expect_ok("PUT", "sys/generate-root/attempt", json!({ "otp": PASSWORD }), &[]).await;
    let other = client.expect_ok("POST", "auth/token/create", json!({ "policies": ["none-yet"], "ttl": "1h" }), &[]).await;
    let other = Client { cluster: &cluster, token: other["auth"]["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(
        other.expect_error("DELETE", "sys/generate-root/attempt", Value::Null).await,
        403,
        "another user started this attempt"
    );
    let status = client.expect_ok("GET", "sys/generate-root-token/attempt", Value::Null, &[]).await;
    assert_eq!(
        (&status["nonce"], &status["data"]["nonce"]),
        (&attempt["nonce"], &attempt["nonce"]),
        "Vault and OpenBao clients find the nonce"
    );
    let submit_share = |key: &Value, attempt: &Value| json!({ "key": key, "nonce": attempt["nonce"] });
    client.expect_ok("PUT", "sys/generate-root/update", submit_share(&initialized["keys"][2], &attempt), &[]).await;
    let done = client.expect_ok("PUT", "sys/generate-root/update", submit_share(&initialized["keys"][1], &attempt), &[]).await;
    let encoded = STANDARD_NO_PAD.decode(done["encoded_root_token"].as_str().unwrap()).unwrap();
    let token: Vec<u8> = encoded.iter().zip(PASSWORD.bytes()).map(|(one, other)| one ^ other).collect();
    client.token = String::from_utf8(token).unwrap();
    assert_eq!(client.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["policies"], json!(["root"]));

    let options = json!({ "secret_shares": 2, "secret_threshold": 2, "require_verification": true });
    let attempt = client.expect_ok("PUT", "sys/rekey/init", options, &[]).await;
    client.expect_ok("PUT", "sys/rekey/update", submit_share(&initialized["keys"][0], &attempt), &[]).await;
    let new = client.expect_ok("PUT", "sys/rekey/update", submit_share(&initialized["keys"][1], &attempt), &[]).await;
    let verification = client.expect_ok("GET", "sys/rekey/verify", Value::Null, &[]).await;
    client.expect_ok("PUT", "sys/rekey/verify", submit_share(&new["keys"][0], &verification), &[]).await;
    let done = client.expect_ok("PUT", "sys/rekey/verify", submit_share(&new["keys"][1], &verification), &[]).await;
    assert_eq!(
        (&done["complete"], &client.expect_ok("GET", "sys/seal-status", Value::Null, &[]).await["n"]),
        (&json!(true), &json!(2))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_reports_its_state_to_vault_clients() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let retry = ["--retry", "50", "--retry-delay", "0", "--retry-connrefused"];
    let status = curl(&cluster, 0, "/v1/sys/seal-status", &retry, b"").await;
    assert_eq!((status.code, &status.json()["initialized"]), (200, &json!(false)));
    assert_eq!(curl(&cluster, 0, "/v1/sys/health", &[], b"").await.code, 501);
    assert_eq!(curl(&cluster, 0, "/v1/secret/data/a", &[], b"").await.code, 503);
}
