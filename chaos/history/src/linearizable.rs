//! Checks that a history is linearizable.
//!
//! Each secret is checked separately, because linearizability is compositional (Herlihy and Wing). The algorithm is Wing and
//! Gong's backtracking search with Lowe's cache of visited configurations. It picks an operation that no other remaining
//! operation precedes in real time, applies it to the model, and backtracks if it reaches a dead end. Three optimizations prune
//! the search without changing its result:
//!
//! - An operation that is legal and leaves the state unchanged is linearized immediately.
//! - An indeterminate write may be left out. If its value was read, it can only have created the version that was read.
//! - Indeterminate writes with the same precondition and unread values are interchangeable, so only one of them is tried.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::{
    operation::{Call, Expect, Operation, Outcome},
    register::{Register, ValueIds},
    result::{CheckResult, Finding},
};

/// The default number of configurations that the search may visit for one secret.
pub const BUDGET_DEFAULT: usize = 2_000_000;

/// How many of the operations before a dead end a finding shows.
const CONTEXT_OPERATIONS: usize = 6;

/// Checks that the operations on each secret have a sequential order that is consistent with every response and with real time.
/// The result is undecided if the search visits `budget` configurations for one secret without finishing.
#[must_use]
pub fn linearizable(operations: &[Operation], budget: usize) -> CheckResult {
    let mut result = CheckResult::new(
        "linearizability: each secret's operations have a sequential order consistent with real time",
        operations.len(),
        "operations",
    );
    let mut by_key: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        by_key.entry(&operation.key).or_default().push(operation);
    }
    for (key, operations) in by_key {
        let search = Search::new(operations);
        match search.run(budget) {
            SearchResult::Linearizable => {}
            SearchResult::BudgetExhausted => {
                let description = format!(
                    "search budget exhausted: {key}: no result after {budget} configurations; raise the budget, or run fewer \
                     operations per secret"
                );
                result.add_undecided(Finding::new(description, []));
            }
            SearchResult::NotLinearizable(config) => result.add_violation(search.describe_dead_end(key, &config)),
        }
    }
    result
}

/// An operation with precomputed data for the search.
struct Step<'a> {
    operation: &'a Operation,
    values: ValueIds,
    /// For an indeterminate write whose value was read: the only version that it can have created.
    only_version: Option<u64>,
}

struct Search<'a> {
    /// Operations with a definite response, in order of invocation.
    completed: Vec<Step<'a>>,
    /// Indeterminate writes, in order of invocation.
    indeterminate: Vec<Step<'a>>,
    /// Versions whose writer is known, so that no indeterminate write with an unread value can have created them.
    attributed_versions: HashSet<u64>,
}

/// A state of the search: the operations that are linearized so far, and the resulting state of the model.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct Configuration {
    /// All completed operations before this index are linearized.
    next: usize,
    /// The sorted indices of the linearized completed operations after `next`.
    linearized_ahead: Vec<usize>,
    /// The sorted indices of the linearized indeterminate writes.
    linearized_indeterminate: Vec<usize>,
    register: Register,
}

enum SearchResult {
    Linearizable,
    BudgetExhausted,
    NotLinearizable(Configuration),
}

impl<'a> Search<'a> {
    fn new(mut operations: Vec<&'a Operation>) -> Search<'a> {
        operations.sort_by_key(|operation| (operation.called_ns, operation.returned_ns));
        let read_values = ReadValues::new(&operations);
        let mut completed = Vec::new();
        let mut indeterminate = Vec::new();
        for operation in operations {
            let step = read_values.step(operation);
            match operation.outcome {
                Outcome::NotDone => {}
                Outcome::Unknown if operation.is_write() => indeterminate.push(step),
                Outcome::Unknown => {}
                _ => completed.push(step),
            }
        }
        let written = completed.iter().filter_map(|step| match step.operation.outcome {
            Outcome::Written { version } => Some(version),
            _ => None,
        });
        let attributed_versions = written.chain(read_values.versions.values().filter_map(|version| *version)).collect();
        Search { completed, indeterminate, attributed_versions }
    }

    fn run(&self, budget: usize) -> SearchResult {
        let mut visited = HashSet::new();
        let mut furthest = Configuration::default();
        let mut stack = vec![self.linearize_read_only(Configuration::default())];
        while let Some(config) = stack.pop() {
            if config.next == self.completed.len() {
                return SearchResult::Linearizable;
            }
            if visited.len() >= budget {
                return SearchResult::BudgetExhausted;
            }
            if !visited.insert(config.clone()) {
                continue;
            }
            if self.linearized_count(&config) >= self.linearized_count(&furthest) {
                furthest = config.clone();
            }
            // The stack is LIFO, so reversing tries completed operations before indeterminate writes.
            stack.extend(self.successors(&config).into_iter().rev().filter(|successor| !visited.contains(successor)));
        }
        SearchResult::NotLinearizable(furthest)
    }

    fn linearized_count(&self, config: &Configuration) -> usize {
        config.next + config.linearized_ahead.len()
    }

    /// Returns the completed operations that may be linearized next, and the earliest completion time among the remaining ones.
    /// An indeterminate write may come next only if it was invoked by that time.
    fn candidates(&self, config: &Configuration) -> (Vec<usize>, u64) {
        let mut candidates = Vec::new();
        let mut first_return = u64::MAX;
        for (index, completed) in self.completed.iter().enumerate().skip(config.next) {
            if completed.operation.called_ns > first_return {
                break;
            }
            if config.linearized_ahead.binary_search(&index).is_err() {
                first_return = first_return.min(completed.operation.returned_ns);
                candidates.push(index);
            }
        }
        candidates.retain(|index| self.completed[*index].operation.called_ns <= first_return);
        (candidates, first_return)
    }

    /// Linearizes every candidate that is legal and leaves the state unchanged.
    fn linearize_read_only(&self, mut config: Configuration) -> Configuration {
        loop {
            let (candidates, _) = self.candidates(&config);
            let read_only = candidates
                .into_iter()
                .find(|index| self.apply(&self.completed[*index], config.register) == Some(config.register));
            let Some(index) = read_only else { return config };
            config.mark_linearized(index, self.completed.len());
        }
    }

    fn successors(&self, config: &Configuration) -> Vec<Configuration> {
        let (candidates, first_return) = self.candidates(config);
        let mut successors = Vec::new();
        for index in candidates {
            if let Some(register) = self.apply(&self.completed[index], config.register) {
                let mut successor = Configuration { register, ..config.clone() };
                successor.mark_linearized(index, self.completed.len());
                successors.push(self.linearize_read_only(successor));
            }
        }
        let mut tried: HashSet<EquivalenceClass> = HashSet::new();
        for (index, step) in self.indeterminate.iter().enumerate() {
            if step.operation.called_ns > first_return {
                break;
            }
            let Err(position) = config.linearized_indeterminate.binary_search(&index) else { continue };
            let Some(register) = self.apply_indeterminate(step, config.register) else { continue };
            if EquivalenceClass::of(step).is_none_or(|class| tried.insert(class)) {
                let mut successor = Configuration { register, ..config.clone() };
                successor.linearized_indeterminate.insert(position, index);
                successors.push(self.linearize_read_only(successor));
            }
        }
        successors
    }

    fn apply(&self, step: &Step<'_>, register: Register) -> Option<Register> {
        register.apply(&step.operation.call, &step.operation.outcome, step.values)
    }

    fn apply_indeterminate(&self, step: &Step<'_>, register: Register) -> Option<Register> {
        let next = self.apply(step, register)?;
        let new_version = next.newest;
        let is_possible = match (step.only_version, new_version == register.newest) {
            (Some(version), _) => version == new_version,
            // A delete creates no version.
            (None, true) => true,
            (None, false) => !self.attributed_versions.contains(&new_version),
        };
        is_possible.then_some(next)
    }

    fn describe_dead_end(&self, key: &str, config: &Configuration) -> Finding {
        let (candidates, _) = self.candidates(config);
        let description = format!(
            "not linearizable: {key}: the longest legal order covers {} of {} operations and leaves the secret {}. No operation \
             that could come next is legal in that state; the candidates and the operations before them are listed below",
            self.linearized_count(config),
            self.completed.len(),
            config.register
        );
        let before = (0..config.next).rev().take(CONTEXT_OPERATIONS).chain(config.linearized_ahead.iter().copied());
        let all = candidates.iter().copied().chain(before).map(|index| self.completed[index].operation.clone());
        Finding::new(description, all)
    }
}

impl Configuration {
    fn mark_linearized(&mut self, index: usize, count: usize) {
        if let Err(position) = self.linearized_ahead.binary_search(&index) {
            self.linearized_ahead.insert(position, index);
        }
        let mut done = 0;
        while self.next < count && self.linearized_ahead.get(done) == Some(&self.next) {
            self.next += 1;
            done += 1;
        }
        self.linearized_ahead.drain(..done);
    }
}

/// A class of indeterminate writes that no client could tell apart.
#[derive(PartialEq, Eq, Hash)]
enum EquivalenceClass {
    UnreadPut { expected_version: Option<u64>, expects_absent: bool },
    Delete,
}

impl EquivalenceClass {
    fn of(step: &Step<'_>) -> Option<EquivalenceClass> {
        match step.operation.call {
            Call::Delete => Some(EquivalenceClass::Delete),
            Call::Put { expect, .. } if step.values.put == 0 => Some(match expect {
                Expect::Anything => EquivalenceClass::UnreadPut { expected_version: None, expects_absent: false },
                Expect::Absent => EquivalenceClass::UnreadPut { expected_version: None, expects_absent: true },
                Expect::Version(version) => {
                    EquivalenceClass::UnreadPut { expected_version: Some(version), expects_absent: false }
                }
            }),
            _ => None,
        }
    }
}

/// The values that clients read, with ids starting at 1.
struct ReadValues<'a> {
    ids: HashMap<&'a str, u32>,
    /// For each value that exactly one put wrote: the version at which it was read, or `None` if reads disagree.
    versions: HashMap<&'a str, Option<u64>>,
}

impl<'a> ReadValues<'a> {
    fn new(operations: &[&'a Operation]) -> ReadValues<'a> {
        let mut ids = HashMap::new();
        let mut versions = HashMap::new();
        for operation in operations {
            if let Outcome::Found { version, value } = &operation.outcome {
                let next = u32::try_from(ids.len()).unwrap_or(u32::MAX - 1) + 1;
                ids.entry(value.as_str()).or_insert(next);
                let read_at = versions.entry(value.as_str()).or_insert(Some(*version));
                if *read_at != Some(*version) {
                    *read_at = None;
                }
            }
        }
        let mut put_counts: HashMap<&str, u32> = HashMap::new();
        for operation in operations {
            if let Call::Put { value, .. } = &operation.call {
                *put_counts.entry(value.as_str()).or_default() += 1;
            }
        }
        versions.retain(|value, _| put_counts.get(value) == Some(&1));
        ReadValues { ids, versions }
    }

    fn step(&self, operation: &'a Operation) -> Step<'a> {
        let id_of = |value: &str| self.ids.get(value).copied().unwrap_or(0);
        let mut values = ValueIds::default();
        let mut only_version = None;
        if let Call::Put { value, .. } = &operation.call {
            values.put = id_of(value);
            only_version = self.versions.get(value.as_str()).copied().flatten();
        }
        if let Outcome::Found { value, .. } = &operation.outcome {
            values.found = id_of(value);
        }
        Step { operation, values, only_version }
    }
}
