//! Pages of secrets from a view: one level, all levels, or those that match a search.

use crate::api::convert;
use node_domain::areas::posture::ExpirySettings;
use node_domain::folder::Folder;
use node_domain::secret::Secret;
use node_domain::state::Environment;
use node_domain::{Rejection, limits};
use proto::v1;

/// Rejects a search for more tags or custom metadata than a secret can have.
pub(crate) fn check_search(search: &v1::SearchRequest) -> Result<(), Rejection> {
    let tags = limits::TAGS_MAX;
    let entries = limits::CUSTOM_ENTRIES_MAX;
    if search.tags.len() > tags || search.custom.len() > entries {
        return Err(Rejection::invalid(format!(
            "a search can have at most {tags} tags and {entries} entries of custom metadata"
        )));
    }
    Ok(())
}

/// A name without its case and punctuation.
pub(crate) fn normalize(name: &str) -> Vec<u8> {
    name.bytes().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase()).collect()
}

/// One page, and the cursor of the next one (empty on the last).
pub(crate) struct Page {
    pub(crate) entries: Vec<v1::ListEntry>,
    pub(crate) next_cursor: String,
}

/// Returns the page size for a requested limit, capped at the maximum. 0 selects the default.
pub(crate) fn page_size(limit: u32) -> usize {
    match limit as usize {
        0 => limits::PAGE_ENTRIES_DEFAULT,
        limit => limit.min(limits::PAGE_ENTRIES_MAX),
    }
}

/// Builds the list entry of a secret.
pub(crate) type EntryFn = fn(&ExpirySettings, &Secret) -> v1::ListEntry;

/// An entry with the path and the metadata of a secret.
pub(crate) fn full_entry(expiry: &ExpirySettings, secret: &Secret) -> v1::ListEntry {
    v1::ListEntry { path: secret.path.to_string(), secret: Some(convert::secret_to_proto(expiry, secret)) }
}

/// An entry with the path of a secret only.
pub(crate) fn path_entry(_: &ExpirySettings, secret: &Secret) -> v1::ListEntry {
    v1::ListEntry { path: secret.path.to_string(), secret: None }
}

/// A query for one page: the secrets of a folder that `filter` accepts.
pub(crate) struct PageQuery<'a, F> {
    pub(crate) env: &'a Environment,
    pub(crate) folder: &'a Folder,
    /// The last entry of the page before; empty for the first page.
    pub(crate) cursor: &'a str,
    /// Maximum number of entries.
    pub(crate) size: usize,
    pub(crate) filter: F,
    pub(crate) to_entry: EntryFn,
    pub(crate) expiry: &'a ExpirySettings,
}

impl<F: Fn(&Secret) -> bool> PageQuery<'_, F> {
    /// Secrets at any depth below the folder.
    pub(crate) fn list_recursive(&self) -> Page {
        let mut matching = self.env.under(self.folder, self.cursor).filter(|secret| (self.filter)(secret)).peekable();
        let mut entries = Vec::new();
        while entries.len() < self.size {
            let Some(secret) = matching.next() else { break };
            entries.push((self.to_entry)(self.expiry, secret));
        }
        let more = matching.peek().is_some();
        page(entries, more)
    }

    /// The secrets and folders directly in the folder.
    pub(crate) fn list_children(&self) -> Page {
        let mut entries: Vec<v1::ListEntry> = Vec::new();
        let start = self.folder.as_str().len();
        let mut position = position_after(self.cursor);
        loop {
            let mut subfolder = None;
            for secret in self.env.under(self.folder, &position).filter(|secret| (self.filter)(secret)) {
                if entries.len() == self.size {
                    return page(entries, true);
                }
                let path = secret.path.as_str();
                if let Some(end) = path[start..].find('/') {
                    subfolder = Some(path[..=start + end].to_owned());
                    break;
                }
                entries.push((self.to_entry)(self.expiry, secret));
            }
            // After a subfolder, restart the scan past all of its contents.
            let Some(path) = subfolder else { return page(entries, false) };
            position = position_after(&path);
            entries.push(v1::ListEntry { path, secret: None });
        }
    }
}

/// Returns the position after an entry: past a secret, or past all contents of a folder. Nothing in a folder sorts after its path
/// followed by the last Unicode character.
fn position_after(cursor: &str) -> String {
    if cursor.ends_with('/') { format!("{cursor}\u{10FFFF}") } else { cursor.to_owned() }
}

fn page(entries: Vec<v1::ListEntry>, more: bool) -> Page {
    let next_cursor = entries.last().filter(|_| more).map(|entry| entry.path.clone()).unwrap_or_default();
    Page { entries, next_cursor }
}

/// Whether a secret is live and matches the search.
pub(crate) fn matches(search: &v1::SearchRequest, secret: &Secret) -> bool {
    let metadata = &secret.about;
    search.tags.iter().all(|tag| metadata.tags.contains(tag))
        && search.custom.iter().all(|(key, value)| metadata.custom.get(key) == Some(value))
        && (search.owner.is_empty() || metadata.owner == search.owner)
        && (search.r#type.is_empty() || metadata.kind.word() == search.r#type)
        && secret.live().is_some()
}
