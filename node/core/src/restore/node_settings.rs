//! Completes the settings of a node that `holdfastd restore` makes live with those that the backup has saved.
//!
//! The operator has prepared the node, so a value that differs from the default stays.

use super::locations::{Location, recency};
use super::options::RestoreOptions;
use super::search::ABANDONED_FOLDER;
use super::selection::Selection;
use crate::config::{CommonSettings, Config};
use crate::kit;
use crate::seal::Unsealed;
use std::cmp::Ordering;
use std::path::Path;
use storage_backup::without_credentials;

pub(super) struct NodeSettings<'a> {
    pub(super) file: &'a Path,
    pub(super) options: &'a RestoreOptions,
    pub(super) members: Vec<u64>,
}

impl NodeSettings<'_> {
    /// Adds the `saved` settings that `config` lacks to it, to its file, and to the other members in the kit. Returns warnings.
    ///
    /// Fails if the restore would lose later records, or if the cluster would lose its backup location.
    pub(super) async fn take_over(
        &self,
        config: &mut Config,
        saved: Option<CommonSettings>,
        seal: &Unsealed,
        selection: &Selection,
    ) -> Result<Vec<String>, String> {
        let Some(saved) = saved else { return self.check_location(config, false, seal, selection).await };
        let missing = kit::missing_settings(config, &saved);
        let completed = config.with_common(&missing).map_err(|error| error.to_string())?;
        let is_location_saved = completed.backup.to != config.backup.to;
        let mut warnings = self.check_location(&completed, is_location_saved, seal, selection).await?;
        match if self.options.dry_run { Ok(()) } else { self.write(&missing, &saved) } {
            Ok(()) => *config = completed,
            Err(error) if is_location_saved => return Err(format!("cannot add the old cluster's backup.to ({error}): set it")),
            // The file may be read-only, as in Kubernetes. The warning below names what it lacks.
            Err(error) => tracing::debug!(%error, "the saved settings were not written"),
        }
        let mut differing = saved.differences(&config.common());
        // Timeouts and hashing costs decide neither access nor backups, and often come from flags that this command does not see.
        differing.retain(|name| !name.starts_with("replication.") && !name.starts_with("login.password"));
        if !differing.is_empty() {
            warnings.push(format!("this node differs from the old cluster in {}", differing.join(", ")));
        }
        Ok(warnings)
    }

    fn write(&self, missing: &CommonSettings, saved: &CommonSettings) -> Result<(), kit::KitError> {
        kit::complete_settings(self.file, missing)?;
        let Some(directory) = &self.options.kit else { return Ok(()) };
        let files = self.members.iter().map(|id| kit::node_directory(directory, *id).join("holdfast.toml"));
        for file in files.filter(|file| file.exists() && file.canonicalize().ok() != self.file.canonicalize().ok()) {
            kit::complete_settings(&file, saved)?;
        }
        Ok(())
    }

    /// Compares `backup.to` with the location that is restored. `is_saved` says that the operator has not set it.
    async fn check_location(
        &self,
        config: &Config,
        is_saved: bool,
        seal: &Unsealed,
        selection: &Selection,
    ) -> Result<Vec<String>, String> {
        let Some(url) = &config.backup.to else { return Ok(Vec::new()) };
        let shown = without_credentials(url);
        let from = &selection.location;
        let history = match Location::open_optional(url).await {
            Ok(location) if location.store.location() == selection.store.location() => return Ok(Vec::new()),
            Ok(location) => location.newest(seal, None).await.unwrap_or_default(),
            Err(_) => storage_backup::Restorable::default(),
        };
        match recency(&history).cmp(&recency(&selection.restorable)) {
            Ordering::Greater if self.options.reapply && !from.contains(ABANDONED_FOLDER) => Err(format!(
                "{shown} has later records than {from} ({history}). Restore from there, or add --no-reapply to lose their changes \
                 and revocations"
            )),
            Ordering::Less if is_saved => Err(format!(
                "the old cluster's backup.to, {shown}, lacks its newest backup. Make it available here, or set backup.to in {}",
                self.file.display()
            )),
            Ordering::Less => {
                Ok(vec![format!("this node saves its backups to {shown}, not to {from}: check backup.to before you start it")])
            }
            Ordering::Greater | Ordering::Equal => Ok(Vec::new()),
        }
    }
}
