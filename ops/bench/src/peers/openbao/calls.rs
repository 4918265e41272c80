//! What one worker asks through the Vault API.

use std::{sync::Arc, time::Instant};

use reqwest::header::HeaderValue;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::api::Api;
use crate::{
    measure::worker::{Caller, Outcome},
    peers::rows::{MANY_AT_ONCE, Work, all_names},
    plan::MANY,
    testbed::{
        Dice, VALUE_BYTES, read_path,
        seed::{READ_FOLDER, at_once, text},
        write_path,
    },
};

/// Who asks.
pub(super) struct Credentials {
    /// Of a caller with one policy.
    pub(super) token: HeaderValue,
    /// Of a machine that has no token yet.
    pub(super) machine: Machine,
}

#[derive(Clone, Serialize)]
pub(super) struct Machine {
    pub(super) role_id: String,
    pub(super) secret_id: String,
}

pub(super) struct Job {
    work: Work,
    credentials: Arc<Credentials>,
    dice: Dice,
}

/// Nearly every answer.
#[derive(Deserialize)]
pub(super) struct Answer<T> {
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

/// The answer to a login, or to a wish for a token.
#[derive(Deserialize)]
pub(super) struct LoggedIn {
    pub(super) auth: Auth,
}

#[derive(Deserialize)]
pub(super) struct Auth {
    pub(super) client_token: String,
}

impl Job {
    pub(super) fn new(work: Work, credentials: &Arc<Credentials>, worker: usize) -> Job {
        Job { work, credentials: Arc::clone(credentials), dice: Dice::of_worker(worker) }
    }

    async fn read(&mut self, api: Api) -> Outcome {
        let path = read_path(self.dice.secret());
        let asked = Instant::now();
        (asked, found(api, path).await.map(|()| 1))
    }

    async fn read_each(&mut self, api: &Api) -> Outcome {
        let paths: Vec<_> = (0..MANY).map(|_| read_path(self.dice.secret())).collect();
        let asked = Instant::now();
        let answers: Vec<_> = paths.into_iter().map(|path| found(api.clone(), path)).collect();
        (asked, at_once(MANY_AT_ONCE, answers).await.map(|()| MANY as u64))
    }

    async fn write(&mut self, api: &Api) -> Outcome {
        let path = write_path(self.dice.secret());
        let value = text(&mut self.dice);
        let asked = Instant::now();
        (asked, store(api, &path, &value).await.map(|()| 1))
    }

    async fn log_in(&mut self, api: &Api) -> Outcome {
        let asked = Instant::now();
        let answer = api.write::<LoggedIn>("auth/approle/login", &self.credentials.machine).await;
        (asked, answer.map(|_| 1))
    }
}

impl Caller for Job {
    type Connection = Api;

    async fn call(&mut self, api: &mut Api) -> Outcome {
        let caller = api.clone().with_token(&self.credentials.token);
        match self.work {
            Work::Reads | Work::VaultReads => self.read(caller).await,
            Work::Writes => self.write(&caller).await,
            Work::Many => self.read_each(&caller).await,
            Work::Lists => list(&caller).await,
            Work::Logins => self.log_in(api).await,
        }
    }
}

async fn list(api: &Api) -> Outcome {
    let asked = Instant::now();
    let answer = api.read::<Answer<Names>>(&format!("secret/metadata/{READ_FOLDER}?list=true")).await;
    (asked, answer.and_then(|answer| all_names(answer.data.keys.len())))
}

/// Whether the value is there.
async fn found(api: Api, path: String) -> Result<(), String> {
    let bytes = read_value(&api, path).await?.len();
    if bytes == VALUE_BYTES { Ok(()) } else { Err(format!("the server answered with {bytes} bytes, not {VALUE_BYTES}")) }
}

pub(super) async fn read_value(api: &Api, path: String) -> Result<String, String> {
    let answer: Answer<Answer<Text>> = api.read(&format!("secret/data/{path}")).await?;
    Ok(answer.data.data.value)
}

/// Adds a version.
pub(super) async fn store(api: &Api, path: &str, value: &str) -> Result<(), String> {
    api.set(&format!("secret/data/{path}"), &json!({ "data": { "value": value } })).await
}
