//! Exports the records that a node of an old primary wrote after a promotion.

use super::survivor::{Survivor, catch_journal_up, chain_point, given_back, holding, survivor};
use crate::archive::backup::write_branch;
use crate::config::Config;
use crate::data_dir::open_journal;
use crate::platform::{Ambient, BootError, failed};
use node_domain::ids::Revision;
use node_domain::recovery::Branch;
use std::io;
use std::path::Path;
use storage_backup::Succession;
use zeroize::Zeroizing;

/// Fences a stopped node, and writes its branch into the directory `out`. `forks` has, for each replaced epoch, the record after which to begin.
/// A restore or a recovery keeps no branch. A node that one of those replaced is only fenced, or refused if the caller `needs_branch`.
///
/// # Errors
/// When the node runs, is not superseded by `succession`, or lacks some of the records.
pub async fn export_branch(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<Zeroizing<String>>,
    (succession, forks, needs_branch): (&[u8], &[(u32, u64)], bool),
    out: &Path,
) -> Result<Branch, BootError> {
    let exported = survivor(config, ambient, texts).await.and_then(|survivor| {
        let exported = export(config, ambient, &survivor, (succession, forks, needs_branch), out);
        survivor.wal.close();
        exported.map_err(failed("export this node's last audit records"))
    });
    given_back(config, exported)
}

fn export(
    config: &Config,
    ambient: &Ambient,
    survivor: &Survivor,
    (succession, forks, needs_branch): (&[u8], &[(u32, u64)], bool),
    out: &Path,
) -> io::Result<Branch> {
    let (held, Survivor { local, wal, folded, .. }) = (holding(config, ambient, survivor)?, survivor);
    let (node, epoch, signer) = (held.node, held.epoch, local.sealing.signer().public().to_string());
    let successor = Succession::parse(succession).filter(|record| record.signer == signer && record.supersedes.contains(&epoch));
    let after = forks.iter().find(|(replaced, _)| *replaced == epoch).map(|(_, after)| *after);
    let Some(successor) = successor.filter(|_| after.is_some() || !needs_branch) else {
        return Err(io::Error::other(format!(
            "node {node} has data of epoch {epoch}, which no {} of that cluster has replaced",
            if needs_branch { "promotion" } else { "timeline" }
        )));
    };
    if successor.promoted.contains(&node) {
        return Err(io::Error::other(format!("node {node} is one of the promoted standbys: start it, and it joins the others")));
    }
    // The branch is complete only if this log never grows again.
    crate::fencing::write_marker(&*ambient.disk, &config.node.data, epoch, &successor)?;
    let branch = Branch {
        epoch,
        node,
        log_end: (held.last_term, raft::timeline::read_position(&survivor.position)?.leader, held.last_index),
        voters: held.voters,
        after: Revision(held.revision.min(after.unwrap_or(u64::MAX))),
        head: chain_point(&folded.standing),
        stamp: folded.standing.state.stamp(),
    };
    if after.is_none() {
        return Ok(branch);
    }
    catch_journal_up(config, ambient, local, wal, folded, &[])?;
    let journal = open_journal(config, ambient, local).map_err(io::Error::other)?;
    let written = write_branch(&journal, &branch, (&local.identity_key, &local.sealing), out);
    journal.close();
    written.map(|()| branch)
}
