//! How an issuer stores a claim that is bound by glob patterns.
//!
//! The value is `glob:` and a JSON list of patterns. Earlier releases compare that text literally, so they refuse every token.

/// The prefix that marks a bound claim's value as a list of glob patterns.
pub const GLOB_PREFIX: &str = "glob:[";

/// How `sub` begins at GitHub and GitLab, before the owner of the repository.
const SUBJECT_KINDS: [&str; 2] = ["repo:", "project_path:"];

/// Whether a bound value has a pattern that does not identify the token's owner: its first `*` covers the owner's name, or
/// everything.
pub(super) fn is_open_ended(wanted: &str) -> bool {
    let is_open =
        |start: &str| start.is_empty() || (SUBJECT_KINDS.iter().any(|kind| start.starts_with(kind)) && !start.contains('/'));
    // `*@example.org` names an organization, as `shop/*` does.
    let is_mail_domain = |end: &str| end.starts_with('@') && end.contains('.') && !end.contains('*');
    let mut patterns = wanted.split('"').filter_map(|pattern| pattern.split_once('*'));
    wanted.starts_with(GLOB_PREFIX) && patterns.any(|(start, end)| is_open(start) && !is_mail_domain(end))
}
