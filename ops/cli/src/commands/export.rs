//! `holdfast export`: writes secrets as a dotenv, Docker, Compose, JSON or YAML file.

mod all;
mod project;

use std::{collections::HashSet, io, path::PathBuf};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use proto_client::{Client, ListedSecret, v1};

use self::all::FullExport;
use crate::{
    commands::{
        bulk, count_secrets,
        location::Location,
        resolve_prefix,
        secret::{batch_result, variable_name},
    },
    delivery::{check_among, empty_folder, is_same_folder},
    exit::{ErrorContext, Exit, Failure},
    input::DOCUMENT_BYTES_MAX,
    output::Format,
    permissions::has_permission,
    process::Signals,
    project_view::{LocalFiles, ProjectView},
    resolver::Purpose,
    secret_file::write_atomically,
    secret_path::folder,
    settings::{PROJECT_FILE, Session},
    transfer::{FileFormat, join_truncated},
    value::Plain,
    variables::is_system_variable,
};

const EXAMPLES: &str = "\
Examples:
  holdfast export --format compose --out app.env
  holdfast export -e development --prefix app/ --variables --out .env
  holdfast export -e staging --format yaml > staging.yaml
  holdfast export -e staging --prefix app --format docker --variables --out app.env
  holdfast export -e staging --prefix app --format dotenv --variables --reveal
  holdfast export --all --out holdfast.json

In a project, export without --prefix writes the variables that `holdfast run` gives.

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
    #[arg(long, conflicts_with_all = ["format", "variables", "allow", "optional"])]
    all: bool,
    /// Folder to export; the names in the output are the paths below it. A later one overrides an earlier one.
    #[arg(long, value_name = "FOLDER")]
    prefix: Vec<String>,
    /// Folders that may have no secrets.
    #[arg(long, value_name = "FOLDER", value_delimiter = ',')]
    optional: Vec<String>,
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
    /// Export these variables although they control how programs run.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allow: Vec<String>,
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
            project::warn_of_proxies(session, "--all");
            return self.export_all(session, &client).await;
        }
        if let Some(out) = &self.out
            && session.environment_flag().is_none()
            && !self.prefix.iter().any(|prefix| prefix.contains(':'))
        {
            super::file_name::check(&client, &out.to_string_lossy(), &session.environment()?).await?;
        }
        if self.prefix.is_empty() {
            if let Some(view) = ProjectView::open(session, LocalFiles::All)?.filter(ProjectView::has_variables) {
                return self.export_project(session, &client, view).await;
            }
            if session.explicit_environment().is_none() {
                let why = format!("there is no --prefix, and no {PROJECT_FILE} with a folder applies here");
                let hint = "give --prefix FOLDER, or -e NAME for a whole environment";
                return Err(Failure::usage("no folder is named", why, hint));
            }
        } else {
            project::warn_of_proxies(session, "--prefix");
        }
        self.export_folders(session, &client).await
    }

    async fn export_project(&self, session: &Session, client: &Client, mut view: ProjectView) -> Result<(), Failure> {
        view.allow_empty(&self.optional)?;
        let environment = view.environment.clone();
        let entries = project::read(session, client, view, &self.allow).await?;
        // A new project has no secrets yet, but that must not replace a working file.
        if entries.is_empty() && self.overwrite {
            let why = format!("the project has no variables in {environment}");
            let hint = "run `holdfast ls` to see what exists; the file is unchanged";
            return Err(Failure::new(Exit::NotFound, "nothing was exported", why).hint(hint));
        }
        self.write_entries(session, &entries)?;
        let noun = if entries.len() == 1 { "variable" } else { "variables" };
        session.out.note(&format!("exported {} {noun} of {environment}", entries.len()));
        Ok(())
    }

    /// Reads the folders from the last to the first, so that a secret that a later folder overrides is not read.
    async fn read_folders(&self, session: &Session, client: &Client) -> Result<FolderSecrets, Failure> {
        check_among(&self.optional, &Vec::from_iter(self.prefix.iter().cloned().map(Some)))?;
        let mut prefixes: Vec<_> = self.prefix.iter().map(|prefix| Some(prefix.as_str())).collect();
        if prefixes.is_empty() {
            prefixes.push(None);
        }
        let mut secrets = FolderSecrets::default();
        let mut taken = HashSet::new();
        for typed in prefixes.into_iter().rev() {
            let (environment, prefix) = resolve_prefix(session, client, typed).await?;
            let mut listed = list(client, &environment, &prefix, &taken).await?;
            if listed.is_empty() && !self.may_be_empty(client, &environment, typed).await? {
                return Err(empty_folder(&environment, &prefix, typed));
            }
            listed.retain(|secret| !taken.contains(&self.name(&secret.path, &prefix)));
            taken.extend(listed.iter().map(|secret| self.name(&secret.path, &prefix)));
            let (found, failed) = read(session, client, &environment, listed).await?;
            secrets.entries.splice(..0, self.assign_names(found, &prefix)?);
            secrets.failed.extend(failed);
            if !secrets.environments.contains(&environment) {
                secrets.environments.insert(0, environment);
            }
        }
        Ok(secrets)
    }

    /// A whole environment is known to be empty only if the caller may list any path in it. Even then it replaces no working file.
    async fn may_be_empty(&self, client: &Client, environment: &str, typed: Option<&str>) -> Result<bool, Failure> {
        if typed.is_some() {
            return Ok(self.optional.iter().any(|name| is_same_folder(name, typed)));
        }
        Ok(!self.overwrite && has_permission(client, environment, "any", "list").await?)
    }

    async fn export_folders(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        let FolderSecrets { mut entries, failed, environments } = self.read_folders(session, client).await?;
        let done = entries.len();
        let is_risky = |name: &String| is_system_variable(name) && !self.allow.contains(name);
        let risky: Vec<String> = entries.iter().map(|(name, _)| name.clone()).filter(is_risky).collect();
        if self.variables {
            entries.retain(|(name, _)| !risky.contains(name));
        }
        self.write_entries(session, &entries)?;
        if !risky.is_empty() {
            let handling = match self.variables {
                true => "they are left out; export without --variables to include them",
                false => "they are included in the document",
            };
            session.out.warn(&format!("the variables {} can change how programs run: {handling}", join_truncated(&risky)));
        }
        session.out.note(&format!("exported {} of {}", count_secrets(entries.len()), join_truncated(&environments)));
        batch_result("exported", done, done + failed.len(), failed)
    }

    fn write_entries(&self, session: &Session, entries: &[(String, Plain)]) -> Result<(), Failure> {
        let rendered = self.output_format(session)?.format(entries)?;
        if self.format.is_none() && !rendered.misread.is_empty() {
            let names = join_truncated(&rendered.misread);
            let why = format!("the dotenv libraries of Node.js and Python would misread {names}, and perhaps nearby lines");
            let hint = "use `holdfast run`, or --format json or compose. For a shell or `holdfast import`, give --format dotenv";
            return Err(Failure::usage("nothing was exported", why, hint));
        }
        self.write(session, &rendered.text)?;
        rendered.warnings.iter().for_each(|remark| session.out.note(remark));
        Ok(())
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
        let only = match self.prefix.as_slice() {
            [prefix] => Some(Location::resolve(session, client, prefix, Purpose::Folder).await?.to_folder()),
            [] => None,
            _ => {
                return Err(Failure::usage("cannot export", "--all takes only one --prefix", "export each to a file of its own"));
            }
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

    /// The name in the output of a secret below `prefix`.
    fn name(&self, path: &str, prefix: &str) -> String {
        let relative = path.strip_prefix(prefix).unwrap_or(path);
        if self.variables { variable_name(relative) } else { relative.to_owned() }
    }

    /// Maps each path to its name in the output. Fails if two secrets would get the same name.
    fn assign_names(&self, found: Vec<(String, Plain)>, prefix: &str) -> Result<Vec<(String, Plain)>, Failure> {
        let mut seen = std::collections::HashMap::new();
        let mut entries = Vec::with_capacity(found.len());
        for (path, plain) in found {
            let name = self.name(&path, prefix);
            if let Some(other) = seen.insert(name.clone(), path.clone()) {
                let why = format!("{other} and {path} would both be {name}");
                return Err(Failure::usage("cannot export as variables", why, "omit --variables, or give a narrower --prefix"));
            }
            entries.push((name, plain));
        }
        Ok(entries)
    }

    fn write(&self, session: &Session, text: &str) -> Result<(), Failure> {
        let Some(path) = &self.out else { return session.out.for_secret()?.text(text) };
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

/// What was read from the folders of `--prefix`.
#[derive(Default)]
struct FolderSecrets {
    /// By their names in the output.
    entries: Vec<(String, Plain)>,
    failed: Vec<Failure>,
    environments: Vec<String>,
}

type ReadResults = (Vec<(String, Plain)>, Vec<Failure>);

/// Lists a folder, with as many values as one call returns. Secrets whose names are `taken` are not read.
async fn list(client: &Client, environment: &str, prefix: &str, taken: &HashSet<String>) -> Result<Vec<ListedSecret>, Failure> {
    let request = v1::ReadFoldersRequest {
        environment: environment.to_owned(),
        folders: vec![v1::FolderQuery { prefix: folder(prefix), cursor: String::new() }],
        skip_names: taken.iter().cloned().collect(),
        ..Default::default()
    };
    let listings = client.secrets().list_with_values(request).await.context(|| format!("list the secrets of {environment}"))?;
    Ok(listings.into_iter().flat_map(|listing| listing.secrets).collect())
}

/// Reads the latest value of each secret that has no result yet. Returns all values and the per-secret errors.
async fn read(session: &Session, client: &Client, environment: &str, listed: Vec<ListedSecret>) -> Result<ReadResults, Failure> {
    let unread = listed.iter().filter(|secret| secret.result.is_none());
    let items: Vec<_> = unread.map(|secret| v1::GetManyItem { path: secret.path.clone(), version: 0 }).collect();
    let mut values = bulk::read(session, client, environment, &items).await?.into_iter();
    let mut found = Vec::new();
    let mut failed = Vec::new();
    for ListedSecret { path, result, .. } in listed {
        let value = result.map(|result| bulk::to_value(&path, result)).or_else(|| values.next());
        match value.expect("each requested secret has a result") {
            Ok(value) => found.push((path, value)),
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
        Export {
            all: false,
            prefix: Vec::new(),
            allow: Vec::new(),
            optional: Vec::new(),
            format: None,
            out: None,
            overwrite: false,
            variables,
            reveal: false,
        }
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
