//! Vault's path patterns: `+` matches one segment, even an empty one, and a final `*` matches any suffix. In other positions both
//! are literal.

use std::cmp::Reverse;

fn split(pattern: &str) -> (&str, bool) {
    pattern.strip_suffix('*').map_or((pattern, false), |stem| (stem, true))
}

pub(crate) fn has_plus(pattern: &str) -> bool {
    pattern == "+" || pattern.starts_with("+/") || pattern.contains("/+")
}

pub(crate) fn is_exact(pattern: &str) -> bool {
    !pattern.ends_with('*') && !has_plus(pattern)
}

pub(crate) fn matches(pattern: &str, path: &str) -> bool {
    let (stem, is_glob) = split(pattern);
    if !has_plus(stem) {
        return if is_glob { path.starts_with(stem) } else { path == stem };
    }
    let mut wanted = stem.split('/').peekable();
    let mut found = path.split('/');
    while let Some(segment) = wanted.next() {
        let is_last_glob = is_glob && wanted.peek().is_none();
        let is_match = |name: &str| segment == "+" || segment == name || (is_last_glob && name.starts_with(segment));
        if !found.next().is_some_and(is_match) {
            return false;
        }
    }
    is_glob || found.next().is_none()
}

/// Whether some path that starts with `prefix` matches.
pub(crate) fn may_match_below(pattern: &str, prefix: &str) -> bool {
    let (stem, is_glob) = split(pattern);
    let mut wanted = stem.split('/').peekable();
    let mut found = prefix.split('/').peekable();
    while let Some(name) = found.next() {
        let Some(segment) = wanted.next() else { return false };
        let is_partial = found.peek().is_none();
        let is_last_glob = is_glob && wanted.peek().is_none();
        let is_match = segment == "+"
            || segment == name
            || (is_partial && segment.starts_with(name))
            || (is_last_glob && name.starts_with(segment));
        if !is_match || is_last_glob {
            return is_match;
        }
    }
    true
}

/// The priority of a wildcard pattern. If several match a path, the highest rank wins: a later first wildcard, then no final `*`,
/// then fewer `+`, then the longer pattern, then the one that sorts last.
pub(crate) fn rank(pattern: &str) -> impl Ord + '_ {
    let (stem, is_glob) = split(pattern);
    let first_wildcard = stem.find('+').filter(|_| has_plus(stem)).unwrap_or(stem.len());
    let pluses = stem.split('/').filter(|segment| *segment == "+").count();
    (first_wildcard, !is_glob, Reverse(pluses), stem.len(), stem)
}

/// A pattern for paths that both patterns match, if there are any.
pub(crate) fn overlap(one: &str, two: &str) -> Option<String> {
    let segments = [one, two].map(|pattern| pattern.split('/').collect::<Vec<_>>());
    let count = segments[0].len().max(segments[1].len());
    let narrowness = |segment: &&str| match *segment {
        "*" => 0,
        "+" => 1,
        open if open.ends_with('*') => open.len(),
        _ => usize::MAX,
    };
    let narrower = |at: usize| {
        let segment = segments.iter().filter_map(|all| all.get(at).copied()).max_by_key(narrowness).unwrap_or_default();
        if at + 1 < count { segment.trim_end_matches('*') } else { segment }
    };
    let both = (0..count).map(narrower).collect::<Vec<_>>().join("/");
    let path = sample(&both);
    (matches(one, &path) && matches(two, &path)).then_some(both)
}

/// A path that the pattern matches and that a more specific pattern is unlikely to match.
pub(crate) fn sample(pattern: &str) -> String {
    const ANY: &str = "any-name";
    let (stem, is_glob) = split(pattern);
    let segments: Vec<&str> = stem.split('/').map(|segment| if segment == "+" { ANY } else { segment }).collect();
    segments.join("/") + if is_glob { ANY } else { "" }
}
