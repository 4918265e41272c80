//! A session's folder in the user's state directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use proto_client::Token;
use serde::{Deserialize, Serialize};

use super::files;
use crate::{
    delivery::{FileId, FileRecord, write_private},
    exit::{Exit, Failure},
    input,
    output::{Output, time},
    settings::{
        Connection, Session,
        session_paths::{marker_paths, session_dir},
        state_home,
    },
};

const RECORD_FILE: &str = "session.json";
const TOKEN_FILE: &str = "token";
const ENDED: &str = "ended-";

/// `session.json`. SDKs read it too: fields may be added, but none renamed.
#[derive(Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) root: PathBuf,
    pub(crate) environment: String,
    pub(crate) accessor: String,
    pub(crate) expires_at_ms: u64,
    pub(crate) connection: Connection,
    /// As `.holdfast.toml` listed them.
    pub(crate) policies: Vec<String>,
    pub(crate) cache_file: PathBuf,
    pub(crate) cache_ttl_ms: u64,
    /// Whether one of the user's policies forbids the cache, and the session's token may lack that policy.
    #[serde(default)]
    pub(crate) is_cache_denied: bool,
    /// The files that the session wrote, and deletes at its end.
    pub(crate) files: Vec<PathBuf>,
    /// The identity and contents record of each file in `files`. `None` in a session of release 0.2.0, which tracked only paths.
    pub(crate) written: Option<Vec<FileRecord>>,
    /// The file id of the repository's root directory, used to recognize it after a move.
    pub(crate) root_id: Option<FileId>,
}

/// A stored session, active or ended.
pub(crate) struct DevSession {
    pub(super) folder: PathBuf,
    pub(crate) record: Record,
}

impl DevSession {
    pub(super) fn create(record: Record, token: &Token) -> Result<DevSession, Failure> {
        let session = DevSession { folder: session_dir(&record.root).ok_or_else(no_home)?, record };
        write_private(&session.token_file(), format!("{}\n", token.expose()).as_bytes())?;
        session.save()?;
        Ok(session)
    }

    /// The session of the repository at `root`, unless there is none or it has expired.
    pub(crate) fn active(root: &Path) -> Result<Option<DevSession>, Failure> {
        let session = session_dir(root).map(DevSession::read).transpose()?.flatten();
        let session = if session.is_some() { session } else { DevSession::follow_move(root)? };
        Ok(session.filter(|session| !session.has_expired()))
    }

    /// Relocates the session of a repository that has moved to `root`.
    fn follow_move(root: &Path) -> Result<Option<DevSession>, Failure> {
        let (Some(id), Some(folder)) = (FileId::at(root), session_dir(root)) else { return Ok(None) };
        let has_moved = |record: &Record| record.root_id == Some(id) && FileId::at(&record.root) != Some(id);
        let moved = DevSession::all().into_iter().find(|session| !session.is_ended() && has_moved(&session.record));
        let Some(DevSession { folder: old, mut record }) = moved else { return Ok(None) };
        for path in record.files.iter_mut().chain(record.written.iter_mut().flatten().map(|file| &mut file.path)) {
            if let Ok(below) = path.strip_prefix(&record.root) {
                *path = root.join(below);
            }
        }
        record.root = root.to_owned();
        fs::rename(&old, &folder).map_err(|error| Failure::io(format!("cannot move {}", old.display()), &error))?;
        let session = DevSession { folder, record };
        session.save()?;
        Ok(Some(session))
    }

    /// All of this user's sessions that can be read.
    pub(super) fn all() -> Vec<DevSession> {
        let entries = state_home().and_then(|home| fs::read_dir(home.join("sessions")).ok()).into_iter().flatten().flatten();
        entries.filter_map(|entry| DevSession::read(entry.path()).ok()?).collect()
    }

    fn read(folder: PathBuf) -> Result<Option<DevSession>, Failure> {
        let path = folder.join(RECORD_FILE);
        let what = || format!("cannot read {}", path.display());
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| Failure::io(what(), &error))?,
        };
        let record = serde_json::from_slice(&bytes).map_err(|error| {
            Failure::usage(what(), format!("it is damaged: {error}"), "delete its folder, and the files that the session wrote")
        })?;
        Ok(Some(DevSession { folder, record }))
    }

    pub(crate) fn save(&self) -> Result<(), Failure> {
        let path = self.folder.join(RECORD_FILE);
        let failed =
            |error: serde_json::Error| Failure::new(Exit::Usage, format!("cannot write {}", path.display()), error.to_string());
        write_private(&path, &serde_json::to_vec_pretty(&self.record).map_err(failed)?)
    }

    /// Records the files to delete when the session ends.
    pub(crate) fn save_files(&mut self, records: Vec<FileRecord>) -> Result<(), Failure> {
        if let Some(written) = &mut self.record.written {
            written.clone_from(&records);
            self.record.files.clear();
        }
        for FileRecord { path, .. } in records {
            if !self.record.files.contains(&path) {
                self.record.files.push(path);
            }
        }
        self.save()
    }

    pub(crate) fn token_file(&self) -> PathBuf {
        self.folder.join(TOKEN_FILE)
    }

    pub(super) fn token(&self) -> Result<Token, Failure> {
        Ok(Token::parse(input::read_text_file(&self.token_file())?.as_str())?)
    }

    /// The user's settings with this session's cluster, token and environment.
    pub(super) fn settings(&self, user: &Session) -> Result<Session, Failure> {
        let settings = user.with_connection(&self.record.connection, self.token()?, self.token_file());
        Ok(settings.with_default_environment(&self.record.environment))
    }

    pub(super) fn has_expired(&self) -> bool {
        self.record.expires_at_ms <= time::now_ms()
    }

    pub(super) fn is_ended(&self) -> bool {
        self.folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with(ENDED))
    }

    /// Whether the session's record is still on disk, so no other process has closed the session since it was loaded.
    pub(super) fn is_stored(&self) -> bool {
        self.folder.join(RECORD_FILE).exists()
    }

    /// Deletes the cache and the provisioned files, and renames the session's folder to mark it as ended. The result's `files`
    /// are those that were deleted.
    pub(crate) fn close(mut self, out: &Output) -> Result<DevSession, Failure> {
        // Lock out the background monitor. If both processes closed the session, the second would report its files as missing.
        let _lock = fs::File::open(&self.folder).ok().filter(|folder| folder.lock().is_ok());
        let mut warnings = Vec::new();
        // Every step is tried, whatever happens to the others.
        let marked = marker_paths(&self.record.root, self.record.root_id).iter().try_for_each(fs::create_dir_all);
        let cache_removed = remove(&self.record.cache_file);
        let removed = match self.record.written.take() {
            Some(_) if !self.is_stored() => Vec::new(),
            Some(written) => files::delete(written, &mut warnings),
            None => self.record.files.iter().map(|file| remove(file).map(|()| file.clone())).collect(),
        };
        if !self.has_expired() || files::defer_warnings(&self.record.accessor, &warnings).is_err() {
            warnings.iter().for_each(|warning| out.warn(warning));
        }
        let folder = self.folder.with_file_name(format!("{ENDED}{}", self.record.accessor));
        match fs::rename(&self.folder, &folder) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Failure::io(format!("cannot move {}", self.folder.display()), &error));
            }
            _ => cache_removed?,
        }
        self.record.files = removed.into_iter().collect::<Result<_, _>>()?;
        marked.map_err(|error| Failure::io("cannot record that the session has ended", &error))?;
        Ok(DevSession { folder, record: self.record })
    }
}

/// Deletes a file unless it is gone already.
pub(super) fn remove(file: &Path) -> Result<(), Failure> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failure::io(format!("cannot delete {}", file.display()), &error))
        }
        _ => Ok(()),
    }
}

pub(super) fn no_home() -> Failure {
    Failure::usage("there is no place to store the session", "HOME is not set", "set HOME, or XDG_STATE_HOME and XDG_CACHE_HOME")
}
