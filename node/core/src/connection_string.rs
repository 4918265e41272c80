//! Finds and replaces the user name and password in a connection string, leaving every other byte unchanged.
//!
//! A URL library is unsuitable: it normalizes its output, and does not support JDBC, multiple hosts or `key=value` forms.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::ops::Range;
use zeroize::Zeroizing;

/// Longer texts are documents, not connection strings.
const BYTES_MAX: usize = 8 << 10;
/// All but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const KEYS: [(&str, CredentialPart); 7] = [
    ("password", CredentialPart::Password),
    ("pwd", CredentialPart::Password),
    ("pass", CredentialPart::Password),
    ("user", CredentialPart::User),
    ("username", CredentialPart::User),
    ("user id", CredentialPart::User),
    ("uid", CredentialPart::User),
];

/// A text with at least one user or password in it.
pub struct ConnectionString<'a> {
    text: &'a str,
    /// In order, and without overlaps.
    spans: Vec<Span>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CredentialPart {
    User,
    Password,
}

struct Span {
    part: CredentialPart,
    range: Range<usize>,
    /// The characters that would end the value. `None`: it is percent-encoded.
    terminators: Option<&'static str>,
}

impl<'a> ConnectionString<'a> {
    /// Understands URLs, parameters as in libpq, JDBC and ADO.NET, and the `user:password@tcp(host)` of Go's MySQL driver.
    pub fn parse(text: &'a str) -> Option<ConnectionString<'a>> {
        let line = text.trim_end();
        if line.len() > BYTES_MAX || line.contains('\n') || line.starts_with(['{', '[']) {
            return None;
        }
        let mut found: Vec<Span> = line.match_indices("://").flat_map(|(at, mark)| url_spans(line, at + mark.len())).collect();
        if let (false, Some(end)) = (line.contains("://"), line.rfind("@tcp(").or_else(|| line.rfind("@unix("))) {
            found.extend(user_and_password(line, 0..end, Some("")));
        }
        found.extend(line.match_indices('=').filter_map(|(at, _)| parameter_span(line, at)));
        found.sort_by_key(|span| span.range.start);
        let mut spans: Vec<Span> = Vec::new();
        for span in found {
            if spans.last().is_none_or(|last| last.range.end < span.range.start) {
                spans.push(span);
            }
        }
        (!spans.is_empty()).then_some(ConnectionString { text, spans })
    }

    /// The users or the passwords in it, decoded.
    pub fn values(&self, part: CredentialPart) -> impl Iterator<Item = Zeroizing<String>> {
        self.spans.iter().filter(move |span| span.part == part).map(|span| self.value(span))
    }

    /// The text in which each `(part, old, new)` is replaced.
    ///
    /// # Errors
    /// When a new value contains a character that this form cannot hold.
    pub fn replace(&self, changes: &[(CredentialPart, &str, &str)]) -> Result<Zeroizing<String>, String> {
        let extra: usize = changes.iter().map(|(_, _, new)| 3 * new.len() * self.spans.len()).sum();
        let mut text = Zeroizing::new(String::with_capacity(self.text.len() + extra));
        let mut done = 0;
        for span in &self.spans {
            let value = self.value(span);
            let Some((_, _, new)) = changes.iter().find(|(part, old, _)| *part == span.part && *old == *value) else { continue };
            text.push_str(&self.text[done..span.range.start]);
            match span.terminators {
                None => text.extend(utf8_percent_encode(new, ENCODED)),
                Some(terminators) if new.contains(|character| terminators.contains(character)) => {
                    return Err(format!(
                        "the connection string cannot hold any of {terminators:?}: schedule it with `--classes lower,upper,digit`"
                    ));
                }
                Some(_) => text.push_str(new),
            }
            done = span.range.end;
        }
        text.push_str(&self.text[done..]);
        Ok(text)
    }

    fn value(&self, span: &Span) -> Zeroizing<String> {
        let raw = &self.text[span.range.clone()];
        Zeroizing::new(if span.terminators.is_some() {
            raw.to_owned()
        } else {
            percent_decode_str(raw).decode_utf8_lossy().into_owned()
        })
    }
}

/// The user information of the URL whose authority starts at `start`.
fn url_spans(line: &str, start: usize) -> Vec<Span> {
    let authority = line[start..].split(['/', '?', '#', ' ']).next().unwrap_or_default();
    // In `sqlserver://host;user=a@b`, the `@` belongs to a parameter.
    let end = authority.rfind('@').filter(|end| authority[..*end].split_once(';').is_none_or(|(_, rest)| !rest.contains('=')));
    end.map_or_else(Vec::new, |end| user_and_password(line, start..start + end, None))
}

fn user_and_password(line: &str, range: Range<usize>, terminators: Option<&'static str>) -> Vec<Span> {
    let colon = line[range.clone()].find(':').map(|at| range.start + at);
    let user = Span { part: CredentialPart::User, range: range.start..colon.unwrap_or(range.end), terminators };
    let password = colon.map(|colon| Span { part: CredentialPart::Password, range: colon + 1..range.end, terminators });
    Some(user).filter(|user| !user.range.is_empty()).into_iter().chain(password).collect()
}

/// The value after the `=` at `equals`, if its key names a user or a password.
fn parameter_span(line: &str, equals: usize) -> Option<Span> {
    let before = line[..equals].trim_end();
    let (part, separator) = KEYS.iter().find_map(|(key, part)| {
        let (rest, found) = before.split_at_checked(before.len().checked_sub(key.len())?)?;
        let separator = rest.trim_end().chars().next_back().filter(|last| "?&;,".contains(*last));
        let starts_word = separator.is_some() || rest.is_empty() || rest.ends_with(' ');
        (found.eq_ignore_ascii_case(key) && starts_word).then_some((*part, separator))
    })?;
    let value = line[equals + 1..].trim_start();
    let start = line.len() - value.len();
    let quotes = [('\'', "'\\"), ('"', "\"\\"), ('{', "}")];
    if let Some((_, terminators)) = quotes.into_iter().find(|(open, _)| value.starts_with(*open)) {
        let length = value[1..].find(|character| terminators.contains(character))?;
        // An escape or a doubled quote: drivers disagree on what those mean.
        let close = &terminators[..1];
        let after = &value[1 + length..];
        after.strip_prefix(close).filter(|rest| !rest.starts_with(close))?;
        return Some(Span { part, range: start + 1..start + 1 + length, terminators: Some(terminators) });
    }
    let (terminators, is_encoded) = match separator {
        Some('?' | '&') => ("&#", true),
        Some(',') => (",", false),
        _ if separator.is_some() || line.contains(';') => (";", false),
        _ => (" ", false),
    };
    let length = value.find(|character| terminators.contains(character)).unwrap_or(value.len());
    Some(Span { part, range: start..start + value[..length].trim_end().len(), terminators: (!is_encoded).then_some(terminators) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::entropy::{SeededEntropy, random};

    /// `USER` and `SECRET` stand for what is replaced.
    const FORMS: [&str; 11] = [
        "postgres://USER:SECRET@db:5432/app?sslmode=require\n",
        "mongodb://USER:SECRET@one:27017,two:27017/?replicaSet=old",
        "redis://:SECRET@cache",
        "amqp://USER:SECRET@one/,amqp://USER:SECRET@two/",
        "jdbc:postgresql://db/app?user=USER&password=SECRET&ssl=true",
        "jdbc:sqlserver://db;user=USER;password={SECRET};encrypt=true",
        "host=db user=USER password=SECRET dbname=app",
        "host=db user = USER password = 'SECRET'",
        "Server=db; User ID=USER; Pwd=SECRET; Database=old",
        "cache:6379,user=USER,password=SECRET,ssl=true",
        "USER:SECRET@tcp(db:3306)/app",
    ];

    #[test]
    fn only_the_user_and_the_password_change() {
        for form in FORMS {
            let filled = |user, password| form.replace("USER", user).replace("SECRET", password);
            let text = filled("app", "old");
            let changed = ConnectionString::parse(&text)
                .unwrap()
                .replace(&[(CredentialPart::User, "app", "next"), (CredentialPart::Password, "old", "new")]);
            assert_eq!(*changed.unwrap(), filled("next", "new"));
        }
        for other in ["old", "https://example.com/a@b", "bypass=old", "password='it\\'s'", "{\"url\": \"a://b:c@d\"}"] {
            assert!(ConnectionString::parse(other).is_none(), "{other}");
        }
    }

    #[test]
    fn any_generated_password_reads_back_or_is_refused() {
        let entropy = SeededEntropy::new(1);
        for form in FORMS.iter().cycle().take(2_000) {
            let new: String =
                random::<9>(&entropy).iter().map(|byte| char::from(b"aZ09*+,-.=_~"[usize::from(*byte) % 12])).collect();
            let text = form.replace("SECRET", "old");
            match ConnectionString::parse(&text).unwrap().replace(&[(CredentialPart::Password, "old", &new)]) {
                Ok(text) => {
                    assert_eq!(
                        *ConnectionString::parse(&text).unwrap().values(CredentialPart::Password).next().unwrap(),
                        new,
                        "{form}"
                    )
                }
                Err(_) => assert!(new.contains(',') && form.contains(",password"), "{form} {new}"),
            }
        }
    }

    #[test]
    fn any_text_stays_as_it_is_when_nothing_matches() {
        let pieces = ["://", ":", "@", "@tcp(", "pwd", "user", "=", ";", ",", "?", "'", "{", "}", "\\", " ", "é", "%C3", "/"];
        let entropy = SeededEntropy::new(2);
        for _ in 0..20_000 {
            let text: String = random::<10>(&entropy).iter().map(|byte| pieces[usize::from(*byte) % pieces.len()]).collect();
            let Some(parsed) = ConnectionString::parse(&text) else { continue };
            assert_eq!(*parsed.replace(&[(CredentialPart::Password, "absent", "new")]).unwrap(), text);
            let password = parsed.values(CredentialPart::Password).next().unwrap_or_default();
            parsed.replace(&[(CredentialPart::Password, &password, "new")]).unwrap();
        }
    }
}
