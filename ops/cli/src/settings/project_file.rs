//! `.holdfast.toml`: the environment and the secrets of a repository.
//!
//! The file comes with a checkout, so it is not trusted. It has no setting for a server, a CA or a token, and unknown settings are refused.

mod version3;

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use proto_text::expand_home;
use serde::Deserialize;

pub(crate) use self::version3::PROXIES_MAX;
use crate::{
    documents::{deserialize, toml},
    exit::Failure,
    expression::Expression,
    input,
    secret_path::{may_be_environment, project_folder},
};

pub(crate) const PROJECT_FILE: &str = ".holdfast.toml";
/// The personal override, beside the project file.
pub(crate) const OVERRIDE_FILE: &str = ".holdfast.local.env";
/// The comment with which `init` starts a file. It implies version 1 without a `version` key, which earlier releases would
/// reject.
pub(crate) const PROJECT_HEADER: &str = "# Holdfast's settings for this repository";
/// A change of meaning needs a new version, which a file must then state in `version`.
const VERSION: u32 = 3;
/// The first version with `folder`.
const FOLDER_VERSION: u32 = 2;
/// The first version with `shared`, `required`, `proxies`, `[variables]` and the personal override.
const VARIABLES_VERSION: u32 = 3;
/// The settings of all versions.
const SETTINGS: [&str; 14] = [
    "version",
    "environment",
    "folder",
    "shared",
    "required",
    "proxies",
    "variables",
    "prefixes",
    "env_files",
    "keep_case",
    "ttl",
    "cache_ttl",
    "policies",
    "template",
];

/// Only the file's version, which is parsed first because later versions may change the other settings.
#[derive(Deserialize)]
struct Versioned {
    version: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProjectFile {
    /// 0: written by hand, perhaps for 0.3.0, which applied the file only to sessions.
    #[serde(default)]
    pub(crate) version: u32,
    pub(crate) environment: String,
    /// The default folder of commands. `run` passes it on after `prefixes` or `shared`. It ends with a slash.
    pub(crate) folder: Option<String>,
    /// Folders that `folder` hides; later ones hide earlier ones. Each ends with a slash.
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
    pub(crate) prefixes: Option<Vec<String>>,
    pub(crate) env_files: Option<Vec<PathBuf>>,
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
        let version = detect_version(text);
        if version > VERSION {
            let why = format!("it has version {version}, and this release knows version {VERSION}");
            return Err(ProjectFile::invalid(root, why).hint("upgrade holdfast"));
        }
        let document = toml::read(text).map_err(|error| ProjectFile::invalid(root, error.to_string()))?;
        version3::check_settings(root, &document, version)?;
        let may_be_newer = version3::has_unknown_setting(&document);
        let mut file: ProjectFile = deserialize::from_node(document).map_err(|error| {
            let failure = ProjectFile::invalid(root, error.to_string());
            if may_be_newer {
                failure.hint(settings_hint() + ". For a setting of a later release, upgrade holdfast")
            } else {
                failure
            }
        })?;
        file.version = version;
        file.environment = file.environment.trim().to_owned();
        if !may_be_environment(&file.environment) {
            return Err(ProjectFile::invalid(root, "environment must be a name of lower-case letters, digits and dashes"));
        }
        if let Some(text) = file.folder.take() {
            if version < FOLDER_VERSION {
                return Err(ProjectFile::invalid(root, format!("folder needs the line version = {FOLDER_VERSION}")));
            }
            let invalid = || ProjectFile::invalid(root, "folder must be a path such as app/, without an environment");
            file.folder = Some(project_folder(&text).ok_or_else(invalid)?);
        }
        if file.has_variables() {
            file.validate_variables().map_err(|why| ProjectFile::invalid(root, why))?;
        }
        Ok(file)
    }

    /// Whether the file has version 3, in which every command uses the project's variables.
    pub(crate) fn has_variables(&self) -> bool {
        self.version >= VARIABLES_VERSION
    }

    /// Like [`ProjectFile::has_variables`], without validating the file.
    pub(crate) fn has_variables_in(root: &Path) -> bool {
        input::read_text_file(&root.join(PROJECT_FILE)).is_ok_and(|text| detect_version(&text) >= VARIABLES_VERSION)
    }

    /// Reads the `folder` setting. A file that cannot have one is not validated, so that a broken older file does not fail
    /// commands that use `-e`.
    pub(super) fn read_folder(root: &Path) -> Result<Option<String>, Failure> {
        let text = input::read_text_file(&root.join(PROJECT_FILE));
        if text.is_ok_and(|text| detect_version(&text) >= FOLDER_VERSION || has_line(&text, "folder")) {
            return Ok(ProjectFile::read(root)?.folder);
        }
        Ok(None)
    }

    /// An empty list selects nothing; only a file without any list selects the whole environment.
    pub(crate) fn has_no_selection(&self) -> bool {
        self.folder.is_none() && self.prefixes.is_none() && self.env_files.is_none() && self.template.is_empty()
    }

    /// The folders that `run` passes on. `None` is the whole environment.
    pub(crate) fn folders(&self) -> Vec<Option<String>> {
        if self.has_no_selection() {
            vec![None]
        } else {
            self.prefixes.iter().flatten().chain(&self.shared).chain(&self.folder).cloned().map(Some).collect()
        }
    }

    /// Whether the file has no version. An invalid file can be unversioned too, because 0.3.0 never parsed it outside a session.
    pub(super) fn is_unversioned(root: &Path) -> bool {
        input::read_text_file(&root.join(PROJECT_FILE)).is_ok_and(|text| detect_version(&text) == 0)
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

fn has_line(text: &str, start: &str) -> bool {
    text.lines().any(|line| line.trim_start().starts_with(start))
}

fn detect_version(text: &str) -> u32 {
    match toml::read(text).and_then(deserialize::from_node::<Versioned>) {
        Ok(Versioned { version }) => version.unwrap_or(has_line(text, PROJECT_HEADER).into()),
        // A broken file with a version must fail, and not be ignored as an old one.
        Err(_) => (has_line(text, PROJECT_HEADER) || has_line(text, "version")).into(),
    }
}
