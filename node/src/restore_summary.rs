//! What `holdfastd restore` prints.

use node_core::restore::{AuditHistory, RestoreReport};

/// The report of a restore that took `seconds`, as text for people.
pub fn describe(report: &RestoreReport, seconds: f64) -> String {
    let word = if report.dry_run { "would be restored" } else { "was restored" };
    let environments: Vec<String> = report.environments.iter().map(|(name, secrets)| format!("{name} {secrets}")).collect();
    let mut text = format!(
        "cluster {} {word} at record {}, epoch {}: {} secrets ({}), {} values\nfrom {} ({} bytes)\nchain {}\nstate {}\n{} \
         tokens revoked; members: {:?}",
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
        report.members,
    );
    if report.values_gone > 0 {
        text.push_str(&format!(
            "\n{} of the values were destroyed while the snapshot was written, and remain destroyed",
            report.values_gone
        ));
    }
    text.push_str(&match report.audit {
        Some(AuditHistory { first, complete: true }) => {
            format!("\naudit records from {first} on are reattached when the node runs")
        }
        Some(AuditHistory { first, .. }) => {
            format!("\nthe audit backup lacks record {}: the journal will start at record {first}", first - 1)
        }
        None => "\nthis location has no audit backup: the journal starts anew, unless backup.to has one".to_owned(),
    });
    if let Some(file) = &report.token_file {
        text.push_str(&format!("\nthe new root token is in {file}: start this node, then the others"));
    }
    text.push_str(&format!("\n{seconds:.1} s"));
    text
}
