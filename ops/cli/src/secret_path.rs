//! Paths of secrets as people type them.

/// A path without the leading slash that AWS Parameter Store and others use. `/` alone is kept: it usually is `"$APP/"` with an unset
/// variable, and must not mean the whole environment.
pub(crate) fn relative(path: &str) -> &str {
    path.strip_prefix('/').filter(|rest| !rest.is_empty()).unwrap_or(path)
}

/// Whether an environment can be called so; a path may hold colons, too.
pub(crate) fn may_be_environment(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
}
