//! Resolves secret paths on the command line, for every command.
//!
//! `production:db/password` includes its environment. If the project file sets a default folder, a name without a slash is
//! relative to that folder, and so is a path that starts with `./`. Any other path is a full path.
//!
//! Which secrets exist never changes what a path means. It only decides whether a likely mistake is rejected. Resolving an ordinary
//! path makes no request.
//!
//! In a project with a folder, a name without a slash is a variable, which the project's view maps to a secret:
//! [`resolve_readable`] finds it in any source, and [`resolve_existing`] and [`resolve_write`] only in the project's own folder.

mod effects;
mod existence;
mod fields;
mod file_names;
mod lookup;
mod mistakes;
mod names;
mod other_folder;
pub(crate) mod suppliers;

use proto_client::Client;

pub(crate) use self::{
    effects::{Write, Writes},
    existence::has_fields,
    fields::{StoredValue, find_hiding_fields},
    file_names::match_file_names,
    lookup::{ambiguous, check_not_supplied},
    mistakes::{check_text, suggest_environment, value_as_path},
    names::{ProjectNames, has_variables},
    other_folder::{confirm_collisions, is_in_project},
};
pub(crate) use crate::environment_list::environments;
use crate::{
    exit::Failure,
    secret_path::{folder, is_path_character, may_be_environment, relative},
    settings::{PROJECT_FILE, Session},
};

/// What a command does with a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Uses what exists there.
    Lookup,
    /// Copies or moves something there.
    Target,
    /// Writes a value that was given separately, so a `=` is part of the path.
    Write,
    /// Asks for a value, and writes it.
    Prompt,
    /// Selects a folder, as `--prefix` does: `app` means `app/`, which is a full path.
    Folder,
}

/// An argument, before any variable is looked up.
pub(crate) struct Typed {
    pub(crate) environment: String,
    /// The full path. For a name, it is in the project's own folder.
    pub(crate) path: String,
    /// The name as typed, if it may be a variable of a project.
    pub(crate) name: Option<String>,
}

/// Where a command writes.
pub(crate) struct WriteTarget {
    pub(crate) environment: String,
    pub(crate) path: String,
    /// The project's variables, if they were needed to find the path. [`Writes::check`] uses them again.
    pub(crate) names: Option<ProjectNames>,
}

/// The environment and the full path. A name is not looked up as a variable.
pub(crate) async fn resolve(
    session: &Session,
    client: &Client,
    text: &str,
    purpose: Purpose,
) -> Result<(String, String), Failure> {
    parse(session, client, text, purpose).await.map(|typed| (typed.environment, typed.path))
}

/// Applies the environment and the project's folder, and rejects likely mistakes.
pub(crate) async fn parse(session: &Session, client: &Client, text: &str, purpose: Purpose) -> Result<Typed, Failure> {
    check_text(text)?;
    let named = split(client, text).await?;
    named.map_or(Ok(()), |(name, _)| session.check_named_environment(name))?;
    let (environment, typed) = match named {
        Some((name, typed)) => (name.to_owned(), typed),
        None => (session.environment()?, text),
    };
    let path = full_path(session, typed, purpose)?;
    if !typed.starts_with('/') {
        mistakes::check_token(client, &environment, typed, &path, purpose).await?;
    }
    // A leading slash forces the text to be a path, except that users of Parameter Store also type `put /app/KEY=value`.
    if purpose == Purpose::Prompt || !typed.starts_with('/') {
        mistakes::check_assignment(client, &environment, &path, purpose).await?;
    }
    if named.is_none() {
        mistakes::check_environment(session, client, text, &environment, &path, purpose).await?;
    }
    let is_name = path != typed && typed != "." && !typed.contains('/') && typed.chars().all(is_path_character);
    Ok(Typed { environment, path, name: is_name.then(|| typed.to_owned()) })
}

/// Resolves the path of something that exists, for a command that may change it.
pub(crate) async fn resolve_existing(session: &Session, client: &Client, text: &str) -> Result<(String, String), Failure> {
    let typed = parse(session, client, text, Purpose::Lookup).await?;
    let Some(names) = typed.project(session, client).await? else { return Ok((typed.environment, typed.path)) };
    let path = lookup::for_change(session, client, &names, &typed).await?;
    Ok((typed.environment, path))
}

/// Like [`resolve_existing`], for a command that cannot use a deleted secret.
pub(crate) async fn resolve_live(session: &Session, client: &Client, text: &str) -> Result<(String, String), Failure> {
    let typed = parse(session, client, text, Purpose::Lookup).await?;
    let Some(names) = typed.project(session, client).await? else { return Ok((typed.environment, typed.path)) };
    let path = lookup::for_live(session, &names, &typed)?;
    Ok((typed.environment, path))
}

/// Resolves the path of something that exists, for a command that changes nothing.
pub(crate) async fn resolve_readable(session: &Session, client: &Client, text: &str) -> Result<(String, String), Failure> {
    let typed = parse(session, client, text, Purpose::Lookup).await?;
    let Some(names) = typed.project(session, client).await? else { return Ok((typed.environment, typed.path)) };
    suppliers::for_read(session, client, &names, typed).await
}

/// Resolves the path that the command `verb` writes.
pub(crate) async fn resolve_write(
    session: &Session,
    client: &Client,
    text: &str,
    purpose: Purpose,
    verb: &str,
) -> Result<WriteTarget, Failure> {
    let typed = parse(session, client, text, purpose).await?;
    let names = typed.project(session, client).await?;
    let path = names.as_ref().map(|names| lookup::for_write(session, names, &typed, verb)).transpose()?;
    Ok(WriteTarget { environment: typed.environment, path: path.unwrap_or(typed.path), names })
}

impl Typed {
    /// The project's variables, if this is a name.
    pub(crate) async fn project(&self, session: &Session, client: &Client) -> Result<Option<ProjectNames>, Failure> {
        if self.name.is_some() { ProjectNames::for_lookup(session, client, &self.environment).await } else { Ok(None) }
    }
}

/// Resolves the target of a copy or move of the path `source`. It is in `environment` unless it names another.
pub(crate) async fn resolve_target(
    session: &Session,
    client: &Client,
    environment: &str,
    source: &str,
    text: &str,
) -> Result<(String, String), Failure> {
    let purpose = if mistakes::is_equal_sign_intended(source, text) { Purpose::Write } else { Purpose::Target };
    resolve(&session.clone().with_environment(environment), client, text, purpose).await
}

/// Resolves a path that must be in `environment`.
pub(crate) async fn resolve_in(
    session: &Session,
    client: &Client,
    environment: &str,
    text: &str,
    purpose: Purpose,
) -> Result<String, Failure> {
    let (named, path) = resolve(&session.clone().with_environment(environment), client, text, purpose).await?;
    if named != environment {
        let why = format!("it names the environment {named}");
        return Err(Failure::usage(format!("{text} is not in {environment}"), why, "name a path without its environment"));
    }
    Ok(path)
}

/// Resolves `--prefix`. Without one: the project's folder, or else the whole environment.
pub(crate) async fn resolve_prefix(
    session: &Session,
    client: &Client,
    prefix: Option<&str>,
) -> Result<(String, String), Failure> {
    let Some(prefix) = prefix else { return default_folder(session) };
    let (environment, path) = resolve(session, client, prefix, Purpose::Folder).await?;
    Ok((environment, folder(&path)))
}

/// The environment and the folder of a command without a path.
pub(crate) fn default_folder(session: &Session) -> Result<(String, String), Failure> {
    Ok((session.environment()?, session.project_folder()?.unwrap_or_default()))
}

/// Prints a note if a new secret is outside the project's folders, so that `holdfast run` would not read it.
pub(crate) fn note_if_outside_project(session: &Session, path: &str) {
    let prefixes = session.project_prefixes();
    let contains = |prefix: &String| {
        path.starts_with(prefix.as_str()) || prefix.split_once(':').is_some_and(|(_, rest)| path.starts_with(rest))
    };
    if let Some(last) = prefixes.last().filter(|_| !prefixes.iter().any(contains)) {
        // A path with folders may be meant for another project, so it cannot simply be appended.
        let advice = if path.contains('/') { format!("write a path below {last}") } else { format!("write {last}{path}") };
        session.out.note(&format!("{path} is outside the folders of {PROJECT_FILE}; for this project, {advice}"));
    }
}

/// Applies the project's folder to a path without an environment. An empty path stays empty, for its command to refuse.
pub(crate) fn full_path(session: &Session, typed: &str, purpose: Purpose) -> Result<String, Failure> {
    let below = match typed.strip_prefix("./") {
        Some(below) => below,
        None if typed == "." => "",
        None if typed.is_empty() || typed.contains('/') || purpose == Purpose::Folder => return Ok(relative(typed).to_owned()),
        None => typed,
    };
    Ok(match session.project_folder()? {
        // `ls shop` means the project itself.
        Some(project_dir) if project_dir != folder(typed) => format!("{project_dir}{below}"),
        _ => typed.to_owned(),
    })
}

/// How to type a full path here, for the commands that messages suggest.
pub(crate) fn as_argument(session: &Session, path: &str) -> String {
    let is_same = full_path(session, path, Purpose::Lookup).is_ok_and(|full| full == path);
    if is_same { path.to_owned() } else { format!("/{path}") }
}

/// Splits off the environment, if the text names one. The rest is not resolved.
pub(crate) async fn split_environment(client: &Client, text: &str) -> Result<Option<(String, String)>, Failure> {
    Ok(split(client, text).await?.map(|(name, rest)| (name.to_owned(), relative(rest).to_owned())))
}

async fn split<'a>(client: &Client, text: &'a str) -> Result<Option<(&'a str, &'a str)>, Failure> {
    let Some((name, rest)) = text.split_once(':').filter(|(name, _)| may_be_environment(name)) else { return Ok(None) };
    Ok(environments(client).await?.iter().any(|known| known.name == name).then_some((name, rest)))
}
