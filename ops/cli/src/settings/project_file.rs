//! `.holdfast.toml`: the environment and the secrets of a repository.
//!
//! The file comes with a checkout, so it is not trusted. It has no setting for a server, a CA or a token, and unknown settings are refused.

mod conversion;
mod validation;

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use proto_text::expand_home;
use serde::Deserialize;

use self::conversion::LostMeaning;
pub(crate) use self::validation::PROXIES_MAX;
use crate::{documents::deserialize, exit::Failure, expression::Expression, input};

pub(crate) const PROJECT_FILE: &str = ".holdfast.toml";
/// The personal override, beside the project file.
pub(crate) const OVERRIDE_FILE: &str = ".holdfast.local.env";
/// The comment with which `init` starts a file.
pub(crate) const PROJECT_HEADER: &str = "# Holdfast's settings for this repository";
/// A change of meaning needs a new version, which a file must then state in `version`.
pub(crate) const VERSION: u32 = 3;
/// The environment of a new project. The profile's is not used, because it may be production, and the file applies to everyone
/// who clones the repository.
pub(crate) const ENVIRONMENT_DEFAULT: &str = "development";
const SETTINGS: [&str; 13] = [
    "version",
    "environment",
    "folder",
    "shared",
    "required",
    "proxies",
    "variables",
    "env_files",
    "keep_case",
    "ttl",
    "cache_ttl",
    "policies",
    "template",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProjectFile {
    /// Only [`conversion`] reads the version.
    #[serde(default, rename = "version")]
    _version: u32,
    #[serde(skip)]
    pub(crate) lost_meaning: LostMeaning,
    pub(crate) environment: String,
    /// The default folder of commands. `run` passes it on after `shared`. It ends with a slash.
    pub(crate) folder: Option<String>,
    /// Folders that `folder` hides; later ones hide earlier ones. Each is a [`crate::secret_path::shared_folder`].
    #[serde(default)]
    pub(crate) shared: Vec<String>,
    /// Variables without which the program does not start.
    #[serde(default)]
    pub(crate) required: Vec<String>,
    /// The proxies that `run` serves to the program.
    #[serde(default)]
    pub(crate) proxies: Vec<String>,
    /// `[variables]` as written.
    #[serde(default)]
    variables: BTreeMap<String, String>,
    /// `[variables]`, parsed.
    #[serde(skip)]
    pub(crate) composed: BTreeMap<String, Expression>,
    pub(crate) ttl: Option<String>,
    pub(crate) cache_ttl: Option<String>,
    #[serde(default)]
    pub(crate) policies: Vec<String>,
    /// [`conversion`] moves these to `shared`.
    #[serde(default)]
    prefixes: Vec<String>,
    #[serde(default)]
    pub(crate) env_files: Vec<PathBuf>,
    #[serde(default)]
    pub(crate) keep_case: bool,
    #[serde(default)]
    pub(crate) template: Vec<TemplateConfig>,
}

/// A `[[template]]` table of the agent's configuration or of `.holdfast.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TemplateConfig {
    pub(crate) source: Option<PathBuf>,
    pub(crate) contents: Option<String>,
    pub(crate) secret: Option<String>,
    pub(crate) destination: PathBuf,
    pub(crate) mode: Option<String>,
    pub(crate) owner: Option<String>,
    pub(crate) group: Option<String>,
    pub(crate) command: Option<String>,
    pub(crate) command_timeout: Option<String>,
}

impl ProjectFile {
    /// The nearest folder with a project file, from `folder` upwards.
    pub(crate) fn find_root(folder: &Path) -> Option<PathBuf> {
        folder.ancestors().find(|folder| folder.join(PROJECT_FILE).is_file()).map(Path::to_owned)
    }

    pub(crate) fn read(root: &Path) -> Result<ProjectFile, Failure> {
        let path = root.join(PROJECT_FILE);
        if !has_trusted_owner(&path) {
            let hint = "run `holdfast init` in your own folder, or give -e and a full path, and --no-project for `run`";
            return Err(ProjectFile::invalid(root, "it belongs to another user").hint(hint));
        }
        ProjectFile::parse(root, &input::read_text_file(&path)?)
    }

    /// Parses and validates the text of a project file. `root` is only for errors.
    pub(crate) fn parse(root: &Path, text: &str) -> Result<ProjectFile, Failure> {
        let mut file = conversion::convert(root, text, |document| {
            validation::check_settings(root, &document)?;
            let may_be_newer = validation::has_unknown_setting(&document);
            deserialize::from_node(document).map_err(|error| {
                let newer = if may_be_newer { ". For a setting of a later release, upgrade holdfast" } else { "" };
                ProjectFile::invalid(root, error.to_string()).hint(settings_hint() + newer)
            })
        })?;
        file.validate().map_err(|why| ProjectFile::invalid(root, why))?;
        Ok(file)
    }

    /// Whether the file names any source of variables.
    pub(crate) fn has_variables(&self) -> bool {
        self.folder.is_some() || !self.shared.is_empty() || !self.env_files.is_empty() || !self.composed.is_empty()
    }

    /// The folders that `run` passes on, lowest precedence first.
    pub(crate) fn folders(&self) -> Vec<String> {
        self.shared.iter().chain(&self.folder).cloned().collect()
    }

    pub(crate) fn invalid(root: &Path, why: impl Into<String>) -> Failure {
        Failure::usage(format!("cannot use {}", root.join(PROJECT_FILE).display()), why, settings_hint())
    }
}

/// Resolves `path` relative to the directory of the configuration file.
pub(crate) fn resolve_path(config: &Path, path: &Path) -> PathBuf {
    config.parent().unwrap_or(Path::new("")).join(expand_home(path))
}

/// False for a file that another user planted, for example in /tmp. The working directory's owner is accepted too, because a
/// checkout that is mounted into a container has a foreign owner.
pub(crate) fn has_trusted_owner(path: &Path) -> bool {
    let owner = |path: &Path| path.symlink_metadata().ok().map(|found| found.uid());
    [Some(0), Some(rustix::process::geteuid().as_raw()), owner(Path::new("."))].contains(&owner(path))
}

fn settings_hint() -> String {
    format!("correct the file; its settings are {}", SETTINGS.join(", "))
}
