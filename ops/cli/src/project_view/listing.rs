//! A project's variables with their sources, as far as names alone can tell.

use std::collections::BTreeMap;

use crate::{
    delivery::{ListedFolder, Order, Problem, Selection, Source, owner_names},
    variables::Variables,
};

/// The variables of a project. The variables of fields are not among them, because a listing does not show fields.
pub(crate) struct VariableList {
    /// By name.
    pub(crate) variables: BTreeMap<String, Variable>,
    /// Collisions, cycles and missing names, in this order.
    pub(crate) problems: Vec<Problem>,
    naming: Variables,
}

/// One variable, without its value.
pub(crate) struct Variable {
    pub(crate) source: Source,
    /// The sources of the same name that it hides, highest first. After a collision, they include the other secrets of its folder.
    pub(crate) hidden: Vec<Source>,
    /// Whether it controls how programs run or connect, so that `run` sets it only with `--allow`.
    pub(crate) is_protected: bool,
}

impl VariableList {
    pub(super) fn new(selection: &Selection, folders: &[ListedFolder]) -> VariableList {
        let naming = Variables::with_case(selection.keep_case);
        let mut list = VariableList { variables: BTreeMap::new(), problems: Vec::new(), naming };
        for listed in folders {
            for (name, paths) in &listed.paths_by_name {
                if paths.len() > 1 {
                    list.problems.push(Problem::Collision { name: name.clone(), paths: paths.clone() });
                }
                paths.iter().rev().for_each(|path| list.add(selection, name, listed.source(path)));
            }
        }
        selection.assignments.iter().for_each(|line| list.add(selection, &line.name, line.source.clone()));
        list.variables.values_mut().for_each(|variable| variable.hidden.reverse());
        let lines = selection.final_assignments();
        list.problems.extend(Order::new(&lines).cycles);
        for (name, needed_by) in selection.needed_names(&lines) {
            if !list.variables.contains_key(name) {
                let name = name.to_owned();
                let needed_by = needed_by.map(str::to_owned);
                let paths: Vec<_> = list.field_candidates(&name).into_iter().map(str::to_owned).collect();
                list.problems.push(match paths.is_empty() {
                    true => Problem::Missing { name, needed_by },
                    false => Problem::Unverified { name, needed_by, paths },
                });
            }
        }
        list
    }

    /// The variables of one folder, outside a project. `paths` are sorted.
    pub(crate) fn of_folder(folder: &str, paths: impl DoubleEndedIterator<Item = String>) -> VariableList {
        let selection = Selection::default();
        let mut list = VariableList { variables: BTreeMap::new(), problems: Vec::new(), naming: Variables::default() };
        for path in paths.rev() {
            let name = list.variable_name(path.strip_prefix(folder).unwrap_or(&path));
            list.add(&selection, &name, Source::Secret { path, is_shared: false });
        }
        list.variables.values_mut().for_each(|variable| variable.hidden.reverse());
        list
    }

    /// The variable that `name` means, with its own name: the one with exactly that name, or else the one that a secret of that
    /// name would supply.
    pub(crate) fn find(&self, name: &str) -> Option<(&String, &Variable)> {
        self.variables.get_key_value(name).or_else(|| self.variables.get_key_value(&self.variable_name(name)))
    }

    /// The secrets of the project's own folder that have the same variable as a secret `name`. Several are a collision.
    pub(crate) fn own_paths(&self, name: &str) -> Vec<&str> {
        let sources = self.variables.get(&self.variable_name(name)).into_iter().flat_map(Variable::sources);
        sources
            .filter(|source| matches!(source, Source::Secret { is_shared: false, .. }))
            .filter_map(Source::folder_path)
            .collect()
    }

    /// The variable that a secret gets, given its path below a folder: `db/api-key` is `DB_API_KEY`, unless `keep_case` is set.
    pub(crate) fn variable_name(&self, relative_path: &str) -> String {
        self.naming.name(relative_path)
    }

    /// The paths of the secrets that would supply `name` if they had a matching field: `login` for `LOGIN_USER`.
    pub(crate) fn field_candidates(&self, name: &str) -> Vec<&str> {
        let owners = owner_names(name).filter_map(|owner| self.variables.get(owner));
        owners.flat_map(Variable::sources).filter_map(Source::folder_path).collect()
    }

    fn add(&mut self, selection: &Selection, name: &str, source: Source) {
        if let Some(variable) = self.variables.get_mut(name) {
            variable.hidden.push(std::mem::replace(&mut variable.source, source));
        } else {
            let is_protected = selection.needs_consent(name);
            self.variables.insert(name.to_owned(), Variable { source, hidden: Vec::new(), is_protected });
        }
    }
}

impl Variable {
    /// Its source, and then those that it hides.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        std::iter::once(&self.source).chain(&self.hidden)
    }
}
