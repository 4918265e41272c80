//! `holdfast break-glass report`: writes the incident report and exports the approval signatures.

mod content;

use std::path::{Path, PathBuf};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;

use super::status;
use crate::{
    exit::{ErrorContext, Failure},
    numbers,
    output::{
        Format, document, page,
        report_file::{ReportFormat, format_from_path, write},
    },
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast break-glass report 57
  holdfast break-glass report 57 --out incident-57.html
  holdfast break-glass report 57 --out incident-57.json --signatures incident-57

The report names secrets and versions, never values.";

/// Write the incident report.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Report {
    /// The id of the request.
    #[arg(value_parser = numbers::parse_id)]
    id: u64,
    /// The format [default: by the extension of --out, otherwise markdown].
    #[arg(long, value_enum)]
    format: Option<ReportFormat>,
    /// Write the report to this file, replacing it.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write the signed approvals to this folder, as files for `ssh-keygen -Y verify`.
    #[arg(long, value_name = "DIR")]
    signatures: Option<PathBuf>,
}

impl Report {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let id = self.id;
        let format = match (self.format, &self.out) {
            (None, Some(path)) => format_from_path(path)?,
            (format, _) => format.unwrap_or(ReportFormat::Markdown),
        };
        let report = client.break_glass().report(v1::GetBreakGlassRequest { id }).await;
        let report = report.context(|| format!("get the report of the request {id}"))?;
        let request = report.request.clone().unwrap_or_default();
        if let Some(folder) = &self.signatures {
            write_signatures(session, &report, &request, folder)?;
        }
        let is_structured = matches!(session.out.format(), Format::Json | Format::Yaml);
        if self.format.is_none() && self.out.is_none() && is_structured {
            return session.out.show(&content::to_json(&report, &request), |_| Ok(()));
        }
        let text = match format {
            ReportFormat::Markdown => page::markdown(&content::blocks(&report, &request)),
            ReportFormat::Html => page::html(&content::blocks(&report, &request)),
            ReportFormat::Json => document::json(&content::to_json(&report, &request)) + "\n",
        };
        match &self.out {
            Some(path) => {
                write(path, &text)?;
                let file = path.display().to_string();
                session.out.done(&json!({ "id": id, "file": file }), &format!("wrote the report of request {id} to {file}"))?;
            }
            None => session.out.text(&text)?,
        }
        if status::allows(&request, v1::BreakGlassStep::Review) {
            session.out.note(&format!("sign it off with: holdfast break-glass review {id} --comment '…'"));
        }
        Ok(())
    }
}

fn write_signatures(
    session: &Session,
    report: &v1::BreakGlassReport,
    request: &v1::BreakGlassRequest,
    folder: &Path,
) -> Result<(), Failure> {
    let signed = content::signed_approvals(request);
    if signed.is_empty() {
        session.out.warn("no approval was signed, so no signatures were written");
        return Ok(());
    }
    std::fs::create_dir_all(folder).map_err(|error| Failure::io(format!("cannot create {}", folder.display()), &error))?;
    write(&folder.join("allowed_signers"), &report.allowed_signers)?;
    for (file, approval) in &signed {
        write(&folder.join(file), &approval.signed_text)?;
        write(&folder.join(format!("{file}.sig")), &approval.signature)?;
    }
    let commands = content::verify_commands(report, request).join("\n  ");
    session.out.note(&format!(
        "verify the signatures with:\n  cd {}\n  {commands}",
        proto_text::shell_word(&folder.display().to_string())
    ));
    Ok(())
}
