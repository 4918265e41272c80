//! `holdfast secret put`.

use std::io::{self, IsTerminal};

use clap::Args;
use proto_client::{Client, v1};

use super::{AllowEmpty, Expect, checked_write, metadata::MetadataFlags, report_write};
use crate::{
    commands::change::{Proposal, confirmed_put, item},
    documents::env_lines::is_variable,
    exit::{Cause, ErrorContext, Failure},
    input::{self, GenerateSpec},
    resolver::{self, Purpose, Write, WriteTarget, Writes},
    risk::Consent,
    settings::{PROJECT_FILE, Session},
    value::Plain,
};

const EXAMPLES: &str = "\
Examples:
  holdfast put db/password                        asks for the value
  printf %s \"$VALUE\" | holdfast put db/password -
  holdfast put production:tls/key @server.key --type tls
  holdfast put db/login user=@user.txt password=-
  holdfast put db/login 'password=?' --patch      changes one field, keeps the others
  holdfast put db/login @login.json --json
  holdfast put api/key --generate 40,alnum --if-absent
  holdfast put api/key - --if-version 3 --tag billing --ttl 30d
  holdfast put api/key - --propose --reason OPS-7

--type sets when a rotation is due, and never makes a value unreadable. --ttl does: the version cannot be read after it expires.";

/// Adds a version.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Put {
    /// Path of the secret, such as db/password; production:db/password also names the environment.
    path: String,
    /// Where to read the value: -, @FILE or ? for the whole value; NAME=-, NAME=@FILE or NAME=? for fields (default: a pipe or a prompt).
    #[arg(value_name = "SOURCE")]
    sources: Vec<String>,
    /// The value is a JSON object: keep its members as fields.
    #[arg(long, conflicts_with = "generate")]
    json: bool,
    /// Generate a random value with this length and alphabet (alnum, hex, digits or symbols).
    #[arg(long, value_name = "LENGTH[,ALPHABET]", value_parser = GenerateSpec::parse, conflicts_with = "sources")]
    generate: Option<GenerateSpec>,
    /// Change the fields that are given, keep the others.
    #[arg(long, conflicts_with_all = ["json", "generate", "if_absent"])]
    patch: bool,
    /// With --patch: fields to remove.
    #[arg(long, value_name = "NAME", requires = "patch")]
    remove: Vec<String>,
    /// Replace the whole value although that drops fields.
    #[arg(long, conflicts_with_all = ["patch", "if_absent"])]
    replace: bool,
    #[command(flatten)]
    empty: AllowEmpty,
    #[command(flatten)]
    expect: Expect,
    #[command(flatten)]
    metadata: MetadataFlags,
    #[command(flatten)]
    proposal: Proposal,
}

impl Put {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let has_source = !self.sources.is_empty() || self.generate.is_some() || !self.remove.is_empty();
        let purpose = if self.patch && !has_source { Purpose::Prompt } else { purpose_of_write(has_source) };
        let WriteTarget { environment, path, names } =
            resolver::resolve_write(session, &client, &self.path, purpose, "put").await?;
        let value = if self.patch { self.fields_to_set(session)? } else { self.value(session)? };
        // A patch may only remove fields.
        self.empty.confirm(session, value.emptied(&path, None).filter(|_| !self.patch || !self.sources.is_empty()))?;
        let writes = Writes::new(&environment, [Write::new(&path, &value)]);
        writes.check(session, &client, names).await?;
        note_references(session, [&value]);
        if self.proposal.propose {
            writes.check_outside_project(session, &client).await?;
            let item = if self.patch {
                let patch = v1::ProposedPatch { set: to_fields(&value), remove: self.remove.clone(), allow_empty: true };
                item(&path, self.expect.to_proto(), v1::proposed_item::Change::Patch(patch))
            } else {
                let put = v1::TransactPut { keep_fields: self.keeps_fields(), ..confirmed_put(&value, self.metadata.to_proto()) };
                item(&path, self.expect.to_proto(), v1::proposed_item::Change::Put(put))
            };
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let response = match self.patch {
            true => self.patch(&client, environment.clone(), path.clone(), &value).await?,
            false => self.put(session, &client, environment.clone(), path.clone(), &value).await?,
        };
        if let Some(generate) = self.generate {
            let environment = environment.clone();
            let generator = Some(generate.generator());
            let request = v1::SetGeneratorRequest { environment, path: path.clone(), version: response.version, generator };
            // The value is already written, so a failure is only a note.
            if let Err(error) = client.rotations().set_generator(request).await {
                session.out.note(&format!("{path} needs a schedule before it can be rotated: {}", error.message));
            }
        }
        if response.version == 1 || !path.contains('/') {
            resolver::note_if_outside_project(session, &path);
        }
        report_write(session, &path, &environment, &response)
    }

    fn value(&self, session: &Session) -> Result<Plain, Failure> {
        match self.generate {
            Some(generate) => Ok(generate.generate()),
            None => read_value(session, &self.path, &self.sources, self.json, self.empty),
        }
    }

    /// A JSON object is always the whole value.
    fn keeps_fields(&self) -> bool {
        !self.replace && !self.json
    }

    async fn put(
        &self,
        session: &Session,
        client: &Client,
        environment: String,
        path: String,
        plain: &Plain,
    ) -> Result<v1::PutResponse, Failure> {
        let request = v1::PutRequest {
            environment,
            path,
            value: Some(v1::Value::from(plain)),
            expect: self.expect.to_proto(),
            metadata: self.metadata.to_proto(),
            allow_empty: true,
            keep_fields: self.keeps_fields(),
            ..Default::default()
        };
        checked_write::send(session, client, request, "write").await
    }

    async fn patch(
        &self,
        client: &Client,
        environment: String,
        path: String,
        fields: &Plain,
    ) -> Result<v1::PutResponse, Failure> {
        let set = to_fields(fields);
        let request = v1::PatchRequest {
            environment,
            path,
            set,
            remove: self.remove.clone(),
            expect: self.expect.to_proto(),
            allow_empty: true,
        };
        client.secrets().patch(request).await.context(|| format!("patch {}", self.path))
    }

    fn fields_to_set(&self, session: &Session) -> Result<Plain, Failure> {
        let only_fields = "a patch takes fields: NAME=-, NAME=@FILE or NAME=?";
        if self.metadata.to_proto().is_some() {
            let next = "`holdfast secret metadata` changes it";
            return Err(Failure::usage("cannot patch metadata with the value", only_fields, next));
        }
        let fields = match self.sources.as_slice() {
            [] => Plain::Fields(Default::default()),
            sources => input::read_value(&session.out, Consent::of(session), sources, false)?,
        };
        if !matches!(fields, Plain::Fields(_)) {
            return Err(Failure::usage("cannot patch a whole value", only_fields, "without --patch the whole value is replaced"));
        }
        Ok(fields)
    }
}

fn to_fields(plain: &Plain) -> Option<v1::Fields> {
    if let Some(v1::value::Kind::Fields(fields)) = v1::Value::from(plain).kind { Some(fields) } else { None }
}

/// Points to `[variables]` if a value looks as if it should refer to another one, because stored values are never interpreted.
pub(crate) fn note_references<'a>(session: &Session, values: impl IntoIterator<Item = &'a Plain>) {
    let names_variable =
        |rest: &str| rest.split_once('}').is_some_and(|(inner, _)| inner.split(['|', ':']).next().is_some_and(is_variable));
    let has_reference = |text: &str| text.starts_with("holdfast://") || text.split("${").skip(1).any(names_variable);
    if values.into_iter().any(|value| matches!(value, Plain::Bytes(bytes) if str::from_utf8(bytes).is_ok_and(has_reference))) {
        session.out.note(&format!(
            "a reference in a value is stored as text, and never expanded. To compose a value, write a line such as \
             URL = \"postgres://app:${{DB_PASSWORD|url}}@db\" below [variables] in {PROJECT_FILE}"
        ));
    }
}

/// Without a source, a terminal prompts for the value, and a pipe supplies it.
pub(super) fn purpose_of_write(has_source: bool) -> Purpose {
    if has_source || !io::stdin().is_terminal() { Purpose::Write } else { Purpose::Prompt }
}

/// Reads the value. If the pipe is empty and the path contains `=`, reports that a value was given in place of the path.
pub(super) fn read_value(
    session: &Session,
    path: &str,
    sources: &[String],
    as_json: bool,
    empty: AllowEmpty,
) -> Result<Plain, Failure> {
    match input::read_value(&session.out, Consent::of(session), sources, as_json) {
        Err(failure) if *failure.cause() != Cause::EmptyPipe => Err(failure),
        Err(_) if path.contains('=') => Err(resolver::value_as_path()),
        Err(_) if empty.allow_empty && !as_json => Ok(Plain::bytes(Vec::new())),
        result => result,
    }
}
