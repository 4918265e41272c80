//! The server: one process that serves its client port through all phases of its seal.
//!
//! The port is bound once. While the node is uninitialized, sealed or starting, only health, reflection and the seal's service answer
//! there; everything else is told so, as unavailable, and clients go on to another node.

use crate::boot::Node;
use crate::disk_full::{self, DiskSpace};
use crate::read_node::ReadNode;
use crate::serve;
use futures::FutureExt;
use futures::future::join_all;
use node_core::certificates::Certificates;
use node_core::config::Config;
use node_core::failover::Restart;
use node_core::fencing::{Marker, wait_until_unfenced};
use node_core::network;
use node_core::paused_archiver::PausedArchiver;
use node_core::platform::{Ambient, BootError};
use node_core::seal::unseal::{Hindrance, by_key_file};
use node_core::seal::{SealDesk, Unsealed};
use node_core::status::Refused;
use node_services::api::seal::SealService;
use node_services::health::endpoints::{self, Board};
use node_services::member_list::MemberList;
use proto::v1::seal_server::SealServer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long a call to a sealed node may take once the node is to be one no more, or is to stop.
const CLOSING: Duration = Duration::from_secs(2);

/// How long each half of stopping may take on a full disk. After that, a write is taken to be blocked for ever.
const BLOCKED: Duration = Duration::from_secs(20);

/// Why the server ended by itself.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// It did not start.
    #[error(transparent)]
    Boot(#[from] BootError),
    /// It ran, and a part of it failed.
    #[error("node stopped: {0}")]
    Stopped(String),
    /// Its disk has space again, but only a new process can open the databases.
    #[error("a database did not close after the disk was full")]
    NeedsNewProcess,
    /// It goes on as a new process, so that a fenced node holds neither keys nor its data directory.
    #[error("the node was fenced or unfenced")]
    FenceChanged,
}

fn failed(doing: &str, cause: impl std::fmt::Display) -> BootError {
    BootError { doing: doing.to_owned(), cause: cause.to_string() }
}

/// Serves one node until `stop`. `say` is told, in words for people, when the phase changes.
///
/// # Errors
/// When the node does not start, or a part of it fails.
pub async fn serve(
    mut config: Config,
    ambient: Ambient,
    stop: impl Future<Output = ()>,
    say: impl Fn(&str),
) -> Result<(), ServerError> {
    let read_node = ReadNode::prepare(&mut config, &ambient)?;
    warn_of_memory();
    let (data, mut stop) = (config.node.data.clone(), std::pin::pin!(stop.fuse()));
    // A read node has no data to keep, and exits.
    let marker = || Marker::read(&data).ok().flatten().filter(|_| read_node.is_none());
    if let Some(marker) = marker() {
        return serve_fenced((&config, &ambient), marker.reason, stop, say).await;
    }
    let ended = serve_phases((config, ambient), read_node.as_ref(), &mut stop, say).await;
    if ended.is_err() && marker().is_some() {
        return stop.now_or_never().ok_or(ServerError::FenceChanged);
    }
    if let Some(read_node) = read_node {
        read_node.leave().await;
    }
    ended
}

/// Refuses all requests with `reason`, until the fence is undone.
async fn serve_fenced(
    (config, ambient): (&Config, &Ambient),
    reason: String,
    stop: impl Future<Output = ()>,
    say: impl Fn(&str),
) -> Result<(), ServerError> {
    let listener = listen_for_clients(config)?;
    let (desk, _) = open_seal(config, ambient)?;
    let health = HealthPort::open(config, &desk).await?;
    tracing::error!("{reason}");
    say(&reason);
    health.board.set_fenced(reason);
    let port =
        SealedPort::open(config, &listener, desk, health.board.without_node(), MemberList::new(config, &*ambient.disk, None))?;
    tokio::select! {
        () = stop => port.close().await,
        () = wait_until_unfenced(config, ambient) => return Err(ServerError::FenceChanged),
    }
    Ok(())
}

async fn serve_phases(
    (config, ambient): (Config, Ambient),
    read_node: Option<&ReadNode>,
    stop: impl Future<Output = ()>,
    say: impl Fn(&str),
) -> Result<(), ServerError> {
    let (mut stop, listener) = (std::pin::pin!(stop), listen_for_clients(&config)?);
    let (desk, mut opened) = open_seal(&config, &ambient)?;
    let health = HealthPort::open(&config, &desk).await?;
    // What a node that starts again by itself had been unsealed with.
    let (mut again, mut failed_promotion) = (None, None);
    let (mut disk, mut by_itself) = (DiskSpace::of(&config), true);
    let sealed_port = |members| SealedPort::open(&config, &listener, desk.clone(), health.board.without_node(), members);
    let mut sealed = sealed_port(MemberList::new(&config, &*ambient.disk, None))?;
    loop {
        // It may take long until somebody unseals it, a long log is read, or another member gives what is lacking. Nothing is promised before.
        let starting = async {
            let unsealed = match again.take() {
                Some(unsealed) => unsealed,
                None => unseal(&config, &desk, by_itself, &mut opened, &say).await?,
            };
            boot((&config, &ambient), unsealed, (&listener, &desk), (&mut disk, &health.board), &say).await
        };
        let mut node = tokio::select! {
            () = &mut stop => { sealed.close().await; return Ok(()) }
            booted = starting => booted?,
        };
        failed_promotion.take().into_iter().for_each(|why| node.promoter().fail(why));
        sealed.close().await;
        health.board.set(Some(node.health()));
        say(&format!("node {} answers clients at https://{}", node.id(), node.client_address()));
        let ended = run(&mut node, read_node, &desk, &mut stop).await;
        health.board.set(None);
        let members = MemberList::new(&config, &*ambient.disk, Some(node.replica())).frozen();
        match ended {
            End::Promoted(restart) => {
                again = Some(node.unsealed());
                sealed = sealed_port(members)?;
                failed_promotion = node.promote(config.clone(), ambient.clone(), restart).await.map_err(ServerError::Stopped)?;
            }
            End::Stopped(Err(reason)) if node.ran_out_of_space(&reason) => {
                again = Some(node.unsealed());
                announce_pause(&config, &reason, (&disk, &health.board), &say);
                sealed = sealed_port(members)?;
                if !pause(node.archiver(&config, &ambient), vec![node], &mut disk, &mut stop).await? {
                    sealed.close().await;
                    return Ok(());
                }
            }
            End::Stopped(ended) => {
                again = node.to_start_again().filter(|_| ended.is_err());
                if again.is_none() {
                    node.shutdown().await;
                    return ended.map_err(ServerError::Stopped);
                }
                tracing::error!("this node is restarting to repair its copy of the state");
                sealed = sealed_port(members)?;
                node.let_go().await.map_err(ServerError::Stopped)?;
            }
            End::Sealed => {
                desk.sealing();
                sealed = sealed_port(members)?;
                node.let_go().await.map_err(ServerError::Stopped)?;
                // What is sealed on purpose is not unsealed by itself again.
                by_itself = false;
                desk.sealed_again().map_err(|cause| failed("the seal", cause))?;
            }
        }
    }
}

/// Why one run of the node ends.
enum End {
    /// On request, or by a failure.
    Stopped(Result<(), String>),
    Sealed,
    Promoted(Restart),
}

async fn run(node: &mut Node, read_node: Option<&ReadNode>, desk: &SealDesk, stop: impl Future<Output = ()>) -> End {
    let promoter = node.promoter();
    tokio::select! {
        () = stop => End::Stopped(Ok(())),
        reason = failure(node, read_node) => End::Stopped(Err(reason)),
        () = desk.asked_to_seal() => End::Sealed,
        restart = promoter.restart() => End::Promoted(restart),
    }
}

/// Replaces this process by a new run of the same program, with the same arguments and process id. Returns only if that fails.
#[must_use]
pub fn run_again() -> std::io::Error {
    use std::os::unix::process::CommandExt;
    // After an upgrade the file is gone, and only this link still leads to the program that runs.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    let mut arguments = std::env::args_os();
    std::process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
}

/// Waits until the node fails or, if it is a read node, has been removed from the cluster.
async fn failure(node: &mut Node, read_node: Option<&ReadNode>) -> String {
    let Some(read_node) = read_node else { return node.failed().await };
    let replica = node.replica().clone();
    tokio::select! {
        reason = node.failed() => reason,
        reason = read_node.stay_member(replica) => reason,
    }
}

fn listen_for_clients(config: &Config) -> Result<std::net::TcpListener, BootError> {
    let address = &config.listen.client;
    network::listen(address).map_err(|error| failed(&format!("setting listen.client: listen on {address}"), error))
}

/// The seal's service, and the channel on which it hands over the keys.
fn open_seal(config: &Config, ambient: &Ambient) -> Result<(Arc<SealDesk>, mpsc::Receiver<Unsealed>), BootError> {
    let (sender, opened) = mpsc::channel(1);
    let desk = SealDesk::new(config, ambient, Some(sender)).map_err(|cause| failed("the seal", cause))?;
    Ok((Arc::new(desk), opened))
}

/// Starts the node. While its disk is full, it waits.
async fn boot(
    (config, ambient): (&Config, &Ambient),
    unsealed: Unsealed,
    (listener, desk): (&std::net::TcpListener, &Arc<SealDesk>),
    (disk, board): (&mut DiskSpace, &Board),
    say: &impl Fn(&str),
) -> Result<Node, ServerError> {
    let keys = move || Unsealed { file: unsealed.file.clone(), key: unsealed.key.duplicate(), ring: unsealed.ring.duplicate() };
    loop {
        let reason = if disk.is_full().await {
            "the disk is full at the start".to_owned()
        } else {
            if board.set_paused(false) {
                tracing::info!("the disk has space again: this node resumes");
            }
            let own = listener.try_clone().map_err(|error| failed("listen.client", error))?;
            match Node::boot_unsealed(config.clone(), ambient.clone(), keys(), own, desk.clone()).await {
                Err(error) if disk_full::is_cause_of(&error.cause) => error.to_string(),
                booted => return Ok(booted?),
            }
        };
        announce_pause(config, &reason, (disk, board), say);
        let archiver = open_archiver(config.clone(), ambient.clone(), keys()).await;
        disk.wait_for_space(archiver).await;
        if storage::materialized::is_stuck() {
            return Err(ServerError::NeedsNewProcess);
        }
    }
}

async fn open_archiver(config: Config, ambient: Ambient, keys: Unsealed) -> Option<PausedArchiver> {
    let opened = raft::offload(move || PausedArchiver::open(&config, &ambient, keys)).await.ok()?;
    opened.inspect_err(|error| tracing::error!(%error, "this paused node cannot archive audit records")).ok()?
}

fn announce_pause(config: &Config, reason: &str, (disk, board): (&DiskSpace, &Board), say: &impl Fn(&str)) {
    let message = format!("node {} is {}. {}", config.node.id, disk.pause_message(), disk_full::advice(config));
    board.set_paused(true);
    tracing::error!(reason, "{message}");
    say(&message);
}

/// Takes the nodes on a full disk out of the cluster, waits for space, and closes them. Returns `false` if `stop` came first.
pub(crate) async fn pause(
    archiver: Option<PausedArchiver>,
    mut nodes: Vec<Node>,
    disk: &mut DiskSpace,
    stop: impl Future<Output = ()>,
) -> Result<bool, ServerError> {
    let has_withdrawn = tokio::time::timeout(BLOCKED, join_all(nodes.iter_mut().map(Node::withdraw))).await.is_ok();
    // The stores close only afterwards: closing writes to the disk.
    let resumes = tokio::select! {
        () = stop => false,
        () = disk.wait_for_space(archiver) => true,
    };
    let closed = tokio::time::timeout(BLOCKED, join_all(nodes.into_iter().map(|node| tokio::spawn(node.close())))).await;
    let is_stuck = storage::materialized::is_stuck() || node_core::fault::is_set("full disk: a database does not close");
    let is_closed = has_withdrawn && closed.is_ok_and(|all| all.iter().all(|one| matches!(one, Ok(Ok(()))))) && !is_stuck;
    if resumes && !is_closed { Err(ServerError::NeedsNewProcess) } else { Ok(resumes) }
}

/// The port for health, which answers through all phases; it ends when this is dropped.
struct HealthPort {
    board: Board,
    _stop: DropGuard,
}

impl HealthPort {
    async fn open(config: &Config, desk: &Arc<SealDesk>) -> Result<HealthPort, BootError> {
        // A sealed node serves metrics too.
        node_services::prometheus::install(&node_areas::metrics());
        let (board, stop) = (Board::new(desk.clone(), &config.node.zone), CancellationToken::new());
        if let Some(place) = &config.listen.health {
            let bound = network::listen(place).and_then(tokio::net::TcpListener::from_std);
            let listener = bound.map_err(|error| failed(&format!("setting listen.health: listen on {place}"), error))?;
            tokio::spawn(endpoints::serve(listener, board.clone(), stop.clone()));
        }
        Ok(HealthPort { board, _stop: stop.drop_guard() })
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

/// Waits until the seal is opened: by what lies beside it, by a service, or by people.
async fn unseal(
    config: &Config,
    desk: &Arc<SealDesk>,
    by_itself: bool,
    opened: &mut mpsc::Receiver<Unsealed>,
    say: &impl Fn(&str),
) -> Result<Unsealed, BootError> {
    if let Some(unsealed) = unsealed_by_itself(config, desk, by_itself).await? {
        return Ok(unsealed);
    }
    let (status, place) = (desk.status(), &config.listen.client);
    say(&format!("node {} is {}: it answers holdfast operator at https://{place}", status.node_id, status.phase));
    tokio::select! {
        Some(unsealed) = opened.recv() => Ok(unsealed),
        unsealed = desk.keeper().unseal(desk) => Ok(unsealed),
    }
}

/// Unseals without people, where the kind of seal allows it. What people can mend is shown by the seal's status, and the node waits; a
/// key that is there and is the wrong one is a wrong setting.
async fn unsealed_by_itself(config: &Config, desk: &Arc<SealDesk>, wanted: bool) -> Result<Option<Unsealed>, BootError> {
    // A service is asked beside everything else: it may be away for long.
    let Some(file) = desk.sealed_file().filter(|_| wanted) else { return Ok(None) };
    match by_key_file(config, &file).await {
        None => Ok(None),
        Some(Ok(unsealed)) => Ok(Some(unsealed)),
        Some(Err(why)) if file.has_kms() => {
            tracing::warn!(%why, "the key file did not open the seal: trying the key management service");
            Ok(None)
        }
        Some(Err(Hindrance::Wrong(why))) => Err(failed("unseal", why)),
        Some(Err(Hindrance::Missing(why))) => {
            tracing::error!(why, "this node did not unseal by itself: it waits for holdfast operator unseal");
            desk.trouble(
                "its key file (setting seal.key_file) is not there, and this node's log says where it was looked for".to_owned(),
            );
            Ok(None)
        }
    }
}

/// The client port while the node is not unsealed.
struct SealedPort {
    stop: CancellationToken,
    serving: JoinHandle<()>,
}

impl SealedPort {
    fn open(
        config: &Config,
        listener: &std::net::TcpListener,
        desk: Arc<SealDesk>,
        board: Board,
        members: Arc<MemberList>,
    ) -> Result<SealedPort, BootError> {
        let own = listener.try_clone().and_then(tokio::net::TcpListener::from_std);
        let own = own.map_err(|error| failed("listen.client", error))?;
        let certificates = Arc::new(Certificates::load(&config.tls, config.node.id)?);
        let tls = certificates.client();
        let stop = CancellationToken::new();
        let (watched, clock) = (board.clone(), desk.clock());
        let routes = match board.fenced() {
            Some(_) => tonic::service::Routes::default(),
            None => tonic::service::Routes::new(SealServer::new(SealService {
                desk: desk.clone(),
                door: None,
                members: members.clone(),
            })),
        };
        let routes = routes.into_axum_router().fallback(move || {
            let words = if let Some(reason) = watched.fenced() {
                reason
            } else if watched.is_paused() {
                endpoints::PAUSED
            } else if desk.is_uninitialized() {
                "this node has no keys yet: run holdfast operator init for a new cluster, or holdfast operator adopt to join an \
                 existing one"
            } else {
                "this node is sealed: run holdfast operator unseal (holdfast operator status shows details)"
            };
            let status = tonic::Status::from(Refused::Elsewhere(words.to_owned()));
            std::future::ready(status.into_http::<tonic::body::Body>())
        });
        let serving =
            serve::sealed(own, tls, (routes.into(), board, clock, members), (config.ui, config.http.clone()), stop.clone());
        let serving = tokio::spawn(async move {
            // A node may stay sealed for longer than its certificate lasts.
            let served = tokio::select! {
                served = serving => served,
                () = certificates.keep_fresh() => Ok(()),
            };
            if let Err(error) = served {
                tracing::error!(error, "the listener of the sealed node failed");
            }
        });
        Ok(SealedPort { stop, serving })
    }

    /// Lets calls under way end, for a moment: somebody who watches the health here, or never ends a call, would hold the node for ever.
    async fn close(mut self) {
        self.stop.cancel();
        if tokio::time::timeout(CLOSING, &mut self.serving).await.is_err() {
            tracing::warn!("a client still holds a connection to the sealed node: closing the port anyway");
            self.serving.abort();
        }
    }
}
