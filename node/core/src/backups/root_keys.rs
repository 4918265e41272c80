//! Which versions of the root key the backups still need.

use super::{BackupError, BackupManager};
use storage_backup::{Probes, Restorable};

/// The versions that must not be dropped.
pub enum RootKeysInUse {
    /// This cluster has no backup location of its own.
    None,
    /// `newest` and later versions restore the newest record. Each named snapshot needs one version.
    Known { newest: u32, named: Vec<(u32, String)> },
    /// The location cannot be read or written, so every version may be needed.
    Unknown(String),
}

impl RootKeysInUse {
    /// Why this version must stay.
    pub fn reason_to_keep(&self, version: u32) -> Option<String> {
        match self {
            RootKeysInUse::None => None,
            RootKeysInUse::Known { newest, .. } if version >= *newest => Some("the newest backup needs it".to_owned()),
            RootKeysInUse::Known { named, .. } => {
                let (_, name) = named.iter().find(|(needed, _)| *needed == version)?;
                Some(format!("the named snapshot {name} needs it (holdfast snapshot unpin {name})"))
            }
            RootKeysInUse::Unknown(why) => Some(format!("the backups may need it ({why})")),
        }
    }
}

impl BackupManager {
    /// Saves a full snapshot unless the current root key alone restores the newest record, and says which versions are needed then.
    pub async fn release_root_keys(&self) -> RootKeysInUse {
        if !self.engine.backup.is_active() {
            return RootKeysInUse::None;
        }
        self.try_release_root_keys().await.unwrap_or_else(|error| RootKeysInUse::Unknown(error.to_string()))
    }

    async fn try_release_root_keys(&self) -> Result<RootKeysInUse, BackupError> {
        let mut verified = self.verify(Probes::All).await?;
        if verified.has_lost || verified.key_version() < Some(self.engine.view().state.keys().root()) {
            self.save(false).await?;
            verified = self.verify(Probes::All).await?;
        }
        // Moves the continuous backup onto that snapshot.
        self.flush().await;
        let names = self.store().await?.names().await?;
        let set = self.own_set().await?;
        let named =
            names.into_iter().filter_map(|name| Some((set.fulls().find(|full| name.refers_to(full))?.key_version, name.name)));
        Ok(RootKeysInUse::Known { newest: verified.key_version().unwrap_or(0), named: named.collect() })
    }

    /// What the location restores now that versions were dropped, and how many of its snapshots need a dropped one.
    pub async fn after_dropping_root_keys(&self) -> Result<(Restorable, u64), BackupError> {
        // Dropping may have rewrapped keys.
        self.flush().await;
        let set = self.own_set().await?;
        let locked = set.entries.iter().filter(|entry| self.backups.barrier().snapshot_key(entry.key_version).is_none()).count();
        Ok((self.verify(Probes::All).await?.restorable, locked as u64))
    }
}
