//! `holdfast export`.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use futures::{StreamExt, stream};
use proto_client::{
    Client,
    v1::{self, get_many_result},
};
use tonic::Code;

use crate::{
    commands::{
        folder_of,
        secret::{partial, variable},
        secrets, secrets_below,
    },
    exit::{self, Doing, Exit, Failure},
    output::Format,
    settings::Session,
    transfer::{Form, several},
    value::Plain,
    variables::is_of_the_machine,
};

/// Secrets read by one call, where their values are not too large for one answer.
const READ_TOGETHER: usize = 50;
const IN_FLIGHT: usize = 4;

const EXAMPLES: &str = "\
Examples:
  holdfast export -e development --prefix app/ --variables --out .env
  holdfast export -e staging --format yaml > staging.yaml
  holdfast export -e staging --prefix app --format docker --variables --out app.env
  holdfast export -e staging --prefix app --format dotenv --variables --reveal

Formats and what reads them:
  dotenv   shells (set -a; . ./.env), the dotenv libraries of Node and Python, holdfast import
  docker   docker run --env-file and kubectl create secret --from-env-file, which treat quotes as part of the value
  json     every program that reads JSON; the only format besides yaml for values that are not text
  yaml     libraries of YAML 1.1 (PyYAML) and 1.2
If a format cannot represent a value, the error names one that can. Importing what was exported as dotenv, json or yaml gives the
same secrets, those with fields too.";

/// Writes many secrets to a document.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Export {
    /// Folder to export; the names in the output are the paths below it.
    #[arg(long, value_name = "FOLDER")]
    prefix: Option<String>,
    /// Output format (default: from the extension of --out, or dotenv).
    #[arg(long, value_enum)]
    format: Option<Form>,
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
            let next = "give --out FILE, redirect the output, or give --reveal";
            return Err(Failure::usage("values are not shown on a terminal without --reveal", "the output is a terminal", next));
        }
        let client = session.client().await?;
        let (environment, prefix) = folder_of(session, &client, self.prefix.as_deref()).await?;
        let listed = secrets_below(&client, &environment, &prefix).await?;
        let paths: Vec<_> = listed.into_iter().filter(|secret| !secret.deleted).map(|secret| secret.path).collect();
        let (found, failed) = read(session, &client, &environment, &paths).await?;
        let done = found.len();
        if paths.is_empty() {
            let below = if prefix.is_empty() { String::new() } else { format!(" below {prefix}") };
            let nothing = format!("there is no secret{below} in {environment}");
            if self.overwrite {
                let next = "run `holdfast ls` to see what exists; the file is unchanged";
                return Err(Failure::new(Exit::NotFound, "nothing was exported", nothing).next(next));
            }
            session.out.warn(&nothing);
        }
        let mut named = self.named(found, &prefix)?;
        let orders: Vec<String> = named.iter().map(|(name, _)| name.clone()).filter(|name| is_of_the_machine(name)).collect();
        if self.variables {
            named.retain(|(name, _)| !orders.contains(name));
        }
        let written = self.form(session)?.format(&named)?;
        self.write(session, &written.text)?;
        written.remarks.iter().for_each(|remark| session.out.note(remark));
        if !orders.is_empty() {
            let where_they_are = match self.variables {
                true => "they are left out; export without --variables to include them",
                false => "they are included in the document",
            };
            session.out.warn(&format!("the variables {} can change how programs run: {where_they_are}", several(&orders)));
        }
        session.out.note(&format!("exported {} of {environment}", secrets(named.len())));
        partial("exported", done, paths.len(), failed)
    }

    fn form(&self, session: &Session) -> Result<Form, Failure> {
        let of_file = self.out.as_ref().and_then(|path| Form::of_file(&path.to_string_lossy()));
        match self.format.or(of_file) {
            Some(form) => Ok(form),
            None => match session.out.format() {
                Format::Table | Format::Env => Ok(Form::Dotenv),
                Format::Json => Ok(Form::Json),
                Format::Yaml => Ok(Form::Yaml),
                Format::Raw => Err(Failure::usage(
                    "cannot export as raw",
                    "raw output cannot hold several values",
                    "use --format dotenv, json or yaml",
                )),
            },
        }
    }

    /// The names that stand in the document; two secrets may not share one.
    fn named(&self, found: Vec<(String, Plain)>, prefix: &str) -> Result<Vec<(String, Plain)>, Failure> {
        let name = |path: &str| {
            let below = path.strip_prefix(prefix).unwrap_or(path);
            if self.variables { variable(below) } else { below.to_owned() }
        };
        let mut seen = std::collections::HashMap::new();
        let mut named = Vec::with_capacity(found.len());
        for (path, plain) in found {
            let name = name(&path);
            if let Some(other) = seen.insert(name.clone(), path.clone()) {
                let why = format!("{other} and {path} would both be {name}");
                return Err(Failure::usage("cannot export as variables", why, "omit --variables, or give a narrower --prefix"));
            }
            named.push((name, plain));
        }
        Ok(named)
    }

    fn write(&self, session: &Session, text: &str) -> Result<(), Failure> {
        let Some(path) = &self.out else { return session.out.text(text) };
        let path = proto_text::at_home(path);
        write_private(&path, text, self.overwrite).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                let next = "give --overwrite to replace it, or choose another name";
                Failure::usage(format!("cannot write {}", path.display()), "the file already exists", next)
            }
            _ => Failure::io(format!("cannot write {}", path.display()), &error),
        })
    }
}

/// Writes a file that nobody else may read. Who reads it meanwhile has the old one or the new one, whole.
fn write_private(path: &Path, text: &str, overwrite: bool) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    let placed = if overwrite { file.persist(path) } else { file.persist_noclobber(path) };
    placed.map(drop).map_err(|error| error.error)
}

type Read = (Vec<(String, Plain)>, Vec<Failure>);

/// Reads all paths, some together and some batches at once; what is refused is told apart.
pub(super) async fn read(session: &Session, client: &Client, environment: &str, paths: &[String]) -> Result<Read, Failure> {
    let bar = session.out.progress(paths.len() as u64, "reading");
    let batches: Vec<_> = paths.chunks(READ_TOGETHER).map(|paths| read_batch(client, environment, paths)).collect();
    let mut answers = stream::iter(batches).buffered(IN_FLIGHT);
    let mut remaining = paths.iter();
    let (mut found, mut failed) = (Vec::new(), Vec::new());
    while let Some(results) = answers.next().await {
        for (result, path) in results?.into_iter().zip(remaining.by_ref()) {
            bar.inc(1);
            match result.result {
                Some(get_many_result::Result::Found(answer)) => found.push((path.clone(), Plain::from(answer.value))),
                Some(get_many_result::Result::Refused(refusal)) => {
                    failed.push(exit::refused(&format!("read {path}"), refusal.code, &refusal.message));
                }
                None => failed.push(exit::refused(&format!("read {path}"), 2, "the node returned an empty response")),
            }
        }
    }
    bar.finish_and_clear();
    Ok((found, failed))
}

/// Reads some paths in one call, or in several where their values are too large for one answer.
async fn read_batch(client: &Client, environment: &str, paths: &[String]) -> Result<Vec<v1::GetManyResult>, Failure> {
    let mut waiting = vec![paths];
    let mut results = Vec::with_capacity(paths.len());
    while let Some(paths) = waiting.pop() {
        let items = paths.iter().map(|path| v1::GetManyItem { path: path.clone(), version: 0 }).collect();
        let request = v1::GetManyRequest { environment: environment.to_owned(), items };
        match client.secrets().get_many(request).await {
            Err(error) if error.code == Code::ResourceExhausted && paths.len() > 1 => {
                let (first, rest) = paths.split_at(paths.len() / 2);
                waiting.extend([rest, first]);
            }
            answer => results.extend(answer.doing(|| "read the secrets".to_owned())?.results),
        }
    }
    Ok(results)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn export(variables: bool) -> Export {
        Export { prefix: None, format: None, out: None, overwrite: false, variables, reveal: false }
    }

    #[test]
    fn names_are_the_paths_below_the_prefix() {
        let found = || vec![("app/db/key".to_owned(), Plain::bytes("a")), ("app/x".to_owned(), Plain::bytes("b"))];
        let names = |variables| -> Vec<String> {
            let named = export(variables).named(found(), "app/").unwrap_or_else(|failure| panic!("{failure}"));
            named.into_iter().map(|(name, _)| name).collect()
        };
        assert_eq!(names(false), ["db/key", "x"]);
        assert_eq!(names(true), ["DB_KEY", "X"]);
    }

    #[test]
    fn a_file_is_written_over_only_when_that_is_asked_for_and_nobody_else_may_read_it() {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(".env");
        write_private(&path, "A=1\n", false).unwrap();
        assert_eq!(write_private(&path, "A=2\n", false).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "A=1\n");
        write_private(&path, "A=2\n", true).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "A=2\n");
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn two_secrets_never_become_one_variable() {
        let found = vec![("app/a-b".to_owned(), Plain::bytes("a")), ("app/a_b".to_owned(), Plain::bytes("b"))];
        let failure = export(true).named(found, "app/").unwrap_err();
        assert!(failure.to_string().contains("app/a-b and app/a_b would both be A_B"));
    }
}
