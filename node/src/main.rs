//! `holdfastd`: the server. One node of a cluster, a development cluster, or the kit of a new cluster.

mod branch_command;
mod kit_command;
mod restore_command;
mod unfence_command;

use clap::{Parser, Subcommand};
use kit_command::{Lifecycle, PublicFiles, add_read_nodes, create_kit, renew_kit};
use node::boot::{BootError, Platform};
use node::check::Verdict;
use node::config::{Config, LogConfig, LogFormat};
use node::dev::{DevCluster, DevOptions};
use node::kit::{self, NodePlan};
use node::logging::LineQueue;
use node::members::moved;
use node::restore;
use node::run::{ServerError, reexec, serve};
use node::runtime::Runtime;
use node::service_manager::ServiceManager;
use node::signals::{self, wait_for_shutdown};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: node::memory::Allocator = node::memory::ALLOCATOR;

/// Where packages put the settings of this machine's node.
const SETTINGS: &str = "/etc/holdfast/holdfast.toml";
/// Exit code for configuration and usage errors, the same as clap's.
const USAGE: u8 = 2;
/// Exit code for everything else that goes wrong.
const FAILED: u8 = 1;

/// The Holdfast server: a secrets manager that records every read in a replicated, tamper-evident audit log before it answers.
#[derive(Parser)]
#[command(name = "holdfastd", version, after_help = EXAMPLES)]
struct Arguments {
    #[command(subcommand)]
    command: Subcommands,
}

const EXAMPLES: &str = "Examples:
  holdfastd dev                                  a cluster of three on this machine, gone when it stops
  holdfastd dev --data ./dev                     the same, kept
  holdfastd dev --sample                         the same, with example data to explore in the web UI
  holdfastd kit --out kit                        certificates, keys and settings of a new cluster of three on this machine
  holdfastd server --config kit/node1/holdfast.toml";

#[derive(Subcommand)]
enum Subcommands {
    /// Run one node of a cluster
    Server {
        /// The node's settings file (holdfast.toml)
        #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
        config: PathBuf,
        /// Override one setting from the file or the environment, such as log.level=debug (repeatable)
        #[arg(long = "set", value_name = "TABLE.KEY=VALUE")]
        set: Vec<String>,
        /// Validate the settings and exit
        #[arg(long)]
        check: bool,
    },
    /// Run a development cluster: three nodes in three zones in this process
    Dev(DevOptions),
    /// Create a kit (bootstrap bundle): a directory with certificates, keys and settings for each node
    #[command(after_help = kit_command::KIT_EXAMPLES)]
    Kit {
        /// Directory to create
        #[arg(long)]
        out: PathBuf,
        /// A node: id=1,zone=a,client=10.0.0.1:7100,peer=10.0.0.1:7200 (repeatable; the default is three nodes on this machine). A node
        /// given by host name, such as node1.example.com:7100, listens on all interfaces
        #[arg(long = "node", value_name = "NODE", value_parser = NodePlan::parse)]
        nodes: Vec<NodePlan>,
        /// First port to use when no nodes are given
        #[arg(long, default_value_t = 7100, conflicts_with = "nodes")]
        port: u16,
        /// Add the named nodes to an existing kit
        #[arg(long, requires = "nodes")]
        add: bool,
        /// With --add: a file with the running cluster's settings and seal; `holdfast cluster invite` gives it
        #[arg(long, hide = true, requires = "add")]
        cluster_settings: Option<PathBuf>,
        /// Add the files that all read nodes share to an existing kit; give the names by which clients reach them with --name
        #[arg(long, conflicts_with_all = ["add", "around", "nodes", "seal", "port", "renew"])]
        read_nodes: bool,
        /// Renew the certificates of the kit's nodes, or of those given by --id; running nodes load them once they are copied there
        #[arg(long, conflicts_with_all = ["add", "around", "nodes", "seal", "port"])]
        renew: bool,
        #[command(flatten)]
        lifecycle: Lifecycle,
        #[command(flatten)]
        public: PublicFiles,
        /// Renew the certificates of this node only (repeatable)
        #[arg(long = "id", value_name = "ID", requires = "renew", conflicts_with_all = ["add", "around", "nodes", "seal", "port"])]
        ids: Vec<u64>,
        /// An additional host name or address for the nodes' certificates, such as a load balancer's (repeatable)
        #[arg(long = "name", value_name = "NAME")]
        names: Vec<String>,
        /// A setting to write into the nodes' files, such as backup.to=/var/backups/holdfast (repeatable). Later nodes get it too
        #[arg(long = "set", value_name = "TABLE.KEY=VALUE", conflicts_with_all = ["replace_ca", "read_nodes"])]
        set: Vec<String>,
        /// Create new nodes for the seal.json (and seal.key) in this directory, to restore a lost cluster on them
        #[arg(long, value_name = "DIR", conflicts_with_all = ["add", "seal"], requires = "nodes")]
        around: Option<PathBuf>,
        /// With --around: keep the CA, the settings and the certificate names of this earlier kit
        #[arg(long, value_name = "KIT", requires = "around", conflicts_with_all = ["add", "seal", "renew", "read_nodes", "replace_ca"])]
        like: Option<PathBuf>,
        /// How the nodes are unsealed: by a key file on each node, or not set up yet (`holdfast operator init` generates the keys)
        #[arg(long, value_enum, default_value_t = KitSeal::KeyFile, conflicts_with = "add")]
        seal: KitSeal,
    },
    /// Check for problems that would keep a node from starting or working, and say how to fix them; exits 1 if a check fails
    Check {
        /// The node's settings file (holdfast.toml)
        #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
        config: PathBuf,
        /// Override one setting from the file or the environment, as for the server (repeatable)
        #[arg(long = "set", value_name = "TABLE.KEY=VALUE")]
        set: Vec<String>,
        /// Do not contact the other members
        #[arg(long)]
        offline: bool,
    },
    /// Give a node the new addresses of other members, after all addresses have changed. The node may be running
    Moved {
        /// The node's settings file (holdfast.toml)
        #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
        config: PathBuf,
        /// The new peer address of another node: 2=10.1.0.2:7200 (repeatable)
        #[arg(long = "node", value_name = "ID=ADDRESS", value_parser = moved::parse, required = true)]
        nodes: Vec<(u64, String)>,
    },
    /// Print the seal key that a KMS protects, for `holdfast operator root`; run it on a machine that may use the KMS key
    SealKey {
        /// The node's settings file (holdfast.toml)
        #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
        config: PathBuf,
        /// Open this file instead of the node's own. Without a settings file, only `HOLDFAST_SEAL_*` variables apply
        #[arg(long, value_name = "FILE")]
        seal_file: Option<PathBuf>,
    },
    /// Show what a stopped node's data directory contains, to find the most up-to-date surviving node
    Inspect {
        /// The node's settings file (holdfast.toml)
        #[arg(long, short, env = "HOLDFAST_SERVER_CONFIG", default_value = SETTINGS)]
        config: PathBuf,
        /// Read unseal shares or the passphrase from standard input, one per line
        #[arg(long)]
        unseal_stdin: bool,
    },
    /// Recover from permanent quorum loss with this node alone; data that neither it nor the backup has is lost
    Recover(restore_command::Recover),
    /// Fence a stopped node of an old primary and export its last audit records; `holdfast cluster standby failback` runs this
    ExportBranch(branch_command::ExportBranch),
    /// Undo a wrong fence: revoke the epoch that superseded this cluster. Stop the other cluster first
    Unfence(unfence_command::Unfence),
    /// Move a fenced node's data aside; `holdfast cluster rejoin` runs this
    #[command(hide = true)]
    SetAside(branch_command::SetAside),
    /// Restore a lost cluster from its snapshots, starting with this node, whose data directory must be empty
    #[command(after_help = kit_command::RESTORE_STEPS)]
    Restore(restore_command::Restore),
    /// Restore into a new kit; `holdfast install --restore` runs this
    #[command(hide = true)]
    RestoreKit(restore_command::RestoreKit),
}

/// What a kit has to unseal its nodes with.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum KitSeal {
    /// A key file beside each node
    KeyFile,
    /// No keys yet; `holdfast operator init` generates them
    None,
}

fn main() -> ExitCode {
    node::memory::harden();
    storage::idle::set_hook(node::memory::trim_if_due);
    node::file_limit::raise_limit();
    storage_backup::use_disk_temp_dir();
    let arguments = Arguments::parse();
    if let Subcommands::Server { set, .. } | Subcommands::Check { set, .. } | Subcommands::Kit { set, .. } = &arguments.command {
        warn_of_overrides(set);
    }
    let result = match arguments.command {
        Subcommands::Moved { ref nodes, .. }
            if nodes.iter().any(|entry| nodes.iter().any(|other| entry.0 == other.0 && entry.1 != other.1)) =>
        {
            Err(usage("--node gives one node two addresses. Name each node once"))
        }
        Subcommands::Server { config, set, check } => server(&config, &set, check),
        Subcommands::Dev(options) => dev(options),
        Subcommands::ExportBranch(export) => export.run(),
        Subcommands::Unfence(unfence) => unfence.run(),
        Subcommands::Kit { out, renew: true, ids, names, lifecycle, public, set, .. } => public.install_after(&out, &ids, || {
            kit::apply_overrides(&out, &ids, &set).map_err(failed)?;
            if !set.is_empty() {
                print_line(
                    "# The settings have changed only in the kit. Make the same change on installed nodes, and restart them.",
                );
            }
            renew_kit(&out, &ids, &names, lifecycle.auto_renew)
        }),
        Subcommands::Kit { out, lifecycle: Lifecycle { replace_ca: Some(step), .. }, .. } => kit_command::replace_ca(&out, step),
        Subcommands::Kit { out, read_nodes: true, names, public, .. } => {
            public.install_after(&out, &[raft::READ_NODE_IDS.start], || add_read_nodes(&out, &names))
        }
        Subcommands::Kit { out, nodes, port, add, cluster_settings, around, like, seal, names, public, set, .. } => {
            let nodes = if nodes.is_empty() { NodePlan::local(3, port) } else { nodes };
            let ids: Vec<u64> = nodes.iter().map(|node| node.id).collect();
            public.install_after(&out, &ids, || {
                kit::check_overrides(&nodes, &set).map_err(usage)?;
                match &cluster_settings {
                    Some(export) => kit_command::add_invited_nodes(&out, &nodes, export)?,
                    None => create_kit(&out, &nodes, add, around.as_deref().map(|around| (around, like.as_deref())), seal)?,
                }
                kit::apply_overrides(&out, &ids, &set).and_then(|()| kit::cover_public_url(&out, &ids)).map_err(failed)?;
                kit::add_names(&out, &ids, &names, kit_command::name_scope(add)).map_err(failed)
            })
        }
        Subcommands::Check { config, set, offline } => check(&config, &set, offline),
        Subcommands::Moved { config, nodes } => record_moved(&config, nodes),
        Subcommands::SealKey { config, seal_file } => show_seal_key(&config, seal_file),
        Subcommands::Inspect { config, unseal_stdin } => inspect(&config, unseal_stdin),
        Subcommands::Recover(command) => command.run(),
        Subcommands::Restore(command) => command.run(),
        Subcommands::RestoreKit(command) => command.run(),
        Subcommands::SetAside(command) => command.run(),
    };
    node::logging::shutdown(result.as_ref().err().map(|failure| failure.message.as_str()));
    result.map_or_else(|failure| ExitCode::from(failure.code), |()| ExitCode::SUCCESS)
}

/// The last `--set` of a setting applies. That is no error, because a node must start with the arguments that a deployment appends.
fn warn_of_overrides(set: &[String]) {
    let keys: Vec<&str> = set.iter().filter_map(|pair| Some(pair.split_once('=')?.0.trim())).collect();
    for (_, key) in keys.iter().enumerate().filter(|(at, key)| keys[at + 1..].contains(key)) {
        let _ = writeln!(std::io::stderr(), "warning: --set names {key} more than once; the last value applies");
    }
}

struct Failure {
    code: u8,
    message: String,
}

fn usage(message: impl std::fmt::Display) -> Failure {
    Failure { code: USAGE, message: message.to_string() }
}

fn failed(message: impl std::fmt::Display) -> Failure {
    Failure { code: FAILED, message: message.to_string() }
}

fn print_line(text: &str) {
    let mut out = std::io::stdout().lock();
    let _ = writeln!(out, "{text}").and_then(|()| out.flush());
}

fn runtime() -> Result<Runtime, Failure> {
    Runtime::start().map_err(failed)
}

/// The environment variables, without those whose name is not UTF-8. A systemd credential `seal.key` is the default for
/// `HOLDFAST_SEAL_KEY_FILE`.
fn env_vars() -> impl Iterator<Item = (String, String)> {
    let key = std::env::var_os("CREDENTIALS_DIRECTORY").map(|directory| PathBuf::from(directory).join("seal.key"));
    let key = key.filter(|key| key.exists()).map(|key| ("HOLDFAST_SEAL_KEY_FILE".into(), key.into_os_string()));
    key.into_iter()
        .chain(std::env::vars_os())
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.to_string_lossy().into_owned())))
}

fn server(path: &Path, set: &[String], check: bool) -> Result<(), Failure> {
    let config = Config::load(path, env_vars(), set).map_err(usage)?;
    if check {
        print_line(&format!("{} can be used", path.display()));
        return Ok(());
    }
    storage_backup::set_fallback_temp_dir(&config.node.data);
    node::logging::start(&config.log).map_err(usage)?;
    node::logging::set_panic_hook();
    let runtime = runtime()?;
    let out = LineQueue::stdout();
    let manager = ServiceManager::from_env();
    let config_path = path.to_owned();
    let flags = set.to_vec();
    runtime.spawn(signals::watch_nonfatal(config.clone(), move || Config::load(&config_path, env_vars(), &flags)));
    runtime.spawn(manager.clone().keep_alive());
    let notify = |text: &str| {
        manager.notify_ready(text);
        out.print_line(text);
    };
    let stop = async {
        wait_for_shutdown().await;
        manager.notify_stopping();
    };
    let result = runtime.block_on(serve(config.clone(), Platform::real(), stop, notify));
    // Do not wait for disk reads or peer requests that an interrupted startup left running.
    runtime.shutdown_background();
    // Root may have started the node to debug it. `holdfastd check` reports files that the node's user still cannot read.
    let _ = node::ownership::chown_to_owner(&config.node.data);
    result.map_err(|error| match error {
        ServerError::Boot(error) => startup_failure(&error, &config),
        ServerError::Stopped(_) => failed(error),
        ServerError::NeedsNewProcess | ServerError::FenceChanged => {
            failed(format!("{error}, and the program cannot be run again: {}", reexec()))
        }
    })
}

/// Combines a startup error with the failed checks that may explain it.
fn startup_failure(error: &BootError, config: &Config) -> Failure {
    let findings = node::check::node(config, &Platform::real());
    let findings: String =
        findings.iter().filter(|finding| finding.explains(error)).map(|finding| format!("\n{finding}")).collect();
    failed(format!("{error}{findings}"))
}

fn check(path: &Path, set: &[String], offline: bool) -> Result<(), Failure> {
    let config = Config::load(path, env_vars(), set).map_err(usage)?;
    let platform = Platform::real();
    let mut findings = node::check::node(&config, &platform);
    if !offline {
        findings.extend(runtime()?.block_on(node::check::members(&config, &platform)));
    }
    findings.iter().for_each(|finding| print_line(&finding.to_string()));
    match findings.iter().filter(|finding| finding.verdict == Verdict::Failed).count() {
        0 => Ok(()),
        failures => Err(failed(format!("{failures} of {} checks failed", findings.len()))),
    }
}

fn prepare_offline(path: &Path, unseal_stdin: bool) -> Result<(Config, Vec<zeroize::Zeroizing<String>>), Failure> {
    let config = Config::load(path, env_vars(), &[]).map_err(usage)?;
    storage_backup::set_fallback_temp_dir(&config.node.data);
    // Offline commands are interactive, so use text whatever the configured log format.
    node::logging::start(&LogConfig { format: LogFormat::Text, ..config.log.clone() }).map_err(usage)?;
    Ok((config, if unseal_stdin { read_unseal_input()? } else { Vec::new() }))
}

fn record_moved(path: &Path, nodes: Vec<(u64, String)>) -> Result<(), Failure> {
    let config = Config::load(path, env_vars(), &[]).map_err(usage)?;
    let disk = Platform::real().disk;
    if !storage::Identity::exists(&*disk, &config.node.data).map_err(failed)? {
        let directory = config.node.data.display();
        return Err(failed(format!("{directory} is not the data directory of a node: correct node.data or HOLDFAST_NODE_DATA")));
    }
    moved::write(&*disk, &config.node.data, &nodes.into_iter().collect())
        .map_err(|error| failed(format!("cannot write next to {}: {error}", config.node.data.display())))?;
    let id = config.node.id;
    print_line(&format!("node {id} tries these addresses while it has no leader; watch `holdfast cluster status`"));
    Ok(())
}

fn show_seal_key(path: &Path, seal_file: Option<PathBuf>) -> Result<(), Failure> {
    let mut config = if seal_file.is_some() && path == Path::new(SETTINGS) && !path.exists() {
        node_core::config::SealConfig::from_variables(env_vars()).map_err(usage)?
    } else {
        prepare_offline(path, false)?.0.seal
    };
    config.file = seal_file.unwrap_or(config.file);
    let platform = Platform::real();
    let key = runtime()?.block_on(node::seal::unseal::decrypt_seal_key(&config, &platform)).map_err(failed)?;
    print_line(&key);
    Ok(())
}

fn inspect(path: &Path, unseal_stdin: bool) -> Result<(), Failure> {
    let (config, shares) = prepare_offline(path, unseal_stdin)?;
    let platform = Platform::real();
    let summary = runtime()?.block_on(restore::inspect(&config, &platform, shares)).map_err(failed)?;
    print_line(&serde_json::to_string_pretty(&summary).map_err(failed)?);
    Ok(())
}

/// Reads unseal shares or a passphrase from standard input, one per line.
fn read_unseal_input() -> Result<Vec<zeroize::Zeroizing<String>>, Failure> {
    let lines = std::io::stdin().lines().map(|line| line.map(|line| zeroize::Zeroizing::new(line.trim().to_owned())));
    let lines: Result<Vec<_>, _> = lines.collect();
    Ok(lines.map_err(failed)?.into_iter().filter(|line| !line.is_empty()).collect())
}

fn dev(options: DevOptions) -> Result<(), Failure> {
    let DevOptions { data, port, log, sample } = options;
    node::logging::start(&LogConfig { level: log, format: LogFormat::Text }).map_err(usage)?;
    let temporary = tempfile::tempdir().map_err(failed)?;
    let directory = data.as_deref().unwrap_or_else(|| temporary.path());
    runtime()?.block_on(async {
        let mut stop = std::pin::pin!(wait_for_shutdown());
        let cluster = tokio::select! {
            // Polled first, so that no signal ends the process before the temporary directory is removed.
            biased;
            () = &mut stop => return Ok(()),
            started = DevCluster::start(directory, port) => started.map_err(failed)?,
        };
        print_line(&cluster.banner());
        if sample {
            print_line(&cluster.add_sample().await.map_err(failed)?);
        }
        print_line(&cluster.web_banner().await);
        print_line("ready");
        cluster.run(stop, print_line).await.map_err(failed)
    })
}
