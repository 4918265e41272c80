//! Formats counts with singular or plural wording.

/// A count with the words that agree with it: `count(1, "secret is", "secrets are")` is `1 secret is`.
#[must_use]
pub fn count<N: std::fmt::Display + PartialEq + From<u8> + Copy>(amount: N, one: &str, many: &str) -> String {
    format!("{amount} {}", if amount == N::from(1) { one } else { many })
}
