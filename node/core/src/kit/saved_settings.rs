//! Adds the settings from a backup to a node's file, where that has only the default.

use super::issue::replace;
use super::node_config::settings;
use super::{KitError, NodePlan, read};
use crate::config::{CommonSettings, Config};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;

/// The part of `saved` for which `config` has the default.
pub(crate) fn missing_settings(config: &Config, saved: &CommonSettings) -> CommonSettings {
    let default = settings(&NodePlan::local(1, 7100)[0]);
    saved.missing_in(&config.common(), &default.common())
}

/// Writes the part of `saved` that the settings file lacks. The earlier file stays beside it, because comments are not kept.
pub(crate) fn complete_settings(path: &Path, saved: &CommonSettings) -> Result<(), KitError> {
    let earlier = read(path.to_owned())?;
    // The parser's message may quote a password.
    let own: Config = toml::from_str(&String::from_utf8_lossy(&earlier))
        .map_err(|_| KitError::Plan(format!("{} is not a complete settings file", path.display())))?;
    let completed = own.with_common(&missing_settings(&own, saved)).map_err(|error| KitError::Plan(error.to_string()))?;
    if completed == own {
        return Ok(());
    }
    let file_error = |cause| KitError::File { action: "write", path: path.to_owned(), cause };
    let found = path.metadata().map_err(file_error)?;
    replace(&path.with_added_extension("before-restore"), &earlier, 0o600)?;
    // A saved URL may contain a password.
    replace(path, completed.to_toml().as_bytes(), found.mode() & 0o770)?;
    chown(path, Some(found.uid()), Some(found.gid())).map_err(file_error)
}
