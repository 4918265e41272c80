//! No request field is silently ignored: it takes effect, is rejected, or is named in a warning.

use super::*;

pub(super) fn warnings(response: &Value) -> String {
    response["warnings"].as_array().into_iter().flatten().map(|warning| format!("{}\n", warning.as_str().unwrap())).collect()
}

impl Client<'_> {
    pub(super) async fn post(&self, path: &str, body: Value) -> Value {
        self.expect_ok("POST", path, body, &[]).await
    }

    pub(super) async fn data(&self, path: &str) -> Value {
        self.expect_ok("GET", path, Value::Null, &[]).await["data"].take()
    }
}

/// The configuration of a database connection with these URL options. The node does not verify it by connecting.
fn database(options: &str, server_name: &str) -> Value {
    let url = format!("postgresql://admin:of-the-admin@127.0.0.1:1/shop{options}");
    json!({ "plugin_name": "postgresql-database-plugin", "connection_url": url, "tls_server_name": server_name, "verify_connection": false })
}

#[tokio::test(flavor = "multi_thread")]
async fn every_endpoint_warns_about_fields_that_it_ignores() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    for engine in ["pki", "ssh", "transit"] {
        root.post(&format!("sys/mounts/{engine}"), json!({ "type": engine })).await;
    }
    root.post("sys/auth/ldap", json!({ "type": "ldap" })).await;
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate = rcgen::CertificateParams::new(["a.example".to_owned()]).unwrap().self_signed(&key).unwrap().pem();
    let pod = json!({ "bound_service_account_names": "web", "bound_service_account_namespaces": "shop" });
    for (path, mut body) in [
        ("sys/mounts/notes", json!({ "type": "kv-v2", "config": { "force_no_cache": false, "options": null }, "local": false })),
        ("sys/mounts/notes/tune", json!({ "description": "notes" })),
        ("sys/auth/approle/tune", json!({ "description": "jobs" })),
        ("sys/quotas/rate-limit/all", json!({ "rate": 10_000 })),
        ("sys/policies/acl/app", json!({ "policy": "path \"secret/data/a\" { capabilities = [\"read\"] }" })),
        ("secret/data/a", json!({ "data": { "a": 1 }, "options": {} })),
        ("secret/metadata/a", json!({ "max_versions": 3 })),
        ("secret/config", json!({ "max_versions": 3 })),
        ("auth/token/create", json!({ "ttl": "1h", "period": "0s", "num_uses": 0, "type": "service", "entity_alias": "" })),
        ("auth/token/roles/job", json!({ "allowed_policies": "app" })),
        ("auth/approle/role/job", json!({ "role_name": "job", "token_policies": "app", "secret_id_ttl": "1h" })),
        ("auth/approle/role/job/secret-id", json!({ "ttl": "1m" })),
        ("auth/userpass/users/ana", json!({ "password": "correct horse battery" })),
        ("auth/jwt/config", json!({ "jwt_validation_pubkeys": [certificate] })),
        ("auth/jwt/role/ci", json!({ "role_type": "jwt", "user_claim": "sub", "bound_subject": "ci" })),
        ("auth/kubernetes/role/web", pod),
        ("auth/cert/certs/host", json!({ "certificate": certificate })),
        ("auth/ldap/config", json!({ "url": "ldap://127.0.0.1:1", "userdn": "dc=example", "token_ttl": "1h" })),
        ("identity/entity/name/ana", json!({ "metadata": { "team": "shop" } })),
        ("identity/group/name/shop", json!({ "policies": ["app"] })),
        ("pki/roles/web", json!({ "allowed_domains": "example.org" })),
        ("ssh/roles/otp", json!({ "key_type": "otp", "default_user": "ana", "cidr_list": "10.0.0.0/8" })),
        ("transit/keys/a", json!({})),
        ("transit/encrypt/a", json!({ "plaintext": "YQ==" })),
    ] {
        let is_created_once = path == "sys/mounts/notes";
        if !is_created_once {
            assert_eq!(warnings(&root.post(path, body.clone()).await), "", "{path}");
        }
        body["token_tttl"] = json!("1m");
        body["renewabel"] = json!(false);
        let expected = "Endpoint ignored these unrecognized parameters: [renewabel token_tttl]\n";
        let found = warnings(&root.post(path, body).await);
        assert_eq!(found.replace("token_tttl renewabel", "renewabel token_tttl"), expected, "{path}");
        let read = root.send("GET", path, Value::Null, &[]).await.body;
        assert!(!read.contains("renewabel") && !read.contains("token_tttl"), "{path} reads an ignored field back: {read}");
    }
    for (path, body, expected) in [
        ("secret/data/a", json!({ "data": {}, "options": { "cass": 0 } }), "options.cass"),
        ("sys/mounts/more", json!({ "type": "kv", "config": { "max_lease_tll": "1h" } }), "config.max_lease_tll"),
        ("sys/mounts/more/tune", json!({ "audit_non_hmac_request_keys": "a" }), "audit_non_hmac_request_keys"),
        ("sys/mounts/secret", json!({ "type": "kv-v2", "options": { "mine": "yes" } }), "options.mine"),
        ("transit/encrypt/a", json!({ "batch_input": [{ "plaintext": "YQ==", "nonce": "YQ==" }] }), "batch_input.nonce"),
        ("transit/keys/a", json!({ "type": "ed25519" }), "already existed"),
        ("auth/jwt/config", json!({ "jwt_validation_pubkeys": [certificate], "jwks_ca_pem": certificate }), "jwks_ca_pem"),
        ("database/config/db", database("?sslmode=verify-full&connect_timeout=3", "127.0.0.1"), "no effect: connect_timeout\n"),
        ("auth/approle/role/job", json!({ "token_ttl": "40d" }), "token_ttl is longer"),
        ("auth/approle/role/job", json!({ "token_ttl": "1h", "ttl": "1m" }), "ttl was ignored"),
        ("auth/approle/role/job/secret-id", json!({ "ttl": "2h" }), "expires in 1h, not in the requested 2h"),
        ("auth/token/create", json!({ "policies": "app", "ttl": "40d" }), "not in the requested 40d"),
    ] {
        let found = warnings(&root.post(path, body).await);
        assert!(found.contains(expected), "{path}: {found}");
    }
    assert!(warnings(&root.expect_ok("GET", "secret/data/a?verison=1", Value::Null, &[]).await).contains("[verison]"));
    assert_eq!(root.post("cubbyhole/a", json!({ "anything": 1 })).await, Value::Null, "every field is user data");

    for (path, body) in [
        ("auth/token/create", json!({ "token_bound_cidrs": "10.0.0.0/8" })),
        ("auth/token/roles/job", json!({ "token_strictly_bind_ip": true })),
        ("auth/userpass/users/ana", json!({ "password_hash": "$2a$10$a" })),
        ("auth/jwt/config", json!({ "jwt_validation_pubkeys": [certificate], "jwks_url": "https://127.0.0.1:1/keys" })),
        ("pki/root/generate/internal", json!({ "common_name": "a", "excluded_dns_domains": "example.org" })),
        ("auth/jwt/role/ci", json!({ "num_uses": 1 })),
        ("auth/cert/certs/host", json!({ "lease": 60 })),
        ("database/config/db", database("?sslrootcert=/etc/ca.pem", "")),
        ("database/config/db", database("?channel_binding=require", "")),
        ("database/config/db", database("", "other.example.org")),
        ("pki/roles/web", json!({ "cn_validations": "hostname" })),
        ("sys/policies/acl/app", json!({ "policy": "path \"secret/*\" { capabilities = [\"read\"] }", "cas_required": true })),
    ] {
        assert_eq!(root.expect_error("POST", path, body).await, 400, "{path}");
    }

    root.post("ssh/config/ca", json!({ "key_type": "ed25519" })).await;
    root.post("ssh/roles/ca", json!({ "key_type": "ca", "allow_user_certificates": true, "allowed_users": "*" })).await;
    root.post("sys/mounts/ssh/tune", json!({ "max_lease_ttl": "1m" })).await;
    let issue = |ttl: &str| json!({ "key_type": "ed25519", "valid_principals": "ana", "ttl": ttl });
    root.post("ssh/issue/ca", issue("1m")).await;
    assert_eq!(root.expect_error("POST", "ssh/issue/ca", issue("2m")).await, 400);
    assert_eq!(root.post("ssh/creds/otp", json!({ "ip": "10.0.0.1" })).await["lease_duration"], 60);
    the_ttls_of_a_mount_apply_through_grpc(&root).await;
}

/// The mount `ssh/` has a maximum of one minute.
async fn the_ttls_of_a_mount_apply_through_grpc(root: &Client<'_>) {
    use proto::v1;
    let client = root.cluster.client(None).await;
    let environment = || "vault".to_owned();
    let is_within = |end_ms: u64, seconds: u64| end_ms / 1000 <= jsonwebtoken::get_current_timestamp() + seconds + 2;
    for (ttl_ms, is_allowed) in [(0, true), (60_000, true), (120_000, false)] {
        let role = "ssh/ca".into();
        let new_key_type = "ed25519".into();
        let principals = vec!["ana".into()];
        let sign =
            v1::SignSshKeyRequest { environment: environment(), role, new_key_type, principals, ttl_ms, ..Default::default() };
        let signed = client.ssh().sign(sign).await.map(|signed| signed.expires_at_ms);
        let role = "ssh/otp".into();
        let address = "10.0.0.1".into();
        let create = v1::CreateSshPasswordRequest { environment: environment(), role, address, ttl_ms, ..Default::default() };
        let created = client.ssh().create_password(create).await.map(|created| created.details.unwrap().expires_at_ms);
        for outcome in [signed, created] {
            match outcome {
                Ok(end_ms) => assert!(is_allowed && is_within(end_ms, 60), "{ttl_ms}"),
                Err(error) => assert!(!is_allowed && error.message.contains("max_lease_ttl"), "{error}"),
            }
        }
    }
    root.post("pki/root/generate/internal", json!({ "common_name": "root", "key_type": "ec" })).await;
    root.post("pki/roles/any", json!({ "allow_any_name": true, "key_type": "ec" })).await;
    root.post("sys/mounts/pki/tune", json!({ "default_lease_ttl": "10m", "max_lease_ttl": "1h" })).await;
    for (ttl_ms, seconds, warnings) in [(0, 600, 0), (7_200_000, 3600, 1)] {
        let subject = [("common_name".to_owned(), "web".to_owned())].into();
        // A `wish` is the specification of the requested certificate.
        let wish = Some(v1::CertificateWish { subject, ttl_ms, ..Default::default() });
        let authority = "pki".into();
        let role = "any".into();
        let issue = v1::IssueCertificateRequest { environment: environment(), authority, role, wish, ..Default::default() };
        let issued = client.pki().issue(issue).await.unwrap();
        assert!(is_within(issued.certificate.unwrap().ends_at_ms, seconds) && issued.warnings.len() == warnings, "{ttl_ms}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_mount_never_aliases_an_existing_store() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let kv = json!({ "type": "kv-v2" });
    let value = |text: &str| json!({ "data": { "from": text } });
    root.post("secret/data/db", value("secret")).await;
    assert_eq!(root.expect_error("POST", "sys/mounts/production", kv.clone()).await, 400);
    root.expect_ok("DELETE", "sys/mounts/production", Value::Null, &[]).await;
    root.post("sys/mounts/production", kv.clone()).await;
    root.post("production/data/db", value("production")).await;
    assert_eq!(root.data("secret/data/db").await["data"]["from"], "secret");
    root.expect_ok("DELETE", "sys/mounts/production", Value::Null, &[]).await;
    root.post("sys/mounts/production", json!({ "type": "kv-v2", "options": { "environment": "production" } })).await;
    assert_eq!(root.data("production/data/db").await["data"]["from"], "secret");

    root.post("sys/mounts/old", kv).await;
    let id = root.post("sys/remount", json!({ "from": "old", "to": "new" })).await["data"]["migration_id"].take();
    let status = root.data(&format!("sys/remount/status/{}", id.as_str().unwrap())).await;
    assert_eq!(status["migration_info"], json!({ "source_mount": "old/", "target_mount": "new/", "status": "success" }));
    assert_eq!(root.expect_error("GET", "sys/remount/status/unknown", Value::Null).await, 404);
}
