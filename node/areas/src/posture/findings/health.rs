//! Turns this node's health problems into findings, except those that are derived from findings.

use super::access::begin_section;
use super::finding::{Finding, Kind};
use super::{Inputs, Survey, recovery};
use crate::feature::NodeParts;
use node_core::certificates::{CaStep, KitAction};
use node_domain::guard::Severity;
use node_domain::policy::Capability;
use node_services::health::{Grade, Indicator, Report};

pub(super) fn check(inputs: &Inputs<'_>, parts: &NodeParts, report: &Report, survey: &mut Survey) {
    begin_section(inputs, &[Kind::Health], "health", Capability::Cluster, survey);
    if !inputs.viewer.may_see(Capability::Cluster, "") {
        return;
    }
    for indicator in report.indicators.iter().filter(|item| item.status != Grade::Pass && !is_listed_otherwise(item)) {
        let (kind, subject, default_fix) = match indicator.name {
            "backup" => (Kind::NoBackup, recovery::SUBJECT, None),
            "drill" => (Kind::NoDrill, recovery::SUBJECT, Some(recovery::drill_command(parts))),
            name => (Kind::Health, name, None),
        };
        if kind != Kind::Health && survey.findings.iter().any(|found| found.kind == kind) {
            continue;
        }
        let severity = if indicator.status == Grade::Fail { Severity::Critical } else { Severity::Warning };
        let found =
            |fix| Finding::new(kind, severity, subject, format!("{} (node {})", indicator.full_message(), report.node), fix);
        survey.findings.push(match indicator.fix.clone().or(default_fix) {
            Some(fix) if indicator.kit_action == Some(KitAction::ReplaceCa(CaStep::Switch)) => {
                found(fix).needs("the kit's ca.pem on every client first, and its tls/ on every node afterwards")
            }
            Some(fix) if indicator.kit_action.is_some() => found(fix).needs("the kit's tls/ on every node afterwards"),
            Some(fix) => found(fix),
            None if subject.starts_with("certificate-") => {
                found("holdfast cluster health".to_owned()).needs("a renewed certificate from its CA on every node first")
            }
            None => found("holdfast cluster health".to_owned()).needs("the cause repaired first; the command only checks again"),
        });
    }
    check_paused(inputs, survey);
}

fn is_listed_otherwise(indicator: &Indicator) -> bool {
    let is_about_secrets = ["expiry", "rotation"].contains(&indicator.name) && indicator.status == Grade::Warn;
    is_about_secrets || Kind::all().any(|kind| kind.indicator() == Some(indicator.name))
}

fn check_paused(Inputs { viewer, .. }: &Inputs<'_>, survey: &mut Survey) {
    for (environment, env) in viewer.state().rotation().environments() {
        for connection in env.connections.values().filter(|connection| connection.is_paused) {
            if !viewer.is_auditor() && !viewer.may_everywhere(Capability::Governance, environment) {
                survey.skip("paused connections without `governance`".to_owned());
                break;
            }
            let detail = "the connection is paused since a restore or an offboarding".to_owned();
            let fix = format!("holdfast connection check {} -e {environment}", connection.name);
            let found =
                Finding::new(Kind::Health, Severity::Warning, connection.name.as_str(), detail, fix).in_environment(environment);
            survey.findings.push(found.needs("a review of its address first, because the command resumes it"));
        }
    }
}
