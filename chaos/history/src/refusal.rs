//! Extracts a secret's version from the message of a refusal.
//!
//! The checkers also test servers of earlier releases, which send no typed reason, and one refusal has none today. A message that
//! is not recognized makes the operation count as not done, which constrains the history less but never invents a violation.

/// The newest version of `key` according to a refusal, with 0 for a secret that does not exist. Returns `None` if the request was
/// refused for a reason other than the secret's state. These messages are recognized:
///
/// - `secret KEY does not exist`, `KEY does not exist, but version 2 was expected` and `KEY is at absent, not v2`;
/// - `KEY already exists (version 3)` and `KEY is at v3, not v2`;
/// - `KEY v3 is deleted: …` and `KEY is at v3 (deleted), not live`.
#[must_use]
pub fn version_named(message: &str, key: &str) -> Option<u64> {
    if message.strip_prefix("secret ").and_then(|rest| rest.strip_prefix(key)) == Some(" does not exist") {
        return Some(0);
    }
    let rest = message.strip_prefix(key)?.strip_prefix(' ')?;
    if rest.starts_with("does not exist, but version ") {
        return Some(0);
    }
    if let Some(version) = rest.strip_prefix("already exists (version ") {
        return version.strip_suffix(')')?.parse().ok();
    }
    let (state, needs_deleted_suffix) = match rest.strip_prefix("is at ") {
        Some(state) => (state, false),
        None => (rest, true),
    };
    if state.starts_with("absent") {
        return Some(0);
    }
    let digits = state.strip_prefix('v')?;
    let end = digits.find(|character: char| !character.is_ascii_digit()).unwrap_or(digits.len());
    let version = digits[..end].parse().ok()?;
    (!needs_deleted_suffix || digits[end..].starts_with(" is deleted")).then_some(version)
}
