//! `holdfast init`: writes the project file.

use std::{fs::Permissions, io::Write, os::unix::fs::PermissionsExt, path::Path};

use clap::Args;
use serde_json::json;

use crate::{
    exit::{Exit, Failure},
    resolver::check_text,
    secret_path::{folder, may_be_environment, project_folder, relative},
    settings::{PROJECT_FILE, PROJECT_HEADER, Session},
};

const EXAMPLES: &str = "Examples:
  holdfast init shop
  holdfast init shop -e staging --prefix shared/

Commit the new .holdfast.toml. The default environment is development.
`holdfast session start --help` has further settings. For a new cluster, see `holdfast operator init`.";

/// The profile's environment is not used, because it may be production, and the file applies to everyone who clones the
/// repository.
const ENVIRONMENT_DEFAULT: &str = "development";
const VERSION_1: &str = " (version 1)";

/// Writes the project file.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Init {
    /// The project's folder: `put KEY` then writes FOLDER/KEY.
    folder: Option<String>,
    /// A folder for `run` only; later ones override earlier ones.
    #[arg(long, value_name = "FOLDER")]
    prefix: Vec<String>,
    /// Replace the file if it exists.
    #[arg(long)]
    overwrite: bool,
}

impl Init {
    pub(crate) fn run(self, session: &Session) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        self.folder.iter().chain(&self.prefix).try_for_each(|text| check_text(text))?;
        let (environment, base_folder) = match self.folder.as_deref().and_then(|text| text.split_once(':')) {
            Some((environment, base_folder)) => (environment, Some(base_folder)),
            None => (session.explicit_environment().unwrap_or(ENVIRONMENT_DEFAULT), self.folder.as_deref()),
        };
        let invalid =
            || Failure::usage(what.as_str(), "the argument is not a folder of secrets", "name one, as in `holdfast init app`");
        let base_folder = base_folder.map(|text| project_folder(text).ok_or_else(invalid)).transpose()?;
        if !may_be_environment(environment) {
            let why = "an environment's name has only lower-case letters, digits and dashes";
            return Err(Failure::usage(what, why, "`holdfast env list` shows the names"));
        }
        let prefixes: Vec<String> = self.prefix.iter().map(|prefix| folder(relative(prefix.trim()))).collect();
        if prefixes.iter().any(|prefix| prefix.len() < 2 || prefix.contains('*') || prefix.contains(char::is_control)) {
            return Err(Failure::usage(
                what,
                "--prefix is not a folder",
                "name one such as app/, or omit --prefix for all secrets",
            ));
        }
        let text = render(environment, base_folder.as_deref(), &prefixes);
        let path = std::path::absolute(PROJECT_FILE)?;
        let old = if path.is_file() { std::fs::read_to_string(&path).unwrap_or_default() } else { String::new() };
        // Release 0.4.0 wrote the header without the `VERSION_1` suffix.
        let matches_old = |text: &str| old == text || old == text.replacen(VERSION_1, "", 1);
        let all_prefixes: Vec<String> = prefixes.iter().chain(&base_folder).cloned().collect();
        // Nothing is lost if `init` wrote the old file, with no folders or with the same ones.
        let is_upgrade = base_folder.is_some()
            && (matches_old(&render(environment, None, &[])) || matches_old(&render(environment, None, &all_prefixes)));
        if !self.overwrite && !matches_old(&text) && !is_upgrade && path.symlink_metadata().is_ok() {
            return Err(Failure::new(Exit::Conflict, what, "it exists already").hint("edit it, or replace it with --overwrite"));
        }
        if self.overwrite || !matches_old(&text) {
            replace(&path, &text).map_err(|error| Failure::io(what, &error))?;
        }
        let mut document = json!({ "file": path.to_string_lossy(), "environment": environment, "prefixes": prefixes });
        if let Some(base_folder) = base_folder {
            document["folder"] = json!(base_folder);
            return session
                .out
                .done(&document, &format!("wrote {PROJECT_FILE}: commands here use the folder {base_folder} in {environment}"));
        }
        let secrets = if prefixes.is_empty() { "all its secrets".to_owned() } else { prefixes.join(", ") };
        session.out.done(
            &document,
            &format!("wrote {PROJECT_FILE}: commands here use {environment}, and `holdfast run` passes on {secrets}"),
        )?;
        session.out.note(&folder_hint(&path, environment, &prefixes));
        Ok(())
    }
}

/// Renders the project file. Without a folder, it has no setting that 0.4.0 rejects. JSON strings and lists are valid TOML.
fn render(environment: &str, base_folder: Option<&str>, prefixes: &[String]) -> String {
    let listed = if prefixes.is_empty() { String::new() } else { format!("prefixes = {}\n", json!(prefixes)) };
    let (remark, settings) =
        base_folder.map_or((VERSION_1, String::new()), |base_folder| ("", format!("version = 2\nfolder = \"{base_folder}\"\n")));
    format!("{PROJECT_HEADER}{remark}: see `holdfast init --help`.\n{settings}environment = \"{environment}\"\n{listed}")
}

/// Suggests the last prefix as the project's folder, or else the name of the directory.
fn folder_hint(file: &Path, environment: &str, prefixes: &[String]) -> String {
    let directory = file.parent().and_then(Path::file_name).and_then(|name| project_folder(name.to_str()?));
    let (base_folder, others) = match prefixes.split_last() {
        Some((last, others)) => (last.as_str(), others),
        None => (directory.as_deref().unwrap_or("FOLDER"), prefixes),
    };
    let mut words = vec![base_folder.trim_end_matches('/')];
    words.extend(others.iter().flat_map(|prefix| ["--prefix", prefix.as_str()]));
    if base_folder.contains(':') {
        words.push("--overwrite");
    } else if environment != ENVIRONMENT_DEFAULT {
        words.extend(["-e", environment]);
    }
    format!("to make put, get, edit, import and export use one folder, run `holdfast init {}`", words.join(" "))
}

/// Replaces a file atomically, without following a symbolic link from the checkout.
fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = tempfile::Builder::new().permissions(Permissions::from_mode(0o666)).tempfile_in(".")?;
    file.write_all(text.as_bytes())?;
    file.persist(path)?;
    Ok(())
}
