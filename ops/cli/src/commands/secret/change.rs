//! `holdfast secret rollback`, `copy` and `move`: changes that never open a value.

use clap::Args;
use proto_client::{Client, v1};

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

/// From where, to where, and when.
#[derive(Args)]
struct Route {
    /// The existing path.
    from: String,
    /// The new path; it must not hold a secret, unless a copy uses --if-version.
    to: String,
    /// For a copy: overwrite the secret at the new path if this is its newest version.
    #[arg(long, value_name = "VERSION", value_parser = numbers::version)]
    if_version: Option<u64>,
}

impl Route {
    /// The environment is that of the source; the target may name it, too.
    async fn request(&self, session: &Session, client: &Client) -> Result<v1::CopyRequest, Failure> {
        let (environment, from) = located(session, client, &self.from).await?;
        let (place, to) = located(session, client, &self.to).await?;
        if place != environment && self.to != to {
            let why = format!("{} is in {environment}, and {} in {place}", self.from, self.to);
            let next = "`holdfast promote plan` copies values from one environment to another";
            return Err(Failure::usage("a secret cannot be copied or moved to another environment", why, next));
        }
        let expect = Expect { if_absent: false, if_version: self.if_version }.message();
        Ok(v1::CopyRequest { environment, from, to, expect })
    }
}

/// Copies the newest version.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast secret copy db/password db/password-old")]
pub(crate) struct Copy {
    #[command(flatten)]
    route: Route,
}

impl Copy {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let request = self.route.request(session, &client).await?;
        let answer = client.secrets().copy(request.clone()).await;
        let answer = answer.doing(|| format!("copy {} to {}", request.from, request.to))?;
        wrote(session, &request.to, &request.environment, &answer)
    }
}

/// Moves a secret with all its versions.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast secret move db/password databases/main/password")]
pub(crate) struct Move {
    #[command(flatten)]
    route: Route,
}

impl Move {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let request = self.route.request(session, &client).await?;
        let answer = client.secrets().r#move(request.clone()).await;
        let answer = answer.doing(|| format!("move {} to {}", request.from, request.to))?;
        wrote(session, &request.to, &request.environment, &answer)
    }
}
