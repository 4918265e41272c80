//! Refuses a value in place of a path, and a mistyped environment. Paths may contain `=` and `:`, so one that exists is accepted.

use proto_client::{Client, v1};

use super::{Purpose, environments, existence};
use crate::{
    exit::{Exit, Failure},
    secret_path::{folder, is_path_character, may_be_environment},
    settings::Session,
};

const HOW_TO_PUT: &str = "`holdfast put NAME` asks for the value, and `holdfast put NAME -` reads standard input";

/// The error for a value given as a path. It quotes no part of the argument.
pub(crate) fn value_as_path() -> Failure {
    let why = "the audit log would keep it, so it was not sent; your shell's history may contain it";
    Failure::usage("the path looks like a value", why, HOW_TO_PUT)
}

/// Refuses a URL or an assignment that cannot be a path.
pub(crate) fn check_text(text: &str) -> Result<(), Failure> {
    let is_invalid = text.contains("//") || !text.trim_end_matches('*').chars().all(is_path_character);
    if text.contains("://") || (text.contains('=') && is_invalid) { Err(value_as_path()) } else { Ok(()) }
}

/// Refuses `NAME=value`, without sending the value.
pub(super) async fn check_assignment(client: &Client, environment: &str, path: &str, purpose: Purpose) -> Result<(), Failure> {
    // Base64 with padding: what precedes a slash is part of the value.
    let is_base64 = purpose == Purpose::Prompt && path.ends_with('=') && !path.trim_end_matches('=').contains('=');
    let is_suspect = match purpose {
        Purpose::Prompt => true,
        // A value may contain slashes.
        Purpose::Lookup => !path.ends_with('/') && path.split('/').any(assigns_variable),
        Purpose::Target => assigns_variable(path),
        Purpose::Write | Purpose::Folder => false,
    };
    for start in up_to_segments(path, |segment| is_base64 || (is_suspect && segment.contains('='))) {
        match (existence::is_listed(client, environment, start, None).await?, purpose) {
            (Some(true), _) => {}
            (None, Purpose::Lookup | Purpose::Target) => break,
            (_, Purpose::Prompt) => return Err(value_as_path()),
            _ => return Err(not_sent_error(purpose)),
        }
    }
    Ok(())
}

/// Whether the source of a copy or move shows that a target like `ZONE=us` is a path: the source is a folder, which takes no
/// value, or is itself named like `ZONE=eu`.
pub(super) fn is_equal_sign_intended(source: &str, target: &str) -> bool {
    let last = target.rsplit(['/', ':']).next().unwrap_or_default();
    let Some((name, _)) = last.split_once('=') else { return false };
    let is_folder = source.is_empty() || source.ends_with('/');
    let has_same_name = source.split('/').filter_map(|segment| segment.split_once('=')).any(|(other, _)| other == name);
    (is_folder || has_same_name) && !target.split(['/', '=', ':']).any(is_token)
}

/// Rejects a path that looks like an API token, without sending it to the server. `typed` is the argument that was resolved to
/// `path`.
pub(super) async fn check_token(
    client: &Client,
    environment: &str,
    typed: &str,
    path: &str,
    purpose: Purpose,
) -> Result<(), Failure> {
    // A script may name the secrets of a folder after tokens, and need not be able to list them.
    let may_be_intended = typed.contains(['/', '=']) && purpose != Purpose::Prompt;
    if may_be_intended && purpose == Purpose::Write {
        return Ok(());
    }
    for start in up_to_segments(path, |segment| segment.split(['=', ':']).any(is_token)) {
        if !existence::is_listed(client, environment, start, None).await?.unwrap_or(may_be_intended) {
            return Err(not_sent_error(purpose));
        }
    }
    Ok(())
}

/// Returns the error for a path that looks like a value. For a lookup, it has the exit code of a missing secret.
fn not_sent_error(purpose: Purpose) -> Failure {
    let failure = if purpose == Purpose::Lookup {
        Failure::new(Exit::NotFound, "cannot find the secret", "the path looks like a value, so it was not sent")
    } else {
        value_as_path()
    };
    failure.hint(format!("{HOW_TO_PUT}. If it is a path, start it with /"))
}

/// Whether `word` looks like an API token: a known prefix, then random-looking characters. `sk_live_key` and
/// `npm_publishToken2024` do not.
fn is_token(word: &str) -> bool {
    let is_digit = |character: char| character.is_ascii_digit();
    let is_generated =
        |run: &str| run.len() >= 24 || (run.len() >= 12 && run.trim_end_matches(is_digit).matches(is_digit).count() > 1);
    let prefixes = proto_text::TOKEN_FORMATS.iter().map(|&(prefix, _)| prefix).chain(["glpat-", "hfw_", "sk-"]);
    prefixes.filter_map(|prefix| word.strip_prefix(prefix)).any(|rest| rest.split(['_', '-', '.', '@']).any(is_generated))
}

/// Refuses `prod:PATH` where `production` exists. `text` names no environment, and was resolved to `path`.
pub(super) async fn check_environment(
    session: &Session,
    client: &Client,
    text: &str,
    environment: &str,
    path: &str,
    purpose: Purpose,
) -> Result<(), Failure> {
    let Some((name, rest)) = text.split_once(':') else { return Ok(()) };
    // Lookups are not normalized, so that reading a path such as `Logging:Level` needs no extra request.
    let normalized = if purpose == Purpose::Lookup { name.to_owned() } else { name.to_ascii_lowercase().replace('_', "-") };
    if !may_be_environment(&normalized) {
        return Ok(());
    }
    let known = environments(client).await?;
    let Some(intended) = suggest_environment(name, &known).filter(|intended| !is_other_word(&normalized, intended)) else {
        return Ok(());
    };
    let start = up_to_segments(path, |segment| segment.contains('=')).first().copied().unwrap_or(path);
    // For a folder, test a placeholder path inside it, because a rule for `app/*` does not match `app` itself.
    let probe = if purpose == Purpose::Folder || path.ends_with('/') { format!("{}=", folder(path)) } else { path.to_owned() };
    let probe = (!path.contains('=')).then_some(probe);
    let is_accepted = match (existence::is_listed(client, environment, start, probe).await?, purpose) {
        (Some(is_listed), _) => is_listed,
        (None, Purpose::Write | Purpose::Prompt) if !path.contains('=') => {
            existence::may_overwrite(client, environment, path).await
        }
        (None, _) => purpose == Purpose::Lookup,
    };
    if is_accepted {
        return Ok(());
    }
    // A script may keep adding secrets to a folder that has such a name.
    if let Some((top, _)) =
        path.split_once('/').filter(|(top, _)| purpose != Purpose::Prompt && top.contains(':') && !top.contains('='))
        && existence::is_listed(client, environment, top, Some(format!("{top}/="))).await? == Some(true)
    {
        session.out.warn(&format!("{top}/ is a folder in {environment}, not in {intended}"));
        return Ok(());
    }
    let rest = if rest.contains('=') { "PATH" } else { rest };
    Err(Failure::new(Exit::NotFound, format!("cannot use {name}:{rest}"), format!("environment {name} does not exist"))
        .hint(format!("did you mean {intended}:{rest}? For a path in {environment}, write {environment}:{name}:{rest}")))
}

/// The environment that `prod`, `prd` or `Production` probably means.
pub(crate) fn suggest_environment<'a>(name: &str, known: &'a [v1::Environment]) -> Option<&'a str> {
    let mut names = known.iter().map(|environment| environment.name.as_str());
    let name = name.to_ascii_lowercase();
    proto_text::nearest(&name, names.clone())
        .or_else(|| names.find(|full| name.len() > 2 && full.replace(['a', 'e', 'i', 'o', 'u'], "").starts_with(&name)))
}

/// Whether `name` is an unrelated word that merely starts like `environment`, such as `products` or `developer`, and not an
/// abbreviation or a typo.
fn is_other_word(name: &str, environment: &str) -> bool {
    name.len() > 7
        && name.bytes().all(|byte| byte.is_ascii_lowercase())
        && !environment.starts_with(name)
        && !name.starts_with(environment)
        && proto_text::correct_typo(name, [environment]).is_none()
}

/// Whether the path ends like a line of a dotenv file. `CN=web`, `zone=eu` and the padding of Base64 do not.
fn assigns_variable(path: &str) -> bool {
    path.rsplit('/').next().and_then(|last| last.split_once('=')).is_some_and(|(name, value)| {
        name.len() > 2
            && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
            && value.bytes().any(|byte| byte != b'=')
    })
}

/// The path up to the end of each selected segment, shortest first.
fn up_to_segments(path: &str, select: impl Fn(&str) -> bool) -> Vec<&str> {
    let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
    path.split('/').zip(ends).filter(|&(segment, _)| select(segment)).map(|(_, end)| &path[..end]).collect()
}
