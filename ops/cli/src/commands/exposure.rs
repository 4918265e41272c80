//! `holdfast exposure`: lists exposed secret values, and signs off those that may stay in use.

use std::io::{self, Write};

use clap::{Subcommand, builder::NonEmptyStringValueParser};
use proto_client::v1;
use serde_json::{Value, json};

use super::resolve_existing;
use crate::{
    exit::{ErrorContext, Failure},
    output::{coverage, table, time},
    settings::Session,
};

#[derive(Subcommand)]
pub(crate) enum Command {
    /// List the exposed values that are in use, with their causes and sign-offs.
    #[command(after_help = "Examples:\n  holdfast exposure list\n  holdfast exposure list -e production -o json")]
    List,
    /// Accept that the exposed value of a secret stays in use.
    #[command(after_help = "\
Examples:
  holdfast exposure sign-off production:shop/public-key --reason 'it is public'
  holdfast exposure sign-off production:db/password --cause leaver:ana --reason 'the database is reachable only from the office'

It needs `governance` on the path. Copies in other secrets stay open, and a new cause opens the secret again.")]
    SignOff {
        /// The secret.
        path: String,
        /// Why the value may stay in use. It is recorded in the audit log.
        #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
        reason: String,
        /// Only this cause, as the list shows it; repeatable (default: all that are open).
        #[arg(long)]
        cause: Vec<String>,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Command::SignOff { path, reason, cause } = self else {
            let environment = session.environment_filter()?;
            if !environment.is_empty() {
                session.out.note(&format!("this covers {environment} only"));
            }
            let request = v1::ListExposuresRequest { environment, person: String::new() };
            return show(session, &client.exposures().list(request).await.context(|| "list the exposures".to_owned())?);
        };
        let (environment, path) = resolve_existing(session, &client, &path).await?;
        let location = format!("{environment}:{path}");
        let mut body = json!({ "environment": environment, "path": path });
        let request = v1::SignOffExposureRequest { environment, path, reason, causes: cause, version: 0 };
        body["index"] = client.exposures().sign_off(request).await.context(|| format!("sign off {location}"))?.index.into();
        session.out.done(&body, &format!("signed off the exposed value of {location}"))
    }
}

fn show(session: &Session, list: &v1::ListExposuresResponse) -> Result<(), Failure> {
    let body = json!({
        "exposures": list.exposures.iter().map(to_json).collect::<Vec<_>>(),
        "omitted": list.omitted,
        "coverage": coverage::to_json(list.coverage.as_ref()),
    });
    session.out.show(&body, |out| {
        if list.exposures.is_empty() { writeln!(out, "no exposed value is listed") } else { write_table(out, &list.exposures) }
    })?;
    coverage::require_complete(list.coverage.iter().flat_map(|coverage| &coverage.gaps).map(|gap| &gap.text))
}

pub(super) fn warn_of_gaps(session: &Session, list: &v1::ListExposuresResponse) {
    for gap in list.coverage.iter().flat_map(|coverage| &coverage.gaps) {
        session.out.warn(&format!("the list of secrets is incomplete: {}", gap.text));
    }
}

pub(super) fn qualified_path(entry: &v1::ExposedValue) -> String {
    format!("{}:{}", entry.environment, entry.path)
}

/// Whether the value was replaced or deleted without a confirmed revocation, so it may still work where it was issued.
pub(super) fn may_still_work(entry: &v1::ExposedValue) -> bool {
    !entry.revoked && matches!(entry.state(), Some(v1::ExposureState::Replaced | v1::ExposureState::Deleted))
}

pub(super) fn write_table(out: &mut dyn Write, entries: &[v1::ExposedValue]) -> io::Result<()> {
    let row = |entry: &v1::ExposedValue| {
        let detail = match entry.state() {
            Some(v1::ExposureState::SignedOff) => format!("{}: {}", entry.signed_off_by, entry.sign_off_reason),
            Some(v1::ExposureState::Open) if !entry.manual_reason.is_empty() => {
                format!("{}; it needs a person: {}", entry.detail, entry.manual_reason)
            }
            _ if may_still_work(entry) => format!("{}; Holdfast did not see it revoked", entry.detail),
            _ => entry.detail.clone(),
        };
        let secret = if entry.path.is_empty() { "(removed)".to_owned() } else { qualified_path(entry) };
        [secret, if entry.revoked { "revoked".to_owned() } else { entry.state.clone() }, entry.cause.clone(), detail]
    };
    table::rows(out, &["SECRET", "STATE", "CAUSE", "DETAIL"], entries.iter().map(row))
}

pub(super) fn to_json(entry: &v1::ExposedValue) -> Value {
    let sign_off = time::utc(entry.signed_off_at_ms)
        .map(|at| json!({ "by": entry.signed_off_by, "at": at, "reason": entry.sign_off_reason }));
    json!({
        "environment": entry.environment,
        "path": entry.path,
        "version": entry.version,
        "cause": entry.cause,
        "detail": entry.detail,
        "state": entry.state,
        "revoked": entry.revoked,
        "opened": time::utc(entry.opened_at_ms),
        "manual_reason": Some(&entry.manual_reason).filter(|why| !why.is_empty()),
        "sign_off": sign_off,
    })
}
