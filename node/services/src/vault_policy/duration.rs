//! Durations as Vault clients write them.

const UNITS: [(&str, f64); 7] =
    [("ms", 1.0), ("us", 0.001), ("ns", 0.000_001), ("d", 86_400_000.0), ("h", 3_600_000.0), ("m", 60_000.0), ("s", 1000.0)];

/// Parses a duration such as `90`, `90s`, `1h30m` or `-1s` into milliseconds.
pub fn parse_ms(text: &str) -> Option<i64> {
    let text = text.trim();
    if let Ok(seconds) = text.parse::<i64>() {
        return seconds.checked_mul(1000);
    }
    let (sign, mut rest) = text.strip_prefix('-').map_or((1.0, text), |rest| (-1.0, rest));
    let mut ms = 0.0;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|next: char| !next.is_ascii_digit() && next != '.')?);
        let (unit, unit_ms) = UNITS.iter().find(|(unit, _)| after.starts_with(unit))?;
        ms += number.parse::<f64>().ok()? * unit_ms;
        rest = &after[unit.len()..];
    }
    let rounded = (sign * ms).round();
    // Beyond about 9e15, an `f64` cannot represent every integer.
    #[allow(clippy::cast_possible_truncation)]
    (!text.is_empty() && rounded.abs() < 9e15).then_some(rounded as i64)
}
