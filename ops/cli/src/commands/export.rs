//! `holdfast export`: writes secrets as a dotenv, Docker, Compose, JSON or YAML file.

mod all;

use std::{io, path::PathBuf};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use proto_client::{Client, v1};

use self::all::FullExport;
use crate::{
    commands::{
        bulk, count_secrets,
        location::Location,
        resolve_prefix,
        secret::{batch_result, variable_name},
        secrets_below,
    },
    exit::{Exit, Failure},
    input::DOCUMENT_BYTES_MAX,
    output::Format,
    process::Signals,
    resolver::Purpose,
    secret_file::write_atomically,
    settings::Session,
    transfer::{FileFormat, join_truncated},
    value::Plain,
    variables::is_system_variable,
};

const EXAMPLES: &str = "\
Examples:
  holdfast export -e development --prefix app/ --variables --out .env
  holdfast export -e staging --format yaml > staging.yaml
  holdfast export -e staging --prefix app --format docker --variables --out app.env
  holdfast export -e staging --prefix app --format dotenv --variables --reveal
  holdfast export --all --out holdfast.json

Formats and what reads them:
  dotenv   shells (set -a; . ./.env), the dotenv libraries of Node and Python, holdfast import
  docker   docker run --env-file and kubectl create secret --from-env-file, which treat quotes as part of the value
  compose  env_file in Docker Compose
  json     every program that reads JSON; the only format besides yaml for values that are not text
  yaml     libraries of YAML 1.1 (PyYAML) and 1.2
If a format cannot represent a value, the error names one that can. Importing what was exported as dotenv, json or yaml gives the
same secrets, those with fields too.";

/// Writes many secrets to a document.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Export {
    /// Export every environment with versions and metadata, and policies and roles, as JSON for `import --all`. With --prefix,
    /// only that folder or environment.
    #[arg(long, conflicts_with_all = ["format", "variables"])]
    all: bool,
    /// Folder to export; the names in the output are the paths below it.
    #[arg(long, value_name = "FOLDER")]
    prefix: Option<String>,
    /// Output format (default: from the extension of --out, or dotenv).
    #[arg(long, value_parser = writable_formats())]
    format: Option<FileFormat>,
    /// Write to a new private file instead of standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Overwrite the file if it exists.
    #[arg(long, requires = "out")]
    overwrite: bool,
    /// Convert paths to variable names: db/api-key becomes DB_API_KEY.
    #[arg(long)]
    variables: bool,
    /// Allow printing values to a terminal.
    #[arg(long)]
    reveal: bool,
}

impl Export {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.out.is_none() && session.out.is_terminal && !self.reveal {
            let hint = "give --out FILE, redirect the output, or give --reveal";
            return Err(Failure::usage("values are not shown on a terminal without --reveal", "the output is a terminal", hint));
        }
        let client = session.client().await?;
        if self.all {
            return self.export_all(session, &client).await;
        }
        let (environment, prefix) = resolve_prefix(session, &client, self.prefix.as_deref()).await?;
        let listed = secrets_below(&client, &environment, &prefix).await?;
        let paths: Vec<_> = listed.into_iter().filter(|secret| !secret.deleted).map(|secret| secret.path).collect();
        let (found, failed) = read(session, &client, &environment, &paths).await?;
        let done = found.len();
        if paths.is_empty() {
            let scope = if prefix.is_empty() { String::new() } else { format!(" below {prefix}") };
            let message = format!("there is no secret{scope} in {environment}");
            if self.overwrite {
                let hint = "run `holdfast ls` to see what exists; the file is unchanged";
                return Err(Failure::new(Exit::NotFound, "nothing was exported", message).hint(hint));
            }
            session.out.warn(&message);
        }
        let mut entries = self.assign_names(found, &prefix)?;
        let risky: Vec<String> = entries.iter().map(|(name, _)| name.clone()).filter(|name| is_system_variable(name)).collect();
        if self.variables {
            entries.retain(|(name, _)| !risky.contains(name));
        }
        let rendered = self.output_format(session)?.format(&entries)?;
        self.write(session, &rendered.text)?;
        rendered.warnings.iter().for_each(|remark| session.out.note(remark));
        if !risky.is_empty() {
            let handling = match self.variables {
                true => "they are left out; export without --variables to include them",
                false => "they are included in the document",
            };
            session.out.warn(&format!("the variables {} can change how programs run: {handling}", join_truncated(&risky)));
        }
        session.out.note(&format!("exported {} of {environment}", count_secrets(entries.len())));
        batch_result("exported", done, paths.len(), failed)
    }

    async fn export_all(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let by_extension = self.out.as_ref().and_then(|path| FileFormat::from_path(&path.to_string_lossy()));
        if by_extension.is_some_and(|format| format != FileFormat::Json)
            || !matches!(session.out.format(), Format::Table | Format::Json)
        {
            return Err(Failure::usage(
                "cannot export in that format",
                "--all writes only JSON",
                "use --out FILE.json, without -o",
            ));
        }
        let only = match &self.prefix {
            Some(prefix) => Some(Location::resolve(session, client, prefix, Purpose::Folder).await?.to_folder()),
            None => None,
        };
        let collection = FullExport::read(session, client, only).await?;
        let text = collection.archive.to_json();
        self.write(session, &text)?;
        if text.len() as u64 > DOCUMENT_BYTES_MAX {
            session.out.warn(&format!("import reads at most {} MiB: export in parts with --prefix", DOCUMENT_BYTES_MAX >> 20));
        }
        collection.report(session)
    }

    fn output_format(&self, session: &Session) -> Result<FileFormat, Failure> {
        let by_extension = self.out.as_ref().and_then(|path| FileFormat::from_path(&path.to_string_lossy()));
        match self.format.or(by_extension) {
            Some(format) => Ok(format),
            None => match session.out.format() {
                Format::Table | Format::Env => Ok(FileFormat::Dotenv),
                Format::Json => Ok(FileFormat::Json),
                Format::Yaml => Ok(FileFormat::Yaml),
                Format::Raw => Err(Failure::usage(
                    "cannot export as raw",
                    "raw output cannot hold several values",
                    "use --format dotenv, json or yaml",
                )),
            },
        }
    }

    /// Maps each path to its name in the output. Fails if two secrets would get the same name.
    fn assign_names(&self, found: Vec<(String, Plain)>, prefix: &str) -> Result<Vec<(String, Plain)>, Failure> {
        let name = |path: &str| {
            let relative = path.strip_prefix(prefix).unwrap_or(path);
            if self.variables { variable_name(relative) } else { relative.to_owned() }
        };
        let mut seen = std::collections::HashMap::new();
        let mut entries = Vec::with_capacity(found.len());
        for (path, plain) in found {
            let name = name(&path);
            if let Some(other) = seen.insert(name.clone(), path.clone()) {
                let why = format!("{other} and {path} would both be {name}");
                return Err(Failure::usage("cannot export as variables", why, "omit --variables, or give a narrower --prefix"));
            }
            entries.push((name, plain));
        }
        Ok(entries)
    }

    fn write(&self, session: &Session, text: &str) -> Result<(), Failure> {
        let Some(path) = &self.out else { return session.out.text(text) };
        let path = proto_text::expand_home(path);
        // Ignore signals while writing: an interrupt would leave the temporary file behind, and the command is about to exit
        // anyway.
        let _ignored = Signals::listen_for_control()?;
        write_atomically(&path, text.as_bytes(), self.overwrite).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                let hint = "give --overwrite to replace it, or choose another name";
                Failure::usage(format!("cannot write {}", path.display()), "the file already exists", hint)
            }
            _ => Failure::io(format!("cannot write {}", path.display()), &error),
        })
    }
}

type ReadResults = (Vec<(String, Plain)>, Vec<Failure>);

/// Reads the latest value at each path. Returns the values and the per-secret errors.
async fn read(session: &Session, client: &Client, environment: &str, paths: &[String]) -> Result<ReadResults, Failure> {
    let items: Vec<_> = paths.iter().map(|path| v1::GetManyItem { path: path.clone(), version: 0 }).collect();
    let mut found = Vec::new();
    let mut failed = Vec::new();
    for (path, value) in paths.iter().zip(bulk::read(session, client, environment, &items).await?) {
        match value {
            Ok(value) => found.push((path.clone(), value)),
            Err(failure) => failed.push(failure),
        }
    }
    Ok((found, failed))
}

/// Parses `--format`. CSV is accepted but hidden, so that the later error can explain why it is unsupported.
fn writable_formats() -> impl TypedValueParser<Value = FileFormat> {
    let formats = FileFormat::value_variants()
        .iter()
        .filter_map(|format| Some(format.to_possible_value()?.hide(*format == FileFormat::Csv)));
    PossibleValuesParser::new(formats).try_map(|name| FileFormat::from_str(&name, true))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn export(variables: bool) -> Export {
        Export { all: false, prefix: None, format: None, out: None, overwrite: false, variables, reveal: false }
    }

    #[test]
    fn names_are_the_paths_below_the_prefix() {
        let found = || vec![("app/db/key".to_owned(), Plain::bytes("a")), ("app/x".to_owned(), Plain::bytes("b"))];
        let names = |variables| -> Vec<String> {
            let named = export(variables).assign_names(found(), "app/").unwrap_or_else(|failure| panic!("{failure}"));
            named.into_iter().map(|(name, _)| name).collect()
        };
        assert_eq!(names(false), ["db/key", "x"]);
        assert_eq!(names(true), ["DB_KEY", "X"]);
    }

    #[test]
    fn two_secrets_never_become_one_variable() {
        let found = vec![("app/a-b".to_owned(), Plain::bytes("a")), ("app/a_b".to_owned(), Plain::bytes("b"))];
        let failure = export(true).assign_names(found, "app/").unwrap_err();
        assert!(failure.to_string().contains("app/a-b and app/a_b would both be A_B"));
    }
}
