//! Converts the project files that earlier releases wrote. No other code sees a file's version.

use std::{collections::HashSet, path::Path};

use serde::Deserialize;

use super::{PROJECT_HEADER, ProjectFile, VERSION, validation::members};
use crate::{
    documents::{deserialize, node::Node, toml},
    exit::Failure,
    secret_path::{project_folder, shared_folder},
};

/// The first version with `folder`.
const FOLDER_VERSION: u32 = 2;

/// What a file may have meant, and no longer does. Where that would change a program's variables, the command is refused.
/// `init --upgrade` removes the doubt.
#[derive(Clone, Copy, Default)]
pub(crate) struct LostMeaning {
    /// A program may read its secrets under the names of their full paths.
    pub(crate) full_path_names: bool,
    /// Every line of the env files applied in every environment.
    pub(crate) env_files_everywhere: bool,
}

/// Only the file's version, which is parsed first because later versions may change the other settings.
#[derive(Deserialize)]
struct Versioned {
    version: Option<u32>,
}

/// Parses a file of any version with `deserialize`, and gives it the current meaning. `root` is only for errors.
pub(super) fn convert(
    root: &Path,
    text: &str,
    deserialize: impl FnOnce(Node) -> Result<ProjectFile, Failure>,
) -> Result<ProjectFile, Failure> {
    let document = toml::read(text).map_err(|error| ProjectFile::invalid(root, error.to_string()))?;
    // An unreadable version is reported by `deserialize`.
    let version = stated_version(text).unwrap_or(VERSION);
    if version > VERSION {
        let why = format!("it has version {version}, and this release knows version {VERSION}");
        return Err(ProjectFile::invalid(root, why).hint("upgrade holdfast"));
    }
    for member in members(&document) {
        let why = match member.name.as_str() {
            "folder" if version < FOLDER_VERSION => "needs version = 3",
            "shared" | "required" | "proxies" | "variables" if version < VERSION => "needs version = 3",
            "prefixes" if stated_version(text) == Some(VERSION) => "is not a setting of version 3",
            _ => continue,
        };
        let hint = "write version = 3, and list further folders in shared, as in shared = [\"common/\"]";
        return Err(ProjectFile::invalid(root, format!("line {}: {} {why}", member.line, member.name)).hint(hint));
    }
    let mut file = deserialize(document)?;
    file.lost_meaning =
        LostMeaning { full_path_names: version == 0 && !file.prefixes.is_empty(), env_files_everywhere: version < VERSION };
    // Of two entries for one folder, only the later one has an effect.
    let mut seen: HashSet<String> = file.folder.as_deref().and_then(project_folder).into_iter().collect();
    for text in std::mem::take(&mut file.prefixes).iter().rev() {
        let invalid = || ProjectFile::invalid(root, "each entry of prefixes must be a folder such as common/");
        let folder = shared_folder(text).ok_or_else(invalid)?;
        if seen.insert(folder.clone()) {
            file.shared.insert(0, folder);
        }
    }
    Ok(file)
}

/// Without the setting, the comment that `init` writes means version 1, and a file without either has version 0.
fn stated_version(text: &str) -> Option<u32> {
    let Versioned { version } = toml::read(text).and_then(deserialize::from_node::<Versioned>).ok()?;
    Some(version.unwrap_or_else(|| text.lines().any(|line| line.trim_start().starts_with(PROJECT_HEADER)).into()))
}
