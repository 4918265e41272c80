//! What the text around an assignment says about its value.

use crate::{
    assignment::Assignment,
    credential::is_uuid,
    names::{self, Kind},
    origin::Origin,
    randomness::{has_word, is_wordy},
};

/// What the name announces. A bare `key` is judged with the word before it: `API key`, or `"Jwt": {"Key": …}`.
pub(crate) fn kind(text: &[u8], assignment: &Assignment) -> Option<Kind> {
    let start = assignment.name.start;
    let value = &text[assignment.value.clone()];
    let kind = names::classify(&text[assignment.name.clone()])?;
    if kind != Kind::BareKey || is_pgp_id(value) {
        return Some(kind);
    }
    Some(match names::words(&text[start.saturating_sub(32)..start]).last().map(String::as_str) {
        Some("app" | "application" | "client" | "service" | "account" | "server" | "role") if is_uuid(value) => kind,
        Some(word) if names::qualifies_key(word) => Kind::Token,
        _ => kind,
    })
}

/// Whether the finding deserves only low confidence.
pub(crate) fn is_doubtful(text: &[u8], assignment: &Assignment, kind: Kind, origin: Origin) -> bool {
    let name = &text[assignment.name.clone()];
    let value = &text[assignment.value.clone()];
    let is_hex = value.iter().all(u8::is_ascii_hexdigit);
    let is_prose = assignment.is_loose && !starts_setting(text, assignment);
    let after_name = text[assignment.name.end];
    // `pass` is also a verb, a test result, and a step of a compiler.
    let is_verb = name.eq_ignore_ascii_case(b"pass") && (assignment.is_loose || name != b"pass" && after_name == b':')
        || (name.ends_with(b"PASS") || name.eq_ignore_ascii_case(b"pass")) && after_name == b'(';
    let is_digest = is_hex && [20, 32, 40, 64].contains(&value.len());
    match kind {
        _ if text[..assignment.name.start].ends_with(b"class=\"") => true,
        _ if origin.is_test_value(value) => true,
        Kind::Password | Kind::Secret => {
            let is_stated = text[assignment.name.end..].starts_with(b" is") && value.iter().any(u8::is_ascii_digit);
            is_verb || is_prose && (value.len() < 12 || !is_stated && (is_wordy(value) || has_word(value) && value.len() < 20))
        }
        Kind::BareKey => !is_secret_key(text, assignment, origin),
        // In source code, hex values are mostly test vectors.
        Kind::NamedKey => {
            is_prose
                || is_pgp_id(value)
                || is_uuid(value) && name.iter().any(u8::is_ascii_lowercase)
                || origin.is_source_code && is_hex && name.iter().any(u8::is_ascii_lowercase)
        }
        // Jenkins looks up a secret by its id: `credentials('…')`.
        Kind::Token => {
            // `auth` is also the name of a module.
            name == b"auth" && is_digest
                || name == b"credentials" && after_name == b'(' && is_uuid(value)
                || is_pgp_id(value) && name.to_ascii_lowercase().starts_with(b"signing")
        }
    }
}

fn is_pgp_id(value: &[u8]) -> bool {
    [16, 40].contains(&value.len()) && value.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'A'..=b'F'))
}

/// Whether a bare `key` is a URL's parameter, or a variable that is set to a long random value.
fn is_secret_key(text: &[u8], assignment: &Assignment, origin: Origin) -> bool {
    let value = &text[assignment.value.clone()];
    let is_mixed = value.iter().any(u8::is_ascii_lowercase) && value.iter().any(u8::is_ascii_uppercase);
    match text[..assignment.name.start].last() {
        Some(b'?' | b'&') => true,
        None | Some(b'\n') => {
            text[assignment.name.end..].trim_ascii_start().starts_with(b"=") && is_mixed && value.len() >= 32 && !origin.is_test
        }
        _ => false,
    }
}

/// Whether the name is a flag, or name and value are all of a setting, as in `requirepass VALUE` and `ENV NAME VALUE`.
fn starts_setting(text: &[u8], assignment: &Assignment) -> bool {
    let line = text[..assignment.name.start].iter().rev().take(80).take_while(|byte| **byte != b'\n');
    let before: Vec<u8> = line.copied().collect();
    text[assignment.name.start] == b'-'
        || !before.iter().any(u8::is_ascii_lowercase)
            && matches!(text.get(assignment.value.end), None | Some(b'\r' | b'\n' | b';'))
        || before.windows(7).any(|word| word == b" nigol ")
}
