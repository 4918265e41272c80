//! Secrets that can only be recognized from the type of their file or document.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::json;

use crate::{
    archives::zip,
    fixtures::{scan, text, utf16},
};

/// Replaces `<V>` with a password, and `<B>` with its base64.
fn filled(template: &str) -> String {
    let value = text("<alnum:9>!<alnum:9>7", 1);
    text(&template.replace("<V>", &value).replace("<B>", &STANDARD.encode(&value)), 1)
}

fn rules(path: &str, content: impl AsRef<[u8]>) -> Vec<String> {
    scan(path, content).findings.into_iter().map(|finding| finding.rule).collect()
}

/// Asserts that `rule` finds the secret, also in Windows encodings and inside an archive.
fn assert_found(path: &str, template: &str, rule: &str) {
    let content = filled(template);
    let windows = format!("\u{feff}{}\r\n", content.replace('\n', "\r\n"));
    for form in [content.as_bytes(), windows.as_bytes(), &utf16(&windows, u16::to_le_bytes)] {
        assert_eq!(rules(path, form), [rule], "{template}");
    }
    assert_eq!(rules("backup.zip", zip(path, content.as_bytes())), [rule], "{template}");
}

#[test]
fn a_password_file_is_recognized_by_its_name() {
    for (path, line, rule) in [
        ("home/.pgpass", "db:6432:*:app:<V>", "postgresql-password-file"),
        ("userlist.txt", "\"app\" \"<V>\"", "pgbouncer-password"),
        ("redis/users.acl", "user app on ><V> ~*", "redis-acl-password"),
        ("postfix/sasl_passwd", "[relay]:587 app:<V>", "postfix-sasl-password"),
        ("rsyncd.secrets", "app:<V>", "colon-separated-password-file"),
        ("ppp/chap-secrets", "app * <V> *", "ppp-password"),
        ("ipsec.secrets", "app : EAP \"<V>\"", "ipsec-secret"),
        ("jmxremote.password", "monitor <V>", "jmx-password"),
        (".erlang.cookie", "<V>", "erlang-cookie"),
    ] {
        assert_found(path, line, rule);
        assert_eq!(rules("notes", filled(line)), [""; 0], "{line}");
    }
}

#[test]
fn a_kubernetes_secret_is_found_under_any_key_and_in_any_layout() {
    for document in [
        "kind: Secret\ndata:\n  cookie: <B>",
        "data:\n    # shared\n    cookie: \"<B>\" # old\nkind: 'Secret'",
        "kind: Secret\nstringData:\n  cookie: |-\n    <V>\n  username: <alnum:20>",
        "kind: Secret\ndata: {cookie: <B>, port: NTQzMg==}",
        "kind: Secret\ndata:\n  seed: <base64:43>=",
        "kind: Secret\ndata:\n{{- if .Values.on }}\n  other: {{ .Values.other | b64enc }}\n  cookie: <B>\n{{- end }}",
        "kind: ConfigMap\ndata:\n  a: <B>\n---\nkind: Secret\ndata:\n  b: <B>\n---\ndata:\n  c: <B>",
        "kind: List\nitems:\n- data:\n    a: <B>\n  kind: ConfigMap\n- data:\n    b: <B>\n  kind: Secret",
        "run: |\n  kubectl apply -f - <<EOF\n  kind: Secret\n  data:\n    cookie: <B>\n  EOF",
        "{\n  \"data\": {\n    \"cookie\": \"<B>\"\n  },\n  \"kind\": \"Secret\"\n}",
        r#"12:00 response: {"kind":"SecretList","items":[{"data":{"cookie":"<B>"}}]}"#,
    ] {
        assert_found("-", document, "kubernetes-secret-value");
    }
}

#[test]
fn settings_references_and_ciphertext_in_a_document_are_not_reported() {
    for document in [
        "kind: Secret\nstringData:\n  client-id: <hex:32>\n  queue: orders-replica-2\n  a: ${COOKIE}\n  b: changeme",
        "kind: Secret\ndata:\n  cookie: ENC[AES256_GCM,data:<base64:24>,type:str]",
        "kind: SealedSecret\ndata:\n  cookie: <B>",
        "kind: ConfigMap\nowner:\n  kind: Secret\ndata:\n  build: <B>",
        r#"{"mode":"managed","type":"random_string","name":"suffix","instances":[{"attributes":{"result":"<V>"}}]}"#,
        r#"{"mode":"data","type":"aws_ssm_parameter","values":{"type":"String","value":"<V>"},"sensitive_values":{"value":true}}"#,
        r#"{"build":{"sensitive":false,"value":"<V>"}}"#,
    ] {
        assert_eq!(rules("a", filled(document)), [""; 0], "{document}");
    }
}

#[test]
fn terraform_state_and_plans_declare_their_secrets() {
    let state = |kind, instance| json!({"resources": [{"mode": "managed", "type": kind, "name": "a", "instances": [instance]}]});
    let path = json!([{"type": "get_attr", "value": "set"}, {"type": "index", "value": {"value": 1, "type": "number"}}]);
    for document in [
        state("random_password", json!({"attributes": {"id": "none", "result": "{<alnum:5>(?<alnum:5>]=}"}})),
        state("azurerm_key_vault_secret", json!({"attributes": {"version": "<hex:32>", "value": "<V>"}})),
        state("kubernetes_secret_v1", json!({"attributes": {"data": {"cookie": "<V>", "user": "<alnum:20>"}}})),
        state("helm_release", json!({"attributes": {"set": ["<alnum:20>", "<V>"]}, "sensitive_attributes": [path]})),
        json!({"outputs": {"admin": {"sensitive": true, "type": "string", "value": "<V>"}}}),
        json!({"mode": "managed", "type": "a", "change": {"after": {"input": "<V>"}, "after_sensitive": {"input": true}}}),
    ] {
        assert_found("state.backup", &document.to_string(), "terraform-sensitive-value");
        assert_found("terraform.tfstate", &format!("{document:#}"), "terraform-sensitive-value");
    }
    let parameter = state("aws_ssm_parameter", json!({"attributes": {"type": "SecureString", "value": "<V>"}}));
    assert_found("terraform.tfstate", &format!("{parameter:#}"), "secure-string-parameter");
}

#[test]
fn a_resource_is_found_beyond_the_first_chunk_of_a_large_state() {
    let resource = |kind, result| json!({"mode": "managed", "type": kind, "instances": [{"attributes": {"result": result}}]});
    let mut resources = vec![resource("local_file", ". ".repeat(2000)); 280];
    resources.push(resource("random_password", filled("<V>")));
    let state = json!({"resources": resources});
    for layout in [state.to_string(), format!("{state:#}")] {
        assert_eq!(rules("terraform.tfstate", layout), ["terraform-sensitive-value"]);
    }
}

#[test]
fn the_type_of_a_file_changes_no_fingerprint_that_another_rule_gives() {
    for (path, head, line) in [(".pgpass", "", "db:5432:app:app:<V>"), ("a.yaml", "kind: Secret\ndata:\n", "  password: <B>")] {
        let fingerprints =
            |path, content: &str| Vec::from_iter(scan(path, filled(content)).findings.into_iter().map(|one| one.fingerprint));
        assert_eq!(fingerprints(path, &format!("{head}{line}")), [fingerprints("notes", line).remove(0)]);
    }
    assert_eq!(rules("a", filled("kind: Secret\nstringData:\n  key: <alnum:32>")), ["generic-secret"]);
}

#[test]
fn a_password_ends_before_the_next_option_of_a_list() {
    for line in ["cache:6380,password=<V>,abortConnect=False", "Password=<V>;Server=orders"] {
        assert_found("a", line, "generic-password");
    }
}
