//! `holdfast audit tail` and `audit query`: follow and search audit records.

use std::io::{self, Write};

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use super::detail::summary;
use super::line_format::{self, Columns, LineFormat};
use super::{location, matches, search};
use crate::{
    accessor,
    dev_session::offline_at_ms,
    exit::{ErrorContext, Failure},
    journal::{hex, unhex},
    output::{
        coverage::{self, Limit},
        display_names,
        long_list::LongList,
        mask::sanitize,
        table, time,
    },
    settings::Session,
    stream_resume::{read_until_closed, resume},
};

/// Shows the newest records.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit tail
  holdfast audit tail -n 50 -f
  holdfast audit tail -f -o json | jq .outcome
  holdfast audit tail -f --from-seq 48211 -o json")]
pub(crate) struct Tail {
    /// Number of records to show.
    #[arg(short = 'n', long = "last", value_name = "COUNT", default_value_t = 10)]
    last: u32,
    /// Keep printing new records, even across node restarts.
    #[arg(short, long)]
    follow: bool,
    /// Start at this record, to resume an earlier run.
    #[arg(long, value_name = "RECORD", requires = "follow", conflicts_with = "last")]
    from_seq: Option<u64>,
    /// Add the detail of each record to JSON output, such as the rules of a policy
    #[arg(long)]
    detail: bool,
}

/// How many of the newest records to request after a disconnect, if none had arrived to resume from.
const RESUME_RECORDS: u32 = 1000;

impl Tail {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if !self.follow {
            let request = v1::QueryRequest { limit: self.last, ..Default::default() };
            let mut records = Vec::new();
            let collect = |record| {
                records.push(record);
                Ok(())
            };
            search::for_each(session, request, collect).await?;
            records.reverse();
            let body = json!({ "records": documents(&records, self.detail) });
            session.out.show(&body, |out| write_table(out, &records))?;
            note_archived(session, records.iter().filter(|record| record.archived).count());
            return Ok(());
        }
        let request = v1::TailRequest { last: self.last, from_seq: self.from_seq.unwrap_or(0), end_when_cut_off: true };
        let client = session.client().await?;
        let mut records = client.audit().tail(request).await.context(|| "follow the journal".to_owned())?;
        let mut next = self.from_seq.unwrap_or(0);
        loop {
            let show_new = |record: v1::AuditRecord| {
                if record.seq < next {
                    return Ok(());
                }
                next = record.seq + 1;
                session.out.show_item(&to_json(&record, self.detail), &row(&record).map(|cell| sanitize(&cell)).join("  "))
            };
            let cause = read_until_closed(&mut records, "continue following the journal", |_| None, show_new).await?;
            session.out.note(&format!("continuing at record {next} on another node: {cause}"));
            // A `from_seq` of 0 requests the newest records.
            let mut after = next.saturating_sub(1);
            let step = next.min(1);
            let reopen = async |after: u64| {
                client
                    .audit()
                    .tail(v1::TailRequest { last: RESUME_RECORDS, from_seq: after + step, end_when_cut_off: true })
                    .await
            };
            let opened = resume(records.timeline(), &mut after, &session.out, reopen).await;
            next = after + step;
            records = opened.context(|| format!("continue following the journal at record {next}"))?;
        }
    }
}

/// Searches records; all filters must match.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit query --actor ana --since 2h
  holdfast audit query --subject ana@example.org
  holdfast audit query --outcome denied --since 2026-11-01 --until 2026-11-08T12:00:00Z
  holdfast audit query -e production --subject db/ --operation secret.read --limit 100 -o json
  holdfast audit query --request 0198f2c1-7d1f-7000-8000-0123456789ab
  holdfast audit query --since 30d --oldest-first --format csv > month.csv")]
pub(crate) struct Query {
    /// Only requests made by this person or principal, or by the members of group:NAME.
    #[arg(long, default_value = "", hide_default_value = true)]
    actor: String,
    /// Only this path, person, token, policy or member; a trailing / or * matches a prefix.
    #[arg(long, default_value = "", hide_default_value = true)]
    subject: String,
    /// Only this operation, such as secret.read or secret.put.
    #[arg(long, default_value = "", hide_default_value = true)]
    operation: String,
    /// Only this outcome: done, denied, refused or violation.
    #[arg(long, default_value = "", hide_default_value = true, value_parser = ["", "done", "denied", "refused", "violation"], hide_possible_values = true)]
    outcome: String,
    /// Start of the time range: 2h (ago), 2026-11-22, or RFC 3339.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    since: Option<u64>,
    /// End of the time range.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    until: Option<u64>,
    /// First record to search.
    #[arg(long, value_name = "RECORD", default_value_t = 0, hide_default_value = true)]
    from_seq: u64,
    /// Last record to search.
    #[arg(long, value_name = "RECORD", default_value_t = 0, hide_default_value = true)]
    to_seq: u64,
    /// Only the records of this request id.
    #[arg(long, value_name = "UUID", value_parser = parse_request_id)]
    request: Option<uuid::Uuid>,
    /// Only the records of the token with this accessor, as `token list` shows it.
    #[arg(long, value_name = "ACCESSOR", default_value = "", hide_default_value = true)]
    accessor: String,
    /// Only the records of the secret with this id, even if it was moved.
    #[arg(long, value_name = "ID", default_value_t = 0, hide_default_value = true)]
    secret_id: u64,
    /// Maximum number of records to show (default: 1000 in a table on a terminal, otherwise all).
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Show the oldest records first.
    #[arg(long)]
    oldest_first: bool,
    /// Print one line for each record, as it arrives.
    #[arg(long, value_enum)]
    format: Option<LineFormat>,
    /// Add the columns with people's names to CSV output.
    #[arg(long)]
    names: bool,
    /// After a restore: search the records that the lost cluster wrote after the restore point.
    #[arg(long)]
    unrestored: bool,
    /// Add the detail of each record to JSON output, such as the rules of a policy
    #[arg(long)]
    detail: bool,
}

/// Maps a secret command such as `get` to its operation name in the journal. Other text is unchanged.
fn normalize_operation(text: String) -> String {
    match text.as_str() {
        "get" | "read" => "secret.read".to_owned(),
        "use" => "secret.use".to_owned(),
        "put" => "secret.put".to_owned(),
        "rm" | "delete" => "secret.delete".to_owned(),
        "ls" | "list" => "secret.list".to_owned(),
        _ => text,
    }
}

fn parse_request_id(text: &str) -> Result<uuid::Uuid, String> {
    text.parse().map_err(|_| "write the request id as error messages show it: 32 hexadecimal digits with dashes".to_owned())
}

impl Query {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let accessor = match self.accessor.as_str() {
            "" => String::new(),
            text => accessor::resolve_token(&session.client().await?, text).await?,
        };
        let (environment, subject) = resolve_subject(session, self.subject, self.since.unwrap_or(0)).await?;
        let limit = Limit::new(&session.out, self.limit, if self.format.is_some() { u32::MAX } else { BATCH_RECORDS });
        let request = v1::QueryRequest {
            accessor,
            secret_id: self.secret_id,
            actor: self.actor,
            environment,
            subject,
            operation: normalize_operation(self.operation),
            outcome: self.outcome,
            from_ms: self.since.unwrap_or(0),
            to_ms: self.until.unwrap_or(0),
            from_seq: self.from_seq,
            to_seq: self.to_seq,
            limit: limit.count,
            oldest_first: self.oldest_first,
            request_id: self.request.map(|id| id.as_bytes().to_vec().into()).unwrap_or_default(),
            unrestored: self.unrestored,
        };
        let coverage = match self.format {
            Some(format) => {
                line_format::print(session, &request, format, Columns { detail: self.detail, names: self.names }).await?
            }
            None => print(session, &request, self.detail).await?,
        };
        coverage::finish_search(&session.out, &coverage, limit)
    }
}

/// How many records a terminal shows, and how many are in memory at a time.
const BATCH_RECORDS: u32 = 1_000;

/// Returns the environment and subject to search for. The subject may name both, as errors and alerts do:
/// `production:db/password`. Without an environment there or in `-e`, the search covers all of them.
async fn resolve_subject(session: &Session, subject: String, from_ms: u64) -> Result<(String, String), Failure> {
    if let Some((name, _)) = subject.split_once(':')
        && let Ok((environment, path)) = location::resolve(session, &subject, from_ms).await
        && environment == name
    {
        return Ok((environment, path));
    }
    Ok((session.environment_filter()?, subject))
}

/// Prints the matches as a table or as one document.
async fn print(session: &Session, request: &v1::QueryRequest, with_detail: bool) -> Result<v1::Coverage, Failure> {
    let mut list = LongList::new(&session.out, "records");
    let mut batch: Vec<v1::AuditRecord> = Vec::new();
    let mut archived = 0;
    let add = |record: v1::AuditRecord| {
        if batch.len() == BATCH_RECORDS as usize {
            list.push(documents(&batch, with_detail), |out| write_table(out, &batch))?;
            batch.clear();
        }
        archived += usize::from(record.archived);
        batch.push(record);
        Ok(())
    };
    let coverage = matches::for_each(session, request, add).await?;
    if batch.is_empty() && coverage.complete {
        session.out.note("no record matches all filters");
    }
    let fields = json!({ "coverage": coverage::to_json(Some(&coverage)) });
    list.finish(documents(&batch, with_detail), fields, |out| write_table(out, &batch))?;
    note_archived(session, archived);
    Ok(coverage)
}

fn documents(records: &[v1::AuditRecord], with_detail: bool) -> Vec<Value> {
    records.iter().map(|record| to_json(record, with_detail)).collect()
}

fn write_table(out: &mut dyn Write, records: &[v1::AuditRecord]) -> io::Result<()> {
    let titles = [
        "RECORD",
        "TIME",
        "ACTOR",
        "OPERATION",
        "OUTCOME",
        "ENVIRONMENT",
        "SUBJECT",
        "ACCESSOR",
        "RULES",
        "SOURCE",
        "REASON OR DETAIL",
    ];
    table::rows(out, &titles, records.iter().map(row))
}

fn note_archived(session: &Session, count: usize) {
    if count > 0 {
        session.out.note(&format!("{count} of these records are archived in the backup store: searching them takes longer"));
    }
}

fn row(record: &v1::AuditRecord) -> [String; 11] {
    let actor = display_names::label(&record.actor, &record.actor_name);
    let subject = display_names::label(&record.subject, &record.subject_name);
    // The subject of these operations is a person, who has no versions.
    let subject = match (record.operation.as_str(), record.version) {
        (_, 0) | ("scim.notice", _) => subject,
        ("access-review.decide", review) => format!("{subject} in review {review}"),
        (_, version) => format!("{subject}@v{version}"),
    };
    [
        record.seq.to_string(),
        time::local(record.stamp_ms),
        actor,
        record.operation.clone(),
        record.outcome.clone(),
        record.environment.clone(),
        subject,
        record.accessor.clone(),
        record.policies.to_string(),
        if record.program.is_empty() { record.source.clone() } else { format!("{} ({})", record.source, record.program) },
        match offline_at_ms(&record.request_id) {
            Some(at_ms) => format!("used offline at {} {}", time::local(at_ms), record.reason).trim_end().to_owned(),
            None if record.reason.is_empty() => summary(&record.detail),
            None => record.reason.clone(),
        },
    ]
}

pub(in crate::commands) fn to_json(record: &v1::AuditRecord, with_detail: bool) -> Value {
    let request = unhex::<16>(&hex(&record.request_id)).map(|bytes| uuid::Uuid::from_bytes(bytes).to_string());
    let mut document = json!({
        "seq": record.seq,
        "time": time::utc(record.stamp_ms),
        "actor": record.actor,
        "source": record.source,
        "operation": record.operation,
        "environment": record.environment,
        "subject": record.subject,
        "version": record.version,
        "outcome": record.outcome,
        "reason": record.reason,
        "request_id": request,
        "secret_id": record.secret_id,
        "accessor": record.accessor,
        "policies": record.policies,
    });
    // Only on request: auditors compare this output with their saved copies of the same records.
    if with_detail && let Ok(detail) = serde_json::from_str::<Value>(&record.detail) {
        document["detail"] = detail;
    }
    if let Some(at_ms) = offline_at_ms(&record.request_id) {
        document["offline_at"] = time::utc(at_ms).into();
    }
    if !record.reason_code.is_empty() {
        document["reason_code"] = record.reason_code.as_str().into();
    }
    if !record.program.is_empty() {
        document["program"] = record.program.as_str().into();
    }
    if !record.actor_name.is_empty() {
        document["actor_name"] = record.actor_name.as_str().into();
    }
    if !record.subject_name.is_empty() {
        document["subject_name"] = record.subject_name.as_str().into();
    }
    if record.archived {
        document["archived"] = true.into();
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_command_names_its_operation() {
        for (word, known) in [("get", "secret.read"), ("rm", "secret.delete"), ("policy.put", "policy.put"), ("", "")] {
            assert_eq!(normalize_operation(word.to_owned()), known);
        }
    }

    #[test]
    fn a_record_says_who_did_what_where() {
        let record = v1::AuditRecord {
            seq: 7,
            stamp_ms: 1_000,
            actor: "ana".into(),
            subject: "db/password".into(),
            version: 2,
            request_id: vec![1; 16].into(),
            ..Default::default()
        };
        assert_eq!(row(&record)[6], "db/password@v2");
        let document = to_json(&record, false);
        assert_eq!(document["time"], "1970-01-01T00:00:01.000Z");
        assert_eq!(document["request_id"], "01010101-0101-0101-0101-010101010101");
    }
}
