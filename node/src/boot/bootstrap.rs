//! Initializes a new cluster from the node that has the bootstrap file.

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

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// If the kit left a bootstrap file, spawns a task that sets the initial membership and submits the first record.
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
    let replica = replica.clone();
    let services = services.clone();
    let disk = platform.disk.clone();
    let stop = stop.clone();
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
        // An interrupted initialization resumes here.
        Ok(()) | Err(raft::MembershipError::AlreadyInitialized) => {}
        Err(error) => return Err(format!("cannot initialize the cluster: {error}")),
    }
    loop {
        let command = Command::FoundAtLevel { founding: Box::new(bootstrap.founding.clone()), level };
        match services.submit_system("kit", command, ATTEMPT_TIMEOUT).await {
            // A refusal means that this node already initialized the cluster before it was interrupted.
            Ok((decided, _)) => {
                tracing::info!(index = decided.index, founded = decided.answer.is_ok(), "the cluster is initialized");
                return Ok(());
            }
            Err(lost) => tracing::info!(%lost, "waiting for a quorum to initialize the cluster"),
        }
    }
}
