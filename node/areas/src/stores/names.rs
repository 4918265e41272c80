//! The names that a route has in a store, and the paths that pulled names get.

use node_adapters::stores::StoreKind;
use node_domain::areas::stores::{Direction, Route};
use node_domain::ids::SecretPath;
use node_domain::redaction::contains_token;
use std::fmt::Write as _;

/// What the route's names start with in a store of this kind.
pub(super) fn remote_prefix(route: &Route, kind: StoreKind) -> String {
    match route.direction {
        Direction::Push => kind.remote_prefix(&route.remote_prefix),
        Direction::Pull => kind.existing_prefix(&route.remote_prefix),
    }
}

/// Translates a secret's name between a pull route's primary and backup store, from the naming rules of kind `from` to those of
/// kind `to`.
pub(super) fn counterpart(route: &Route, name: &str, from: StoreKind, to: StoreKind) -> String {
    let rest = name.get(remote_prefix(route, from).len()..).unwrap_or_default();
    to.existing_prefix(&format!("{}{rest}", route.remote_prefix))
}

/// Returns the Holdfast path for a pulled name. Returns `None` if the name is invalid, is outside the route's prefix, is too
/// long, or contains a token.
pub(super) fn pulled_path(route: &Route, kind: StoreKind, name: &str) -> Option<SecretPath> {
    kind.check_name(name).ok()?;
    let prefix = remote_prefix(route, kind);
    let (_, rest) = name.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(&prefix))?;
    let parse = |rest: &str| {
        // Paths that start with `~` are Holdfast's own.
        let folder = if route.prefix.is_empty() && rest.starts_with('~') { "_" } else { route.prefix.as_str() };
        SecretPath::parse(&format!("{folder}{rest}")).ok()
    };
    parse(rest).or_else(|| parse(&escape(rest))).filter(|path| !contains_token(name) && !contains_token(path.as_str()))
}

/// Percent-encodes a name, with `~` in place of `%`: paths allow `~`, and no cloud store does. A slash is encoded where it would
/// leave a segment empty.
fn escape(name: &str) -> String {
    let mut escaped = String::new();
    let mut segments = name.split('/').peekable();
    while let Some(segment) = segments.next() {
        let is_reserved = matches!(segment, "." | ".." | "+");
        for byte in segment.bytes() {
            if !is_reserved && (byte.is_ascii_alphanumeric() || b"-_.@:=,+".contains(&byte)) {
                escaped.push(byte.into());
            } else {
                let _ = write!(escaped, "~{byte:02X}");
            }
        }
        if let Some(next) = segments.peek() {
            escaped.push_str(if segment.is_empty() || next.is_empty() { "~2F" } else { "/" });
        }
    }
    escaped
}
