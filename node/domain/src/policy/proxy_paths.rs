//! The paths by which rules and token scopes refer to credential proxies.

/// What the policy paths of proxies begin with.
pub const FOLDER: &str = "proxy/";

/// The path by which policies and records refer to a proxy.
#[must_use]
pub fn proxy_path(name: &str) -> String {
    format!("{FOLDER}{name}")
}
