//! `holdfast posture`: reports security findings about secrets and the cluster, each with its fix.

mod render;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use proto_client::v1;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{
        coverage, document, page,
        report_file::{self, ReportFormat},
        time,
    },
    settings::Session,
};

const LIMIT_DEFAULT: u32 = 1_000;
/// Nobody should let an auditor read values only to get the exit code 0.
const EXCLUDE_HINT: &str =
    "leave out the kinds that cannot be checked. For a token without `read`, that is --exclude reused,rule-violation";

const EXAMPLES: &str = "\
Examples:
  holdfast posture
  holdfast posture -e production --owner payments
  holdfast posture --out posture.html
  holdfast posture --fail-on warning --exclude no-drill,unused -o json

Kinds for secrets: exposed, rotation-stuck, overdue, expiring, rule-violation, reused, no-rotation, unused.
Kinds for the cluster: root-token, root-login, no-backup, no-drill, wide-policy, shared-approver, likely-duplicate, no-second-factor,
long-lived-token, long-lived-secret-id, unused-token, role-id, offboarding, credential, ca-expiring, token-expiring,
secret-id-expiring, too-few-approvers, outdated-policy, capacity, health, long-lived-login, dormant-person, unowned-login.
With -e or --owner, the report covers only secrets. It shows only what your token may see, and says what it left out.
The exit code is 12 if a finding is at least as severe as --fail-on, and otherwise 9 if something was not checked.";

/// What to report, and how.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Posture {
    /// List each finding in the table instead of grouping them by fix. --kind and --limit do that too.
    #[arg(long)]
    all: bool,
    /// Only secrets with this owner.
    #[arg(long)]
    owner: Option<String>,
    /// Only these kinds of findings.
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    kind: Vec<String>,
    /// Leave out these kinds of findings.
    #[arg(long = "exclude", value_name = "KIND", value_delimiter = ',')]
    skip: Vec<String>,
    /// Report secrets and tokens that were not used for this long (default: that of `remediation settings get`, 90d).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    unused_after: Option<u64>,
    /// Exit with 12 if there is a finding of this severity or a higher one.
    #[arg(long, value_enum, value_name = "SEVERITY", default_value = "critical")]
    fail_on: Threshold,
    /// How many findings to list, the most severe first. The counts and the exit code cover all.
    #[arg(long, value_name = "COUNT", default_value_t = LIMIT_DEFAULT, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    /// The format of the report [default: table, or by the extension of --out].
    #[arg(long, value_enum)]
    format: Option<PostureFormat>,
    /// Write the report to this file, replacing it.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum PostureFormat {
    Table,
    #[value(alias = "md")]
    Markdown,
    Html,
    Json,
}

impl From<ReportFormat> for PostureFormat {
    fn from(format: ReportFormat) -> PostureFormat {
        match format {
            ReportFormat::Markdown => PostureFormat::Markdown,
            ReportFormat::Html => PostureFormat::Html,
            ReportFormat::Json => PostureFormat::Json,
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Threshold {
    Note,
    Warning,
    Critical,
    Never,
}

impl Posture {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let format = match (self.format, &self.out) {
            (None, Some(path)) => Some(PostureFormat::from(report_file::format_from_path(path)?)),
            (format, _) => format,
        };
        let is_grouped = !self.all && self.kind.is_empty() && self.limit == LIMIT_DEFAULT;
        let request = v1::PostureReportRequest {
            environment: session.environment_filter()?,
            owner: self.owner.unwrap_or_default(),
            kinds: self.kind,
            skipped_kinds: self.skip,
            unused_after_ms: self.unused_after.unwrap_or(0),
            limit: self.limit,
        };
        if !request.environment.is_empty() || !request.owner.is_empty() {
            session
                .out
                .note("findings about the cluster, such as root tokens and missing backups, are left out by -e and --owner");
        }
        let report =
            session.client().await?.posture().report(request).await.context(|| "create the posture report".to_owned())?;
        // Fail if nothing could be checked, so that a CI job with an underprivileged token does not pass.
        if report.checked.is_empty() && report.findings.is_empty() {
            let why = format!("nothing could be checked: {}", report.not_checked.join("; "));
            return Err(Failure::new(Exit::Denied, "cannot create the posture report", why));
        }
        write_report(session, &report, format, is_grouped, self.out)?;
        let v1::PostureCounts { critical, warning, note, .. } = report.counts.unwrap_or_default();
        let failing = match self.fail_on {
            Threshold::Note => critical + warning + note,
            Threshold::Warning => critical + warning,
            Threshold::Critical => critical,
            Threshold::Never => 0,
        };
        let gaps = report.not_checked.iter().map(|what| format!("not checked: {what}"));
        if failing == 0 && !matches!(self.fail_on, Threshold::Never) {
            let is_cut = report.omitted > 0 && self.limit == LIMIT_DEFAULT;
            let cut = is_cut.then(|| "not all findings are listed; raise --limit".to_owned());
            let hint = (!report.not_checked.is_empty()).then(|| EXCLUDE_HINT.to_owned());
            return coverage::require_complete(gaps.chain(cut)).map_err(|failure| failure.or_hint(hint));
        }
        gaps.for_each(|gap| session.out.warn(&gap));
        if failing == 0 { Ok(()) } else { Err(Failure::silent(Exit::PostureFindings)) }
    }
}

fn write_report(
    session: &Session,
    report: &v1::PostureReport,
    format: Option<PostureFormat>,
    is_grouped: bool,
    out: Option<PathBuf>,
) -> Result<(), Failure> {
    let text = match format {
        None => return session.out.show(&render::to_json(report), |out| render::table(out, report, is_grouped)),
        Some(PostureFormat::Table) => {
            let mut bytes: Vec<u8> = Vec::new();
            render::table(&mut bytes, report, is_grouped)?;
            String::from_utf8_lossy(&bytes).into_owned()
        }
        Some(PostureFormat::Markdown) => page::markdown(&render::blocks(report)),
        Some(PostureFormat::Html) => page::html(&render::blocks(report)),
        Some(PostureFormat::Json) => document::json(&render::to_json(report)) + "\n",
    };
    let Some(path) = out else { return session.out.text(&text) };
    report_file::write(&path, &text)?;
    let file = path.display().to_string();
    session.out.done(&json!({ "file": file }), &format!("wrote {file}: {}", render::summary(report)))
}

/// Counts of findings, as `pdca` shows them too.
pub(super) fn counts_to_json(counts: &v1::PostureCounts) -> serde_json::Value {
    let by_kind: std::collections::BTreeMap<_, _> = counts.by_kind.iter().collect();
    json!({ "critical": counts.critical, "warning": counts.warning, "note": counts.note, "by_kind": by_kind })
}
