//! `holdfast secrets create`, `rotate` and `audit`: aliases of other commands that take the secret as `--name`.

use clap::{Args, FromArgMatches, Subcommand};
use proto_client::v1;

use super::{
    AllowEmpty, Expect, checked_write,
    metadata::MetadataFlags,
    put::{note_references, purpose_of_write, read_value},
    report_write,
};
use crate::{
    commands::{
        audit,
        change::{Proposal, put_item},
        rotate,
    },
    exit::{Cause, Exit, Failure},
    output::time,
    resolver::{self, Purpose, Write, WriteTarget, Writes},
    settings::Session,
    value::Plain,
};

/// Creates a secret.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secrets create --name api-key --env development               asks for the value
  holdfast secrets create --name api-key --value - --env development     reads standard input

This is `put --if-absent`. Prefer these forms to --value TEXT, which `ps` and the shell's history show.")]
pub(crate) struct Create {
    /// The path of the secret.
    #[arg(long = "name", value_name = "PATH")]
    path: String,
    /// The value itself, or - for standard input. Without it, a prompt asks.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    value: Option<String>,
    #[command(flatten)]
    empty: AllowEmpty,
    #[command(flatten)]
    metadata: MetadataFlags,
    #[command(flatten)]
    proposal: Proposal,
}

impl Create {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let purpose = purpose_of_write(self.value.is_some());
        let WriteTarget { environment, path, names } =
            resolver::resolve_write(session, &client, &self.path, purpose, "put").await?;
        let plain = match self.value {
            Some(text) if text.is_empty() => Plain::bytes(text),
            Some(text) if text != "-" => {
                session.out.warn(
                    "other users can see --value in `ps`, and the shell's history keeps it; prefer --value - or the prompt",
                );
                Plain::bytes(text)
            }
            source => read_value(session, &path, source.as_slice(), false, self.empty)?,
        };
        self.empty.confirm(session, plain.emptied(&path, None))?;
        let writes = Writes::new(&environment, [Write::new(&path, &plain)]);
        writes.check(session, &client, names).await?;
        note_references(session, [&plain]);
        let expect = Expect { if_absent: true, if_version: None }.to_proto();
        if self.proposal.propose {
            writes.check_outside_project(session, &client).await?;
            let item = put_item(&path, expect, &plain, self.metadata.to_proto());
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        let request = v1::PutRequest {
            environment: environment.clone(),
            path: path.clone(),
            value: Some(v1::Value::from(&plain)),
            expect,
            metadata: self.metadata.to_proto(),
            allow_empty: true,
            ..Default::default()
        };
        let response = checked_write::send(session, &client, request, "create").await.map_err(|failure| {
            failure
                .hint_for(&Cause::SecretVersion, format!("`holdfast put {}` adds a version to a secret that exists", self.path))
        })?;
        resolver::note_if_outside_project(session, &path);
        report_write(session, &path, &environment, &response)
    }
}

/// Rotates one secret.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secrets rotate --name api-key --env production
  holdfast secrets rotate --name api-key --emergency --reason 'it was in a build log'

This is `rotate now` for one secret, which needs a schedule that says how it changes. An emergency asks for confirmation, or --yes.")]
pub(crate) struct Rotate {
    /// The path of the secret.
    #[arg(long = "name", value_name = "PATH")]
    path: String,
    /// The value may have leaked: end it without a grace period, and raise an alert.
    #[arg(long)]
    emergency: bool,
    /// The reason, for the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

impl Rotate {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let reason = self.reason.or_else(|| self.emergency.then(|| "no reason given".to_owned()));
        let mut args = vec!["now".to_owned()];
        args.extend(self.emergency.then(|| "--emergency".to_owned()));
        args.extend(reason.map(|reason| format!("--reason={reason}")));
        args.extend(["--".to_owned(), self.path]);
        parse::<rotate::Command>(args)?.run(session).await
    }
}

/// Shows records of the journal.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secrets audit --since 2026-11-01 --until 2026-11-30
  holdfast secrets audit --name api-key --since 7d -o json

This is `audit query`, which has more filters.")]
pub(crate) struct Audit {
    /// Only records about this secret.
    #[arg(long = "name", value_name = "PATH")]
    path: Option<String>,
    /// From this time: 2h (ago), 2026-11-01, or RFC 3339.
    #[arg(long = "since", value_name = "TIME", value_parser = parse_time_arg)]
    since: Option<String>,
    /// Up to this time. A date includes that whole day.
    #[arg(long = "until", value_name = "TIME", value_parser = parse_end_time)]
    until: Option<String>,
    /// At most this many records [default: 1000 on a terminal, otherwise all].
    #[arg(long, value_name = "COUNT")]
    limit: Option<u32>,
}

impl Audit {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let limit = self.limit.map(|limit| limit.to_string());
        self.path.as_deref().map_or(Ok(()), resolver::check_text)?;
        // A subject of the form `ENVIRONMENT:PATH` is passed unchanged, because `audit query` resolves it.
        let full =
            |text: String| if text.contains(':') { Ok(text) } else { resolver::full_path(session, &text, Purpose::Lookup) };
        let subject = self.path.map(full).transpose()?;
        let options = [("subject", subject), ("since", self.since), ("until", self.until), ("limit", limit)];
        let args = options.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value?)));
        parse::<audit::Command>(["query".to_owned()].into_iter().chain(args).collect())?.run(session).await
    }
}

fn parse_time_arg(text: &str) -> Result<String, String> {
    time::parse_time(text).map(|_| text.to_owned())
}

fn parse_end_time(text: &str) -> Result<String, String> {
    let is_date = !text.trim().contains(['T', 't', ' ']) && text.trim().parse::<jiff::civil::Date>().is_ok();
    parse_time_arg(&if is_date { format!("{}T23:59:59.999", text.trim()) } else { text.to_owned() })
}

/// Parses the command that an alias expands to, with that command's own defaults and checks.
fn parse<C: Subcommand + FromArgMatches>(args: Vec<String>) -> Result<C, Failure> {
    let matches = C::augment_subcommands(clap::Command::new("holdfast").no_binary_name(true)).try_get_matches_from(args);
    matches.and_then(|matches| C::from_arg_matches(&matches)).map_err(|error| {
        let why = error.to_string().lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned();
        Failure::new(Exit::Usage, "cannot use the arguments", why)
    })
}
