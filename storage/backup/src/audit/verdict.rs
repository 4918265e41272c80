//! Verifies, without a running cluster, that a backup location has the audit log up to a given record.

use super::chain::{AuditError, ChainVerifier, Position};
use super::file::{AuditFile, folder};
use crate::store::{Store, StoreError, temporary_directory};
use serde::Serialize;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use storage::RealDisk;
use storage::journal::CopyReader;
use storage_crypto::{Key, hex};

/// The folder of archived segments, which are named `FIRST-DIGEST.segment`.
const ARCHIVE_FOLDER: &str = "journal";
/// Segments that are tried for one record. Those of several nodes, timelines or clusters overlap.
const SEGMENTS_TRIED_MAX: usize = 8;

/// The audit log to verify.
#[derive(Clone, Copy)]
pub struct AuditScope<'a> {
    /// The cluster.
    pub cluster: [u8; 16],
    /// Without it, only names and sizes are checked.
    pub identity_key: Option<&'a Key>,
    /// The oldest record of interest.
    pub first: u64,
    /// The record that a restore reaches.
    pub last: Position,
}

impl<'a> AuditScope<'a> {
    /// All records up to `record`. `None` if the cluster or the chain hash is not hexadecimal of the right length.
    #[must_use]
    pub fn up_to(cluster: &str, record: u64, chain: &str, identity_key: Option<&'a Key>) -> Option<AuditScope<'a>> {
        let last = Position { record, chain: hex::decode(chain).ok()?.try_into().ok()? };
        Some(AuditScope { cluster: hex::decode(cluster).ok()?.try_into().ok()?, identity_key, first: 1, last })
    }
}

/// The result of verifying an audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AuditVerdict {
    /// The oldest record from which the files lead to `last` without a gap.
    pub first: u64,
    /// The record that a restore reaches.
    pub last: u64,
    /// Whether the files were decrypted, and their hash chain recomputed.
    pub chain_verified: bool,
    /// Earlier records were not checked, because only the key shows whether the archive has them.
    pub needs_key: bool,
    /// Why earlier records cannot be restored.
    pub problem: Option<String>,
}

impl fmt::Display for AuditVerdict {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AuditVerdict { first, last, .. } = self;
        match &self.problem {
            Some(problem) => write!(out, "{problem}"),
            None if self.chain_verified => write!(out, "audit records {first} to {last}: their hash chain leads to the snapshot"),
            None => write!(out, "audit records {first} to {last}, judged by the names and sizes of their files"),
        }
    }
}

impl Store {
    /// Follows the audit log backwards through the audit backup, and through the archive where that has a gap. `None` if the location
    /// has no audit backup of the cluster.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn verify_audit(&self, scope: AuditScope<'_>) -> Result<Option<AuditVerdict>, StoreError> {
        let mut files = self.files_in_scope(scope).await?;
        if files.is_empty() {
            return Ok(None);
        }
        let mut verifier = ChainVerifier::new(scope.cluster, scope.identity_key);
        let segments = self.archived_segments().await?;
        let mut at = scope.last;
        let mut listed_again_at = None;
        let mut problem = None;
        let mut needs_key = false;
        while at.record >= scope.first.max(1) {
            let candidates = ChainVerifier::candidates(&files, at.record);
            let gap = match verifier.step_back(self, &candidates, at).await {
                Ok(before) => {
                    at = before;
                    continue;
                }
                Err(AuditError::Store(error)) => return Err(error),
                Err(gap) => gap,
            };
            if let Some(before) = self.step_back_in_archive(&segments, scope.identity_key, at).await? {
                at = before;
            } else if listed_again_at.replace(at) != Some(at) {
                // A running cluster merges small files.
                files = self.files_in_scope(scope).await?;
            } else {
                // A cluster that was restored without its audit log begins a new one.
                let successions = self.successions(&hex::encode(&scope.cluster), 0).await?;
                let is_beginning = candidates.is_empty() && successions.iter().any(|restore| restore.revision == at.record);
                // Records may be archived before they are copied, and only the key shows where the newest segment ends.
                let may_be_archived = scope.identity_key.is_none() && !segments.is_empty();
                needs_key = may_be_archived && candidates.is_empty() && files.iter().any(|file| file.first > at.record);
                let hint = if may_be_archived { "; add --seal-file to look for it in the archive" } else { "" };
                problem = (!is_beginning && !needs_key).then(|| format!("{gap}{hint}"));
                break;
            }
        }
        let chain_verified = scope.identity_key.is_some();
        Ok(Some(AuditVerdict { first: at.record + 1, last: scope.last.record, chain_verified, needs_key, problem }))
    }

    /// The files of one cluster, sorted, without those of an abandoned history.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn audit_files(&self, cluster: &[u8; 16]) -> Result<Vec<AuditFile>, StoreError> {
        let mut files = self.all_audit_files(cluster).await?;
        let abandoned = self.abandoned().await?;
        files.retain(|file| !abandoned.contains(&file.path(cluster)));
        Ok(files)
    }

    /// Lists the files to verify. With the key, that includes those of abandoned histories, which may have been restored since:
    /// the chain hash then selects the right files, as it does on a restored node.
    async fn files_in_scope(&self, scope: AuditScope<'_>) -> Result<Vec<AuditFile>, StoreError> {
        if scope.identity_key.is_some() {
            self.all_audit_files(&scope.cluster).await
        } else {
            self.audit_files(&scope.cluster).await
        }
    }

    async fn all_audit_files(&self, cluster: &[u8; 16]) -> Result<Vec<AuditFile>, StoreError> {
        let objects = self.list_folder(Some(&folder(cluster, None))).await?;
        let mut files: Vec<AuditFile> = objects.iter().filter_map(|(name, bytes)| AuditFile::parse(name, *bytes)).collect();
        files.sort_unstable();
        Ok(files)
    }

    /// Returns the first record and the path of each archived segment, sorted.
    async fn archived_segments(&self) -> Result<Vec<(u64, String)>, StoreError> {
        let mut segments = Vec::new();
        for (name, _) in self.list_folder(Some(ARCHIVE_FOLDER)).await? {
            let first = name.strip_suffix(".segment").and_then(|stem| stem.split_once('-')?.0.parse::<u64>().ok());
            segments.extend(first.filter(|first| *first > 0).map(|first| (first, format!("{ARCHIVE_FOLDER}/{name}"))));
        }
        segments.sort_unstable();
        Ok(segments)
    }

    /// The position before a segment that leads to `to`.
    async fn step_back_in_archive(
        &self,
        segments: &[(u64, String)],
        key: Option<&Key>,
        to: Position,
    ) -> Result<Option<Position>, StoreError> {
        let (earlier, later) = segments.split_at(segments.partition_point(|(first, _)| *first <= to.record));
        let Some(key) = key else {
            return Ok(earlier.last().filter(|_| !later.is_empty()).map(|(first, _)| Position { record: first - 1, ..to }));
        };
        for (_, name) in earlier.iter().rev().take(SEGMENTS_TRIED_MAX) {
            let scratch = temporary_directory()?;
            let path = scratch.path().join("segment");
            let key = key.duplicate();
            let is_fetched = match self.fetch_file(name, &path).await {
                Err(StoreError::Unreadable { .. }) => false,
                fetched => fetched?,
            };
            if is_fetched && let Ok(Some(before)) = tokio::task::spawn_blocking(move || follow_segment(&path, &key, to)).await {
                return Ok(Some(before));
            }
        }
        Ok(None)
    }
}

fn follow_segment(path: &Path, key: &Key, to: Position) -> Option<Position> {
    let copy = CopyReader::open_any(Arc::new(RealDisk), path, None, key).ok()?;
    let reaches_target =
        copy.records_around(to.record).ok()?.iter().any(|record| (record.seq, record.chain) == (to.record, to.chain));
    reaches_target.then(|| Position { record: copy.first_seq() - 1, chain: copy.chain_before() })
}
