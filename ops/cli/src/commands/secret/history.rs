//! `holdfast secret history`: lists the versions of a secret, without values.

use clap::Args;
use proto_client::v1;
use serde_json::json;
use tonic::Code;

use super::{state, summary_to_json, version_to_json};
use crate::{
    commands::resolve_existing,
    exit::{ErrorContext, Failure},
    numbers::split_version,
    output::{table, time},
    settings::Session,
};

/// Shows versions.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast secret history db/password\n  holdfast secret history db/password -o json")]
pub(crate) struct History {
    /// Path of the secret.
    path: String,
}

impl History {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_existing(session, &client, &self.path).await?;
        let request = |path: &str| v1::HistoryRequest { environment: environment.clone(), path: path.to_owned() };
        let mut response = client.secrets().history(request(&path)).await;
        let is_missing = response.as_ref().is_err_and(|error| error.code == Code::NotFound);
        // The audit log writes versions as `PATH@vN`. A secret with that literal path takes precedence.
        if let Some((path, _)) = split_version(&path).filter(|_| is_missing) {
            response = client.secrets().history(request(path)).await;
        }
        let response = response.context(|| format!("read the history of {}", self.path))?;
        let versions: Vec<_> = response.versions.iter().map(version_to_json).collect();
        let secret = response.secret.as_ref().map(summary_to_json);
        session.out.show(&json!({ "secret": secret, "versions": versions, "index": response.index }), |out| {
            let row = |version: &v1::Version| {
                [
                    format!("v{}", version.version),
                    state(version).to_owned(),
                    time::local(version.created_at_ms),
                    version.created_by.clone(),
                    time::local(version.expires_at_ms),
                    version.size_bytes.to_string(),
                    version.index.to_string(),
                ]
            };
            let titles = ["VERSION", "STATE", "CREATED", "BY", "EXPIRES", "BYTES", "RECORD"];
            table::rows(out, &titles, response.versions.iter().map(row))
        })
    }
}
