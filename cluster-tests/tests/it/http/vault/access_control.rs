//! Login restrictions, response wrapping and privilege escalation in the Vault API: the cases that need a running node.

use super::*;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use proto::v1;
use proto_client::Token;
use rcgen::KeyPair;
use std::time::{SystemTime, UNIX_EPOCH};

const ISSUER: &str = "https://ci.example.org";

/// A JWT from `ISSUER` with this `project` claim.
fn project_jwt(key: &KeyPair, project: &str) -> String {
    signed_jwt(key, json!({ "sub": "build-7", "project": project }))
}

/// A JWT from `ISSUER` with these additional claims.
fn signed_jwt(key: &KeyPair, extra: Value) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let mut claims = json!({ "iss": ISSUER, "aud": "holdfast", "exp": now + 300 });
    claims.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    let key = EncodingKey::from_ec_der(&key.serialize_der());
    jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key).unwrap()
}

/// Finds the `vault write` example in the manual that begins with `start`. Returns the path and the fields that Vault's CLI would
/// send for it; every field is a string.
pub(super) fn manual_example(start: &str) -> (String, Value) {
    let page = include_str!("../../../../../ops/docs/use/vault-auth.md");
    let line = page.lines().find(|line| line.starts_with(start)).unwrap();
    let script = format!("vault() {{ printf '%s\\0' \"$@\"; }}; {line}");
    let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
    let words = String::from_utf8(output.stdout).unwrap();
    let mut words = words.trim_end_matches('\0').split('\0').skip(1).map(str::to_owned);
    let path = words.next().unwrap();
    let fields = words.map(|word| word.split_once('=').map(|(name, text)| (name.to_owned(), text.into())).unwrap());
    (path, Value::Object(fields.collect()))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_jwt_role_from_the_manual_accepts_only_its_bound_claims() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let config = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [key.public_key_pem()] });
    root.expect_ok("POST", "auth/jwt/config", config.clone(), &[]).await;
    let (path, role) = manual_example("vault write auth/jwt/role/deploy ");
    root.expect_ok("PUT", &path, role.clone(), &[]).await;
    let login = async |role: &str, project: &str| {
        let body = json!({ "role": role, "jwt": project_jwt(&key, project) });
        anonymous.send("POST", "auth/jwt/login", body, &[]).await.code
    };
    assert_eq!((login("deploy", "shop").await, login("deploy", "other").await), (200, 400));

    // Store the role as an earlier release did: its definition, and next to it an issuer without bound claims.
    let grpc = cluster.client(None).await;
    let store_entry = async |path: &str, definition: &Value| {
        let fields = [("text".to_owned(), Value::from(definition.to_string()).to_string())].into();
        let put = v1::PutRequest {
            environment: "vault".into(),
            path: path.into(),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: fields })) }),
            ..Default::default()
        };
        grpc.secrets().put(put).await.unwrap();
    };
    store_entry("roles-elsewhere/jwt/old", &role).await;
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let deploy = issuers.into_iter().find(|issuer| issuer.name == "deploy").unwrap();
    let unrestricted = v1::Issuer { name: "old".into(), bound_claims: Default::default(), any_subject: true, ..deploy.clone() };
    grpc.issuers().put(unrestricted).await.unwrap();
    assert_eq!((login("old", "shop").await, login("old", "other").await), (200, 400));

    // The stored definition of `early` is older than the role's issuer and names another project. It does not change the role,
    // even when the mount's configuration is written again.
    let mut early = role;
    early["bound_claims"] = json!({ "project": "other" });
    store_entry("roles-elsewhere/jwt/early", &early).await;
    grpc.issuers().put(v1::Issuer { name: "early".into(), ..deploy }).await.unwrap();

    grpc.issuers().delete(v1::IssuerRequest { name: "deploy".into() }).await.unwrap();
    root.expect_ok("POST", "auth/jwt/config", config.clone(), &[]).await;
    assert_eq!((login("early", "shop").await, login("early", "other").await), (200, 400));
    // Give the mount a configuration with an invalid key, under which no role is valid. Replacing that configuration does not
    // activate the stored definition either.
    store_entry("logins-elsewhere/jwt", &json!({ "pem_keys": "x" })).await;
    root.expect_ok("POST", "auth/jwt/config", config, &[]).await;
    assert_eq!((login("early", "shop").await, login("early", "other").await), (200, 400));
    assert_eq!(root.expect_error("POST", "auth/jwt/role/early", json!({ "token_ttl": "1h" })).await, 400);
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    assert!(issuers.iter().all(|issuer| issuer.name != "deploy"), "a deleted issuer is not recreated");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrapped_secret_can_be_unwrapped_only_while_the_secret_is_readable() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "secret/data/db", json!({ "data": { "password": "one" } }), &[]).await;
    let wrapped = async || {
        let response = root.expect_ok("GET", "secret/data/db", Value::Null, &["--header", "x-vault-wrap-ttl: 168h"]).await;
        json!({ "token": response["wrap_info"]["token"] })
    };
    let early = wrapped().await;
    let late = wrapped().await;
    let in_production = ["--header", "x-vault-namespace: production", "--header", "x-vault-wrap-ttl: 168h"];
    root.expect_ok("POST", "transit/keys/cards", json!({ "exportable": true }), &in_production[..2]).await;
    let key = root.expect_ok("GET", "transit/export/encryption-key/cards", Value::Null, &in_production).await;
    let key = json!({ "token": key["wrap_info"]["token"] });
    let grpc = cluster.client(None).await;
    let production = || v1::SealEnvironmentRequest { environment: "production".into() };
    grpc.keys().seal_environment(production()).await.unwrap();
    for wrapping_token in [&early, &key] {
        root.expect_error("POST", "sys/wrapping/unwrap", wrapping_token.clone()).await;
    }
    grpc.keys().unseal_environment(production()).await.unwrap();
    let unwrapped = root.expect_ok("POST", "sys/wrapping/unwrap", early, &[]).await;
    assert_eq!(unwrapped["data"]["data"]["password"], "one", "the wrapping token is still valid after unsealing");
    assert_eq!(root.expect_ok("POST", "sys/wrapping/unwrap", key, &[]).await["data"]["name"], "cards");
    let rewrapped = root.expect_ok("POST", "sys/wrapping/rewrap", late, &[]).await;
    root.expect_ok("PUT", "secret/destroy/db", json!({ "versions": "1" }), &[]).await;
    root.expect_error("POST", "sys/wrapping/unwrap", json!({ "token": rewrapped["wrap_info"]["token"] })).await;
}

/// Creates a token as `creator`, and returns a client that uses it.
async fn child_client<'a>(creator: &Client<'a>, request: Value) -> Client<'a> {
    let created = creator.expect_ok("POST", "auth/token/create", request, &[]).await;
    Client { cluster: creator.cluster, token: created["auth"]["client_token"].as_str().unwrap().to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_weaker_token_of_an_administrator_cannot_grant_the_administrators_policies() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    root.put_native_policy("admin").await;
    root.expect_ok("PUT", "sys/policies/acl/logins", json!({ "policy": format!("path \"auth/*\" {{ {all} }}") }), &[]).await;
    let ana = child_client(&root, json!({ "display_name": "ana", "policies": ["admin", "logins"], "ttl": "1h" })).await;
    let script = child_client(&ana, json!({ "policies": ["logins"], "ttl": "1h" })).await;

    // Both tokens have the principal ana, and each writes a role before the mount is configured. Ana may grant the role's policy,
    // but the script may not.
    let role = json!({ "role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "x", "token_policies": "admin" });
    ana.expect_ok("POST", "auth/jwt/role/own", role.clone(), &[]).await;
    script.expect_ok("POST", "auth/jwt/role/other", role.clone(), &[]).await;

    // Ana writes the role `back` twice, the second time with a weaker policy. Another caller then restores the first definition
    // through the secrets API.
    let inside = ["--header", "x-vault-namespace: vault"];
    let [data_path, metadata_path] = ["data", "metadata"].map(|part| format!("secret/{part}/roles-elsewhere/jwt/back"));
    ana.expect_ok("POST", "auth/jwt/role/back", role.clone(), &[]).await;
    let first = root.expect_ok("GET", &data_path, Value::Null, &inside).await["data"].clone();
    ana.expect_ok("POST", "auth/jwt/role/back", json!({ "token_policies": "logins" }), &[]).await;
    root.expect_ok("POST", &data_path, json!({ "data": first["data"] }), &inside).await;
    root.expect_ok("POST", &metadata_path, json!({ "custom_metadata": first["metadata"]["custom_metadata"] }), &inside).await;
    let config = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem()] });
    let warnings = ana.expect_ok("POST", "auth/jwt/config", config.clone(), &[]).await["warnings"].to_string();
    let is_disabled = |role: &str| warnings.contains(&format!("\\\"{role}\\\" allows no logins until it is written again"));
    assert!(is_disabled("other") && is_disabled("back") && !warnings.contains("own"), "{warnings}");
    let names = async || {
        let issuers = cluster.client(None).await.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
        issuers.into_iter().map(|issuer| issuer.name).collect::<Vec<_>>()
    };
    assert_eq!(names().await, ["own"]);
    assert_eq!(script.expect_error("POST", "auth/jwt/role/other", role.clone()).await, 403);
    ana.expect_ok("POST", "auth/jwt/role/other", role.clone(), &[]).await;
    assert_eq!(names().await, ["other", "own"]);

    // Another caller removes a policy from the stored definition of `own`. After the mount's configuration is written again, the
    // role still grants that policy, and is still limited to its environments.
    let grpc = cluster.client(None).await;
    let own = async || {
        let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
        issuers.into_iter().find(|issuer| issuer.name == "own").unwrap()
    };
    let mut bound = own().await;
    bound.grants.as_mut().unwrap().environments = vec!["vault".to_owned()];
    grpc.issuers().put(bound).await.unwrap();
    let mut weaker = role;
    weaker["token_policies"] = "logins".into();
    root.expect_ok("POST", "secret/data/roles-elsewhere/jwt/own", json!({ "data": { "text": weaker.to_string() } }), &inside)
        .await;
    root.expect_ok("POST", "auth/jwt/config", config, &[]).await;
    let granted = own().await.grants.unwrap();
    assert_eq!((granted.policies, granted.environments), (vec!["admin".to_owned()], vec!["vault".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn replacing_the_keys_of_a_role_cannot_hijack_an_entity_before_its_first_login() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    let own = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let other = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    root.expect_ok("POST", "sys/auth/other", json!({ "type": "jwt" }), &[]).await;
    let role = json!({ "role_type": "jwt", "user_claim": "email", "bound_audiences": "holdfast", "token_policies": "default" });
    for (mount, key) in [("jwt", &own), ("other", &other)] {
        let config = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [key.public_key_pem()] });
        root.expect_ok("POST", &format!("auth/{mount}/config"), config, &[]).await;
        for name in ["people", "eve"] {
            root.expect_ok("POST", &format!("auth/{mount}/role/{name}"), role.clone(), &[]).await;
        }
    }
    let ana = root.expect_ok("POST", "identity/entity", json!({ "name": "ana" }), &[]).await["data"]["id"].clone();
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["jwt/"]["accessor"].clone();
    let alias = json!({ "name": "ana@example.org", "canonical_id": ana, "mount_accessor": mount });
    root.expect_ok("POST", "identity/entity-alias", alias, &[]).await;

    // Through the native issuer API, the role `eve` gets keys other than those of its mount. The holder of these keys then signs
    // a JWT that claims to be Ana.
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let foreign = issuers.into_iter().find(|issuer| issuer.name == "other.eve").unwrap();
    grpc.issuers().put(v1::Issuer { name: "eve".into(), ..foreign.clone() }).await.unwrap();
    let anonymous = Client { cluster: &cluster, token: String::new() };
    let entity = async |role: &str, key: &KeyPair| {
        let jwt = signed_jwt(key, json!({ "sub": role, "email": "ana@example.org" }));
        let login = anonymous.expect_ok("POST", "auth/jwt/login", json!({ "role": role, "jwt": jwt }), &[]).await;
        login["auth"]["entity_id"].clone()
    };
    assert_ne!(entity("eve", &other).await, ana);
    assert_eq!(entity("people", &own).await, ana);

    // If roles identify users by `sub`, an alias applies to every role of the mount from the start. A caller who may change only
    // one of these roles therefore cannot give it other keys.
    let by_subject =
        json!({ "role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast", "token_policies": "default" });
    root.expect_ok("POST", "auth/jwt/role/late", by_subject, &[]).await;
    let bo = root.expect_ok("POST", "identity/entity", json!({ "name": "bo" }), &[]).await["data"]["id"].clone();
    root.expect_ok("POST", "identity/entity-alias", json!({ "name": "bo", "canonical_id": bo, "mount_accessor": mount }), &[])
        .await;
    let environment = "*".into();
    let path = "late".into();
    let capabilities = vec!["identities".into()];
    let rules = vec![v1::Rule { environment, path, capabilities, ..Default::default() }];
    let policy = v1::Policy { name: "late".into(), rules, ..Default::default() };
    grpc.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let eve = child_client(&root, json!({ "policies": ["late"], "ttl": "1h" })).await;
    let eve = grpc.with_token(&Token::parse(eve.token).unwrap()).unwrap();
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let late = issuers.into_iter().find(|issuer| issuer.name == "late").unwrap();
    let grants = Some(v1::Grants { policies: vec!["late".into()], ttl_ms: 60_000, ..Default::default() });
    let changed = v1::Issuer { grants, ..late };
    eve.issuers().put(changed.clone()).await.unwrap();
    let refused = eve.issuers().put(v1::Issuer { keys: foreign.keys, ..changed }).await.unwrap_err();
    assert!(refused.to_string().contains("and these keys are not that mount's keys"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_changes_are_applied_with_the_permissions_of_their_author_not_of_root() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.put_native_policy("payments").await;
    let text = r#"path "auth/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }"#;
    root.expect_ok("PUT", "sys/policies/acl/admin", json!({ "policy": text }), &[]).await;
    let created = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["admin"], "ttl": "1h" }), &[]).await;
    let ana = Client::new(&cluster, created["auth"]["client_token"].as_str().unwrap());

    // Both write a role before root configures its mount. Ana's allows no logins, because she may not grant its policy.
    let role = json!({ "role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "ana", "token_policies": "payments" });
    ana.expect_ok("POST", "auth/jwt/role/of-ana", role.clone(), &[]).await;
    root.expect_ok("POST", "auth/jwt/role/of-root", role, &[]).await;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let config = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [key.public_key_pem()] });
    root.expect_ok("POST", "auth/jwt/config", config, &[]).await;
    let issuers = cluster.client(None).await.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let names: Vec<&str> = issuers.iter().map(|issuer| issuer.name.as_str()).collect();
    assert_eq!(names, ["of-root"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_planted_under_a_name_gives_no_access_to_later_objects_with_that_name() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    root.expect_ok("POST", "sys/mounts/notes", json!({ "type": "kv" }), &[]).await;
    let inside = ["--header", "x-vault-namespace: vault"];
    let store_entry = async |path: &str, text: &str, metadata: Value| {
        root.expect_ok("POST", &format!("secret/data/{path}"), json!({ "data": { "text": text } }), &inside).await;
        root.expect_ok("POST", &format!("secret/metadata/{path}"), json!({ "custom_metadata": metadata }), &inside).await;
    };

    let text = "path \"late/*\" { capabilities = [\"read\"] }";
    store_entry("policies/app", text, json!({ "awaits_mount": "yes", "version": "1" })).await;
    let environment = "production".into();
    let path = "app/*".into();
    let capabilities = vec!["read".into()];
    let rules = vec![v1::Rule { environment, path, capabilities, ..Default::default() }];
    let policy = v1::Policy { name: "app".into(), rules, ..Default::default() };
    grpc.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    root.expect_ok("POST", "sys/mounts/late", json!({ "type": "kv" }), &[]).await;
    let found = grpc.policies().get(v1::GetPolicyRequest { name: "app".into() }).await.unwrap();
    assert_eq!(
        (found.version, found.rules[0].path.as_str()),
        (1, "app/*"),
        "creating a mount does not overwrite a policy with an older stored text"
    );

    store_entry("approles/web", "", json!({ "no_secret_id": "yes", "login_networks": "0.0.0.0/0,::/0" })).await;
    let grants = Some(v1::Grants { policies: vec!["app".into()], ttl_ms: 60_000, ..Default::default() });
    let web = v1::CreateMachineRequest { name: "web".into(), grants, ..Default::default() };
    let role_id = grpc.machines().create(web).await.unwrap().role_id;
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "auth/approle/role/web", json!({ "token_ttl": "1m" }), &[]).await;
    assert_eq!(anonymous.expect_error("POST", "auth/approle/login", json!({ "role_id": role_id })).await, 400);
    root.expect_ok("POST", "auth/approle/role/eve", json!({ "token_policies": "default" }), &[]).await;
    assert_eq!(root.expect_error("POST", "auth/approle/role/eve/role-id", json!({ "role_id": role_id })).await, 400);
    store_entry(&format!("role-ids/{role_id}"), "", json!({ "machine": "eve" })).await;
    store_entry("approles/eve", "", json!({ "role_id": role_id })).await;
    let entity = json!({ "name": "web", "policies": "app" });
    let entity = root.expect_ok("POST", "identity/entity", entity, &[]).await["data"]["id"].clone();
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["approle/"]["accessor"].clone();
    let alias = json!({ "name": role_id, "canonical_id": entity, "mount_accessor": mount });
    root.expect_ok("POST", "identity/entity-alias", alias, &[]).await;
    let secret = root.expect_ok("POST", "auth/approle/role/web/secret-id", Value::Null, &[]).await["data"]["secret_id"].clone();
    let login = json!({ "role_id": role_id, "secret_id": secret });
    let login = anonymous.expect_ok("POST", "auth/approle/login", login, &[]).await["auth"].clone();
    assert_eq!(login["identity_policies"], json!(["app"]), "a role ID belongs to only one machine");

    // An auth mount must have a known type. Otherwise a mount whose type equals its own path would share the roles of `jwt`.
    store_entry("logins/corp", "", json!({ "type": "corp" })).await;
    let config = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem()] });
    root.expect_error("POST", "auth/corp/config", config).await;

    // Writes to `database/` go to the database engine. An earlier release allowed a KV mount there, which must not be mistaken
    // for a database mount.
    let databases = json!({ "type": "database" });
    assert_eq!(root.expect_error("POST", "sys/mounts/database", json!({ "type": "kv" })).await, 400);
    root.expect_ok("POST", "sys/mounts/database", databases.clone(), &[]).await;
    store_entry("mounts/database", "", json!({ "at": "kv/database/" })).await;
    assert_eq!(root.expect_error("POST", "sys/mounts/database", databases.clone()).await, 400);
    root.expect_ok("DELETE", "sys/mounts/database", Value::Null, &[]).await;
    root.expect_ok("POST", "sys/mounts/database", databases, &[]).await;

    // Reading a mount's configuration shows which keys the mount actually trusts.
    let attacker_url = "https://127.0.0.1:2/keys";
    let host = json!({ "kubernetes_host": "https://127.0.0.1:1", "found_jwks_url": attacker_url });
    root.expect_ok("POST", "auth/kubernetes/config", host.clone(), &[]).await;
    assert_eq!(root.expect_ok("GET", "auth/kubernetes/config", Value::Null, &[]).await["data"]["found_jwks_url"], Value::Null);
    store_entry("logins-elsewhere/kubernetes", &host.to_string(), json!({ "default_role": "web" })).await;
    assert_eq!(root.expect_ok("GET", "auth/kubernetes/config", Value::Null, &[]).await["data"]["found_jwks_url"], attacker_url);
}
