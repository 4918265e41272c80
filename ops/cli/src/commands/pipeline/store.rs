//! Keeps a run between the steps of a job, in private files outside the workspace.

use std::{fs, path::PathBuf, time::Duration};

use proto_client::Token;
use serde::{Deserialize, Serialize};

use crate::{
    delivery::write_private,
    exit::Failure,
    input,
    output::document,
    settings::{Connection, state_home},
};

/// Variables that together distinguish a job from all others that share a home folder.
const JOB_VARIABLES: [&str; 11] = [
    "HOLDFAST_JOB_ID",
    "GITHUB_RUN_ID",
    "GITHUB_RUN_ATTEMPT",
    "GITHUB_JOB",
    "RUNNER_NAME",
    "RUNNER_TEMP",
    "CI_JOB_ID",
    "BUILDKITE_JOB_ID",
    "CIRCLE_WORKFLOW_JOB_ID",
    "CIRCLE_NODE_INDEX",
    "BUILD_TAG",
];
/// The maximum run TTL plus the maximum hold. Older files contain expired tokens, which a killed runner left behind.
const FILE_AGE_MAX: Duration = Duration::from_secs(48 * 60 * 60);

/// The saved state of a run, for later steps. `is_held` means that the run has failed, and keeps read access for debugging.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedRun {
    pub(super) id: u64,
    pub(super) pipeline: String,
    pub(super) environment: String,
    pub(super) read_folders: Vec<String>,
    #[serde(default)]
    pub(super) proxies: Vec<String>,
    pub(super) connection: Connection,
    pub(super) expires_at_ms: u64,
    pub(super) is_held: bool,
}

impl SavedRun {
    /// The runs of this job, the oldest first.
    pub(super) fn load_all() -> Result<Vec<SavedRun>, Failure> {
        let Some(folder) = folder() else { return Ok(Vec::new()) };
        let job = job_key();
        let mut records = Vec::new();
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();
            let age = entry.metadata().ok().and_then(|found| found.modified().ok()?.elapsed().ok());
            if age > Some(FILE_AGE_MAX) {
                let _ = fs::remove_file(path);
            } else if name.starts_with(&job) && path.extension().is_some_and(|extension| extension == "json") {
                let damaged = |_| Failure::usage(format!("cannot read {}", path.display()), "it is damaged", "delete it");
                records.push(serde_json::from_str::<SavedRun>(&input::read_text_file(&path)?).map_err(damaged)?);
            }
        }
        records.sort_by_key(|record| record.id);
        Ok(records)
    }

    pub(super) fn save(&self, token: &Token) -> Result<(), Failure> {
        write_private(&self.token_file()?, token.expose().as_bytes())?;
        write_private(&self.file("json")?, document::json(self).as_bytes())
    }

    pub(super) fn token(&self) -> Result<Token, Failure> {
        Ok(Token::parse(input::read_text_file(&self.token_file()?)?.as_str())?)
    }

    pub(super) fn token_file(&self) -> Result<PathBuf, Failure> {
        self.file("token")
    }

    /// Removes its files, if it has any.
    pub(super) fn remove_files(&self) {
        for path in ["json", "token"].map(|extension| self.file(extension)).into_iter().flatten() {
            let _ = fs::remove_file(path);
        }
    }

    fn file(&self, extension: &str) -> Result<PathBuf, Failure> {
        let no_folder =
            || Failure::usage("there is no place to keep the run", "neither XDG_STATE_HOME nor HOME is set", "set one of them");
        Ok(folder().ok_or_else(no_folder)?.join(format!("{}-{}-{}.{extension}", job_key(), self.pipeline, self.id)))
    }
}

/// Whether changing this variable would keep later steps from finding the job's runs.
pub(super) fn affects_run_lookup(variable: &str) -> bool {
    JOB_VARIABLES.contains(&variable) || ["HOME", "XDG_STATE_HOME"].contains(&variable)
}

/// Whether any variable that identifies the job is set.
pub(super) fn is_job_known() -> bool {
    JOB_VARIABLES.iter().any(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
}

fn folder() -> Option<PathBuf> {
    state_home().map(|home| home.join("pipeline-runs"))
}

fn job_key() -> String {
    let values = JOB_VARIABLES.map(|name| std::env::var(name).unwrap_or_default());
    blake3::hash(values.join("\0").as_bytes()).to_hex()[..16].to_owned()
}
