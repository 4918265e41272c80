//! `holdfast import`: imports secrets from a file or from a running Vault.

mod all;
mod preflight;
mod variables;
mod vault;
mod writer;

use std::collections::HashSet;

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use self::preflight::{DryRun, Existing};
use crate::{
    commands::{
        archive::Archive,
        change::{Proposal, confirmed_put, put_item},
        location::Location,
        resolve_prefix,
        secret::{AllowEmpty, batch_result, note_references},
    },
    exit::{Cause, ErrorContext, Exit, Failure},
    input,
    resolver::{Write, Writes},
    settings::Session,
    transfer::{FileFormat, make_relative},
    value::Plain,
};

const EXAMPLES: &str = "\
Examples:
  holdfast import .env -e development --prefix app/
  holdfast import secrets.yaml -e staging --dry-run
  holdfast import secrets.json -e staging --skip-existing
  holdfast import .env -e staging --overwrite             the same file again changes nothing
  holdfast import passwords.csv -e staging --prefix team/
  holdfast import - --format json -e staging --atomic
  kubectl get secret orders -o yaml | holdfast import - --format yaml -e staging
  holdfast import --all holdfast.json
  holdfast import vault --dry-run                         all that a running Vault or OpenBao has

NAME becomes the path PREFIX + NAME, unless it is the variable of a secret there, as API_KEY is of api-key.
In JSON and YAML a nested object becomes one structured secret, and of a Kubernetes
Secret the data entries are imported. A CSV table has the columns `name` and `value`, or one column for each field. Values are kept
as typed: 1.10, 0x1F and no stay strings. Anything that cannot be kept exactly is refused, with its line number. So is a value
that is not the secret itself, such as ${HOST}, unless you give --literal. A file that is named after another environment needs -e.";

/// The hint for conflicts with existing secrets.
const CONFLICT_HINT: &str =
    "--overwrite adds a version where the value differs, and --skip-existing leaves existing secrets unchanged";

/// Imports secrets from a file, unless another source is named.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Command {
    #[command(subcommand)]
    place: Option<ImportSource>,
    #[command(flatten)]
    document: Option<FileImport>,
}

/// Import sources other than a file.
#[derive(Subcommand)]
enum ImportSource {
    /// Import from a running Vault or OpenBao: secrets with their versions, policies, roles and users.
    Vault(vault::Vault),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match (self.place, self.document) {
            (Some(ImportSource::Vault(vault)), _) => vault.run(session).await,
            (None, Some(document)) => document.run(session).await,
            (None, None) => {
                Err(Failure::usage("nothing was imported", "no file was given", "`holdfast import --help` shows how"))
            }
        }
    }
}

/// Arguments for importing secrets from a file.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
struct FileImport {
    /// The file to import, or - for standard input.
    file: String,
    /// Import a file of `export --all` into the environments that it names, with its policies and roles. If it is interrupted,
    /// run it again. --dry-run then does not check write permissions.
    #[arg(long, conflicts_with_all = ["format", "prefix", "atomic", "propose", "reason", "literal"])]
    all: bool,
    /// Format of the file (default: from its extension).
    #[arg(long, value_enum)]
    format: Option<FileFormat>,
    /// Folder to import into.
    #[arg(long, value_name = "FOLDER")]
    prefix: Option<String>,
    /// Show what would be done, with the exit code that the import would have. Value rules are not checked.
    #[arg(long)]
    dry_run: bool,
    /// Add a version if a secret exists with a different value, instead of reporting a conflict. A token that may not read the secret
    /// always adds one.
    #[arg(long, conflicts_with = "skip_existing")]
    overwrite: bool,
    /// Leave existing secrets unchanged.
    #[arg(long)]
    skip_existing: bool,
    /// Import all or nothing, in one transaction of at most 128 secrets.
    #[arg(long, conflicts_with_all = ["skip_existing", "dry_run"])]
    atomic: bool,
    /// Store references, placeholders and text that looks encrypted as they are.
    #[arg(long)]
    literal: bool,
    /// Let an empty value or field replace one that is not empty. A new secret may always be empty.
    #[arg(long)]
    allow_empty: bool,
    // Not a flattened `Proposal`: clap never finds an optional group of arguments that contains another one.
    /// Request approval instead.
    #[arg(long)]
    propose: bool,
    /// Why, for the approvers.
    #[arg(long, value_name = "TEXT", requires = "propose")]
    reason: Option<String>,
    /// Paths with something empty that were not found. The caller may be unable to list them, so they are only created.
    #[arg(skip)]
    create_only: HashSet<String>,
}

type Entry = (String, Plain);

/// The result of importing one entry.
enum EntryOutcome {
    Written(u64),
    Unchanged(u64),
    Skipped,
    Failed(Failure),
}

impl FileImport {
    async fn run(mut self, session: &Session) -> Result<(), Failure> {
        if self.all {
            return all::run(session, &self).await;
        }
        let mut entries = self.read_entries(session)?;
        let client = session.client().await?;
        let (environment, prefix) = resolve_prefix(session, &client, self.prefix.as_deref()).await?;
        let folder = Location { environment: environment.clone(), path: prefix.clone() };
        if session.environment_flag().is_none() && self.prefix.as_ref().is_none_or(|prefix| !prefix.contains(':')) {
            super::file_name::check(&client, &self.file, &environment).await?;
        }
        let project = variables::load_project(session, &client, &folder).await?;
        variables::rename_to_existing(session, &client, &folder, project.as_ref(), &mut entries).await?;
        let supplied =
            project.as_ref().map(|project| variables::remove_supplied(&self, session, project, &mut entries)).transpose()?;
        let entries: Vec<Entry> = entries.into_iter().map(|(name, plain)| (format!("{prefix}{name}"), plain)).collect();
        let writes = Writes::new(&environment, entries.iter().map(|(path, plain)| Write::new(path, plain)));
        writes.check(session, &client, project).await?;
        writes.check_outside_project(session, &client).await?;
        if session.project_root().is_some() && !self.literal {
            note_references(session, entries.iter().map(|(_, plain)| plain));
        }
        if self.dry_run {
            let dry_run = DryRun::plan(&self, session, &client, &environment, &prefix, entries).await?;
            return dry_run.show(session, &environment);
        }
        let mut outcomes = Vec::from_iter(supplied.iter().flatten().map(|name| (folder.join(name), EntryOutcome::Skipped)));
        let mut changed = entries;
        if self.overwrite || (self.propose && self.skip_existing) {
            let existing = preflight::find_existing(session, &client, &environment, &prefix, &changed, self.overwrite).await?;
            self.confirm_emptied(session, &changed, &existing)?;
            let new = changed.iter().zip(&existing).filter(|(_, existing)| **existing == Existing::Absent);
            let empty = new.filter(|((path, plain), _)| !self.allow_empty && plain.emptied(path, None).is_some());
            self.create_only = empty.map(|((path, _), _)| path.clone()).collect();
            let mut existing = existing.into_iter();
            changed.retain(|(path, _)| match existing.next() {
                Some(Existing::Same(version)) => {
                    outcomes.push((path.clone(), EntryOutcome::Unchanged(version)));
                    false
                }
                Some(Existing::Present(_) | Existing::Emptied(_)) if self.skip_existing => {
                    outcomes.push((path.clone(), EntryOutcome::Skipped));
                    false
                }
                _ => true,
            });
        }
        if changed.is_empty() {
            return self.report(session, &environment, outcomes);
        }
        if self.propose {
            let items = changed.iter().map(|(path, plain)| put_item(path, self.precondition(path), plain, None)).collect();
            let proposal = Proposal { propose: true, reason: self.reason };
            let result = proposal.submit_items(session, &client, &environment, items).await;
            return result.map_err(|failure| failure.hint_for(&Cause::SecretVersion, CONFLICT_HINT));
        }
        outcomes.extend(match self.atomic {
            true => self.transact(session, &client, &environment, changed).await?,
            false => writer::write(&self, session, &client, &environment, changed).await,
        });
        self.report(session, &environment, outcomes)
    }

    /// Reads and parses the file into names and values.
    fn read_entries(&self, session: &Session) -> Result<Vec<Entry>, Failure> {
        let unknown = || {
            let hint = "give --format dotenv, docker, json, yaml or csv; save a spreadsheet as CSV first";
            Failure::usage(format!("cannot detect the format of {}", self.file), "its file name has no known extension", hint)
        };
        let format = self.format.or_else(|| FileFormat::from_path(&self.file)).ok_or_else(unknown)?;
        let text = input::read_text(&self.file)?;
        if Archive::is_archive(&text) {
            let why = "it is a full export, which can write to several environments and create policies";
            return Err(Failure::usage(
                format!("cannot import {}", self.file),
                why,
                "add --all; --dry-run shows what it would write",
            ));
        }
        let contents = format.parse(&text)?;
        if !self.literal && !contents.placeholders.is_empty() {
            let hint = "write the real values, and compose values below [variables] in the project file. To store the text as it \
                        is, give --literal";
            return Err(Failure::usage(format!("cannot import {}", self.file), contents.placeholders.join("; "), hint));
        }
        contents.warnings.iter().for_each(|remark| session.out.note(remark));
        if contents.entries.is_empty() {
            let hint = "check the file, or the command that wrote it";
            return Err(Failure::usage(format!("cannot import {}", self.file), "there are no names with values in it", hint));
        }
        let mut entries = contents.entries;
        make_relative(&mut entries)
            .map_err(|error| Failure::usage(format!("cannot import {}", self.file), error.reason, "remove one of them"))?;
        Ok(entries)
    }

    /// `KEY=` is ordinary for a new secret, but must not replace a value unnoticed.
    fn confirm_emptied(&self, session: &Session, entries: &[Entry], existing: &[Existing]) -> Result<(), Failure> {
        let emptied =
            entries.iter().zip(existing).filter(|(_, existing)| self.overwrite && matches!(existing, Existing::Emptied(_)));
        AllowEmpty { allow_empty: self.allow_empty }.confirm(session, emptied.map(|((path, _), _)| path.clone()))
    }

    fn precondition(&self, path: &str) -> Option<v1::Expectation> {
        let absent = v1::Expectation { kind: Some(v1::expectation::Kind::Absent(true)) };
        (!self.overwrite || self.create_only.contains(path)).then_some(absent)
    }

    fn transaction(&self, environment: &str, entries: &[Entry]) -> v1::TransactRequest {
        let item = |(path, plain): &Entry| {
            let put = confirmed_put(plain, None);
            v1::TransactItem {
                path: path.clone(),
                expect: self.precondition(path),
                change: Some(v1::transact_item::Change::Put(put)),
            }
        };
        v1::TransactRequest { environment: environment.to_owned(), items: entries.iter().map(item).collect() }
    }

    async fn transact(
        &self,
        session: &Session,
        client: &Client,
        environment: &str,
        entries: Vec<Entry>,
    ) -> Result<Vec<(String, EntryOutcome)>, Failure> {
        let response = client.secrets().transact(self.transaction(environment, &entries)).await;
        let response =
            response.context(|| format!("import {} (nothing was written)", self.file)).map_err(|failure| match failure.exit {
                Exit::Conflict => failure.hint(CONFLICT_HINT),
                Exit::Usage => failure.hint("fix that, or import without --atomic to write each secret separately"),
                _ => failure,
            })?;
        response.warnings.iter().for_each(|warning| session.out.warn(warning));
        Ok(entries
            .into_iter()
            .zip(response.versions)
            .map(|((path, _), version)| (path, EntryOutcome::Written(version)))
            .collect())
    }

    fn classify(&self, response: Result<v1::PutResponse, Failure>) -> EntryOutcome {
        match response {
            Ok(response) => EntryOutcome::Written(response.version),
            Err(failure) if *failure.cause() == Cause::ApprovalRequired => EntryOutcome::Failed(failure),
            Err(failure) if failure.exit == Exit::Conflict && self.skip_existing && !failure.cause().affects_every_item() => {
                EntryOutcome::Skipped
            }
            Err(failure) => EntryOutcome::Failed(failure),
        }
    }

    fn report(&self, session: &Session, environment: &str, outcomes: Vec<(String, EntryOutcome)>) -> Result<(), Failure> {
        let count = |wanted: fn(&EntryOutcome) -> bool| outcomes.iter().filter(|(_, outcome)| wanted(outcome)).count();
        let written = count(|outcome| matches!(outcome, EntryOutcome::Written(_)));
        let unchanged = count(|outcome| matches!(outcome, EntryOutcome::Unchanged(_)));
        let skipped = count(|outcome| matches!(outcome, EntryOutcome::Skipped));
        let documents: Vec<_> = outcomes.iter().map(|(path, outcome)| to_json(path, outcome)).collect();
        let document = json!({
            "environment": environment,
            "written": written,
            "unchanged": unchanged,
            "skipped": skipped,
            "secrets": documents,
        });
        let done = written + unchanged + skipped;
        session.out.show(&document, |out| {
            for (path, outcome) in &outcomes {
                if let EntryOutcome::Failed(failure) = outcome
                    && (done > 0 || !failure.cause().affects_every_item())
                {
                    writeln!(out, "failed: {path}: {}", failure.why())?;
                }
            }
            let unchanged = if unchanged > 0 { format!("{unchanged} unchanged, ") } else { String::new() };
            writeln!(out, "{written} written, {unchanged}{skipped} skipped, {} failed in {environment}", outcomes.len() - done)
        })?;
        let total = outcomes.len();
        let failed = outcomes
            .into_iter()
            .filter_map(|(_, outcome)| if let EntryOutcome::Failed(failure) = outcome { Some(failure) } else { None });
        exit_result("imported", done, total, failed.collect())
    }
}

/// Like [`batch_result`], with a hint about existing secrets.
fn exit_result(verb: &str, done: usize, total: usize, failed: Vec<Failure>) -> Result<(), Failure> {
    let has_conflict = failed.iter().any(|failure| failure.exit == Exit::Conflict);
    batch_result(verb, done, total, failed).map_err(|failure| match (has_conflict, done) {
        (true, _) => failure.hint(CONFLICT_HINT),
        (false, 0) => failure,
        (false, _) => failure.hint("fix what failed, and import again: --skip-existing leaves existing secrets unchanged"),
    })
}

fn to_json(path: &str, outcome: &EntryOutcome) -> Value {
    match outcome {
        EntryOutcome::Written(version) => json!({ "path": path, "done": "written", "version": version }),
        EntryOutcome::Unchanged(version) => json!({ "path": path, "done": "unchanged", "version": version }),
        EntryOutcome::Skipped => json!({ "path": path, "done": "skipped" }),
        EntryOutcome::Failed(failure) => {
            json!({ "path": path, "done": "failed", "error": failure.why(), "exit": failure.exit as u8 })
        }
    }
}
