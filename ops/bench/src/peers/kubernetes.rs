//! The test kit's mock Kubernetes API, and the configuration of the auth method that sends token reviews to it.

use std::path::Path;

use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::{error::BenchError, testbed::seed};

/// The role of the pods. In Holdfast's own API, it is an issuer.
pub(super) const ROLE: &str = "web";

/// A running mock, as `python3 -m testkit token-reviews` describes it.
#[derive(Deserialize)]
pub(super) struct KubernetesApi {
    port: u16,
    ca_pem: String,
    jwt: String,
}

impl KubernetesApi {
    pub(super) fn read(file: &Path) -> Result<KubernetesApi, BenchError> {
        let bytes = std::fs::read(file).map_err(BenchError::io("read", file))?;
        serde_json::from_slice(&bytes).map_err(|error| BenchError::Settings { path: file.to_owned(), reason: error.to_string() })
    }

    pub(super) fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port)
    }

    /// A token with a unique, invalid signature, so that only a token review of its own can accept it.
    pub(super) fn pod_token(&self) -> String {
        let (signed, signature) = self.jwt.rsplit_once('.').unwrap_or_default();
        format!("{signed}.{}{signature}", Uuid::new_v4().simple())
    }

    /// The writes to the Vault API that let pods log in. Servers reach the mock at `url`.
    pub(super) fn configuration(&self, url: &str) -> [(String, Value); 3] {
        let config = json!({
            "kubernetes_host": url,
            "kubernetes_ca_cert": self.ca_pem,
            "token_reviewer_jwt": self.jwt,
            "disable_local_ca_jwt": true,
        });
        let role = json!({
            "bound_service_account_names": "web",
            "bound_service_account_namespaces": "shop",
            "audience": "holdfast",
            "token_policies": [seed::NAME],
            "token_no_default_policy": true,
        });
        [
            ("sys/auth/kubernetes".to_owned(), json!({ "type": "kubernetes" })),
            ("auth/kubernetes/config".to_owned(), config),
            (format!("auth/kubernetes/role/{ROLE}"), role),
        ]
    }
}
