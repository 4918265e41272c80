//! A problem that a rule found.

use std::fmt;

/// A problem and its location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    /// Relative to the root of the workspace, with `/`.
    pub(crate) path: String,
    /// Starts at 1. It is 0 if the finding concerns the whole file or folder.
    pub(crate) line: usize,
    /// The name of the rule, as in `--only`.
    pub(crate) rule: &'static str,
    /// What is wrong and what to do.
    pub(crate) advice: String,
}

impl Finding {
    pub(crate) fn new(rule: &'static str, path: &str, line: usize, advice: impl Into<String>) -> Finding {
        Finding { path: path.to_owned(), line, rule, advice: advice.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}: {}: {}", self.path, self.line.max(1), self.rule, self.advice)
    }
}
