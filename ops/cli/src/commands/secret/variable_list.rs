//! `holdfast ls` in a project: each variable with its source, and what it hides.

use proto_client::Client;
use serde_json::{Value, json};

use crate::{
    delivery::Reader,
    exit::Failure,
    output::table,
    project_view::{Problem, ProjectView, Source, Variable, VariableList},
    resolver::find_hiding_fields,
    settings::Session,
    transfer::join_truncated,
};

/// Shows the project's variables, up to `limit`.
pub(super) async fn show_all(
    session: &Session,
    client: &Client,
    view: &ProjectView,
    limit: Option<usize>,
) -> Result<(), Failure> {
    let list = view.list(&mut Reader::online(session, client)).await?;
    view.report(&session.out);
    show(session, &view.environment, &Vec::from_iter(list.variables.iter().take(limit.unwrap_or(usize::MAX))))?;
    for name in list.variables.keys().take(limit.unwrap_or(usize::MAX)) {
        note_fields(session, client, view, &list, name).await;
    }
    if list.variables.is_empty() {
        session.out.note(&format!("the project has no variables in {}; `holdfast put NAME` adds one", view.environment));
    }
    let problems: Vec<_> = list.problems.iter().filter(|problem| !matches!(problem, Problem::Unverified { .. })).collect();
    if !problems.is_empty() {
        session.out.warn(&format!("{}; `holdfast check` lists every problem", join_truncated(&problems)));
    }
    Ok(())
}

/// Says so if the source that is shown for `name` may be hidden by a field.
pub(super) async fn note_fields(session: &Session, client: &Client, view: &ProjectView, list: &VariableList, name: &str) {
    if let Some(path) = find_hiding_fields(client, view, list, name).await {
        session.out.note(&format!("{name} may come from a field of {path} instead; ls reads no value, so it shows no fields"));
    }
}

pub(super) fn show(session: &Session, environment: &str, variables: &[(&String, &Variable)]) -> Result<(), Failure> {
    let documents = variables.iter().map(|(name, variable)| {
        json!({
            "name": name,
            "source": source_to_json(&variable.source),
            "hides": Vec::from_iter(variable.hidden.iter().map(source_to_json)),
            "protected": variable.is_protected,
        })
    });
    session.out.show(&json!({ "environment": environment, "variables": Vec::from_iter(documents) }), |out| {
        let rows = variables.iter().map(|(name, variable)| {
            let remark = if variable.is_protected { " (needs --allow)" } else { "" };
            let hidden = Vec::from_iter(variable.hidden.iter().map(ToString::to_string)).join(", ");
            [(*name).clone(), format!("{}{remark}", describe(&variable.source)), hidden]
        });
        table::rows(out, &["VARIABLE", "SOURCE", "HIDES"], rows)
    })
}

/// The source, with the secrets or variables that its line names.
fn describe(source: &Source) -> String {
    match source {
        Source::Composed { names } if !names.is_empty() => format!("[variables], from {}", names.join(", ")),
        Source::EnvFile { reference: Some(reference), .. } | Source::Override { reference: Some(reference) } => {
            let environment = reference.environment.as_ref().map(|name| format!("{name}:")).unwrap_or_default();
            format!("{source}, from {environment}{}", reference.path)
        }
        _ => source.to_string(),
    }
}

fn source_to_json(source: &Source) -> Value {
    let (kind, reference) = match source {
        Source::Secret { path, is_shared } => return json!({ "kind": "secret", "path": path, "shared": is_shared }),
        Source::Composed { names } => return json!({ "kind": "composed", "from": names }),
        Source::EnvFile { reference, .. } => ("env_file", reference),
        Source::Override { reference } => ("override", reference),
    };
    let reference = reference.as_ref().map(|to| json!({ "environment": to.environment, "path": to.path, "field": to.field }));
    json!({ "kind": kind, "file": source.to_string(), "reference": reference })
}
