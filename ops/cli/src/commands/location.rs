//! An argument that names a secret, a folder or a whole environment.

use std::{collections::BTreeMap, fmt};

use proto_client::{Client, v1};
use tonic::Code;

use super::{all_below, folder, permissions::has_permission};
pub(super) use crate::resolver::environments;
use crate::{
    exit::{ErrorContext, Exit, Failure},
    resolver::{self, Purpose},
    secret_path::may_be_environment,
    settings::Session,
};

/// An environment and a path in it. The path of a folder is empty or ends in `/`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) environment: String,
    pub(super) path: String,
}

impl Location {
    /// Reads `ENVIRONMENT`, `ENVIRONMENT:PATH` or `PATH`. In a project, `ENVIRONMENT` means the project's folder there.
    pub(super) async fn parse(session: &Session, client: &Client, text: &str) -> Result<Location, Failure> {
        if let Some(whole) = Location::find_project(session, client, text).await? {
            return Ok(whole);
        }
        resolver::resolve_readable(session, client, text).await.map(|(environment, path)| Location { environment, path })
    }

    /// Like [`Location::parse`], for an argument that must be a folder, and so is never a variable.
    pub(super) async fn parse_folder(session: &Session, client: &Client, text: &str) -> Result<Location, Failure> {
        Ok(Location::resolve(session, client, text, Purpose::Lookup).await?.to_folder())
    }

    /// Resolves the location to open in an editor. It need not exist yet.
    pub(super) async fn for_editor(session: &Session, client: &Client, text: Option<&str>) -> Result<Location, Failure> {
        let Some(text) = text else {
            return resolver::default_folder(session).map(|(environment, path)| Location { environment, path });
        };
        if let Some(whole) = Location::find_project(session, client, text).await? {
            return Ok(whole);
        }
        let target = resolver::resolve_write(session, client, text, Purpose::Prompt, "edit").await?;
        Ok(Location { environment: target.environment, path: target.path })
    }

    /// Like [`Location::parse`], without variables. For [`Purpose::Folder`], `ENVIRONMENT` always means the whole environment.
    pub(super) async fn resolve(session: &Session, client: &Client, text: &str, purpose: Purpose) -> Result<Location, Failure> {
        let whole = match purpose {
            Purpose::Folder => Location::find_environment(client, text).await?,
            _ => Location::find_project(session, client, text).await?,
        };
        if let Some(whole) = whole {
            session.check_named_environment(&whole.environment)?;
            return Ok(whole);
        }
        let (environment, path) = resolver::resolve(session, client, text, purpose).await?;
        Ok(Location { environment, path })
    }

    /// Returns the project's folder in the environment named `text`, if that exists. Outside a project, it is the root.
    async fn find_project(session: &Session, client: &Client, text: &str) -> Result<Option<Location>, Failure> {
        let Some(whole) = Location::find_environment(client, text).await? else { return Ok(None) };
        session.check_named_environment(&whole.environment)?;
        Ok(Some(Location { path: session.project_folder()?.unwrap_or_default(), ..whole }))
    }

    /// Returns the root of the environment named `text`, if it exists.
    pub(super) async fn find_environment(client: &Client, text: &str) -> Result<Option<Location>, Failure> {
        if text.is_empty() || text == "/" {
            let hint = "name a secret, a folder or an environment";
            return Err(Failure::usage("an empty path was given", "it may come from an unset variable", hint));
        }
        let exists = may_be_environment(text) && environments(client).await?.iter().any(|env| env.name == text);
        Ok(exists.then(|| Location { environment: text.to_owned(), path: String::new() }))
    }

    pub(super) fn is_folder(&self) -> bool {
        self.path.is_empty() || self.path.ends_with('/')
    }

    pub(super) fn to_folder(&self) -> Location {
        Location { environment: self.environment.clone(), path: folder(&self.path) }
    }

    /// The full path of a name that [`Location::list`] returned.
    pub(super) fn join(&self, name: &str) -> String {
        format!("{}{name}", self.path)
    }

    /// Whether this is a folder, even if it was typed without its slash. A secret of the same name takes precedence.
    pub(super) async fn resolves_to_folder(&self, client: &Client) -> Result<bool, Failure> {
        if self.is_folder() {
            return Ok(true);
        }
        if has_permission(client, &self.environment, &self.path, "list").await? && !self.list(client, false).await?.is_empty() {
            return Ok(false);
        }
        match self.to_folder().list(client, false).await {
            Err(failure) if failure.exit == Exit::Denied => Ok(false),
            listed => Ok(!listed?.is_empty()),
        }
    }

    /// Lists the secrets at this location, by path relative to the folder. For a single secret, that path is empty.
    pub(super) async fn list(&self, client: &Client, with_deleted: bool) -> Result<BTreeMap<String, v1::SecretSummary>, Failure> {
        let found = if self.is_folder() {
            all_below(client, &self.environment, &self.path, with_deleted).await?
        } else {
            let request = v1::HistoryRequest { environment: self.environment.clone(), path: self.path.clone() };
            match client.secrets().history(request).await {
                Err(error) if error.code == Code::NotFound => Vec::new(),
                result => Vec::from_iter(result.context(|| format!("find {self}"))?.secret),
            }
        };
        let wanted = found.into_iter().filter(|secret| with_deleted || !secret.deleted);
        Ok(wanted.filter_map(|secret| Some((secret.path.strip_prefix(&self.path)?.to_owned(), secret))).collect())
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}{}", self.environment, if self.path.is_empty() { "" } else { ":" }, self.path)
    }
}
