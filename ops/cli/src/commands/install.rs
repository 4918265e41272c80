//! `holdfast install`: makes this machine a node. Its files come from a new kit, a ticket, a backup or a directory.
//!
//! Every step can be repeated. `machine` tracks an unfinished installation, and refuses to modify any other.
//!
//! One command saves editing and moving a kit's files by hand, and leaves no root token behind. It is in the CLI, which has the
//! client, and runs `holdfastd kit` and `check`.
//!
//! **Interruptions.** `/etc/holdfast/installing` names the source until the last step. Only that source resumes; any other needs
//! a machine without a node. `holdfast.toml` is written last, so data that a node has used is never copied over. Invitations are
//! saved before the root token is revoked, and shown afterwards. A kill between unwrapping a ticket and saving its files needs a
//! new ticket.
//!
//! **Votes.** `AddLearner` with `auto_promote` records `member.auto-promote`. Any leader then promotes the learner once it has
//! announced its build and passes the checks of `cluster promote`. A vote, a removal or a standby mark clears the request, so a
//! demoted node stays a learner.
//!
//! # Cost
//!
//! The CA's key is on the first server, readable only by root, until the operator moves the kit.
//!
//! # Rejected alternatives
//!
//! A token in the ticket would give the new machine the inviter's permissions. An `invite` that waits and promotes would need
//! both machines attended at once.

mod administrators;
mod audit_files;
pub(super) mod audit_log;
pub(super) mod backups;
mod first_server;
mod machine;
pub(super) mod node_directory;
mod restore;
pub(super) mod restore_kit;
pub(super) mod restored_node;

use std::{
    fs::{File, TryLockError},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use clap::{ArgGroup, Args};
use proto_client::{Client, ClientConfig, v1};
use serde_json::json;

use self::{
    first_server::FirstServer,
    machine::Machine,
    node_directory::NodeDirectory,
    restore::{Restore, RestoreRun},
    restored_node::RestoreMarker,
};
use crate::{
    commands::cluster::{audit_copy, join},
    exit::{Cause, ErrorContext, Exit, Failure},
    input,
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast install --host 10.0.0.1 --admin ada
  holdfast install --ticket @node2.ticket
  holdfast install --host 10.0.0.1 --restore /var/backups/holdfast --take-over

Run it as root, after installing the package. If it fails or is interrupted, run it again. It never overwrites an installed node.";

/// How long a node may take to start and catch up, unless `--timeout` is given.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a step may take before a note explains the wait.
const QUIET_WAIT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Set up this machine as the first server, a further node or a restored one, and start its service.
#[derive(Args)]
#[command(after_help = EXAMPLES, group(ArgGroup::new("source").required(true).args(["ticket", "from", "host"])))]
pub(crate) struct Install {
    /// Join a cluster with a ticket from `holdfast cluster invite`: @FILE, - for standard input, or ? for a prompt.
    #[arg(long, value_name = "FROM")]
    ticket: Option<String>,
    /// Install a node's directory of a kit, such as a restored node. Its data is moved, and the other files are copied.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    #[command(flatten)]
    first_server: FirstServer,
    #[command(flatten)]
    restore: Restore,
    /// Without systemd: a shell command that starts or restarts the node in the background.
    #[arg(long, value_name = "COMMAND")]
    start_command: Option<String>,
    /// Install into etc/holdfast and var/lib/holdfast below this directory.
    #[arg(long, value_name = "DIR", requires = "start_command")]
    root: Option<PathBuf>,
}

impl Install {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.first_server.node.host.is_some() && self.restore.restore.is_none() && !self.first_server.names_backups() {
            backups::check_default(&absolute(self.root.as_deref().unwrap_or(Path::new("/")))?)?;
        }
        let machine = Machine::lock(self.root.as_deref(), self.start_command)?;
        match (self.ticket, self.from) {
            (Some(ticket), _) => from_ticket(&machine, &ticket, session).await?,
            (None, Some(directory)) => from_directory(&machine, &absolute(&directory)?, session)?,
            (None, None) if self.restore.restore.is_some() => {
                let run = RestoreRun::new(&self.restore, &self.first_server, &machine, session)?;
                if self.restore.dry_run {
                    return run.preview();
                }
                let missing = run.install().await?;
                machine.finish()?;
                return missing.map_or(Ok(()), |missing| {
                    let hint =
                        "copy audit/ and journal/ from a complete backup into backup.to; the node then reads them by itself";
                    Err(Failure::new(Exit::Partial, "the node serves requests, but its audit log is incomplete", missing)
                        .hint(hint))
                });
            }
            (None, None) => self.first_server.install(&machine, session).await?,
        }
        machine.finish()
    }
}

async fn from_ticket(machine: &Machine, from: &str, session: &Session) -> Result<(), Failure> {
    let ticket = join::read_ticket(from)?;
    let source = format!("the ticket with the digest {:.16}", blake3::hash(ticket.token.as_bytes()).to_hex().as_str());
    if !machine.check_resume(&source)? {
        machine.begin(&source)?;
    }
    // The ticket works once, so its files are kept until the installation has finished.
    let fetched = machine.progress_path("node");
    let partial = machine.progress_path("node.partial");
    if !fetched.exists() {
        let was_interrupted = partial.exists();
        remove_directory(&partial)?;
        let hint = "an interrupted run on this machine may have used the ticket: check its address in `holdfast audit query \
                      --operation wrap.unwrap`, then remove the learner and invite it again";
        join::download(&ticket, &partial, session)
            .await
            .map_err(|failure| if was_interrupted { failure.hint_for(&Cause::AlreadyUnwrapped, hint) } else { failure })?;
        std::fs::rename(&partial, &fetched).map_err(io_error("create", &fetched))?;
    }
    let node = NodeDirectory::read(&fetched)?;
    if ticket.auto_promote {
        backups::check_shared(&node)?;
    }
    machine.install(&node)?;
    if !node.has_key_file() {
        let address = &node.member.client_address;
        let command = format!("holdfast operator adopt https://{address} --setup-code kit/setup-code");
        session.out.note(&format!("the node has no keys yet: run `{command}` where the kit is, then unseal it"));
        return report(&node, "has started", session);
    }
    let client = connect(&node, &ticket.authority, session).await?;
    wait_until_ready(&client, &node, ticket.auto_promote, session).await?;
    audit_copy::follow_node(session, &client, node.member.node_id, start_timeout(session)).await;
    report(&node, if ticket.auto_promote { "has joined as a voter" } else { "has joined" }, session)
}

/// Installs from a node directory. Does not wait for the node, which may need others for a quorum.
fn from_directory(machine: &Machine, directory: &Path, session: &Session) -> Result<(), Failure> {
    let source = format!("--from {}", directory.display());
    let resumes = machine.check_resume(&source)?;
    let node = NodeDirectory::read(directory)?;
    let is_empty = node.is_empty();
    if is_empty && node.is_alone_in_kit() {
        let failure =
            Failure::new(Exit::Conflict, "nothing was installed", "the kit's only node is empty: its restore has not succeeded");
        return Err(failure.hint("run `holdfastd restore` again, or use `holdfast install --restore`"));
    }
    let is_test_copy =
        [&node.data(), &machine.data].iter().any(|data| RestoreMarker::read(data).is_some_and(|marker| marker.is_test_copy));
    if !resumes {
        if !is_test_copy {
            backups::check_configured(machine, &node)?;
        }
        machine.begin(&source)?;
    }
    machine.install(&node)?;
    if is_test_copy {
        session.out.warn(
            "this is a test copy, which saves no backups. To replace it, run `holdfast install --restore` with --take-over",
        );
    } else if is_empty {
        session.out.note("the node is empty, and serves once it reaches a node that was initialized or restored");
    }
    report(&node, "has started", session)
}

fn report(node: &NodeDirectory, state: &str, session: &Session) -> Result<(), Failure> {
    let id = node.member.node_id;
    let address = format!("https://{}", node.member.client_address);
    session.out.done(&json!({ "node_id": id, "address": address }), &format!("node {id} at {address} {state}"))
}

/// Connects to this node only, ignoring the configured addresses. Trusts the node's CA and `other_ca`.
pub(super) async fn connect(node: &NodeDirectory, other_ca: &str, session: &Session) -> Result<Client, Failure> {
    let mut config = ClientConfig::new([format!("https://{}", node.member.client_address)]);
    config.ca_pem = Some(format!("{}\n{other_ca}", input::read_text_file(&node.path.join("tls/ca.pem"))?.as_str()).into_bytes());
    config.timeout = session.timeout;
    Ok(Client::connect(config).await?)
}

async fn wait_until_ready(client: &Client, node: &NodeDirectory, must_vote: bool, session: &Session) -> Result<(), Failure> {
    let id = node.member.node_id;
    note_if_slow(session, &format!("waiting for node {id}"), poll_until_ready(client, id, must_vote, start_timeout(session)))
        .await
}

/// Says what the command is waiting for, if that takes long.
async fn note_if_slow<T>(session: &Session, note: &str, work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    if let Ok(done) = tokio::time::timeout(QUIET_WAIT, &mut work).await {
        return done;
    }
    session.out.note(note);
    work.await
}

pub(super) async fn poll_until_ready(client: &Client, id: u64, must_vote: bool, timeout: Duration) -> Result<(), Failure> {
    let started = Instant::now();
    loop {
        let why = match client.cluster().health(v1::HealthRequest {}).await.context(|| format!("reach node {id}")) {
            Err(failure) => failure.why().to_owned(),
            Ok(health) if health.node_id != id => format!("node {} answers at its address", health.node_id),
            Ok(health) if !health.ready => {
                let failed = health.indicators.into_iter().find(|indicator| indicator.status() == Some(v1::HealthStatus::Fail));
                failed.map_or_else(|| "it is still starting".to_owned(), |indicator| indicator.says)
            }
            Ok(health) if !must_vote || matches!(health.role(), Some(v1::NodeRole::Leader | v1::NodeRole::Follower)) => {
                return Ok(());
            }
            Ok(_) => format!("it has no vote; `holdfast cluster promote {id}` gives it one, or says why it cannot"),
        };
        if started.elapsed() > timeout {
            let hint = "check `holdfastd check`, `journalctl -u holdfast` and the firewall, then run this command again";
            return Err(Failure::new(Exit::Unavailable, format!("node {id} is not ready"), why).hint(hint));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn start_timeout(session: &Session) -> Duration {
    if session.has_explicit_timeout() { session.timeout } else { START_TIMEOUT }
}

pub(super) fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    Ok(std::path::absolute(path).map_err(io_error("find", path))?.components().collect())
}

fn remove_directory(path: &Path) -> Result<(), Failure> {
    if path.exists() { std::fs::remove_dir_all(path).map_err(io_error("remove", path)) } else { Ok(()) }
}

/// Whether a directory is missing, or empty except for `lost+found`.
fn is_empty(directory: &Path) -> Result<bool, Failure> {
    if !directory.exists() {
        return Ok(true);
    }
    let mut entries = std::fs::read_dir(directory).map_err(io_error("read", directory))?;
    Ok(entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found")))
}

/// Whether a node runs on this data directory.
fn is_in_use(data: &Path) -> bool {
    File::open(data.join("lock")).is_ok_and(|lock| matches!(lock.try_lock(), Err(TryLockError::WouldBlock)))
}

fn io_error<'a>(verb: &'a str, path: &'a Path) -> impl Fn(std::io::Error) -> Failure + 'a {
    move |error| Failure::io(format!("cannot {verb} {}", path.display()), &error)
}
