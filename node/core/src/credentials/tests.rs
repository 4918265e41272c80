use super::*;
use serde_json::json;
use storage_crypto::entropy::{SeededEntropy, random};

fn hash(bytes: &[u8]) -> Fingerprint {
    *blake3::hash(bytes).as_bytes().first_chunk().unwrap()
}

/// An object is stored as fields, and a string as text.
fn of(value: &Value) -> Fingerprints {
    let Some(members) = value.as_object() else { return fingerprints(value.as_str().unwrap().as_bytes(), false, &hash) };
    let json = members.iter().map(|(name, member)| (name.clone(), member.to_string())).collect();
    fingerprints(&v1::Fields { json }.encode_to_vec(), true, &hash)
}

#[test]
fn a_credential_is_found_in_every_form_and_nothing_beside_it() {
    let entropy = SeededEntropy::new(1);
    for _ in 0..50 {
        let key = format!("k7{}", storage_crypto::hex::encode(&random::<12>(&entropy)));
        for value in [
            json!(key),
            json!(format!("PASSWORD={key}\rHOST=db1\r")),
            json!(format!(r#"{{"password": "{key}", "host": "db1",}}"#)),
            json!(format!("// a comment\n{{\n\"password\": \"{key}\",\n\"host\": \"db1\"\n}}")),
            json!(format!("API_KEY={key}\n")),
            json!(format!("<db>\n<password>{key}</password>\n<host>db1</host></db>")),
            json!(format!("machine db1 login app password {key}")),
            json!(format!("Protocol=https;AccountName=shop2024;AccountKey={key};Suffix=example.net")),
            json!({"Authorization": format!("Bearer {key}"), "description": "the password rotates monthly"}),
            json!({"api_key": key, "partition_key": "customer", "kms_key": "alias/prod", "commit": "4f1c2b9e8d7a"}),
            json!({"password": key, "password_changed": "2027-01-02", "password_policy": "default", "max_tokens": 4096}),
            json!({"private_key": key, "cert_url": "https://example.org/x509/app%40shop-123.iam.serviceaccounts.com"}),
            json!(format!("{key}\r\n")),
            json!(format!("postgres://app:{key}@db.internal:5432/shop")),
            json!(format!("Server=db;User Id=app;Pwd={key};")),
            json!(format!("\u{feff}export DB_HOST=db1\r\nDB_PASSWORD=\"{key}\" # new\r\n")),
            json!(format!("[default]\naws_access_key_id = AKIA1234567890\naws_secret_access_key = {key}\n")),
            json!(format!("db:\n  host: db1\n  password: '{key}'\n")),
            json!(format!("-----BEGIN PRIVATE KEY-----\n{key}\n-----END PRIVATE KEY-----\n")),
            json!(json!({"url": "ldaps://ldap.example.org", "bindpass": key}).to_string()),
            json!({"host": "db1", "port": 5432, "username": "app2024x", "database": "orders2024", "password": key}),
            json!({"clientId": "4f1c2b9e8d7a", "clientSecret": key, "token_url": "https://id.example.org/0a1b2c3d-4e5f-4071-8293-a1b2c3d4e5f6/token"}),
            json!({"sendgrid": key, "team": "payments", "updated": "2027-01-02T10:00:00Z", "cluster": "eu-west-1"}),
            json!({"pool": {"size": 4, "urls": [format!("redis://:{key}@cache")]}, "use_token": "true"}),
        ] {
            assert_eq!(of(&value).credentials(), [hash(key.as_bytes())], "{value}");
            assert_eq!(of(&value).kind(), Some(ValueKind::Credential), "{value}");
        }
    }
}

#[test]
fn a_second_credential_beside_a_password_is_found_and_does_not_decide_the_age() {
    for (name, text) in [
        ("slack_url", "https://hooks.example.org/T01/x9Yz8Wv7Ut6Sr5Qp4"),
        ("repo_url", "https://x9Yz8Wv7Ut6Sr5Qp4@example.org/shop"), // holdfast:allow
        ("DB_PASSWORD_PROD", "correct-horse-battery"),
        ("DB_PASSWORD_USER", "4f1c2b9e8d7a"),
        ("SERVICE_ROLE", "4f1c2b9e8d7a"),
    ] {
        let found = of(&json!({"password": "weak", name: text}));
        assert_eq!((found.credentials(), found.primary().len()), (&[hash(b"weak"), hash(text.as_bytes())][..], 1), "{name}");
    }
}

#[test]
fn hosts_ports_and_flags_are_settings() {
    for text in ["5432", "false", "db7.internal", "cache:6379", "10.0.0.12", "fd00::1:2", "https://api.example.org/v2", "a@b.org"]
    {
        assert_eq!(of(&json!(text)).kind(), Some(ValueKind::Setting), "{text}");
    }
    assert_eq!(of(&json!({"host": "primary", "port": 5432})).kind(), Some(ValueKind::Setting));
    assert_eq!(of(&json!("https://hooks.example.org/T01/x9Yz8Wv7Ut6Sr5Qp4")).kind(), Some(ValueKind::Credential));
    assert_eq!(of(&json!("correct horse")).kind(), Some(ValueKind::Text));
}

#[test]
fn any_input_has_a_bounded_number_of_credentials() {
    let pieces =
        ["{", "}", "[", "\"", ":", "=", "\n", "é", "://", "@", "password", "-----BEGIN ", "PRIVATE KEY", " ", "a1b2c3d4", ","];
    let entropy = SeededEntropy::new(2);
    for _ in 0..2_000 {
        let text: String = random::<24>(&entropy).iter().map(|byte| pieces[usize::from(*byte) % pieces.len()]).collect();
        assert!(!of(&json!(text)).primary().is_empty() && !of(&json!({&text: [&text]})).primary().is_empty(), "{text}");
    }
    let many = of(&json!({"token": (0..1_000).collect::<Vec<_>>(), "password": "weak"}));
    assert_eq!((many.credentials().len(), many.primary()), (CREDENTIALS_MAX, &[hash(b"weak")][..]));
}
