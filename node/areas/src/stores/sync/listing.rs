//! Lists the names of a pull route in a store, and maps them to paths.

use super::link::{Link, error};
use crate::stores::client::primary_kind;
use crate::stores::names::{counterpart, pulled_path};
use node_adapters::stores::{DeniedFolder, ErrorKind, StoreError, StoreKind};
use node_domain::areas::stores::{EnvironmentStores, Route, ScanGaps};
use node_domain::ids::SecretPath;
use node_domain::limits;
use std::collections::{HashMap, HashSet};

/// Bounds a listing that never stops returning pages.
const PAGES_MAX: usize = 100_000;
const NAMES_MAX: usize = 1_000_000;

/// The secrets to compare, with the name under which the store listed them.
pub(super) type Paths = HashMap<SecretPath, Option<String>>;

/// What a scan could not cover. Both fields are empty if all went well.
pub(super) struct Problems {
    /// For people.
    pub(super) error: String,
    pub(super) gaps: ScanGaps,
}

#[derive(Default)]
pub(super) struct RemoteNames {
    names: Vec<String>,
    /// Those that are known to have no value.
    valueless: HashSet<String>,
    denied: Vec<DeniedFolder>,
}

impl RemoteNames {
    /// Lists all names with the prefix. Each page is retried separately, so that throttling does not restart the listing.
    pub(super) async fn list(link: &Link, prefix: &str) -> Result<RemoteNames, StoreError> {
        let mut found = RemoteNames::default();
        let mut next = None::<String>;
        for _ in 0..PAGES_MAX {
            let page = match link.call(|| link.client.list(prefix, next.as_deref())).await {
                // Do not fail the scan: secrets that were pulled before may still be readable without the permission to list.
                Err(error) if error.kind == ErrorKind::Denied => {
                    found.denied.push(DeniedFolder { prefix: prefix.to_owned(), error });
                    return Ok(found);
                }
                page => page?,
            };
            let valueless = page.entries.iter().filter(|entry| link.kind == StoreKind::Aws && entry.version.is_none());
            found.valueless.extend(valueless.map(|entry| entry.name.clone()));
            found.names.extend(page.entries.into_iter().map(|entry| entry.name));
            found.denied.extend(page.denied);
            next = page.next;
            if found.names.len() + found.denied.len() > NAMES_MAX {
                break;
            }
            if next.is_none() {
                return Ok(found);
            }
        }
        Err(error(ErrorKind::Invalid, format!("the store lists more than {NAMES_MAX} names or {PAGES_MAX} pages")))
    }

    /// Fetches the metadata of one sample secret, because the permission to list does not imply access to the secrets.
    pub(super) async fn check_sample(mut self, link: &Link, sample: Option<String>) -> Result<RemoteNames, StoreError> {
        if let Some(name) = sample
            && link.describe(&name).await?.state.current().is_none()
        {
            self.valueless.insert(name);
        }
        Ok(self)
    }

    /// Returns the paths that were listed now or pulled before, and the skipped names and denied folders.
    pub(super) fn into_paths(self, stores: &EnvironmentStores, route: &Route, link: &Link) -> (Paths, Problems) {
        let copies = || stores.copies_from(&route.store, "").filter(|copy| copy.route == route.name);
        let mut paths: Paths = copies().map(|copy| (copy.path.clone(), None)).collect();
        // A backup store with a different character set spells known secrets differently. Skip those names, or they would map to
        // new paths.
        let is_backup = link.store.name != route.store;
        let primary = primary_kind(stores, route).unwrap_or(link.kind);
        let known: HashSet<String> =
            copies().filter(|_| is_backup).map(|copy| counterpart(route, &copy.name, primary, link.kind)).collect();
        let denial = self.denial();
        let unlisted = self.unlisted();
        let mut skipped = Vec::new();
        for name in self.names.into_iter().filter(|name| !is_backup || !known.contains(&link.kind.existing_prefix(name))) {
            let Some(path) = pulled_path(route, link.kind, &name) else {
                skipped.push(name);
                continue;
            };
            if stores.pull_route(&path).is_none_or(|own| own.name != route.name) {
                continue;
            }
            // At Vault, one name can look like the escaped form of another. The one that was pulled first keeps the path.
            let row =
                stores.copy(&route.store, &path).filter(|copy| copy.route == route.name && copy.target == route.target(&path));
            let taken = row.filter(|_| path.as_str().contains('~') && primary == link.kind).map(|copy| &copy.name);
            if taken.or(paths.get(&path).and_then(Option::as_ref)).is_some_and(|taken| !taken.eq_ignore_ascii_case(&name)) {
                skipped.push(name);
            } else {
                paths.insert(path, Some(name));
            }
        }
        let errors = [quote("names that cannot be paths in Holdfast were skipped", &skipped), denial];
        let error = errors.into_iter().flatten().collect::<Vec<_>>().join("; ");
        (paths, Problems { error, gaps: ScanGaps { skipped_name_count: skipped.len() as u64, ..unlisted } })
    }

    /// Why a backup with these names could not take over. Empty if it has every secret that the route has pulled.
    pub(super) fn backup_problems(&self, stores: &EnvironmentStores, route: &Route, link: &Link) -> Problems {
        let listed: HashSet<String> = self.names.iter().map(|name| link.kind.existing_prefix(name)).collect();
        let missing: Vec<String> = required_names(stores, route, link.kind)
            .filter(|name| !listed.contains(name) || self.valueless.contains(name))
            .collect();
        let error = self.denial().or_else(|| quote("the backup lacks secrets", &missing)).unwrap_or_default();
        Problems { error, gaps: self.unlisted() }
    }

    fn unlisted(&self) -> ScanGaps {
        let unlisted_folders = self.denied.iter().take(limits::SCAN_NAMES_MAX).map(|folder| folder.prefix.clone()).collect();
        ScanGaps { skipped_name_count: 0, unlisted_folder_count: self.denied.len() as u64, unlisted_folders }
    }

    fn denial(&self) -> Option<String> {
        let patterns: Vec<String> = self.denied.iter().map(|folder| format!("{}*", folder.prefix)).collect();
        let folders = quote("folders could not be listed", &patterns)?;
        Some(format!("{folders}: {}", self.denied.first()?.error))
    }
}

/// The names that a backup of this kind must have.
pub(super) fn required_names(stores: &EnvironmentStores, route: &Route, kind: StoreKind) -> impl Iterator<Item = String> {
    let primary = primary_kind(stores, route).unwrap_or(kind);
    let pulled = stores
        .copies_from(&route.store, "")
        .filter(move |copy| copy.route == route.name && copy.version > 0 && copy.drift.is_none());
    pulled.map(move |copy| counterpart(route, &copy.name, primary, kind))
}

/// A list of names for the error of a scan. `None` if there are no names.
fn quote(what: &str, names: &[String]) -> Option<String> {
    let quoted = &names[..names.len().min(limits::SCAN_NAMES_MAX)];
    (!names.is_empty()).then(|| format!("{what} ({} in all): {quoted:?}", names.len()))
}
