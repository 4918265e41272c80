//! Entities, groups and identity tokens (OIDC), as a team would use them.

use super::*;
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};

const ISSUER: &str = "https://vault.example.org";

/// Verifies a token as a relying service would, and returns its claims. Returns `None` if its key is no longer published.
async fn claims(anonymous: &Client<'_>, token: &str) -> Option<Value> {
    let discovery = anonymous.expect_ok("GET", "identity/oidc/.well-known/openid-configuration", Value::Null, &[]).await;
    assert_eq!(discovery["jwks_uri"], format!("{ISSUER}/v1/identity/oidc/.well-known/keys"));
    let set: JwkSet =
        serde_json::from_value(anonymous.expect_ok("GET", "identity/oidc/.well-known/keys", Value::Null, &[]).await).unwrap();
    let key = set.find(&jsonwebtoken::decode_header(token).unwrap().kid.unwrap())?.clone();
    let mut validation = Validation::new(Algorithm::ES256);
    validation.set_audience(&["shop"]);
    validation.set_issuer(&[discovery["issuer"].as_str().unwrap()]);
    Some(jsonwebtoken::decode::<Value>(token, &DecodingKey::from_jwk(&key).unwrap(), &validation).unwrap().claims)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_gets_policies_through_a_group_and_proves_its_identity_with_signed_tokens() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let anonymous = Client { cluster: &cluster, token: String::new() };
    root.expect_ok("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let text =
        "path \"secret/data/app/*\" { capabilities = [\"read\"] }\npath \"identity/oidc/token/ci\" { capabilities = [\"read\"] }";
    root.expect_ok("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let password = json!({ "password": "correct horse battery" });
    root.expect_ok("POST", "auth/userpass/users/ana", password.clone(), &[]).await;

    let login = anonymous.expect_ok("POST", "auth/userpass/login/ana", password.clone(), &[]).await["auth"].clone();
    let ana = Client { cluster: &cluster, token: login["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(ana.expect_error("GET", "secret/data/app/db", Value::Null).await, 403);
    let group = json!({ "name": "ops", "policies": "ops", "member_entity_ids": [login["entity_id"]] });
    root.expect_ok("POST", "identity/group", group, &[]).await;
    ana.expect_ok("GET", "secret/data/app/db", Value::Null, &[]).await;
    let lookup = ana.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"].clone();
    assert_eq!((&lookup["entity_id"], &lookup["identity_policies"]), (&login["entity_id"], &json!(["ops"])));

    assert_eq!(anonymous.expect_error("GET", "identity/oidc/token/ci", Value::Null).await, 403);
    root.expect_ok("POST", "identity/oidc/config", json!({ "issuer": ISSUER }), &[]).await;
    root.expect_ok("POST", "identity/oidc/key/team", json!({ "algorithm": "ES256", "allowed_client_ids": "shop" }), &[]).await;
    let template = r#"{"groups": {{identity.entity.groups.names}}}"#;
    let role = json!({ "key": "team", "client_id": "shop", "ttl": "1h", "template": template });
    root.expect_ok("POST", "identity/oidc/role/ci", role, &[]).await;
    let signed = async || {
        ana.expect_ok("GET", "identity/oidc/token/ci", Value::Null, &[]).await["data"]["token"].as_str().unwrap().to_owned()
    };
    let first = signed().await;
    let verified = claims(&anonymous, &first).await.unwrap();
    assert_eq!((&verified["sub"], &verified["groups"]), (&login["entity_id"], &json!(["ops"])));
    root.expect_ok("POST", "identity/oidc/key/team/rotate", Value::Null, &[]).await;
    let second = signed().await;
    assert!(claims(&anonymous, &first).await.is_some() && claims(&anonymous, &second).await.is_some(), "both tokens are valid");
    root.expect_ok("POST", "identity/oidc/key/team/rotate", json!({ "verification_ttl": 0 }), &[]).await;
    assert!(claims(&anonymous, &second).await.is_none(), "a key rotated with a verification TTL of 0 is no longer trusted");
    let request = json!({ "token": signed().await, "client_id": "shop" });
    assert_eq!(root.expect_ok("POST", "identity/oidc/introspect", request, &[]).await, json!({ "active": true }));

    root.expect_ok("POST", "auth/userpass/users/leo", password.clone(), &[]).await;
    let leo =
        root.expect_ok("POST", "identity/entity", json!({ "name": "leo", "policies": "ops" }), &[]).await["data"]["id"].clone();
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["userpass/"]["accessor"].clone();
    let alias = json!({ "name": "Leo", "canonical_id": leo, "mount_accessor": mount });
    root.expect_ok("POST", "identity/entity-alias", alias, &[]).await;
    let leo = anonymous.expect_ok("POST", "auth/userpass/login/leo", password.clone(), &[]).await["auth"].clone();
    assert_eq!(leo["identity_policies"], json!(["ops"]), "aliases are case-insensitive");

    // A node verifies tokens that its own cluster signed without fetching the keys: no server runs at this URL.
    root.expect_ok("POST", "sys/auth/own", json!({ "type": "jwt" }), &[]).await;
    let own_issuer = format!("{ISSUER}/v1/identity/oidc");
    for config in [json!({ "oidc_discovery_url": own_issuer }), json!({ "jwks_url": format!("{own_issuer}/.well-known/keys") })] {
        root.expect_ok("POST", "auth/own/config", config, &[]).await;
        let role = json!({ "role_type": "jwt", "user_claim": "sub", "bound_audiences": "shop", "token_policies": "ops" });
        root.expect_ok("POST", "auth/own/role/ci", role, &[]).await;
        let login = json!({ "role": "ci", "jwt": signed().await });
        let auth = anonymous.expect_ok("POST", "auth/own/login", login, &[]).await["auth"].clone();
        assert_eq!(auth["policies"], json!(["default", "ops"]), "the cluster verifies with its own keys");
    }
    // If a caller other than root set this cluster's issuer URL, it could be the URL of another issuer. Nodes then fetch the keys
    // from that URL.
    let text = "path \"identity/*\" { capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\"] }";
    root.expect_ok("PUT", "sys/policies/acl/people", json!({ "policy": text }), &[]).await;
    let auth = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["people"] }), &[]).await["auth"].clone();
    let other = Client { cluster: &cluster, token: auth["client_token"].as_str().unwrap().to_owned() };
    other.expect_ok("POST", "identity/oidc/config", json!({ "issuer": ISSUER }), &[]).await;
    root.expect_ok("POST", "auth/own/config", json!({ "jwks_url": format!("{own_issuer}/.well-known/keys") }), &[]).await;
    let read_back = root.expect_ok("GET", "auth/own/config", Value::Null, &[]).await["data"].clone();
    assert!(read_back["found_jwks_url"].is_null(), "the nodes fetch the keys from the URL: {read_back}");

    let role = json!({ "role_type": "jwt", "user_claim": "actor", "bound_audiences": "holdfast" });
    let written = root.expect_ok("POST", "auth/jwt/role/deploy", role, &[]).await;
    assert_eq!(written, Value::Null, "this user claim causes no warning until the mount has an alias");
    let mount = root.expect_ok("GET", "sys/auth", Value::Null, &[]).await["jwt/"]["accessor"].clone();
    let alias = json!({ "name": "leo", "mount_accessor": mount });
    let warnings = root.expect_ok("POST", "identity/entity-alias", alias, &[]).await["warnings"].to_string();
    assert!(warnings.contains("match no user"), "{warnings}");

    let entity = format!("identity/entity/id/{}", login["entity_id"].as_str().unwrap());
    root.expect_ok("POST", &entity, json!({ "disabled": true }), &[]).await;
    assert_eq!(ana.expect_error("GET", "secret/data/app/db", Value::Null).await, 403);
    assert_eq!(anonymous.expect_error("POST", "auth/userpass/login/ana", password).await, 400);
}
