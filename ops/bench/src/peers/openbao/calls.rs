//! The requests that a worker sends to the Vault API.

use std::{sync::Arc, time::Instant};

use reqwest::header::HeaderValue;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::api::Api;
use crate::{
    measure::worker::{CallResult, Caller},
    peers::cases::{READS_PER_BATCH_IN_FLIGHT, Workload, check_listing},
    plan::BATCH_SIZE,
    testbed::{
        Rng, VALUE_BYTES, read_path,
        seed::{READ_FOLDER, run_concurrently, text},
        write_path,
    },
};

/// The credentials that the workers use.
pub(super) struct Credentials {
    /// A token with one policy.
    pub(super) token: HeaderValue,
    /// Used by the login workload.
    pub(super) app_role: AppRoleCredentials,
}

#[derive(Clone, Serialize)]
pub(super) struct AppRoleCredentials {
    pub(super) role_id: String,
    pub(super) secret_id: String,
}

pub(super) struct Job {
    workload: Workload,
    credentials: Arc<Credentials>,
    rng: Rng,
}

/// The `data` wrapper around most responses.
#[derive(Deserialize)]
pub(super) struct Envelope<T> {
    pub(super) data: T,
}

#[derive(Deserialize)]
struct Text {
    value: String,
}

#[derive(Deserialize)]
struct Names {
    keys: Vec<String>,
}

/// The response to a login or a token creation.
#[derive(Deserialize)]
pub(super) struct AuthResponse {
    pub(super) auth: Auth,
}

#[derive(Deserialize)]
pub(super) struct Auth {
    pub(super) client_token: String,
}

impl Job {
    pub(super) fn new(workload: Workload, credentials: &Arc<Credentials>, worker: usize) -> Job {
        Job { workload, credentials: Arc::clone(credentials), rng: Rng::for_worker(worker) }
    }

    async fn read(&mut self, api: Api) -> CallResult {
        let path = read_path(self.rng.secret_number());
        let sent_at = Instant::now();
        (sent_at, read_and_check(api, path).await.map(|()| 1))
    }

    async fn read_each(&mut self, api: &Api) -> CallResult {
        let paths: Vec<_> = (0..BATCH_SIZE).map(|_| read_path(self.rng.secret_number())).collect();
        let sent_at = Instant::now();
        let reads: Vec<_> = paths.into_iter().map(|path| read_and_check(api.clone(), path)).collect();
        (sent_at, run_concurrently(READS_PER_BATCH_IN_FLIGHT, reads).await.map(|()| BATCH_SIZE as u64))
    }

    async fn write(&mut self, api: &Api) -> CallResult {
        let path = write_path(self.rng.secret_number());
        let value = text(&mut self.rng);
        let sent_at = Instant::now();
        (sent_at, store(api, &path, &value).await.map(|()| 1))
    }

    async fn log_in(&mut self, api: &Api) -> CallResult {
        let sent_at = Instant::now();
        let response = api.write::<AuthResponse>("auth/approle/login", &self.credentials.app_role).await;
        (sent_at, response.map(|_| 1))
    }
}

impl Caller for Job {
    type Connection = Api;

    async fn call(&mut self, api: &mut Api) -> CallResult {
        let authenticated = api.clone().with_token(&self.credentials.token);
        match self.workload {
            Workload::Reads | Workload::VaultReads => self.read(authenticated).await,
            Workload::Writes => self.write(&authenticated).await,
            Workload::BatchRead => self.read_each(&authenticated).await,
            Workload::Lists => list(&authenticated).await,
            Workload::Logins => self.log_in(api).await,
        }
    }
}

async fn list(api: &Api) -> CallResult {
    let sent_at = Instant::now();
    (sent_at, list_names(api, READ_FOLDER).await.and_then(|names| check_listing(names.len())))
}

/// The names directly in a folder, in order.
pub(super) async fn list_names(api: &Api, folder: &str) -> Result<Vec<String>, String> {
    Ok(api.read::<Envelope<Names>>(&format!("secret/metadata/{folder}?list=true")).await?.data.keys)
}

/// Reads a secret, and checks the length of its value.
async fn read_and_check(api: Api, path: String) -> Result<(), String> {
    let bytes = read_value(&api, path).await?.len();
    if bytes == VALUE_BYTES { Ok(()) } else { Err(format!("the server returned {bytes} bytes, not {VALUE_BYTES}")) }
}

pub(super) async fn read_value(api: &Api, path: String) -> Result<String, String> {
    let response: Envelope<Envelope<Text>> = api.read(&format!("secret/data/{path}")).await?;
    Ok(response.data.data.value)
}

/// Writes a new version of a secret.
pub(super) async fn store(api: &Api, path: &str, value: &str) -> Result<(), String> {
    api.set(&format!("secret/data/{path}"), &json!({ "data": { "value": value } })).await
}
