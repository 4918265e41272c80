//! Exports rotation due dates as an iCalendar file (RFC 5545).

use proto_client::v1;

use crate::output::time;

/// Longer lines are folded.
const LINE_BYTES_MAX: usize = 75;

/// A time zone definition that serves as an invisible placeholder, because a calendar needs at least one component (RFC 5545,
/// 3.6).
const UTC: [&str; 8] = [
    "BEGIN:VTIMEZONE",
    "TZID:UTC",
    "BEGIN:STANDARD",
    "DTSTART:19700101T000000",
    "TZOFFSETFROM:+0000",
    "TZOFFSETTO:+0000",
    "END:STANDARD",
    "END:VTIMEZONE",
];

/// Renders a calendar with one event for each secret that has a due date. Event UIDs are stable, so importing it again updates
/// earlier events.
pub(super) fn render(rotations: &[v1::Rotation], now_ms: u64) -> String {
    let timestamp = time::icalendar(now_ms).unwrap_or_default();
    let begin = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Holdfast//rotate status//EN"].map(str::to_owned);
    let mut components: Vec<String> = rotations.iter().filter_map(|rotation| event(rotation, &timestamp)).flatten().collect();
    if components.is_empty() {
        components.extend(UTC.map(str::to_owned));
    }
    let lines = begin.into_iter().chain(components).chain(["END:VCALENDAR".to_owned()]);
    lines.map(|line| fold_line(&line)).collect()
}

/// Returns `None` if the secret has no due date.
fn event(rotation: &v1::Rotation, timestamp: &str) -> Option<[String; 8]> {
    let due = time::icalendar(rotation.due_at_ms)?;
    let v1::Rotation { environment, path, schedule, connection, .. } = rotation;
    let target = if connection.is_empty() { String::new() } else { format!(", rotated in {connection}") };
    let cause =
        if schedule.is_empty() { "by its type or on request".to_owned() } else { format!("by the schedule for {schedule}") };
    Some([
        "BEGIN:VEVENT".to_owned(),
        format!("UID:{}", escape(&format!("{environment}:{path}"))),
        format!("DTSTAMP:{timestamp}"),
        format!("DTSTART:{due}"),
        // The event does not mark its time as busy.
        "TRANSP:TRANSPARENT".to_owned(),
        format!("SUMMARY:{}", escape(&format!("{path} in {environment} is rotated"))),
        format!("DESCRIPTION:{}", escape(&format!("{cause}{target}"))),
        "END:VEVENT".to_owned(),
    ])
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace(';', "\\;").replace(',', "\\,").replace('\n', "\\n")
}

/// Folds a long line, starting each continuation with a space, and appends CRLF.
fn fold_line(line: &str) -> String {
    let mut text = String::with_capacity(line.len() + 2);
    let mut length = 0;
    for character in line.chars() {
        if length + character.len_utf8() > LINE_BYTES_MAX {
            text.push_str("\r\n ");
            length = 1;
        }
        text.push(character);
        length += character.len_utf8();
    }
    text + "\r\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due(path: &str, due_at_ms: u64) -> v1::Rotation {
        let environment = "production".to_owned();
        let schedule = "db/".to_owned();
        v1::Rotation { environment, path: path.to_owned(), schedule, due_at_ms, ..Default::default() }
    }

    #[test]
    fn each_secret_that_is_due_is_an_event() {
        let file = render(&[due("db/a,b", 1_795_341_600_000), due("db/never", 0)], 1_795_000_000_000);
        assert!(file.starts_with("BEGIN:VCALENDAR\r\nVERSION:2.0\r\n") && file.ends_with("END:VEVENT\r\nEND:VCALENDAR\r\n"));
        assert!(file.contains("\r\nUID:production:db/a\\,b\r\n") && file.contains("\r\nDTSTART:20261122T100000Z\r\n"), "{file}");
        assert_eq!(file.matches("BEGIN:VEVENT").count(), 1);
    }

    #[test]
    fn a_long_line_goes_on_in_the_next_and_no_letter_is_cut() {
        let path = "ü".repeat(200);
        let file = render(&[due(&path, 1)], 1);
        assert!(file.lines().all(|line| line.len() <= LINE_BYTES_MAX));
        assert!(file.replace("\r\n ", "").contains(&format!("SUMMARY:{path} in production is rotated\r\n")));
    }
}
