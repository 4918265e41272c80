//! Parses cron expressions, including the loose spellings that stored schedules may have.

use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
/// February 30.
const NEVER: &str = "0 0 30 2 *";

/// Returns `None` unless `text` is an expression of five fields, or a nickname such as `@daily`.
pub(super) fn parse(text: &str) -> Option<Cron> {
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
    parser.parse(text).ok().or_else(|| parser.parse(&to_strict(text)?).ok())
}

/// Rewrites what the library refuses, but released versions accept: empty list entries, names in any field, and text around
/// `L` and `W`.
fn to_strict(text: &str) -> Option<String> {
    let text = replace_names(text);
    let [minutes, hours, days, months, weekdays] = text.split_whitespace().collect::<Vec<_>>().try_into().ok()?;
    // A leading plus sign requires both day fields to match. Otherwise, either of two restricted fields is enough.
    let (plus, weekdays) = weekdays.strip_prefix('+').map_or(("", weekdays), |rest| ("+", rest));
    let [minutes, hours, months] = [minutes, hours, months].map(|field| rewrite_list(field, str::to_owned));
    let days = rewrite_list(days, strict_day);
    let weekdays = rewrite_list(weekdays, strict_weekday);

    let is_restricted = |field: &str| !matches!(field, "" | "*" | "?");
    let has_day = if days.is_empty() || weekdays.is_empty() {
        plus.is_empty() && (is_restricted(&days) || is_restricted(&weekdays))
    } else {
        true
    };
    if !has_day || [&minutes, &hours, &months].iter().any(|field| field.is_empty()) {
        return Some(NEVER.to_owned());
    }
    let [days, weekdays] = [days, weekdays].map(|field| if field.is_empty() { "*".to_owned() } else { field });
    Some(format!("{minutes} {hours} {days} {months} {plus}{weekdays}"))
}

fn replace_names(text: &str) -> String {
    let names = WEEKDAYS.iter().zip(0..).chain(MONTHS.iter().zip(1..));
    names.fold(text.to_uppercase().replace("-SUN", "-7"), |text, (name, number)| text.replace(name, &number.to_string()))
}

/// Drops the entries that are empty after `rewrite`.
fn rewrite_list(field: &str, rewrite: fn(&str) -> String) -> String {
    field.split(',').map(rewrite).filter(|entry| !entry.is_empty()).collect::<Vec<_>>().join(",")
}

/// Text after `W` is ignored.
fn strict_day(entry: &str) -> String {
    entry.split_inclusive('W').next().unwrap_or_default().to_owned()
}

/// Text between the weekdays and a final `L` is ignored, and so is an `L` without weekdays.
fn strict_weekday(entry: &str) -> String {
    match entry.split_once(['#', 'L']) {
        Some(_) if entry == "L" => String::new(),
        Some((weekdays, _)) if entry.ends_with('L') => format!("{weekdays}#L"),
        _ => entry.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn occurrences(text: &str) -> Vec<jiff::ZonedDateTime> {
        let start: jiff::ZonedDateTime = "2027-01-01T00:00:00[UTC]".parse().unwrap();
        parse(text).unwrap_or_else(|| panic!("{text} was refused")).iter_after(start).take(30).collect()
    }

    #[test]
    fn an_expression_that_0_5_0_accepted_keeps_its_meaning() {
        for (stored, meaning) in [
            ("0 3 * * 1,", "0 3 * * 1"),
            (",0 3,,15 1, * *", "0 3,15 1 * *"),
            ("0 3 * * mon-sun,", "0 3 * * *"),
            ("0 3 * * jan", "0 3 * * 1"),
            ("0 3 * mon *", "0 3 * 1 *"),
            ("0 3 * * */FRI", "0 3 * * 0,5"),
            ("0 3 * * 1,L", "0 3 * * 1"),
            ("0 3 * * 5#2L", "0 3 * * 5#L"),
            ("0 3 15W5 * *", "0 3 15W * *"),
            ("0 3 5 * L", "0 3 5 * *"),
            ("0 3 , * 1", "0 3 * * 1"),
            ("0 3 13, * +5", "0 3 13 * +5"),
        ] {
            assert!(!occurrences(meaning).is_empty(), "{meaning}");
            assert_eq!(occurrences(stored), occurrences(meaning), "{stored}");
        }
        for never in ["0 3 * * L", "0 , * * *", "0 3 5 * +"] {
            assert_eq!(occurrences(never), [], "{never}");
        }
    }

    #[test]
    fn a_malformed_expression_is_refused() {
        for text in ["", "* * * *", "0 3 * * 8x", "* * * * * *", "0 3 * * 8,", "0 25, * * *", "@reboot"] {
            assert!(parse(text).is_none(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn an_empty_list_entry_changes_nothing(
            text in "([1-5]?[0-9]|[*]/15) (1?[0-9]|9-17) ([*]|[1-9]|L|15W) ([*]|[1-9]|jan|MAR-OCT) ([*]|[0-7]|mon-fri|sun|5#2)",
            field in 0..5_usize,
            is_leading: bool,
        ) {
            let mut fields: Vec<String> = text.split(' ').map(str::to_owned).collect();
            // `*,` is a list, and so restricts its field.
            prop_assume!(fields[field] != "*");
            let position = if is_leading { 0 } else { fields[field].len() };
            fields[field].insert(position, ',');
            prop_assert_eq!(occurrences(&fields.join(" ")), occurrences(&text));
        }

        #[test]
        fn only_five_fields_are_accepted(fields in prop::collection::vec("([0-9]|[*,/#?+LWé-]|SUN|JAN){1,3}", 0..8)) {
            prop_assert!(parse(&fields.join(" ")).is_none() || fields.len() == 5);
        }
    }
}
