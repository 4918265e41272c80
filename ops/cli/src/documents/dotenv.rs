//! Parses `.env` files, as used by shells and by the dotenv libraries of Node, Python, Go and PHP.
//!
//! - `NAME=value`, `export NAME=value`; whitespace around an unquoted value is ignored, ` #` starts a comment;
//! - `'…'` and `` `…` `` are literal, `"…"` supports `\n`, `\r`, `\t`, `\"`, `\\`, `\$` and `` \` ``; all may span lines;
//! - in `"…"` a backslash at the end of a line joins it with the next;
//! - nothing is ever substituted: `$` is a literal dollar sign.

use proto_text::{describe_invisible, find_invisible, is_typographic_quote, normalize_newlines};

use super::{Names, ParseError, TYPOGRAPHIC_QUOTE, Warning, Warnings, env_lines::is_variable, has_reference};

/// The trailing comment that marks a value as the JSON of a structured secret.
pub(super) const FIELDS_MARKER: &str = "holdfast: fields";

/// One `NAME=value`, with its line.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) line: usize,
    /// Whether the value is marked as the JSON of a structured secret.
    pub(crate) has_fields: bool,
}

/// Parses a file into entries and warnings.
///
/// # Errors
/// If a line is invalid, or a name is defined twice.
pub(crate) fn parse(text: &str) -> Result<(Vec<Entry>, Warnings), ParseError> {
    let text = normalize_newlines(text);
    let mut reader = Parser { rest: &text, line: 1, warnings: Warnings::new(), references: Vec::new() };
    let mut entries: Vec<Entry> = Vec::new();
    let mut names = Names::default();
    while let Some(entry) = reader.parse_entry()? {
        names.add(&entry.name, entry.line)?;
        entries.push(entry);
    }
    let Parser { mut warnings, references, .. } = reader;
    let known = references.into_iter().filter(|(name, _)| names.has(name));
    warnings.extend(known.map(|(_, line)| (Warning::Reference, line)));
    Ok((entries, warnings))
}

/// Whether `name` is valid to the left of `=`.
pub(crate) fn is_name(name: &str) -> bool {
    let legal = |ch: char| ch.is_ascii_alphanumeric() || "_./-".contains(ch);
    !name.is_empty() && name.chars().all(legal)
}

/// The parser state, with the unparsed rest of the file.
struct Parser<'a> {
    rest: &'a str,
    line: usize,
    warnings: Warnings,
    /// Names that follow a `$`, with their line numbers. Passwords contain `$` too, so only names that the file defines are
    /// treated as references.
    references: Vec<(String, usize)>,
}

impl<'a> Parser<'a> {
    /// Parses the next entry. Returns `None` at the end of the file.
    fn parse_entry(&mut self) -> Result<Option<Entry>, ParseError> {
        loop {
            if self.rest.is_empty() {
                return Ok(None);
            }
            let line = self.until_newline().trim();
            if !line.is_empty() && !line.starts_with('#') {
                break;
            }
            self.skip_line();
        }
        let line = self.line;
        let is_export = self.until_newline().trim_start().starts_with("export");
        let name = self.parse_name()?;
        let is_unquoted = !self.rest.trim_start_matches([' ', '\t']).starts_with(['\'', '"', '`']);
        let (value, has_fields) = self.parse_value(&name)?;
        if is_unquoted {
            self.check_shell_syntax(line, &value, is_export)?;
        }
        Ok(Some(Entry { name, value, line, has_fields }))
    }

    fn parse_name(&mut self) -> Result<String, ParseError> {
        let line_text = self.until_newline();
        let (left, _) = line_text.split_once('=').ok_or_else(|| self.error(missing_equals_reason(line_text.trim())))?;
        let length = left.len() + 1;
        let left = left.trim();
        let name = left.strip_prefix("export").filter(|rest| rest.starts_with(char::is_whitespace)).unwrap_or(left).trim();
        if !is_name(name) {
            return Err(self.error(&invalid_name_reason(left)));
        }
        let name = name.to_owned();
        self.rest = &self.rest[length..];
        Ok(name)
    }

    /// Returns the value, and whether [`FIELDS_MARKER`] follows it.
    fn parse_value(&mut self, name: &str) -> Result<(String, bool), ParseError> {
        let trimmed = self.rest.trim_start_matches([' ', '\t']);
        let is_spaced = trimmed.len() < self.rest.len();
        self.rest = trimmed;
        let start_line = self.line;
        let value = match self.rest.chars().next() {
            Some('\'') => self.parse_literal('\'')?,
            // Only Node's libraries support backtick quotes. Unless the closing one ends its line, a backtick is an ordinary
            // character.
            Some('`') if self.has_closing_quote('`') => self.parse_literal('`')?,
            Some('"') => self.parse_double_quoted()?,
            Some(ch) if is_typographic_quote(ch) => return Err(self.error(TYPOGRAPHIC_QUOTE)),
            _ => return self.parse_unquoted(name, is_spaced).map(|value| (value, false)),
        };
        let after = self.until_newline().trim();
        if !after.is_empty() && !after.starts_with('#') {
            let reason = "there is text after the closing quote: if the value contains quotes, enclose it in the other kind";
            return Err(ParseError::new(start_line, 0, reason));
        }
        let has_fields = after.trim_start_matches(['#', ' ']) == FIELDS_MARKER;
        if value.lines().skip(1).any(is_entry) {
            self.warnings.push((Warning::SpansEntries, start_line));
        }
        self.skip_line();
        Ok((value, has_fields))
    }

    fn parse_unquoted(&mut self, name: &str, is_spaced: bool) -> Result<String, ParseError> {
        let line_text = self.until_newline();
        let comment = line_text.char_indices().find(|(at, ch)| {
            let follows_space = if *at == 0 { is_spaced } else { line_text[..*at].ends_with([' ', '\t']) };
            *ch == '#' && follows_space
        });
        let end = comment.map_or(line_text.len(), |(at, _)| at);
        // Other whitespace, such as a no-break space, is part of the value.
        let value = line_text[..end].trim_matches([' ', '\t', '\r']);
        if let Some((at, _)) = comment {
            let is_clear_comment = line_text[at + 1..].is_empty() || line_text[at + 1..].starts_with([' ', '\t', '#']);
            match (value.is_empty(), is_clear_comment) {
                (true, false) => {
                    let reason =
                        format!("{name} has no value, because # begins a comment: a value that begins with # needs quotes");
                    return Err(self.error(&reason));
                }
                (true, true) => {}
                (false, _) => self.warnings.push((Warning::Comment, self.line)),
            }
        }
        if value.starts_with('#') {
            self.warnings.push((Warning::NumberSign, self.line));
        }
        if is_heredoc(value) {
            return Err(
                self.error("the value is on the following lines: start it on this line, in quotes that span several lines")
            );
        }
        if value.contains('\r') {
            return Err(self.error("the value contains a carriage return: put it in quotes, or change the file's line endings"));
        }
        self.record_references(value);
        self.skip_line();
        if value.ends_with('\\') && self.rest.starts_with([' ', '\t']) && !self.until_newline().trim().is_empty() {
            let reason = "a backslash ends this line, and the next one is indented: write the value on one line, or in quotes";
            return Err(ParseError::new(self.line - 1, 0, reason));
        }
        Ok(value.to_owned())
    }

    /// Whether the next quote of this kind ends the value.
    fn has_closing_quote(&self, quote: char) -> bool {
        let after = self.rest[1..].split_once(quote).map(|(_, after)| after.split('\n').next().unwrap_or_default().trim());
        after.is_some_and(|after| after.is_empty() || after.starts_with('#'))
    }

    /// Reads verbatim up to the next quote of the same kind.
    fn parse_literal(&mut self, quote: char) -> Result<String, ParseError> {
        let body = &self.rest[1..];
        let end = body.find(quote).ok_or_else(|| self.error(&format!("the quote {quote} is never closed")))?;
        let value = body[..end].to_owned();
        self.line += value.matches('\n').count();
        self.rest = &body[end + 1..];
        Ok(value)
    }

    fn parse_double_quoted(&mut self) -> Result<String, ParseError> {
        let unclosed = self.error("the quote \" is never closed");
        let mut value = String::new();
        let mut has_escape = false;
        let mut has_backslash = false;
        let body = &self.rest[1..];
        let mut chars = body.char_indices();
        while let Some((at, ch)) = chars.next() {
            match ch {
                '"' => {
                    if has_escape && (has_backslash || is_windows_path(body)) {
                        let reason = "this value mixes escapes, such as \\n, with literal backslashes: \
                                      put it in single quotes to keep every backslash";
                        return Err(ParseError { reason: reason.to_owned(), ..unclosed });
                    }
                    // `\$` is a literal dollar sign, not a reference.
                    self.record_references(&body[..at].replace("\\$", ""));
                    self.line += body[..at].matches('\n').count();
                    self.rest = &body[at + 1..];
                    return Ok(value);
                }
                '\\' => {
                    let Some((_, escaped)) = chars.next() else { return Err(unclosed) };
                    match escaped {
                        'n' | 'r' | 't' | '\\' => has_escape = true,
                        '"' | '$' | '`' => {}
                        // A line continuation, as in shells. Libraries keep the backslash and the line break, which is never
                        // intended.
                        '\n' => {
                            self.warnings.push((Warning::LineContinuation, self.line + body[..at].matches('\n').count()));
                            continue;
                        }
                        // As in shells, a backslash before any other character is literal.
                        _ => {
                            has_backslash = true;
                            value.push('\\');
                        }
                    }
                    value.push(unescape(escaped));
                }
                _ => value.push(ch),
            }
        }
        Err(unclosed)
    }

    /// Rejects or warns about shell syntax in an unquoted value, which this parser reads as a single literal value.
    fn check_shell_syntax(&mut self, line: usize, value: &str, is_export: bool) -> Result<(), ParseError> {
        let is_assignment = |word: &str| word.split_once('=').is_some_and(|(name, _)| is_variable(name));
        if is_export && value.split([' ', '\t']).skip(1).any(is_assignment) {
            let reason = "this line sets several variables: put each on a line of its own, or quote the value";
            return Err(ParseError::new(line, 0, reason));
        }
        if value.ends_with([';', ',', '\\']) || value.starts_with("$'") {
            self.warnings.push((Warning::ShellSyntax, line));
        }
        Ok(())
    }

    fn record_references(&mut self, value: &str) {
        if has_reference(value) {
            self.warnings.push((Warning::Reference, self.line));
            return;
        }
        let is_delimiter = |ch: char| !ch.is_ascii_alphanumeric() && ch != '_';
        let names = value.split('$').skip(1).map(|after| after.split(is_delimiter).next().unwrap_or_default());
        let line = self.line;
        self.references.extend(names.filter(|name| is_variable(name)).map(|name| (name.to_owned(), line)));
    }

    fn until_newline(&self) -> &'a str {
        self.rest.split('\n').next().unwrap_or_default()
    }

    fn skip_line(&mut self) {
        self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
        self.line += 1;
    }

    fn error(&self, reason: &str) -> ParseError {
        ParseError::new(self.line, 0, reason)
    }
}

/// Whether a line is `NAME=value`, and not the end of some base64.
pub(crate) fn is_entry(line: &str) -> bool {
    line.split_once('=').is_some_and(|(name, value)| is_variable(name) && !value.trim_start_matches('=').is_empty())
}

/// Returns the error message for a line without `=`.
fn missing_equals_reason(line: &str) -> &'static str {
    match line.as_bytes() {
        [b'[', .., b']'] => "a section begins here, but dotenv files have no sections: import its contents separately",
        [b';', ..] => "comments begin with # in dotenv files",
        _ => "there is no `=`: a multi-line value must be in quotes",
    }
}

/// Whether the value starts a heredoc (`<<EOF`), as in shells, Terraform and GitHub.
fn is_heredoc(value: &str) -> bool {
    let word = value.strip_prefix("<<").map(|rest| rest.trim_start_matches(['-', '~']));
    word.is_some_and(|word| word.starts_with(|first: char| first.is_ascii_alphabetic()) && is_variable(word))
}

/// Returns the error message for an invalid name to the left of `=`.
fn invalid_name_reason(left: &str) -> String {
    let rule = "a name may contain only ASCII letters, digits and _ . / -";
    match find_invisible(left) {
        Some(ch) => format!("there is an invisible character ({}) before `=`: retype the line", describe_invisible(ch)),
        None if left.starts_with(['"', '\'']) => {
            format!("there is a quote before the name: quotes belong around the value; {rule}")
        }
        None => format!("invalid variable name before `=`: {rule}"),
    }
}

/// Whether the text starts with a drive path with an unescaped backslash, such as `C:\temp`.
fn is_windows_path(text: &str) -> bool {
    matches!(text.as_bytes(), [drive, b':', b'\\', next, ..] if drive.is_ascii_alphabetic() && *next != b'\\')
}

/// Decodes the character after a backslash in double quotes.
fn unescape(ch: char) -> char {
    match ch {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        _ => ch,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let (entries, _) = parse(text).unwrap_or_else(|error| panic!("{text:?}: {error}"));
        entries.into_iter().map(|entry| (entry.name, entry.value)).collect()
    }

    fn one(text: &str) -> String {
        pairs(text).remove(0).1
    }

    #[test]
    fn comments_blank_lines_and_export_are_understood() {
        let text = "# a comment\r\n\r\n  export A=1\r\nexport\tB = two # why\r\nC=\r\nexported=x";
        let expected = [("A", "1"), ("B", "two"), ("C", ""), ("exported", "x")];
        for text in [text.to_owned(), text.replace("\r\n", "\n"), text.replace("\r\n", "\r"), text.replacen("\r\n", "\n", 3)] {
            assert_eq!(pairs(&text), expected.map(|(name, value)| (name.to_owned(), value.to_owned())), "{text:?}");
        }
    }

    #[test]
    fn unquoted_values_keep_equal_signs_and_inner_number_signs() {
        assert_eq!(one("URL=postgres://a:b@c/d?x=y#z"), "postgres://a:b@c/d?x=y#z");
        assert_eq!(one("A=#none"), "#none");
        assert_eq!(one("A=$HOME"), "$HOME");
        assert_eq!(one("A=it's"), "it's");
        assert_eq!(one("A=`x9"), "`x9");
    }

    #[test]
    fn a_comment_is_no_value() {
        for text in ["A=   # ask the ops team", "A= #", "A=\t## x", "A=", "A=  ", "A=''  # nothing"] {
            assert_eq!(one(text), "", "{text}");
        }
        let (_, remarks) = parse("A=1 # cut\nB='x' # whole\nC= # nothing\nD=${A}/x\nE='${A}'\nF=\"${A}\n\"\nG=$A").ok().unwrap();
        assert_eq!(remarks, [(Warning::Comment, 1), (Warning::Reference, 4), (Warning::Reference, 6), (Warning::Reference, 8)]);
        let (_, remarks) = parse("A=1\nB=pa$$word$C\nC='$A'\nD=\"\\$A\"\nE=\"x:$A@y\"\n").ok().unwrap();
        assert_eq!(remarks, [(Warning::Reference, 2), (Warning::Reference, 5)]);
        let text = "A=abc;\nB=$'a'\nC=op://a/b/c\nD=a\u{a0}\nE='x;'\nF=1 G=2\nH=1,,\nI=C:\\a\\\nJ={{ a }}\n";
        let (entries, remarks) = parse(text).ok().unwrap();
        let shell = [1, 2, 7, 8].map(|line| (Warning::ShellSyntax, line));
        assert_eq!(remarks.iter().filter(|(remark, _)| *remark == Warning::ShellSyntax).copied().collect::<Vec<_>>(), shell);
        assert!([3, 9].iter().all(|line| remarks.contains(&(Warning::Reference, *line))), "{remarks:?}");
        assert_eq!((entries[3].value.as_str(), entries[5].value.as_str()), ("a\u{a0}", "1 G=2"));
    }

    #[test]
    fn quotes_may_span_lines() {
        let key = "-----BEGIN\nabc\n-----END";
        for quote in ["'", "\"", "`"] {
            assert_eq!(pairs(&format!("A={quote}{key}{quote} # key\nB=1")), [("A".into(), key.into()), ("B".into(), "1".into())]);
        }
        assert_eq!(one("A='a\r\nb'\r\nB=1\r\n"), "a\nb", "the line ends are those of the file");
        assert_eq!(one("A='a\r\nb'\nB=1\n"), "a\r\nb", "the carriage return is the value's own");
    }

    #[test]
    fn a_backslash_at_the_end_of_a_line_joins_it_in_double_quotes_alone() {
        let text = "A=1\nB=\"-Xmx1g \\\n-Xms1g\\\n\"\nC='a\\\nb'\n";
        for text in [text.to_owned(), text.replace('\n', "\r\n")] {
            let (entries, remarks) = parse(&text).ok().unwrap();
            let values: Vec<_> = entries.iter().map(|entry| entry.value.as_str()).collect();
            assert_eq!(values, ["1", "-Xmx1g -Xms1g", "a\\\nb"]);
            assert_eq!(remarks, [(Warning::LineContinuation, 2), (Warning::LineContinuation, 3)]);
        }
    }

    #[test]
    fn a_quote_that_was_forgotten_is_remarked() {
        let (entries, remarks) = parse("A='x\nB=1\nC=2'\nD='-----BEGIN\nQUJD\nQQ==\n-----END'\n").ok().unwrap();
        assert_eq!((entries.len(), remarks), (2, vec![(Warning::SpansEntries, 1)]));
    }

    #[test]
    fn single_quotes_are_literal_and_double_quotes_are_not() {
        assert_eq!(one(r"A='a\n$b # c' # comment"), r"a\n$b # c");
        assert_eq!(one(r#"A=`it's "fine"`"#), r#"it's "fine""#);
        assert_eq!(one(r#"A="a\n\"b\" \\ \$c""#), "a\n\"b\" \\ $c");
        assert_eq!(one(r#"A="C:\Program Files\Tool""#), r"C:\Program Files\Tool");
        assert_eq!(one(r#"A="^\d+\"\$""#), r#"^\d+"$"#);
    }

    #[test]
    fn parse_errors_name_the_line_and_no_value() {
        let cases = [
            ("A=1\nhunter2", 2, "no `=`"),
            ("A='hunter2", 1, "never closed"),
            ("A=\"x\ny\"\nB=\"hunter2", 3, "never closed"),
            ("A=\"x\ny\\n\\q\"", 1, "single quotes"),
            ("A=\"C:\\new\\hunter2\"", 1, "single quotes"),
            ("A='1' hunter2", 1, "other kind"),
            ("A='1\nB='hunter2'", 1, "other kind"),
            ("A B=hunter2", 1, "invalid variable name"),
            ("$env:A = \"hunter2\"", 1, "invalid variable name"),
            ("\"A=hunter2,5\"", 1, "quotes belong around the value"),
            ("A=1\n\u{feff}B=hunter2", 2, "U+FEFF"),
            ("OPTIONS=-a \\\n  -b=hunter2", 1, "on one line"),
            ("A= #hunter2", 1, "A has no value"),
            ("A=“hunter2”", 1, "typographic"),
            ("A=1\n[hunter2]\nB=1", 2, "a section"),
            ("; hunter2\nB=1", 1, "comments begin with #"),
            ("A = <<-EOT\nhunter2=1\nEOT\n", 1, "the following lines"),
            ("export A=hunter2 B=2", 1, "a line of its own"),
            ("export A=hunter2; export B=2", 1, "a line of its own"),
            ("A=1\nB=hunter2\rC=1\n", 2, "carriage return"),
            ("\n\nA=1\nB=2\nA=3", 5, "A is already defined on line 3"),
        ];
        for (text, line, named) in cases {
            let error = parse(text).err().unwrap_or_else(|| panic!("{text:?} was read"));
            assert_eq!(error.line, line, "{text:?}: {error}");
            assert!(error.reason.contains(named) && !error.to_string().contains("hunter2"), "{text:?}: {error}");
        }
    }

    proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "(?s)[A='`\"\\\\n\n\r #x$:é]{0,40}") {
            let _ = parse(&text);
        }
    }
}
