//! Counts and durations in messages for people.

/// A count with the words that agree with it: `count(1, "secret is", "secrets are")` is `1 secret is`.
#[must_use]
pub fn count<N: std::fmt::Display + PartialEq + From<u8> + Copy>(amount: N, one: &str, many: &str) -> String {
    format!("{amount} {}", if amount == N::from(1) { one } else { many })
}

/// A duration such as `1d 2h 30s`, rounded to seconds.
#[must_use]
pub fn duration(ms: u64) -> String {
    let seconds = ms.saturating_add(500) / 1000;
    let parts = [(seconds / 86_400, 'd'), (seconds / 3600 % 24, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
    let parts: Vec<String> = parts.iter().filter(|(count, _)| *count > 0).map(|(count, unit)| format!("{count}{unit}")).collect();
    if parts.is_empty() { "0s".to_owned() } else { parts.join(" ") }
}
