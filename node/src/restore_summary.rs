//! What `holdfastd restore` prints.

use node_core::restore::{AuditHistory, ChangeList, Loss, LostChange, RestoreReport};
use node_domain::recovery::TimelineRole;

/// Lines of each list of changes.
const LINES_MAX: usize = 50;

/// The report of a restore that took `seconds`, as text for people.
pub fn describe(report: &RestoreReport, seconds: f64) -> String {
    let word = if report.dry_run { "would be restored" } else { "was restored" };
    let environments: Vec<String> = report.environments.iter().map(|(name, secrets)| format!("{name} {secrets}")).collect();
    let members: Vec<String> = report.members.iter().map(u64::to_string).collect();
    let mut text = format!(
        "cluster {} {word} at record {}, as epoch {} ({seconds:.1} s)\nsecrets: {} ({}), with {} versions\nsnapshots: {} ({} bytes)\n\
         audit chain hash: {}\nstate digest: {}\ntokens revoked: {}\nnode ids: {}",
        report.cluster,
        report.revision,
        report.epoch,
        report.secrets,
        environments.join(", "),
        report.values,
        report.files.join(", "),
        report.bytes,
        report.chain,
        report.state_digest,
        report.tokens_ended,
        members.join(", "),
    );
    text.push_str(&format!("\nbackup location: {}", report.restorable));
    if report.values_gone > 0 {
        text.push_str(&format!(
            "\n{} of the values were destroyed while the snapshot was written, and remain destroyed",
            report.values_gone
        ));
    }
    text.push_str(&match report.audit {
        Some(AuditHistory { first, complete: true }) => {
            format!("\naudit records from {first} on are reattached when the node runs; health warns if that fails")
        }
        Some(AuditHistory { first, .. }) => {
            format!("\nthe audit backup lacks record {}: the journal will start at record {first}", first - 1)
        }
        None => format!(
            "\nthis location has no audit backup: the records up to {} are not restored, unless backup.to has them",
            report.revision
        ),
    });
    for line in loss_lines(&report.later).into_iter().chain([String::new()]).chain(role_lines(report)) {
        text.push_str(&format!("\n{line}"));
    }
    if let Some(file) = &report.token_file {
        text.push_str(&format!("\nthe new root token is in {file}\nnext: start this node, then the others, and run `holdfast cluster status --token-file {file}`"));
    }
    text
}

fn role_lines(report: &RestoreReport) -> Vec<String> {
    let warnings = report.warnings.iter().map(|warning| format!("warning: {warning}"));
    if report.role == TimelineRole::TestCopy.word() {
        let limits = "this is a test copy: it changes no database, store or backup, and sends no alerts or audit streams";
        return std::iter::once(limits.to_owned()).chain(warnings).collect();
    }
    let mut lines = vec!["this cluster replaces the old one: keep the old nodes stopped".to_owned()];
    lines.extend(warnings);
    if report.paused > 0 {
        lines.push(format!("{} connections and stores are paused until `holdfast connection check` or `holdfast store check`; {} dynamic database \
             users are then dropped", report.paused, report.leases_ended));
    }
    lines
}

fn loss_lines(later: &Loss) -> Vec<String> {
    let mut lines = vec![match jiff::Timestamp::from_microsecond(later.newest_us.cast_signed()) {
        Ok(newest) if later.records > 0 => {
            format!("this location shows {} later records, until {newest:.0}; anything after them is unknown", later.records)
        }
        _ => "this location shows no later records: what happened after the restore point is unknown".to_owned(),
    }];
    if later.unreadable_records > 0 {
        lines.push(format!(
            "warning: {} later records are in no readable file; their changes are neither reapplied nor listed",
            later.unreadable_records
        ));
    }
    lines.extend(list("revocations and destructions reapplied (unless --no-reapply)", &later.reapplied));
    lines.extend(list("changes NOT or only partly in effect, to review before clients connect", &later.to_review));
    lines.extend(list("other lost changes", &later.lost));
    if !later.users_to_reset.is_empty() {
        let users = later.users_to_reset.join(", ");
        lines.push(format!("these users changed their password or second factor, and need `holdfast user reset NAME`: {users}"));
    }
    if later.reserved > 0 {
        lines.push(format!("{} secrets and transit keys skip their lost version numbers", later.reserved));
    }
    if later.over_limit > 0 {
        lines.push(format!(
            "warning: {} revocations and version numbers exceed the limit of one restore, and are not carried over",
            later.over_limit
        ));
    }
    lines
}

fn list(title: &str, list: &ChangeList) -> Vec<String> {
    if list.count == 0 {
        return Vec::new();
    }
    let listed = || list.changes().take(LINES_MAX);
    let more = list.count - listed().map(|change| change.count).sum::<u64>();
    let more = (more > 0).then(|| format!("  and {more} more: see --dry-run --json, or `holdfast audit query --unrestored`"));
    std::iter::once(format!("{title}: {}", list.count)).chain(listed().map(line)).chain(more).collect()
}

fn line(change: &LostChange) -> String {
    let LostChange { operation, environment, subject, count, version, seq, .. } = change;
    let separator = if environment.is_empty() || subject.is_empty() { "" } else { ":" };
    let version = if *version > 0 { format!(" v{version}") } else { String::new() };
    let times = if *count > 1 { format!("{count} times, last in ") } else { String::new() };
    format!("  {operation} {environment}{separator}{}{version} ({times}record {seq})", subject.escape_debug())
}
