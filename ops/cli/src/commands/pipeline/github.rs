//! Exports secrets to the later steps of a GitHub Actions job, after instructing the runner to mask them.

use std::{
    fmt::Write as _,
    fs::OpenOptions,
    io::Write as _,
    path::{Path, PathBuf},
};

use zeroize::Zeroizing;

use super::{step::Secrets, store};
use crate::{exit::Failure, masking::line_masks, output::Output};

const RUNNER_FILES: [&str; 4] = ["GITHUB_ENV", "GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STATE"];

/// The runner's files for the current step.
pub(super) struct Files {
    variables: PathBuf,
    outputs: Option<PathBuf>,
}

impl Files {
    pub(super) fn find() -> Result<Files, Failure> {
        let path = |name| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
        // Outside GitHub Actions, the commands that mask the values would print them.
        let variables = path("GITHUB_ENV").filter(|_| path("GITHUB_ACTIONS").is_some());
        let not_github = || {
            Failure::usage("cannot export to GitHub Actions", "this is not a step of a GitHub job", "use `holdfast pipeline run`")
        };
        Ok(Files { variables: variables.ok_or_else(not_github)?, outputs: path("GITHUB_OUTPUT") })
    }

    pub(super) fn export(&self, out: &Output, secrets: &Secrets, run: u64) -> Result<(), Failure> {
        let mut assignments = Zeroizing::new(String::new());
        for (name, value) in secrets.variables.iter() {
            let next = "leave it out with --only, and give it to one step with `holdfast pipeline run`";
            if store::affects_run_lookup(name) || name.starts_with("HOLDFAST_") || RUNNER_FILES.contains(&name) {
                return Err(Failure::usage(format!("cannot export {name}"), "it would change how later steps work", next));
            }
            let text = std::str::from_utf8(value)
                .map_err(|_| Failure::usage(format!("cannot export {name}"), "its value is not text", next))?;
            // A random delimiter, so that no value can close the block early and set another variable.
            let delimiter = format!("holdfast_{}", uuid::Uuid::new_v4().simple());
            let _ = writeln!(assignments, "{name}<<{delimiter}\n{text}\n{delimiter}");
        }
        out.raw(mask_commands(&secrets.masked).as_bytes())?;
        append(&self.variables, &assignments)?;
        self.outputs.as_ref().map_or(Ok(()), |file| append(file, &format!("run-id={run}\n")))
    }
}

fn mask_commands(values: &[Zeroizing<Vec<u8>>]) -> Zeroizing<String> {
    let mut commands = Zeroizing::new(String::new());
    for form in line_masks(values) {
        let _ = writeln!(commands, "::add-mask::{}", form.replace('%', "%25"));
    }
    commands
}

fn append(path: &Path, text: &str) -> Result<(), Failure> {
    let written = OpenOptions::new().append(true).open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))
}
