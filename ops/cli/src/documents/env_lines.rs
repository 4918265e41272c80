//! `NAME=value` lines for shells, Compose and Docker, each of which has its own quoting and escaping rules.

use proto_text::normalize_newlines;

use super::{Names, ParseError, dotenv};

/// A formatted assignment.
pub(crate) struct Line {
    pub(crate) text: String,
    /// Whether dotenv libraries of Node and Python read the same value from it.
    pub(crate) is_portable: bool,
}

/// Whether `name` is a valid variable name in every shell.
pub(crate) fn is_variable(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_ascii_digit())
        && !name.is_empty()
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

const ZERO_BYTE: &str = "it contains a zero byte, which a variable cannot hold";

/// Longest line that Docker reads, in bytes.
const DOCKER_LINE_BYTES_MAX: usize = (64 << 10) - 1;

/// Formats a line that every shell and `holdfast import` read correctly, and if possible dotenv libraries too.
///
/// # Errors
/// If the value contains a zero byte.
pub(crate) fn for_shells(name: &str, value: &str) -> Result<Line, &'static str> {
    if value.contains('\0') {
        return Err(ZERO_BYTE);
    }
    let (quoted, is_portable) = quote(value);
    Ok(Line { text: format!("{name}={quoted}\n"), is_portable })
}

/// Formats one shell line for each pair.
///
/// # Errors
/// If a value contains a zero byte. The error names the variable.
pub(crate) fn all_for_shells<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<String, String> {
    let line = |(name, value)| for_shells(name, value).map(|line| line.text).map_err(|why| format!("{name}: {why}"));
    pairs.into_iter().map(line).collect()
}

/// Like [`for_shells`], for the JSON of a structured secret. A trailing comment marks it as such for `holdfast import`.
pub(crate) fn for_shells_with_fields(name: &str, json: &str) -> Line {
    let (quoted, is_portable) = quote(json);
    Line { text: format!("{name}={quoted} # {}\n", dotenv::FIELDS_MARKER), is_portable }
}

/// A line for Compose's `env_file`, which expands `$NAME` unless it is escaped. `holdfast import` reads it as dotenv.
///
/// # Errors
/// If the value contains a zero byte.
pub(crate) fn for_compose(name: &str, value: &str, has_fields: bool) -> Result<Line, &'static str> {
    if value.contains('\0') {
        return Err(ZERO_BYTE);
    }
    let escapes = [('\\', r"\\"), ('"', r#"\""#), ('$', r"\$"), ('\n', r"\n"), ('\r', r"\r")];
    let escaped = escapes.into_iter().fold(value.to_owned(), |text, (ch, escape)| text.replace(ch, escape));
    let marker = if has_fields { format!(" # {}", dotenv::FIELDS_MARKER) } else { String::new() };
    Ok(Line { text: format!("{name}=\"{escaped}\"{marker}\n"), is_portable: true })
}

/// Formats a line for `docker run --env-file`, which reads everything after `=` verbatim, including quotes.
///
/// # Errors
/// If the value contains a line break or a zero byte, or the line is too long.
pub(crate) fn for_docker(name: &str, value: &str) -> Result<String, &'static str> {
    if value.contains(['\n', '\r', '\0']) {
        return Err("it has several lines, and Docker reads only one");
    }
    if name.len() + 1 + value.len() > DOCKER_LINE_BYTES_MAX {
        return Err("it is longer than the 64 KiB that Docker reads");
    }
    Ok(format!("{name}={value}\n"))
}

/// Parses an env file as `docker run --env-file` does.
///
/// # Errors
/// If a line is not `NAME=value`, or a name is defined twice.
pub(crate) fn parse_docker(text: &str) -> Result<Vec<dotenv::Entry>, ParseError> {
    let mut entries: Vec<dotenv::Entry> = Vec::new();
    let mut names = Names::default();
    let text = normalize_newlines(text);
    for (text, line) in text.lines().zip(1..) {
        let text = text.trim_start();
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        let entry = text.split_once('=').filter(|(name, _)| dotenv::is_name(name));
        let (name, value) = entry.ok_or_else(|| ParseError::new(line, 0, "expected NAME=value, without spaces in the name"))?;
        names.add(name, line)?;
        entries.push(dotenv::Entry { name: name.to_owned(), value: value.to_owned(), line, has_fields: false });
    }
    Ok(entries)
}

/// Quotes a value for a shell, and returns whether dotenv libraries read the result the same way.
///
/// Uses the first style that works: no quotes, single quotes, double quotes (preferred for multiple lines), double quotes with
/// escapes. Libraries differ from shells: python-dotenv expands `${NAME}` everywhere and reads `\\` in single quotes as one
/// backslash, dotenv for Node keeps the backslash of `\"`, and both read a carriage return as a line ending.
fn quote(value: &str) -> (String, bool) {
    if value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_./:@%+,=-".contains(&byte)) {
        return (value.to_owned(), true);
    }
    let has_returns = value.contains('\r');
    let can_double_quote = !value.contains(['"', '\\', '$', '`']);
    if can_double_quote && (value.contains('\n') || value.contains('\'')) {
        return (format!("\"{value}\""), !has_returns);
    }
    if !value.contains('\'') {
        let is_portable = !has_returns && !value.contains("${") && !value.contains("\\\\") && !value.ends_with('\\');
        return (format!("'{value}'"), is_portable);
    }
    let mut text = String::with_capacity(value.len() + 8);
    text.push('"');
    for ch in value.chars() {
        if matches!(ch, '"' | '\\' | '$' | '`') {
            text.push('\\');
        }
        text.push(ch);
    }
    text.push('"');
    (text, false)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Values that are hard to write.
    pub(crate) fn values() -> impl Strategy<Value = Vec<String>> {
        let hard = "[a1 '\"`\\\\$!#{}\n\r\té~&*%=]{0,12}";
        proptest::collection::vec(prop_oneof![hard, "(?s)[^\0]{0,20}"], 1..6)
    }

    #[test]
    fn a_value_has_the_simplest_quotes_that_will_do() {
        let cases = [
            ("", "A=\n", true),
            ("abc-123", "A=abc-123\n", true),
            ("a b#c", "A='a b#c'\n", true),
            ("it's", "A=\"it's\"\n", true),
            ("pa$$w0rd", "A='pa$$w0rd'\n", true),
            ("${X}", "A='${X}'\n", false),
            ("one\ntwo\n", "A=\"one\ntwo\n\"\n", true),
            ("it's \"$x\"", "A=\"it's \\\"\\$x\\\"\"\n", false),
        ];
        for (value, text, is_common) in cases {
            let line = for_shells("A", value).unwrap();
            assert_eq!((line.text.as_str(), line.is_portable), (text, is_common));
        }
        assert!(for_shells("A", "a\0b").is_err());
    }

    /// Names and values that `docker run --env-file` takes from a file, by the rules that its manual and `opts/file.go` of docker/cli give:
    /// white space before a line does not count, a line that begins with `#` is a comment, and all behind the first `=` is the value.
    /// Docker itself wants a daemon, and is not run by these tests.
    fn taken_by_docker(text: &str) -> Vec<(&str, &str)> {
        let lines = text.split('\n').map(|line| line.strip_suffix('\r').unwrap_or(line).trim_start());
        let meant = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        meant.map(|line| line.split_once('=').expect("a name alone would take the value of the caller's environment")).collect()
    }

    #[test]
    fn docker_gets_a_value_as_it_is_or_not_at_all() {
        for value in ["", " a 'b' # c ", "\"x\"", "${X}"] {
            let text = for_docker("A", value).unwrap();
            assert_eq!(parse_docker(&text).ok().unwrap()[0].value, value);
        }
        assert!(for_docker("A", "a\nb").is_err() && for_docker("A", &"x".repeat(1 << 16)).is_err());
        assert_eq!(parse_docker("\u{20}# x\n\nA=1\nA=2").err().unwrap().to_string(), "line 4: A is already defined on line 3");
        assert!(parse_docker("A").is_err() && parse_docker("A B=1").is_err());
    }

    proptest! {
        #[test]
        fn docker_takes_what_is_written_for_it(values in values()) {
            for value in values {
                match for_docker("app/KEY", &value) {
                    Ok(line) => prop_assert_eq!(taken_by_docker(&line), [("app/KEY", value.as_str())]),
                    Err(_) => prop_assert!(value.contains(['\n', '\r', '\0'])),
                }
            }
        }

        #[test]
        fn what_is_written_for_shells_reads_back_the_same(values in values()) {
            let names: Vec<_> = (0..values.len()).map(|index| format!("app/KEY_{index}")).collect();
            let text: String = names.iter().zip(&values).map(|(name, value)| for_shells(name, value).unwrap().text).collect();
            let (read, _) = dotenv::parse(&text).map_err(|error| TestCaseError::fail(format!("{error}\n{text}")))?;
            let read: Vec<_> = read.iter().map(|entry| (&entry.name, &entry.value)).collect();
            prop_assert_eq!(read, names.iter().zip(&values).collect::<Vec<_>>(), "{}", text);
        }
    }
}
