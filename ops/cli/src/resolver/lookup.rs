//! Finds the secret that a command changes when it is given a variable's name.
//!
//! That is always a secret of the project's own folder. Other projects use a shared secret too, so only its path selects it.

use proto_client::Client;

use super::{ProjectNames, Typed, suppliers::deleted_paths};
use crate::{
    exit::{Exit, Failure},
    numbers::split_version,
    project_view::{Problem, Source},
    settings::Session,
};

/// Returns the path that the command `verb` writes: the own secret that supplies the variable, or else a new one.
pub(super) fn for_write(session: &Session, names: &ProjectNames, typed: &Typed, verb: &str) -> Result<String, Failure> {
    let name = typed.name.as_deref().unwrap_or_default();
    if names.has_secret(&typed.path) {
        return Ok(typed.path.clone());
    }
    if let Some(own) = own_secret(names, name)? {
        return Ok(own);
    }
    if !names.has_folder(&typed.path) {
        check_not_supplied(session, names, name, verb, verb)?;
    }
    Ok(typed.path.clone())
}

/// Refuses a new secret `name` if only a shared secret or a file supplies that variable. The hint names the commands `create`
/// for the own secret, and `change` for the shared one.
pub(crate) fn check_not_supplied(
    session: &Session,
    names: &ProjectNames,
    name: &str,
    create: &str,
    change: &str,
) -> Result<(), Failure> {
    let Some((variable_name, variable)) = names.variable(name).filter(|_| names.list.own_paths(name).is_empty()) else {
        return Ok(());
    };
    let command = |verb: &str, path: &str| format!("`holdfast {verb} {}`", names.argument(session, path));
    let own = command(create, &format!("./{name}"));
    // The personal override must not keep its owner from creating the team's secret.
    let (why, hint) = match variable.sources().find(|source| !matches!(source, Source::Override { .. })) {
        None => return Ok(()),
        Some(Source::Secret { path, .. }) => (
            format!("{variable_name} comes from the shared secret {path}"),
            format!(
                "{} changes it for every project that shares it, and {own} gives this project its own value",
                command(change, path)
            ),
        ),
        Some(source) => (
            format!("{variable_name} is set by {source}, which would hide the secret"),
            format!("change it in that file; {own} writes the secret anyway"),
        ),
    };
    Err(Failure::new(Exit::Conflict, format!("cannot write {name}"), why).hint(hint))
}

/// Returns the path of the own secret, live or deleted, that a command such as `rm` or `rollback` means.
pub(super) async fn for_change(
    session: &Session,
    client: &Client,
    names: &ProjectNames,
    typed: &Typed,
) -> Result<String, Failure> {
    let name = typed.name.as_deref().unwrap_or_default();
    if names.has_secret(&typed.path) || names.has_folder(&typed.path) || split_version(name).is_some() {
        return Ok(typed.path.clone());
    }
    let deleted = deleted_paths(client, names, names.folders.last(), name).await?;
    // A repeated `rm` or `destroy` of one spelling must not go on to another secret.
    let path = if deleted.contains(&typed.path) {
        typed.path.clone()
    } else if let Some(path) = deleted.into_iter().next().filter(|_| names.list.own_paths(name).is_empty()) {
        session.out.note(&format!("{name} is the secret {path}"));
        path
    } else {
        return for_live(session, names, typed);
    };
    if let Some(live) = names.variable(name).and_then(|(_, variable)| variable.sources().find_map(Source::folder_path)) {
        session
            .out
            .note(&format!("{path} is deleted, and {name} comes from {live}; if you mean that secret, name it by its path"));
    }
    Ok(path)
}

/// Like [`for_change`], but it ignores deleted secrets.
pub(super) fn for_live(session: &Session, names: &ProjectNames, typed: &Typed) -> Result<String, Failure> {
    let name = typed.name.as_deref().unwrap_or_default();
    if names.has_secret(&typed.path) || names.has_folder(&typed.path) || split_version(name).is_some() {
        return Ok(typed.path.clone());
    }
    if let Some(path) = own_secret(names, name)? {
        session.out.note(&format!("{name} is the secret {path}"));
        return Ok(path);
    }
    let Some((variable_name, variable)) = names.variable(name) else { return Ok(typed.path.clone()) };
    let what = format!("{variable_name} is not a secret of the project's own folder");
    Err(match variable.sources().find_map(Source::folder_path) {
        Some(path) => Failure::new(Exit::NotFound, what, format!("it comes from {path}, which other projects may use too"))
            .hint(format!("if you mean that secret, name it by its path: {}", names.argument(session, path))),
        None => Failure::new(Exit::NotFound, what, format!("it is set by {}", variable.source)).hint("change it in that file"),
    })
}

/// The secret of the project's own folder that supplies the variable `name`, whether or not something hides it.
fn own_secret(names: &ProjectNames, name: &str) -> Result<Option<String>, Failure> {
    match names.list.own_paths(name).as_slice() {
        [] => Ok(None),
        [path] => Ok(Some((*path).to_owned())),
        paths => Err(ambiguous(&names.list.variable_name(name), paths)),
    }
}

/// The error for a name that several secrets of one folder have.
pub(crate) fn ambiguous(name: &str, paths: &[&str]) -> Failure {
    let problem = Problem::Collision { name: name.to_owned(), paths: paths.iter().map(|path| (*path).to_owned()).collect() };
    let hint = "name one by its path, and remove the others with `holdfast rm PATH`";
    Failure::usage(format!("{name} is ambiguous"), problem.to_string(), hint)
}
