//! TLS client certificates: which of them log in, by the names that they show.

use super::CertRole;
use crate::glob;
use crate::ids::{ClockTime, IdentityName, TokenHash};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// `ci.example.org`, or `*.example.org`: `*` stands for one label or part of it, once or more, never for a dot. One with a colon is for
/// URIs, one with an `@` for mail addresses, any other for DNS names: none fits a name of another kind. Case counts in the path of a URI
/// only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameGlob(String);

/// Stands behind the names of a role whose URIs are compared with the case of their paths, and before the same names in lower case, for
/// nodes that know nothing of it. A role without it is older: its names were kept in lower case, and fit in any case. No certificate shows
/// this name.
const CASE_MARKER: &str = "with-case:";

/// Beginning of a name that all certificates of one authority have. The SHA-256 of the authority's own certificate follows.
pub const SIGNED_BY: &str = "signed-by:";

impl NameGlob {
    /// Parses a glob.
    ///
    /// # Errors
    /// When it is empty, too long, has signs that no name has, or fits every name.
    pub fn parse(text: &str) -> Result<NameGlob, Rejection> {
        let legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@:/*".contains(&byte);
        let is_valid = (1..=limits::CERTIFICATE_NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(legal);
        if !is_valid || text.bytes().all(|byte| b"*.".contains(&byte)) {
            return Err(Rejection::invalid(
                "a name pattern must have 1 to 255 ASCII letters, digits and -_.@:/*, and not only * and dots",
            ));
        }
        Ok(NameGlob(normalize_case(text)))
    }

    /// Parses the names of one role.
    ///
    /// # Errors
    /// As for one.
    pub fn parse_all(texts: &[impl AsRef<str>]) -> Result<Vec<NameGlob>, Rejection> {
        let mut names = texts.iter().map(|text| NameGlob::parse(text.as_ref())).collect::<Result<Vec<_>, _>>()?;
        if names.iter().any(|name| kind(&name.0) == Kind::Uri) {
            let lower = names.iter().map(|name| NameGlob(name.0.to_ascii_lowercase()));
            let lower: Vec<_> = lower.filter(|lower| !names.contains(lower)).collect();
            names.push(NameGlob(CASE_MARKER.to_owned()));
            names.extend(lower);
        }
        Ok(names)
    }

    /// Whether `name` fits.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        self.matches_normalized(&normalize_case(name))
    }

    /// Whether there is more in it than what every name of its kind has.
    pub(super) fn is_specific(&self) -> bool {
        let rest = self.0.split_once(':').map_or(self.0.as_str(), |(_, rest)| rest);
        rest.contains(|letter: char| letter.is_ascii_alphanumeric())
    }

    fn matches_normalized(&self, name: &str) -> bool {
        if kind(&self.0) != kind(name) {
            return false;
        }
        let (mut glob, mut labels) = (self.0.split('.'), name.split('.'));
        loop {
            match (glob.next(), labels.next()) {
                (None, None) => return true,
                (Some(pattern), Some(label)) if label_matches(pattern, label) => {}
                _ => return false,
            }
        }
    }
}

/// Kinds of names that a certificate shows, told by the sign that only they have.
#[derive(PartialEq, Eq)]
enum Kind {
    Dns,
    Mail,
    Uri,
}

fn kind(name: &str) -> Kind {
    match (name.contains(':'), name.contains('@')) {
        (true, _) => Kind::Uri,
        (false, true) => Kind::Mail,
        (false, false) => Kind::Dns,
    }
}

/// A name in lower case, but for what follows the host of a URI, or its scheme where it has no host: there case counts (RFC 3986).
pub(crate) fn normalize_case(name: &str) -> String {
    let path = match (name.find("://").map(|at| at + 3), name.find(':')) {
        (Some(host), _) => name[host..].find(['/', '?', '#']).map_or(name.len(), |path| host + path),
        (None, Some(scheme)) => scheme,
        (None, None) => name.len(),
    };
    name[..path].to_ascii_lowercase() + &name[path..]
}

/// Whether one label fits. An empty one, as in `.example.org`, fits no star.
fn label_matches(pattern: &str, label: &str) -> bool {
    pattern == label || (!label.is_empty() && glob::is_match(pattern, label))
}

impl std::fmt::Display for NameGlob {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// What the door read from a certificate that TLS has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateLogin {
    /// The role asked for; where none is, the first by name that fits.
    pub role: Option<IdentityName>,
    /// Its subject alternative names.
    pub names: Vec<String>,
    /// Its common name, or empty.
    pub common_name: String,
    /// SHA-256 of it.
    pub fingerprint: [u8; 32],
    /// When it ends.
    pub not_after: ClockTime,
    /// Keyed hash of the token's text that the door drew.
    pub token: TokenHash,
}

impl CertificateLogin {
    /// What it is called in the journal.
    #[must_use]
    pub fn display_name(&self) -> &str {
        if self.common_name.is_empty() { self.names.first().map_or("", String::as_str) } else { &self.common_name }
    }

    /// The name by which it fits a role. If that is only the name of its authority, which others have too, it is the name that the certificate
    /// shows.
    pub(crate) fn matching_name(&self, role: &CertRole) -> Option<&str> {
        let case_sensitive = role.names().count() < role.names.len();
        let normalize = |name: &str| if case_sensitive { normalize_case(name) } else { name.to_ascii_lowercase() };
        let by_name = self.names.iter().find(|name| {
            let name = normalize(name);
            role.names().any(|glob| glob.matches_normalized(&name))
        });
        if by_name.is_some_and(|name| name.starts_with(SIGNED_BY)) {
            return Some(self.display_name());
        }
        let by_common_name = || role.common_names.contains(&self.common_name).then_some(&self.common_name);
        by_name.or_else(by_common_name).map(String::as_str)
    }
}

impl CertRole {
    /// The names that it matches, as they were asked for.
    pub fn names(&self) -> impl Iterator<Item = &NameGlob> {
        self.names.iter().take_while(|name| name.0 != CASE_MARKER)
    }
}
