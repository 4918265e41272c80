//! The `source` of a record: `2/10.1.2.3 program=curl/8.5.0 break-glass:41`.
//!
//! A leaf stores it as one string, which only this module formats and parses. The client controls the program name, so it is a
//! single word with its own prefix, and can never be parsed as an address or a grant.

use std::fmt;
use std::net::IpAddr;

const PROGRAM_PREFIX: &str = " program=";
const GRANT_PREFIX: &str = " break-glass:";
/// Maximum length of a program name. With the longest address and a grant, the source stays within its limit.
const PROGRAM_BYTES_MAX: usize = 40;

/// Where a request came from. `Display` writes the stored form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Source<'a> {
    /// The node that received the request.
    pub node: Option<u64>,
    /// The client's address, `unknown`, or the name of a background task.
    pub origin: &'a str,
    /// The client's own claim, or empty. Only what [`program_of`] keeps of it is written.
    pub program: &'a str,
    /// The break-glass request from whose grant the token derives.
    pub grant: Option<u64>,
}

impl<'a> Source<'a> {
    /// A source without a program or a grant.
    #[must_use]
    pub fn new(node: u64, origin: &'a str) -> Source<'a> {
        Source { node: Some(node), origin, program: "", grant: None }
    }

    /// The stored source of a client's request.
    #[must_use]
    pub fn for_client(node: u64, address: Option<IpAddr>, user_agent: &str) -> String {
        let origin = address.map_or_else(|| "unknown".to_owned(), |address| address.to_string());
        Source { program: user_agent, ..Source::new(node, &origin) }.to_string()
    }

    /// Reads the stored form. Whatever is not recognized stays in `origin`.
    #[must_use]
    pub fn parse(text: &'a str) -> Source<'a> {
        let last_word = |text: &'a str, prefix: &str| {
            let (before, word) = text.split_at(text.rfind(' ')?);
            Some((before, word.strip_prefix(prefix)?))
        };
        let granted = last_word(text, GRANT_PREFIX).and_then(|(before, id)| Some((before, Some(id.parse().ok()?))));
        let (text, grant) = granted.unwrap_or((text, None));
        let (text, program) = last_word(text, PROGRAM_PREFIX).unwrap_or((text, ""));
        let received = text.split_once('/').and_then(|(node, origin)| Some((Some(node.parse().ok()?), origin)));
        let (node, origin) = received.unwrap_or((None, text));
        Source { node, origin, program, grant }
    }

    /// The client's address, if it is known.
    #[must_use]
    pub fn address(&self) -> Option<IpAddr> {
        self.origin.parse().ok()
    }
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(node) = self.node {
            write!(out, "{node}/")?;
        }
        out.write_str(self.origin)?;
        let program = program_of(self.program);
        if !program.is_empty() {
            write!(out, "{PROGRAM_PREFIX}{program:.PROGRAM_BYTES_MAX$}")?;
        }
        self.grant.map_or(Ok(()), |id| write!(out, "{GRANT_PREFIX}{id}"))
    }
}

/// The program that a `User-Agent` header names: its first product. The client chooses it, so only harmless characters are kept.
#[must_use]
pub fn program_of(user_agent: &str) -> &str {
    let text = user_agent.trim_start();
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-+/".contains(character);
    &text[..text.find(|character| !is_allowed(character)).unwrap_or(text.len())]
}
