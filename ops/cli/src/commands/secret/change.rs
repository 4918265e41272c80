//! `holdfast secret rollback`.

use clap::Args;
use proto_client::v1;

use super::{Expect, wrote};
use crate::{
    commands::located,
    exit::{Doing, Failure},
    numbers,
    settings::Session,
};

/// Makes a new version with the value of an older one.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret rollback db/password v3
  holdfast secret rollback db/password 3 --if-version 5")]
pub(crate) struct Rollback {
    /// Path of the secret.
    path: String,
    /// The version whose value to restore.
    #[arg(value_parser = numbers::version)]
    version: u64,
    /// Write only if this is the newest version (check-and-set).
    #[arg(long, value_name = "VERSION", value_parser = numbers::version)]
    if_version: Option<u64>,
}

impl Rollback {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = located(session, &client, &self.path).await?;
        let request = v1::RollbackRequest {
            environment: environment.clone(),
            path: path.clone(),
            to_version: self.version,
            expect: Expect { if_absent: false, if_version: self.if_version }.message(),
        };
        let answer = client.secrets().rollback(request).await;
        let answer = answer.doing(|| format!("roll {path} back to v{}", self.version))?;
        wrote(session, &path, &environment, &answer)
    }
}
