//! The sled databases: one for the system, one for each environment in its own directory (R1.5).

mod checkpoint;
mod staged;

pub(crate) use staged::StagedValues;

use node_domain::ids::EnvironmentName;
use node_domain::sealed::Payload;
use parking_lot::RwLock;
use proto_record::codec::{self, Kind};
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::Owner;
use storage::materialized::{BulkLoader, Database, DatabaseOptions, MaterializedError, PageCache, RowOp};
use storage::workers;
use storage_crypto::key::Key;
use tokio::sync::watch;

use crate::engine::values::ValueKey;
use crate::fault;

/// The system database's name. It cannot collide, since environment names never start with a dot.
const SYSTEM: &str = ".system";
/// Marker file that records why a database is unusable. A rebuild removes it.
const UNUSABLE: &str = ".unusable";
/// A database is renamed to this before removal, so that a crash leaves no partial database under its real name.
const DELETED: &str = ".deleted";

/// All databases of one node.
pub struct Stores {
    directory: PathBuf,
    key: Key,
    owner: Owner,
    cache: Arc<PageCache>,
    open: RwLock<HashMap<String, Arc<Database>>>,
    /// Answers lookups in place of the databases until they are filled.
    staged: RwLock<Option<Arc<StagedValues>>>,
    unusable: watch::Sender<Option<String>>,
    /// The checkpoint that the previous run left, or 0.
    loaded_checkpoint: AtomicU64,
}

/// Which database a row belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DatabaseId {
    System,
    Environment(EnvironmentName),
}

impl DatabaseId {
    fn name(&self) -> &str {
        match self {
            DatabaseId::System => SYSTEM,
            DatabaseId::Environment(name) => name.as_str(),
        }
    }
}

/// Row keys, before they are hashed.
pub(crate) mod row {
    use super::ValueKey;
    use node_domain::ids::SecretId;

    /// The table of values. Databases of earlier releases have other tables too, which are unused.
    pub(crate) const PAYLOADS: u8 = b'v';

    pub(crate) fn payload(key: ValueKey) -> Vec<u8> {
        [&[PAYLOADS][..], &key.0.0.to_be_bytes(), &key.1.to_be_bytes()].concat()
    }

    /// Parses the key of a row in the table of values.
    pub(crate) fn value_key(row: &[u8]) -> Option<ValueKey> {
        let (secret, version) = row.strip_prefix(&[PAYLOADS])?.split_first_chunk()?;
        Some((SecretId(u64::from_be_bytes(*secret)), u64::from_be_bytes(version.try_into().ok()?)))
    }
}

impl Stores {
    pub fn new(directory: PathBuf, key: Key, owner: Owner) -> Stores {
        Stores {
            directory,
            key,
            owner,
            cache: Arc::default(),
            open: RwLock::default(),
            staged: RwLock::default(),
            unusable: watch::Sender::new(None),
            loaded_checkpoint: AtomicU64::new(0),
        }
    }

    /// Makes the databases share this budget.
    pub(crate) fn with_cache(self, cache: Arc<PageCache>) -> Stores {
        Stores { cache, ..self }
    }

    /// Reads a version's encrypted payload from the environment's database.
    pub fn payload(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Option<Payload>, MaterializedError> {
        let Some(mut row) = self.value_row(environment, key)? else { return Ok(None) };
        if fault::is_damaged_row(&row::payload(key))
            && let Some(last) = row.last_mut()
        {
            *last ^= 1;
        }
        codec::decode(Kind::Row, &row).map(Some).map_err(|error| MaterializedError::Damaged {
            path: self.directory.join(environment.as_str()),
            why: format!("the row of secret {} v{}: {error}", key.0.0, key.1),
        })
    }

    fn value_row(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Option<Vec<u8>>, MaterializedError> {
        let staged = self.staged.read().clone();
        if let Some(staged) = staged {
            return staged.row(environment, key);
        }
        let database = self.open_for_read(environment)?;
        self.check_result(&database, database.get(&row::payload(key)))
    }

    /// The directory that contains the databases.
    pub fn directory(&self) -> PathBuf {
        self.directory.clone()
    }

    /// Writes rows to one database and sets its revision marker.
    pub fn write(&self, id: &DatabaseId, rows: Vec<RowOp>, marker: u64) -> Result<(), MaterializedError> {
        rows.iter().for_each(|row| fault::row_written(&row.key));
        let database = self.database(id)?;
        self.check_result(&database, database.apply_in_order(rows, marker))
    }

    /// Answers lookups from `values` until [`fill`](Stores::fill) has ended. The databases must be empty, and get no writes until then.
    pub(crate) fn stage(&self, values: StagedValues) {
        let values = Arc::new(values.sorted());
        *self.staged.write() = Some(values);
    }

    /// Durably moves the staged values into the databases. The revision markers stay at zero.
    pub(crate) fn fill(&self) -> Result<(), MaterializedError> {
        let Some(staged) = self.staged.read().clone() else { return Ok(()) };
        let mut loader = BulkLoader::new(&self.directory)?;
        staged.each_row(|environment, key, value| {
            let key = row::payload(key);
            fault::row_written(&key);
            loader.push(&self.database(&DatabaseId::Environment(environment.clone()))?, key, value)
        })?;
        loader.finish()?;
        while fault::is_set("stores: the fill never ends") {
            std::thread::park();
        }
        self.make_durable()?;
        *self.staged.write() = None;
        Ok(())
    }

    /// Visits every readable payload of an environment in storage order, so that each page is read once. Skips corrupt rows.
    pub(crate) fn each_payload(
        &self,
        environment: &EnvironmentName,
        mut visit: impl FnMut(ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<()> {
        let database = self.open_for_read(environment).map_err(io::Error::other)?;
        for row in database.iter_table(row::PAYLOADS) {
            match self.check_result(&database, row) {
                Ok((key, value)) if !fault::is_damaged_row(&key) => {
                    if let (Some(key), Ok(payload)) = (row::value_key(&key), codec::decode(Kind::Row, &value)) {
                        visit(key, payload)?;
                    }
                }
                Ok(_) | Err(MaterializedError::Damaged { .. }) => {}
                Err(error) => return Err(io::Error::other(error)),
            }
        }
        Ok(())
    }

    /// Makes all that was written durable.
    pub(crate) fn make_durable(&self) -> Result<(), MaterializedError> {
        let databases: Vec<_> = self.open.read().values().cloned().collect();
        databases.iter().try_for_each(|database| self.check_result(database, database.make_durable()).map(drop))
    }

    /// Watches for a database becoming unusable. The node must then restart, which rebuilds the databases.
    pub fn watch_unusable(&self) -> watch::Receiver<Option<String>> {
        self.unusable.subscribe()
    }

    /// Whether a database has become unusable. See [`watch_unusable`](Stores::watch_unusable).
    pub fn is_unusable(&self) -> bool {
        self.unusable.borrow().is_some()
    }

    /// Passes on a database's result, and marks the databases for a rebuild if it is unusable. After a power loss, sled can open
    /// with a valid marker and still be corrupt. Without a rebuild, every start would fail in the same way.
    fn check_result<T>(&self, database: &Arc<Database>, result: Result<T, MaterializedError>) -> Result<T, MaterializedError> {
        if let Err(error @ MaterializedError::Unusable { .. }) = &result {
            let open = self.open.read();
            // Ignore errors from a database that is already being replaced.
            if open.values().any(|other| Arc::ptr_eq(other, database)) && !self.is_unusable() {
                tracing::error!(%error, "rebuilding the state database");
                if let Err(unmarked) = self.write_marker_file(UNUSABLE, &error.to_string()) {
                    tracing::error!(%unmarked, "the state database could not be marked as unusable");
                }
                self.unusable.send_replace(Some(error.to_string()));
            }
        }
        result
    }

    fn write_marker_file(&self, name: &str, text: &str) -> io::Result<()> {
        let mut file = File::create(self.directory.join(name))?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        File::open(&self.directory)?.sync_all()
    }

    /// The database of an environment, for a read. A test can make this fail as reopening it on a full disk does.
    fn open_for_read(&self, environment: &EnvironmentName) -> Result<Arc<Database>, MaterializedError> {
        if fault::is_set("stores: no database reopens") {
            let path = self.directory.join(environment.as_str());
            let source = io::ErrorKind::StorageFull.into();
            return Err(MaterializedError::Io { action: "using database", path, source });
        }
        self.database(&DatabaseId::Environment(environment.clone()))
    }

    /// Returns a database, opening or creating it on first use.
    fn database(&self, id: &DatabaseId) -> Result<Arc<Database>, MaterializedError> {
        let name = id.name();
        if let Some(database) = self.open.read().get(name) {
            return Ok(database.clone());
        }
        let mut open = self.open.write();
        if let Some(database) = open.get(name) {
            return Ok(database.clone());
        }
        let database = Arc::new(self.open_database(name)?);
        open.insert(name.to_owned(), database.clone());
        Ok(database)
    }

    fn open_database(&self, name: &str) -> Result<Database, MaterializedError> {
        let options =
            DatabaseOptions { cache: self.cache.clone(), in_memory: workers::are_simulated(), ..DatabaseOptions::default() };
        Database::open(&self.directory.join(name), &self.key, self.owner, name, options)
    }

    /// Whether all these databases are at `revision` or later, and none is marked unusable.
    pub fn have_reached(&self, ids: &[DatabaseId], revision: u64) -> bool {
        !self.directory.join(UNUSABLE).exists()
            && ids.iter().all(|id| self.database(id).is_ok_and(|database| database.marker() >= Some(revision)))
    }

    /// Removes the databases of deleted environments. `ids` are those that exist at `revision`; the database of an environment
    /// that was created since has a later marker, or none. One that is being read is left for the next call.
    pub(crate) fn remove_others(&self, ids: &[DatabaseId], revision: u64) -> io::Result<()> {
        let mut open = self.open.write();
        let is_deleted = |name: &String, database: &mut Arc<Database>| {
            !ids.iter().any(|id| id.name() == name)
                && Arc::strong_count(database) == 1
                && database.marker().is_some_and(|marker| marker <= revision)
        };
        let deleted: Vec<PathBuf> = open.extract_if(is_deleted).map(|(name, _)| self.directory.join(name)).collect();
        let trash = self.directory.join(DELETED);
        for directory in deleted.iter().filter(|directory| directory.exists()) {
            if trash.exists() {
                std::fs::remove_dir_all(&trash)?;
            }
            std::fs::rename(directory, &trash)?;
            std::fs::remove_dir_all(&trash)?;
        }
        Ok(())
    }

    /// Closes and deletes all databases, before a rebuild.
    pub(crate) fn reset(&self) -> io::Result<()> {
        *self.staged.write() = None;
        self.loaded_checkpoint.store(0, Ordering::Relaxed);
        // Hold the lock throughout, so that no database is opened in a directory that is being removed.
        let mut open = self.open.write();
        open.clear();
        if !self.directory.exists() {
            return Ok(());
        }
        let trash = self.directory.with_extension("superseded");
        if trash.exists() {
            std::fs::remove_dir_all(&trash)?;
        }
        std::fs::rename(&self.directory, &trash)?;
        std::fs::remove_dir_all(&trash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::SecretId;

    fn unusable() -> Result<(), MaterializedError> {
        Err(MaterializedError::Unusable { path: "state/.system".into(), why: "a page is damaged".into() })
    }

    #[test]
    fn an_unusable_database_keeps_all_from_being_used_until_they_are_built_anew() {
        let directory = tempfile::tempdir().unwrap();
        let owner = Owner { cluster: [1; 16], node: 1 };
        let stores = || Stores::new(directory.path().join("state"), Key::from_bytes([7; 32]), owner);
        let first = stores();
        let system = [DatabaseId::System];
        first.write(&DatabaseId::System, Vec::new(), 5).unwrap();
        first.make_durable().unwrap();
        let before = first.database(&DatabaseId::System).unwrap();
        assert!(first.have_reached(&system, 5) && !first.is_unusable());
        first.check_result(&before, unusable()).unwrap_err();
        assert!(first.watch_unusable().borrow().as_ref().is_some_and(|why| why.contains("a page is damaged")));
        drop((before, first));
        // Whoever comes next must not believe a marker that is well.
        let next = stores();
        assert!(!next.have_reached(&system, 5));
        let closed = next.database(&DatabaseId::System).unwrap();
        next.reset().unwrap();
        next.write(&DatabaseId::System, Vec::new(), 6).unwrap();
        assert!(next.have_reached(&system, 6));
        // What was closed since says nothing of what is there now.
        next.check_result(&closed, unusable()).unwrap_err();
        assert!(next.have_reached(&system, 6) && !next.is_unusable());
    }

    #[test]
    fn the_key_of_a_value_row_identifies_its_secret_and_version() {
        let key = (SecretId(0x0102_0304_0506_0708), 9);
        assert_eq!(row::value_key(&row::payload(key)), Some(key));
        assert_eq!(row::value_key(b"sdb/password"), None);
        assert_eq!(row::value_key(&row::payload(key)[..16]), None);
    }
}
