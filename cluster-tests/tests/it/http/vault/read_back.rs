//! Settings of mounts and engines are read back as they were written. `cluster-tests/drills/terraform.sh` checks the same with the real provider.

use super::fields::warnings;
use super::*;
use proto::v1;

impl Client<'_> {
    /// Writes `body`, checks that each of its fields is read back, and returns the warnings.
    async fn round_trip(&self, path: &str, body: Value) -> String {
        let warnings = warnings(&self.post(path, body.clone()).await);
        let read = self.data(path).await;
        for (name, value) in body.as_object().unwrap() {
            assert_eq!(&read[name], value, "{name} of {path}");
        }
        assert!(!warnings.contains("unrecognized"), "{path}: {warnings}");
        warnings
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mounts_and_engines_read_back_what_was_written() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    mounts(&root).await;
    databases(&root).await;
    rejected_connections(&root).await;
    certificates(&root).await;
    ssh(&root).await;
    password_policies(&root).await;
    quota_of_a_nested_namespace(&root).await;
}

async fn mounts(root: &Client<'_>) {
    root.round_trip("sys/mounts/old", json!({ "type": "generic", "options": { "team": "shop" } })).await;
    for (path, kind) in [("sys/mounts/database", "database"), ("staging/sys/mounts/transit", "transit")] {
        root.round_trip(path, json!({ "type": kind, "description": "" })).await;
        root.round_trip(&format!("{path}/tune"), json!({ "description": "ours", "max_lease_ttl": 600 })).await;
        let again = root.post(path, json!({ "type": kind, "description": "theirs" })).await;
        assert!(warnings(&again).contains("already enabled"), "{again}");
        assert_eq!(root.data(path).await["description"], "ours");
    }
    root.round_trip("staging/transit/cache-config", json!({ "size": 500 })).await;
    root.post("staging/sys/plugins/reload/backend", json!({ "mounts": ["transit/"] })).await;
    assert_eq!(root.expect_error("POST", "sys/plugins/reload/backend", json!({ "mounts": ["absent/"] })).await, 400);

    root.post("staging/transit/keys/cards", json!({})).await;
    let disabled = root.expect_ok("DELETE", "staging/sys/mounts/transit", Value::Null, &[]).await;
    assert!(warnings(&disabled).contains("keys were not deleted"), "{disabled}");
    assert_eq!(root.data("staging/transit/keys/cards").await["name"], "cards");
    assert_eq!(root.data("staging/transit/cache-config").await["size"], 0);

    root.post("staging/sys/mounts/notes", json!({ "type": "kv" })).await;
    root.post("staging/notes/a", json!({ "b": 1 })).await;
    root.post("staging/sys/remount", json!({ "from": "notes", "to": "memos" })).await;
    assert_eq!(root.data("staging/memos/a").await["b"], 1);
}

/// A rejected write destroys its own password, and no other.
async fn rejected_connections(root: &Client<'_>) {
    let connection = |password: &str, verify: Value| {
        json!({
            "plugin_name": "redis-database-plugin", "host": "127.0.0.1", "port": 1,
            "username": "admin", "password": password, "verify_connection": verify,
        })
    };
    let path = "database/config/cache";
    assert_eq!(root.expect_error("POST", path, connection("first", json!(true))).await, 400);
    root.post(path, connection("second", json!(false))).await;
    assert_eq!(root.expect_error("POST", path, connection("third", json!(true))).await, 400);
    assert_eq!(root.expect_error("POST", path, connection("fourth", json!("perhaps"))).await, 400);
    let client = root.cluster.client(None).await;
    let mut values = Vec::new();
    // Version 0 is the newest.
    for version in 0..4 {
        let request = v1::GetRequest { environment: "production".into(), path: "~connections/cache".into(), version };
        values.push(client.secrets().get(request).await.ok().and_then(|read| read.value));
    }
    assert_eq!(values.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true, false]);
    assert!(values[0] == values[2], "the accepted password is current");

    // If the caller has no permission to destroy the password, the error says that it remains stored.
    let capabilities = ["governance", "read", "list", "create", "update", "metadata"].map(str::to_owned).to_vec();
    let rule = v1::Rule { environment: "*".into(), path: "*".into(), capabilities, ..Default::default() };
    let policy = Some(v1::Policy { name: "dba".into(), rules: vec![rule], ..Default::default() });
    client.policies().put(v1::PutPolicyRequest { policy, ..Default::default() }).await.unwrap();
    let request = v1::CreateTokenRequest { principal: "dba".into(), policies: vec!["dba".into()], ..Default::default() };
    let dba = Client::new(root.cluster, &client.tokens().create(request).await.unwrap().token);
    let errors = dba.send("POST", "database/config/queue", connection("fifth", json!(true)), &[]).await.json().to_string();
    assert!(errors.contains("version 1 of production:~connections/queue remains stored"), "{errors}");
}

async fn databases(root: &Client<'_>) {
    let connection = |login: &str| {
        json!({
            "plugin_name": "postgresql-database-plugin", "connection_url": format!("postgres://{login}@127.0.0.1:1/shop"),
            "username": "admin", "password": "hunter22", "verify_connection": false, "max_open_connections": 5,
        })
    };
    let warning_text = warnings(&root.post("database/config/shop", connection("{{username}}:{{password}}")).await);
    assert!(warning_text.contains("max_open_connections is stored but has no effect"), "{warning_text}");
    let details = root.data("database/config/shop").await["connection_details"].take();
    let url = "postgres://{{username}}:{{password}}@127.0.0.1:1/shop";
    assert_eq!(details, json!({ "connection_url": url, "username": "admin", "max_open_connections": 5 }));
    root.post("database/config/shop", connection("admin:hunter22")).await;
    assert!(!root.data("database/config/shop").await.to_string().contains("hunter22"));

    let statements = json!(["CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}';", "grant readers to \"{{name}}\";"]);
    let role =
        json!({ "db_name": "shop", "creation_statements": statements, "revocation_statements": ["DROP a, b"], "max_ttl": 0 });
    root.round_trip("database/roles/readers", role).await;
    root.round_trip("database/roles/readers", json!({ "default_ttl": 7_776_000 })).await;
    let read = root.data("database/roles/readers").await;
    assert_eq!((&read["creation_statements"], &read["max_ttl"]), (&statements, &json!(0)), "an update keeps the other fields");

    let environment = "production".into();
    let name = "readers".into();
    let connection = "shop".into();
    // `rights_of` is the database role whose privileges the generated users get.
    let role = v1::CredentialRole { environment, name, connection, rights_of: "admins".into(), ..Default::default() };
    root.cluster.client(None).await.credentials().put_role(role).await.unwrap();
    assert_eq!(root.data("database/roles/readers").await["creation_statements"], json!(["GRANT \"admins\" TO \"{{name}}\";"]));
}

async fn certificates(root: &Client<'_>) {
    root.post("staging/sys/mounts/pki", json!({ "type": "pki", "config": { "max_lease_ttl": "8760h" } })).await;
    let ca =
        json!({ "common_name": "root", "organization": "Shop, Inc.", "key_type": "ec", "issuer_name": "root", "ttl": "8000h" });
    let created = root.post("staging/pki/root/generate/internal", ca).await["data"].take();
    let key = format!("staging/pki/key/{}", created["key_id"].as_str().unwrap());
    root.round_trip(&key, json!({ "key_name": "first" })).await;
    assert_eq!(root.post("staging/pki/key/first", json!({})).await["data"]["key_name"], "first");

    let urls = json!({ "crl_distribution_points": ["http://mount.example/crl"] });
    let cluster = json!({ "aia_path": "http://issuer.example" });
    let issuer = json!({
        "usage": "issuing-certificates,crl-signing", "revocation_signature_algorithm": "ECDSAWithSHA256",
        "crl_distribution_points": ["{{cluster_aia_path}}/crl"], "enable_aia_url_templating": true,
    });
    // Both are settings of the mount, and neither may overwrite the other.
    tokio::join!(root.round_trip("staging/pki/config/cluster", cluster), root.round_trip("staging/pki/issuer/root", issuer));
    root.round_trip("staging/pki/config/urls", urls).await;
    assert_eq!(root.data("staging/pki/issuer/default").await["issuer_name"], "root", "the issuer keeps its name");
    for refused in [json!({ "usage": "read-only" }), json!({ "revocation_signature_algorithm": "SHA256WithRSA" })] {
        assert_eq!(root.expect_error("POST", "staging/pki/issuer/root", refused).await, 400);
    }
    let warning_text = root.round_trip("staging/pki/config/crl", json!({ "expiry": "1440m", "ocsp_disable": false })).await;
    assert!(warning_text.contains("no OCSP responder"), "{warning_text}");

    let role = json!({
        "allow_any_name": true, "key_type": "ec", "key_usage": ["KeyAgreement", "DigitalSignature"],
        "ext_key_usage": ["ServerAuth"], "server_flag": false, "basic_constraints_valid_for_non_ca": false,
    });
    root.round_trip("staging/pki/roles/web", role).await;
    let template = json!({ "allowed_domains": "{{identity.entity.name}}", "allowed_domains_template": true });
    assert_eq!(root.expect_error("POST", "staging/pki/roles/own", template).await, 400);

    let issue = async || root.post("staging/pki/issue/web", json!({ "common_name": "a", "remove_roots_from_chain": true })).await;
    let own = issue().await["data"].take();
    let other = issue().await["data"].take();
    assert_eq!(own["ca_chain"], json!([]));
    let revoke = |holder: &Value| json!({ "serial_number": own["serial_number"], "private_key": holder["private_key"] });
    assert_eq!(root.expect_error("POST", "staging/pki/revoke-with-key", revoke(&other)).await, 400);
    assert_eq!(root.post("staging/pki/revoke-with-key", revoke(&own)).await["data"]["state"], "revoked");

    // The mount's maximum and the issuer's URLs apply through gRPC too.
    root.post("staging/sys/mounts/pki/tune", json!({ "max_lease_ttl": "1h" })).await;
    // A `wish` is the specification of the requested certificate.
    let wish = Some(v1::CertificateWish { subject: [("common_name".to_owned(), "web".to_owned())].into(), ..Default::default() });
    let environment = "staging".into();
    let authority = "pki".into();
    let role = "web".into();
    let issue = v1::IssueCertificateRequest { environment, authority, role, wish, ..Default::default() };
    let issued = root.cluster.client(None).await.pki().issue(issue).await.unwrap().certificate.unwrap();
    assert!(issued.ends_at_ms - issued.begins_at_ms < 3_700_000);
    let base64: String = issued.certificate.lines().filter(|line| !line.starts_with("-----")).collect();
    let der = STANDARD_NO_PAD.decode(base64.trim_end_matches('=')).unwrap();
    let text = String::from_utf8_lossy(&der);
    assert!(text.contains("http://issuer.example/crl") && !text.contains("mount.example") && text.contains("Shop, Inc."));
}

async fn ssh(root: &Client<'_>) {
    let role =
        json!({ "key_type": "ca", "allow_user_certificates": true, "allowed_users": "b, a", "allowed_users_template": true });
    root.round_trip("staging/ssh/roles/users", role).await;
    root.round_trip("staging/ssh/roles/otp", json!({ "key_type": "otp", "default_user": "a", "cidr_list": "10.0.0.7/8" })).await;
}

async fn password_policies(root: &Client<'_>) {
    let policy = json!({ "policy": "length = 12\nrule \"charset\" { charset = \"01\" }\n" });
    root.round_trip("staging/sys/policies/password/bits", policy).await;
    let generated = root.data("staging/sys/policies/password/bits/generate").await;
    let password = generated["password"].as_str().unwrap();
    assert!(password.len() == 12 && password.chars().all(|digit| "01".contains(digit)), "{password}");
    assert_eq!(root.expect_ok("LIST", "staging/sys/policies/password", Value::Null, &[]).await["data"]["keys"], json!(["bits"]));
    assert_eq!(root.expect_error("LIST", "sys/policies/password", Value::Null).await, 404, "the policy belongs to the namespace");
    assert_eq!(root.expect_error("POST", "sys/policies/password/short", json!({ "policy": "length = 2" })).await, 400);
    root.expect_ok("DELETE", "staging/sys/policies/password/bits", Value::Null, &[]).await;
    assert_eq!(root.expect_error("GET", "staging/sys/policies/password/bits/generate", Value::Null).await, 404);
}

async fn quota_of_a_nested_namespace(root: &Client<'_>) {
    root.post("staging/sys/namespaces/app", json!({})).await;
    root.round_trip("sys/quotas/rate-limit/app", json!({ "path": "staging/app/", "rate": 1.0, "interval": 3600 })).await;
    let inside = ["--header", "x-vault-namespace: staging/app"];
    root.expect_ok("GET", "sys/mounts", Value::Null, &inside).await;
    assert_eq!(root.send("GET", "sys/mounts", Value::Null, &inside).await.code, 429);
}
