//! Path patterns, which Vault and Holdfast share: `+` matches one segment, and a trailing `*` matches any suffix.

use super::acl_paths::AclPaths;
use std::cmp::Reverse;
use std::collections::BTreeSet;

fn split(pattern: &str) -> (Vec<&str>, bool) {
    let (stem, is_glob) = pattern.strip_suffix('*').map_or((pattern, false), |stem| (stem, true));
    (stem.split('/').collect(), is_glob)
}

/// Returns the pattern relative to `prefix` (such as `secret/data/`), or `None` if it matches nothing under it.
pub(super) fn relative_to(pattern: &str, prefix: &str) -> Option<String> {
    let (segments, is_glob) = split(pattern);
    let wanted: Vec<&str> = prefix.split_terminator('/').collect();
    for (at, want) in wanted.iter().enumerate() {
        let segment = segments.get(at)?;
        if is_glob && at + 1 == segments.len() {
            return want.starts_with(segment).then(|| "*".to_owned());
        }
        if *segment != "+" && segment != want {
            return None;
        }
    }
    let rest = segments.get(wanted.len()..).filter(|rest| !rest.is_empty())?;
    Some(format!("{}{}", rest.join("/"), if is_glob { "*" } else { "" }))
}

/// Whether every path that matches `inner` also matches `outer`.
pub(super) fn covers(outer: &str, inner: &str) -> bool {
    let (outer, outer_glob) = split(outer);
    let (inner, inner_glob) = split(inner);
    for (at, wanted) in outer.iter().enumerate() {
        let Some(found) = inner.get(at) else { return false };
        if outer_glob && at + 1 == outer.len() {
            return found.starts_with(wanted);
        }
        let is_at_glob = inner_glob && at + 1 == inner.len();
        if is_at_glob || (*wanted != "+" && (wanted != found || *found == "+")) {
            return false;
        }
    }
    inner.len() == outer.len()
}

/// Vault's priority order: of two matching patterns, the greater one applies.
fn precedence(pattern: &str) -> impl Ord + use<> {
    let is_exact = !pattern.ends_with('*') && !pattern.split('/').any(|segment| segment == "+");
    // A `+` inside a segment is a literal character.
    let first_wild: usize = match pattern.split('/').position(|segment| segment == "+") {
        Some(at) => pattern.split('/').take(at).map(|segment| segment.len() + 1).sum(),
        None => pattern.find('*').unwrap_or(usize::MAX),
    };
    let pluses = pattern.split('/').filter(|segment| *segment == "+").count();
    (is_exact, first_wild, !pattern.ends_with('*'), Reverse(pluses), pattern.len(), pattern.to_owned())
}

/// Returns the highest-priority pattern that covers all of `region` under `prefix`, with its capabilities.
pub(super) fn best_match<'a>(policy: &'a AclPaths, prefix: &str, region: &str) -> Option<(&'a String, &'a BTreeSet<String>)> {
    let matching = policy.iter().filter(|(pattern, _)| relative_to(pattern, prefix).is_some_and(|rest| covers(&rest, region)));
    matching.max_by_key(|(pattern, _)| precedence(pattern))
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::policy::PathPattern;

    #[test]
    fn a_pattern_is_cut_at_the_start_of_a_mount() {
        for (pattern, rest) in [
            ("secret/data/db/*", Some("db/*")),
            ("secret/*", Some("*")),
            ("*", Some("*")),
            ("secret/da*", Some("*")),
            ("secret/+/db", Some("db")),
            ("+/+/+/x", Some("+/x")),
            ("secret/data/", Some("")),
            ("secret/data", None),
            ("secret/metadata/*", None),
            ("secret", None),
        ] {
            assert_eq!(relative_to(pattern, "secret/data/").as_deref(), rest, "{pattern}");
        }
        assert_eq!(relative_to("kv/a", "kv/").as_deref(), Some("a"));
    }

    #[test]
    fn a_pattern_covers_another_where_no_path_says_otherwise() {
        let patterns = ["*", "a", "ab", "a*", "a/*", "a/+", "+", "+/b", "a/b", "a/b*", "a/+/c", "+/b/*", "a/b/c", "b/*", "+/*"];
        let words = ["a", "ab", "b", "bc", "c"];
        let mut paths: Vec<String> = words.iter().map(ToString::to_string).collect();
        for _ in 0..2 {
            let longer: Vec<String> = paths.iter().flat_map(|path| words.map(|word| format!("{path}/{word}"))).collect();
            paths.extend(longer);
        }
        for outer in patterns {
            for inner in patterns {
                let one = PathPattern::parse(outer).unwrap();
                let two = PathPattern::parse(inner).unwrap();
                let tried = paths.iter().all(|path| !two.matches(path) || one.matches(path));
                // Of a pattern whose paths all fit by chance it may say no: that is the safe side.
                assert!(tried || !covers(outer, inner), "{outer} and {inner}");
                assert!(covers(inner, inner));
            }
        }
        assert!(covers("a/*", "a/b/*") && covers("+/b", "a/b") && !covers("a/b", "+/b"));
    }

    #[test]
    fn the_most_specific_pattern_comes_first() {
        let mut patterns = ["*", "secret/*", "secret/+/db", "secret/data/*", "secret/data/db", "secret/data/+"];
        patterns.sort_by_key(|pattern| Reverse(precedence(pattern)));
        assert_eq!(patterns, ["secret/data/db", "secret/data/+", "secret/data/*", "secret/+/db", "secret/*", "*"]);
        assert!(precedence("secret/a+b/c*") > precedence("secret/a+b/+"));
    }
}
