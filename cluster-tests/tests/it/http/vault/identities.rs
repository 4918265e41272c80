//! Entities and groups as a team has them, and tokens that say who somebody is.

use super::*;
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};

const ISSUER: &str = "https://vault.example.org";

/// The claims of a token, for a service that trusts the keys that are published now.
async fn claims(stranger: &Client<'_>, token: &str) -> Option<Value> {
    let told = stranger.gets("GET", "identity/oidc/.well-known/openid-configuration", Value::Null, &[]).await;
    assert_eq!(told["jwks_uri"], format!("{ISSUER}/v1/identity/oidc/.well-known/keys"));
    let set: JwkSet =
        serde_json::from_value(stranger.gets("GET", "identity/oidc/.well-known/keys", Value::Null, &[]).await).unwrap();
    let key = set.find(&jsonwebtoken::decode_header(token).unwrap().kid.unwrap())?.clone();
    let mut validation = Validation::new(Algorithm::ES256);
    validation.set_audience(&["shop"]);
    validation.set_issuer(&[told["issuer"].as_str().unwrap()]);
    Some(jsonwebtoken::decode::<Value>(token, &DecodingKey::from_jwk(&key).unwrap(), &validation).unwrap().claims)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_has_its_rights_by_a_group_and_says_who_it_is_by_signed_tokens() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let stranger = Client { cluster: &cluster, token: String::new() };
    root.gets("POST", "secret/data/app/db", json!({ "data": { "password": "one" } }), &[]).await;
    let text =
        "path \"secret/data/app/*\" { capabilities = [\"read\"] }\npath \"identity/oidc/token/ci\" { capabilities = [\"read\"] }";
    root.gets("PUT", "sys/policies/acl/ops", json!({ "policy": text }), &[]).await;
    let password = json!({ "password": "correct horse battery" });
    root.gets("POST", "auth/userpass/users/ana", password.clone(), &[]).await;

    let login = stranger.gets("POST", "auth/userpass/login/ana", password.clone(), &[]).await["auth"].clone();
    let ana = Client { cluster: &cluster, token: login["client_token"].as_str().unwrap().to_owned() };
    assert_eq!(ana.is_refused("GET", "secret/data/app/db", Value::Null).await, 403);
    let group = json!({ "name": "ops", "policies": "ops", "member_entity_ids": [login["entity_id"]] });
    root.gets("POST", "identity/group", group, &[]).await;
    ana.gets("GET", "secret/data/app/db", Value::Null, &[]).await;
    let own = ana.gets("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"].clone();
    assert_eq!((&own["entity_id"], &own["identity_policies"]), (&login["entity_id"], &json!(["ops"])));

    assert_eq!(stranger.is_refused("GET", "identity/oidc/token/ci", Value::Null).await, 403);
    root.gets("POST", "identity/oidc/config", json!({ "issuer": ISSUER }), &[]).await;
    root.gets("POST", "identity/oidc/key/team", json!({ "algorithm": "ES256", "allowed_client_ids": "shop" }), &[]).await;
    let template = r#"{"groups": {{identity.entity.groups.names}}}"#;
    let role = json!({ "key": "team", "client_id": "shop", "ttl": "1h", "template": template });
    root.gets("POST", "identity/oidc/role/ci", role, &[]).await;
    let signed =
        async || ana.gets("GET", "identity/oidc/token/ci", Value::Null, &[]).await["data"]["token"].as_str().unwrap().to_owned();
    let first = signed().await;
    let told = claims(&stranger, &first).await.unwrap();
    assert_eq!((&told["sub"], &told["groups"]), (&login["entity_id"], &json!(["ops"])));
    root.gets("POST", "identity/oidc/key/team/rotate", Value::Null, &[]).await;
    let second = signed().await;
    assert!(claims(&stranger, &first).await.is_some() && claims(&stranger, &second).await.is_some(), "both are believed");
    root.gets("POST", "identity/oidc/key/team/rotate", json!({ "verification_ttl": 0 }), &[]).await;
    assert!(claims(&stranger, &second).await.is_none(), "a key that was lost is believed no more");
    let asked = json!({ "token": signed().await, "client_id": "shop" });
    assert_eq!(root.gets("POST", "identity/oidc/introspect", asked, &[]).await, json!({ "active": true }));

    root.gets("POST", "auth/userpass/users/leo", password.clone(), &[]).await;
    let leo = root.gets("POST", "identity/entity", json!({ "name": "leo", "policies": "ops" }), &[]).await["data"]["id"].clone();
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["userpass/"]["accessor"].clone();
    let alias = json!({ "name": "Leo", "canonical_id": leo, "mount_accessor": mount });
    root.gets("POST", "identity/entity-alias", alias, &[]).await;
    let leo = stranger.gets("POST", "auth/userpass/login/leo", password.clone(), &[]).await["auth"].clone();
    assert_eq!(leo["identity_policies"], json!(["ops"]), "case makes no difference in an alias");

    // A node checks tokens that its own cluster has signed without a request: no server runs at this address.
    root.gets("POST", "sys/auth/own", json!({ "type": "jwt" }), &[]).await;
    let own = format!("{ISSUER}/v1/identity/oidc");
    for place in [json!({ "oidc_discovery_url": own }), json!({ "jwks_url": format!("{own}/.well-known/keys") })] {
        root.gets("POST", "auth/own/config", place, &[]).await;
        let role = json!({ "role_type": "jwt", "user_claim": "sub", "bound_audiences": "shop", "token_policies": "ops" });
        root.gets("POST", "auth/own/role/ci", role, &[]).await;
        let login = json!({ "role": "ci", "jwt": signed().await });
        let made = stranger.gets("POST", "auth/own/login", login, &[]).await["auth"].clone();
        assert_eq!(made["policies"], json!(["default", "ops"]), "it has the keys by which it signs");
    }
    // If somebody other than root has set the address of this cluster, it may be that of another issuer. So nodes ask there for the keys.
    let text = "path \"identity/*\" { capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\"] }";
    root.gets("PUT", "sys/policies/acl/people", json!({ "policy": text }), &[]).await;
    let made = root.gets("POST", "auth/token/create", json!({ "policies": ["people"] }), &[]).await["auth"].clone();
    let other = Client { cluster: &cluster, token: made["client_token"].as_str().unwrap().to_owned() };
    other.gets("POST", "identity/oidc/config", json!({ "issuer": ISSUER }), &[]).await;
    root.gets("POST", "auth/own/config", json!({ "jwks_url": format!("{own}/.well-known/keys") }), &[]).await;
    let shown = root.gets("GET", "auth/own/config", Value::Null, &[]).await["data"].clone();
    assert!(shown["found_jwks_url"].is_null(), "the nodes ask there for keys: {shown}");

    let role = json!({ "role_type": "jwt", "user_claim": "actor", "bound_audiences": "holdfast" });
    let written = root.gets("POST", "auth/jwt/role/deploy", role, &[]).await;
    assert_eq!(written, Value::Null, "who names people by such a claim is not warned before somebody has an alias there");
    let mount = root.gets("GET", "sys/auth", Value::Null, &[]).await["jwt/"]["accessor"].clone();
    let alias = json!({ "name": "leo", "mount_accessor": mount });
    let told = root.gets("POST", "identity/entity-alias", alias, &[]).await["warnings"].to_string();
    assert!(told.contains("match no user"), "{told}");

    let entity = format!("identity/entity/id/{}", login["entity_id"].as_str().unwrap());
    root.gets("POST", &entity, json!({ "disabled": true }), &[]).await;
    assert_eq!(ana.is_refused("GET", "secret/data/app/db", Value::Null).await, 403);
    assert_eq!(stranger.is_refused("POST", "auth/userpass/login/ana", password).await, 400);
}
