//! Whom this door lets in, and what it opens, as far as only a running node shows it.

use super::*;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use proto::v1;
use proto_client::Token;
use rcgen::KeyPair;
use std::time::{SystemTime, UNIX_EPOCH};

const ISSUER: &str = "https://ci.example.org";

/// A signed token of the issuer, with this project as a claim.
fn token_of(key: &KeyPair, project: &str) -> String {
    token_that_says(key, json!({ "sub": "build-7", "project": project }))
}

/// A signed token of the issuer, with these claims.
fn token_that_says(key: &KeyPair, more: Value) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let mut claims = json!({ "iss": ISSUER, "aud": "holdfast", "exp": now + 300 });
    claims.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let key = EncodingKey::from_ec_der(&key.serialize_der());
    jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key).unwrap()
}

/// What the command line of Vault sends for a line of the manual: address and fields, each of them a text.
pub(super) fn line_of_manual(start: &str) -> (String, Value) {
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
async fn a_role_of_the_manual_lets_in_whom_its_claims_name_and_nobody_else() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let stranger = Client { cluster: &cluster, token: String::new() };
    let key = KeyPair::generate().unwrap();
    let about = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [key.public_key_pem()] });
    root.gets("POST", "auth/jwt/config", about.clone(), &[]).await;
    let (path, role) = line_of_manual("vault write auth/jwt/role/deploy ");
    root.gets("PUT", &path, role.clone(), &[]).await;
    let login = async |role: &str, project: &str| {
        let shown = json!({ "role": role, "jwt": token_of(&key, project) });
        stranger.ask("POST", "auth/jwt/login", shown, &[]).await.code
    };
    assert_eq!((login("deploy", "shop").await, login("deploy", "other").await), (200, 400));

    // As an earlier release kept it: the text, and beside it an issuer that binds nothing.
    let grpc = cluster.client(None).await;
    let keep = async |at: &str, said: &Value| {
        let kept = [("text".to_owned(), Value::from(said.to_string()).to_string())].into();
        let put = v1::PutRequest {
            environment: "vault".into(),
            path: at.into(),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json: kept })) }),
            ..Default::default()
        };
        grpc.secrets().put(put).await.unwrap();
    };
    keep("roles-elsewhere/jwt/old", &role).await;
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let known = issuers.into_iter().find(|issuer| issuer.name == "deploy").unwrap();
    let open = v1::Issuer { name: "old".into(), bound_claims: Default::default(), any_subject: true, ..known.clone() };
    grpc.issuers().put(open).await.unwrap();
    assert_eq!((login("old", "shop").await, login("old", "other").await), (200, 400));

    // The text kept for `early` is older than the role itself, and names another project. It does not change the role, even when the settings
    // of the mount are written again.
    let mut early = role;
    early["bound_claims"] = json!({ "project": "other" });
    keep("roles-elsewhere/jwt/early", &early).await;
    grpc.issuers().put(v1::Issuer { name: "early".into(), ..known }).await.unwrap();

    grpc.issuers().delete(v1::IssuerRequest { name: "deploy".into() }).await.unwrap();
    root.gets("POST", "auth/jwt/config", about.clone(), &[]).await;
    assert_eq!((login("early", "shop").await, login("early", "other").await), (200, 400));
    // The mount has settings with a broken key now, under which no role is valid. When these are replaced, the kept text changes nothing either.
    keep("logins-elsewhere/jwt", &json!({ "pem_keys": "x" })).await;
    root.gets("POST", "auth/jwt/config", about, &[]).await;
    assert_eq!((login("early", "shop").await, login("early", "other").await), (200, 400));
    assert_eq!(root.is_refused("POST", "auth/jwt/role/early", json!({ "token_ttl": "1h" })).await, 400);
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    assert!(issuers.iter().all(|issuer| issuer.name != "deploy"), "who was shut out stays out");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_wrapped_of_a_secret_opens_as_long_as_the_secret_can_be_read() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "secret/data/db", json!({ "data": { "password": "one" } }), &[]).await;
    let wrapped = async || {
        let answer = root.gets("GET", "secret/data/db", Value::Null, &["--header", "x-vault-wrap-ttl: 168h"]).await;
        json!({ "token": answer["wrap_info"]["token"] })
    };
    let early = wrapped().await;
    let late = wrapped().await;
    let in_production = ["--header", "x-vault-namespace: production", "--header", "x-vault-wrap-ttl: 168h"];
    root.gets("POST", "transit/keys/cards", json!({ "exportable": true }), &in_production[..2]).await;
    let key = root.gets("GET", "transit/export/encryption-key/cards", Value::Null, &in_production).await;
    let key = json!({ "token": key["wrap_info"]["token"] });
    let grpc = cluster.client(None).await;
    let production = || v1::SealEnvironmentRequest { environment: "production".into() };
    grpc.keys().seal_environment(production()).await.unwrap();
    for of_production in [&early, &key] {
        root.is_refused("POST", "sys/wrapping/unwrap", of_production.clone()).await;
    }
    grpc.keys().unseal_environment(production()).await.unwrap();
    let opened = root.gets("POST", "sys/wrapping/unwrap", early, &[]).await;
    assert_eq!(opened["data"]["data"]["password"], "one", "it has waited");
    assert_eq!(root.gets("POST", "sys/wrapping/unwrap", key, &[]).await["data"]["name"], "cards");
    let again = root.gets("POST", "sys/wrapping/rewrap", late, &[]).await;
    root.gets("PUT", "secret/destroy/db", json!({ "versions": "1" }), &[]).await;
    root.is_refused("POST", "sys/wrapping/unwrap", json!({ "token": again["wrap_info"]["token"] })).await;
}

/// The holder of a new token, which `maker` makes.
async fn made_by<'a>(maker: &Client<'a>, said: Value) -> Client<'a> {
    let made = maker.gets("POST", "auth/token/create", said, &[]).await;
    Client { cluster: maker.cluster, token: made["auth"]["client_token"].as_str().unwrap().to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_weaker_token_of_an_administrator_names_no_policies_in_his_name() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let all = "capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"]";
    root.put_native_policy("admin").await;
    root.gets("PUT", "sys/policies/acl/logins", json!({ "policy": format!("path \"auth/*\" {{ {all} }}") }), &[]).await;
    let ana = made_by(&root, json!({ "display_name": "ana", "policies": ["admin", "logins"], "ttl": "1h" })).await;
    let script = made_by(&ana, json!({ "policies": ["logins"], "ttl": "1h" })).await;

    // Both are called ana, and write a role before its mount has settings. Ana could give the policy that it names, and the script could not.
    let role = json!({ "role_type": "jwt", "bound_audiences": "holdfast", "bound_subject": "x", "token_policies": "admin" });
    ana.gets("POST", "auth/jwt/role/own", role.clone(), &[]).await;
    script.gets("POST", "auth/jwt/role/other", role.clone(), &[]).await;

    // Ana writes the role `back` twice, with fewer policies the second time. Somebody then restores the first text by the secrets API.
    let inside = ["--header", "x-vault-namespace: vault"];
    let [text, said] = ["data", "metadata"].map(|part| format!("secret/{part}/roles-elsewhere/jwt/back"));
    ana.gets("POST", "auth/jwt/role/back", role.clone(), &[]).await;
    let first = root.gets("GET", &text, Value::Null, &inside).await["data"].clone();
    ana.gets("POST", "auth/jwt/role/back", json!({ "token_policies": "logins" }), &[]).await;
    root.gets("POST", &text, json!({ "data": first["data"] }), &inside).await;
    root.gets("POST", &said, json!({ "custom_metadata": first["metadata"]["custom_metadata"] }), &inside).await;
    let about = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [KeyPair::generate().unwrap().public_key_pem()] });
    let told = ana.gets("POST", "auth/jwt/config", about.clone(), &[]).await["warnings"].to_string();
    let is_out = |role: &str| told.contains(&format!("\\\"{role}\\\" allows no logins until it is written again"));
    assert!(is_out("other") && is_out("back") && !told.contains("own"), "{told}");
    let names = async || {
        let issuers = cluster.client(None).await.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
        issuers.into_iter().map(|issuer| issuer.name).collect::<Vec<_>>()
    };
    assert_eq!(names().await, ["own"]);
    assert_eq!(script.is_refused("POST", "auth/jwt/role/other", role.clone()).await, 403);
    ana.gets("POST", "auth/jwt/role/other", role.clone(), &[]).await;
    assert_eq!(names().await, ["other", "own"]);

    // Somebody removes a policy from the kept text of `own`. When the settings of the mount are written again, the role still gives that policy,
    // and still counts in its environments alone.
    let grpc = cluster.client(None).await;
    let own = async || {
        let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
        issuers.into_iter().find(|issuer| issuer.name == "own").unwrap()
    };
    let mut bound = own().await;
    bound.grants.as_mut().unwrap().environments = vec!["vault".to_owned()];
    grpc.issuers().put(bound).await.unwrap();
    let mut less = role;
    less["token_policies"] = "logins".into();
    root.gets("POST", "secret/data/roles-elsewhere/jwt/own", json!({ "data": { "text": less.to_string() } }), &inside).await;
    root.gets("POST", "auth/jwt/config", about, &[]).await;
    let given = own().await.grants.unwrap();
    assert_eq!((given.policies, given.environments), (vec!["admin".to_owned()], vec!["vault".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_issuer_in_place_of_a_role_gives_nobody_the_entity_of_who_has_yet_to_log_in() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    let own = KeyPair::generate().unwrap();
    let other = KeyPair::generate().unwrap();
    root.gets("POST", "sys/auth/other", json!({ "type": "jwt" }), &[]).await;
    let role = json!({ "role_type": "jwt", "user_claim": "email", "bound_audiences": "holdfast", "token_policies": "default" });
    for (mount, key) in [("jwt", &own), ("other", &other)] {
        let about = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [key.public_key_pem()] });
        root.gets("POST", &format!("auth/{mount}/config"), about, &[]).await;
        for name in ["people", "eve"] {
            root.gets("POST", &format!("auth/{mount}/role/{name}"), role.clone(), &[]).await;
        }
    }
    let ana = root.gets("POST", "identity/entity", json!({ "name": "ana" }), &[]).await["data"]["id"].clone();
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["jwt/"]["accessor"].clone();
    let alias = json!({ "name": "ana@example.org", "canonical_id": ana, "mount_accessor": mount });
    root.gets("POST", "identity/entity-alias", alias, &[]).await;

    // By `holdfast issuer`, the role `eve` gets keys that are not those of its mount. Whoever has them signs that he is Ana.
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let elsewhere = issuers.into_iter().find(|issuer| issuer.name == "other.eve").unwrap();
    grpc.issuers().put(v1::Issuer { name: "eve".into(), ..elsewhere.clone() }).await.unwrap();
    let stranger = Client { cluster: &cluster, token: String::new() };
    let entity = async |role: &str, key: &KeyPair| {
        let jwt = token_that_says(key, json!({ "sub": role, "email": "ana@example.org" }));
        let login = stranger.gets("POST", "auth/jwt/login", json!({ "role": role, "jwt": jwt }), &[]).await;
        login["auth"]["entity_id"].clone()
    };
    assert_ne!(entity("eve", &other).await, ana);
    assert_eq!(entity("people", &own).await, ana);

    // Where roles name people by `sub`, an alias is for those of every role from the start. So whoever may change one of these roles alone gives it
    // no other keys.
    let by_subject =
        json!({ "role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast", "token_policies": "default" });
    root.gets("POST", "auth/jwt/role/late", by_subject, &[]).await;
    let bo = root.gets("POST", "identity/entity", json!({ "name": "bo" }), &[]).await["data"]["id"].clone();
    root.gets("POST", "identity/entity-alias", json!({ "name": "bo", "canonical_id": bo, "mount_accessor": mount }), &[]).await;
    let environment = "*".into();
    let path = "late".into();
    let capabilities = vec!["identities".into()];
    let rules = vec![v1::Rule { environment, path, capabilities, ..Default::default() }];
    let policy = v1::Policy { name: "late".into(), rules, ..Default::default() };
    grpc.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    let eve = made_by(&root, json!({ "policies": ["late"], "ttl": "1h" })).await;
    let eve = grpc.with_token(&Token::parse(eve.token).unwrap()).unwrap();
    let issuers = grpc.issuers().list(v1::ListIssuersRequest {}).await.unwrap().issuers;
    let late = issuers.into_iter().find(|issuer| issuer.name == "late").unwrap();
    let grants = Some(v1::Grants { policies: vec!["late".into()], ttl_ms: 60_000, ..Default::default() });
    let hers = v1::Issuer { grants, ..late };
    eve.issuers().put(hers.clone()).await.unwrap();
    let refused = eve.issuers().put(v1::Issuer { keys: elsewhere.keys, ..hers }).await.unwrap_err();
    assert!(refused.to_string().contains("and these keys are not that mount's keys"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_somebody_kept_under_a_name_gives_him_nothing_of_what_others_make_by_that_name() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let grpc = cluster.client(None).await;
    root.gets("POST", "sys/mounts/notes", json!({ "type": "kv" }), &[]).await;
    let inside = ["--header", "x-vault-namespace: vault"];
    let keep = async |at: &str, text: &str, said: Value| {
        root.gets("POST", &format!("secret/data/{at}"), json!({ "data": { "text": text } }), &inside).await;
        root.gets("POST", &format!("secret/metadata/{at}"), json!({ "custom_metadata": said }), &inside).await;
    };

    let text = "path \"late/*\" { capabilities = [\"read\"] }";
    keep("policies/app", text, json!({ "awaits_mount": "yes", "version": "1" })).await;
    let environment = "production".into();
    let path = "app/*".into();
    let capabilities = vec!["read".into()];
    let rules = vec![v1::Rule { environment, path, capabilities, ..Default::default() }];
    let policy = v1::Policy { name: "app".into(), rules, ..Default::default() };
    grpc.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: None }).await.unwrap();
    root.gets("POST", "sys/mounts/late", json!({ "type": "kv" }), &[]).await;
    let found = grpc.policies().get(v1::GetPolicyRequest { name: "app".into() }).await.unwrap();
    assert_eq!((found.version, found.rules[0].path.as_str()), (1, "app/*"), "a mount changes no policy by an older text");

    keep("approles/web", "", json!({ "no_secret_id": "yes", "login_networks": "0.0.0.0/0,::/0" })).await;
    let grants = Some(v1::Grants { policies: vec!["app".into()], ttl_ms: 60_000, ..Default::default() });
    let web = v1::CreateMachineRequest { name: "web".into(), grants, ..Default::default() };
    let role_id = grpc.machines().create(web).await.unwrap().role_id;
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "auth/approle/role/web", json!({ "token_ttl": "1m" }), &[]).await;
    assert_eq!(stranger.is_refused("POST", "auth/approle/login", json!({ "role_id": role_id })).await, 400);
    root.gets("POST", "auth/approle/role/eve", json!({ "token_policies": "default" }), &[]).await;
    assert_eq!(root.is_refused("POST", "auth/approle/role/eve/role-id", json!({ "role_id": role_id })).await, 400);
    keep(&format!("role-ids/{role_id}"), "", json!({ "machine": "eve" })).await;
    keep("approles/eve", "", json!({ "role_id": role_id })).await;
    let entity = json!({ "name": "web", "policies": "app" });
    let entity = root.gets("POST", "identity/entity", entity, &[]).await["data"]["id"].clone();
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["approle/"]["accessor"].clone();
    let alias = json!({ "name": role_id, "canonical_id": entity, "mount_accessor": mount });
    root.gets("POST", "identity/entity-alias", alias, &[]).await;
    let secret = root.gets("POST", "auth/approle/role/web/secret-id", Value::Null, &[]).await["data"]["secret_id"].clone();
    let login = json!({ "role_id": role_id, "secret_id": secret });
    let login = stranger.gets("POST", "auth/approle/login", login, &[]).await["auth"].clone();
    assert_eq!(login["identity_policies"], json!(["app"]), "a role id is that of one machine");

    // A way to log in has a type that there is. One that is called like its own path would have the roles of `jwt`.
    keep("logins/corp", "", json!({ "type": "corp" })).await;
    let about = json!({ "bound_issuer": ISSUER, "jwt_validation_pubkeys": [KeyPair::generate().unwrap().public_key_pem()] });
    root.is_refused("POST", "auth/corp/config", about).await;

    // What is written to `database/` goes to databases. An earlier release let people mount secrets there, and nobody takes these for databases.
    let databases = json!({ "type": "database" });
    assert_eq!(root.is_refused("POST", "sys/mounts/database", json!({ "type": "kv" })).await, 400);
    root.gets("POST", "sys/mounts/database", databases.clone(), &[]).await;
    keep("mounts/database", "", json!({ "at": "kv/database/" })).await;
    assert_eq!(root.is_refused("POST", "sys/mounts/database", databases.clone()).await, 400);
    root.gets("DELETE", "sys/mounts/database", Value::Null, &[]).await;
    root.gets("POST", "sys/mounts/database", databases, &[]).await;

    // Whoever looks at the settings of a mount sees whose keys count there.
    let eves = "https://127.0.0.1:2/keys";
    let host = json!({ "kubernetes_host": "https://127.0.0.1:1", "found_jwks_url": eves });
    root.gets("POST", "auth/kubernetes/config", host.clone(), &[]).await;
    assert_eq!(root.gets("GET", "auth/kubernetes/config", Value::Null, &[]).await["data"]["found_jwks_url"], Value::Null);
    keep("logins-elsewhere/kubernetes", &host.to_string(), json!({ "default_role": "web" })).await;
    assert_eq!(root.gets("GET", "auth/kubernetes/config", Value::Null, &[]).await["data"]["found_jwks_url"], eves);
}
