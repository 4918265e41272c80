//! Lists the audit backup for its writer, at a cost that does not grow with its age.

use super::coverage::FILE_RECORDS;
use node_domain::ids::ClusterId;
use storage_backup::audit::{AuditFile, folder};
use storage_backup::{Abandoned, Store, StoreError};
use tokio::time::Instant;

/// One request lists this many files. A smaller backup is listed whole, so that any deleted file is noticed and replaced.
const PAGE: usize = 1000;
/// The first search for the newest files goes back this many records, and each further one four times as far.
const WINDOW_RECORDS: u64 = 256;

/// The newest files, sorted.
pub(super) struct RecentFiles {
    pub(super) at: Instant,
    /// Earlier records were not listed. Files are written in order, so those were copied.
    pub(super) from: u64,
    pub(super) files: Vec<AuditFile>,
    /// The files of abandoned histories, whose names must not be reused.
    pub(super) abandoned: Abandoned,
    /// Files that a check found unusable. Their replacements get other names, because the store may forbid overwriting.
    pub(super) unusable: Vec<AuditFile>,
}

impl RecentFiles {
    /// `revision` is the newest record of `epoch`.
    pub(super) async fn list(store: &Store, cluster: &ClusterId, epoch: u32, revision: u64) -> Result<RecentFiles, StoreError> {
        let at = Instant::now();
        let abandoned = store.abandoned().await?;
        let folder = folder(cluster, None);
        let mut window = WINDOW_RECORDS;
        if let Some(all) = store.list_if_fewer(&folder, PAGE).await? {
            return Ok(RecentFiles { at, from: 0, files: parse(&all, cluster, &abandoned), abandoned, unusable: Vec::new() });
        }
        loop {
            let start = revision.saturating_sub(window);
            let files = parse(&store.list_from(&folder, &format!("{start:020}")).await?, cluster, &abandoned);
            let from = if start == 0 { Some(0) } else { files.iter().find(|file| file.epoch == epoch).map(|file| file.first) };
            if let Some(from) = from {
                return Ok(RecentFiles { at, from, files, abandoned, unusable: Vec::new() });
            }
            window = window.saturating_mul(4);
        }
    }
}

/// The paths of an epoch's files that have a record after `revision`.
pub(super) async fn paths_after(
    store: &Store,
    cluster: &ClusterId,
    epoch: u32,
    revision: u64,
) -> Result<Vec<String>, StoreError> {
    // A file has the merged records and the new ones.
    let start = format!("{:020}", revision.saturating_sub(2 * FILE_RECORDS));
    let files = parse(&store.list_from(&folder(cluster, None), &start).await?, cluster, &Abandoned::default());
    Ok(files.iter().filter(|file| file.epoch == epoch && file.last > revision).map(|file| file.path(cluster)).collect())
}

fn parse(objects: &[(String, u64)], cluster: &ClusterId, abandoned: &Abandoned) -> Vec<AuditFile> {
    let mut files: Vec<AuditFile> = objects.iter().filter_map(|(name, bytes)| AuditFile::parse(name, *bytes)).collect();
    files.retain(|file| !abandoned.contains(&file.path(cluster)));
    files.sort_unstable();
    files
}
