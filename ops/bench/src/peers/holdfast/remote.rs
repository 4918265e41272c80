//! End-to-end tasks against Holdfast, using the Rust client over gRPC and `holdfast import`.

use proto_client::{Client, ClientConfig, Token, v1};
use tokio::process::Command;

use super::{ENVIRONMENT, Holdfast};
use crate::{
    peers::{
        end_to_end::{RemoteClient, Secret},
        kubernetes::ROLE,
    },
    testbed::http::REQUEST_TIMEOUT,
};

pub(in crate::peers) struct RemoteHoldfast<'a> {
    pub(in crate::peers) cluster: &'a Holdfast,
    /// The delaying proxy for each node.
    pub(in crate::peers) urls: &'a [String],
}

impl RemoteHoldfast<'_> {
    async fn connect(&self, node: usize, token: Option<Token>) -> Result<Client, String> {
        let endpoints = vec![self.urls[node].clone()];
        let config = ClientConfig { endpoints, token, timeout: REQUEST_TIMEOUT, ..self.cluster.config.clone() };
        Client::connect(config).await.map_err(|error| error.to_string())
    }

    async fn log_in(&self, node: usize, jwt: Option<&str>) -> Result<Client, String> {
        let client = self.connect(node, None).await?;
        let login = match jwt {
            Some(jwt) => client.login().jwt(v1::LoginJwtRequest { issuer: ROLE.to_owned(), jwt: jwt.to_owned() }).await,
            None => client.login().machine(self.cluster.machines[0].clone()).await,
        };
        let token = login.map_err(|error| format!("log in: {error}"))?.token;
        Token::parse(token).and_then(|token| client.with_token(&token)).map_err(|error| error.to_string())
    }
}

impl RemoteClient for RemoteHoldfast<'_> {
    async fn log_in_and_read(&self, node: usize, jwt: Option<&str>, secrets: &[Secret]) -> Result<Vec<Vec<u8>>, String> {
        let client = self.log_in(node, jwt).await?;
        let items = secrets.iter().map(|secret| v1::GetManyItem { path: secret.path(), version: 0 }).collect();
        let response = client.secrets().get_many(v1::GetManyRequest { environment: ENVIRONMENT.to_owned(), items }).await;
        response.map_err(|error| format!("read: {error}"))?.results.into_iter().map(value_of).collect()
    }

    async fn load_folder(&self, node: usize, logs_in: bool, folder: &str) -> Result<Vec<Vec<u8>>, String> {
        let client =
            if logs_in { self.log_in(node, None).await? } else { self.connect(node, self.cluster.config.token.clone()).await? };
        let listing = client.secrets().load_folder(ENVIRONMENT, folder).await.map_err(|error| format!("read: {error}"))?;
        let results = listing.secrets.into_iter().filter_map(|secret| secret.result);
        results.map(|result| plain_value(result.map_err(|refusal| refusal.message)?.value)).collect()
    }

    async fn import(&self, node: usize, secrets: &[Secret]) -> Result<(), String> {
        let Holdfast { server, directory, config, .. } = self.cluster;
        let file = directory.join("import.env");
        let lines: Vec<String> = secrets.iter().map(|secret| format!("{}={}\n", secret.name, secret.value)).collect();
        std::fs::write(&file, lines.concat()).map_err(|error| format!("write {}: {error}", file.display()))?;
        let mut command = Command::new(server.with_file_name("holdfast"));
        command.env_clear().env("HOME", directory).env("HOLDFAST_ADDR", &self.urls[node]);
        command.env("HOLDFAST_CA_FILE", directory.join("kit/ca.pem"));
        command.envs(config.token.as_ref().map(|token| ("HOLDFAST_TOKEN", token.expose())));
        command.arg("import").arg(&file).args(["-e", ENVIRONMENT, "--prefix"]).arg(&secrets[0].folder);
        let output = command.kill_on_drop(true).output().await.map_err(|error| format!("run holdfast import: {error}"))?;
        if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
    }
}

fn value_of(result: v1::GetManyResult) -> Result<Vec<u8>, String> {
    match result.result {
        Some(v1::get_many_result::Result::Found(found)) => plain_value(found.value),
        Some(v1::get_many_result::Result::Refused(refusal)) => Err(refusal.message),
        None => plain_value(None),
    }
}

fn plain_value(value: Option<v1::Value>) -> Result<Vec<u8>, String> {
    match value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Bytes(bytes)) => Ok(bytes.to_vec()),
        _ => Err("a read returned no plain value".to_owned()),
    }
}
