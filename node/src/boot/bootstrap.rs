//! Founding a cluster, at the node that carries what it starts from.

use node_core::bootstrap::Bootstrap;
use node_core::config::Config;
use node_core::data_dir::LocalNode;
use node_core::platform::{BootError, Platform, boot_error};
use node_domain::Command;
use node_services::request::ServiceContext;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// How long one try to found the cluster may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// Where the kit left a bootstrap, founds the cluster: tells the members who they are, and has the first record made.
pub(super) fn init_if_new(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    replica: &Replica,
    services: &Arc<ServiceContext>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) -> Result<(), BootError> {
    let data = config.node.data.clone();
    let bootstrap =
        Bootstrap::read(&data, &local.owner.cluster, &local.identity_key).map_err(boot_error("read the bootstrap file"))?;
    let Some(bootstrap) = bootstrap else { return Ok(()) };
    let (replica, services, disk, stop) = (replica.clone(), services.clone(), platform.disk.clone(), stop.clone());
    let level = platform.build.level;
    tasks.spawn(async move {
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            result = init_cluster(&replica, &services, bootstrap, level) => {
                result?;
                Bootstrap::remove(&*disk, &data).map_err(|error| format!("cannot remove the used bootstrap file: {error}"))
            }
        }
    });
    Ok(())
}

async fn init_cluster(replica: &Replica, services: &ServiceContext, bootstrap: Bootstrap, level: u32) -> Result<(), String> {
    match replica.initialize(bootstrap.members).await {
        // A node that stopped halfway goes on from here.
        Ok(()) | Err(raft::MembershipError::AlreadyInitialized) => {}
        Err(error) => return Err(format!("cannot initialize the cluster: {error}")),
    }
    loop {
        let command = Command::FoundAtLevel { founding: Box::new(bootstrap.founding.clone()), level };
        match services.submit_system("kit", command, ATTEMPT_TIMEOUT).await {
            // A refusal says that it was founded before: by this node, before it stopped halfway.
            Ok((decided, _)) => {
                tracing::info!(index = decided.index, founded = decided.answer.is_ok(), "the cluster is initialized");
                return Ok(());
            }
            Err(lost) => tracing::info!(%lost, "waiting for a quorum to initialize the cluster"),
        }
    }
}
