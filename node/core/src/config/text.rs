//! Reads a settings file, and explains its parse errors.

use proto_text::{line_column, normalize_newlines, toml_hint, unknown_name};
use std::io;
use std::path::Path;
use zeroize::Zeroizing;

/// Reads a text file, normalizing its encoding and line endings.
pub(crate) fn read(path: &Path) -> io::Result<Zeroizing<String>> {
    let bytes = std::fs::read(path).map(Zeroizing::new).map_err(|error| match error.kind() {
        kind @ io::ErrorKind::NotFound => io::Error::new(kind, "there is no such file"),
        kind @ io::ErrorKind::IsADirectory => io::Error::new(kind, "it is a folder: name the file in it"),
        _ => error,
    })?;
    let text = proto_text::decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(Zeroizing::new(normalize_newlines(&text)))
}

/// Rewrites of parser errors: the message's prefix, a substring, and the replacement. The first match wins.
const MESSAGES: [(&str, &str, &str); 7] = [
    ("invalid type: string", "expected u", "this setting is a number: write it without quotes, and durations in milliseconds"),
    ("invalid type: string", "expected a boolean", "this setting is true or false: write it without quotes"),
    ("invalid type", "expected a string", "this setting is a string: write it in quotes"),
    ("invalid type", "expected path", "this setting is a path: write it in quotes"),
    ("invalid type", "", "the value has the wrong type for this setting"),
    ("invalid value", "", "this value is not allowed for this setting"),
    ("missing field `", "", "a setting is missing in this table: "),
];

/// Describes an error in a settings file, with its position. The line is not quoted, because it may hold a proxy password.
pub(super) fn describe_error(text: &str, error: &toml::de::Error) -> String {
    let start = error.span().map_or(0, |span| span.start);
    let (line, column) = line_column(text, start);
    // If the text is valid TOML, the error comes from deserializing the settings.
    let is_toml = toml::de::DeTable::parse(text).is_ok();
    let here = text.get(start..).unwrap_or_default();
    let reason = if is_toml { explain(error.message()) } else { toml_hint(error.message(), here).to_owned() };
    format!("line {line}, column {column}: {reason}")
}

/// Describes an error that a variable or flag caused in an otherwise valid file.
pub(super) fn describe_overlay_error(error: &toml::de::Error) -> String {
    let message = error.to_string();
    let key = message.lines().find_map(|line| line.strip_prefix("in `")?.strip_suffix('`'));
    let reason = explain(error.message());
    key.map_or_else(|| reason.clone(), |key| format!("{key}: {reason}"))
}

/// A rejected value as an error may quote it. A URL is withheld, because its user, path or query may be a credential.
pub(super) fn redact(value: &str) -> &str {
    if value.contains("://") || value.contains(['@', '?']) { "…" } else { value }
}

fn explain(message: &str) -> String {
    if let Some(rest) = message.strip_prefix("unknown field").or_else(|| message.strip_prefix("unknown variant")) {
        // The message quotes the unknown name and all known ones in backticks.
        let names: Vec<&str> = rest.split('`').skip(1).step_by(2).collect();
        return names.split_first().map_or_else(|| message.to_owned(), |(name, known)| unknown_name(redact(name), known));
    }
    let known = MESSAGES.iter().find(|(start, substring, _)| message.starts_with(start) && message.contains(substring));
    known.map_or_else(
        || message.to_owned(),
        |(start, _, replacement)| {
            let name = if replacement.ends_with(' ') { message[start.len()..].trim_end_matches('`') } else { "" };
            format!("{replacement}{name}")
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parse_error_names_the_line_and_the_problem_without_quoting_values() {
        #[derive(Debug, serde::Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Settings {
            #[allow(dead_code, reason = "it is only read into")]
            id: u64,
            #[allow(dead_code, reason = "it is only read into")]
            zone: String,
        }
        for (text, line, words) in [
            ("id = '1'\nzone = 'a'\n", "line 1", "a number: write it without quotes"),
            ("id = 1\nzone = 2\n", "line 2", "a string: write it in quotes"),
            ("id = 1\nzone = a\n", "line 2", "in quotes"),
            ("id = 1\nzone = info\n", "line 2", "in quotes"),
            ("id = 01\nzone = 'a'\n", "line 1", "begin with 0"),
            ("id = 1\n", "line 1", "a setting is missing in this table: zone"),
            ("```toml\nid = 1\n", "line 1", "write NAME = VALUE"),
            ("id = 1\nzone = “hunter2”\n", "line 2", "a typographic quote"),
            ("id = 1\nzone = \"http://CORP\\hunter2\"\n", "line 2", "use single quotes to keep it"),
            ("id = 1\nid = 1\nzone = 'a'\n", "line 2", "twice"),
            ("id = 1\nzones = 'a'\n", "line 2", "zones is unknown here: did you mean zone?"),
            ("id = 1\nowner = 'a'\n", "line 2", "owner is unknown here: use one of id, zone"),
            ("id = 1\nzone = ana:hunter2@proxy\n", "line 2", ""),
        ] {
            let message = describe_error(text, &toml::from_str::<Settings>(text).unwrap_err());
            assert!(
                message.contains(line)
                    && message.contains(words)
                    && !message.contains("hunter2")
                    && !message.contains("expected"),
                "{message}"
            );
        }
    }
}
