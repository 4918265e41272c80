//! Findings about snapshots and restore drills.

use super::access::begin_section;
use super::finding::{Finding, Kind, time_between};
use super::{Inputs, Survey};
use crate::feature::NodeParts;
use node_core::backups::BackupProgress;
use node_core::config::BackupConfig;
use node_domain::areas::posture::{Action, Target};
use node_domain::guard::Severity;
use node_domain::ids::Stamp;
use node_domain::policy::Capability;
use node_domain::recovery::RecoveryState;
use proto_text::shell_word;

pub(super) const SUBJECT: &str = "cluster";
/// Where the commands put snapshots if the node has no `backup.to`.
const LOCAL_DIRECTORY: &str = "./backups";

pub(super) fn check(inputs: &Inputs<'_>, parts: &NodeParts, progress: &BackupProgress, survey: &mut Survey) {
    let is_wanted = begin_section(inputs, &[Kind::NoBackup, Kind::NoDrill], "backups", Capability::Cluster, survey);
    if is_wanted && inputs.viewer.may_see(Capability::Cluster, "") {
        let recovery = inputs.viewer.state().recovery();
        let now = inputs.viewer.now;
        survey.findings.extend(
            backup(recovery, &parts.backup, now)
                .or_else(|| unusable_location(progress))
                .into_iter()
                .chain(drill(recovery, parts, now)),
        );
    }
}

/// Reports if there is no snapshot, or if the newest is older than twice the backup interval, as the health indicator `backup`
/// does.
fn backup(recovery: &RecoveryState, config: &BackupConfig, now: Stamp) -> Option<Finding> {
    let every_ms = if config.to.is_some() { config.due_every_ms() } else { config.full_every_ms };
    let detail = match recovery.last_snapshot() {
        None => "no snapshot was ever saved".to_owned(),
        Some(saved) if now > saved.at.plus_ms(every_ms.saturating_mul(2)) => {
            format!("the newest snapshot is {} old", time_between(saved.at, now))
        }
        Some(_) => return None,
    };
    let found = |detail, fix| Finding::new(Kind::NoBackup, Severity::Critical, SUBJECT, detail, fix);
    Some(match config.to {
        Some(_) => {
            Finding { task: Some((Action::SaveSnapshot, Target::Cluster)), ..found(detail, "holdfast snapshot save".to_owned()) }
        }
        None => {
            found(format!("{detail}; set backup.to for automatic ones"), format!("holdfast snapshot save --to {LOCAL_DIRECTORY}"))
        }
    })
}

/// Reports a backup location that the leader cannot write to or restore from, although the journal records a recent snapshot.
fn unusable_location(progress: &BackupProgress) -> Option<Finding> {
    let why = progress.failure().or_else(|| progress.restorable.as_ref()?.problem.clone())?;
    let detail = format!("repair the backup location first: {why}");
    Some(Finding::new(Kind::NoBackup, Severity::Critical, SUBJECT, detail, "holdfast snapshot save".to_owned()))
}

fn drill(recovery: &RecoveryState, parts: &NodeParts, now: Stamp) -> Option<Finding> {
    let every_ms = parts.backup.drill_every_ms;
    let (severity, detail) = match recovery.drill() {
        Some(last) if !last.drill.passed => {
            (Severity::Critical, format!("the last restore drill failed {} ago", time_between(last.at, now)))
        }
        _ if every_ms == 0 => return None,
        None => (Severity::Warning, "no restore drill was ever reported".to_owned()),
        Some(last) if now > last.at.plus_ms(every_ms) => {
            (Severity::Warning, format!("the last restore drill was {} ago", time_between(last.at, now)))
        }
        Some(_) => return None,
    };
    Some(Finding::new(Kind::NoDrill, severity, SUBJECT, detail, drill_command(parts)))
}

pub(super) fn drill_command(parts: &NodeParts) -> String {
    let from = storage_backup::without_credentials(parts.backup.to.as_deref().unwrap_or(LOCAL_DIRECTORY));
    let from = shell_word(&from);
    let seal = shell_word(&parts.seal_directory.to_string_lossy());
    format!("holdfast drill --from {from} --seal {seal} --report-to-cluster")
}
