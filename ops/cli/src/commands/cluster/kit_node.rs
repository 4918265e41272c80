//! The node that `cluster invite --host` adds to a kit.

use std::{
    fs,
    path::{Path, PathBuf},
};

use proto_client::v1;
use storage_crypto::seal_file::SealFile;

use crate::{
    commands::new_node::{NewNode, run_kit},
    exit::{Exit, Failure},
    node_files::SEAL,
    settings::Session,
};

pub(super) struct KitNode {
    pub(super) directory: PathBuf,
    /// The kit's `client.toml` before the node's address was added to it.
    earlier_profile: Option<Vec<u8>>,
}

impl KitNode {
    pub(super) fn add(kit: &Path, id: u64, node: &NewNode, session: &Session) -> Result<KitNode, Failure> {
        let directory = kit.join(format!("node{id}"));
        if directory.exists() {
            let failure =
                Failure::new(Exit::Conflict, format!("cannot add node {id}"), format!("{} exists", directory.display()));
            return Err(failure.next("omit --id, or give one that was never used"));
        }
        let added = KitNode { directory, earlier_profile: fs::read(kit.join("client.toml")).ok() };
        run_kit(kit, &["--add", "--node", &node.plan(id)?], &node.set_flags(), session).inspect_err(|_| added.undo())?;
        Ok(added)
    }

    /// A node from another cluster's kit could never join, and its ticket would carry that cluster's keys.
    pub(super) fn check_cluster(&self, cluster_id: &[u8]) -> Result<(), Failure> {
        let seal = fs::read(self.directory.join(SEAL)).ok().and_then(|bytes| SealFile::parse(&bytes).ok());
        if seal.is_some_and(|seal| seal.cluster().as_slice() != cluster_id) {
            return Err(Failure::usage(
                "cannot invite the node",
                "the kit belongs to another cluster",
                "name this cluster's kit",
            ));
        }
        Ok(())
    }

    /// Leaves the kit as it was, after the invitation has failed.
    pub(super) fn undo(&self) {
        let _ = fs::remove_dir_all(&self.directory);
        if let Some(profile) = &self.earlier_profile {
            let _ = fs::write(self.directory.with_file_name("client.toml"), profile);
        }
    }

    /// The ticket has the only copy now, so the node cannot start twice under its id.
    pub(super) fn remove_data(&self) -> Result<(), Failure> {
        let data = self.directory.join("data");
        fs::remove_dir_all(&data).map_err(|error| Failure::io(format!("cannot remove {}", data.display()), &error))
    }
}

/// An id above those of the members and of the kit, which keeps the directories of removed nodes.
pub(super) fn next_id(kit: &Path, members: &[v1::Member]) -> u64 {
    let entries = fs::read_dir(kit).into_iter().flatten().flatten();
    let in_kit = entries.filter_map(|entry| entry.file_name().to_str()?.strip_prefix("node")?.parse::<u64>().ok());
    let in_cluster = members.iter().filter(|member| !member.read_node).map(|member| member.node_id);
    in_kit.chain(in_cluster).max().unwrap_or(0).saturating_add(1)
}
