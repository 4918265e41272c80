//! Computes the findings of a posture report from the state and from this node's audit log.
//!
//! A survey is one run of the checks: it collects the findings, and lists what was checked or skipped.

mod access;
mod approvers;
mod capacity;
mod deadlines;
mod exposures;
mod finding;
mod health;
mod kind;
mod no_rotation;
mod offboarding;
mod people;
mod policies;
mod recovery;
mod secrets;
mod subject;
mod usage;
mod values;

pub(super) use finding::{Finding, Kind};
pub(super) use usage::Usage;
pub(super) use values::inspect;

use super::service::PostureContext;
use super::viewer::Viewer;
use node_domain::areas::posture::Measurement;
use node_domain::guard::Severity;
use node_domain::ids::EnvironmentName;
use node_domain::secret::Secret;
use node_services::request::Reply;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What a report is asked to cover.
#[derive(Clone)]
pub(super) struct Scope {
    pub(super) environment: Option<EnvironmentName>,
    pub(super) owner: Option<String>,
    pub(super) kinds: BTreeSet<Kind>,
    /// `None` means the cluster's setting.
    pub(super) unused_after_ms: Option<u64>,
}

/// The findings of a scan, and what it checked.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) findings: Vec<Finding>,
    pub(super) checked: Vec<String>,
    pub(super) secrets_checked: u64,
    /// Secrets that must be decrypted to be checked, because they predate a rule about their contents. Has only those that the
    /// viewer may read.
    pub(super) uninspected: BTreeMap<EnvironmentName, Vec<Arc<Secret>>>,
    /// Maps the description of each skipped check, with its reason, to the environments in which it was skipped.
    skipped: BTreeMap<String, BTreeSet<EnvironmentName>>,
}

/// The inputs shared by all checks.
struct Inputs<'a> {
    viewer: &'a Viewer,
    scope: &'a Scope,
    usage: &'a Usage<'a>,
}

/// Runs all checks except those that decrypt values.
pub(super) async fn survey(shared: &PostureContext, viewer: Viewer, scope: Scope) -> Reply<Survey> {
    let engine = shared.services().engine.clone();
    let parts = shared.parts.get().cloned();
    // Background surveys produce health indicators, so reading the health report in them would be circular.
    let node_health = parts.as_ref().filter(|_| !viewer.is_cluster()).and_then(|parts| parts.health.upgrade());
    let report = match node_health {
        Some(node_health) => Some(node_health.current_report().await),
        None => None,
    };
    let work = move || {
        let usage = Usage::new(&engine, &viewer, scope.unused_after_ms);
        let inputs = Inputs { viewer: &viewer, scope: &scope, usage: &usage };
        let mut survey = Survey::default();
        secrets::check(&inputs, &mut survey);
        access::check(&inputs, &mut survey);
        people::check(&inputs, &mut survey);
        approvers::check(&inputs, &mut survey);
        policies::check(&inputs, &mut survey);
        offboarding::check(&inputs, &mut survey);
        deadlines::check(&inputs, &mut survey);
        capacity::check(&inputs, engine.barrier.root_version_count(), &mut survey);
        if let Some(parts) = &parts {
            recovery::check(&inputs, parts, &engine.backup.progress(), &mut survey);
            if let Some(report) = &report {
                health::check(&inputs, parts, report, &mut survey);
            }
        }
        survey.findings.retain(|finding| scope.wants(finding.kind));
        survey
    };
    shared.scan(work).await
}

impl Scope {
    pub(super) fn everything() -> Scope {
        Scope { environment: None, owner: None, kinds: Kind::all().collect(), unused_after_ms: None }
    }

    pub(super) fn wants(&self, kind: Kind) -> bool {
        self.kinds.contains(&kind) && (kind.is_about_secret() || (self.environment.is_none() && self.owner.is_none()))
    }
}

impl Survey {
    /// The most severe first, then by kind. Within a kind they stay in the order of their names.
    pub(super) fn sort(&mut self) {
        self.findings.sort_by_key(|finding| (Reverse(finding.severity), finding.kind));
    }

    /// The counts of the findings.
    pub(super) fn measurement(&self) -> Measurement {
        let count = |severity| self.findings.iter().filter(|finding| finding.severity == severity).count() as u64;
        let mut kinds = BTreeMap::<Kind, u64>::new();
        self.findings.iter().for_each(|finding| *kinds.entry(finding.kind).or_default() += 1);
        Measurement {
            critical: count(Severity::Critical),
            warning: count(Severity::Warning),
            note: count(Severity::Note),
            findings: kinds.into_iter().map(|(kind, count)| (kind.word().to_owned(), count)).collect(),
            ..Measurement::default()
        }
    }

    pub(super) fn not_checked(&self) -> Vec<String> {
        let line = |(what, places): (&String, &BTreeSet<EnvironmentName>)| match Vec::from_iter(
            places.iter().map(EnvironmentName::as_str),
        ) {
            names if names.is_empty() => what.clone(),
            names => format!("{what} (in {})", names.join(", ")),
        };
        self.skipped.iter().map(line).collect()
    }

    pub(super) fn skip_in(&mut self, environment: &EnvironmentName, what: &str) {
        self.skipped.entry(what.to_owned()).or_default().insert(environment.clone());
    }

    fn skip(&mut self, what: String) {
        self.skipped.entry(what).or_default();
    }
}
