//! Why a project's variables are incomplete or ambiguous.

use std::fmt;

use crate::{
    exit::{Exit, Failure},
    settings::PROJECT_FILE,
    transfer::join_truncated,
};

/// How many problems one error lists.
const SHOWN_MAX: usize = 50;

/// A fault in a project's variables. `needed_by` is the composed variable that refers to `name`, or `None` for `required`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    /// Several secrets of one folder have the same variable name.
    Collision { name: String, paths: Vec<String> },
    /// Each of these composed variables refers to the next, and the last one to the first.
    Cycle { names: Vec<String> },
    /// No source has this variable.
    Missing { name: String, needed_by: Option<String> },
    /// A required variable has an empty value.
    Empty { name: String },
    /// No source has exactly this name, but it may be a field of one of these secrets. Only reading them can tell.
    Unverified { name: String, needed_by: Option<String>, paths: Vec<String> },
}

impl Problem {
    /// Fails if there are any `cycles`.
    pub(super) fn check_cycles(cycles: &[Problem]) -> Result<(), Failure> {
        if cycles.is_empty() {
            return Ok(());
        }
        let hint = format!("correct [variables] in {PROJECT_FILE}; a composed value cannot use the secret that it hides");
        Err(Failure::usage("cannot compose the project's variables", describe(cycles), hint))
    }

    /// Fails if anything is `missing` in `environment`.
    pub(super) fn check_missing(missing: &[Problem], environment: &str) -> Result<(), Failure> {
        let Some(Problem::Missing { name, .. } | Problem::Empty { name }) = missing.first() else { return Ok(()) };
        Err(Failure::new(Exit::NotFound, format!("the project's variables are incomplete in {environment}"), describe(missing))
            .hint(format!("store each one, as with `holdfast put {name} -e {environment}`, or correct {PROJECT_FILE}")))
    }
}

/// One sentence, without a full stop.
impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let need = |needed_by: &Option<String>| needed_by.as_ref().map_or("required".to_owned(), |by| format!("used by {by}"));
        match self {
            Problem::Collision { name, paths } => match paths.as_slice() {
                [first, second] => write!(formatter, "{first} and {second} would both be {name}"),
                paths => write!(formatter, "{} would all be {name}", join_truncated(paths)),
            },
            Problem::Cycle { names } => match names.as_slice() {
                [name] => write!(formatter, "{name} refers to itself, which is a cycle"),
                names => write!(formatter, "{} refer to each other in a cycle", join_truncated(names)),
            },
            Problem::Missing { name, needed_by } => write!(formatter, "{name} is missing ({})", need(needed_by)),
            Problem::Empty { name } => write!(formatter, "{name} is empty (required)"),
            Problem::Unverified { name, needed_by, paths } => {
                write!(formatter, "{name} is missing ({}), unless it is a field of {}", need(needed_by), join_truncated(paths))
            }
        }
    }
}

fn describe(problems: &[Problem]) -> String {
    let more = (problems.len() > SHOWN_MAX).then(|| format!("and {} more", problems.len() - SHOWN_MAX));
    problems.iter().take(SHOWN_MAX).map(Problem::to_string).chain(more).collect::<Vec<_>>().join("; ")
}
