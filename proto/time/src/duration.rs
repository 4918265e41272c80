//! Milliseconds as text for people. The command line accepts every result as input.

const UNITS: [(u64, &str); 5] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1000, "s"), (1, "ms")];

/// Formats a duration without rounding, such as `1d 12h` or `1s 500ms`.
#[must_use]
pub fn exact(mut ms: u64) -> String {
    let mut parts = Vec::new();
    for (unit_ms, unit) in UNITS {
        if ms >= unit_ms {
            parts.push(format!("{}{unit}", ms / unit_ms));
            ms %= unit_ms;
        }
    }
    if parts.is_empty() { "0s".to_owned() } else { parts.join(" ") }
}

/// Rounded to seconds.
#[must_use]
pub fn rounded(ms: u64) -> String {
    exact(ms.saturating_add(500) / 1000 * 1000)
}

/// For ages: rounded down to the largest unit that fits twice, and at least to seconds.
#[must_use]
pub fn approximate(ms: u64) -> String {
    let unit_ms = UNITS.into_iter().map(|(unit_ms, _)| unit_ms).find(|unit_ms| ms >= 2 * unit_ms).unwrap_or(0).max(1000);
    exact(ms - ms % unit_ms)
}

/// In the largest unit that divides it: `36h`. Alerts and audit records contain this form, so it must not change.
#[must_use]
pub fn single_unit(ms: u64) -> String {
    let (unit_ms, unit) = UNITS.into_iter().find(|(unit_ms, _)| ms.is_multiple_of(*unit_ms)).unwrap_or((1, "ms"));
    format!("{}{unit}", ms / unit_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_precision_uses_the_same_units() {
        assert_eq!([0, 1500, 129_600_000].map(exact), ["0s", "1s 500ms", "1d 12h"]);
        assert_eq!([499, 3_599_600, 93_630_000].map(rounded), ["0s", "1h", "1d 2h 30s"]);
        assert_eq!([999, 61_500, 7_205_000, 260_000_000].map(approximate), ["0s", "1m 1s", "2h", "3d"]);
        assert_eq!([1500, 5_400_000, 129_600_000, 86_400_000].map(single_unit), ["1500ms", "90m", "36h", "1d"]);
    }
}
