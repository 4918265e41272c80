//! The source and the target of a move or copy.

use clap::Args;
use proto_client::Client;

use crate::{
    commands::{location::Location, resolve_existing, split_environment},
    exit::{Exit, Failure},
    resolver::{self, ProjectNames, StoredValue, Write, Writes},
    secret_path::may_be_environment,
    settings::Session,
};

#[derive(Args)]
pub(super) struct Paths {
    /// A secret, or a folder with a trailing slash.
    from: String,
    /// The new path, by default in FROM's environment.
    #[arg(required_unless_present = "to_env")]
    to: Option<String>,
    /// The target environment.
    #[arg(long, visible_alias = "to", value_name = "ENVIRONMENT")]
    to_env: Option<String>,
    /// FROM and TO are folders or environments, even without a trailing slash.
    #[arg(short, long, short_alias = 'R')]
    recursive: bool,
}

impl Paths {
    /// Resolves the source and the target. Either both are folders, or both are single secrets.
    pub(super) async fn resolve(
        &self,
        session: &Session,
        client: &Client,
        is_move: bool,
    ) -> Result<(Location, Location), Failure> {
        let from = if self.recursive || matches!(self.from.as_str(), "" | "/") {
            Location::parse_folder(session, client, &self.from).await?
        } else if is_move {
            let (environment, path) = resolve_existing(session, client, &self.from).await?;
            Location { environment, path }
        } else {
            let (environment, path) = resolver::resolve_live(session, client, &self.from).await?;
            Location { environment, path }
        };
        if from.path.is_empty() && !self.recursive {
            let why = "that is the whole environment, and may come from an unset variable";
            return Err(Failure::usage(format!("{} has no path", self.from), why, "add -r if you mean all of it"));
        }
        if self.to_env.as_deref() == Some("") {
            return Err(Failure::usage("--to is empty", "it may come from an unset variable", "name an environment"));
        }
        let environment = self.to_env.as_ref().unwrap_or(&from.environment);
        let mut to = match &self.to {
            Some(text) => self.resolve_target(session, client, &from, environment, text, is_move).await?,
            None => Location { environment: environment.clone(), path: String::new() },
        };
        if self.to_env.is_some() && to.environment != *environment {
            let why = format!("its path names {}, and --to names {environment}", to.environment);
            return Err(Failure::usage("the target has two environments", why, "omit one of them"));
        }
        if to.path.is_empty() {
            to.path.clone_from(&from.path);
        } else if from.is_folder() {
            to = to.to_folder();
        } else if to.is_folder() {
            to.path = to.join(from.path.rsplit('/').next().unwrap_or_default());
        }
        Ok((from, to))
    }

    /// Checks the effect on the project's variables as `put` does, before anything is written.
    pub(super) async fn check_variables(
        &self,
        session: &Session,
        client: &Client,
        from: &Location,
        to: &Location,
        is_move: bool,
    ) -> Result<(), Failure> {
        let mut names = None;
        if let Some(name) = self.target_name(to).filter(|_| resolver::is_in_project(session, &to.path)) {
            names = ProjectNames::for_lookup(session, client, &to.environment).await?;
            let is_moved = |names: &ProjectNames| {
                is_move && names.variable(name).is_some_and(|(_, variable)| variable.source.folder_path() == Some(&from.path))
            };
            if let Some(names) = names.as_ref().filter(|names| !is_moved(names)) {
                let source = if session.environment_flag().is_some() { from.to_string() } else { self.from.clone() };
                let create = format!("{} {source}", if is_move { "mv" } else { "cp" });
                resolver::check_not_supplied(session, names, name, &create, &format!("cp --overwrite {source}"))?;
            }
        }
        // If the source cannot be listed, the transfer itself says why.
        let below: Vec<String> = if from.is_folder() {
            from.list(client, false).await.unwrap_or_default().into_keys().collect()
        } else {
            vec![String::new()]
        };
        let pairs = Vec::from_iter(below.iter().map(|name| (from.join(name), to.join(name))));
        let mut writes = Writes::new(&to.environment, []);
        for (source, target) in &pairs {
            writes
                .written
                .push(Write::of_stored(target, StoredValue { environment: &from.environment, path: source, version: 0 }));
            writes.removed.extend(is_move.then_some(source.as_str()));
        }
        writes.check(session, client, names).await?;
        writes.check_outside_project(session, client).await
    }

    /// The target as it was typed, if that is a variable's name and not a path.
    fn target_name(&self, to: &Location) -> Option<&str> {
        let text = self.to.as_deref()?;
        let name = text.strip_prefix(&format!("{}:", to.environment)).unwrap_or(text);
        (!name.contains('/') && !to.is_folder() && to.path.ends_with(&format!("/{name}"))).then_some(name)
    }

    /// Refuses a bare name that is probably meant as an environment, as the target of a single secret.
    async fn check_not_environment(client: &Client, from: &Location, text: &str) -> Result<(), Failure> {
        if from.is_folder() || !may_be_environment(&text.to_ascii_lowercase()) {
            return Ok(());
        }
        let known = resolver::environments(client).await?;
        let exists = |name: &str| known.iter().any(|environment| environment.name == name);
        // A longer name, such as `staging-token`, is a secret's.
        let similar = || resolver::suggest_environment(text, &known).filter(|name| text.len() <= name.len() + 1);
        let intended = if exists(text) { Some(text) } else { similar() };
        // If the source is an environment too, the transfer fails with the advice to add -r.
        let Some(intended) = intended.filter(|_| !exists(&from.path)) else { return Ok(()) };
        let why = format!("{text} looks like an environment, but would be a new secret in {}", from.environment);
        let hint = format!(
            "for the environment, copy to {intended}:{}; for a secret of that name, write {}:{text}",
            from.path, from.environment
        );
        Err(Failure::usage("the target is ambiguous", why, hint))
    }

    async fn resolve_target(
        &self,
        session: &Session,
        client: &Client,
        from: &Location,
        environment: &str,
        text: &str,
        is_move: bool,
    ) -> Result<Location, Failure> {
        if (from.is_folder() || text.is_empty())
            && let Some(whole) = Location::find_environment(client, text).await?
        {
            return Ok(whole);
        }
        let (environment, path) = resolver::resolve_target(session, client, environment, &from.path, text).await?;
        let to = Location { environment, path };
        if self.to_env.is_some() || split_environment(client, text).await?.is_some() {
            return Ok(to);
        }
        Paths::check_not_environment(client, from, text).await?;
        // A move never leaves its environment.
        if let Some(flag) = session.environment_flag().filter(|flag| !is_move && *flag != from.environment) {
            let why = format!("the source is in {}, but -e names {flag}", from.environment);
            return Err(Failure::usage("the target's environment is ambiguous", why, format!("use --to {flag}, or omit -e")));
        }
        let not_found = |why: String| Failure::new(Exit::NotFound, "cannot find the target", why);
        if from.is_folder() && text.split('/').next().is_some_and(|first| first.contains(':')) {
            let why = format!("{text} does not start with the name of an environment");
            return Err(not_found(why).hint("`holdfast env list` shows them"));
        }
        if from.is_folder() && !text.contains('/') {
            let known = resolver::environments(client).await?;
            if let Some(intended) = resolver::suggest_environment(text, &known)
                && to.to_folder().list(client, true).await?.is_empty()
            {
                let next = format!("copy with --to {intended} for the environment, or write {}/ for a new folder", to.path);
                return Err(not_found(format!("{text} is neither an environment nor a folder")).hint(next));
            }
        }
        Ok(to)
    }
}
