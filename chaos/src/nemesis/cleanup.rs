//! Undoes faults in an attached cluster, which outlives the run: starts stopped nodes and unseals the environment. It runs on
//! every exit path, including errors and interrupts.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use proto_client::{Client, v1};

use super::hooks::{Hooks, START};
use crate::{error::RunError, progress};

const START_ATTEMPTS: u32 = 3;
const UNSEAL_TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Tracks what must be undone. Each entry is recorded before the action, in case the action is interrupted.
pub(crate) struct Cleanup {
    client: Client,
    pub(crate) environment: String,
    pub(crate) hooks: Hooks,
    pending: Mutex<Pending>,
}

#[derive(Debug, Default)]
struct Pending {
    /// Nodes for which the stop command was run.
    stopped: BTreeMap<u64, v1::Member>,
    /// Whether the environment may be sealed.
    sealed: bool,
}

impl Cleanup {
    pub(crate) fn new(client: &Client, environment: &str, hooks: &Hooks) -> Cleanup {
        let client = client.with_timeout(REQUEST_TIMEOUT);
        let environment = environment.to_owned();
        Cleanup { client, environment, hooks: hooks.clone(), pending: Mutex::default() }
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops a node with the operator's command, and remembers to start it again.
    pub(super) async fn stop(&self, member: &v1::Member) -> Result<(), RunError> {
        self.pending().stopped.insert(member.node_id, member.clone());
        self.hooks.stop(member).await
    }

    pub(super) async fn start(&self, member: &v1::Member) -> Result<(), RunError> {
        self.hooks.start(member).await?;
        self.pending().stopped.remove(&member.node_id);
        Ok(())
    }

    /// Call this before sending a request to seal the environment.
    pub(super) fn mark_sealed(&self) {
        self.pending().sealed = true;
    }

    /// Call this once the environment is known to be unsealed.
    pub(super) fn mark_unsealed(&self) {
        self.pending().sealed = false;
    }

    /// Starts stopped nodes and unseals the environment. Returns a message, with the remedy, for each step that failed.
    pub(crate) async fn run(&self) -> Vec<String> {
        let mut failures = Vec::new();
        let stopped: Vec<v1::Member> = self.pending().stopped.values().cloned().collect();
        for member in stopped {
            progress(&format!("starting node {} again", member.node_id));
            failures.extend(self.start_with_retries(&member).await.err().map(|error| describe_stopped_node(&member, &error)));
        }
        if self.pending().sealed {
            progress(&format!("unsealing environment {} again", self.environment));
            failures.extend(self.unseal().await.err().map(|error| describe_sealed_environment(&self.environment, &error)));
        }
        failures
    }

    async fn start_with_retries(&self, member: &v1::Member) -> Result<(), RunError> {
        for _ in 1..START_ATTEMPTS {
            if self.start(member).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        self.start(member).await
    }

    async fn unseal(&self) -> Result<(), RunError> {
        let deadline = Instant::now() + UNSEAL_TIMEOUT;
        loop {
            let request = v1::SealEnvironmentRequest { environment: self.environment.clone() };
            match self.client.keys().unseal_environment(request).await {
                Ok(_) => break,
                Err(error) if Instant::now() > deadline => return Err(RunError::call("unseal the environment")(error)),
                Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
        self.mark_unsealed();
        Ok(())
    }
}

fn describe_stopped_node(member: &v1::Member, error: &RunError) -> String {
    let id = member.node_id;
    let host = super::hooks::host(member);
    format!("node {id} may be stopped ({error}): run the command of {START} by hand, with {{id}} = {id} and {{host}} = {host}")
}

fn describe_sealed_environment(environment: &str, error: &RunError) -> String {
    format!("environment {environment} may be sealed ({error}): holdfast env unseal {environment}")
}

#[cfg(test)]
mod tests {
    use proto_client::ClientConfig;

    use super::*;

    fn member() -> v1::Member {
        v1::Member { node_id: 2, client_address: "two.example:7100".into(), ..Default::default() }
    }

    async fn cleanup(hooks: Hooks) -> Cleanup {
        let client = Client::connect(ClientConfig::new(["http://127.0.0.1:1".to_owned()])).await.unwrap();
        Cleanup::new(&client, "staging", &hooks)
    }

    fn commands(stop: String, start: String) -> Hooks {
        Hooks { stop: Some(stop), start: Some(start) }
    }

    #[tokio::test]
    async fn a_node_is_restarted_even_if_its_stop_command_failed() {
        let directory = tempfile::tempdir().unwrap();
        let marker = directory.path().join("started");
        let cleanup = cleanup(commands("exit 3".into(), format!("echo {{id}} {{host}} > {}", marker.display()))).await;
        cleanup.stop(&member()).await.unwrap_err();
        assert!(cleanup.run().await.is_empty());
        assert_eq!(std::fs::read_to_string(&marker).unwrap(), "2 two.example\n");
        std::fs::remove_file(&marker).unwrap();
        assert!(cleanup.run().await.is_empty());
        assert!(!marker.exists(), "a second cleanup has nothing to do");
    }

    #[tokio::test]
    async fn a_failed_cleanup_reports_the_remedy_but_not_the_command() {
        let cleanup = cleanup(commands("true".into(), "echo hfs.token > /dev/null; exit 7".into())).await;
        cleanup.stop(&member()).await.unwrap();
        let failures = cleanup.run().await;
        assert_eq!(failures.len(), 1);
        assert!(failures[0].contains("node 2 may be stopped") && failures[0].contains("--exec-start"), "{failures:?}");
        assert!(failures[0].contains("{host} = two.example") && !failures[0].contains("hfs.token"), "{failures:?}");
        let sealed = describe_sealed_environment("staging", &RunError::Interrupted);
        assert!(sealed.ends_with("holdfast env unseal staging"), "{sealed}");
    }
}
