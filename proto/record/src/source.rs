//! The calling program in a record's `source`: `2/10.1.2.3 program=curl/8.5.0`.
//!
//! It is a word of that text, so the format of a leaf is unchanged, and verifiers of earlier releases accept it.

const MARK: &str = " program=";
/// Most bytes of a program's name. With the longest address and a break-glass tag, the source stays within its limit.
const PROGRAM_BYTES_MAX: usize = 40;

/// The program that a `User-Agent` header names: its first product. The client chooses it, so only harmless characters are kept.
#[must_use]
pub fn program_of(user_agent: &str) -> &str {
    let text = user_agent.trim_start();
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-+/".contains(character);
    &text[..text.find(|character| !is_allowed(character)).unwrap_or(text.len())]
}

/// Adds a name from [`program_of`] to a source.
pub fn add_program(source: &mut String, program: &str) {
    if !program.is_empty() {
        source.push_str(MARK);
        source.extend(program.chars().take(PROGRAM_BYTES_MAX));
    }
}

/// A source without its program, and the program. That is empty if the record names none.
#[must_use]
pub fn split(source: &str) -> (String, &str) {
    let Some((origin, rest)) = source.split_once(MARK) else { return (source.to_owned(), "") };
    let (program, tags) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
    ([origin, tags].concat(), program)
}
