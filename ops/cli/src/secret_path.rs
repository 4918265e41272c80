//! Normalizes and validates secret paths from user input.

/// A path without the leading slash that AWS Parameter Store and others use. `/` alone is kept: it usually is `"$APP/"` with an unset
/// variable, and must not mean the whole environment.
pub(crate) fn relative(path: &str) -> &str {
    path.strip_prefix('/').filter(|rest| !rest.is_empty()).unwrap_or(path)
}

/// Whether `name` has the syntax of an environment name. Text before a colon may also be part of a path.
pub(crate) fn may_be_environment(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
}

/// Whether a path may contain this character.
pub(crate) fn is_path_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "/-_.@:=,+~".contains(character)
}

/// Adds the trailing slash to a prefix: `app` means `app/`.
pub(crate) fn folder(prefix: &str) -> String {
    if prefix.is_empty() || prefix.ends_with('/') { prefix.to_owned() } else { format!("{prefix}/") }
}

/// A project's folder with its trailing slash, if it is valid. It has no colon, so that it cannot name an environment.
pub(crate) fn project_folder(text: &str) -> Option<String> {
    let path = folder(relative(text.trim()));
    let is_valid = !path.is_empty()
        && path.chars().all(|character| is_path_character(character) && character != ':')
        && path.split_terminator('/').all(|segment| !["", ".", "..", "+"].contains(&segment));
    is_valid.then_some(path)
}

/// An entry of a project's `shared`, if it is valid: a [`project_folder`], `ENVIRONMENT:FOLDER/` or `ENVIRONMENT:`.
pub(crate) fn shared_folder(text: &str) -> Option<String> {
    let text = text.trim();
    if !text.contains(':') {
        return project_folder(text);
    }
    let is_valid = text.chars().all(is_path_character) && !text.contains("//");
    is_valid.then(|| if text.ends_with(':') { text.to_owned() } else { folder(text) })
}
