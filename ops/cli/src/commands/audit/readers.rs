//! `holdfast secret readers`, `audit seen` and `audit totals`: who has read or used what, and how often.
//!
//! Uses through a proxy reveal no value. They are shown apart from reads, and only if there are any.

use std::io::{self, Write};

use clap::Args;
use proto_client::v1;
use serde_json::json;

use super::location;
use crate::{
    advice::environments,
    commands::{folder, resolve_readable},
    exit::{ErrorContext, Failure},
    output::{
        coverage,
        display_names::{self, Names},
        table, time,
    },
    settings::Session,
};

/// Explains the column or table of uses.
const USED_NOTE: &str = "used: a proxy added the value to the caller's requests, and the caller did not see it";

/// The `--since` option.
#[derive(Args)]
struct SinceArg {
    /// Start of the time range: 7d (ago), 2026-11-22, or RFC 3339 (default: all records).
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    since: Option<u64>,
}

/// Shows readers.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret readers db/password
  holdfast secret readers production:db/password --since 7d -o json")]
pub(crate) struct Readers {
    /// Path of the secret.
    path: String,
    #[command(flatten)]
    since: SinceArg,
}

impl Readers {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_readable(session, &client, &self.path).await?;
        let request = v1::ReadersRequest { environment, path, from_ms: self.since.since.unwrap_or(0), exclude_promotions: true };
        let response = client.audit().readers(request.clone()).await.context(|| format!("list who has read {}", self.path))?;
        let reader = |reader: &v1::SecretReader| {
            let last = time::utc(reader.last_at_ms);
            let document =
                json!({ "principal": reader.principal, "version": reader.version, "count": reader.count, "last": last });
            display_names::with_name(document, &reader.display_name)
        };
        let refused = |refused: &v1::RefusedReader| {
            let document =
                json!({ "principal": refused.principal, "count": refused.count, "last": time::utc(refused.last_at_ms) });
            display_names::with_name(document, &refused.display_name)
        };
        let mut document = json!({
            "environment": request.environment,
            "path": request.path,
            "last_seq": response.last_seq,
            "secret_id": response.secret_id,
            "newest_version": response.newest_version,
            "readers": response.readers.iter().map(reader).collect::<Vec<_>>(),
            "refused": response.refused.iter().map(refused).collect::<Vec<_>>(),
            "counted_from": time::utc(response.counted_from_ms),
            "coverage": coverage::to_json(response.coverage.as_ref()),
        });
        if !response.users.is_empty() {
            document["users"] = response.users.iter().map(reader).collect();
        }
        session.out.show(&document, |out| {
            let cells = |reader: &v1::SecretReader| {
                let who = display_names::label(&reader.principal, &reader.display_name);
                (who, format!("v{}", reader.version), reader.count, reader.last_at_ms)
            };
            let read = response.readers.iter().map(cells);
            let refused = response.refused.iter().map(|refused| {
                (
                    display_names::label(&refused.principal, &refused.display_name),
                    "refused".to_owned(),
                    refused.count,
                    refused.last_at_ms,
                )
            });
            let row = |(who, what, count, last): (String, String, u64, u64)| [who, what, count.to_string(), time::local(last)];
            table::rows(out, &["WHO", "READ", "TIMES", "LAST"], read.chain(refused).map(row))?;
            if response.users.is_empty() {
                return Ok(());
            }
            writeln!(out)?;
            table::rows(out, &["WHO", "USED", "TIMES", "LAST"], response.users.iter().map(cells).map(row))
        })?;
        if !response.users.is_empty() {
            session.out.note(USED_NOTE);
        }
        coverage::finish(&session.out, response.coverage.as_ref())?;
        if response.readers.is_empty() {
            session.out.note(&format!("nobody has read {} in that time", self.path));
        }
        Ok(())
    }
}

/// Shows which secrets a principal has read.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit seen ana --since 7d
  holdfast audit seen ana@example.org
  holdfast audit seen machine/ci -o json")]
pub(crate) struct Seen {
    /// A person, by user name, email address or full name, or a principal such as machine/ci.
    principal: String,
    #[command(flatten)]
    since: SinceArg,
}

impl Seen {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let request = v1::SeenRequest { principal: self.principal.clone(), from_ms: self.since.since.unwrap_or(0) };
        let response = session.client().await?.audit().seen(request).await;
        let v1::SeenResponse { secrets, counted_from_ms, coverage, principals, display_names, used } =
            response.context(|| format!("list what {} has read", self.principal))?;
        let document = |seen: &v1::SeenSecret| {
            json!({
                "environment": seen.environment,
                "path": seen.path,
                "secret_id": seen.secret_id,
                "version": seen.version,
                "count": seen.count,
                "last": time::utc(seen.last_at_ms),
                "principal": seen.principal,
            })
        };
        let documents: Vec<_> = secrets.iter().map(document).collect();
        let counted_from = time::utc(counted_from_ms);
        let coverage_json = coverage::to_json(coverage.as_ref());
        let mut body =
            json!({ "secrets": documents, "principals": principals, "counted_from": counted_from, "coverage": coverage_json });
        if !used.is_empty() {
            body["used"] = used.iter().map(document).collect();
        }
        session.out.show(&display_names::with_names(body, &display_names), |out| {
            self.write_table(out, &secrets, ["VERSION", "READ AS"], &display_names)?;
            if used.is_empty() {
                return Ok(());
            }
            writeln!(out)?;
            self.write_table(out, &used, ["USED", "USED AS"], &display_names)
        })?;
        if !used.is_empty() {
            session.out.note(USED_NOTE);
        }
        coverage::finish(&session.out, coverage.as_ref())?;
        if secrets.is_empty() {
            session.out.note(&format!("{} has read no secret in that time", self.principal));
        }
        Ok(())
    }

    /// `titles` are those of the version and of the login.
    fn write_table(&self, out: &mut dyn Write, secrets: &[v1::SeenSecret], titles: [&str; 2], names: &Names) -> io::Result<()> {
        let has_other_login = secrets.iter().any(|seen| !seen.principal.is_empty() && seen.principal != self.principal);
        let titles = ["ENVIRONMENT", "PATH", titles[0], "TIMES", "LAST", titles[1]];
        let titles = &titles[..if has_other_login { 6 } else { 5 }];
        let row = |seen: &v1::SeenSecret| {
            let version = format!("v{}", seen.version);
            let last = time::local(seen.last_at_ms);
            let login = display_names::lookup(names, &seen.principal);
            [seen.environment.clone(), seen.path.clone(), version, seen.count.to_string(), last, login]
                .into_iter()
                .take(titles.len())
        };
        table::rows(out, titles, secrets.iter().map(row))
    }
}

/// Counts requests by secret.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit totals -e production --since 30d
  holdfast audit totals production:db -o json")]
pub(crate) struct Totals {
    /// A folder such as db (default: the whole environment).
    #[arg(default_value = "", hide_default_value = true)]
    prefix: String,
    #[command(flatten)]
    since: SinceArg,
}

impl Totals {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = location::resolve(session, &self.prefix, self.since.since.unwrap_or(0)).await?;
        let request =
            v1::TotalsRequest { environment: environment.clone(), prefix: folder(&path), from_ms: self.since.since.unwrap_or(0) };
        let response = client.audit().totals(request).await.context(|| "count requests".to_owned())?;
        environments::warn_if_missing(session, &environment).await;
        let v1::TotalsResponse { secrets, counted_from_ms, coverage } = response;
        let has_uses = secrets.iter().any(|total| total.used > 0);
        let document = |total: &v1::SecretTotals| {
            let mut document =
                json!({ "path": total.path, "read": total.read, "changed": total.changed, "refused": total.refused });
            if has_uses {
                document["used"] = total.used.into();
            }
            document
        };
        let documents: Vec<_> = secrets.iter().map(document).collect();
        let counted_from = time::utc(counted_from_ms);
        let coverage_json = coverage::to_json(coverage.as_ref());
        session.out.show(&json!({ "secrets": documents, "counted_from": counted_from, "coverage": coverage_json }), |out| {
            let titles = &["PATH", "READ", "CHANGED", "REFUSED", "USED"][..if has_uses { 5 } else { 4 }];
            let row = |total: &v1::SecretTotals| {
                let counts = [total.read, total.changed, total.refused, total.used].map(|count| count.to_string());
                std::iter::once(total.path.clone()).chain(counts).take(titles.len())
            };
            table::rows(out, titles, secrets.iter().map(row))
        })?;
        coverage::finish(&session.out, coverage.as_ref())
    }
}
