//! `holdfast secret rollback`.

use clap::Args;
use proto_client::{
    Client,
    v1::{self, proposed_item::Change},
};

use super::{Expect, report_write, state};
use crate::{
    commands::{
        change::{Proposal, item},
        resolve_existing,
    },
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::time,
    resolver::{StoredValue, Write, Writes},
    settings::Session,
};

/// Makes a new version with the value of an older one.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret rollback db/password
  holdfast secret rollback db/password 3 --if-version 5")]
pub(crate) struct Rollback {
    /// Path of the secret.
    path: String,
    /// The version to restore (default: the previous one).
    #[arg(value_parser = numbers::parse_version)]
    version: Option<u64>,
    /// Write only if this is the newest version (check-and-set).
    #[arg(long, value_name = "VERSION", value_parser = numbers::parse_version)]
    if_version: Option<u64>,
    #[command(flatten)]
    proposal: Proposal,
}

impl Rollback {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_existing(session, &client, &self.path).await?;
        let (version, if_version) = match self.version {
            Some(version) => (version, self.if_version),
            None => {
                let (previous, newest) = self.last_two_versions(&client, &environment, &path).await?;
                session.out.note(&format!("the version to restore is v{previous}"));
                (previous, self.if_version.or(Some(newest)))
            }
        };
        let restored = StoredValue { environment: &environment, path: &path, version };
        Writes::new(&environment, [Write::of_stored(&path, restored)]).check(session, &client, None).await?;
        let expect = Expect { if_absent: false, if_version }.to_proto();
        if self.proposal.propose {
            let item = item(&path, expect, Change::RollbackTo(version));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let request = v1::RollbackRequest { environment: environment.clone(), path: path.clone(), to_version: version, expect };
        let response = client.secrets().rollback(request).await;
        let response = response.context(|| format!("roll {path} back to v{version}"))?;
        report_write(session, &path, &environment, &response)
    }

    /// Returns the previous and the newest version number. Fails if the previous version is deleted, destroyed or expired,
    /// instead of skipping or reviving it: the user must then name a version.
    async fn last_two_versions(&self, client: &Client, environment: &str, path: &str) -> Result<(u64, u64), Failure> {
        let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
        let mut versions =
            client.secrets().history(request).await.context(|| format!("find the previous version of {path}"))?.versions;
        versions.sort_by_key(|version| version.version);
        let what = format!("cannot roll {path} back");
        let arguments = format!("{} -e {environment}", self.path);
        let choose = format!("name one of the versions that `holdfast history {arguments}` shows");
        let (why, next) = match versions.as_slice() {
            [.., newest] if newest.state() == v1::VersionState::Deleted => {
                ("it is deleted".to_owned(), format!("run `holdfast undelete {arguments}`, or {choose}"))
            }
            [] | [_] => return Err(Failure::new(Exit::NotFound, what, "it has no earlier version")),
            [.., previous, _] if previous.state() != v1::VersionState::Live => {
                (format!("v{} is {}", previous.version, state(previous)), choose)
            }
            [.., previous, _] if time::has_passed(previous.expires_at_ms) => {
                (format!("v{} has expired", previous.version), choose)
            }
            [.., previous, newest] => return Ok((previous.version, newest.version)),
        };
        Err(Failure::new(Exit::Conflict, what, why).hint(next))
    }
}
