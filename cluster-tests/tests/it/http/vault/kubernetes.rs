//! Pods log in with the tokens of their service accounts.

mod api_server;

use super::{Client, start_node};
use api_server::{API_AUDIENCE, ApiServer, ISSUER};
use cluster_tests::wait::until;
use serde_json::{Value, json};

impl Client<'_> {
    /// Enables a mount with the roles `any`, which has no audience, and `own`, for the audience `holdfast`.
    async fn mount_kubernetes(&self, path: &str, config: Value) {
        self.expect_ok("POST", &format!("sys/auth/{path}"), json!({ "type": "kubernetes" }), &[]).await;
        self.expect_ok("POST", &format!("auth/{path}/config"), config, &[]).await;
        let mut role = json!({ "bound_service_account_names": "web,delegated", "bound_service_account_namespaces": "shop" });
        self.expect_ok("POST", &format!("auth/{path}/role/any"), role.clone(), &[]).await;
        role["audience"] = "holdfast".into();
        self.expect_ok("POST", &format!("auth/{path}/role/own"), role, &[]).await;
    }

    /// Logs in and returns the HTTP status. `role` has the form `mount/role`.
    async fn pod_login(&self, role: &str, jwt: &str) -> u16 {
        let (path, role) = role.rsplit_once('/').unwrap();
        let pod = Client { cluster: self.cluster, token: String::new() };
        pod.send("POST", &format!("auth/{path}/login"), json!({ "role": role, "jwt": jwt }), &[]).await.code
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_token_review_a_token_is_valid_only_for_the_lifetime_that_its_pod_requested() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let host = format!("https://127.0.0.1:{}", cluster_tests::ports::free());
    let mut config = json!({ "kubernetes_host": host, "pem_keys": [key.public_key_pem()] });
    root.mount_kubernetes("keys", config.clone()).await;
    config["issuer"] = ISSUER.into();
    root.mount_kubernetes("named", config.clone()).await;
    config["token_reviewer_jwt"] = "a.b.c".into();
    root.mount_kubernetes("reviewed", config).await;

    let now = jsonwebtoken::get_current_timestamp();
    let token = |issuer: &str, warn_after: u64| {
        let pod_claims = json!({ "namespace": "shop", "serviceaccount": { "name": "web", "uid": "1" }, "warnafter": warn_after });
        let subject = "system:serviceaccount:shop:web";
        let claims =
            json!({ "iss": issuer, "aud": [API_AUDIENCE], "sub": subject, "exp": now + 86_400, "kubernetes.io": pod_claims });
        let key = jsonwebtoken::EncodingKey::from_ec_der(key.serialized_der());
        jsonwebtoken::encode(&jsonwebtoken::Header::new(jsonwebtoken::Algorithm::ES256), &claims, &key).unwrap()
    };
    for (role, token, expected) in [
        ("keys/any", token(ISSUER, now + 3600), 200),
        ("keys/any", token(ISSUER, now - 3600), 400),
        ("keys/own", token(ISSUER, now + 3600), 400),
        ("named/any", token(ISSUER, now + 3600), 200),
        ("named/any", token("https://other.example.org", now + 3600), 400),
        ("reviewed/any", token(ISSUER, now + 3600), 503),
    ] {
        assert_eq!(root.pod_login(role, &token).await, expected, "{role}");
    }
    assert_eq!(root.expect_ok("GET", "auth/named/config", Value::Null, &[]).await["data"]["disable_iss_validation"], false);
    let written = root.expect_ok("POST", "auth/keys/role/own", json!({ "audience": "holdfast" }), &[]).await;
    assert!(written["warnings"][0].as_str().unwrap().contains("token_reviewer_jwt"), "{written}");
}

mod kube_apiserver {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_real_api_server_reviews_tokens_and_a_deleted_pod_cannot_log_in() {
        let directory = tempfile::tempdir().unwrap();
        let Some(api) = ApiServer::start(directory.path()).await else {
            return println!("NOT CHECKED: KUBERNETES_BIN does not name a folder with kube-apiserver and etcd");
        };
        api.call("POST", "/api/v1/namespaces", json!({ "metadata": { "name": "shop" } }));
        for (name, may_review) in [("web", false), ("other", false), ("delegated", true), ("reviewer", true)] {
            api.create_account(name, may_review);
        }
        let [web, other, delegated, reviewer] =
            ["web", "other", "delegated", "reviewer"].map(|name| api.pod_token(name, name, API_AUDIENCE));
        let custom = api.pod_token("web", "custom", "holdfast");

        let (cluster, header) = start_node(directory.path()).await;
        let root = Client::new(&cluster, &header);
        let config = |extra: Value| {
            let mut config = json!({ "kubernetes_host": api.host, "kubernetes_ca_cert": api.ca_pem });
            config.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
            config
        };
        let foreign_ca = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap().cert.pem();
        for (path, extra) in [
            ("kubernetes", json!({ "token_reviewer_jwt": format!("{reviewer}\n") })),
            ("both", json!({ "token_reviewer_jwt": reviewer, "pem_keys": [api.key_pem], "issuer": ISSUER })),
            ("keys", json!({ "pem_keys": [api.key_pem] })),
            ("plain", json!({})),
            ("unbound", json!({ "token_reviewer_jwt": other })),
            ("wrong-issuer", json!({ "token_reviewer_jwt": reviewer, "issuer": "https://other.example.org" })),
            ("wrong-ca", json!({ "token_reviewer_jwt": reviewer, "pem_keys": [api.key_pem], "kubernetes_ca_cert": foreign_ca })),
        ] {
            root.mount_kubernetes(path, config(extra)).await;
        }
        let read_back = root.expect_ok("GET", "auth/kubernetes/config", Value::Null, &[]).await;
        assert!(read_back["data"]["token_reviewer_jwt_set"] == true && !read_back.to_string().contains(&reviewer));

        let accepted = [
            ("kubernetes/any", &web),
            ("kubernetes/own", &custom),
            ("both/any", &web),
            ("both/own", &custom),
            ("keys/any", &web),
            ("keys/any", &delegated),
            ("plain/any", &delegated),
        ];
        for (role, token) in accepted {
            assert_eq!(root.pod_login(role, token).await, 200, "{role}");
        }
        for (index, (role, token, expected)) in [
            ("kubernetes/any", &other, 400),
            ("kubernetes/any", &custom, 400),
            ("kubernetes/own", &web, 400),
            ("both/any", &custom, 400),
            ("keys/any", &custom, 400),
            ("keys/own", &custom, 200),
            ("plain/any", &web, 403),
            ("plain/own", &custom, 403),
            ("unbound/any", &web, 403),
            ("wrong-issuer/any", &web, 400),
            ("wrong-ca/any", &web, 503),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(root.pod_login(role, token).await, expected, "case {index}: {role}");
        }

        for pod in ["web", "custom", "delegated"] {
            api.call("DELETE", &format!("/api/v1/namespaces/shop/pods/{pod}"), Value::Null);
        }
        // The API server caches a successful authentication for 10 s.
        for (role, token) in accepted {
            until(&format!("{role} refuses the token of a deleted pod"), async || root.pod_login(role, token).await == 400).await;
        }
        let replacement = api.pod_token("web", "web", API_AUDIENCE);
        assert_eq!(
            (root.pod_login("kubernetes/any", &replacement).await, root.pod_login("kubernetes/any", &web).await),
            (200, 400)
        );

        root.expect_ok("POST", "auth/kubernetes/config", config(json!({})), &[]).await;
        assert_eq!(root.pod_login("kubernetes/any", &replacement).await, 403, "the reviewer token was removed");
        assert!(!std::fs::read_to_string(cluster.log(0)).unwrap().contains(&reviewer));
    }
}
