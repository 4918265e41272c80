//! TLS client certificate login: matches a certificate's names against certificate roles.

use super::CertRole;
use crate::glob;
use crate::ids::{ClockTime, IdentityName, TokenHash};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// A pattern for certificate names, such as `ci.example.org` or `*.example.org`. Each `*` matches a label or part of one, never a
/// dot. A pattern with a colon matches only URIs, one with an `@` only email addresses, and any other only DNS names. Only the
/// path of a URI is case-sensitive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameGlob(String);

/// A marker in a role's name list that makes URI paths case-sensitive. It follows the real patterns and precedes their lowercase
/// copies, which are for older nodes. Older roles lack it: their names were stored in lowercase and match case-insensitively. No
/// certificate has this name.
const CASE_MARKER: &str = "with-case:";

/// The prefix of a pseudo-name shared by all certificates of one CA. The SHA-256 of the CA certificate follows.
pub const SIGNED_BY: &str = "signed-by:";

impl NameGlob {
    /// Parses a glob.
    ///
    /// # Errors
    /// If it is empty or too long, has invalid characters, or consists only of `*` and dots.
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

    /// Parses the name patterns of one role.
    ///
    /// # Errors
    /// If any pattern is invalid.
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

    /// Whether `name` matches the pattern.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        self.matches_normalized(&normalize_case(name))
    }

    /// Whether the pattern has a literal letter or digit, apart from a URI scheme.
    pub(super) fn is_specific(&self) -> bool {
        let rest = self.0.split_once(':').map_or(self.0.as_str(), |(_, rest)| rest);
        rest.contains(|letter: char| letter.is_ascii_alphanumeric())
    }

    fn matches_normalized(&self, name: &str) -> bool {
        if kind(&self.0) != kind(name) {
            return false;
        }
        let mut glob = self.0.split('.');
        let mut labels = name.split('.');
        loop {
            match (glob.next(), labels.next()) {
                (None, None) => return true,
                (Some(pattern), Some(label)) if label_matches(pattern, label) => {}
                _ => return false,
            }
        }
    }
}

/// The kind of a certificate name, inferred from a `:` or `@` in it.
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

/// Lowercases a name, except for the case-sensitive part of a URI (RFC 3986): what follows the host, or the scheme if there is no
/// host.
pub(crate) fn normalize_case(name: &str) -> String {
    let path = match (name.find("://").map(|at| at + 3), name.find(':')) {
        (Some(host), _) => name[host..].find(['/', '?', '#']).map_or(name.len(), |path| host + path),
        (None, Some(scheme)) => scheme,
        (None, None) => name.len(),
    };
    name[..path].to_ascii_lowercase() + &name[path..]
}

/// Whether one label matches. `*` does not match an empty label, as in `.example.org`.
fn label_matches(pattern: &str, label: &str) -> bool {
    pattern == label || (!label.is_empty() && glob::is_match(pattern, label))
}

impl std::fmt::Display for NameGlob {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A login with a client certificate that the TLS handshake has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateLogin {
    /// The requested role. `None` selects the first matching role in name order.
    pub role: Option<IdentityName>,
    /// Its subject alternative names.
    pub names: Vec<String>,
    /// Its common name, or empty.
    pub common_name: String,
    /// The certificate's SHA-256 hash.
    pub fingerprint: [u8; 32],
    /// When the certificate expires.
    pub not_after: ClockTime,
    /// Keyed hash of the new token, which the receiving node generated.
    pub token: TokenHash,
}

impl CertificateLogin {
    /// The name recorded in the journal: the common name, or else the first alternative name.
    #[must_use]
    pub fn display_name(&self) -> &str {
        if self.common_name.is_empty() { self.names.first().map_or("", String::as_str) } else { &self.common_name }
    }

    /// Returns the name that matches the role. If that is the CA's pseudo-name, which other certificates share, returns the
    /// display name instead.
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
    /// The configured name patterns, without the case marker and the lowercase copies.
    pub fn names(&self) -> impl Iterator<Item = &NameGlob> {
        self.names.iter().take_while(|name| name.0 != CASE_MARKER)
    }
}
