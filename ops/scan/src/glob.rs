//! Patterns of paths to leave out, written as in `.gitignore`.

use regex_automata::meta::Regex;

use crate::error::Error;

#[derive(Default)]
pub(crate) struct Globs(Vec<Regex>);

impl Globs {
    pub(crate) fn add(&mut self, glob: &str) -> Result<(), Error> {
        let trimmed = glob.trim_start_matches("./").trim_end_matches('/');
        if trimmed.is_empty() || trimmed.starts_with('!') || trimmed.contains(['[', '{']) {
            return Err(Error(format!("`{glob}` is not a supported pattern: use names with `*`, `**` and `?`")));
        }
        let start = if trimmed.contains('/') || glob.starts_with("./") { "^" } else { "(?:^|/)" };
        let escaped = regex_syntax::escape(trimmed.trim_start_matches('/'));
        let body = escaped.replace(r"\*\*/", "(?:.*/)?").replace(r"\*\*", ".*").replace(r"\*", "[^/]*").replace(r"\?", "[^/]");
        self.0.push(Regex::new(&format!("{start}{body}(?:/|$)")).map_err(|_| Error(format!("`{glob}` is too long")))?);
        Ok(())
    }

    pub(crate) fn matches(&self, path: &str) -> bool {
        self.0.iter().any(|glob| glob.is_match(path.trim_start_matches('/')))
    }
}
