//! Exports the branch of a node of the old primary: its records after the point at which the promoted standbys forked.

use super::survivor::{Survivor, catch_up_journal, chain_point, load_survivor, restore_owner, summarize};
use crate::archive::backup::write_branch;
use crate::config::Config;
use crate::data_dir::open_journal;
use crate::platform::{BootError, Platform, boot_error};
use node_domain::ids::Revision;
use node_domain::recovery::Branch;
use std::io;
use std::path::Path;
use storage_backup::Succession;
use zeroize::Zeroizing;

/// Fences a stopped node, and writes its branch into the directory `out`. `forks` has, for each replaced epoch, the record after
/// which the branch begins.
///
/// Only promotions keep a branch. A node that a restore or recovery replaced is fenced without an export, or refused if
/// `needs_branch` is set.
///
/// # Errors
/// If the node is running, is not superseded by `succession`, or lacks some of the records.
pub async fn export_branch(
    config: &Config,
    platform: &Platform,
    inputs: Vec<Zeroizing<String>>,
    succession: &[u8],
    forks: &[(u32, u64)],
    needs_branch: bool,
    out: &Path,
) -> Result<Branch, BootError> {
    let exported = load_survivor(config, platform, inputs).await.and_then(|survivor| {
        let exported = export(config, platform, &survivor, succession, forks, needs_branch, out);
        survivor.wal.close();
        exported.map_err(boot_error("export this node's last audit records"))
    });
    restore_owner(config, exported)
}

fn export(
    config: &Config,
    platform: &Platform,
    survivor: &Survivor,
    succession: &[u8],
    forks: &[(u32, u64)],
    needs_branch: bool,
    out: &Path,
) -> io::Result<Branch> {
    let summary = summarize(config, platform, survivor)?;
    let Survivor { local, wal, folded, .. } = survivor;
    let node = summary.node;
    let epoch = summary.epoch;
    let signer = local.barrier.signer().public().to_string();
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
    crate::fencing::write_marker(&*platform.disk, &config.node.data, epoch, &successor)?;
    let branch = Branch {
        epoch,
        node,
        log_end: (summary.last_term, raft::timeline::read_position(&survivor.position)?.leader, summary.last_index),
        voters: summary.voters,
        after: Revision(summary.revision.min(after.unwrap_or(u64::MAX))),
        head: chain_point(&folded.applied),
        stamp: folded.applied.state.stamp(),
    };
    if after.is_none() {
        return Ok(branch);
    }
    catch_up_journal(config, platform, local, wal, folded, &[])?;
    let journal = open_journal(config, platform, local).map_err(io::Error::other)?;
    let written = write_branch(&journal, &branch, &local.identity_key, &local.barrier, out);
    journal.close();
    written.map(|()| branch)
}
