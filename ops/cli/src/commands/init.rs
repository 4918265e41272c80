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
    secret_path::{folder, may_be_environment, project_folder, relative},
    settings::{OVERRIDE_FILE, PROJECT_FILE, PROJECT_HEADER, ProjectFile, Session},
};

const EXAMPLES: &str = r#"Examples:
  holdfast init shop
  holdfast init shop/api --shared shop/shared
  holdfast init --require DATABASE_URL,STRIPE_KEY
  holdfast init --upgrade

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
It needs version 3, as do shared, required and [variables]. Earlier versions have `prefixes` in place of `shared`.
`holdfast session start --help` explains ttl, policies, cache_ttl and [[template]]. For a new cluster, see `holdfast operator init`."#;

/// The profile's environment is not used, because it may be production, and the file applies to everyone who clones the
/// repository.
const ENVIRONMENT_DEFAULT: &str = "development";
const VERSION_1: &str = " (version 1)";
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
    /// Folders whose secrets the project gets too; later ones hide earlier ones. Writes version 3, or adds to an existing file.
    #[arg(long, value_name = "FOLDER", num_args = 1..)]
    shared: Vec<String>,
    /// Variables without which the program must not start. Writes version 3, or adds to an existing file.
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    require: Vec<String>,
    /// Convert the existing file to version 3, and keep its settings and comments.
    #[arg(long, conflicts_with = "overwrite")]
    upgrade: bool,
    /// A folder for `run` only, in a file that 0.5.0 can read; later ones override earlier ones. Prefer --shared.
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["shared", "require", "upgrade"])]
    prefix: Vec<String>,
    /// Replace the file if it exists.
    #[arg(long)]
    overwrite: bool,
}

impl Init {
    pub(crate) fn run(self, session: &Session) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        let mut folders = self.folder.iter().chain(&self.other_folders).chain(&self.shared).chain(&self.prefix);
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
        if self.upgrade || !self.shared.is_empty() || !self.require.is_empty() {
            self.write_version_3(session, environment, base_folder)
        } else {
            self.write_earlier_version(session, environment, base_folder)
        }
    }

    /// Writes a new file, or converts and extends the existing one.
    fn write_version_3(&self, session: &Session, environment: &str, base_folder: Option<String>) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        let additions = self.additions(base_folder)?;
        let here = std::env::current_dir()?;
        // Without a folder, the command is about the project that applies here, which may start in a parent directory.
        let existing = ProjectFile::find_root(&here).filter(|root| !self.overwrite && (self.folder.is_none() || *root == here));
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
            (None, Some(base_folder)) => render(environment, Some(base_folder), &[]),
            (None, None) => {
                let hint = "name it before the options, as in `holdfast init shop/api --shared shop/shared`";
                return Err(Failure::usage(what, "a new project needs a folder of its own", hint));
            }
        };
        let text = upgrade::to_version_3(root, &old, &additions)?;
        let file = ProjectFile::parse(root, &text)?;
        if text != old {
            replace(&path, &text).map_err(|error| Failure::io(what, &error))?;
        }
        match gitignore::add_override(root) {
            Ok(true) => session.out.note(&format!("added {OVERRIDE_FILE}, the file for your personal values, to .gitignore")),
            Ok(false) => {}
            Err(error) => session.out.warn(&format!("cannot add {OVERRIDE_FILE} to .gitignore: {error}. Add that line yourself")),
        }
        before.iter().flat_map(upgrade::consequences).for_each(|note| session.out.note(note));
        let name = if root == here { PROJECT_FILE.to_owned() } else { path.display().to_string() };
        let verb = if text == old { "nothing to change in" } else { "wrote" };
        report(session, &path, &file, &format!("{verb} {name}"))
    }

    fn additions(&self, base_folder: Option<String>) -> Result<Additions, Failure> {
        let invalid = |why: &str, hint: &str| Failure::usage(format!("cannot write {PROJECT_FILE}"), why, hint);
        let shared = self.shared.iter().map(|text| project_folder(text)).collect::<Option<_>>();
        let shared =
            shared.ok_or_else(|| invalid("--shared is not a folder", "name one such as shop/shared/, without an environment"))?;
        // The argument is not quoted, because it may be NAME=value.
        if !self.require.iter().all(|name| is_variable(name)) {
            return Err(invalid("--require is not a variable name", "use letters, digits and _, as in DATABASE_URL"));
        }
        Ok(Additions { folder: base_folder, shared, required: self.require.clone() })
    }

    /// Writes a file that 0.5.0 can read.
    fn write_earlier_version(&self, session: &Session, environment: &str, base_folder: Option<String>) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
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
            return Err(Failure::new(Exit::Conflict, what, "it exists already").hint(OVERWRITE_HINT));
        }
        if self.overwrite || !matches_old(&text) {
            replace(&path, &text).map_err(|error| Failure::io(what, &error))?;
        }
        let mut document = json!({ "file": path.to_string_lossy(), "environment": environment, "prefixes": prefixes });
        if let Some(base_folder) = base_folder {
            document["folder"] = json!(base_folder);
            if !prefixes.is_empty() {
                session.out.note("only `run` uses --prefix; after `holdfast init --upgrade`, export, ls, get and diff do too");
            }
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

fn report(session: &Session, path: &Path, file: &ProjectFile, result: &str) -> Result<(), Failure> {
    let document = json!({
        "file": path.to_string_lossy(),
        "version": file.version,
        "environment": file.environment,
        "folder": file.folder,
        "shared": file.shared,
        "required": file.required,
    });
    let own = file.folder.as_deref().unwrap_or_default();
    let mut lines = vec![format!("{result}: commands here use the folder {own} in {}", file.environment)];
    for (title, list) in [("shared", &file.shared), ("required", &file.required)] {
        lines.extend((!list.is_empty()).then(|| format!("{title}: {}", list.join(", "))));
    }
    session.out.done(&document, &lines.join("\n"))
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
pub(super) fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let mut file = tempfile::Builder::new().permissions(Permissions::from_mode(0o666)).tempfile_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.persist(path)?;
    Ok(())
}
