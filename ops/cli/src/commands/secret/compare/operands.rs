//! What the arguments of `diff` mean. A stored secret or folder comes before a local file or a version of the same name.

use std::{collections::BTreeMap, path::Path};

use proto_client::Client;

use super::Listing;
use crate::{
    commands::{location::Location, permissions::has_permission},
    exit::{Exit, Failure},
    input, numbers,
    secret_path::relative,
    settings::Session,
    transfer::FileFormat,
    value::Plain,
    variables::variable_name,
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
    /// By its text alone.
    pub(super) fn parse(text: &'a str) -> Operand<'a> {
        match (text.rsplit_once('@').map(|(path, version)| (path, numbers::parse_version(version))), FileFormat::from_path(text))
        {
            (Some((path, Ok(version))), _) => Operand::Version(path, version),
            (_, Some(form)) => Operand::File(text, form),
            _ => Operand::Stored(text),
        }
    }

    /// Asks the cluster only if the text has two meanings.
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
    let location = Location::parse(session, client, text).await?;
    let may_list = has_permission(client, &location.environment, &location.path, "list").await?;
    Ok((may_list && !location.list(client, false).await?.is_empty()) || location.resolves_to_folder(client).await?)
}

/// What the name of an environment means beside a path: the same path there, unless it has those secrets only at its top level.
pub(super) async fn counterpart(client: &Client, environment: Location, other: &Location) -> Result<Location, Failure> {
    if environment.environment == other.environment || other.path.is_empty() {
        return Ok(environment);
    }
    let other = if other.resolves_to_folder(client).await? { other.to_folder() } else { other.clone() };
    let same = Location { environment: environment.environment.clone(), path: other.path.clone() };
    if !same.list(client, false).await?.is_empty() {
        return Ok(same);
    }
    let (wanted, top_level) = (other.list(client, false).await?, environment.list(client, false).await?);
    let is_at_top_level = environment.path.is_empty() && wanted.keys().any(|name| top_level.contains_key(name));
    Ok(if wanted.is_empty() || is_at_top_level { environment } else { same })
}

/// The values of a file, under the names that `import` would give them: `API_KEY` is an existing `api-key`.
pub(super) fn read_file(
    session: &Session,
    file: &str,
    form: FileFormat,
    stored: &Listing,
) -> Result<BTreeMap<String, Plain>, Failure> {
    let contents = form.parse(&input::read_text(file)?)?;
    contents.warnings.iter().for_each(|remark| session.out.note(remark));
    let mut values: BTreeMap<String, Plain> =
        contents.entries.into_iter().map(|(name, value)| (relative(&name).to_owned(), value)).collect();
    for name in stored.keys() {
        let alias = variable_name(name);
        if !values.contains_key(name)
            && !stored.contains_key(&alias)
            && let Some(value) = values.remove(&alias)
        {
            values.insert(name.clone(), value);
        }
    }
    Ok(values)
}
