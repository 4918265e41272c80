//! End-to-end tasks against OpenBao, as concurrent requests on one HTTP/2 connection. HTTP/1.1 would need two more round trips
//! for each additional connection.

use futures::future::try_join_all;
use serde_json::json;

use super::{
    OpenBao,
    api::Api,
    calls::{AuthResponse, list_names, read_value, store},
    servers::header,
};
use crate::{
    peers::{
        end_to_end::{RemoteClient, Secret},
        kubernetes::ROLE,
    },
    testbed::{http::Http, seed::run_concurrently},
};

pub(in crate::peers) struct RemoteOpenBao<'a> {
    pub(in crate::peers) cluster: &'a OpenBao,
    /// The delaying proxy for each server.
    pub(in crate::peers) urls: &'a [String],
    pub(in crate::peers) writes_in_flight: usize,
}

impl RemoteOpenBao<'_> {
    fn connect(&self, node: usize) -> Result<Api, String> {
        let client = Http::Two.client(&self.cluster.certificate).map_err(|error| error.to_string())?;
        Ok(Api::new(client, &self.urls[node]))
    }

    async fn log_in(&self, node: usize, jwt: Option<&str>) -> Result<Api, String> {
        let api = self.connect(node)?;
        let login: AuthResponse = match jwt {
            Some(jwt) => api.write("auth/kubernetes/login", &json!({ "role": ROLE, "jwt": jwt })).await?,
            None => api.write("auth/approle/login", &self.cluster.client.credentials.app_role).await?,
        };
        Ok(api.with_token(&header(&login.auth.client_token).map_err(|error| error.to_string())?))
    }
}

impl RemoteClient for RemoteOpenBao<'_> {
    async fn log_in_and_read(&self, node: usize, jwt: Option<&str>, secrets: &[Secret]) -> Result<Vec<Vec<u8>>, String> {
        read_concurrently(&self.log_in(node, jwt).await?, secrets.iter().map(Secret::path).collect()).await
    }

    async fn load_folder(&self, node: usize, logs_in: bool, folder: &str) -> Result<Vec<Vec<u8>>, String> {
        let token = &self.cluster.client.credentials.token;
        let api = if logs_in { self.log_in(node, None).await? } else { self.connect(node)?.with_token(token) };
        let names = list_names(&api, folder).await?;
        read_concurrently(&api, names.iter().map(|name| format!("{folder}{name}")).collect()).await
    }

    async fn import(&self, node: usize, secrets: &[Secret]) -> Result<(), String> {
        let api = &self.connect(node)?.with_token(&self.cluster.client.credentials.token);
        let writes = secrets.iter().map(|secret| async move { store(api, &secret.path(), &secret.value).await });
        run_concurrently(self.writes_in_flight, writes).await
    }
}

async fn read_concurrently(api: &Api, paths: Vec<String>) -> Result<Vec<Vec<u8>>, String> {
    let values = try_join_all(paths.into_iter().map(|path| read_value(api, path))).await?;
    Ok(values.into_iter().map(String::into_bytes).collect())
}
