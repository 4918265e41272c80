//! Patterns for names, in which each `*` stands for any text, or for none.

/// Whether the whole of `text` fits the pattern.
#[must_use]
pub fn is_match(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(between) = text.strip_prefix(start).and_then(|left| left.strip_suffix(end)) else { return false };
    // Each part is taken where it stands first, which leaves the most text for those behind it.
    middle.split('*').try_fold(between, |left, part| left.split_once(part).map(|(_, after)| after)).is_some()
}
