//! Finds the secret behind a project's variable, even if it was deleted.

use proto_client::{Client, v1};

use crate::{
    delivery::Reader,
    exit::{ErrorContext, Exit, Failure},
    project_view::{ProjectView, Source, Variable, VariableList},
    secret_path::{folder, relative},
    settings::Session,
};

/// A secret that supplies a variable, or once did.
#[derive(PartialEq, Eq)]
pub(crate) struct Supplier {
    pub(crate) environment: String,
    pub(crate) path: String,
}

/// Returns the secrets of the variable `name`: the one that applies, those that it hides, and then deleted ones.
///
/// # Errors
/// If the variable exists, but only in a file.
pub(crate) async fn find(session: &Session, client: &Client, view: &ProjectView, name: &str) -> Result<Vec<Supplier>, Failure> {
    let list = view.list(&mut Reader::online(session, client)).await?;
    let in_view = |path: &str| Supplier { environment: view.environment.clone(), path: path.to_owned() };
    let supplier = |source: &Source| match source {
        Source::Secret { path, .. } => Some(in_view(path)),
        Source::EnvFile { reference, .. } | Source::Override { reference } => reference.as_ref().map(|reference| Supplier {
            environment: reference.environment.clone().unwrap_or_else(|| view.environment.clone()),
            path: reference.path.clone(),
        }),
        Source::Composed { .. } => None,
    };
    let variable = list.variables.get(name).or_else(|| list.variables.get(&list.variable_name(name)));
    let mut found: Vec<Supplier> = variable.into_iter().flat_map(Variable::sources).filter_map(supplier).collect();
    found.extend(deleted_paths(client, view, &list, name).await?.iter().map(String::as_str).map(in_view));
    found.dedup();
    match variable.map(|variable| &variable.source) {
        Some(source) if found.is_empty() => Err(no_secret(name, source)),
        Some(source) if supplier(source).is_none() => {
            session.out.note(&format!("{name} is set in {source}, so no secret applies"));
            Ok(found)
        }
        None if found.is_empty() => Ok(list.field_candidates(name).into_iter().map(in_view).collect()),
        _ => Ok(found),
    }
}

/// The deleted secrets that would supply `name`, from the highest folder to the lowest.
async fn deleted_paths(client: &Client, view: &ProjectView, list: &VariableList, name: &str) -> Result<Vec<String>, Failure> {
    let wanted = list.variable_name(name);
    let mut paths = Vec::new();
    // Only an older project file can name a folder of another environment.
    for text in view.file.folders().into_iter().rev().flatten().filter(|text| !text.contains(':')) {
        let prefix = folder(relative(&text));
        let request = v1::ListRequest {
            environment: view.environment.clone(),
            prefix: prefix.clone(),
            recursive: true,
            include_deleted: true,
            ..Default::default()
        };
        let listed = client.secrets().list_all(request).await.context(|| format!("list the secrets of {prefix}"))?;
        let deleted = listed.entries.into_iter().filter_map(|entry| entry.secret).filter(|secret| secret.deleted);
        let is_named = |path: &String| path.strip_prefix(&prefix).is_some_and(|below| list.variable_name(below) == wanted);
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
    Failure::new(Exit::NotFound, format!("cannot read the history of {name}"), format!("it is set in {source}, not by a secret"))
        .hint(hint)
}
