//! End-to-end tasks, timed from the first connection to the last response. A task fails unless every value is correct.

use std::time::{Duration, Instant};

use futures::future::join_all;
use uuid::Uuid;

use super::kubernetes::KubernetesApi;

pub(super) const APPLICATION_SECRETS: usize = 30;
const IMPORTED_SECRETS: usize = 1000;
const PODS: usize = 500;
/// Fits into one `GetMany`.
const VERIFY_BATCH_SIZE: usize = 250;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    Application,
    /// An application that does not know its paths.
    Folder {
        logs_in: bool,
    },
    Import,
    Pods,
}

/// A remote client of one system. Each call opens new connections to the node with the index `node`.
pub(super) trait RemoteClient {
    /// Logs in with a pod's token, or else with AppRole credentials (in Holdfast, as a "machine"). Returns the values in order.
    async fn log_in_and_read(&self, node: usize, jwt: Option<&str>, secrets: &[Secret]) -> Result<Vec<Vec<u8>>, String>;

    /// Lists a folder and reads its secrets, with a token or after an AppRole login. Returns the values in the order of their paths.
    async fn load_folder(&self, node: usize, logs_in: bool, folder: &str) -> Result<Vec<Vec<u8>>, String>;

    async fn import(&self, node: usize, secrets: &[Secret]) -> Result<(), String>;
}

pub(super) struct Secret {
    pub(super) folder: String,
    pub(super) name: String,
    pub(super) value: String,
}

impl Task {
    pub(super) fn title(self) -> String {
        match self {
            Task::Application => format!("start an application with {APPLICATION_SECRETS} secrets"),
            Task::Folder { logs_in: false } => format!("load a folder of {APPLICATION_SECRETS} secrets with a token"),
            Task::Folder { logs_in: true } => format!("log in and load a folder of {APPLICATION_SECRETS} secrets"),
            Task::Import => format!("import {IMPORTED_SECRETS} secrets"),
            Task::Pods => format!("start {PODS} pods"),
        }
    }

    /// Pods are spread over `nodes`, and the other tasks use the first. `stored` are the application's secrets.
    pub(super) async fn time(
        self,
        client: &impl RemoteClient,
        nodes: &[usize],
        stored: &[Secret],
        kubernetes: &KubernetesApi,
    ) -> Result<Duration, String> {
        let started = Instant::now();
        match self {
            Task::Application => verify(client, nodes[0], None, stored).await.map(|()| started.elapsed()),
            Task::Folder { logs_in } => {
                let values = client.load_folder(nodes[0], logs_in, &stored[0].folder).await?;
                check_values(&values, stored).map(|()| started.elapsed())
            }
            Task::Import => time_import(client, nodes[0]).await,
            Task::Pods => start_pods(client, nodes, &stored[..1], kubernetes).await.map(|()| started.elapsed()),
        }
    }
}

impl Secret {
    /// Random values of 64 bytes, in one new folder.
    pub(super) fn generate(count: usize) -> Vec<Secret> {
        let random = || Uuid::new_v4().simple();
        let folder = format!("bench/tasks/{}/", Uuid::new_v4().as_fields().0);
        let secret = |number: usize| Secret {
            folder: folder.clone(),
            name: format!("KEY_{number:04}"),
            value: format!("{}{}", random(), random()),
        };
        (0..count).map(secret).collect()
    }

    pub(super) fn path(&self) -> String {
        format!("{}{}", self.folder, self.name)
    }
}

async fn time_import(client: &impl RemoteClient, node: usize) -> Result<Duration, String> {
    let secrets = Secret::generate(IMPORTED_SECRETS);
    let started = Instant::now();
    client.import(node, &secrets).await?;
    let elapsed = started.elapsed();
    for chunk in secrets.chunks(VERIFY_BATCH_SIZE) {
        verify(client, node, None, chunk).await?;
    }
    Ok(elapsed)
}

async fn start_pods(
    client: &impl RemoteClient,
    nodes: &[usize],
    secrets: &[Secret],
    kubernetes: &KubernetesApi,
) -> Result<(), String> {
    let tokens: Vec<String> = (0..PODS).map(|_| kubernetes.pod_token()).collect();
    let pods = tokens.iter().zip(nodes.iter().cycle()).map(|(jwt, node)| verify(client, *node, Some(jwt.as_str()), secrets));
    let errors: Vec<String> = join_all(pods).await.into_iter().filter_map(Result::err).collect();
    match errors.first() {
        None => Ok(()),
        Some(first) => Err(format!("only {} of {PODS} pods started; the first error: {first}", PODS - errors.len())),
    }
}

async fn verify(client: &impl RemoteClient, node: usize, jwt: Option<&str>, secrets: &[Secret]) -> Result<(), String> {
    check_values(&client.log_in_and_read(node, jwt, secrets).await?, secrets)
}

fn check_values(values: &[Vec<u8>], secrets: &[Secret]) -> Result<(), String> {
    let are_equal = values.iter().map(Vec::as_slice).eq(secrets.iter().map(|secret| secret.value.as_bytes()));
    if are_equal { Ok(()) } else { Err("the values that were read differ from those that were imported".to_owned()) }
}
