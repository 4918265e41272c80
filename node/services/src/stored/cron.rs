//! Reads the loose spellings of cron expressions that stored schedules may have.

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
/// February 30.
const NEVER: &str = "0 0 30 2 *";

/// Rewrites what the library refuses, but released versions accept: empty list entries, names in any field, and text around
/// `L` and `W`.
pub(crate) fn to_strict(text: &str) -> Option<String> {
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
