//! Formats and parses times and durations.

use std::time::Duration;

use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp, civil, tz::TimeZone};

/// Formats as RFC 3339 in the local time zone; `-` for 0.
pub(crate) fn local(stamp_ms: u64) -> String {
    match timestamp(stamp_ms) {
        Some(stamp) => stamp.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%dT%H:%M:%S%.3f%:z").to_string(),
        None => "-".to_owned(),
    }
}

/// RFC 3339 in UTC, for programs.
pub(crate) fn utc(stamp_ms: u64) -> Option<String> {
    timestamp(stamp_ms).map(|stamp| format!("{stamp:.3}"))
}

/// Formats as an iCalendar UTC time, such as `20261122T100000Z`.
pub(crate) fn icalendar(stamp_ms: u64) -> Option<String> {
    timestamp(stamp_ms).map(|stamp| stamp.strftime("%Y%m%dT%H%M%SZ").to_string())
}

/// Now, in milliseconds since 1970, by this machine's clock.
pub(crate) fn now_ms() -> u64 {
    u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0)
}

/// Whether a time has passed by the local clock; 0 means never.
pub(crate) fn has_passed(stamp_ms: u64) -> bool {
    stamp_ms != 0 && stamp_ms <= now_ms()
}

/// Formats an expiry time, prefixed with `ended` if it has passed.
pub(crate) fn expiry(stamp_ms: u64) -> String {
    let end = local(stamp_ms);
    if has_passed(stamp_ms) { format!("ended {end}") } else { end }
}

fn timestamp(stamp_ms: u64) -> Option<Timestamp> {
    let millisecond = i64::try_from(stamp_ms).ok().filter(|ms| *ms != 0)?;
    Timestamp::from_millisecond(millisecond).ok()
}

/// Formats a duration, truncated to whole seconds.
pub(crate) fn span(ms: u64) -> String {
    proto_time::duration::exact(ms - ms % 1000)
}

/// Formats as `in 5m 3s` or `2h ago`, by the local clock; `-` for 0. From ten minutes on, it is rounded to minutes.
pub(crate) fn relative(stamp_ms: u64) -> String {
    let distance_ms = stamp_ms.abs_diff(now_ms());
    let unit_ms = if distance_ms < 600_000 { 1_000 } else { 60_000 };
    let rounded = span(distance_ms.saturating_add(unit_ms / 2) / unit_ms * unit_ms);
    match stamp_ms {
        0 => "-".to_owned(),
        _ if has_passed(stamp_ms) => format!("{rounded} ago"),
        _ => format!("in {rounded}"),
    }
}

/// Parses `10s`, `1h 30m`, `30d` or `2 Weeks`. A day is 24 hours.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let text = text.trim();
    // A capital M may mean minutes or months, except in ISO 8601 (`PT1M`).
    let is_ambiguous = !text.starts_with('P') && text.split(|ch: char| !ch.is_alphabetic()).any(|unit| unit == "M");
    let invalid = || match text.parse::<u64>() {
        Ok(number) => format!("`{text}` has no unit: write {number}s, {number}h or {number}d"),
        Err(_) if is_ambiguous => format!("`{text}` may mean minutes or months: write 5m or 30d"),
        Err(_) if text.contains(['.', ',']) => {
            format!("`{text}` is not a duration: fractions of a day are not supported, write 36h")
        }
        Err(_) => format!("`{text}` is not a duration: write 10s, 2h or 30d"),
    };
    let span = if is_ambiguous { None } else { text.to_lowercase().parse::<Span>().ok() };
    let span = span.ok_or_else(invalid)?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours());
    let duration = duration.map_err(|_| format!("`{text}` varies in length: write it in days, such as 30d"))?;
    Duration::try_from(duration).map_err(|_| format!("`{text}` is negative"))
}

/// A duration in milliseconds.
pub(crate) fn parse_duration_ms(text: &str) -> Result<u64, String> {
    let duration = parse_duration(text)?;
    u64::try_from(duration.as_millis()).map_err(|_| format!("`{text}` is too long"))
}

/// Like `parse_duration_ms`, but rejects zero, which would be interpreted as no limit.
pub(crate) fn parse_nonzero_ms(text: &str) -> Result<u64, String> {
    match parse_duration_ms(text)? {
        0 => Err(format!("`{text}` is zero: give a longer duration, or omit the option for its default")),
        ms => Ok(ms),
    }
}

/// A duration in milliseconds, or 0 for `never`.
pub(crate) fn parse_ms_or_never(text: &str) -> Result<u64, String> {
    if text.trim().eq_ignore_ascii_case("never") {
        return Ok(0);
    }
    Some(parse_duration_ms(text)?)
        .filter(|ms| *ms > 0)
        .ok_or_else(|| format!("`{text}` is zero: give a longer duration, or never"))
}

/// Parses RFC 3339, a local date with optional time, or a duration before now (`2h`) into Unix milliseconds.
pub(crate) fn parse_time(text: &str) -> Result<u64, String> {
    parse_time_at(text, Timestamp::now())
}

fn parse_time_at(text: &str, now: Timestamp) -> Result<u64, String> {
    let text = text.trim();
    // The duration parser would read `09:00:00` as nine hours, but the user means nine o'clock.
    if text.contains(':') && text.chars().all(|ch| ch.is_ascii_digit() || ":.".contains(ch)) {
        let today = now.to_zoned_datetime(TimeZone::system()).date();
        return Err(format!("`{text}` has no date: write {today}T09:00, or 9h for nine hours ago"));
    }
    let stamp = if let Ok(stamp) = text.parse::<Timestamp>() {
        stamp
    } else if let Ok(date) = text.parse::<civil::DateTime>() {
        date.to_zoned_datetime(TimeZone::system()).map_err(|error| error.to_string())?.timestamp()
    } else {
        let advice = || format!("`{text}` is not a time: write 2h (ago), 2026-11-22 or 2026-11-22T10:00:00Z");
        let before = parse_duration(text.trim_end().trim_end_matches(" ago")).map_err(|_| advice())?;
        let before = SignedDuration::try_from(before).map_err(|_| advice())?;
        now.checked_sub(before).map_err(|_| advice())?
    };
    u64::try_from(stamp.as_millisecond()).map_err(|_| format!("`{text}` is before 1970"))
}

/// Parses when something ends into Unix milliseconds: RFC 3339, a local date and time, a duration from now (`30d`), or a date, which
/// means the end of that day.
pub(crate) fn parse_end(text: &str) -> Result<u64, String> {
    parse_end_at(text, Timestamp::now())
}

fn parse_end_at(text: &str, now: Timestamp) -> Result<u64, String> {
    let text = text.trim();
    let advice = || format!("`{text}` is not a future time: write 30d (from now), 2030-11-22 or 2030-11-22T18:00");
    let now_ms = u64::try_from(now.as_millisecond()).unwrap_or(0);
    let end_ms = match text.parse::<civil::Date>() {
        Ok(date) if !text.contains(['T', 't', ' ']) => parse_time_at(&date.tomorrow().map_err(|_| advice())?.to_string(), now)?,
        // The duration parser would read `18:00:00` as eighteen hours.
        date if date.is_ok() || text.contains(':') => parse_time_at(text, now).map_err(|_| advice())?,
        _ => now_ms.saturating_add(parse_duration_ms(text).map_err(|_| advice())?),
    };
    if end_ms > now_ms { Ok(end_ms) } else { Err(advice()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_is_in_the_future_and_a_date_includes_its_day() {
        let now = Timestamp::from_second(1_790_000_000).unwrap();
        assert_eq!(parse_end_at("2d", now), Ok(1_790_172_800_000));
        assert_eq!(parse_end_at("2030-03-31", now), parse_time_at("2030-04-01T00:00", now));
        for exact in ["2030-03-31T18:00", "2030-03-31 18:00", "2030-03-31T18:00:00Z", "2030-03-31T18:00:00+02:00"] {
            assert_eq!(parse_end_at(exact, now), Ok(parse_time_at(exact, now).unwrap()), "{exact}");
        }
        for bad in ["", "0s", "2d ago", "18:00:00", "2020-01-01", "2030-02-30", "9999-12-31", "soon"] {
            assert!(parse_end_at(bad, now).is_err(), "{bad}");
        }
    }

    #[test]
    fn durations_are_written_as_people_write_them() {
        assert_eq!(parse_duration("10s"), Ok(Duration::from_secs(10)));
        assert_eq!(parse_duration("1h 30m"), Ok(Duration::from_secs(5_400)));
        assert_eq!(parse_duration("30d"), Ok(Duration::from_secs(30 * 86_400)));
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        for (text, hours) in [("1d12h", 36), ("90 min", 1), ("1w", 168), (" 2 Weeks ", 336), ("30D", 720), ("PT12H", 12)] {
            assert_eq!(parse_duration(text).map(|duration| duration.as_secs() / 3600), Ok(hours), "{text}");
        }
        let refused = [("", "10s"), ("10", "10s"), ("soon", "10s"), ("-1h", "negative"), ("2 months", "30d")];
        for (bad, way) in refused.into_iter().chain([("5M", "minutes or months"), ("1.5d", "36h")]) {
            assert!(parse_duration(bad).unwrap_err().contains(way), "{bad}");
        }
    }

    #[test]
    fn what_is_printed_is_taken_back() {
        for ms in [1_000, 90_000, 3_600_000, 28_800_000, 86_400_000, 7_776_000_000, 93_784_000] {
            assert_eq!(parse_duration_ms(&span(ms)), Ok(ms), "{}", span(ms));
        }
        let now = Timestamp::from_second(1_790_000_000).unwrap();
        assert_eq!(parse_time_at("2h ago", now), parse_time_at("2h", now));
        let ms = 1_789_992_800_123;
        for shown in [local(ms), utc(ms).unwrap()] {
            assert_eq!(parse_time_at(&shown, now), Ok(ms), "{shown}");
        }
    }

    #[test]
    fn a_bound_is_some_time() {
        assert_eq!(parse_nonzero_ms("8h"), Ok(28_800_000));
        for bad in ["0s", "0d", "10us", "soon"] {
            assert!(parse_nonzero_ms(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn moments_are_absolute_or_before_now() {
        let now = Timestamp::from_second(1_790_000_000).unwrap();
        assert_eq!(parse_time_at("2h", now), Ok(1_789_992_800_000));
        assert_eq!(parse_time_at("1970-01-01T00:00:01Z", now), Ok(1_000));
        assert_eq!(parse_time_at("1970-01-01T01:00:01+01:00", now), Ok(1_000));
        assert!(parse_time_at("2026-11-22", now).is_ok());
        assert!(parse_time_at("yesterday-ish", now).is_err());
        for clock in ["09:00:00", "9:00"] {
            assert!(parse_time_at(clock, now).unwrap_err().contains("has no date"), "{clock}");
        }
    }

    #[test]
    fn no_time_is_shown_as_none_and_what_has_ended_as_that() {
        assert_eq!((local(0).as_str(), utc(0)), ("-", None));
        assert_eq!(expiry(0), "-");
        assert!(expiry(1_000).starts_with("ended 19") && !expiry(now_ms() + 60_000).starts_with("ended"));
        assert_eq!(utc(1_000).as_deref(), Some("1970-01-01T00:00:01.000Z"));
    }
}
