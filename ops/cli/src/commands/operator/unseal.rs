//! `holdfast operator unseal`.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use proto_client::v1;
use storage_crypto::SealKind;
use zeroize::Zeroizing;

use super::{NodeStatus, fetch_statuses, seal_input, show};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    input,
    nodes::{self, Node, NodeName},
    settings::Session,
};

/// How long to wait for nodes to finish sealing or unsealing, which includes calling the KMS and reading the log.
const TRANSITION_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The arguments of `holdfast operator unseal`.
#[derive(Args)]
pub(crate) struct Unseal {
    /// Id or address of the only node to unseal.
    #[arg(long)]
    node: Option<NodeName>,
    /// The key file, for nodes that cannot read their own.
    #[arg(long, value_name = "PATH")]
    key_file: Option<PathBuf>,
    /// Discard the shares that were submitted from this machine, without submitting another.
    #[arg(long, conflicts_with = "key_file")]
    reset: bool,
    /// Of several seals, use the KMS keys instead of asking for a share, a passphrase or a key.
    #[arg(long, conflicts_with_all = ["key_file", "reset"])]
    kms: bool,
}

impl Unseal {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let nodes = nodes::select(session, self.node.as_ref()).await?;
        // Wait for nodes that are still being sealed: they would otherwise be skipped, and stay sealed.
        let before = wait_until_stable(&nodes, v1::SealPhase::Sealing, &[]).await;
        let sealed =
            before.iter().filter(|(_, result)| result.as_ref().is_ok_and(|status| status.phase() == Some(v1::SealPhase::Sealed)));
        let sealed: Vec<&Node> = sealed.map(|(node, _)| node).collect();
        if sealed.is_empty() {
            show(session, &before)?;
            return check_reachable(&before);
        }
        let request = self.build_request(&before)?;
        let mut awaiting_kms = Vec::new();
        let mut first_error = None;
        for node in sealed {
            let response = node.client()?.seal().unseal(request.clone()).await.context(|| format!("unseal {node}"));
            match response.map(drop) {
                Ok(()) if request.service => awaiting_kms.push(node.id),
                Ok(()) => {}
                Err(failure) => {
                    first_error.get_or_insert(failure);
                }
            }
        }
        let after = wait_until_stable(&nodes, v1::SealPhase::Unsealing, &awaiting_kms).await;
        show(session, &after)?;
        first_error.map_or_else(|| check_reachable(&before), Err)
    }

    /// Builds the request from the flags, or else by the seal kind of the first sealed node: all nodes of a cluster share one
    /// seal.
    fn build_request(&self, statuses: &[NodeStatus]) -> Result<v1::UnsealRequest, Failure> {
        let empty = v1::UnsealRequest::default();
        let plain = |text: Zeroizing<String>| String::clone(&text);
        if self.kms {
            return Ok(v1::UnsealRequest { service: true, ..empty });
        }
        if self.reset {
            return Ok(v1::UnsealRequest { reset: true, ..empty });
        }
        if let Some(path) = &self.key_file {
            return Ok(v1::UnsealRequest { key_file: plain(input::read_text_file(path)?), ..empty });
        }
        let mut sealed = statuses.iter().filter_map(|(_, result)| result.as_ref().ok());
        let kind = sealed.find(|status| status.phase() == Some(v1::SealPhase::Sealed)).map_or("", |status| status.kind.as_str());
        match SealKind::parse(kind) {
            Some(SealKind::Shamir) => Ok(v1::UnsealRequest { share: plain(seal_input::prompt_secret("share")?), ..empty }),
            Some(SealKind::Passphrase) => {
                Ok(v1::UnsealRequest { passphrase: plain(seal_input::prompt_secret("passphrase")?), ..empty })
            }
            Some(SealKind::KeyFile) => {
                Ok(v1::UnsealRequest { key_file: plain(seal_input::prompt_secret("contents of the key file")?), ..empty })
            }
            // No input is needed: the node is to call its KMS now.
            kind if super::is_kms(kind) => Ok(v1::UnsealRequest { service: true, ..empty }),
            _ => Err(Failure::usage(
                "cannot unseal",
                format!("the seal is of kind {kind}, which this command does not know"),
                "use the command of the release that the nodes run",
            )),
        }
    }
}

fn check_reachable(statuses: &[NodeStatus]) -> Result<(), Failure> {
    let Some(failure) = statuses.iter().find_map(|(_, result)| result.as_ref().err()) else { return Ok(()) };
    let missed = nodes::names(statuses.iter().filter(|(_, result)| result.is_err()).map(|(node, _)| node));
    Err(Failure::new(Exit::Unavailable, format!("cannot reach {missed}"), failure.why())
        .hint("the other nodes are not affected; unseal each missing node with --node when it is running"))
}

/// Polls until no node is in the phase `transition` or still waits for its KMS, or until the timeout. Returns the last statuses.
async fn wait_until_stable(nodes: &[Node], transition: v1::SealPhase, awaiting_kms: &[Option<u64>]) -> Vec<NodeStatus> {
    let deadline = Instant::now() + TRANSITION_TIMEOUT;
    loop {
        let statuses = fetch_statuses(nodes).await;
        let in_progress = statuses.iter().any(|(node, result)| {
            result.as_ref().is_ok_and(|status| match status.phase() {
                Some(v1::SealPhase::Sealed) => awaiting_kms.contains(&node.id) && status.trouble.is_empty(),
                phase => phase == Some(transition),
            })
        });
        if !in_progress || Instant::now() > deadline {
            return statuses;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
