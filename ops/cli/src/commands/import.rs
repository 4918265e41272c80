//! `holdfast import`.

mod all;
mod names;
mod preflight;
mod vault;
mod writer;

use std::ffi::OsString;

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use self::preflight::{Outlook, There};
use crate::{
    commands::{
        archive::Archive,
        change::{Proposal, put_item},
        folder_of,
        location::Location,
        secret::partial,
    },
    exit::{Cause, Doing, Exit, Failure},
    input,
    settings::Session,
    transfer::{Form, make_relative, several},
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
as typed: 1.10, 0x1F, no and ${HOME} stay strings. Anything that cannot be kept exactly is refused, with its line number.";

/// What to do about secrets that are there.
const WAY_ON: &str = "--overwrite adds a version where the value differs, and --skip-existing leaves existing secrets unchanged";

/// Imports secrets from a file, unless another source is named.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Command {
    #[command(subcommand)]
    place: Option<Place>,
    #[command(flatten)]
    document: Option<Import>,
}

/// Where secrets come from that are in no document.
#[derive(Subcommand)]
enum Place {
    /// Import from a running Vault or OpenBao: secrets with their versions, policies, roles and users.
    Vault(vault::Vault),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match (self.place, self.document) {
            (Some(Place::Vault(vault)), _) => vault.run(session).await,
            (None, Some(document)) => document.run(session).await,
            (None, None) => {
                Err(Failure::usage("nothing was imported", "no file was given", "`holdfast import --help` shows how"))
            }
        }
    }
}

/// A file called `vault` could always be imported with its form beside it: then that is what is meant.
pub(crate) fn name_a_file(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let named = arguments.windows(2).position(|pair| pair[0] == "import" && pair[1] == "vault");
    let has_form = arguments.iter().any(|argument| argument.to_string_lossy().starts_with("--format"));
    if let Some(at) = named.filter(|_| has_form) {
        arguments[at + 1] = "./vault".into();
    }
    arguments
}

/// The secrets of a document.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
struct Import {
    /// The file to import, or - for standard input.
    file: String,
    /// Import a file of `export --all` into the environments that it names, with its policies and roles. If it is interrupted,
    /// run it again. --dry-run then does not check write permissions.
    #[arg(long, conflicts_with_all = ["format", "prefix", "atomic", "propose", "reason"])]
    all: bool,
    /// Format of the file (default: from its extension).
    #[arg(long, value_enum)]
    format: Option<Form>,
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
    // Not a flattened `Proposal`: clap never finds an optional group of arguments that contains another one.
    /// Request approval instead.
    #[arg(long)]
    propose: bool,
    /// Why, for the approvers.
    #[arg(long, value_name = "TEXT", requires = "propose")]
    reason: Option<String>,
}

type Entry = (String, Plain);

/// What became of one name.
enum Fate {
    Written(u64),
    Unchanged(u64),
    Skipped,
    Failed(Failure),
}

impl Import {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.all {
            return all::run(session, &self).await;
        }
        let mut entries = self.entries(session)?;
        let client = session.client().await?;
        let (environment, prefix) = folder_of(session, &client, self.prefix.as_deref()).await?;
        let folder = Location { environment: environment.clone(), path: prefix.clone() };
        names::match_existing(session, &client, &folder, &mut entries).await?;
        let entries: Vec<Entry> = entries.into_iter().map(|(name, plain)| (format!("{prefix}{name}"), plain)).collect();
        if self.dry_run {
            let outlook = Outlook::of(&self, session, &client, (&environment, &prefix), entries).await?;
            return outlook.show(session, &environment);
        }
        let mut fates = Vec::new();
        let mut changed = entries;
        if self.overwrite || (self.propose && self.skip_existing) {
            let there = preflight::there(session, &client, &environment, &prefix, &changed, self.overwrite).await?;
            let emptied = changed.iter().zip(&there).filter(|((_, plain), there)| plain.is_empty() && there.is_other());
            warn_of_empty(session, &emptied.map(|((path, _), _)| path.as_str()).collect::<Vec<_>>());
            let mut there = there.into_iter();
            changed.retain(|(path, _)| match there.next() {
                Some(There::Same(version)) => {
                    fates.push((path.clone(), Fate::Unchanged(version)));
                    false
                }
                Some(There::Something(_)) if self.skip_existing => {
                    fates.push((path.clone(), Fate::Skipped));
                    false
                }
                _ => true,
            });
        }
        if changed.is_empty() {
            return self.report(session, &environment, fates);
        }
        if self.propose {
            let items = changed.iter().map(|(path, plain)| put_item(path, self.expect(), plain, None)).collect();
            let proposal = Proposal { propose: true, reason: self.reason };
            let outcome = proposal.submit_items(session, &client, &environment, items).await;
            return outcome.map_err(|failure| failure.next_for(&Cause::SecretVersion, WAY_ON));
        }
        fates.extend(match self.atomic {
            true => self.transact(session, &client, &environment, changed).await?,
            false => writer::write(&self, session, &client, &environment, changed).await,
        });
        self.report(session, &environment, fates)
    }

    /// Names and values of the document.
    fn entries(&self, session: &Session) -> Result<Vec<Entry>, Failure> {
        let unknown = || {
            let next = "give --format dotenv, docker, json, yaml or csv; save a spreadsheet as CSV first";
            Failure::usage(format!("cannot detect the format of {}", self.file), "its file name has no known extension", next)
        };
        let form = self.format.or_else(|| Form::of_file(&self.file)).ok_or_else(unknown)?;
        let text = input::text(&self.file)?;
        if Archive::is_one(&text) {
            let why = "it is a full export, which can write to several environments and create policies";
            return Err(Failure::usage(
                format!("cannot import {}", self.file),
                why,
                "add --all; --dry-run shows what it would write",
            ));
        }
        let contents = form.parse(&text)?;
        contents.remarks.iter().for_each(|remark| session.out.note(remark));
        if contents.entries.is_empty() {
            session.out.warn(&format!("there are no names with values in {}", self.file));
        }
        let mut entries = contents.entries;
        make_relative(&mut entries)
            .map_err(|flaw| Failure::usage(format!("cannot import {}", self.file), flaw.reason, "remove one of them"))?;
        Ok(entries)
    }

    fn expect(&self) -> Option<v1::Expectation> {
        let absent = v1::Expectation { kind: Some(v1::expectation::Kind::Absent(true)) };
        (!self.overwrite).then_some(absent)
    }

    fn transaction(&self, environment: &str, entries: &[Entry]) -> v1::TransactRequest {
        let item = |(path, plain): &Entry| {
            let put = v1::TransactPut { value: Some(v1::Value::from(plain)), metadata: None };
            v1::TransactItem { path: path.clone(), expect: self.expect(), change: Some(v1::transact_item::Change::Put(put)) }
        };
        v1::TransactRequest { environment: environment.to_owned(), items: entries.iter().map(item).collect() }
    }

    async fn transact(
        &self,
        session: &Session,
        client: &Client,
        environment: &str,
        entries: Vec<Entry>,
    ) -> Result<Vec<(String, Fate)>, Failure> {
        let answer = client.secrets().transact(self.transaction(environment, &entries)).await;
        let answer =
            answer.doing(|| format!("import {} (nothing was written)", self.file)).map_err(|failure| match failure.exit {
                Exit::Conflict => failure.next(WAY_ON),
                Exit::Usage => failure.next("fix that, or import without --atomic to write each secret separately"),
                _ => failure,
            })?;
        answer.warnings.iter().for_each(|warning| session.out.warn(warning));
        Ok(entries.into_iter().zip(answer.versions).map(|((path, _), version)| (path, Fate::Written(version))).collect())
    }

    fn fate(&self, answer: Result<v1::PutResponse, Failure>) -> Fate {
        match answer {
            Ok(answer) => Fate::Written(answer.version),
            Err(failure) if *failure.cause() == Cause::ApprovalRequired => Fate::Failed(failure),
            Err(failure) if failure.exit == Exit::Conflict && self.skip_existing && !failure.cause().affects_every_item() => {
                Fate::Skipped
            }
            Err(failure) => Fate::Failed(failure),
        }
    }

    fn report(&self, session: &Session, environment: &str, fates: Vec<(String, Fate)>) -> Result<(), Failure> {
        let count = |wanted: fn(&Fate) -> bool| fates.iter().filter(|(_, fate)| wanted(fate)).count();
        let written = count(|fate| matches!(fate, Fate::Written(_)));
        let unchanged = count(|fate| matches!(fate, Fate::Unchanged(_)));
        let skipped = count(|fate| matches!(fate, Fate::Skipped));
        let documents: Vec<_> = fates.iter().map(|(path, fate)| document(path, fate)).collect();
        let document = json!({
            "environment": environment,
            "written": written,
            "unchanged": unchanged,
            "skipped": skipped,
            "secrets": documents,
        });
        let done = written + unchanged + skipped;
        session.out.show(&document, |out| {
            for (path, fate) in &fates {
                if let Fate::Failed(failure) = fate
                    && (done > 0 || !failure.cause().affects_every_item())
                {
                    writeln!(out, "failed: {path}: {}", failure.why())?;
                }
            }
            let unchanged = if unchanged > 0 { format!("{unchanged} unchanged, ") } else { String::new() };
            writeln!(out, "{written} written, {unchanged}{skipped} skipped, {} failed in {environment}", fates.len() - done)
        })?;
        let asked = fates.len();
        let failed =
            fates.into_iter().filter_map(|(_, fate)| if let Fate::Failed(failure) = fate { Some(failure) } else { None });
        ended("imported", done, asked, failed.collect())
    }
}

/// As [`partial`], with what to do about secrets that are there.
fn ended(verb: &str, done: usize, asked: usize, failed: Vec<Failure>) -> Result<(), Failure> {
    let has_conflict = failed.iter().any(|failure| failure.exit == Exit::Conflict);
    partial(verb, done, asked, failed).map_err(|failure| match (has_conflict, done) {
        (true, _) => failure.next(WAY_ON),
        (false, 0) => failure,
        (false, _) => failure.next("fix what failed, and import again: --skip-existing leaves existing secrets unchanged"),
    })
}

fn warn_of_empty(session: &Session, paths: &[&str]) {
    if !paths.is_empty() {
        session.out.warn(&format!(
            "an empty value replaces the current value of {}; `holdfast secret rollback` restores it",
            several(paths)
        ));
    }
}

fn document(path: &str, fate: &Fate) -> Value {
    match fate {
        Fate::Written(version) => json!({ "path": path, "done": "written", "version": version }),
        Fate::Unchanged(version) => json!({ "path": path, "done": "unchanged", "version": version }),
        Fate::Skipped => json!({ "path": path, "done": "skipped" }),
        Fate::Failed(failure) => json!({ "path": path, "done": "failed", "error": failure.why(), "exit": failure.exit as u8 }),
    }
}
