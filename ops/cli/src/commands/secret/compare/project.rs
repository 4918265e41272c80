//! `holdfast diff` in a project: compares the variables that `run` would give, wherever they come from.
//!
//! It leaves out the personal override, so that everyone gets the same result.

use std::collections::{BTreeMap, BTreeSet};

use proto_client::{Client, v1};

use super::{Compare, Comparison, Verdict, operands::parse_file, ordered};
use crate::{
    commands::{bulk, permissions::test_permissions},
    delivery::Reader,
    exit::{Exit, Failure},
    project_view::{LocalFiles, Problem, ProjectView, VariableList},
    settings::{OVERRIDE_FILE, Session},
    transfer::{FileFormat, join_truncated},
    value::Plain,
};

/// Values by variable. A value is `None` if it was not asked for.
type Values = BTreeMap<String, Option<Result<Plain, Failure>>>;

/// The project in one environment.
pub(super) struct Side {
    view: ProjectView,
    reader: Reader,
    list: VariableList,
}

impl Side {
    /// Lists the variables. `None` unless there is a project with variables.
    pub(super) async fn open(session: &Session, client: &Client, environment: &str) -> Result<Option<Side>, Failure> {
        let session = session.clone().with_environment(environment);
        let Some(view) = ProjectView::open(&session, LocalFiles::Team)?.filter(ProjectView::has_variables) else {
            return Ok(None);
        };
        if environment == view.file.environment && session.project_root().is_some_and(|root| root.join(OVERRIDE_FILE).exists()) {
            session.out.note(&format!("the comparison leaves out your {OVERRIDE_FILE}"));
        }
        let mut reader = Reader::online(&session, client);
        let list = view.list(&mut reader).await?;
        let problems: Vec<_> = list.problems.iter().filter(|problem| !matches!(problem, Problem::Unverified { .. })).collect();
        if !problems.is_empty() {
            session.out.warn(&format!("in {environment}, {}", join_truncated(&problems)));
        }
        Ok(Some(Side { view, reader, list }))
    }

    fn names(&self, session: &Session) -> Values {
        self.view.report(&session.out);
        self.list.variables.keys().map(|name| (name.clone(), None)).collect()
    }

    /// The secrets of the folders that nothing hides, by variable.
    fn secrets(&self) -> impl Iterator<Item = (&String, &str)> {
        self.list.variables.iter().filter_map(|(name, variable)| Some((name, variable.source.folder_path()?)))
    }

    /// Reads what `run` would give. `None` if a secret cannot be read.
    async fn read_all(&mut self, session: &Session, client: &Client) -> Result<Option<Values>, Failure> {
        let checks = self.secrets().map(|(_, path)| (path, "read")).collect();
        if test_permissions(client, &self.view.environment, checks).await?.contains(&false) {
            return Ok(None);
        }
        let selected = match self.view.read_available(&mut self.reader).await {
            Err(failure) if !bulk::is_fatal(&failure) => {
                session.out.warn(&format!("in {}, {failure:#}", self.view.environment));
                return Ok(None);
            }
            selected => selected?,
        };
        selected.warnings.iter().for_each(|warning| session.out.warn(warning));
        Ok(Some(
            selected.variables.iter().map(|(name, value)| (name.to_owned(), Some(Ok(Plain::bytes(value.to_vec()))))).collect(),
        ))
    }

    /// Reads each of the `wanted` variables that is a secret of a folder, and gives the reason for each other one.
    async fn read_some(&self, session: &Session, client: &Client, wanted: &BTreeSet<String>) -> Result<Values, Failure> {
        let environment = &self.view.environment;
        let mut values = self.names(session);
        for value in values.values_mut() {
            let why = format!("not all secrets can be read in {environment}");
            *value = Some(Err(Failure::new(Exit::Denied, "cannot resolve it", why)));
        }
        let secrets: Vec<_> = self.secrets().filter(|(name, _)| wanted.contains(*name)).collect();
        let items = secrets.iter().map(|(_, path)| v1::GetManyItem { path: (*path).to_owned(), version: 0 }).collect();
        for ((name, _), value) in secrets.into_iter().zip(bulk::read_permitted(session, client, environment, items).await?) {
            values.insert(name.clone(), Some(value.map(|plain| Plain::bytes(plain.raw().to_vec()))));
        }
        Ok(values)
    }

    /// The variables of this side's secrets that `other` may have too, because its listing omits what the caller may not list.
    async fn unlisted_in(&self, client: &Client, other: &Side) -> Result<Vec<String>, Failure> {
        let missing: Vec<_> = self.secrets().filter(|(name, _)| !other.list.variables.contains_key(*name)).collect();
        let checks = missing.iter().map(|(_, path)| (*path, "list")).collect();
        let visible = test_permissions(client, &other.view.environment, checks).await?;
        Ok(missing.into_iter().zip(visible).filter(|(_, is_visible)| !is_visible).map(|((name, _), _)| name.clone()).collect())
    }
}

impl Compare {
    pub(super) async fn compare_projects(
        &self,
        session: &Session,
        client: &Client,
        mut from: Side,
        mut to: Side,
    ) -> Result<Comparison, Failure> {
        let mut verdicts = if self.names_only {
            verdicts(from.names(session), to.names(session))
        } else if let Some(after) = to.read_all(session, client).await?
            && let Some(before) = from.read_all(session, client).await?
        {
            verdicts(before, after)
        } else {
            let shared = from.list.variables.keys().filter(|name| to.list.variables.contains_key(*name)).cloned().collect();
            verdicts(from.read_some(session, client, &shared).await?, to.read_some(session, client, &shared).await?)
        };
        for (side, other) in [(&from, &to), (&to, &from)] {
            let unknown = || Verdict::Unknown(format!("no list permission in {}", other.view.environment));
            verdicts.extend(side.unlisted_in(client, other).await?.into_iter().map(|name| (name, unknown())));
        }
        Ok(Comparison { from: from.view.environment, to: to.view.environment, title: "VARIABLE", verdicts })
    }

    pub(super) async fn compare_file_with_project(
        &self,
        session: &Session,
        client: &Client,
        file: &str,
        form: FileFormat,
        mut side: Side,
    ) -> Result<Comparison, Failure> {
        let mut local = Values::new();
        for (text, value) in parse_file(session, file, form)? {
            let name = side.list.find(&text).map_or_else(|| side.list.variable_name(&text), |(name, _)| name.clone());
            if local.insert(name.clone(), Some(Ok(Plain::bytes(value.raw().to_vec())))).is_some() {
                let why = format!("two of its names are the variable {name}");
                return Err(Failure::usage(format!("cannot compare {file}"), why, "remove one of them"));
            }
        }
        let stored = if self.names_only {
            side.names(session)
        } else if let Some(values) = side.read_all(session, client).await? {
            values
        } else {
            side.read_some(session, client, &local.keys().cloned().collect()).await?
        };
        let is_first = file == self.from;
        let (before, after) = ordered(is_first, local, stored);
        let (from, to) = ordered(is_first, file.to_owned(), side.view.environment);
        Ok(Comparison { from, to, title: "VARIABLE", verdicts: verdicts(before, after) })
    }
}

fn verdicts(before: Values, mut after: Values) -> BTreeMap<String, Verdict> {
    let mut verdicts = BTreeMap::new();
    for (name, old) in before {
        let verdict =
            after.remove(&name).map_or(Verdict::OnlyInFrom, |new| old.zip(new).map_or(Verdict::Same, Verdict::from_values));
        verdicts.insert(name, verdict);
    }
    verdicts.extend(after.into_keys().map(|name| (name, Verdict::OnlyInTo)));
    verdicts
}
