//! What the words of a refusal say of where a secret stands.

/// The newest version that a refusal names: `secret KEY does not exist`, `KEY is at v3, not v2`, `KEY is at absent, not v2`,
/// `KEY v3 is deleted: …`, `KEY is at v3 (deleted), not live`. None where it says nothing of that: such a call was not done for another
/// reason. Current releases say `KEY already exists (version 3)` and `KEY does not exist, but version 2 was expected` instead of `absent`.
#[must_use]
pub fn version_named(words: &str, key: &str) -> Option<u64> {
    if words.strip_prefix("secret ").and_then(|rest| rest.strip_prefix(key)) == Some(" does not exist") {
        return Some(0);
    }
    let rest = words.strip_prefix(key)?.strip_prefix(' ')?;
    if rest.starts_with("does not exist, but version ") {
        return Some(0);
    }
    if let Some(version) = rest.strip_prefix("already exists (version ") {
        return version.strip_suffix(')')?.parse().ok();
    }
    let (place, hidden_alone) = match rest.strip_prefix("is at ") {
        Some(place) => (place, false),
        None => (rest, true),
    };
    if place.starts_with("absent") {
        return Some(0);
    }
    let digits = place.strip_prefix('v')?;
    let end = digits.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(digits.len());
    let version = digits[..end].parse().ok()?;
    (!hidden_alone || digits[end..].starts_with(" is deleted")).then_some(version)
}
