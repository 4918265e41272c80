//! A real `kube-apiserver` with `etcd`, on loopback. There is no kubelet: pods are only stored, which is all that tokens depend on.

use chaos_rig::Server;
use cluster_tests::ports;
use cluster_tests::wait::until;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

/// As on EKS, the issuer differs from the audience of the API server.
pub(super) const ISSUER: &str = "https://oidc.example.org/id/1";
pub(super) const API_AUDIENCE: &str = "https://kubernetes.default.svc";
const ADMIN_TOKEN: &str = "admin-of-the-test";

pub(super) struct ApiServer {
    pub(super) host: String,
    pub(super) ca_pem: String,
    /// The public key that verifies its tokens.
    pub(super) key_pem: String,
    directory: PathBuf,
    _servers: [Server; 2],
}

impl ApiServer {
    /// Starts the binaries in the directory `KUBERNETES_BIN`. Returns `None` if that variable is not set.
    pub(super) async fn start(directory: &Path) -> Option<ApiServer> {
        let programs = PathBuf::from(std::env::var_os("KUBERNETES_BIN")?);
        let signer = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let tls = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let ca_pem = tls.cert.pem();
        let key_pem = signer.public_key_pem();
        let files = [
            ("signer.key", signer.serialize_pem()),
            ("signer.pub", key_pem.clone()),
            ("tls.pem", ca_pem.clone()),
            ("tls.key", tls.signing_key.serialize_pem()),
            ("tokens.csv", format!("{ADMIN_TOKEN},admin,1,system:masters\n")),
        ];
        files.iter().for_each(|(name, text)| std::fs::write(directory.join(name), text).unwrap());
        let [clients, peers] = [(); 2].map(|()| format!("http://127.0.0.1:{}", ports::free()));
        let port = ports::free();
        let start = |program: &str, arguments: String| {
            let mut command = Command::new(programs.join(program));
            command.args(arguments.split_whitespace()).current_dir(directory);
            Server::start(program, command, &directory.join(format!("{program}.log"))).unwrap()
        };
        let etcd = format!(
            "--data-dir=etcd --listen-client-urls={clients} --advertise-client-urls={clients} --listen-peer-urls={peers} \
             --initial-advertise-peer-urls={peers} --initial-cluster=default={peers}"
        );
        let api = format!(
            "--etcd-servers={clients} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none \
             --secure-port={port} --tls-cert-file=tls.pem --tls-private-key-file=tls.key --token-auth-file=tokens.csv \
             --authorization-mode=RBAC --service-cluster-ip-range=10.0.0.0/24 --service-account-issuer={ISSUER} \
             --api-audiences={API_AUDIENCE} --service-account-key-file=signer.pub --service-account-signing-key-file=signer.key"
        );
        let _servers = [start("kube-apiserver", api), start("etcd", etcd)];
        let server =
            ApiServer { host: format!("https://127.0.0.1:{port}"), ca_pem, key_pem, directory: directory.to_owned(), _servers };
        until("the API server is ready", async || server.try_call("GET", "/readyz", &Value::Null).is_some()).await;
        Some(server)
    }

    fn try_call(&self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--max-time", "30", "--cacert", "tls.pem", "--request", method]);
        curl.args(["--oauth2-bearer", ADMIN_TOKEN, "--header", "content-type: application/json"]);
        if !body.is_null() {
            curl.args(["--data-binary", &body.to_string()]);
        }
        let output = curl.arg(format!("{}{path}", self.host)).current_dir(&self.directory).output().unwrap();
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap_or_default())
    }

    pub(super) fn call(&self, method: &str, path: &str, body: Value) -> Value {
        self.try_call(method, path, &body).unwrap_or_else(|| panic!("{method} {path} failed"))
    }

    /// Creates a service account in the namespace `shop`. With `may_review`, it has permission to call the TokenReview API.
    pub(super) fn create_account(&self, name: &str, may_review: bool) {
        self.call("POST", "/api/v1/namespaces/shop/serviceaccounts", json!({ "metadata": { "name": name } }));
        if may_review {
            self.bind("system:auth-delegator", json!({ "kind": "ServiceAccount", "namespace": "shop", "name": name }));
        }
    }

    fn bind(&self, role: &str, subject: Value) {
        let role = json!({ "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role });
        let binding = json!({ "metadata": { "generateName": "test-" }, "roleRef": role, "subjects": [subject] });
        self.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding);
    }

    /// Creates a pod, and returns its token as the kubelet would request it.
    pub(super) fn pod_token(&self, account: &str, pod: &str, audience: &str) -> String {
        let spec = json!({ "serviceAccountName": account, "containers": [{ "name": "app", "image": "app" }] });
        self.call("POST", "/api/v1/namespaces/shop/pods", json!({ "metadata": { "name": pod }, "spec": spec }));
        let bound = json!({ "apiVersion": "v1", "kind": "Pod", "name": pod });
        let request = json!({ "spec": { "audiences": [audience], "expirationSeconds": 3607, "boundObjectRef": bound } });
        let response = self.call("POST", &format!("/api/v1/namespaces/shop/serviceaccounts/{account}/token"), request);
        response["status"]["token"].as_str().unwrap().to_owned()
    }
}
