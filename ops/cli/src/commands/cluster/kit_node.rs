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
    secret_file::write_private,
    settings::Session,
};

/// Extension of the marker file `nodeN.inviting`, which contains the peer address of a node whose invitation has not finished.
const MARKER_EXTENSION: &str = "inviting";

pub(super) struct KitNode {
    pub(super) directory: PathBuf,
    /// The kit's `client.toml` before the node's address was added to it.
    earlier_profile: Option<Vec<u8>>,
}

impl KitNode {
    /// `export` has the cluster's settings as JSON.
    pub(super) fn add(kit: &Path, id: u64, node: &NewNode, export: &str, session: &Session) -> Result<KitNode, Failure> {
        let directory = kit.join(format!("node{id}"));
        if directory.exists() {
            let failure =
                Failure::new(Exit::Conflict, format!("cannot add node {id}"), format!("{} exists", directory.display()));
            return Err(failure.hint("omit --id, or give one that was never used"));
        }
        let added = KitNode { directory, earlier_profile: fs::read(kit.join("client.toml")).ok() };
        let plan = node.node_argument(id)?;
        let mut options = node.set_flags();
        let scratch = tempfile::tempdir().map_err(|error| Failure::io("cannot create a temporary directory", &error))?;
        let path = scratch.path().join("settings");
        write_private(&path, export.as_bytes())?;
        options.push(format!("--cluster-settings={}", path.display()));
        // If the kit cannot be written, the next step says why.
        let _ = fs::write(added.directory.with_extension(MARKER_EXTENSION), node.peer_address());
        run_kit(kit, &["--add", "--node", &plan], &options, session).inspect_err(|_| added.undo())?;
        Ok(added)
    }

    /// Finds the learner that an interrupted invitation added at this address. If it stopped before adding one, deletes its
    /// leftover files.
    pub(super) fn find_interrupted(kit: &Path, peer_address: &str, members: &[v1::Member]) -> Option<KitNode> {
        let mut paths = fs::read_dir(kit).ok()?.flatten().map(|entry| entry.path());
        let is_marker = |path: &PathBuf| path.extension().is_some_and(|extension| extension == MARKER_EXTENSION);
        let marker =
            paths.find(|path| is_marker(path) && fs::read_to_string(path).is_ok_and(|address| address == peer_address))?;
        let node = KitNode { directory: marker.with_extension(""), earlier_profile: None };
        let member = members.iter().find(|member| node.directory.ends_with(format!("node{}", member.node_id)));
        if member.is_none() {
            node.undo();
        }
        member.filter(|member| !member.voter).map(|_| node)
    }

    /// Checks that the kit belongs to this cluster. A node from another cluster's kit could never join, and its ticket would
    /// carry that cluster's keys.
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

    /// Reverts the changes to the kit after a failed invitation.
    pub(super) fn undo(&self) {
        let _ = fs::remove_dir_all(&self.directory);
        let _ = fs::remove_file(self.directory.with_extension(MARKER_EXTENSION));
        if let Some(profile) = &self.earlier_profile {
            let _ = fs::write(self.directory.with_file_name("client.toml"), profile);
        }
    }

    /// Removes the node's data directory from the kit. The ticket then has the only copy, so the node cannot start twice under
    /// its id.
    pub(super) fn remove_data(&self) -> Result<(), Failure> {
        let _ = fs::remove_file(self.directory.with_extension(MARKER_EXTENSION));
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
