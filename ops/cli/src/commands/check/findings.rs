//! The problems of a project's view, refined by the metadata of its secrets.

use std::collections::HashMap;

use futures::{StreamExt, TryStreamExt, stream};
use proto_client::{CALLS_IN_FLIGHT, Client, v1};
use serde::Serialize;
use serde_json::{Value, json};
use tonic::Code;

use super::proxies;
use crate::{
    commands::{permissions::has_permission, secrets_below},
    delivery::{Reader, Reference},
    exit::{ErrorContext, Failure},
    output::time,
    project_view::{Problem, ProjectView, Source, VariableList},
    resolver::has_fields,
};

#[derive(PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) kind: Kind,
    /// The variable, or `proxy/NAME`. It is empty for a folder.
    pub(super) name: String,
    pub(super) message: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Missing,
    /// A required variable has an empty value, or a folder has no secrets.
    Empty,
    Expired,
    Cycle,
    Collision,
    /// A file of the project sets a protected variable that `--allow` does not name.
    Refused,
    /// The project needs a protected variable from a folder, and `--allow` does not name it.
    Withheld,
    /// One of the project's proxies cannot be served, or a variable needs its key.
    Proxy,
    /// Only reading a value, or a permission that the caller lacks, would tell.
    Unverified,
}

impl Finding {
    /// Whether it keeps the program from starting.
    pub(super) fn is_problem(&self) -> bool {
        self.kind != Kind::Unverified
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "kind": self.kind, "name": self.name, "message": self.message })
    }
}

pub(super) async fn find(
    reader: &Reader,
    view: &ProjectView,
    list: &VariableList,
    allow: &[String],
) -> Result<Vec<Finding>, Failure> {
    let environment = &view.environment;
    let client = reader.client("metadata")?;
    let mut findings = proxies::find_needs(&reader.proxied, environment, list);
    for problem in list.problems.iter().filter(|problem| !proxies::explains(&reader.proxied, problem)) {
        findings.push(refine(client, environment, problem).await?);
    }
    let protected = |kind, name: &str, origin: String| Finding {
        kind,
        name: name.to_owned(),
        message: format!("{name} controls how programs run or connect, so {origin} sets it only with --allow"),
    };
    for (name, source) in view.refused_names(allow) {
        findings.push(protected(Kind::Refused, name, source.to_string()));
    }
    for name in view.withheld_names(allow) {
        if !findings.iter().any(|finding| finding.kind == Kind::Missing && finding.name == name) {
            findings.push(protected(Kind::Withheld, name, "a secret".to_owned()));
        }
    }
    let references = list.variables.iter().filter_map(|(name, variable)| match &variable.source {
        Source::EnvFile { reference, .. } | Source::Override { reference } => {
            Some(check_reference(client, environment, name, reference.as_ref()?))
        }
        _ => None,
    });
    let checked: Vec<Option<Finding>> = stream::iter(references).buffered(CALLS_IN_FLIGHT).try_collect().await?;
    findings.extend(checked.into_iter().flatten());
    let required = view.file.required.iter().map(|name| check_not_empty(client, view, list, name));
    let checked: Vec<Option<Finding>> = stream::iter(required).buffered(CALLS_IN_FLIGHT).try_collect().await?;
    findings.extend(checked.into_iter().flatten());
    let expiries = expiries(reader, client, view).await?;
    for (name, variable) in &list.variables {
        let path = variable.source.folder_path().unwrap_or_default();
        findings.extend(expiries.get(path).and_then(|expires_at_ms| expired(name, path, *expires_at_ms)));
    }
    Ok(findings)
}

/// A name that only a field could supply is missing if none of those secrets has fields.
async fn refine(client: &Client, environment: &str, problem: &Problem) -> Result<Finding, Failure> {
    let finding = |kind, name: &str, problem: &Problem| Finding { kind, name: name.to_owned(), message: problem.to_string() };
    Ok(match problem {
        Problem::Collision { name, .. } => finding(Kind::Collision, name, problem),
        Problem::Cycle { names } => finding(Kind::Cycle, names.first().map_or("", String::as_str), problem),
        Problem::Missing { name, .. } => finding(Kind::Missing, name, problem),
        Problem::Empty { name } => finding(Kind::Empty, name, problem),
        Problem::Unverified { name, needed_by, paths } => {
            for path in paths {
                if has_fields(client, environment, path).await? {
                    return Ok(finding(Kind::Unverified, name, problem));
                }
            }
            finding(Kind::Missing, name, &Problem::Missing { name: name.clone(), needed_by: needed_by.clone() })
        }
    })
}

/// Checks the size of a required variable's value, as far as metadata shows it.
async fn check_not_empty(
    client: &Client,
    view: &ProjectView,
    list: &VariableList,
    name: &str,
) -> Result<Option<Finding>, Failure> {
    let is_empty = match list.variables.get(name).map(|variable| &variable.source) {
        Some(Source::Secret { path, .. }) => has_empty_value(client, &view.environment, path, 0).await?,
        Some(Source::EnvFile { reference: Some(to), .. } | Source::Override { reference: Some(to) }) => {
            let environment = to.environment.as_deref().unwrap_or(&view.environment);
            has_permission(client, environment, &to.path, "list").await?
                && has_empty_value(client, environment, &to.path, to.version).await?
        }
        _ => view.is_set_empty(name),
    };
    let problem = Problem::Empty { name: name.to_owned() };
    Ok(is_empty.then(|| Finding { kind: Kind::Empty, name: name.to_owned(), message: problem.to_string() }))
}

/// Version 0 is the newest.
async fn has_empty_value(client: &Client, environment: &str, path: &str, version: u64) -> Result<bool, Failure> {
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: path.to_owned() };
    let versions = match client.secrets().history(request).await {
        Err(error) if error.code == Code::NotFound => Vec::new(),
        response => response.context(|| format!("find {environment}:{path}"))?.versions,
    };
    let found = versions.iter().filter(|at| [0, at.version].contains(&version)).max_by_key(|at| at.version);
    Ok(found.is_some_and(|at| at.state() == v1::VersionState::Live && !at.structured && at.size_bytes == 0))
}

/// Checks that the secret and the version of a `holdfast://` reference exist.
async fn check_reference(client: &Client, environment: &str, name: &str, to: &Reference) -> Result<Option<Finding>, Failure> {
    let environment = to.environment.as_deref().unwrap_or(environment);
    let target = format!("{environment}:{}", to.path);
    let finding = |kind, state: &str| {
        Ok(Some(Finding { kind, name: name.to_owned(), message: format!("{name} refers to {target}, {state}") }))
    };
    if !has_permission(client, environment, &to.path, "list").await? {
        return finding(Kind::Unverified, "which you may not list");
    }
    let request = v1::HistoryRequest { environment: environment.to_owned(), path: to.path.clone() };
    let versions = match client.secrets().history(request).await {
        Err(error) if error.code == Code::NotFound => Vec::new(),
        response => response.context(|| format!("find {target}"))?.versions,
    };
    let version =
        versions.iter().filter(|version| [0, version.version].contains(&to.version)).max_by_key(|version| version.version);
    match version.filter(|version| version.state() == v1::VersionState::Live) {
        None => finding(Kind::Missing, "which is missing"),
        Some(version) if to.field.is_some() && !version.structured => finding(Kind::Missing, "which has no fields"),
        Some(version) => Ok(expired(name, &target, version.expires_at_ms)),
    }
}

/// When each secret of the project's folders expires, by path. A listing of names does not show that.
async fn expiries(reader: &Reader, client: &Client, view: &ProjectView) -> Result<HashMap<String, u64>, Failure> {
    let mut expiries = HashMap::new();
    for text in view.file.folders() {
        let (environment, prefix) = reader.locate(&text).await?;
        let secrets = secrets_below(client, &environment, &prefix).await?;
        expiries.extend(secrets.into_iter().map(|secret| (secret.path, secret.expires_at_ms)));
    }
    Ok(expiries)
}

fn expired(name: &str, path: &str, expires_at_ms: u64) -> Option<Finding> {
    let message = || format!("{path} expired at {}", time::local(expires_at_ms));
    (1..=time::now_ms()).contains(&expires_at_ms).then(|| Finding {
        kind: Kind::Expired,
        name: name.to_owned(),
        message: message(),
    })
}
