//! `holdfast operator`: initialization, sealing, unsealing, rekeying and root key rotation.

mod init;
mod recover;
mod rekey;
mod root;
pub(super) mod seal_input;
mod unseal;

use std::io::{self, Write};

use clap::{ArgAction, Args, Subcommand};
use futures::future::join_all;
use proto_client::{Client, Reason, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    journal::hex,
    nodes::{self, Node, NodeName},
    output::table,
    risk::{self, Risk},
    settings::Session,
};

/// Timeout of a status or health request to one node.
const STATUS_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(4);

/// The subcommands of `holdfast operator`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Initialize a new cluster: generate its keys on one node, and send the seal file to the others.
    #[command(after_help = "Examples:
  holdfast operator init --shares 5 --threshold 3
  holdfast operator init --passphrase
  holdfast operator init --kms aws:alias/holdfast
  holdfast operator init --kms vault:transit/holdfast
  holdfast operator init --kms pkcs11:hsm/holdfast --shares 5 --threshold 3
  holdfast operator init --key-file ./seal.key")]
    Init(init::Init),
    /// Unseal every node with a share, a passphrase or a key; prompts without echoing it.
    #[command(after_help = "Examples:
  holdfast operator unseal
  holdfast operator unseal --node 2
  holdfast operator unseal --key-file ./seal.key
  holdfast operator unseal --reset")]
    Unseal(unseal::Unseal),
    /// Show the seal status of every node; exits 7 if one is sealed or unreachable.
    #[command(after_help = "Examples:\n  holdfast operator status\n  holdfast operator status -o json")]
    Status {
        /// Id or address of the only node to show.
        #[arg(long)]
        node: Option<NodeName>,
    },
    /// Seal one node or all of them: they drop their keys and serve nothing until they are unsealed.
    #[command(after_help = "Examples:\n  holdfast operator seal --node 2\n  holdfast operator seal --all")]
    Seal {
        /// Id or address of the node.
        #[arg(long, required_unless_present = "all")]
        node: Option<NodeName>,
        /// Seal every member, including standbys and read nodes.
        #[arg(long, conflicts_with = "node")]
        all: bool,
    },
    /// Send the cluster's seal file to a new node.
    #[command(after_help = "Examples:\n  holdfast operator adopt https://10.0.0.4:7100")]
    Adopt {
        /// The address of the new node, or its id if it is a member already.
        node: String,
        /// The seal file, if it cannot be fetched from another node.
        #[arg(long, value_name = "PATH")]
        file: Option<std::path::PathBuf>,
        /// File with the node's setup code (default: setup-code beside the profile).
        #[arg(long, value_name = "FILE")]
        setup_code: Option<std::path::PathBuf>,
    },
    /// Change the seal to new shares, a new passphrase or another kind. The old seal stays active until you confirm the new one.
    #[command(after_help = "Examples:
  holdfast operator rekey --shares 5 --threshold 3
  holdfast operator rekey --passphrase
  holdfast operator rekey --kms aws:arn:aws:kms:eu-west-1:111122223333:key/1234abcd
  holdfast operator rekey --keep-others --kms azure:my-vault/holdfast
  holdfast operator rekey --key-file ./new-seal.key --kit /media/safe/kit")]
    Rekey(rekey::Rekey),
    /// Generate a new root token with the unseal keys. This raises an alert and is recorded in the audit log.
    #[command(after_help = "Examples:\n  holdfast operator root --out ./root-token\n  holdfast operator root --ttl 10m
  holdfastd seal-key --config node1/holdfast.toml | holdfast operator root --out ./root-token    where a KMS keeps the seal")]
    Root(root::Root),
    /// Recover from permanent quorum loss: find the most up-to-date surviving node, and continue with it alone.
    #[command(after_help = "Examples:
  holdfastd inspect --config node3/holdfast.toml > node3.json
  holdfast operator recover --server-config node2/holdfast.toml --survivor node3.json
  holdfast operator recover --server-config node2/holdfast.toml --survivor node3.json --i-accept-loss

If a majority of the nodes can still be started, start them instead: nothing is lost that way.")]
    Recover(recover::Recover),
    /// Rotate the root key on every member, and re-encrypt all other keys with it.
    #[command(after_help = "Examples:\n  holdfast operator rotate\n  holdfast operator rotate --drop-old")]
    Rotate {
        /// Do not rotate; remove older root keys that are no longer needed.
        #[arg(long, action = ArgAction::SetTrue)]
        drop_old: bool,
    },
}

/// The flags that select the seal types: shares, a passphrase, a key file or KMS keys.
#[derive(Args)]
#[group(required = true, multiple = true)]
pub(crate) struct Seal {
    /// Number of unseal shares to create.
    #[arg(long, requires = "threshold", conflicts_with_all = ["passphrase", "key_file"], value_parser = clap::value_parser!(u32).range(1..=32))]
    pub(crate) shares: Option<u32>,
    /// Number of shares required to unseal.
    #[arg(long, requires = "shares", value_parser = clap::value_parser!(u32).range(1..=32))]
    pub(crate) threshold: Option<u32>,
    /// Seal with a passphrase, entered at a prompt.
    #[arg(long, conflicts_with = "key_file")]
    pub(crate) passphrase: bool,
    /// Create a key file here, for every node's setting seal.key_file.
    #[arg(long, value_name = "PATH")]
    pub(crate) key_file: Option<std::path::PathBuf>,
    /// Auto-unseal with this key: aws:KEY, vault:MOUNT/KEY, azure:VAULT/KEY, gcp:RESOURCE or pkcs11:TOKEN/KEY. Give it up to four
    /// times, alone or with another kind of seal: any one of the seals unseals and restores.
    #[arg(long, value_name = "SERVICE:KEY")]
    pub(crate) kms: Vec<String>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Init(args) => init::init(session, args).await,
            Command::Unseal(unseal) => unseal.run(session).await,
            Command::Status { node } => status(session, node.as_ref()).await,
            Command::Seal { node, .. } => seal(session, node.as_ref()).await,
            Command::Adopt { node, file, setup_code } => adopt(session, node, file, setup_code.as_deref()).await,
            Command::Rekey(rekey) => rekey.run(session).await,
            Command::Root(root) => root.run(session).await,
            Command::Recover(recover) => recover.run(session),
            Command::Rotate { drop_old: false } => rotate(session).await,
            Command::Rotate { drop_old: true } => drop_old(session).await,
        }
    }
}

/// Whether a key management service opens a seal of this kind.
fn is_kms(kind: Option<storage_crypto::SealKind>) -> bool {
    kind.is_some_and(|kind| kind.service_prefix().is_some())
}

/// A node with its seal status, or the error that prevented fetching it.
type NodeStatus = (Node, Result<v1::SealStatusResponse, Failure>);

async fn fetch_statuses(nodes: &[Node]) -> Vec<NodeStatus> {
    join_all(nodes.iter().map(|node| async move { (node.clone(), seal_status(node).await) })).await
}

async fn seal_status(node: &Node) -> Result<v1::SealStatusResponse, Failure> {
    let response = node.client()?.with_timeout(STATUS_TIMEOUT).seal().status(v1::SealStatusRequest {}).await;
    response.context(|| format!("get the seal status of {node}"))
}

async fn status(session: &Session, only: Option<&NodeName>) -> Result<(), Failure> {
    let statuses = fetch_statuses(&nodes::select(session, only).await?).await;
    show(session, &statuses)?;
    let (unsealed, others): (Vec<&NodeStatus>, Vec<&NodeStatus>) = statuses
        .iter()
        .partition(|(_, result)| result.as_ref().is_ok_and(|status| status.phase() == Some(v1::SealPhase::Unsealed)));
    if let Some((node, _)) = unsealed.first() {
        note_root_token(session, node.client()?).await;
    }
    if others.is_empty() {
        return Ok(());
    }
    let names = nodes::names(others.iter().map(|(node, _)| node));
    let why = format!("{} of {} nodes are not unsealed: {names}", others.len(), statuses.len());
    Err(Failure::new(Exit::Unavailable, "not every node is serving requests", why)
        .hint("run holdfast operator unseal, or holdfast operator init on a new cluster"))
}

/// Prints the health check's warning about a leftover root token, if any.
async fn note_root_token(session: &Session, node: &Client) {
    let health = node.with_timeout(STATUS_TIMEOUT).cluster().health(v1::HealthRequest {}).await;
    let indicators = health.map(|health| health.indicators).unwrap_or_default();
    let overdue = indicators
        .iter()
        .filter(|indicator| indicator.name == "root-token" && indicator.status() != Some(v1::HealthStatus::Pass));
    overdue.for_each(|indicator| session.out.note(&indicator.says));
}

fn show(session: &Session, statuses: &[NodeStatus]) -> Result<(), Failure> {
    let documents: Vec<Value> = statuses.iter().map(|(node, result)| to_json(node, result)).collect();
    session.out.show(&json!({ "nodes": documents }), |out| write_table(out, statuses))
}

fn write_table(out: &mut dyn Write, statuses: &[NodeStatus]) -> io::Result<()> {
    let row = |(node, result): &NodeStatus| match (node.columns(), result) {
        ((id, address), Ok(status)) => {
            let shares = match (status.shares, status.phase()) {
                (0, _) => String::new(),
                (shares, Some(v1::SealPhase::Sealed)) => {
                    format!("{} given, {} of {shares} needed", status.progress, status.threshold)
                }
                (shares, _) => format!("{} of {shares}", status.threshold),
            };
            let roots: Vec<String> = status.root_versions.iter().map(|version| format!("v{version}")).collect();
            let generation = if status.generation == 0 { String::new() } else { status.generation.to_string() };
            let memory = if status.memory_locked { "locked" } else { "not locked" };
            let phase =
                if status.trouble.is_empty() { status.phase.clone() } else { format!("{}: {}", status.phase, status.trouble) };
            let kind = [std::slice::from_ref(&status.kind), status.additional_kinds.as_slice()].concat().join("+");
            let set = status.set_id.clone();
            [id, address, phase, kind, shares, set, generation, roots.join(" "), memory.to_owned()]
        }
        ((id, address), Err(failure)) => {
            let none = String::new;
            [id, address, format!("does not answer: {}", failure.why()), none(), none(), none(), none(), none(), none()]
        }
    };
    let titles = ["NODE", "ADDRESS", "PHASE", "KIND", "SHARES", "SET", "GENERATION", "ROOT KEYS", "MEMORY"];
    table::rows(out, &titles, statuses.iter().map(row))
}

fn to_json(node: &Node, result: &Result<v1::SealStatusResponse, Failure>) -> Value {
    match result {
        Ok(status) => json!({
            "address": node.address,
            "node_id": status.node_id,
            "phase": status.phase,
            "kind": status.kind,
            "additional_kinds": status.additional_kinds,
            "shares": status.shares,
            "threshold": status.threshold,
            "progress": status.progress,
            "set_id": status.set_id,
            "generation": status.generation,
            "cluster_id": hex(&status.cluster_id),
            "root_versions": status.root_versions,
            "root_version": status.root_version,
            "memory_locked": status.memory_locked,
            "memory_excluded_from_dumps": status.memory_excluded_from_dumps,
            "trouble": status.trouble,
            "version": status.version,
        }),
        Err(failure) => json!({ "address": node.address, "node_id": node.id, "phase": "unknown", "trouble": failure.why() }),
    }
}

async fn seal(session: &Session, only: Option<&NodeName>) -> Result<(), Failure> {
    let (nodes, is_complete) = match only {
        Some(name) => (vec![nodes::find(session, name).await?], Ok(())),
        None => nodes::all(session).await?,
    };
    let names = nodes::names(&nodes);
    risk::confirm(session, &Risk::Disruption(format!("Seal {names}? A sealed node serves nothing until it is unsealed.")))?;
    // All at once: without a quorum, a load balancer takes the remaining nodes out of its pool.
    let outcomes = join_all(nodes.iter().map(seal_node)).await;
    let failed: Vec<(&Node, Failure)> =
        nodes.iter().zip(outcomes).filter_map(|(node, outcome)| Some((node, outcome.err()?))).collect();
    let summary = format!("{} of {} nodes are sealed", nodes.len() - failed.len(), nodes.len());
    if let Some((_, failure)) = failed.first() {
        let missed = nodes::names(failed.iter().map(|(node, _)| *node));
        return Err(Failure::new(failure.exit, format!("{summary}; missed {missed}"), failure.why())
            .hint("run holdfast operator status, then seal each remaining node with --node, or stop its process"));
    }
    is_complete.inspect_err(|_| session.out.note(&format!("sealed {names}")))?;
    let (addresses, ids): (Vec<_>, Vec<_>) = nodes.iter().map(|node| (&node.address, node.id)).unzip();
    let message = if only.is_some() { format!("{names} is sealed") } else { summary };
    session.out.done(&json!({ "sealed": addresses, "node_ids": ids }), &message)
}

async fn seal_node(node: &Node) -> Result<(), Failure> {
    node.client()?.seal().seal(v1::SealRequest {}).await.map(drop).context(|| format!("seal {node}"))
}

async fn adopt(
    session: &Session,
    node: String,
    file: Option<std::path::PathBuf>,
    setup_code: Option<&std::path::Path>,
) -> Result<(), Failure> {
    let setup_code = String::clone(&*seal_input::read_setup_code(session, setup_code)?);
    let seal_file = match file {
        Some(path) => {
            let read = std::fs::read(&path).map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error));
            read?.into()
        }
        None => {
            let response = session.client().await?.keys().seal_file(v1::SealFileRequest {}).await;
            response.context(|| "fetch the seal file".to_owned())?.seal_file
        }
    };
    let (new, name) = match crate::numbers::parse_id(&node) {
        Ok(id) => (nodes::find(session, &NodeName::Id(id)).await?.client()?.clone(), format!("node {id}")),
        Err(_) => (session.client_for(std::slice::from_ref(&node)).await?, node.clone()),
    };
    let request = v1::AdoptRequest { seal_file, setup_code };
    let response = new.seal().adopt(request).await.context(|| format!("send the seal file to {name}"));
    let response = response.map_err(seal_input::with_setup_code_hint)?;
    session.out.done(
        &json!({ "node": node, "generation": response.generation, "phase": response.phase }),
        &format!("{name} has generation {} of the seal file and is {}: unseal it", response.generation, response.phase),
    )
}

async fn rotate(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.keys().rotate_root(v1::RotateRootRequest {}).await;
    let response = response.context(|| "rotate the root key".to_owned())?;
    let document = json!({ "version": response.version, "index": response.index });
    session.out.done(&document, &format!("the root key is at v{} on every node", response.version))?;
    session.out.note(
        "anyone who held an older seal can still decrypt what the older root keys protect: remove those with `holdfast operator \
         rotate --drop-old`, then give each environment a new key with `holdfast key rotate ENVIRONMENT`",
    );
    Ok(())
}

async fn drop_old(session: &Session) -> Result<(), Failure> {
    let client = session.client().await?;
    let mut response = client.keys().drop_roots(v1::DropRootsRequest {}).await;
    if let Some(Reason::UnacceptedRisk { detail, .. }) = response.as_ref().err().and_then(|error| error.reason()) {
        risk::confirm(session, &Risk::Edit(vec![detail]))?;
        response = client.accepting_risks(&[v1::RiskKind::Snapshots]).keys().drop_roots(v1::DropRootsRequest {}).await;
    }
    let response = response.context(|| "drop older root keys".to_owned())?;
    let dropped: Vec<String> = response.dropped.iter().map(|version| format!("v{version}")).collect();
    let message = match (dropped.is_empty(), response.kept.is_empty()) {
        (true, true) => "there is no older root key".to_owned(),
        (true, false) => format!("nothing was dropped; {}", response.kept.join("; ")),
        (false, true) => format!("dropped {}", dropped.join(", ")),
        (false, false) => format!("dropped {}; {}", dropped.join(", "), response.kept.join("; ")),
    };
    let restorable = response.restorable.map(super::snapshot::restorable::from_proto);
    let locked = response.snapshots_with_dropped_keys;
    let document = json!({ "dropped": response.dropped, "kept": response.kept, "restorable": restorable, "snapshots_with_dropped_keys": locked });
    let backups = restorable.map(|restorable| format!("\nbackup location: {restorable}")).unwrap_or_default();
    session.out.done(&document, &format!("{message}{backups}"))?;
    if locked > 0 {
        session.out.warn(&format!(
            "{locked} older snapshots need a dropped key: keep an earlier copy of seal.json until they are pruned"
        ));
    }
    if !dropped.is_empty() {
        session.out.note("snapshots outside backup.to were not checked: save a new one there, and back up seal.json again");
    }
    session.out.note(if response.kept.is_empty() {
        "anyone who held an older seal can still decrypt earlier snapshots and disks: `holdfast key rotate ENVIRONMENT` \
         protects new values, and secrets that they could read must be changed at their source"
    } else {
        "until those are dropped, anyone who held an older seal can still decrypt what they protect: run `holdfast operator \
         rotate --drop-old` again once those snapshots are deleted"
    });
    Ok(())
}
