//! The server's main loop, which serves the client port through all seal phases.
//!
//! The port is bound once. While the node is uninitialized, sealed or starting, only health, reflection and the seal service
//! respond. Other calls fail as unavailable, so that clients try another node.

use crate::boot::{Node, client_port_error, listen_error};
use crate::disk_full::{self, DiskSpace};
use crate::read_node::ReadNode;
use crate::serve::{self, SealedApi};
use futures::FutureExt;
use futures::future::join_all;
use node_core::certificates::Certificates;
use node_core::config::Config;
use node_core::failover::Restart;
use node_core::fencing::{Marker, wait_until_unfenced};
use node_core::network;
use node_core::paused_archiver::PausedArchiver;
use node_core::platform::{BootError, Platform};
use node_core::seal::unseal::{UnsealError, try_key_file};
use node_core::seal::{SealManager, Unsealed};
use node_core::status::Refused;
use node_services::api::seal::SealService;
use node_services::health::endpoints::{self, HealthState};
use node_services::member_list::MemberList;
use proto::v1::seal_server::SealServer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long in-flight calls to a sealed node may take once it is unsealed or stops.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long each of the two shutdown steps may take on a full disk. After that, a write is assumed to be blocked forever.
const STUCK_TIMEOUT: Duration = Duration::from_secs(20);

/// Why the server stopped without being asked to.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// It did not start.
    #[error(transparent)]
    Boot(#[from] BootError),
    /// A component failed after startup.
    #[error("node stopped: {0}")]
    Stopped(String),
    /// Its disk has space again, but only a new process can open the databases.
    #[error("a database did not close after the disk was full")]
    NeedsNewProcess,
    /// It must restart as a new process, so that a fenced node holds neither keys nor its data directory.
    #[error("the node was fenced or unfenced")]
    FenceChanged,
}

fn failed(action: &str, cause: impl std::fmt::Display) -> BootError {
    BootError::new(action, cause.to_string())
}

/// Runs one node until `stop`. `notify` receives a human-readable message at each phase change.
///
/// # Errors
/// If the node does not start, or a component fails.
pub async fn serve(
    mut config: Config,
    platform: Platform,
    stop: impl Future<Output = ()>,
    notify: impl Fn(&str),
) -> Result<(), ServerError> {
    let read_node = ReadNode::prepare(&mut config, &platform)?;
    warn_of_memory();
    let data = config.node.data.clone();
    let mut stop = std::pin::pin!(stop.fuse());
    // Ignore the fence marker on a read node: it has no data to preserve, so it exits instead of staying fenced.
    let marker = || Marker::read(&data).ok().flatten().filter(|_| read_node.is_none());
    if let Some(marker) = marker() {
        return serve_fenced(&config, &platform, marker.reason, stop, notify).await;
    }
    let outcome = serve_phases(config, platform, read_node.as_ref(), &mut stop, notify).await;
    if outcome.is_err() && marker().is_some() {
        return stop.now_or_never().ok_or(ServerError::FenceChanged);
    }
    if let Some(read_node) = read_node {
        read_node.leave().await;
    }
    outcome
}

/// Refuses all requests with `reason`, until the fence is undone.
async fn serve_fenced(
    config: &Config,
    platform: &Platform,
    reason: String,
    stop: impl Future<Output = ()>,
    notify: impl Fn(&str),
) -> Result<(), ServerError> {
    let listener = listen_for_clients(config)?;
    let (seal, _) = open_seal(config, platform)?;
    let health = HealthPort::open(config, &seal).await?;
    tracing::error!("{reason}");
    notify(&reason);
    health.state.set_fenced(reason);
    let port =
        SealedPort::open(config, &listener, seal, health.state.without_node(), MemberList::new(config, &*platform.disk, None))?;
    tokio::select! {
        () = stop => port.close().await,
        () = wait_until_unfenced(config, platform) => return Err(ServerError::FenceChanged),
    }
    Ok(())
}

async fn serve_phases(
    config: Config,
    platform: Platform,
    read_node: Option<&ReadNode>,
    stop: impl Future<Output = ()>,
    notify: impl Fn(&str),
) -> Result<(), ServerError> {
    let mut stop = std::pin::pin!(stop);
    let listener = listen_for_clients(&config)?;
    let (seal, mut keys_rx) = open_seal(&config, &platform)?;
    let health = HealthPort::open(&config, &seal).await?;
    // The keys are kept across an in-process restart.
    let mut restart_keys = None;
    let mut failed_promotion = None;
    let mut disk = DiskSpace::new(&config);
    let mut auto_unseal = true;
    let sealed_port = |members| SealedPort::open(&config, &listener, seal.clone(), health.state.without_node(), members);
    let mut sealed = sealed_port(MemberList::new(&config, &*platform.disk, None))?;
    loop {
        // Unsealing, reading a long log or fetching missing data can take long, so `stop` may cancel this. Nothing has been
        // acknowledged yet.
        let startup = async {
            let unsealed = match restart_keys.take() {
                Some(unsealed) => unsealed,
                None => unseal(&config, &seal, auto_unseal, &mut keys_rx, &notify).await?,
            };
            let inputs = BootInputs { config: &config, platform: &platform, listener: &listener, seal: &seal };
            boot(inputs, unsealed, &mut disk, &health.state, &notify).await
        };
        let mut node = tokio::select! {
            () = &mut stop => { sealed.close().await; return Ok(()) }
            booted = startup => booted?,
        };
        failed_promotion.take().into_iter().for_each(|why| node.promoter().fail(why));
        sealed.close().await;
        let outcome = run(&mut node, read_node, &seal, &health.state, &mut stop, &notify).await;
        let members = MemberList::new(&config, &*platform.disk, Some(node.replica())).snapshot();
        match outcome {
            RunOutcome::Promoted(restart) => {
                restart_keys = Some(node.unsealed());
                sealed = sealed_port(members)?;
                failed_promotion = node.promote(config.clone(), platform.clone(), restart).await.map_err(ServerError::Stopped)?;
            }
            RunOutcome::Stopped(Err(reason)) if node.ran_out_of_space(&reason) => {
                restart_keys = Some(node.unsealed());
                announce_pause(&config, &reason, &disk, &health.state, &notify);
                sealed = sealed_port(members)?;
                if !pause(node.archiver(&config, &platform), vec![node], &mut disk, &mut stop).await? {
                    sealed.close().await;
                    return Ok(());
                }
            }
            RunOutcome::Stopped(outcome) => {
                restart_keys = node.keys_for_repair().filter(|_| outcome.is_err());
                if restart_keys.is_none() {
                    node.shutdown_for_exit().await;
                    return outcome.map_err(ServerError::Stopped);
                }
                tracing::error!("this node is restarting to repair its copy of the state");
                sealed = sealed_port(members)?;
                node.try_shutdown().await.map_err(ServerError::Stopped)?;
            }
            RunOutcome::Sealed => {
                seal.begin_seal();
                sealed = sealed_port(members)?;
                node.try_shutdown().await.map_err(ServerError::Stopped)?;
                // A node that was sealed on purpose must not auto-unseal.
                auto_unseal = false;
                seal.finish_seal().map_err(|cause| failed("the seal", cause))?;
            }
        }
    }
}

/// Why one run of the node ends.
enum RunOutcome {
    /// On request, or by a failure.
    Stopped(Result<(), String>),
    Sealed,
    Promoted(Restart),
}

/// Announces the node, and reports its health until this run ends.
async fn run(
    node: &mut Node,
    read_node: Option<&ReadNode>,
    seal: &SealManager,
    health_state: &HealthState,
    stop: impl Future<Output = ()>,
    notify: &impl Fn(&str),
) -> RunOutcome {
    health_state.set(Some(node.health()));
    notify(&format!("node {} answers clients at https://{}", node.id(), node.client_address()));
    let promoter = node.promoter();
    let outcome = tokio::select! {
        () = stop => RunOutcome::Stopped(Ok(())),
        reason = wait_for_failure(node, read_node) => RunOutcome::Stopped(Err(reason)),
        () = seal.seal_requested() => RunOutcome::Sealed,
        restart = promoter.restart() => RunOutcome::Promoted(restart),
    };
    health_state.set(None);
    outcome
}

/// Replaces this process by a new run of the same program, with the same arguments and process id. Returns only if that fails.
#[must_use]
pub fn reexec() -> std::io::Error {
    use std::os::unix::process::CommandExt;
    // After an upgrade the file is gone, and only this link still leads to the program that runs.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    let mut arguments = std::env::args_os();
    std::process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
}

/// Waits until the node fails or, if it is a read node, has been removed from the cluster.
async fn wait_for_failure(node: &mut Node, read_node: Option<&ReadNode>) -> String {
    let Some(read_node) = read_node else { return node.wait_for_failure().await };
    let replica = node.replica().clone();
    tokio::select! {
        reason = node.wait_for_failure() => reason,
        reason = read_node.stay_member(replica) => reason,
    }
}

fn listen_for_clients(config: &Config) -> Result<std::net::TcpListener, BootError> {
    let address = &config.listen.client;
    network::listen(address).map_err(|error| listen_error("listen.client", address, &error))
}

/// Creates the seal manager, and the channel on which it delivers the keys.
fn open_seal(config: &Config, platform: &Platform) -> Result<(Arc<SealManager>, mpsc::Receiver<Unsealed>), BootError> {
    let (sender, keys_rx) = mpsc::channel(1);
    let seal = SealManager::new(config, platform, Some(sender)).map_err(|cause| failed("the seal", cause))?;
    Ok((Arc::new(seal), keys_rx))
}

/// What every attempt to start the node uses.
struct BootInputs<'a> {
    config: &'a Config,
    platform: &'a Platform,
    listener: &'a std::net::TcpListener,
    seal: &'a Arc<SealManager>,
}

/// Starts the node. While its disk is full, it waits.
async fn boot(
    inputs: BootInputs<'_>,
    unsealed: Unsealed,
    disk: &mut DiskSpace,
    health_state: &HealthState,
    notify: &impl Fn(&str),
) -> Result<Node, ServerError> {
    let BootInputs { config, platform, listener, seal } = inputs;
    let keys =
        move || Unsealed { file: unsealed.file.clone(), key: unsealed.key.duplicate(), keyring: unsealed.keyring.duplicate() };
    loop {
        let reason = if disk.is_full().await {
            "the disk is full at the start".to_owned()
        } else {
            if health_state.set_paused(false) {
                tracing::info!("the disk has space again: this node resumes");
            }
            let socket = listener.try_clone().map_err(|error| client_port_error(&error))?;
            match Node::boot_unsealed(config.clone(), platform.clone(), keys(), socket, seal.clone()).await {
                Err(error) if disk_full::is_cause_of(&error.cause) => error.to_string(),
                booted => return Ok(booted?),
            }
        };
        announce_pause(config, &reason, disk, health_state, notify);
        let archiver = open_archiver(config.clone(), platform.clone(), keys()).await;
        disk.wait_for_space(archiver).await;
        if storage::materialized::is_stuck() {
            return Err(ServerError::NeedsNewProcess);
        }
    }
}

async fn open_archiver(config: Config, platform: Platform, keys: Unsealed) -> Option<PausedArchiver> {
    let opened = raft::offload(move || PausedArchiver::open(&config, &platform, keys)).await.ok()?;
    opened.inspect_err(|error| tracing::error!(%error, "this paused node cannot archive audit records")).ok()?
}

fn announce_pause(config: &Config, reason: &str, disk: &DiskSpace, health_state: &HealthState, notify: &impl Fn(&str)) {
    let message = format!("node {} is {}. {}", config.node.id, disk.pause_message(), disk_full::advice(config));
    health_state.set_paused(true);
    tracing::error!(reason, "{message}");
    notify(&message);
}

/// Stops the nodes on a full disk from serving and replicating, waits for space, and closes them. Returns `false` if `stop` came
/// first.
pub(crate) async fn pause(
    archiver: Option<PausedArchiver>,
    mut nodes: Vec<Node>,
    disk: &mut DiskSpace,
    stop: impl Future<Output = ()>,
) -> Result<bool, ServerError> {
    let has_stopped = tokio::time::timeout(STUCK_TIMEOUT, join_all(nodes.iter_mut().map(Node::stop_serving))).await.is_ok();
    // The stores close only afterwards: closing writes to the disk.
    let resumes = tokio::select! {
        () = stop => false,
        () = disk.wait_for_space(archiver) => true,
    };
    let closed = tokio::time::timeout(STUCK_TIMEOUT, join_all(nodes.into_iter().map(|node| tokio::spawn(node.close())))).await;
    let is_stuck = storage::materialized::is_stuck() || node_core::fault::is_set("full disk: a database does not close");
    let is_closed = has_stopped && closed.is_ok_and(|all| all.iter().all(|result| matches!(result, Ok(Ok(()))))) && !is_stuck;
    if resumes && !is_closed { Err(ServerError::NeedsNewProcess) } else { Ok(resumes) }
}

/// The health listener, which serves in all phases and stops on drop.
struct HealthPort {
    state: HealthState,
    _stop: DropGuard,
}

impl HealthPort {
    async fn open(config: &Config, seal: &Arc<SealManager>) -> Result<HealthPort, BootError> {
        // A sealed node serves metrics too.
        node_services::prometheus::install(&node_areas::metrics());
        let health_state = HealthState::new(seal.clone(), &config.node.zone);
        let stop = CancellationToken::new();
        if let Some(address) = &config.listen.health {
            let bound = network::listen(address).and_then(tokio::net::TcpListener::from_std);
            let listener = bound.map_err(|error| listen_error("listen.health", address, &error))?;
            tokio::spawn(endpoints::serve(listener, health_state.clone(), stop.clone()));
        }
        Ok(HealthPort { state: health_state, _stop: stop.drop_guard() })
    }
}

fn warn_of_memory() {
    let protection = storage_crypto::arena::memory_protection();
    if !protection.locked {
        tracing::warn!(
            "keys are not in locked memory and may be swapped out: raise the limit of locked memory (ulimit -l, LimitMEMLOCK)"
        );
    }
    if !protection.excluded_from_dumps {
        tracing::warn!("keys are not kept out of core dumps on this system");
    }
}

/// Waits until the node is unsealed by a key file, a KMS or an operator.
async fn unseal(
    config: &Config,
    seal: &Arc<SealManager>,
    auto_unseal: bool,
    keys_rx: &mut mpsc::Receiver<Unsealed>,
    notify: &impl Fn(&str),
) -> Result<Unsealed, BootError> {
    if let Some(unsealed) = try_auto_unseal(config, seal, auto_unseal).await? {
        return Ok(unsealed);
    }
    let status = seal.status();
    let address = &config.listen.client;
    notify(&format!("node {} is {}: it answers holdfast operator at https://{address}", status.node_id, status.phase));
    tokio::select! {
        Some(unsealed) = keys_rx.recv() => Ok(unsealed),
        unsealed = seal.kms().unseal(seal) => Ok(unsealed),
    }
}

/// Tries to unseal with the key file. Without a KMS to fall back on, a missing file is reported in the seal status, and a wrong
/// key is a configuration error.
async fn try_auto_unseal(config: &Config, seal: &Arc<SealManager>, enabled: bool) -> Result<Option<Unsealed>, BootError> {
    // The caller tries the KMS concurrently with manual unsealing, because it may be unavailable for long.
    let Some(file) = seal.sealed_file().filter(|_| enabled) else { return Ok(None) };
    match try_key_file(config, &file).await {
        None => Ok(None),
        Some(Ok(unsealed)) => Ok(Some(unsealed)),
        Some(Err(why)) if file.has_kms() => {
            tracing::warn!(%why, "the key file did not open the seal: trying the key management service");
            Ok(None)
        }
        Some(Err(UnsealError::Invalid(why))) => Err(failed("unseal", why)),
        Some(Err(UnsealError::Unavailable(why))) => {
            tracing::error!(why, "this node did not unseal by itself: it waits for holdfast operator unseal");
            seal.set_unseal_error(
                "its key file (setting seal.key_file) is not there, and this node's log says where it was looked for".to_owned(),
            );
            Ok(None)
        }
    }
}

/// The client port while the node is not unsealed.
struct SealedPort {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl SealedPort {
    fn open(
        config: &Config,
        listener: &std::net::TcpListener,
        seal: Arc<SealManager>,
        health_state: HealthState,
        members: Arc<MemberList>,
    ) -> Result<SealedPort, BootError> {
        let socket = listener.try_clone().and_then(tokio::net::TcpListener::from_std);
        let socket = socket.map_err(|error| client_port_error(&error))?;
        let certificates = Arc::new(Certificates::load(&config.tls, config.node.id)?);
        let tls = certificates.client();
        let stop = CancellationToken::new();
        let health = health_state.clone();
        let clock = seal.clock();
        let routes = match health_state.fenced() {
            Some(_) => tonic::service::Routes::default(),
            None => tonic::service::Routes::new(SealServer::new(SealService {
                manager: seal.clone(),
                services: None,
                members: members.clone(),
            })),
        };
        let routes = routes.into_axum_router().fallback(move || {
            let message = if let Some(reason) = health.fenced() {
                reason
            } else if health.is_paused() {
                endpoints::PAUSED
            } else if seal.is_uninitialized() {
                "this node has no keys yet: run holdfast operator init for a new cluster, or holdfast operator adopt to join an \
                 existing one"
            } else {
                "this node is sealed: run holdfast operator unseal (holdfast operator status shows details)"
            };
            let status = tonic::Status::from(Refused::TryOtherNode(message.to_owned()));
            std::future::ready(status.into_http::<tonic::body::Body>())
        });
        let api =
            SealedApi { routes: routes.into(), health_state, clock, members, ui: config.ui, http_config: config.http.clone() };
        let task = serve::sealed(socket, tls, api, stop.clone());
        let task = tokio::spawn(async move {
            // A node may stay sealed for longer than its certificate lasts.
            let result = tokio::select! {
                result = task => result,
                () = certificates.watch_files() => Ok(()),
            };
            if let Err(error) = result {
                tracing::error!(error, "the listener of the sealed node failed");
            }
        });
        Ok(SealedPort { stop, task })
    }

    /// Drains in-flight calls only briefly: a health watch or a stalled client would otherwise block the node forever.
    async fn close(mut self) {
        self.stop.cancel();
        if tokio::time::timeout(CLOSE_TIMEOUT, &mut self.task).await.is_err() {
            tracing::warn!("a client still holds a connection to the sealed node: closing the port anyway");
            self.task.abort();
        }
    }
}
