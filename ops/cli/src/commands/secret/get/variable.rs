//! Resolves the arguments of `get`. In a project, a name without a slash is a variable, wherever it comes from.

use proto_client::{Client, v1};

use super::{FetchedSecret, Get};
use crate::{
    exit::{Exit, Failure},
    numbers::split_version,
    project_view::{Problem, Source, VariableValue},
    resolver::{self, ProjectNames, Purpose},
    settings::Session,
};

/// What one argument means.
pub(super) struct Target {
    /// The secret to read, or the variable's name if `resolved` is set.
    pub(super) path: String,
    pub(super) variable: Option<String>,
    /// The result for a variable that is not one whole secret of a folder.
    pub(super) resolved: Option<Result<FetchedSecret, Failure>>,
}

/// Resolves all arguments, which must be in one environment so that they can be read as a batch.
pub(super) async fn resolve(get: &Get, session: &Session, client: &Client) -> Result<(String, Vec<Target>), Failure> {
    let mut arguments = Vec::with_capacity(get.paths.len());
    for text in &get.paths {
        arguments.push(resolver::parse(session, client, text, Purpose::Lookup).await?);
    }
    let environment = arguments.first().map(|typed| typed.environment.clone()).unwrap_or_default();
    if arguments.iter().any(|typed| typed.environment != environment) {
        let why = "they are in several environments";
        return Err(Failure::usage("cannot read them together", why, "read one environment at a time"));
    }
    let has_name = arguments.iter().any(|typed| typed.name.is_some());
    let mut names = if has_name { ProjectNames::for_lookup(session, client, &environment).await? } else { None };
    let needs_secret = get.version.is_some() || get.wrap_ttl.is_some();
    let mut targets = Vec::with_capacity(arguments.len());
    for typed in arguments {
        let found = match (&mut names, &typed.name) {
            (Some(names), Some(name)) if needs_secret || split_version(name).is_some() => find_secret(names, name, &typed.path)?,
            (Some(names), Some(name)) => find_variable(session, client, names, name).await?,
            _ => None,
        };
        targets.push(found.unwrap_or(Target { path: typed.path, variable: None, resolved: None }));
    }
    Ok((environment, targets))
}

/// Finds the stored secret behind a variable, because only a secret has versions or can be wrapped.
fn find_secret(names: &ProjectNames, text: &str, own_path: &str) -> Result<Option<Target>, Failure> {
    let name = split_version(text).map_or(text, |(name, _)| name);
    let Some((name_in_use, variable)) = names.variable(name).filter(|_| !names.has_secret(own_path)) else { return Ok(None) };
    let Some(path) = variable.sources().find_map(Source::folder_path) else {
        let why = format!("it is set by {}, and only a stored secret has versions or can be wrapped", variable.source);
        return Err(Failure::usage(format!("cannot read {text} in that way"), why, "`holdfast ls` shows the secrets"));
    };
    check_unambiguous(names, name_in_use, path)?;
    Ok(Some(Target { path: format!("{path}{}", &text[name.len()..]), variable: Some(name_in_use.clone()), resolved: None }))
}

/// Finds what `run` would give. `None` if the project has no such variable.
async fn find_variable(
    session: &Session,
    client: &Client,
    names: &mut ProjectNames,
    text: &str,
) -> Result<Option<Target>, Failure> {
    let name = names.variable(text).map_or_else(|| names.list.variable_name(text), |(name, _)| name.clone());
    let may_be_field = resolver::find_hiding_fields(client, &names.view, &names.list, &name).await.is_some();
    match names.list.variables.get(&name).map(|variable| &variable.source) {
        Some(Source::Secret { path, .. }) if !may_be_field => {
            check_unambiguous(names, &name, path)?;
            return Ok(Some(Target { path: path.clone(), variable: Some(name), resolved: None }));
        }
        Some(source @ Source::Override { .. }) => session.out.note(&format!("{name} comes from {source}")),
        None if names.list.field_candidates(&name).is_empty() => return Ok(None),
        _ => {}
    }
    let Some(read) = names.view.read_one(&mut names.reader, &name).await.transpose() else { return Ok(None) };
    let resolved = read.and_then(|VariableValue { source, field, value }| {
        let origin = field.map_or_else(|| source.to_string(), |field| format!("{source} ({field})"));
        let no_value = || Failure::new(Exit::NotFound, format!("{name} has no value"), format!("{origin} gives a null field"));
        Ok(FetchedSecret {
            path: name.clone(),
            environment: names.view.environment.clone(),
            plain: value.ok_or_else(no_value)?,
            version: v1::Version::default(),
            index: 0,
            source: None,
            variable: Some(name.clone()),
            origin: Some(origin),
        })
    });
    Ok(Some(Target { path: name.clone(), variable: Some(name), resolved: Some(resolved) }))
}

fn check_unambiguous(names: &ProjectNames, variable: &str, path: &str) -> Result<(), Failure> {
    names.list.problems.iter().try_for_each(|problem| match problem {
        Problem::Collision { name, paths } if name == variable && paths.iter().any(|other| other == path) => {
            Err(resolver::ambiguous(name, &Vec::from_iter(paths.iter().map(String::as_str))))
        }
        _ => Ok(()),
    })
}
