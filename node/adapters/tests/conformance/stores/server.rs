//! A store on loopback, with the control API that injects faults and counts requests.

use std::collections::BTreeMap;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use node_adapters::stores::{self, SecretStore, StoreContext, StoreError, StoreKind, StoreLogin, StoreSettings};
use reqwest::{Client, Method};
use serde_json::{Value, json};

use crate::servers::first_line;

const SERVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster-tests/drills/stores/serve.py");

pub(super) type Pairs<'a> = &'a [(&'a str, &'a str)];
pub(super) type Store = Arc<dyn SecretStore>;

pub(super) struct Server {
    pub(super) kind: StoreKind,
    /// Addresses and dummy credentials.
    pub(super) properties: Value,
    http: Client,
    process: Child,
}

impl Server {
    pub(super) fn start(kind: StoreKind, flags: &[&str]) -> Option<Server> {
        let mut command = Command::new("python3");
        command.args(["-B", SERVE, kind.as_str()]).args(flags).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let Ok(properties) = serde_json::from_str(&first_line(process.stdout.take().unwrap())) else {
            process.wait().unwrap();
            assert!(kind == StoreKind::Vault && std::env::var("CI").is_err(), "the server for {kind} did not start");
            eprintln!("NOT CHECKED: OpenBao did not start; put bao into PATH");
            return None;
        };
        Some(Server { kind, properties, http: node_adapters::http_client::builder().no_proxy().build().unwrap(), process })
    }

    pub(super) fn property(&self, name: &str) -> &str {
        self.properties[name].as_str().unwrap()
    }

    /// A client with the simplest login.
    pub(super) fn client(&self) -> Store {
        self.client_with(&[], self.credential())
    }

    pub(super) fn credential(&self) -> Value {
        let fields: &[&str] = match self.kind {
            StoreKind::Vault => &["token"],
            StoreKind::Aws => &["access_key_id", "secret_access_key"],
            StoreKind::Azure => &["tenant_id", "client_id", "client_secret"],
            StoreKind::Gcp => return self.properties["service_account"].clone(),
        };
        fields.iter().map(|field| ((*field).to_owned(), self.properties[field].clone())).collect()
    }

    pub(super) fn settings(&self, more: Pairs<'_>) -> StoreSettings {
        let mut options = vec![("endpoint", self.property("endpoint"))];
        options.extend(self.properties["region"].as_str().map(|region| ("region", region)));
        options.extend(more);
        settings(self.kind, &options).unwrap()
    }

    pub(super) fn client_with(&self, options: Pairs<'_>, credential: Value) -> Store {
        connect(&self.settings(options), Some(credential), &[]).unwrap()
    }

    /// A client with the node's identity. Every metadata address is this server.
    pub(super) fn node_client(&self, options: Pairs<'_>, variables: Pairs<'_>) -> Store {
        let endpoint = self.property("endpoint");
        let mut all = vec![("AWS_EC2_METADATA_SERVICE_ENDPOINT", endpoint), ("AZURE_POD_IDENTITY_AUTHORITY_HOST", endpoint)];
        all.push(("GCE_METADATA_HOST", endpoint.trim_start_matches("http://")));
        all.extend(variables);
        connect(&self.settings(options), None, &all).unwrap()
    }

    pub(super) async fn send(&self, method: Method, url: &str, headers: Pairs<'_>, body: Value) -> Value {
        let request = headers.iter().fold(self.http.request(method, url), |request, (name, value)| request.header(*name, *value));
        let response = request.body(body.to_string()).send().await.unwrap();
        let status = response.status();
        let text = response.text().await.unwrap();
        assert!(status.is_success(), "{url}: {status} {text}");
        serde_json::from_str(&text).unwrap_or_default()
    }

    pub(super) async fn control(&self, method: Method, path: &str, body: Value) -> Value {
        self.send(method, &format!("{}/{path}", self.property("control")), &[], body).await
    }

    pub(super) async fn inject(&self, fault: Value) {
        self.control(Method::POST, "faults", fault).await;
    }

    /// Clears faults and counts, and returns the requests since the last time.
    pub(super) async fn reset(&self) -> Vec<Value> {
        let requests = self.control(Method::GET, "requests", json!({})).await;
        self.control(Method::DELETE, "faults", json!({})).await;
        self.control(Method::DELETE, "counts", json!({})).await;
        requests.as_array().unwrap().clone()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}

pub(super) fn settings(kind: StoreKind, options: Pairs<'_>) -> Result<StoreSettings, StoreError> {
    StoreSettings::parse(kind, &owned(options))
}

/// The client sees only `variables`, never the environment of the test.
pub(super) fn connect(settings: &StoreSettings, credential: Option<Value>, variables: Pairs<'_>) -> Result<Store, StoreError> {
    let text = |credential: Value| credential.as_str().map_or_else(|| credential.to_string(), str::to_owned);
    let login =
        StoreLogin { node_identity: credential.is_none(), credential: credential.map(|credential| text(credential).into()) };
    let now_ms = Arc::new(|| u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap());
    let variables = owned(variables);
    let context = StoreContext::new(node_adapters::http_client::builder().no_proxy(), now_ms);
    stores::connect(settings, login, context.with_variables(Arc::new(move |name| variables.get(name).cloned())))
}

fn owned(pairs: Pairs<'_>) -> BTreeMap<String, String> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

pub(super) fn file(content: &str) -> (tempfile::NamedTempFile, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    let path = file.path().to_str().unwrap().to_owned();
    (file, path)
}
