//! A route that pushes to a local store: the Vault API of a separate one-node cluster, which no fault touches.
//!
//! Each version of a secret contains its own number, so a copy shows which version it is.

use std::{
    path::Path,
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
};

use chaos_rig::{Server, kit, node_arguments, ports};
use proto_client::{Client, v1};
use tonic::Code;

use super::{
    Area, Failure,
    calls::{Cluster, call},
    require,
};
use crate::{
    cluster::{LocalCluster, host},
    error::RunError,
};

/// The name of the store and of its route.
const NAME: &str = "chaos-store";
const FOLDER: &str = "chaos-areas/synced/";
const CREDENTIAL: &str = "chaos-areas/store-token";
const FIELD: &str = "version";
const SECRETS: usize = 4;
/// Where the store keeps what is written to its mount `secret/`.
const STORE_ENVIRONMENT: &str = "production";

pub(super) struct StoreSync {
    cluster: Cluster,
    store: Client,
    rounds: AtomicUsize,
    _server: Server,
}

/// A version whose write was acknowledged.
pub(super) struct Written {
    path: String,
    version: u64,
}

impl StoreSync {
    pub(super) async fn set_up(cluster: Cluster, local_cluster: &LocalCluster) -> Result<StoreSync, RunError> {
        let kit = local_cluster.scratch_path("store");
        let address = format!("{}:{}", local_cluster.host(), ports::free()?);
        let server = start_store(local_cluster, &kit, &address).await?;
        let store = Client::connect(kit::client_config(&kit, [address.clone()])?).await;
        let store = store.map_err(RunError::cluster("connect to the store"))?;
        call!(store, tokens.lookup_self, v1::LookupSelfRequest {}).map_err(RunError::call("wait for the store"))?;
        let read = |name: &str| std::fs::read_to_string(kit.join(name)).map_err(RunError::io("read", &kit.join(name)));
        cluster.put(CREDENTIAL, ("token", read("root-token")?.trim().to_owned()), None).await?;
        let environment = cluster.environment.clone();
        let name = NAME.to_owned();
        let definition = v1::PutStoreRequest {
            environment: environment.clone(),
            name: name.clone(),
            kind: "vault".to_owned(),
            endpoint: format!("https://{address}"),
            credential: CREDENTIAL.to_owned(),
            node_identity: false,
            options: [("ca-cert".to_owned(), read("ca.pem")?)].into(),
        };
        call!(cluster.root, stores.put, definition).map_err(RunError::call("write a store"))?;
        let route = v1::PutRouteRequest { environment, name, to: NAME.into(), prefix: FOLDER.into(), ..Default::default() };
        call!(cluster.root, routes.put, route).map_err(RunError::call("write a route"))?;
        Ok(StoreSync { cluster, store, rounds: AtomicUsize::new(0), _server: server })
    }

    /// Returns the cluster's status of a synced copy, after comparing it with the store.
    async fn checked_copy(&self, path: &str) -> Result<v1::StoreCopy, Failure> {
        let environment = self.cluster.environment.clone();
        let request = v1::ListStoreCopiesRequest { environment, prefix: path.to_owned(), ..Default::default() };
        let mut listed = call!(self.cluster.root, routes.list_copies, request).map_err(RunError::call("list copies"))?;
        let copy = listed.copies.pop().unwrap_or_default();
        check_copy(&copy, self.stored_version(path).await?)?;
        Ok(copy)
    }

    /// The version that the store contains, or 0 if it has none.
    async fn stored_version(&self, path: &str) -> Result<u64, RunError> {
        let request = v1::GetRequest { environment: STORE_ENVIRONMENT.to_owned(), path: path.to_owned(), version: 0 };
        let value = match call!(self.store, secrets.get, request) {
            Err(error) if error.code == Code::NotFound => None,
            outcome => outcome.map_err(RunError::call("read the store"))?.value,
        };
        let Some(v1::value::Kind::Fields(fields)) = value.and_then(|value| value.kind) else { return Ok(0) };
        Ok(fields.json.get(FIELD).and_then(|text| text.trim_matches('"').parse().ok()).unwrap_or(0))
    }
}

impl Area for StoreSync {
    type Round = Written;
    const INVARIANT: &'static str = "every write reaches the store without drift, and is reported as synced only once it has";

    async fn round(&self) -> Result<Written, Failure> {
        let path = format!("{FOLDER}k{}", self.rounds.fetch_add(1, Ordering::Relaxed) % SECRETS);
        self.checked_copy(&path).await?;
        let (newest, kind) = match self.cluster.read(&self.cluster.root, &path).await {
            Ok(version) => (version, v1::expectation::Kind::Version(version)),
            Err(error) if error.code == Code::NotFound => (0, v1::expectation::Kind::Absent(true)),
            Err(error) => return Err(RunError::call("read a synced secret")(error).into()),
        };
        let expect = Some(v1::Expectation { kind: Some(kind) });
        let version = self.cluster.put(&path, (FIELD, (newest + 1).to_string()), expect).await?;
        self.checked_copy(&path).await?;
        Ok(Written { path, version })
    }

    async fn recheck(&self, written: &Written) -> Result<(), Failure> {
        Ok(has_arrived(&self.checked_copy(&written.path).await?, written)?)
    }
}

async fn start_store(local_cluster: &LocalCluster, kit: &Path, address: &str) -> Result<Server, RunError> {
    let peer = format!("127.0.0.1:{}", ports::free()?);
    kit::create(&local_cluster.binary, kit, &[], [(1, (address.to_owned(), peer))]).await?;
    let mut command = Command::new(&local_cluster.binary);
    command.arg("server").args(node_arguments(&kit::home(kit, 1), ["log.level=warn"]));
    host::kill_with_runner(&mut command);
    Ok(Server::start("the store", command, &local_cluster.scratch_path("store.log"))?)
}

/// `stored` was read after `copy`. Only the cluster writes to the store, so any drift is the cluster's error.
fn check_copy(v1::StoreCopy { path, version, drift, .. }: &v1::StoreCopy, stored: u64) -> Result<(), Failure> {
    require(stored >= *version, || format!("{path}: v{version} is reported as synced, and the store has v{stored}"))?;
    require(drift.is_empty(), || format!("{path} has drifted ({drift})"))
}

fn has_arrived(copy: &v1::StoreCopy, Written { path, version }: &Written) -> Result<(), RunError> {
    if copy.state() == Some(v1::CopyState::Synced) && copy.version >= *version {
        return Ok(());
    }
    Err(RunError::invalid(path, format!("v{version} has not arrived; the copy is {} at v{}", copy.state, copy.version)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::areas::tests::violation;

    fn copy(state: &str, version: u64, drift: &str) -> v1::StoreCopy {
        v1::StoreCopy { path: "k".to_owned(), state: state.to_owned(), version, drift: drift.to_owned(), ..Default::default() }
    }

    #[test]
    fn a_store_that_is_behind_its_reported_version_or_has_drifted_is_a_violation() {
        assert!(check_copy(&copy("pending", 3, ""), 4).is_ok());
        assert_eq!(violation(check_copy(&copy("synced", 3, ""), 2)), "k: v3 is reported as synced, and the store has v2");
        assert_eq!(violation(check_copy(&copy("drift", 3, "edited"), 3)), "k has drifted (edited)");
    }

    #[test]
    fn a_write_has_arrived_only_when_its_version_is_synced() {
        let written = Written { path: "k".to_owned(), version: 3 };
        assert!(has_arrived(&copy("synced", 3, ""), &written).is_ok());
        assert!(has_arrived(&copy("synced", 2, ""), &written).is_err());
        assert!(has_arrived(&copy("failed", 3, ""), &written).is_err());
    }
}
