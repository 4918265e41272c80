//! `holdfast secret rollback`.

use clap::Args;
use proto_client::v1::{self, proposed_item::Change};

use super::{Expect, wrote};
use crate::{
    commands::{
        change::{Proposal, item},
        located,
    },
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
    #[command(flatten)]
    proposal: Proposal,
}

impl Rollback {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = located(session, &client, &self.path).await?;
        let expect = Expect { if_absent: false, if_version: self.if_version }.message();
        if self.proposal.propose {
            let item = item(&path, expect, Change::RollbackTo(self.version));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let request =
            v1::RollbackRequest { environment: environment.clone(), path: path.clone(), to_version: self.version, expect };
        let answer = client.secrets().rollback(request).await;
        let answer = answer.doing(|| format!("roll {path} back to v{}", self.version))?;
        wrote(session, &path, &environment, &answer)
    }
}
