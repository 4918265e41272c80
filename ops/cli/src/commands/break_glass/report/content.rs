//! The content of an incident report, independent of the output format.

use proto_client::v1::{
    BreakGlassAction, BreakGlassApproval, BreakGlassExposure, BreakGlassKind, BreakGlassReport, BreakGlassRequest,
    BreakGlassState,
};
use serde_json::{Value, json};

use crate::{
    commands::break_glass::status,
    output::{page::Block, time},
};

pub(super) fn blocks(report: &BreakGlassReport, request: &BreakGlassRequest) -> Vec<Block> {
    let kind = if request.kind() == Some(BreakGlassKind::Drill) { "drill" } else { "incident" };
    let mut facts = status::details(request, format_utc);
    facts.extend([("cluster", report.cluster.clone()), ("audit tag", report.audit_tag.clone())]);
    facts.push(("generated", format!("{}, at audit record {}", format_utc(report.generated_at_ms), report.index)));
    facts.retain(|(_, fact)| !fact.is_empty());
    let mut blocks = vec![Block::Title(format!("Break-glass {kind} {}", request.id))];
    blocks.extend([Block::Paragraph(overview(report, request)), Block::KeyValues(facts)]);
    blocks.extend(exposures(&report.exposures));
    blocks.extend(changes(&report.changes));
    blocks.extend([Block::Heading("Other actions"), actions(&report.other_actions)]);
    if report.omitted > 0 {
        let text = format!("{} more audit records are not listed. Their source contains {}.", report.omitted, report.audit_tag);
        blocks.push(Block::Paragraph(text));
    }
    blocks.extend(signatures(report, request));
    blocks
}

/// Formats a UTC time to the second. That suffices for readers, and record numbers give the exact order.
fn format_utc(stamp_ms: u64) -> String {
    time::utc(stamp_ms).and_then(|text| Some(format!("{} UTC", text.get(..19)?.replace('T', " ")))).unwrap_or_default()
}

fn overview(report: &BreakGlassReport, request: &BreakGlassRequest) -> String {
    let review_status = match request.state() {
        _ if request.kind() == Some(BreakGlassKind::Drill) || request.activated_at_ms == 0 => {
            return "No access was granted.".to_owned();
        }
        Some(BreakGlassState::Active) => "The grant is still active, so this report is incomplete.",
        Some(BreakGlassState::Reviewed) => "The review is signed off.",
        _ if request.review_overdue => "The review is overdue.",
        _ => "The review is not signed off yet.",
    };
    let read = report.exposures.len();
    let open = request.open_exposures;
    let changes = report.changes.len();
    format!("Secret versions read: {read}. Not yet replaced: {open}. Changes made: {changes}. {review_status}")
}

fn exposures(exposures: &[BreakGlassExposure]) -> Vec<Block> {
    let row = |entry: &BreakGlassExposure| {
        let state = if entry.detail.is_empty() { entry.state.clone() } else { format!("{}: {}", entry.state, entry.detail) };
        let secret = format!("{}:{}@v{}", entry.environment, entry.path, entry.version);
        vec![secret, format_utc(entry.first_read_at_ms), entry.record.to_string(), entry.reads.to_string(), state]
    };
    let table = Block::Table(&["Secret", "First read", "Record", "Reads", "State"], exposures.iter().map(row).collect());
    let mut commands: Vec<&str> = exposures.iter().map(|entry| entry.command.as_str()).collect();
    commands.dedup();
    [Block::Heading("Secrets that were read"), table]
        .into_iter()
        .chain(command_blocks("To finish the clean-up:", &commands))
        .collect()
}

fn changes(changes: &[BreakGlassAction]) -> Vec<Block> {
    let commands: Vec<&str> = changes.iter().rev().map(|change| change.undo_command.as_str()).collect();
    let undo = command_blocks("To undo them, the newest first:", &commands);
    let noted = changes.iter().filter(|change| !change.undo_note.is_empty());
    let notes =
        noted.map(|change| Block::Paragraph(format!("Record {} ({}): {}", change.record, change.operation, change.undo_note)));
    [Block::Heading("Changes"), actions(changes)].into_iter().chain(undo).chain(notes).collect()
}

fn command_blocks(introduction: &str, commands: &[&str]) -> Vec<Block> {
    let commands: Vec<&str> = commands.iter().copied().filter(|command| !command.is_empty()).collect();
    if commands.is_empty() {
        Vec::new()
    } else {
        vec![Block::Paragraph(introduction.to_owned()), Block::Code(commands.join("\n"))]
    }
}

fn actions(actions: &[BreakGlassAction]) -> Block {
    let row = |entry: &BreakGlassAction| {
        let prefix = if entry.environment.is_empty() { String::new() } else { format!("{}:", entry.environment) };
        let version = if entry.version == 0 { String::new() } else { format!("@v{}", entry.version) };
        let subject = format!("{prefix}{}{version}", entry.subject);
        vec![
            entry.record.to_string(),
            format_utc(entry.at_ms),
            entry.operation.clone(),
            subject,
            entry.outcome.clone(),
            entry.count.to_string(),
        ]
    };
    Block::Table(&["Record", "Time", "Operation", "Subject", "Outcome", "Count"], actions.iter().map(row).collect())
}

/// Returns the signed approvals, each with a file name for its text. Files are numbered, because approver names may not be valid
/// file names.
pub(super) fn signed_approvals(request: &BreakGlassRequest) -> Vec<(String, &BreakGlassApproval)> {
    let signed = request.approvals.iter().filter(|approval| !approval.signature.is_empty());
    signed.zip(1..).map(|(approval, number): (_, u32)| (format!("approval-{number}.txt"), approval)).collect()
}

pub(super) fn verify_commands(report: &BreakGlassReport, request: &BreakGlassRequest) -> Vec<String> {
    let namespace = proto_text::shell_word(&report.signature_namespace);
    let command = |(file, approval): (String, &BreakGlassApproval)| {
        let signer = proto_text::shell_word(&approval.approver);
        format!("ssh-keygen -Y verify -f allowed_signers -I {signer} -n {namespace} -s {file}.sig < {file}")
    };
    signed_approvals(request).into_iter().map(command).collect()
}

fn signatures(report: &BreakGlassReport, request: &BreakGlassRequest) -> Vec<Block> {
    let signed = signed_approvals(request);
    if signed.is_empty() {
        return Vec::new();
    }
    let advice = "Save the files below with LF line ends, or export them with --signatures. Compare the keys with a list that is kept \
                  outside the cluster, then run:";
    let mut blocks = vec![Block::Heading("Signed approvals"), Block::Paragraph(advice.to_owned())];
    blocks.push(Block::Code(verify_commands(report, request).join("\n")));
    blocks.push(Block::File("allowed_signers".to_owned(), report.allowed_signers.clone()));
    for (file, approval) in signed {
        blocks.push(Block::File(file.clone(), approval.signed_text.clone()));
        blocks.push(Block::File(format!("{file}.sig"), approval.signature.clone()));
    }
    blocks
}

pub(super) fn to_json(report: &BreakGlassReport, request: &BreakGlassRequest) -> Value {
    let exposure = |entry: &BreakGlassExposure| {
        json!({
            "environment": entry.environment,
            "path": entry.path,
            "version": entry.version,
            "current_version": entry.current_version,
            "first_read": time::utc(entry.first_read_at_ms),
            "reads": entry.reads,
            "record": entry.record,
            "state": entry.state,
            "detail": entry.detail,
            "command": entry.command,
        })
    };
    let action = |entry: &BreakGlassAction| {
        json!({
            "record": entry.record,
            "time": time::utc(entry.at_ms),
            "operation": entry.operation,
            "environment": entry.environment,
            "subject": entry.subject,
            "version": entry.version,
            "outcome": entry.outcome,
            "count": entry.count,
            "undo_command": entry.undo_command,
            "undo_note": entry.undo_note,
        })
    };
    json!({
        "request": status::to_json(request),
        "cluster": report.cluster,
        "generated": time::utc(report.generated_at_ms),
        "exposures": report.exposures.iter().map(exposure).collect::<Vec<_>>(),
        "changes": report.changes.iter().map(action).collect::<Vec<_>>(),
        "other_actions": report.other_actions.iter().map(action).collect::<Vec<_>>(),
        "omitted": report.omitted,
        "signature_namespace": report.signature_namespace,
        "allowed_signers": report.allowed_signers,
        "audit_tag": report.audit_tag,
        "index": report.index,
    })
}
