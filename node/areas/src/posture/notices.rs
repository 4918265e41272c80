//! Decides which findings need an alert. An open finding gets one alert, and another when its severity rises.
//!
//! Every node tracks the findings and their alerts, so a new leader does not repeat them.

use super::findings::{Finding, Kind};
use node_core::alert::NodeAlert;
use node_domain::areas::posture::limits::LEAD_MS_DEFAULT;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Stamp;
use node_domain::redaction::mask_tokens;
use node_domain::{State, limits};
use std::collections::BTreeMap;

/// Above this count, new findings of one kind and severity share one alert.
const SEPARATE_MAX: usize = 5;
const MANUAL: &str = "posture.md#open-work";

#[derive(Default)]
pub(super) struct Notices {
    /// The open findings by subject and severity, or `None` before the first scan.
    ///
    /// A value of `Some(time)` means that the finding still needs an alert raised after `time`. It becomes `None` once there is
    /// one.
    open: Option<BTreeMap<(String, Severity), Option<Stamp>>>,
    scanned: Stamp,
}

impl Notices {
    /// Returns the alerts to raise. A finding must appear in two consecutive scans, because the leader resolves some
    /// automatically after it starts.
    pub(super) fn due(&mut self, state: &State, findings: &[Finding]) -> Vec<NodeAlert> {
        // The first scan after a restart cannot tell when a finding opened, so accept any alert within the default lead time.
        let new_since =
            if self.open.is_some() { self.scanned } else { Stamp(state.stamp().0.saturating_sub(LEAD_MS_DEFAULT * 1000)) };
        let before = self.open.take().unwrap_or_default();
        let mut open = BTreeMap::new();
        let mut missing = BTreeMap::<_, Vec<&Finding>>::new();
        for found in findings.iter().filter(|found| found.severity > Severity::Note) {
            let Some(kind) = found.alert else { continue };
            let key = (subject(found), found.severity);
            let was_raised = |since: Stamp| {
                let shared = shared_subject(found.kind);
                let mut alerts = state.guard().outbox.alerts();
                alerts.any(|alert| {
                    alert.last > since
                        && alert.kind == kind
                        && alert.severity >= found.severity
                        && [&key.0, &shared].contains(&&alert.subject)
                })
            };
            let known = before.get(&key).copied();
            let since = known.unwrap_or(Some(new_since)).filter(|since| !was_raised(*since));
            if open.insert(key, since).is_none() && known.is_some() && since.is_some() {
                missing.entry((kind, found.kind, found.severity)).or_default().push(found);
            }
        }
        self.open = Some(open);
        self.scanned = state.stamp();
        missing
            .into_iter()
            .flat_map(|((alert, kind, severity), findings)| build_alerts(alert, kind, severity, &findings))
            .collect()
    }
}

fn build_alerts(alert: AlertKind, kind: Kind, severity: Severity, findings: &[&Finding]) -> Vec<NodeAlert> {
    let new_alert = |subject, text| NodeAlert { kind: alert, severity, subject, text, manual: MANUAL };
    if findings.len() <= SEPARATE_MAX {
        let text = |found: &Finding| {
            format!("{}: {}. Fix: `{}`", found.qualified_subject(), found.with_needs(found.detail.clone()), found.fix)
        };
        return findings.iter().map(|found| new_alert(subject(found), text(found))).collect();
    }
    let names: Vec<String> = findings.iter().take(SEPARATE_MAX).map(|found| found.qualified_subject()).collect();
    let text =
        format!("`holdfast posture --kind {}` has {} new findings, such as {}", kind.word(), findings.len(), names.join(", "));
    vec![new_alert(shared_subject(kind), text)]
}

/// Returns the alert subject for a finding. It is sanitized and truncated here, so that it equals the stored subject when the
/// alert is looked up later.
fn subject(found: &Finding) -> String {
    // The subject of a capacity finding names its limit.
    let text = if found.kind == Kind::Capacity {
        found.qualified_subject()
    } else {
        format!("{} {}", found.kind.word(), found.qualified_subject())
    };
    let is_plain = |letter: &char| *letter == ' ' || letter.is_ascii_graphic() || letter.is_alphanumeric();
    limits::truncate(mask_tokens(text.chars().filter(is_plain).collect()), limits::ALERT_SUBJECT_BYTES_MAX)
}

fn shared_subject(kind: Kind) -> String {
    format!("{}: several findings", kind.word())
}
