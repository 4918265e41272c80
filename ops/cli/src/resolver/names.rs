//! The names of a project's variables, for commands that must also work without the list permission.

use std::sync::Arc;

use futures::future::try_join_all;
use proto_client::Client;

use crate::{
    delivery::{Folder, Listing, Reader},
    exit::Failure,
    permissions::may_list_below,
    project_view::{ProjectView, Variable, VariableList},
    secret_path::folder,
    settings::Session,
    transfer::join_truncated,
};

/// A project's view in one environment, with its variables.
pub(crate) struct ProjectNames {
    pub(crate) view: Arc<ProjectView>,
    /// It has the listings, so reading a variable needs no further one.
    pub(crate) reader: Reader,
    pub(crate) list: VariableList,
    /// The project's folders, lowest precedence first.
    pub(super) folders: Vec<Folder>,
    /// The folders that the caller may not list, which count as empty.
    unlisted: Vec<Folder>,
}

/// Whether a project file applies, so that a write may change its variables.
pub(crate) fn has_variables(session: &Session) -> bool {
    session.project_root().is_some()
}

impl ProjectNames {
    /// Lists the folders of the project. `None` outside a project.
    pub(crate) async fn load(session: &Session, client: &Client, environment: &str) -> Result<Option<ProjectNames>, Failure> {
        let session = session.clone().with_environment(environment);
        let Some(view) = session.project_view()? else { return Ok(None) };
        let mut reader = Reader::online(&session, client);
        let mut folders = Vec::new();
        for text in view.file.folders() {
            let (environment, path) = reader.locate(&text).await?;
            folders.push(Folder { environment, prefix: folder(&path) });
        }
        // Test the permission first, because a denied listing may raise an alert.
        let allowed = try_join_all(folders.iter().map(|at| may_list_below(client, &at.environment, &at.prefix))).await?;
        let unlisted: Vec<Folder> =
            folders.iter().zip(allowed).filter(|(_, allowed)| !allowed).map(|(at, _)| at.clone()).collect();
        reader.snapshot.folders.extend(unlisted.iter().map(|at| (at.clone(), Listing { paths: Vec::new(), read_at_ms: 0 })));
        let list = view.list(&mut reader).await?;
        Ok(Some(ProjectNames { view, reader, list, folders, unlisted }))
    }

    /// Like [`ProjectNames::load`], to look up a name. `None` if the project has no folder of its own, or if that cannot be
    /// listed, because any of its secrets may hide a shared one. Also `None` if a folder is in another environment, in which a
    /// variable's path would mean another secret.
    pub(crate) async fn for_lookup(
        session: &Session,
        client: &Client,
        environment: &str,
    ) -> Result<Option<ProjectNames>, Failure> {
        let loaded = ProjectNames::load(session, client, environment).await?;
        let loaded = loaded
            .filter(|names| names.view.file.folder.is_some() && names.folders.iter().all(|at| at.environment == environment));
        let names = loaded.filter(|names| names.folders.last().is_some_and(|own| !names.unlisted.contains(own)));
        if let Some(names) = names.as_ref().filter(|names| !names.unlisted.is_empty()) {
            let folders = join_truncated(&Vec::from_iter(names.unlisted.iter().map(|at| &at.prefix)));
            session.out.note(&format!("you may not list {folders} in {environment}, so variables from there are not considered"));
        }
        Ok(names)
    }

    /// The variable that `name` means in any spelling, with its own name.
    pub(crate) fn variable(&self, name: &str) -> Option<(&String, &Variable)> {
        self.list.find(name)
    }

    /// The folders that the caller may list, highest precedence first.
    pub(super) fn listed_folders(&self) -> impl Iterator<Item = &Folder> {
        self.folders.iter().rev().filter(|at| !self.unlisted.contains(at))
    }

    /// The paths of the live secrets of all folders.
    pub(super) fn paths(&self) -> impl Iterator<Item = &str> {
        self.reader.snapshot.folders.values().flat_map(|listing| &listing.paths).map(String::as_str)
    }

    /// Whether a live secret has exactly this path.
    pub(crate) fn has_secret(&self, path: &str) -> bool {
        self.paths().any(|listed| listed == path)
    }

    /// Whether there are secrets below this path.
    pub(crate) fn has_folder(&self, path: &str) -> bool {
        let prefix = folder(path);
        self.paths().any(|listed| listed.starts_with(&prefix))
    }

    /// How to type `path` in a suggested command, so that it keeps this environment.
    pub(super) fn argument(&self, session: &Session, path: &str) -> String {
        let environment = &self.view.environment;
        let is_default = session.environment_flag().is_none() && session.environment().is_ok_and(|own| own == *environment);
        if is_default { path.to_owned() } else { format!("{environment}:{path}") }
    }
}
