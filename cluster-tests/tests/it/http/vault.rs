//! The main paths of Vault's clients. `cluster-tests/drills/compat.sh` compares all of them with a real OpenBao.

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
#[cfg(debug_assertions)]
mod translated_policies;

use super::curl::{Answer, curl};
use super::world;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use cluster_tests::processes::ProcessCluster;
use serde_json::{Value, json};

pub(super) struct Client<'a> {
    pub(super) cluster: &'a ProcessCluster,
    pub(super) token: String,
}

impl<'a> Client<'a> {
    /// A client with the token of this header.
    pub(super) fn new(cluster: &'a ProcessCluster, header: &str) -> Client<'a> {
        Client { cluster, token: header.rsplit(' ').next().unwrap().to_owned() }
    }
}

impl Client<'_> {
    pub(super) async fn ask(&self, method: &str, path: &str, body: Value, more: &[&str]) -> Answer {
        let token = format!("x-vault-token: {}", self.token);
        let arguments = [&["--request", method, "--data-binary", "@-", "--header", &token][..], more].concat();
        let body = if body.is_null() { String::new() } else { body.to_string() };
        curl(self.cluster, 0, &format!("/v1/{path}"), &arguments, body.as_bytes()).await
    }

    /// Writes a native policy. An administrator with Vault policies may grant it only if they hold it.
    pub(super) async fn put_native_policy(&self, name: &str) {
        let rules = json!({ "rules": [{ "environment": "production", "path": format!("{name}/*"), "capabilities": ["read"] }] });
        let token = format!("authorization: Bearer {}", self.token);
        let arguments = [&["--request", "PUT", "--header", &token][..], &super::JSON].concat();
        let answer = curl(self.cluster, 0, &format!("/api/v1/policies/{name}"), &arguments, rules.to_string().as_bytes()).await;
        assert_eq!(answer.code, 200, "{answer:?}");
    }

    /// What is in the answer to a request that succeeds.
    pub(super) async fn gets(&self, method: &str, path: &str, body: Value, more: &[&str]) -> Value {
        let answer = self.ask(method, path, body, more).await;
        assert!(answer.code < 300, "{method} {path}: {answer:?}");
        if answer.code == 204 { Value::Null } else { answer.json() }
    }

    pub(super) async fn is_refused(&self, method: &str, path: &str, body: Value) -> u16 {
        let answer = self.ask(method, path, body, &[]).await;
        assert!(answer.code >= 400 && answer.json().get("errors").is_some(), "{method} {path}: {answer:?}");
        answer.code
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_vault_write_read_and_are_refused_as_they_know_it() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);

    assert_eq!(root.gets("GET", "sys/health", Value::Null, &[]).await["sealed"], false);
    // On an empty cluster, version 1 of the KV engine can be mounted at `secret/`. After that mount is removed, version 2 is there again.
    root.gets("POST", "sys/mounts/secret", json!({ "type": "kv" }), &[]).await;
    root.gets("POST", "secret/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(root.gets("GET", "secret/note", Value::Null, &[]).await["data"], json!({ "a": 1 }));
    root.gets("DELETE", "sys/mounts/secret", Value::Null, &[]).await;
    root.gets("POST", "sys/mounts/secret", json!({ "type": "kv-v2" }), &[]).await;
    let secret = json!({ "data": { "password": "one" }, "options": { "cas": 0 } });
    assert_eq!(root.gets("POST", "secret/data/app/db", secret.clone(), &[]).await["data"]["version"], 1);
    assert_eq!(root.is_refused("POST", "secret/data/app/db", secret).await, 400);
    assert_eq!(root.is_refused("POST", "sys/mounts/secret", json!({ "type": "kv" })).await, 400, "clients would miss it");
    let staging = ["--header", "x-vault-namespace: staging"];
    assert_eq!(root.ask("GET", "secret/data/app/db", Value::Null, &staging).await.code, 404);
    root.gets("DELETE", "secret/metadata/app/db", Value::Null, &[]).await;
    let anew = root.gets("POST", "secret/data/app/db", json!({ "data": { "password": "two" } }), &[]).await;
    assert_eq!(anew["data"]["version"], 1, "a client counts from 1 again");
    assert_eq!(root.gets("LIST", "secret/metadata/app", Value::Null, &[]).await["data"]["keys"], json!(["db"]));

    let text = "path \"secret/data/app/*\" {\n  capabilities = [\"read\"]\n}\n";
    root.gets("PUT", "sys/policies/acl/app", json!({ "policy": text }), &[]).await;
    assert_eq!(root.gets("GET", "sys/policies/acl/app", Value::Null, &[]).await["data"]["policy"], text);
    let early = json!({ "policy": "path \"later/*\" { capabilities = [\"read\", \"list\"] }" });
    root.gets("PUT", "sys/policies/acl/early", early, &[]).await;
    let own = json!({ "id": "a-text-of-my-own", "policies": ["early"], "ttl": "1h" });
    let made = root.gets("POST", "auth/token/create", own, &[]).await;
    assert_eq!(made["auth"]["client_token"], "a-text-of-my-own");
    assert!(made["warnings"].to_string().contains("a custom token ID can be guessed"), "{made}");
    let waiting = Client { cluster: &cluster, token: "a-text-of-my-own".into() };
    let there = json!({ "type": "kv", "options": { "version": "2" } });
    assert_eq!(waiting.is_refused("POST", "sys/mounts/secret", there).await, 403);
    root.gets("POST", "sys/mounts/later", json!({ "type": "kv" }), &[]).await;
    root.gets("POST", "later/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(
        waiting.gets("GET", "later/note", Value::Null, &[]).await["data"]["a"],
        1,
        "the policy was there before the mount"
    );

    let wrap = ["--header", "x-vault-wrap-ttl: 60s"];
    let wrapped = root.gets("POST", "auth/token/create", json!({ "policies": ["app"], "ttl": "1h" }), &wrap).await;
    let opener = Client { cluster: &cluster, token: wrapped["wrap_info"]["token"].as_str().unwrap().to_owned() };
    let made = opener.gets("POST", "sys/wrapping/unwrap", Value::Null, &[]).await;
    assert_eq!(opener.is_refused("POST", "sys/wrapping/unwrap", Value::Null).await, 400, "it opens once");

    let reader = Client { cluster: &cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(reader.gets("GET", "secret/data/app/db", Value::Null, &[]).await["data"]["data"]["password"], "two");
    let renewed = reader.gets("POST", "auth/token/renew-self", json!({ "increment": "20s" }), &[]).await;
    let left = reader.gets("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["ttl"].as_u64();
    assert_eq!((&renewed["auth"]["lease_duration"], left > Some(20)), (&json!(20), true), "it has at least what it asked for");
    // Vault's command line first asks where a path is mounted. No policy is needed for that.
    let bare = json!({ "policies": ["app"], "no_default_policy": true, "ttl": "1h" });
    let bare = root.gets("POST", "auth/token/create", bare, &[]).await["auth"]["client_token"].clone();
    let bare = Client { cluster: &cluster, token: bare.as_str().unwrap().to_owned() };
    bare.gets("GET", "sys/internal/ui/mounts/secret/app/db", Value::Null, &[]).await;
    assert_eq!(bare.is_refused("GET", "auth/token/lookup-self", Value::Null).await, 403);
    // A caller without a right is refused in the same way, whether something stands there that asks for more or not.
    root.gets("POST", "secret/metadata/app/db", json!({ "cas_required": true }), &[]).await;
    assert_eq!(root.is_refused("POST", "secret/data/app/db", json!({ "data": {} })).await, 400);
    root.gets("POST", "auth/userpass/users/leo", json!({ "password": "correct horse battery" }), &[]).await;
    for path in ["secret/data/app/db", "secret/data/app/none", "auth/userpass/users/leo", "auth/userpass/users/none"] {
        assert_eq!(reader.is_refused("POST", path, json!({ "data": {} })).await, 403, "{path}");
    }
    let crowd: Value = (0..64).map(|number| (number.to_string(), json!(""))).collect();
    let crowd = json!({ "custom_metadata": crowd });
    let versions = json!({ "versions": (1..=101).collect::<Vec<u64>>() });
    let patch = ["--header", "content-type: application/merge-patch+json"];
    for (method, part, body) in [("POST", "metadata", &crowd), ("PATCH", "metadata", &crowd), ("PUT", "destroy", &versions)] {
        let told = async |name: &str| {
            let answer = reader.ask(method, &format!("secret/{part}/app/{name}"), body.clone(), &patch).await;
            (answer.code, answer.json().to_string().replace("app/db", "app/none"))
        };
        let of_missing = told("none").await;
        assert_eq!((of_missing.0, told("db").await), (403, of_missing.clone()), "{method} {part}");
    }
    assert_eq!(reader.is_refused("GET", "secret/data/other", Value::Null).await, 403);
    let stranger = Client { cluster: &cluster, token: "wrong".into() };
    assert_eq!(stranger.is_refused("GET", "nothing/at/all", Value::Null).await, 403);
    for (path, code) in [("production/sys/health", 200), ("nosuch/sys/health", 200), ("nosuch/sys/mounts", 403)] {
        assert_eq!(stranger.ask("GET", path, Value::Null, &[]).await.code, code, "{path}: strangers do not learn what exists");
    }

    reader.gets("POST", "cubbyhole/note", json!({ "a": 1 }), &[]).await;
    assert_eq!(reader.gets("GET", "cubbyhole/note", Value::Null, &[]).await["data"], json!({ "a": 1 }));
    assert_eq!(root.is_refused("GET", "cubbyhole/note", Value::Null).await, 404, "each token has its own");
    // A caller without the right to change roles gets the same refusal whether a role exists or not.
    root.gets("POST", "auth/approle/role/ci", json!({ "token_policies": "written-later" }), &[]).await;
    for role in ["ci", "none"] {
        for part in ["", "/secret-id", "/role-id", "/policies"] {
            assert_eq!(
                reader.is_refused("POST", &format!("auth/approle/role/{role}{part}"), json!({ "role_id": "x" })).await,
                403
            );
        }
    }
    // A deleted setting of a role has its default again. Setting the password of an unknown user makes no user.
    root.gets("POST", "auth/approle/role/ci", json!({ "token_max_ttl": "2h", "secret_id_num_uses": 3 }), &[]).await;
    root.gets("DELETE", "auth/approle/role/ci/secret-id-num-uses", Value::Null, &[]).await;
    let role = root.gets("GET", "auth/approle/role/ci", Value::Null, &[]).await["data"].clone();
    assert_eq!([&role["token_ttl"], &role["token_max_ttl"], &role["secret_id_num_uses"]], [&json!(0), &json!(7200), &json!(0)]);
    let password = json!({ "password": "correct horse battery" });
    assert_eq!(root.is_refused("POST", "auth/userpass/users/none/password", password).await, 400);
    assert_eq!(root.ask("POST", "auth/token/tidy", Value::Null, &[]).await.code, 202);
    let narrow = root.gets("POST", "auth/approle/role/ci/secret-id", json!({ "cidr_list": "192.0.2.0/24" }), &[]).await;
    let role_id = root.gets("GET", "auth/approle/role/ci/role-id", Value::Null, &[]).await["data"]["role_id"].clone();
    let elsewhere = json!({ "role_id": role_id, "secret_id": narrow["data"]["secret_id"] });
    assert_eq!(stranger.is_refused("POST", "auth/approle/login", elsewhere).await, 400);
    let open = json!({ "bind_secret_id": false, "token_bound_cidrs": "127.0.0.0/8,::1/128", "token_policies": "app" });
    root.gets("POST", "auth/approle/role/open", open, &[]).await;
    let role_id = root.gets("GET", "auth/approle/role/open/role-id", Value::Null, &[]).await["data"]["role_id"].clone();
    stranger.gets("POST", "auth/approle/login", json!({ "role_id": role_id }), &[]).await;
    // The entry `role-ids/other` leads to the machine `open`. The role id `other` lets nobody in, because the settings of `open` do not
    // name it.
    let inside = ["--header", "x-vault-namespace: vault"];
    root.gets("POST", "secret/data/role-ids/other", json!({ "data": { "a": 1 } }), &inside).await;
    let leads_there = json!({ "custom_metadata": { "machine": "open" } });
    root.gets("POST", "secret/metadata/role-ids/other", leads_there, &inside).await;
    assert_eq!(stranger.is_refused("POST", "auth/approle/login", json!({ "role_id": "other" })).await, 400);
    // The entry of the mount `led/` names the folder of `later/`. Disabling `led/` deletes nothing in `later/`.
    root.gets("POST", "secret/data/mounts/led", json!({ "data": { "a": 1 } }), &inside).await;
    root.gets("POST", "secret/metadata/mounts/led", json!({ "custom_metadata": { "at": "kv/later/" } }), &inside).await;
    root.gets("DELETE", "sys/mounts/led", Value::Null, &[]).await;
    root.gets("GET", "later/note", Value::Null, &[]).await;
    // Inside Holdfast, a role that takes no secret id has a fixed one, which everybody can know. A request that asks for secret ids again
    // revokes it. A refused request changes nothing.
    let bound = json!({ "bind_secret_id": true, "token_bound_cidrs": "nowhere" });
    root.is_refused("POST", "auth/approle/role/open", bound).await;
    assert_eq!(root.gets("GET", "auth/approle/role/open", Value::Null, &[]).await["data"]["bind_secret_id"], false);
    root.gets("POST", "auth/approle/role/open", json!({ "bind_secret_id": true }), &[]).await;
    let known = json!({ "role_id": role_id, "secret_id": "bind_secret_id=false" });
    assert_eq!(stranger.is_refused("POST", "auth/approle/login", known).await, 400);
    // A request that is refused does not take the only limit from a role without a secret id.
    let near = json!({ "bind_secret_id": false, "secret_id_bound_cidrs": "192.0.2.0/24" });
    root.gets("POST", "auth/approle/role/near", near, &[]).await;
    let near = root.gets("GET", "auth/approle/role/near/role-id", Value::Null, &[]).await["data"].clone();
    let wrong = json!({ "secret_id_bound_cidrs": "", "token_bound_cidrs": "nowhere" });
    root.is_refused("POST", "auth/approle/role/near", wrong).await;
    assert_eq!(stranger.is_refused("POST", "auth/approle/login", near.clone()).await, 400);
    let here = json!({ "secret_id_bound_cidrs": "", "token_bound_cidrs": "127.0.0.0/8,::1/128" });
    root.gets("POST", "auth/approle/role/near", here, &[]).await;
    stranger.gets("POST", "auth/approle/login", near, &[]).await;
    root.gets("PUT", "sys/leases/revoke-prefix/auth/token/create", Value::Null, &[]).await;
    assert_eq!(reader.is_refused("GET", "auth/token/lookup-self", Value::Null).await, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_of_the_seal_lead_to_a_root_token_and_to_another_seal() {
    const PASSWORD: &str = "ygs0vL8GIxu0AjRVEmJ5jLCVq8";
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let waiting = ["--retry", "50", "--retry-delay", "0", "--retry-connrefused"];
    let mut client = Client { cluster: &cluster, token: "none".into() };
    let wish = json!({ "secret_shares": 3, "secret_threshold": 2, "setup_code": cluster.setup_code().trim() });
    let made = client.gets("PUT", "sys/init", wish, &waiting).await;
    for (share, sealed) in [(0, true), (1, false)] {
        let unseal = json!({ "key": made["keys"][share] });
        assert_eq!(client.gets("PUT", "sys/unseal", unseal, &waiting).await["sealed"], sealed);
    }
    assert_eq!(client.is_refused("PUT", "sys/generate-root/attempt", json!({ "otp": PASSWORD })).await, 403);

    client.token = made["root_token"].as_str().unwrap().to_owned();
    let begun = client.gets("PUT", "sys/generate-root/attempt", json!({ "otp": PASSWORD }), &[]).await;
    let other = client.gets("POST", "auth/token/create", json!({ "policies": ["none-yet"], "ttl": "1h" }), &[]).await;
    let other = Client { cluster: &cluster, token: other["auth"]["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(other.is_refused("DELETE", "sys/generate-root/attempt", Value::Null).await, 403, "it is not his");
    let seen = client.gets("GET", "sys/generate-root-token/attempt", Value::Null, &[]).await;
    assert_eq!((&seen["nonce"], &seen["data"]["nonce"]), (&begun["nonce"], &begun["nonce"]), "for Vault's clients and OpenBao's");
    let give = |key: &Value, begun: &Value| json!({ "key": key, "nonce": begun["nonce"] });
    client.gets("PUT", "sys/generate-root/update", give(&made["keys"][2], &begun), &[]).await;
    let done = client.gets("PUT", "sys/generate-root/update", give(&made["keys"][1], &begun), &[]).await;
    let hidden = STANDARD_NO_PAD.decode(done["encoded_root_token"].as_str().unwrap()).unwrap();
    let token: Vec<u8> = hidden.iter().zip(PASSWORD.bytes()).map(|(one, other)| one ^ other).collect();
    client.token = String::from_utf8(token).unwrap();
    assert_eq!(client.gets("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["policies"], json!(["root"]));

    let wish = json!({ "secret_shares": 2, "secret_threshold": 2, "require_verification": true });
    let begun = client.gets("PUT", "sys/rekey/init", wish, &[]).await;
    client.gets("PUT", "sys/rekey/update", give(&made["keys"][0], &begun), &[]).await;
    let new = client.gets("PUT", "sys/rekey/update", give(&made["keys"][1], &begun), &[]).await;
    let waits = client.gets("GET", "sys/rekey/verify", Value::Null, &[]).await;
    client.gets("PUT", "sys/rekey/verify", give(&new["keys"][0], &waits), &[]).await;
    let done = client.gets("PUT", "sys/rekey/verify", give(&new["keys"][1], &waits), &[]).await;
    assert_eq!(
        (&done["complete"], &client.gets("GET", "sys/seal-status", Value::Null, &[]).await["n"]),
        (&json!(true), &json!(2))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_says_so_to_clients_of_vault() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare_without_keys(directory.path(), 1);
    cluster.start_all();
    let waiting = ["--retry", "50", "--retry-delay", "0", "--retry-connrefused"];
    let status = curl(&cluster, 0, "/v1/sys/seal-status", &waiting, b"").await;
    assert_eq!((status.code, &status.json()["initialized"]), (200, &json!(false)));
    assert_eq!(curl(&cluster, 0, "/v1/sys/health", &[], b"").await.code, 501);
    assert_eq!(curl(&cluster, 0, "/v1/secret/data/a", &[], b"").await.code, 503);
}
