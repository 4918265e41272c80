//! Finds the secret behind a project's variable, even if it was deleted.

use proto_client::{Client, v1};

use super::{ProjectNames, Typed, has_fields};
use crate::{
    delivery::Folder,
    exit::{ErrorContext, Exit, Failure},
    numbers::split_version,
    project_view::{Source, Variable},
    settings::Session,
};

/// A secret that supplies a variable, or once did.
#[derive(PartialEq, Eq)]
struct Supplier {
    environment: String,
    path: String,
}

/// Returns the environment and the path of the secret that a name means to a command that changes nothing.
pub(super) async fn for_read(
    session: &Session,
    client: &Client,
    names: &ProjectNames,
    typed: Typed,
) -> Result<(String, String), Failure> {
    let text = typed.name.as_deref().unwrap_or_default();
    let name = split_version(text).filter(|_| !names.has_secret(&typed.path)).map_or(text, |(name, _)| name);
    let found = if names.has_folder(&typed.path) { Vec::new() } else { find(session, client, names, name).await? };
    let mut suppliers = found.into_iter();
    let Some(first) = suppliers.next() else { return Ok((typed.environment, typed.path)) };
    let path = format!("{}{}", first.path, &text[name.len()..]);
    if path != typed.path {
        session.out.note(&format!("{name} is the secret {}", first.path));
    }
    for other in suppliers {
        session.out.note(&format!("{} is another secret for {name}, which is hidden or deleted", other.path));
    }
    Ok((first.environment, path))
}

/// Returns the secrets of the variable `name`: the one that applies, those that it hides, and then deleted ones.
///
/// # Errors
/// If the variable exists, but only in a file.
async fn find(session: &Session, client: &Client, names: &ProjectNames, name: &str) -> Result<Vec<Supplier>, Failure> {
    let view = &names.view;
    let in_view = |path: &str| Supplier { environment: view.environment.clone(), path: path.to_owned() };
    let supplier = |source: &Source| match source {
        Source::Secret { path, .. } => Some(in_view(path)),
        Source::EnvFile { reference, .. } | Source::Override { reference } => reference.as_ref().map(|reference| Supplier {
            environment: reference.environment.clone().unwrap_or_else(|| view.environment.clone()),
            path: reference.path.clone(),
        }),
        Source::Composed { .. } => None,
    };
    let variable = names.variable(name).map(|(_, variable)| variable);
    let mut found: Vec<Supplier> = variable.into_iter().flat_map(Variable::sources).filter_map(supplier).collect();
    found.extend(deleted_paths(client, names, names.listed_folders(), name).await?.iter().map(String::as_str).map(in_view));
    found.dedup();
    match variable.map(|variable| &variable.source) {
        Some(source) if found.is_empty() => Err(no_secret(name, source)),
        Some(source) if supplier(source).is_none() => {
            session.out.note(&format!("{name} is set in {source}, so no secret applies"));
            Ok(found)
        }
        None if found.is_empty() => {
            for path in names.list.field_candidates(&names.list.variable_name(name)) {
                found.extend(has_fields(client, &view.environment, path).await?.then(|| in_view(path)));
            }
            Ok(found)
        }
        _ => Ok(found),
    }
}

/// The deleted secrets of these folders that would supply `name`.
pub(super) async fn deleted_paths(
    client: &Client,
    names: &ProjectNames,
    folders: impl IntoIterator<Item = &Folder>,
    name: &str,
) -> Result<Vec<String>, Failure> {
    let list = &names.list;
    let wanted = list.variable_name(name);
    let mut paths = Vec::new();
    for Folder { environment, prefix } in folders {
        let request = v1::ListRequest {
            environment: environment.clone(),
            prefix: prefix.clone(),
            recursive: true,
            include_deleted: true,
            ..Default::default()
        };
        let listed = client.secrets().list_all(request).await.context(|| format!("list the secrets of {prefix}"))?;
        let deleted = listed.entries.into_iter().filter_map(|entry| entry.secret).filter(|secret| secret.deleted);
        let is_named = |path: &String| path.strip_prefix(prefix).is_some_and(|below| list.variable_name(below) == wanted);
        paths.extend(deleted.map(|secret| secret.path).filter(is_named));
    }
    Ok(paths)
}

fn no_secret(name: &str, source: &Source) -> Failure {
    let hint = match source {
        Source::Composed { names } if !names.is_empty() => {
            let commands: Vec<_> = names.iter().map(|part| format!("`holdfast history {part}`")).collect();
            format!("see the history of its parts: {}", commands.join(", "))
        }
        _ => "if the file is committed, `git log` shows who changed it".to_owned(),
    };
    Failure::new(Exit::NotFound, format!("{name} has no versions"), format!("it is set in {source}, not by a secret")).hint(hint)
}
