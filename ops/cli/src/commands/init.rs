//! `holdfast init`: writes the project file.

mod document;
mod gitignore;
mod upgrade;

use std::{fs::Permissions, io::Write, os::unix::fs::PermissionsExt, path::Path};

use clap::Args;
use serde_json::json;

use self::upgrade::Additions;
use crate::{
    documents::env_lines::is_variable,
    exit::{Exit, Failure},
    input,
    resolver::check_text,
    secret_path::{may_be_environment, project_folder, shared_folder},
    settings::{ENVIRONMENT_DEFAULT, OVERRIDE_FILE, PROJECT_FILE, PROJECT_HEADER, PROJECT_VERSION, ProjectFile, Session},
};

const EXAMPLES: &str = r#"Examples:
  holdfast init shop
  holdfast init shop/api --shared shop/shared
  holdfast init --require DATABASE_URL,STRIPE_KEY

Commit the new .holdfast.toml. It contains no secret, and has these settings:

  version = 3
  environment = "development"   # unless -e names another
  folder = "shop/api/"          # the project's own secrets
  shared = ["shop/shared/"]     # later ones hide earlier ones
  required = ["DATABASE_URL"]   # for `run` and `check`
  env_files = ["secrets.env"]   # references, or plain text
  keep_case = false             # true: no upper-case names

  [variables]                   # composed from other variables
  DATABASE_URL = "postgres://app:${DB_PASSWORD|url}@db/shop"

Your own values go into .holdfast.local.env, as NAME=value lines. Do not commit that file.
`holdfast session start --help` explains ttl, policies, cache_ttl and [[template]]. For a new cluster, see `holdfast operator init`."#;

const OVERWRITE_HINT: &str = "edit it, add to it with --shared or --require, or replace it with --overwrite";

/// Writes the project file.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Init {
    /// The project's folder: `put KEY` then writes FOLDER/KEY.
    folder: Option<String>,
    /// Further folders, which are accepted only to suggest --shared.
    #[arg(hide = true)]
    other_folders: Vec<String>,
    /// Folders whose secrets the project gets too; later ones hide earlier ones. Adds to an existing file.
    #[arg(long, value_name = "FOLDER", num_args = 1..)]
    shared: Vec<String>,
    /// Variables without which the program must not start. Adds to an existing file.
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    require: Vec<String>,
    /// Save an older file in the current format, and keep its comments.
    #[arg(long, conflicts_with = "overwrite")]
    upgrade: bool,
    /// Replace the file if it exists.
    #[arg(long)]
    overwrite: bool,
}

impl Init {
    pub(crate) fn run(self, session: &Session) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        let mut folders = self.folder.iter().chain(&self.other_folders).chain(&self.shared);
        folders.try_for_each(|text| check_text(text))?;
        if let Some((own, others)) = self.other_folders.split_last() {
            let shared = Vec::from_iter(self.folder.iter().chain(others).map(String::as_str)).join(" ");
            let hint = format!("if {own} is the project's own, run `holdfast init {own} --shared {shared}`");
            return Err(Failure::usage(what, "a project has one folder of its own, and the others are shared", hint));
        }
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
        self.write(session, environment, base_folder)
    }

    /// Writes a new file, or converts and extends the existing one.
    fn write(&self, session: &Session, environment: &str, base_folder: Option<String>) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        let additions = self.additions(base_folder)?;
        let here = std::env::current_dir()?;
        // Options without a folder are about the project that applies here, which may start in a parent directory.
        let extends = self.folder.is_none() && (self.upgrade || !self.shared.is_empty() || !self.require.is_empty());
        let existing = ProjectFile::find_root(&here).filter(|root| !self.overwrite && (extends || *root == here));
        let root = existing.as_deref().unwrap_or(&here);
        let path = root.join(PROJECT_FILE);
        let before = existing.as_deref().map(ProjectFile::read).transpose()?;
        let old = match (&before, &additions.folder) {
            (Some(file), given) => {
                let names_environment =
                    session.environment_flag().is_some() || self.folder.as_ref().is_some_and(|text| text.contains(':'));
                let is_other_folder = given.is_some() && file.folder.is_some() && *given != file.folder;
                if is_other_folder || (names_environment && environment != file.environment) {
                    let why = "it exists already, with another folder or environment";
                    return Err(Failure::new(Exit::Conflict, what, why).hint(OVERWRITE_HINT));
                }
                input::read_text_file(&path)?.to_string()
            }
            (None, _) if !self.overwrite && path.symlink_metadata().is_ok() => {
                return Err(Failure::new(Exit::Conflict, what, "it exists already").hint(OVERWRITE_HINT));
            }
            (None, None) if extends && self.shared.is_empty() => {
                let hint = "name it before the options, as in `holdfast init shop/api --shared shop/shared`";
                return Err(Failure::usage(what, "a new project needs a folder of its own", hint));
            }
            (None, base_folder) => render(environment, base_folder.as_deref()),
        };
        let text = upgrade::rewrite(root, &old, &additions)?;
        let file = ProjectFile::parse(root, &text)?;
        let is_changed = before.is_none() || text != old;
        if is_changed {
            replace(&path, &text).map_err(|error| Failure::io(what, &error))?;
        }
        match gitignore::add_override(root) {
            Ok(true) => session.out.note(&format!("added {OVERRIDE_FILE}, the file for your personal values, to .gitignore")),
            Ok(false) => {}
            Err(error) => session.out.warn(&format!("cannot add {OVERRIDE_FILE} to .gitignore: {error}. Add that line yourself")),
        }
        before.iter().filter_map(upgrade::consequence).for_each(|note| session.out.note(note));
        let name = if root == here { PROJECT_FILE.to_owned() } else { path.display().to_string() };
        let verb = if is_changed { "wrote" } else { "nothing to change in" };
        report(session, &path, &file, &format!("{verb} {name}"))
    }

    fn additions(&self, base_folder: Option<String>) -> Result<Additions, Failure> {
        let invalid = |why: &str, hint: &str| Failure::usage(format!("cannot write {PROJECT_FILE}"), why, hint);
        let shared =
            self.shared.iter().map(|text| shared_folder(text).filter(|folder| !folder.ends_with(':'))).collect::<Option<_>>();
        let shared = shared.ok_or_else(|| invalid("--shared is not a folder", "name one such as shop/shared/"))?;
        // The argument is not quoted, because it may be NAME=value.
        if !self.require.iter().all(|name| is_variable(name)) {
            return Err(invalid("--require is not a variable name", "use letters, digits and _, as in DATABASE_URL"));
        }
        Ok(Additions { folder: base_folder, shared, required: self.require.clone() })
    }
}

fn report(session: &Session, path: &Path, file: &ProjectFile, result: &str) -> Result<(), Failure> {
    let document = json!({
        "file": path.to_string_lossy(),
        "version": PROJECT_VERSION,
        "environment": file.environment,
        "folder": file.folder,
        "shared": file.shared,
        "required": file.required,
    });
    let own = file.folder.as_ref().map(|folder| format!("the folder {folder} in ")).unwrap_or_default();
    let mut lines = vec![format!("{result}: commands here use {own}{}", file.environment)];
    for (title, list) in [("shared", &file.shared), ("required", &file.required)] {
        lines.extend((!list.is_empty()).then(|| format!("{title}: {}", list.join(", "))));
    }
    session.out.done(&document, &lines.join("\n"))?;
    if !file.has_variables() {
        session.out.note("`holdfast run` needs a folder: add one with `holdfast init FOLDER`");
    }
    Ok(())
}

fn render(environment: &str, base_folder: Option<&str>) -> String {
    let folder = base_folder.map(|folder| format!("folder = \"{folder}\"\n")).unwrap_or_default();
    format!(
        "{PROJECT_HEADER}: see `holdfast init --help`.\nversion = {PROJECT_VERSION}\n{folder}environment = \"{environment}\"\n"
    )
}

/// Replaces a file atomically, without following a symbolic link from the checkout.
pub(super) fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let mut file = tempfile::Builder::new().permissions(Permissions::from_mode(0o666)).tempfile_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.persist(path)?;
    Ok(())
}
