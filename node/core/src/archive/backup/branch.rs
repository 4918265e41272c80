//! Exports, stores and verifies branches. A branch is the audit records that the old primary region wrote after its standbys were
//! cut off.
//!
//! Each old node exports its branch as audit backup files, plus a head file that describes them. All are encrypted with a key
//! from the seal, so a token is not enough to forge them. Each node has a separate folder, because their logs can end in
//! different uncommitted records.
//!
//! The folder is `branches/CLUSTER/NODE/`, and the files' encryption is also bound to the node.

use super::file::{AuditFile, backup_key};
use super::upload::read_block;
use crate::archive::Archive;
use crate::engine::Barrier;
use crate::status::Refused;
use bytes::Bytes;
use node_domain::ids::Revision;
use node_domain::recovery::{Branch, ChainPoint, Failover};
use proto_record::chain;
use proto_record::codec::{self, Kind};
use std::io;
use std::path::Path;
use storage::journal::{Block, Journal};
use storage_backup::Store;
use storage_crypto::key::Key;
use storage_crypto::sealed::{self, Binding, Purpose};

/// The name of the exported file that describes the others.
pub const BRANCH_HEAD: &str = "head";
/// A file must fit into one request.
const FILE_BYTES: usize = 2 << 20;

/// Reads a branch from its first record on, and checks that the hash chain leads from the live journal to its head.
pub struct BranchReader<'a> {
    archive: &'a Archive,
    files: std::vec::IntoIter<(Store, AuditFile)>,
    reached: ChainPoint,
    head: ChainPoint,
}

impl<'a> BranchReader<'a> {
    pub async fn new(archive: &'a Archive, failover: &Failover, branch: &Branch) -> Result<BranchReader<'a>, Refused> {
        let start = [branch.head, failover.fork].into_iter().find(|point| point.revision == branch.after);
        let files = archive.branch_files(branch).await?.into_iter();
        Ok(BranchReader { archive, files, reached: start.unwrap_or(failover.committed), head: branch.head })
    }

    /// The next records. They are all verified once this returns `None`.
    pub async fn next(&mut self) -> Result<Option<Block>, Refused> {
        let Some((store, file)) = self.files.next() else {
            let broken = || Refused::data_loss("the records of the branch do not lead from this cluster's journal to its head");
            return (self.reached == self.head).then_some(None).ok_or_else(broken);
        };
        let first = self.reached.revision.0 + 1;
        let before = self.reached.chain;
        let leaves = self.archive.read_copy(&store, file).await.map_err(Refused::data_loss)?.leaves;
        let leaves = leaves.into_iter().skip(first.saturating_sub(file.first) as usize).collect();
        let block = raft::offload(move || Block::new(first, before, leaves)).await;
        let block = block.map_err(|error| Refused::fault("verify the branch", &error))?;
        self.reached = ChainPoint { revision: Revision(block.next_seq() - 1), chain: block.chain_after };
        Ok(Some(block))
    }
}

/// Writes the files of a branch into a directory, as far back as the journal reaches. Blocking.
pub(crate) fn write_branch(
    journal: &Journal,
    branch: &Branch,
    identity_key: &Key,
    barrier: &Barrier,
    out: &Path,
) -> io::Result<()> {
    let key = backup_key(identity_key, &barrier.cluster());
    let mut first = journal.first_seq().max(branch.after.0 + 1);
    while first <= branch.head.revision.0 {
        let block = read_block(journal, first, first..branch.head.revision.0 + 1, FILE_BYTES).map_err(io::Error::other)?;
        let file = AuditFile { first, last: block.next_seq() - 1, epoch: branch.epoch, node: Some(branch.node), bytes: 0 };
        std::fs::write(out.join(file.name()), file.encrypt(&key, &block, barrier.entropy()))?;
        first = block.next_seq();
    }
    let head = sealed::seal(&key, 0, &head_binding(branch.node), &codec::encode(Kind::Row, branch), barrier.entropy());
    std::fs::write(out.join(BRANCH_HEAD), head)
}

impl Archive {
    /// Stores an exported file of records.
    pub async fn put_branch_file(&self, node: u64, name: &str, contents: Bytes) -> Result<(), Refused> {
        self.engine.check_live()?;
        let file = AuditFile { node: Some(node), ..AuditFile::parse(name, 0).ok_or_else(|| not_exported(node))? };
        let key = self.copy_key();
        let checked = raft::offload(move || file.decrypt(&key, &contents).map(|block| (block, contents.to_vec()))).await;
        let (block, contents) = checked.ok().and_then(Result::ok).ok_or_else(|| not_exported(node))?;
        if !self.has_location() {
            return Err(Refused::failed_precondition(
                "branches are kept in the backup location: set backup.to on the live nodes",
            ));
        }
        let store = self.location.store().await.map_err(|error| Refused::RetryLater(error.to_string()))?;
        if self.stored_copy(&store, file, &block).await.is_some() {
            return Ok(());
        }
        store
            .write_object(&file.path(&self.engine.barrier.cluster()), contents)
            .await
            .map_err(|error| Refused::RetryLater(error.to_string()))
    }

    /// Verifies the stored files against an exported head. Returns the branch without the records that the live journal has too.
    pub async fn check_branch(&self, node: u64, head: &[u8]) -> Result<Branch, Refused> {
        let opened = sealed::open(&self.copy_key(), &head_binding(node), head).map_err(|_| not_exported(node))?;
        let mut branch: Branch = codec::decode(Kind::Row, opened.expose()).map_err(|_| not_exported(node))?;
        let view = self.engine.view();
        let failover = &view.state.recovery().failback_from(branch.epoch).ok_or_else(|| not_exported(node))?.failover;
        branch.after = failover.committed.revision.min(branch.head.revision);
        let mut reader = BranchReader::new(self, failover, &branch).await?;
        while let Some(block) = reader.next().await? {
            let shared = block.leaves.get(..(failover.fork.revision.0 + 1).saturating_sub(block.first_seq) as usize);
            if shared.is_some_and(|leaves| {
                leaves.iter().fold(block.chain_before, |link, leaf| chain::next(&link, leaf)) == failover.fork.chain
            }) {
                branch.after = failover.fork.revision;
            }
        }
        // The node may have been behind the promoted standby.
        let journal = self.engine.journal.clone();
        let head = branch.head;
        let is_behind = move || {
            head.revision.0 < journal.head().next_seq && journal.chain_before(head.revision.0 + 1).ok() == Some(head.chain)
        };
        if raft::offload(is_behind).await.unwrap_or(false) {
            branch.after = head.revision;
        }
        Ok(branch)
    }

    /// One record of a branch.
    pub async fn branch_record(&self, branch: &Branch, seq: u64) -> Result<Bytes, Refused> {
        let found = self.branch_files(branch).await?.into_iter().find(|(_, file)| (file.first..=file.last).contains(&seq));
        let (store, file) = found.ok_or_else(|| Refused::out_of_range(format!("record {seq} is not in the branch")))?;
        Ok(self.read_copy(&store, file).await.map_err(Refused::data_loss)?.leaves.swap_remove((seq - file.first) as usize))
    }

    /// The files with all records of a branch, in order.
    pub(super) async fn branch_files(&self, branch: &Branch) -> Result<Vec<(Store, AuditFile)>, Refused> {
        let mut files = self.readable_files(Some(branch.node)).await.map_err(Refused::RetryLater)?;
        let mut next = branch.after.0 + 1;
        let last = branch.head.revision.0;
        files.retain(|(_, file)| {
            let is_next = file.epoch == branch.epoch && file.last <= last && (file.first..=file.last).contains(&next);
            if is_next {
                next = file.last + 1;
            }
            is_next
        });
        if next <= last {
            return Err(Refused::data_loss(format!(
                "record {next} of the branch of epoch {} is missing below branches/ in backup.to: repeat the failback of node {}",
                branch.epoch, branch.node
            )));
        }
        Ok(files)
    }
}

fn head_binding(node: u64) -> Binding {
    Binding::new(Purpose::JournalBlock).bytes(BRANCH_HEAD.as_bytes()).u64(node)
}

fn not_exported(node: u64) -> Refused {
    Refused::invalid_argument(format!("the file is damaged, or was not exported by node {node} of this cluster's old primary"))
}
