//! What a write does to a project's variables: which secrets it collides with, which it hides, and what hides it.

use std::{
    cmp::Ordering,
    collections::{BTreeSet, HashMap, HashSet},
};

use proto_client::Client;

use super::{ProjectNames, StoredValue};
use crate::{
    exit::{Exit, Failure},
    project_view::{Problem, Variable},
    settings::Session,
    transfer::join_truncated,
    value::Plain,
};

/// A secret that is written, with the names of its fields as far as they are known.
pub(crate) struct Write<'a> {
    pub(crate) path: &'a str,
    fields: Vec<&'a str>,
    /// Where the value is stored, if the command does not have it.
    pub(super) stored: Option<StoredValue<'a>>,
}

impl<'a> Write<'a> {
    pub(crate) fn new(path: &'a str, value: &'a Plain) -> Write<'a> {
        Write { path, fields: value.field_names(), stored: None }
    }

    pub(crate) fn at(path: &'a str) -> Write<'a> {
        Write { path, fields: Vec::new(), stored: None }
    }

    /// A secret that gets a value which is already stored.
    pub(crate) fn of_stored(path: &'a str, value: StoredValue<'a>) -> Write<'a> {
        Write { path, fields: Vec::new(), stored: Some(value) }
    }

    /// A secret whose newest version is restored.
    pub(crate) fn restored(environment: &'a str, path: &'a str) -> Write<'a> {
        Write::of_stored(path, StoredValue { environment, path, version: 0 })
    }
}

/// Writes to one environment.
pub(crate) struct Writes<'a> {
    pub(crate) environment: &'a str,
    pub(crate) written: Vec<Write<'a>>,
    /// Paths that the same transaction deletes.
    pub(crate) removed: HashSet<&'a str>,
}

/// Each is a clause for a message.
#[derive(Default)]
struct Effects {
    new_collisions: BTreeSet<String>,
    old_collisions: BTreeSet<String>,
    possible_collisions: BTreeSet<String>,
    hides: BTreeSet<String>,
    hidden: BTreeSet<String>,
}

/// A variable that a write supplies through one folder.
struct Supply<'a> {
    path: &'a str,
    variable: String,
    /// The folder's index in the order of precedence.
    rank: usize,
    is_new: bool,
    is_field: bool,
}

impl<'a> Writes<'a> {
    pub(crate) fn new(environment: &'a str, written: impl IntoIterator<Item = Write<'a>>) -> Writes<'a> {
        Writes { environment, written: written.into_iter().collect(), removed: HashSet::new() }
    }

    /// Refuses writes that would make `run` fail, and reports what they hide. `loaded` saves another listing.
    pub(crate) async fn check(&self, session: &Session, client: &Client, loaded: Option<ProjectNames>) -> Result<(), Failure> {
        let names = if loaded.is_some() { loaded } else { self.load(session, client).await };
        let Some(names) = names else { return Ok(()) };
        let effects = self.effects(client, &names, &names.paths().collect()).await;
        effects.refuse_collisions("write to the existing secret, or choose another name")?;
        effects.report(session);
        Ok(())
    }

    /// Like [`Writes::check`], for deleted secrets. Their fields cannot be read yet, so [`Writes::warn`] reports afterwards.
    pub(crate) async fn check_restore(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let Some(names) = self.load(session, client).await else { return Ok(()) };
        let effects = self.effects(client, &names, &names.paths().collect()).await;
        effects.refuse_collisions("restore only one of them, after you move or remove the other")
    }

    /// Reports the effects of secrets that have just been created or restored.
    pub(crate) async fn warn(&self, session: &Session, client: &Client) {
        if let Some(names) = self.load(session, client).await {
            self.effects(client, &names, &HashSet::new()).await.report(session);
        }
    }

    /// Reports what the variables of secrets that have just been deleted now are.
    pub(crate) async fn report_deletion(&self, session: &Session, client: &Client) {
        let Some(names) = self.load(session, client).await else { return };
        let live: HashSet<&str> = names.paths().collect();
        let gone: BTreeSet<_> =
            self.supplies(&names, &live, &HashMap::new()).into_iter().filter(|at| at.is_new).map(|at| at.variable).collect();
        let replaced = gone.iter().filter_map(|name| Some(format!("{name} now comes from {}", names.variable(name)?.1.source)));
        let replaced: BTreeSet<_> = replaced.collect();
        if !replaced.is_empty() {
            session.out.note(&joined(&replaced));
        }
        let is_caused = |problem: &&Problem| matches!(problem, Problem::Missing { name, .. } if gone.contains(name));
        let missing: BTreeSet<_> = names.list.problems.iter().filter(is_caused).map(ToString::to_string).collect();
        if !missing.is_empty() {
            session.out.warn(&format!("{}, so `holdfast run` now fails in {}", joined(&missing), self.environment));
        }
    }

    /// Lists the project if a write is in one of its folders. A failure does not stop a write to an explicit path.
    async fn load(&self, session: &Session, client: &Client) -> Option<ProjectNames> {
        let prefixes = session.project_prefixes();
        self.written.iter().find(|write| prefixes.iter().any(|prefix| write.path.starts_with(prefix)))?;
        match ProjectNames::load(session, client, self.environment).await {
            Ok(names) => names.filter(|names| names.folders.iter().all(|at| at.environment == self.environment)),
            Err(failure) => {
                session.out.warn(&format!("the effect on the project's variables was not checked: {failure:#}"));
                None
            }
        }
    }

    /// Finds the fields of stored values, by written path. It looks only where a field could have the name of another variable.
    async fn stored_fields(&self, client: &Client, names: &ProjectNames, effects: &mut Effects) -> HashMap<&'a str, Vec<String>> {
        let supplies = self.supplies(names, &HashSet::new(), &HashMap::new());
        let all: BTreeSet<&str> =
            names.list.variables.keys().chain(supplies.iter().map(|supply| &supply.variable)).map(String::as_str).collect();
        let may_overlap = |variable: &str| {
            let start = format!("{variable}_");
            all.range(start.as_str()..).next().is_some_and(|next| next.starts_with(&start))
                || !names.list.field_candidates(variable).is_empty()
        };
        let doubtful: HashSet<&str> = supplies.iter().filter(|at| may_overlap(&at.variable)).map(|at| at.path).collect();
        let mut found = HashMap::new();
        for write in &self.written {
            let Some(value) = write.stored.filter(|_| doubtful.contains(write.path)) else { continue };
            if let Some(fields) = value.field_names(client).await {
                found.insert(write.path, fields);
            } else {
                effects.possible_collisions.insert(format!("a field of {} may have the name of another variable", write.path));
            }
        }
        found
    }

    fn supplies(&self, names: &ProjectNames, existing: &HashSet<&str>, stored: &HashMap<&str, Vec<String>>) -> Vec<Supply<'a>> {
        let mut supplies = Vec::new();
        for (rank, folder) in names.folders.iter().enumerate() {
            for Write { path, fields, .. } in &self.written {
                let Some(below) = path.strip_prefix(&folder.prefix) else { continue };
                let is_new = !existing.contains(path);
                supplies.push(Supply { path, variable: names.list.variable_name(below), rank, is_new, is_field: false });
                // Which fields an existing secret has is unknown, so each counts as new.
                let fields = fields.iter().copied().chain(stored.get(path).into_iter().flatten().map(String::as_str));
                let variables = fields.map(|field| names.list.variable_name(&format!("{below}/{field}")));
                supplies.extend(variables.map(|variable| Supply { path, variable, rank, is_new: true, is_field: true }));
            }
        }
        supplies
    }

    async fn effects(&self, client: &Client, names: &ProjectNames, existing: &HashSet<&str>) -> Effects {
        let mut effects = Effects::default();
        let stored = self.stored_fields(client, names, &mut effects).await;
        let supplies = self.supplies(names, existing, &stored);
        let written: HashSet<&str> = self.written.iter().map(|write| write.path).collect();
        let mut first_paths = HashMap::new();
        let mut stored_fields = HashMap::new();
        for supply in &supplies {
            let first: &str = first_paths.entry((supply.rank, &supply.variable)).or_insert(supply.path);
            if first != supply.path {
                effects.add(supply, first, supply.rank);
            }
            for source in names.list.variables.get(&supply.variable).into_iter().flat_map(Variable::sources) {
                match source.folder_path() {
                    None => effects.add(supply, &source.to_string(), usize::MAX),
                    Some(path) if path == supply.path || self.removed.contains(path) => {}
                    Some(path) => {
                        rank_of(names, path, &supply.variable).into_iter().for_each(|rank| effects.add(supply, path, rank))
                    }
                }
            }
            let owners = if supply.is_new { names.list.field_candidates(&supply.variable) } else { Vec::new() };
            for owner in owners.into_iter().filter(|owner| !written.contains(owner) && !self.removed.contains(owner)) {
                if !stored_fields.contains_key(owner) {
                    let value = StoredValue { environment: self.environment, path: owner, version: 0 };
                    stored_fields.insert(owner, value.field_names(client).await);
                }
                let Some(fields) = &stored_fields[owner] else {
                    effects.possible_collisions.insert(format!("a field of {owner} may also be {}", supply.variable));
                    continue;
                };
                for field in fields {
                    let rank = rank_of(names, &format!("{owner}/{field}"), &supply.variable);
                    rank.into_iter().for_each(|rank| effects.add(supply, &format!("{owner} ({field})"), rank));
                }
            }
        }
        effects
    }
}

impl Effects {
    /// Records that `other`, whose precedence is `rank`, supplies the same variable.
    fn add(&mut self, supply: &Supply<'_>, other: &str, rank: usize) {
        let Supply { path, variable, .. } = supply;
        let own = if supply.is_field { format!("a field of {path}") } else { (*path).to_owned() };
        let collision = || {
            let mut paths = vec![other.to_owned(), own.clone()];
            paths.sort_unstable();
            Problem::Collision { name: variable.clone(), paths }.to_string()
        };
        match rank.cmp(&supply.rank) {
            Ordering::Equal if supply.is_new => self.new_collisions.insert(collision()),
            Ordering::Equal => self.old_collisions.insert(collision()),
            Ordering::Less => supply.is_new && self.hides.insert(format!("{own} hides {other}")),
            Ordering::Greater => self.hidden.insert(format!("{other} hides {own}")),
        };
    }

    fn refuse_collisions(&self, hint: &str) -> Result<(), Failure> {
        if self.new_collisions.is_empty() {
            return Ok(());
        }
        let why = format!("{}, so `holdfast run` would fail for everyone", joined(&self.new_collisions));
        Err(Failure::new(Exit::Conflict, "nothing was written", why).hint(hint))
    }

    fn report(self, session: &Session) {
        let collisions = &self.new_collisions | &self.old_collisions;
        for (clauses, consequence) in [
            (collisions, "so `holdfast run` fails for everyone. Remove one of them with `holdfast rm PATH`"),
            (self.possible_collisions, "which `holdfast run -- true` would show"),
            (self.hidden, "so `holdfast run` does not give this project the written value"),
        ] {
            if !clauses.is_empty() {
                session.out.warn(&format!("{}, {consequence}", joined(&clauses)));
            }
        }
        if !self.hides.is_empty() {
            session.out.note(&format!("in this project, {}", joined(&self.hides)));
        }
    }
}

/// The index of the highest folder through which `path` is `variable`.
fn rank_of(names: &ProjectNames, path: &str, variable: &str) -> Option<usize> {
    names
        .folders
        .iter()
        .rposition(|at| path.strip_prefix(&at.prefix).is_some_and(|below| names.list.variable_name(below) == variable))
}

fn joined(clauses: &BTreeSet<String>) -> String {
    join_truncated(&Vec::from_iter(clauses))
}
