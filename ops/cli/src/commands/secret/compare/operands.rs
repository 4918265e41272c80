//! Interprets the arguments of `diff`. A stored secret or folder takes precedence over a local file or a version of the same
//! name.

use std::{collections::BTreeMap, path::Path};

use proto_client::Client;

use super::Listing;
use crate::{
    commands::{location::Location, permissions::has_permission},
    exit::{Exit, Failure},
    input, numbers,
    project_view::VariableList,
    resolver::{Purpose, environments, match_file_names, suggest_environment},
    secret_path::relative,
    settings::Session,
    transfer::FileFormat,
    value::Plain,
};

/// One argument.
#[derive(Clone, Copy)]
pub(super) enum Operand<'a> {
    Stored(&'a str),
    /// `PATH@2` or `PATH@v2`.
    Version(&'a str, u64),
    File(&'a str, FileFormat),
}

impl<'a> Operand<'a> {
    /// Classifies an argument by its syntax alone.
    pub(super) fn parse(text: &'a str) -> Operand<'a> {
        match (text.rsplit_once('@').map(|(path, version)| (path, numbers::parse_version(version))), FileFormat::from_path(text))
        {
            (Some((path, Ok(version))), _) => Operand::Version(path, version),
            (_, Some(form)) => Operand::File(text, form),
            _ => Operand::Stored(text),
        }
    }

    /// Classifies an argument, and queries the cluster only if it is ambiguous.
    pub(super) async fn resolve(session: &Session, client: &Client, text: &'a str) -> Result<Operand<'a>, Failure> {
        let operand = Operand::parse(text);
        let is_stored = match operand {
            Operand::Stored(_) => true,
            Operand::File(..) if !Path::new(text).is_file() => true,
            Operand::File(..) if text.starts_with("./") || text.starts_with("../") => false,
            _ => match has_secrets(session, client, text).await {
                // The name of a file need not be a valid path.
                Err(failure) if failure.exit == Exit::Usage => false,
                result => result?,
            },
        };
        Ok(if is_stored { Operand::Stored(text) } else { operand })
    }
}

async fn has_secrets(session: &Session, client: &Client, text: &str) -> Result<bool, Failure> {
    let location = Location::resolve(session, client, text, Purpose::Lookup).await?;
    let may_list = has_permission(client, &location.environment, &location.path, "list").await?;
    Ok((may_list && !location.list(client, false).await?.is_empty()) || location.resolves_to_folder(client).await?)
}

/// Resolves an operand that names only an environment, when the `other` operand has a path. Normally returns the same path in
/// that environment. Returns `environment` unchanged if that path is empty there, and either `other` has no secrets or their
/// names exist at the environment's top level.
pub(super) async fn counterpart(client: &Client, environment: Location, other: &Location) -> Result<Location, Failure> {
    if environment.environment == other.environment || other.path.is_empty() {
        return Ok(environment);
    }
    let other = if other.resolves_to_folder(client).await? { other.to_folder() } else { other.clone() };
    let same = Location { environment: environment.environment.clone(), path: other.path.clone() };
    if !same.list(client, false).await?.is_empty() {
        return Ok(same);
    }
    let wanted = other.list(client, false).await?;
    let top_level = environment.list(client, false).await?;
    let is_at_top_level = environment.path.is_empty() && wanted.keys().any(|name| top_level.contains_key(name));
    Ok(if wanted.is_empty() || is_at_top_level { environment } else { same })
}

/// The advice for operands of which one has no secrets. A word may be an abbreviated or misspelled environment.
pub(super) async fn name_hint(client: &Client, operands: [&str; 2]) -> String {
    let known = environments(client).await.unwrap_or_default();
    let mut words =
        operands.into_iter().filter(|text| !text.contains(['/', ':']) && known.iter().all(|other| other.name != *text));
    match words.find_map(|word| Some((word, suggest_environment(word, &known)?))) {
        Some((word, intended)) => format!("{word} is not an environment; did you mean {intended}?"),
        None => "check the name with `holdfast env list` or `holdfast ls`".to_owned(),
    }
}

/// Reads a file's values, keyed by the names that `import` would use. For example, `API_KEY` maps to an existing secret
/// `api-key`.
pub(super) fn read_file(
    session: &Session,
    file: &str,
    form: FileFormat,
    stored: &Listing,
) -> Result<BTreeMap<String, Plain>, Failure> {
    let mut values = parse_file(session, file, form)?;
    let list = VariableList::of_folder("", stored.keys().cloned());
    for (name, secrets) in match_file_names(&list, "", values.keys().map(String::as_str), false) {
        let value = values.remove(&name);
        values.extend(secrets.into_iter().next().zip(value));
    }
    Ok(values)
}

/// Reads a file's values, keyed by their names in it.
pub(super) fn parse_file(session: &Session, file: &str, form: FileFormat) -> Result<BTreeMap<String, Plain>, Failure> {
    let contents = form.parse(&input::read_text(file)?)?;
    contents.placeholders.iter().chain(&contents.warnings).for_each(|remark| session.out.note(remark));
    Ok(contents.entries.into_iter().map(|(name, value)| (relative(&name).to_owned(), value)).collect())
}
