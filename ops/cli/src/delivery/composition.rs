//! Builds composed values from other variables, each after those that it refers to.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_encode;
use zeroize::Zeroizing;

use super::{
    assignment::{Assignment, Assignments, Value},
    problem::Problem,
    source::Source,
};
use crate::{
    exit::Failure,
    expression::{COMPOSED_BYTES_MAX, URL_ESCAPED},
    variables::Variables,
};

/// The composed variables in an order in which they can be built, unless there are cycles.
#[derive(Default)]
pub(crate) struct Order<'a> {
    lines: Vec<&'a Assignment>,
    /// At most one [`Problem::Cycle`] for each variable.
    pub(crate) cycles: Vec<Problem>,
}

/// What building left undone, and what it adds to masking.
#[derive(Default)]
pub(super) struct Outcome {
    /// A [`Problem::Missing`] for each cause. A variable that only depends on an incomplete one adds none.
    pub(super) missing: Vec<Problem>,
    /// The composed variables that those problems left without a value.
    pub(super) incomplete: BTreeSet<String>,
    /// URL-encoded composed values with a secret in them. The secret may be encoded twice there, which masking would not recognize.
    pub(super) masked: Vec<Zeroizing<Vec<u8>>>,
}

impl<'a> Order<'a> {
    /// A depth-first search, without recursion because the project file decides the depth.
    pub(crate) fn new(lines: &Assignments<'a>) -> Order<'a> {
        let composed = |name: &str| lines.get(name).copied().filter(|line| line.expression().is_some());
        let mut order = Order::default();
        // The position on the stack, or `None` for a variable that is finished.
        let mut visited: BTreeMap<&str, Option<usize>> = BTreeMap::new();
        let mut reported = BTreeSet::new();
        for first in lines.keys().filter_map(|name| composed(name)) {
            if visited.contains_key(first.name.as_str()) {
                continue;
            }
            visited.insert(&first.name, Some(0));
            let mut stack = vec![(first, first.dependencies().iter())];
            while let Some((line, dependencies)) = stack.last_mut() {
                let line = *line;
                let Some(next) = dependencies.find_map(|name| composed(name)) else {
                    visited.insert(&line.name, None);
                    order.lines.push(line);
                    stack.pop();
                    continue;
                };
                match visited.get(next.name.as_str()).copied() {
                    None => {
                        visited.insert(&next.name, Some(stack.len()));
                        stack.push((next, next.dependencies().iter()));
                    }
                    Some(Some(start)) if !reported.contains(&next.name) => {
                        let names: Vec<_> = stack[start..].iter().map(|entry| entry.0.name.clone()).collect();
                        reported.extend(names.iter().cloned());
                        order.cycles.push(Problem::Cycle { names });
                    }
                    Some(_) => {}
                }
            }
        }
        order
    }

    /// Adds the composed values to `variables`, which has all others. One of `optional` is left out if it refers to something missing.
    pub(super) fn build(
        &self,
        lines: &Assignments<'_>,
        optional: &[String],
        variables: &mut Variables,
    ) -> Result<Outcome, Failure> {
        let mut outcome = Outcome::default();
        let mut with_secret: BTreeSet<&str> = BTreeSet::new();
        let mut encoded: BTreeSet<&str> = BTreeSet::new();
        for line in &self.lines {
            let Some(expression) = line.expression() else { continue };
            let mut absent = line.dependencies().iter().filter(|name| variables.get(name).is_none()).peekable();
            if absent.peek().is_some() {
                if !optional.contains(&line.name) {
                    let causes = absent.filter(|name| !outcome.incomplete.contains(*name));
                    let problem = |name: &String| Problem::Missing { name: name.clone(), needed_by: Some(line.name.clone()) };
                    outcome.missing.extend(causes.map(problem));
                    outcome.incomplete.insert(line.name.clone());
                }
                continue;
            }
            let value = expression.expand(|name| variables.get(name).unwrap_or_default()).ok_or_else(|| too_large(&line.name))?;
            variables.set(&line.name, Some(value));
            encoded.extend(expression.url_encoded_names().filter(|name| with_secret.contains(name)));
            let is_secret = |name: &String| {
                lines.get(name.as_str()).is_none_or(|line| match line.value {
                    Value::Text(_) => matches!(line.source, Source::Override { .. }),
                    Value::Composed(_) => with_secret.contains(name.as_str()),
                    Value::Reference(_) => true,
                })
            };
            if line.dependencies().iter().any(is_secret) {
                with_secret.insert(&line.name);
            }
        }
        let encode = |value: &[u8]| Zeroizing::new(percent_encode(value, URL_ESCAPED).to_string().into_bytes());
        outcome.masked = encoded.into_iter().filter_map(|name| variables.get(name)).map(encode).collect();
        Ok(outcome)
    }
}

/// Returns `names`, with every variable that they refer to, directly or through other composed values.
pub(super) fn with_dependencies<'a>(names: &'a [String], lines: &Assignments<'a>) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut pending: Vec<&'a String> = names.iter().collect();
    while let Some(name) = pending.pop() {
        if found.insert(name.as_str())
            && let Some(line) = lines.get(name.as_str()).copied()
        {
            pending.extend(line.dependencies());
        }
    }
    found
}

fn too_large(name: &str) -> Failure {
    let why = format!("its value would be larger than {} KiB", COMPOSED_BYTES_MAX >> 10);
    Failure::usage(format!("cannot compose {name}"), why, "write a value of that size to a file with `holdfast template`")
}
