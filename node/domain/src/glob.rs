//! Glob patterns for names, in which `*` matches any text, including none.

/// Whether all of `text` matches the pattern.
#[must_use]
pub fn is_match(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(between) = text.strip_prefix(start).and_then(|left| left.strip_suffix(end)) else { return false };
    // Taking each part's first occurrence leaves the most text for the later parts.
    middle.split('*').try_fold(between, |left, part| left.split_once(part).map(|(_, after)| after)).is_some()
}
