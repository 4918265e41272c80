//! `holdfast init`: writes the project file.

use std::{fs::Permissions, io::Write, os::unix::fs::PermissionsExt, path::Path};

use clap::Args;
use serde_json::json;

use super::{folder, may_be_environment};
use crate::{
    exit::{Exit, Failure},
    secret_path::relative,
    settings::{PROJECT_FILE, PROJECT_HEADER, Session},
};

const EXAMPLES: &str = r#"Examples:
  holdfast init --prefix shop/
  holdfast init -e staging --prefix shared/ --prefix shop/

It writes .holdfast.toml in this folder. Commit that file:

  environment = "development"       # for every command here and below
  prefixes = ["shared/", "shop/"]   # the folders that `run` passes on

The environment is development unless -e or HOLDFAST_ENV names another. `holdfast session start --help` has further settings.
The file cannot name a server, a CA or a token: `holdfast login URL` saves those. For a new cluster, see `holdfast operator init`."#;

/// Not the profile's, which may be production: the file is for everyone who clones the repository.
const ENVIRONMENT_DEFAULT: &str = "development";

/// Writes the project file.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Init {
    /// A folder whose secrets `run` passes on; a later one overrides an earlier one (default: the whole environment).
    #[arg(long, value_name = "FOLDER")]
    prefix: Vec<String>,
    /// Replace the file if it exists.
    #[arg(long)]
    overwrite: bool,
}

impl Init {
    pub(crate) fn run(self, session: &Session) -> Result<(), Failure> {
        let what = format!("cannot write {PROJECT_FILE}");
        let environment = session.given_environment().unwrap_or(ENVIRONMENT_DEFAULT);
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
        // JSON's strings and lists are valid TOML.
        let listed = if prefixes.is_empty() { String::new() } else { format!("prefixes = {}\n", json!(prefixes)) };
        let after_header = format!(": see `holdfast init --help`.\nenvironment = \"{environment}\"\n{listed}");
        let (text, text_of_0_4) =
            (format!("{PROJECT_HEADER} (version 1){after_header}"), format!("{PROJECT_HEADER}{after_header}"));
        let path = std::path::absolute(PROJECT_FILE)?;
        let is_same = path.is_file() && std::fs::read_to_string(&path).is_ok_and(|old| old == text || old == text_of_0_4);
        if !self.overwrite && !is_same && path.symlink_metadata().is_ok() {
            return Err(Failure::new(Exit::Conflict, what, "it exists already").next("edit it, or replace it with --overwrite"));
        }
        if self.overwrite || !is_same {
            replace(&path, &text).map_err(|error| Failure::io(what, &error))?;
        }
        let secrets = if prefixes.is_empty() { "all its secrets".to_owned() } else { prefixes.join(", ") };
        session.out.done(
            &json!({ "file": path.to_string_lossy(), "environment": environment, "prefixes": prefixes }),
            &format!("wrote {PROJECT_FILE}: commands here use {environment}, and `holdfast run` passes on {secrets}"),
        )
    }
}

/// Atomically, and without following a symbolic link that came with the checkout.
fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = tempfile::Builder::new().permissions(Permissions::from_mode(0o666)).tempfile_in(".")?;
    file.write_all(text.as_bytes())?;
    file.persist(path)?;
    Ok(())
}
