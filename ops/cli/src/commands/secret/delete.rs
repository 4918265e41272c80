//! `holdfast secret delete`, `undelete` and `destroy`.

use clap::Args;
use proto_client::{
    ClientError,
    v1::{self, proposed_item::Change},
};
use serde_json::json;

use super::bulk_delete::{self, DeleteMode};
use proto_client::ObjectKind;

use crate::{
    commands::{
        change::{Proposal, item},
        resolve_existing,
    },
    exit::{Cause, ErrorContext, Failure},
    numbers,
    resolver::{Write, Writes},
    risk::{self, Risk},
    settings::Session,
};

/// Selects versions of one secret.
#[derive(Args)]
struct Versions {
    /// The versions, separated by commas (default: the newest).
    #[arg(long, value_name = "VERSIONS", value_delimiter = ',', conflicts_with = "all", value_parser = numbers::parse_version)]
    versions: Vec<u64>,
    /// Every version.
    #[arg(long)]
    all: bool,
}

impl Versions {
    fn request(&self, environment: &str, path: &str) -> v1::VersionsRequest {
        let environment = environment.to_owned();
        let path = path.to_owned();
        v1::VersionsRequest { environment, path, versions: self.versions.clone(), all: self.all }
    }

    fn to_proposed(&self) -> v1::ProposedVersions {
        v1::ProposedVersions { versions: self.versions.clone(), all: self.all }
    }

    fn is_explicit(&self) -> bool {
        self.all || !self.versions.is_empty()
    }

    fn describe(&self, path: &str) -> String {
        match self.versions.as_slice() {
            _ if self.all => format!("all versions of {path}"),
            [] => format!("the newest version of {path}"),
            versions => format!("{} of {path}", format_versions(versions)),
        }
    }

    fn report(
        &self,
        session: &Session,
        verb: &str,
        past_tense: &str,
        path: &str,
        response: Result<v1::VersionsResponse, ClientError>,
    ) -> Result<(), Failure> {
        let response = response.context(|| format!("{verb} {}", self.describe(path)))?;
        response.warning.iter().chain(&response.copies).for_each(|warning| session.out.warn(warning));
        let mut document = json!({ "path": path, "versions": response.versions, "index": response.index });
        if !response.copies.is_empty() {
            document["copies"] = json!(response.copies);
        }
        let versions = format_versions(&response.versions);
        session.out.done(&document, &format!("{past_tense} {versions} of {path} (record {})", response.index))
    }
}

fn format_versions(versions: &[u64]) -> String {
    versions.iter().map(|version| format!("v{version}")).collect::<Vec<_>>().join(", ")
}

/// Secrets that are changed together.
#[derive(Args)]
pub(super) struct PathSelection {
    /// Paths of the secrets; several are changed together.
    #[arg(required = true, value_name = "PATH")]
    pub(super) paths: Vec<String>,
    /// Include everything below these folders.
    #[arg(short, long, short_alias = 'R', conflicts_with_all = ["versions", "all"])]
    pub(super) recursive: bool,
}

impl PathSelection {
    /// Returns the path if a single secret is selected, or `None` for several paths or `--recursive`.
    fn single_path(&self, versions: &Versions) -> Result<Option<&str>, Failure> {
        match self.paths.as_slice() {
            [path] if !self.recursive && path.ends_with('/') => {
                let next = format!("add -r to include everything below it: `holdfast ls -r {path}` shows those secrets");
                Err(Failure::usage(format!("{path} is a folder"), "without -r the path must name a single secret", next))
            }
            [path] if !self.recursive => Ok(Some(path)),
            _ if versions.is_explicit() => {
                let why = "--versions and --all apply to a single secret";
                Err(Failure::usage("cannot choose versions of several secrets", why, "name one path"))
            }
            _ => Ok(None),
        }
    }
}

/// Soft-deletes versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast rm db/password
  holdfast rm db/password api/key --yes
  holdfast rm -r app/ --dry-run
  holdfast rm -rf app/
  holdfast secret delete db/password --versions v2,v3

Several secrets are listed first and deleted atomically, up to 128 at once. `holdfast secret undelete` restores them.")]
pub(crate) struct Delete {
    #[command(flatten)]
    chosen: PathSelection,
    #[command(flatten)]
    versions: Versions,
    /// Only show what would be deleted.
    #[arg(long, conflicts_with_all = ["versions", "all"])]
    dry_run: bool,
    /// Skip the confirmation, as with --yes.
    #[arg(short, long, hide = true)]
    force: bool,
    #[command(flatten)]
    proposal: Proposal,
}

impl Delete {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Some(path) = self.chosen.single_path(&self.versions)?.filter(|_| !self.dry_run) else {
            let mode = match (self.dry_run, self.force || session.yes) {
                (true, _) => DeleteMode::DryRun,
                (false, true) => DeleteMode::Force,
                (false, false) => DeleteMode::Confirm,
            };
            return bulk_delete::delete(session, &client, &self.chosen, mode, &self.proposal).await;
        };
        let (environment, path) = resolve_existing(session, &client, path).await?;
        if self.proposal.propose {
            let item = item(&path, None, Change::Delete(self.versions.to_proposed()));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let response = client.secrets().delete(self.versions.request(&environment, &path)).await;
        let deleted = self.versions.report(session, "delete", "deleted", &path, response);
        let next = "run `holdfast ls` to see what exists; to delete a folder, add -r";
        deleted.map_err(|failure| failure.hint_for(&Cause::Missing(ObjectKind::Secret), next))?;
        Writes::new(&environment, [Write::at(&path)]).report_deletion(session, &client).await;
        Ok(())
    }
}

/// Restores soft-deleted versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret undelete db/password --all
  holdfast secret undelete -r app/")]
pub(crate) struct Undelete {
    #[command(flatten)]
    chosen: PathSelection,
    #[command(flatten)]
    versions: Versions,
    #[command(flatten)]
    proposal: Proposal,
}

impl Undelete {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Some(path) = self.chosen.single_path(&self.versions)? else {
            return bulk_delete::undelete(session, &client, &self.chosen, &self.proposal).await;
        };
        let (environment, path) = resolve_existing(session, &client, path).await?;
        Writes::new(&environment, [Write::at(&path)]).check_restore(session, &client).await?;
        if self.proposal.propose {
            let item = item(&path, None, Change::Undelete(self.versions.to_proposed()));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let response = client.secrets().undelete(self.versions.request(&environment, &path)).await;
        self.versions.report(session, "undelete", "undeleted", &path, response)?;
        Writes::new(&environment, [Write::restored(&environment, &path)]).warn(session, &client).await;
        Ok(())
    }
}

/// Permanently destroys versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret destroy db/password --versions 1
  holdfast secret destroy db/password --all --yes")]
pub(crate) struct Destroy {
    /// Path of the secret.
    path: String,
    /// All versions of everything in this folder.
    #[arg(short, long, short_alias = 'R', conflicts_with = "versions")]
    recursive: bool,
    #[command(flatten)]
    versions: Versions,
    #[command(flatten)]
    proposal: Proposal,
}

impl Destroy {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        if self.recursive {
            return super::destroy::destroy_folder(session, &client, &self.path, &self.proposal).await;
        }
        let (environment, path) = resolve_existing(session, &client, &self.path).await?;
        if path.ends_with('/') {
            let why = "without -r the path must name a single secret";
            return Err(Failure::usage(format!("{path} is a folder"), why, "add -r to destroy everything below it"));
        }
        if self.proposal.propose {
            let item = item(&path, None, Change::Destroy(self.versions.to_proposed()));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let request = self.versions.request(&environment, &path);
        risk::confirm(session, &Risk::Loss(format!("Permanently destroy {} in {environment}?", self.versions.describe(&path))))?;
        let response = client.secrets().destroy(request).await;
        self.versions.report(session, "destroy", "destroyed", &path, response)
    }
}
