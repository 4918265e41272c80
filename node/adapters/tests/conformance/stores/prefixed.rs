//! The names of a store that start with one prefix, as a store of their own. No call reaches another name.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use node_adapters::stores::{
    Access, Attributes, ErrorKind, Metadata, Page, Permissions, Reply, Secret, SecretStore, StoreError, Version, Write,
    WriteResult, list_all,
};
use parking_lot::Mutex;

use super::server::Store;

/// How long a real service may take to list a new name, or to finish a deletion.
const LAG_MAX: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Prefixed {
    store: Store,
    prefix: String,
    /// The full names that may exist, and whether a write has confirmed it.
    names: Mutex<BTreeMap<String, bool>>,
}

impl Prefixed {
    pub(super) fn new(store: Store, prefix: &str) -> Prefixed {
        Prefixed { store, prefix: prefix.to_owned(), names: Mutex::default() }
    }

    /// Deletes what was written through it. Returns what may be left.
    pub(super) async fn clean_up(&self) -> Vec<String> {
        let names = self.names.lock().clone();
        let mut left = Vec::new();
        for (name, exists) in names {
            match self.remove(&name).await {
                Err(error) if exists || error.kind != ErrorKind::Invalid => left.push(format!("{name}: {error}")),
                _ => {}
            }
        }
        left
    }

    async fn remove(&self, name: &str) -> Result<(), StoreError> {
        let metadata = self.store.describe(name).await?;
        let Some(current) = metadata.state.current() else { return Ok(()) };
        for version in self.store.versions(name).await? {
            self.store.retire(name, &version.id).await?;
        }
        self.store.delete(name, &current.id).await
    }

    fn full(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn is_complete(&self, page: &Page, prefix: &str) -> bool {
        let is_listed = |name: &String| page.entries.iter().any(|entry| entry.name == *name);
        self.names.lock().iter().all(|(name, exists)| !*exists || !name.starts_with(prefix) || is_listed(name))
    }
}

impl SecretStore for Prefixed {
    fn list<'a>(&'a self, prefix: &'a str, _page: Option<&'a str>) -> Reply<'a, Page> {
        Box::pin(async move {
            let prefix = self.full(prefix);
            let begun = Instant::now();
            let mut page = list_all(&*self.store, &prefix).await?;
            while !self.is_complete(&page, &prefix) && begun.elapsed() < LAG_MAX {
                tokio::time::sleep(POLL_INTERVAL).await;
                page = list_all(&*self.store, &prefix).await?;
            }
            for entry in &mut page.entries {
                entry.name = entry.name.strip_prefix(self.prefix.as_str()).expect("a list keeps to its prefix").to_owned();
            }
            Ok(page)
        })
    }

    fn write<'a>(&'a self, write: &'a Write<'a>) -> Reply<'a, WriteResult> {
        Box::pin(async move {
            let name = self.full(write.name);
            let begun = Instant::now();
            let write = Write { name: &name, ..*write };
            let mut written = self.store.write(&write).await;
            while written.as_ref().is_err_and(|error| error.kind == ErrorKind::Throttled) && begun.elapsed() < LAG_MAX {
                tokio::time::sleep(POLL_INTERVAL).await;
                written = self.store.write(&write).await;
            }
            *self.names.lock().entry(name.clone()).or_default() |= written.is_ok();
            if let Err(error) = &mut written {
                error.message = error.message.replace(self.prefix.as_str(), "");
            }
            written
        })
    }

    fn check<'a>(&'a self, access: Access, prefix: &'a str) -> Reply<'a, Permissions> {
        Box::pin(async move { self.store.check(access, &self.full(prefix)).await })
    }

    fn describe<'a>(&'a self, name: &'a str) -> Reply<'a, Metadata> {
        Box::pin(async move { self.store.describe(&self.full(name)).await })
    }

    fn attributes<'a>(&'a self, name: &'a str) -> Reply<'a, Attributes> {
        Box::pin(async move { self.store.attributes(&self.full(name)).await })
    }

    fn versions<'a>(&'a self, name: &'a str) -> Reply<'a, Vec<Version>> {
        Box::pin(async move { self.store.versions(&self.full(name)).await })
    }

    fn read<'a>(&'a self, name: &'a str, version: Option<&'a str>) -> Reply<'a, Option<Secret>> {
        Box::pin(async move { self.store.read(&self.full(name), version).await })
    }

    fn delete<'a>(&'a self, name: &'a str, expected: &'a str) -> Reply<'a, ()> {
        Box::pin(async move { self.store.delete(&self.full(name), expected).await })
    }

    fn owner<'a>(&'a self, name: &'a str) -> Reply<'a, Option<String>> {
        Box::pin(async move { self.store.owner(&self.full(name)).await })
    }

    fn set_owner<'a>(&'a self, name: &'a str, owner: &'a str) -> Reply<'a, ()> {
        Box::pin(async move { self.store.set_owner(&self.full(name), owner).await })
    }

    fn retire<'a>(&'a self, name: &'a str, version: &'a str) -> Reply<'a, ()> {
        Box::pin(async move { self.store.retire(&self.full(name), version).await })
    }
}
