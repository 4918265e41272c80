//! Suggestions for misspelled names, and `~` expansion in paths.

use std::path::{Path, PathBuf};

/// Returns the most similar known name, if it is similar enough.
#[must_use]
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    /// Jaro-Winkler similarity, from 0 to 1: `denied` and `deny` score 0.87, `when` and `name` 0.5.
    const SIMILARITY_MIN: f64 = 0.8;
    let normalize = |text: &str| text.to_lowercase().replace(['-', ' '], "_");
    let similarity = |known: &str| strsim::jaro_winkler(&normalize(name), &normalize(known));
    let best = known.into_iter().map(|known| (similarity(known), known)).max_by(|left, right| left.0.total_cmp(&right.0))?;
    (best.0 >= SIMILARITY_MIN).then_some(best.1)
}

/// The known name that differs only by a typo. It is stricter than [`nearest`], for long lists, in which some name always looks similar.
#[must_use]
pub fn correct_typo<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let edits_max = match name.len() {
        0..=2 => 0,
        3..=7 => 1,
        _ => 2,
    };
    // Another first letter usually makes another word: `host` is not `post`.
    let starts_alike = |known: &&str| name.chars().take(2).any(|letter| known.starts_with(letter)) || known.ends_with(name);
    let (edits, suggestion) =
        known.into_iter().filter(starts_alike).map(|known| (strsim::osa_distance(name, known), known)).min()?;
    (edits <= edits_max).then_some(suggestion)
}

/// Returns the error message for an unknown name, with a suggestion or else all known names.
#[must_use]
pub fn unknown_name(name: &str, known: &[&str]) -> String {
    match nearest(name, known.iter().copied()) {
        Some(suggestion) => format!("{name} is unknown here: did you mean {suggestion}?"),
        None => format!("{name} is unknown here: use one of {}", known.join(", ")),
    }
}

/// Expands a leading `~` to the home directory. Shells do not expand it after `@` or `=`, or in a file.
#[must_use]
pub fn expand_home(path: &Path) -> PathBuf {
    let relative = path.strip_prefix("~").ok().zip(std::env::home_dir());
    relative.map_or_else(|| path.to_owned(), |(relative, home)| home.join(relative))
}
