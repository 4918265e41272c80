//! Parses and formats the timing of a rotation schedule: its trigger and its maintenance window.

use clap::Args;
use proto_client::v1::{self, schedule::When as Due};
use serde_json::{Value, json};

use crate::output::time;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
const NAMED_INTERVALS: [&str; 4] = ["hourly", "daily", "weekly", "monthly"];
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
/// Flags that make `--every` optional, because each of them can be changed alone.
#[rustfmt::skip]
const OTHER_OPTIONS: [&str; 18] = [
    "cron", "before_expiry", "after_read", "never", "window", "strategy", "grace_min", "grace_max", "connection", "generate",
    "length", "classes", "start", "alphabet", "ca", "names", "days", "unset",
];

/// When a secret is due, counted from its newest version.
#[derive(Args)]
#[group(multiple = false)]
pub(super) struct TriggerFlags {
    /// Rotate at this interval: a duration such as 36h, or hourly, daily, weekly, monthly.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval, required_unless_present_any = OTHER_OPTIONS)]
    every: Option<Due>,
    /// Rotate on a cron schedule: minute, hour, day of the month, month, day of the week.
    #[arg(long, value_name = "FIELDS")]
    cron: Option<String>,
    /// Rotate this many days before the version expires or is due by its type.
    #[arg(long, value_name = "DURATION", value_parser = parse_whole_days)]
    before_expiry: Option<u32>,
    /// Rotate this long after the version is first read.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration_ms)]
    after_read: Option<u64>,
    /// Rotate only on request, with `rotate now`.
    #[arg(long)]
    never: bool,
}

impl TriggerFlags {
    /// Returns the trigger for the API, if one was given. Clap allows at most one.
    pub(super) fn into_proto(self) -> Option<Due> {
        let never = self.never.then(|| Due::Every("never".to_owned()));
        let trigger = self.every.or(self.cron.map(Due::Cron)).or(self.before_expiry.map(Due::BeforeExpiryDays));
        trigger.or(self.after_read.map(Due::AfterReadMs)).or(never)
    }
}

fn parse_interval(text: &str) -> Result<Due, String> {
    let word = text.trim().to_lowercase();
    if NAMED_INTERVALS.contains(&word.as_str()) {
        return Ok(Due::Every(word));
    }
    time::parse_duration_ms(text).map(Due::EveryMs).map_err(|why| format!("{why}, or one of {}", NAMED_INTERVALS.join(", ")))
}

fn parse_whole_days(text: &str) -> Result<u32, String> {
    let ms = time::parse_duration_ms(text)?;
    let days = u32::try_from(ms / DAY_MS).ok().filter(|days| *days > 0 && ms % DAY_MS == 0);
    days.ok_or_else(|| format!("`{text}` is not a number of whole days: write 30d"))
}

/// Parses a window such as `sat,sun 22:00-04:00`. Without hours it covers whole days, and without days it applies daily.
pub(super) fn parse_window(text: &str) -> Result<v1::MaintenanceWindow, String> {
    let invalid = || format!("`{text}` is not a window: write 'sat,sun 22:00-04:00', mon-fri or 22:00-04:00");
    let parts: Vec<&str> = text.split_whitespace().collect();
    let (days, hours) = match parts.as_slice() {
        [hours] if hours.contains(':') => (None, Some(*hours)),
        [days] => (Some(*days), None),
        [days, hours] => (Some(*days), Some(*hours)),
        _ => return Err(invalid()),
    };
    let (from, to) = match hours {
        Some(hours) => hours.split_once('-').filter(|(from, to)| from.contains(':') && to.contains(':')).ok_or_else(invalid)?,
        None => ("", ""),
    };
    let mut window = v1::MaintenanceWindow { days: Vec::new(), from: from.to_owned(), to: to.to_owned() };
    for range in days.into_iter().flat_map(|days| days.split(',')) {
        window.days.extend(expand_days(range).ok_or_else(invalid)?);
    }
    Ok(window)
}

/// Expands a day such as `sat`, or a range such as `mon-fri`.
fn expand_days(text: &str) -> Option<Vec<String>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let position = |day: &str| DAYS.iter().position(|name| name.eq_ignore_ascii_case(day));
    let first = position(first)?;
    let last = position(last)?;
    let count = (last + DAYS.len() - first) % DAYS.len() + 1;
    Some(DAYS.into_iter().cycle().skip(first).take(count).map(str::to_owned).collect())
}

/// Formats a trigger for display.
pub(super) fn describe(when: Option<&Due>) -> String {
    match when {
        Some(Due::Every(word)) => word.clone(),
        Some(Due::EveryMs(ms)) => format!("every {}", time::span(*ms)),
        Some(Due::Cron(fields)) => format!("cron {fields}"),
        Some(Due::BeforeExpiryDays(days)) => format!("{days}d before expiry"),
        Some(Due::AfterReadMs(ms)) => format!("{} after a read", time::span(*ms)),
        None => String::new(),
    }
}

/// Returns a trigger as JSON, with the API's field names.
pub(super) fn to_json(when: Option<&Due>) -> Value {
    match when {
        Some(Due::Every(word)) => json!({ "every": word }),
        Some(Due::EveryMs(ms)) => json!({ "every_ms": ms }),
        Some(Due::Cron(fields)) => json!({ "cron": fields }),
        Some(Due::BeforeExpiryDays(days)) => json!({ "before_expiry_days": days }),
        Some(Due::AfterReadMs(ms)) => json!({ "after_read_ms": ms }),
        None => Value::Null,
    }
}

/// Formats a window in the syntax of `--window`.
pub(super) fn format_window(window: &v1::MaintenanceWindow) -> String {
    let days = if window.days.len() == DAYS.len() { String::new() } else { window.days.join(",") };
    let hours = if window.from == window.to { String::new() } else { format!("{}-{}", window.from, window.to) };
    format!("{days} {hours}").trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_between_changes_is_a_word_or_a_duration() {
        for text in ["daily", "Daily"] {
            assert_eq!(parse_interval(text), Ok(Due::Every("daily".into())));
        }
        assert_eq!(parse_interval("36h"), Ok(Due::EveryMs(129_600_000)));
        assert!(parse_interval("yearly").unwrap_err().contains("monthly"));
        assert_eq!(parse_whole_days("30d"), Ok(30));
        assert_eq!(parse_whole_days("48h"), Ok(2));
        for bad in ["36h", "0d", "30", "soon"] {
            assert!(parse_whole_days(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_window_has_days_or_hours_or_both() {
        let read = |text: &str| parse_window(text).map(|window| (window.days.join(","), window.from, window.to));
        let expected = |days: &str, from: &str, to: &str| Ok((days.to_owned(), from.to_owned(), to.to_owned()));
        assert_eq!(read("sat,sun 22:00-04:00"), expected("sat,sun", "22:00", "04:00"));
        assert_eq!(read("22:00-04:00"), expected("", "22:00", "04:00"));
        assert_eq!(read("mon-wed,sat"), expected("mon,tue,wed,sat", "", ""));
        assert_eq!(read("Sat-mon"), expected("sat,sun,mon", "", ""));
        for bad in ["", "saturday", "sat 22", "sat 22:00", "22:00-04:00 sat", "sat, sun 22:00-04:00", "sat,"] {
            assert!(parse_window(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_window_is_shown_as_it_is_written() {
        let shown = |text: &str| format_window(&parse_window(text).unwrap());
        for text in ["sat,sun 22:00-04:00", "22:00-04:00", "sat"] {
            assert_eq!(shown(text), text);
        }
    }
}
