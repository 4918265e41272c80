//! Decides which listed secrets a `ReadFolders` call reads.
//!
//! Clients derive variable names from paths in different ways. Paths with the same variable name always have the same normalized
//! name, so comparing those may leave a needed secret to a later `GetMany`, but never reads one that the client would have left out.

use crate::api::listing::normalize;
use node_domain::limits::READ_MANY_MAX;
use proto::v1::{self, get_many_result};
use std::collections::BTreeSet;

/// The most bytes of values in a response, unless its first value is larger. A client cannot split this call as it does a `GetMany`,
/// so the response must arrive in time on a slow link.
const VALUE_BYTES_MAX: usize = 256 << 10;

/// The state of one call, which reads its folders from the last to the first.
pub(super) struct ReadPlan {
    /// Normalized names that are not read.
    skipped: BTreeSet<Vec<u8>>,
    skips_overridden: bool,
    stops_early: bool,
    is_stopped: bool,
    secrets: usize,
    bytes: usize,
}

impl ReadPlan {
    pub(super) fn new(request: &v1::ReadFoldersRequest) -> ReadPlan {
        ReadPlan {
            skipped: request.skip_names.iter().map(|name| normalize(name)).collect(),
            skips_overridden: request.skip_overridden,
            stops_early: request.stop_early,
            is_stopped: false,
            secrets: 0,
            bytes: 0,
        }
    }

    /// The positions of the entries that are not skipped.
    pub(super) fn wanted(&self, prefix: &str, page: &v1::FolderPage) -> Vec<usize> {
        (0..page.entries.len()).filter(|position| !self.skipped.contains(&name(prefix, &page.entries[*position]))).collect()
    }

    /// Whether no secret has been chosen yet.
    pub(super) fn is_unspent(&self) -> bool {
        self.secrets == 0
    }

    /// Reserves room for values of these sizes, in order, and returns how many fit.
    pub(super) fn reserve(&mut self, sizes_bytes: impl Iterator<Item = usize>) -> usize {
        let before = self.secrets;
        for size in sizes_bytes {
            self.is_stopped |= self.secrets == READ_MANY_MAX || (self.secrets > 0 && self.bytes + size > VALUE_BYTES_MAX);
            if self.is_stopped {
                break;
            }
            self.secrets += 1;
            self.bytes += size;
        }
        self.secrets - before
    }

    /// Nothing more is read.
    pub(super) fn stop(&mut self) {
        self.is_stopped = true;
    }

    /// Takes account of a folder's results for the folders before it.
    pub(super) fn finish_folder(&mut self, prefix: &str, page: &v1::FolderPage) {
        let mut names = BTreeSet::new();
        let mut is_clean = page.next_cursor.is_empty();
        for entry in &page.entries {
            let secret = name(prefix, entry);
            match entry.result.as_ref().and_then(|result| result.result.as_ref()) {
                Some(get_many_result::Result::Found(found)) => {
                    for field in field_names(found) {
                        is_clean &= names.insert([secret.clone(), normalize(field)].concat());
                    }
                }
                Some(get_many_result::Result::Refused(_)) | None => is_clean = false,
            }
            is_clean &= names.insert(secret);
        }
        // The names on a folder's later pages are unknown, and may override any secret.
        self.is_stopped |= (self.stops_early && !is_clean) || (self.skips_overridden && !page.next_cursor.is_empty());
        if self.skips_overridden {
            self.skipped.append(&mut names);
        }
    }
}

/// The normalized path below the folder.
fn name(prefix: &str, entry: &v1::FolderEntry) -> Vec<u8> {
    normalize(entry.path.strip_prefix(prefix).unwrap_or(&entry.path))
}

fn field_names(found: &v1::GetResponse) -> impl Iterator<Item = &String> {
    let fields = match found.value.as_ref().and_then(|value| value.kind.as_ref()) {
        Some(v1::value::Kind::Fields(fields)) => Some(fields),
        Some(v1::value::Kind::Bytes(_)) | None => None,
    };
    fields.into_iter().flat_map(|fields| fields.json.keys())
}
