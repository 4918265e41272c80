//! One pass over the sources of a selection. It reads them from the highest down, so that it can skip what is hidden.
//!
//! Usually one call lists and reads all folders. Otherwise it makes one call to list each folder, at most one batch of reads for each,
//! and one for the references of all assignments.

use std::collections::BTreeSet;

use super::{
    assignment::{Assignments, Value},
    composition::{self, Order, Outcome},
    listed_folder::{Demand, FolderVariables, ListedFolder, with_owner_names},
    problem::Problem,
    proxied::ProxiedSecrets,
    reader::{Reader, is_missing},
    selected::{Origin, SelectedVariables},
    selection::Selection,
    source::Source,
};
use crate::{exit::Failure, masking::values_to_mask, value::Plain, variables::Variables};

/// What to read of a selection.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// These variables and what they refer to, unless it is empty.
    pub(super) only: &'a [String],
    /// Whether a reference to a missing secret just leaves its variable out.
    pub(super) is_lenient: bool,
}

/// What was read. It can have more variables than were requested.
#[derive(Default)]
pub(super) struct Resolution {
    pub(super) selected: SelectedVariables,
    pub(super) folders: Vec<ListedFolder>,
    pub(super) composed: Outcome,
    /// The names of variables that exist, but were not requested.
    pub(super) unread: Vec<String>,
    /// The protected variables of folders that the user has not named.
    pub(super) withheld: Vec<String>,
}

impl Resolution {
    pub(super) async fn read(selection: &Selection, request: Request<'_>, reader: &mut Reader) -> Result<Resolution, Failure> {
        let all_lines = selection.final_assignments();
        let wanted = (!request.only.is_empty()).then(|| composition::with_dependencies(request.only, &all_lines));
        let (lines, unwanted): (Assignments<'_>, Assignments<'_>) =
            all_lines.clone().into_iter().partition(|line| wanted.as_ref().is_none_or(|wanted| wanted.contains(line.0)));
        let order = Order::new(&lines);
        Problem::check_cycles(&order.cycles)?;
        for line in lines.values() {
            let mut placeholders = line.dependencies().iter().filter(|name| reader.proxied.proxy_of_variable(name).is_some());
            placeholders.try_for_each(|name| reader.proxied.check_not_needed(name, &line.name))?;
        }
        // References are read between the listings and the folders, and one that fails must leave the folders unread.
        if wanted.is_none() && lines.values().all(|line| line.reference().is_none()) {
            let folders: Vec<&str> = selection.prefixes.iter().map(|prefix| prefix.as_deref().unwrap_or_default()).collect();
            let hidden = selection.skips_hidden.then(|| lines.keys().map(|name| (*name).to_owned()).collect());
            reader.prefetch_folders(&folders, hidden).await?;
        }
        let mut resolution = Resolution { folders: selection.list_folders(reader).await?, ..Resolution::default() };
        resolution.selected.warnings.clone_from(&selection.warnings);
        resolution.selected.notes.clone_from(&selection.notes);
        resolution.selected.environments = resolution.folders.iter().map(|listed| listed.folder.environment.clone()).collect();
        resolution.unread.extend(unwanted.keys().map(|name| (*name).to_owned()));
        let assigned = read_assignments(&lines, |name| request.is_lenient || selection.optional.contains(name), reader).await?;
        // An optional reference to a missing secret hides nothing.
        let is_left_out = |name: &str| lines.get(name).is_some_and(|line| line.reference().is_some() && !assigned.contains(name));
        let taken = all_lines.keys().filter(|name| !is_left_out(name)).map(|name| (*name).to_owned()).collect();
        let needed = selection.needed_names(&all_lines).into_iter().map(|needed| needed.0).collect();
        for (precedence, read) in resolution.read_folders(selection, wanted, needed, taken, reader).await?.into_iter().enumerate()
        {
            resolution.add_folder(precedence, read);
        }
        let is_named = |name: &str| request.only.iter().chain(&selection.allow).any(|named| named == name);
        resolution.withheld = resolution.selected.variables.remove_if(|name| selection.needs_consent(name) && !is_named(name));
        resolution.add_assignments(selection, &lines, assigned);
        resolution.composed = order.build(&lines, &selection.optional, &mut resolution.selected.variables)?;
        resolution.selected.masked.append(&mut resolution.composed.masked);
        resolution.remove_proxy_variables(&lines, &reader.proxied);
        Ok(resolution)
    }

    /// A proxy's variables hide those of every other source.
    fn remove_proxy_variables(&mut self, lines: &Assignments<'_>, proxied: &ProxiedSecrets) {
        let selected = &mut self.selected;
        for name in selected.variables.remove_if(|name| proxied.proxy_of_variable(name).is_some()) {
            selected.overridden.retain(|overridden| *overridden != name);
            if let (Some(line), Some(proxy)) = (lines.get(name.as_str()), proxied.proxy_of_variable(&name)) {
                selected.warnings.push(format!("{name} from {} is not used, because proxy {proxy} sets it", line.source));
            }
        }
    }

    /// Returns the variables of each folder, lowest first. `needed` are the names in `required` and in composed values, and `taken`
    /// those of the assignments.
    async fn read_folders(
        &self,
        selection: &Selection,
        wanted: Option<BTreeSet<&str>>,
        mut needed: BTreeSet<&str>,
        mut taken: BTreeSet<String>,
        reader: &mut Reader,
    ) -> Result<Vec<FolderVariables>, Failure> {
        needed.retain(|name| self.folders.iter().all(|listed| !listed.paths_by_name.contains_key(*name)));
        if !selection.skips_hidden {
            taken.clear();
        }
        let mut all = Vec::new();
        for listed in self.folders.iter().rev() {
            let is_open = |name: &&str| !taken.contains(*name);
            let names = wanted.as_ref().map(|wanted| with_owner_names(wanted.iter().copied().filter(is_open)));
            let is_wanted = |name: &&str| names.as_ref().is_none_or(|names| names.contains(name));
            let fields = needed.iter().copied().filter(is_open).filter(is_wanted).collect();
            let read = listed.read(selection, &Demand { names, taken: &taken, fields }, reader).await?;
            if selection.skips_hidden {
                taken.extend(read.origins.keys().cloned());
            }
            all.push(read);
        }
        all.reverse();
        Ok(all)
    }

    fn add_folder(&mut self, precedence: usize, read: FolderVariables) {
        let FolderVariables { variables, origins, unread } = read;
        let selected = &mut self.selected;
        if self.folders[precedence].is_required {
            selected.required.extend(variables.iter().map(|(name, _)| (name.to_owned(), precedence)));
        }
        selected.variables.overlay(variables);
        selected.origins.extend(origins);
        self.unread.extend(unread);
    }

    /// `assigned` has the values of `lines`, except for the composed ones.
    fn add_assignments(&mut self, selection: &Selection, lines: &Assignments<'_>, assigned: Variables) {
        let selected = &mut self.selected;
        for line in lines.values().filter(|line| line.expression().is_some() || assigned.contains(&line.name)) {
            selected.origins.insert(line.name.clone(), Origin { source: line.source.clone(), field: None });
            if matches!(line.source, Source::Override { .. }) {
                selected.overridden.push(line.name.clone());
                // It is often a personal key.
                if let Value::Text(text) = &line.value {
                    selected.masked.extend(values_to_mask(&Plain::bytes(text.as_slice()), &[]));
                }
            }
        }
        // A composed value replaces a field of its name, also if it cannot be built.
        selected.variables.remove_if(|name| lines.get(name).is_some_and(|line| line.expression().is_some()));
        selected.variables.overlay(assigned);
        selected.required.extend(selection.assignments.iter().map(|line| (line.name.clone(), selection.prefixes.len())));
        selected.required.retain(|name, _| !selection.optional.contains(name));
    }
}

/// Returns the values of the lines that are literal text or references.
async fn read_assignments(
    lines: &Assignments<'_>,
    is_optional: impl Fn(&String) -> bool,
    reader: &mut Reader,
) -> Result<Variables, Failure> {
    let ids = lines.values().filter_map(|line| line.reference()).map(|reference| reader.secret_id(reference));
    let ids = ids.collect::<Result<Vec<_>, _>>()?;
    reader.load(&ids).await?;
    let mut variables = Variables::default();
    for line in lines.values() {
        match &line.value {
            Value::Text(text) => variables.set(&line.name, Some(text.clone())),
            Value::Reference(reference) => match reader.resolve(reference).await {
                Err(failure) if is_missing(&failure) && is_optional(&line.name) => {}
                value => variables.set(&line.name, value?),
            },
            Value::Composed(_) => {}
        }
    }
    Ok(variables)
}
