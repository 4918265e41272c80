//! Exports the records that a node of an old primary wrote after a promotion.

use super::survivor::{Survivor, catch_journal_up, chain_point, given_back, holding, survivor};
use crate::ambient::{Ambient, BootError, failed};
use crate::archive::backup::write_branch;
use crate::config::Config;
use crate::opening::open_journal;
use node_domain::ids::Revision;
use node_domain::recovery::Branch;
use std::io;
use std::path::Path;
use storage_backup::Succession;
use zeroize::Zeroizing;

/// Fences a stopped node, and writes its branch into the directory `out`. `forks` has, for each replaced epoch, the record after which to begin.
///
/// # Errors
/// When the node runs, is not superseded by `succession`, or lacks some of the records.
pub async fn export_branch(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<Zeroizing<String>>,
    (succession, forks): (&[u8], &[(u32, u64)]),
    out: &Path,
) -> Result<Branch, BootError> {
    let exported = survivor(config, ambient, texts).await.and_then(|survivor| {
        let exported = export(config, ambient, &survivor, (succession, forks), out);
        survivor.wal.close();
        exported.map_err(failed("export this node's last audit records"))
    });
    given_back(config, exported)
}

fn export(
    config: &Config,
    ambient: &Ambient,
    survivor: &Survivor,
    (succession, forks): (&[u8], &[(u32, u64)]),
    out: &Path,
) -> io::Result<Branch> {
    let (held, Survivor { local, wal, folded, .. }) = (holding(config, ambient, survivor)?, survivor);
    let (node, epoch, signer) = (held.node, held.epoch, local.sealing.signer().public().to_string());
    let successor = Succession::parse(succession).filter(|record| record.signer == signer && record.supersedes.contains(&epoch));
    let Some((successor, (_, after))) = successor.zip(forks.iter().find(|(replaced, _)| *replaced == epoch)) else {
        return Err(io::Error::other(format!(
            "node {node} has data of epoch {epoch}, which no promotion of that cluster has replaced"
        )));
    };
    if successor.promoted.contains(&node) {
        return Err(io::Error::other(format!("node {node} is one of the promoted standbys: start it, and it joins the others")));
    }
    // The branch is complete only if this log never grows again.
    crate::fencing::write_marker(&*ambient.disk, &config.node.data, epoch, &successor)?;
    catch_journal_up(config, ambient, local, wal, folded, &[])?;
    let branch = Branch {
        epoch,
        node,
        log_end: (held.last_term, raft::timeline::read_position(&survivor.position)?.leader, held.last_index),
        voters: held.voters,
        after: Revision(held.revision.min(*after)),
        head: chain_point(&folded.standing),
        stamp: folded.standing.state.stamp(),
    };
    let journal = open_journal(config, ambient, local).map_err(io::Error::other)?;
    let written = write_branch(&journal, &branch, (&local.identity_key, &local.sealing), out);
    journal.close();
    written.map(|()| branch)
}
