//! Formats the detail of an audit record as one line of text.

use serde_json::Value;

use crate::output::time;

const CHARACTERS_MAX: usize = 200;
/// Users choose the keys and values of these fields, so they are shown as written.
const VERBATIM: [&str; 5] = ["bound_claims", "critical_options", "custom", "extensions", "metadata"];

/// Formats a detail, such as `cause: rotation (run: 90); version: 2`, truncated to `CHARACTERS_MAX`.
pub(super) fn summary(detail: &str) -> String {
    let text = serde_json::from_str(detail).map_or_else(|_| detail.to_owned(), |value| format_value(&value));
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}… (all of it: --detail -o json)", &text[..end]),
        None => text,
    }
}

fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(is_set) => if *is_set { "yes" } else { "no" }.to_owned(),
        Value::Array(items) => {
            let item = |item: &Value| if item.is_object() { format!("({})", format_value(item)) } else { format_value(item) };
            items.iter().map(item).collect::<Vec<_>>().join(", ")
        }
        Value::Object(fields) => fields.iter().map(|(name, value)| format_field(name, value)).collect::<Vec<_>>().join("; "),
        Value::Null | Value::Number(_) => value.to_string(),
    }
}

fn format_field(name: &str, value: &Value) -> String {
    let label = to_words(name);
    if let Some(ms) = value.as_u64().filter(|ms| *ms > 0 && (name.ends_with("_ms") || name.ends_with("_ms_max"))) {
        return format!(
            "{}: {}",
            label.replace(" ms", ""),
            if name.ends_with("at_ms") { time::local(ms) } else { proto_time::duration::exact(ms) }
        );
    }
    // This field has no unit in its name. It is log time, in microseconds.
    if let Some(us) = value.as_u64().filter(|us| *us >= 1000 && name == "due") {
        return format!("{label}: {}", time::local(us / 1000));
    }
    match value {
        Value::Object(fields) if VERBATIM.contains(&name) => {
            let pairs: Vec<_> = fields.iter().map(|(key, value)| format!("{key}={}", format_value(value))).collect();
            format!("{label}: {}", pairs.join(", "))
        }
        // An enum variant with its fields.
        Value::Object(fields) if fields.len() == 1 && fields.keys().all(|key| key.starts_with(char::is_uppercase)) => {
            format!("{label}: {}", format_value(value))
        }
        Value::Object(_) => format!("{label} ({})", format_value(value)),
        Value::String(cause) if name == "cause" && cause.chars().all(char::is_alphabetic) => {
            format!("{label}: {}", to_words(cause))
        }
        _ => format!("{label}: {}", format_value(value)),
    }
}

/// Converts `oldest_kept` to `oldest kept`, and `NoCode` to `no code`.
fn to_words(name: &str) -> String {
    let mut words = String::new();
    for character in name.chars() {
        if character.is_ascii_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.push(if character == '_' { ' ' } else { character.to_ascii_lowercase() });
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_detail_reads_as_text() {
        for (detail, text) in [
            ("", ""),
            (r#"{"cause":{"Rotation":{"run":90}},"oldest_kept":1}"#, "cause: rotation (run: 90); oldest kept: 1"),
            (r#"{"cause":"NoCode","custom":{"Cost_Centre":"A1"}}"#, "cause: no code; custom: Cost_Centre=A1"),
            (r#"{"rules":[{"capabilities":["read","list"]},{"deny":true}]}"#, "rules: (capabilities: read, list), (deny: yes)"),
        ] {
            assert_eq!(summary(detail), text);
        }
    }

    #[test]
    fn a_due_date_is_a_time() {
        assert_eq!(summary(r#"{"due":1799067610335242}"#), format!("due: {}", time::local(1_799_067_610_335)));
    }
}
