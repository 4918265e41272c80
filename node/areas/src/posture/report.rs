//! The handler of `Posture.Report`.

use super::findings::{self, Finding, Kind, Scope, Survey};
use super::service::{PostureService, posture};
use super::viewer::Viewer;
use node_domain::Rejection;
use node_domain::areas::posture::limits::{PERIOD_MS_MAX, PERIOD_MS_MIN};
use node_domain::areas::posture::{Measurement, PostureCommand};
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::operation::Operation;
use node_services::api::convert;
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use std::collections::BTreeSet;

const LISTED_DEFAULT: usize = 1_000;
const LISTED_MAX: usize = 100_000;

impl PostureService {
    pub(super) async fn report(&self, call: Call<v1::PostureReportRequest>) -> Reply<v1::PostureReport> {
        let (caller, message) = self.0.services().receive(call, Operation::PostureReport);
        let limit = if message.limit == 0 { LISTED_DEFAULT } else { message.limit as usize };
        let scope = convert::check_count("findings", limit, LISTED_MAX).and_then(|()| parse(&message));
        let command = scope.clone().map(|scope| posture(PostureCommand::Report { environment: scope.environment }));
        let committed = self.0.services().submit(&caller, &message, command).await?;
        let is_pending = committed.view.state.areas().exposures.pending().next().is_some();
        let view = if is_pending { crate::exposures::settled_view(self.0.services()).await } else { committed.view.clone() };
        let viewer = Viewer::caller(&self.0, &caller, &view)?;
        let mut survey = findings::survey(&self.0, viewer.clone(), scope?).await?;
        self.inspect_values(&caller, &viewer, &mut survey).await?;
        survey.sort();
        Ok(v1::PostureReport {
            counts: Some(counts_to_proto(&survey.measurement())),
            groups: super::groups::group(&survey.findings, &message),
            omitted: survey.findings.len().saturating_sub(limit) as u64,
            not_checked: survey.not_checked(),
            findings: survey.findings.into_iter().take(limit).map(to_proto).collect(),
            checked: survey.checked,
            secrets_checked: survey.secrets_checked,
            generated_at_ms: viewer.now.as_ms(),
            index: committed.index,
        })
    }

    /// Checks values against the rules that changed after they were written. Each environment gets an audit record first.
    async fn inspect_values(&self, caller: &Caller, viewer: &Viewer, survey: &mut Survey) -> Reply<()> {
        for (environment, secrets) in std::mem::take(&mut survey.uninspected) {
            let request = v1::PostureReportRequest { environment: environment.to_string(), ..Default::default() };
            let command = posture(PostureCommand::Inspect { environment: environment.clone() });
            let caller = caller.follow_up().with_operation(Operation::PostureInspect);
            if self.0.services().try_submit(&caller, &request, Ok(command)).await?.is_err() {
                survey.skip_in(&environment, "values against changed rules, because this token may not inspect them");
                continue;
            }
            let services = self.0.context.services.clone();
            let viewer = viewer.clone();
            let name = environment.clone();
            let (found, unreadable) = self.0.scan(move || findings::inspect(&services, viewer.state(), &name, &secrets)).await?;
            survey.findings.extend(found);
            if unreadable > 0 {
                survey.skip_in(&environment, "values that this node could not decrypt");
            }
        }
        Ok(())
    }
}

fn parse(request: &v1::PostureReportRequest) -> Result<Scope, Rejection> {
    let parsed = |words: &[String]| words.iter().map(|word| Kind::parse(word)).collect::<Result<BTreeSet<_>, _>>();
    let wanted = if request.kinds.is_empty() { Kind::all().collect() } else { parsed(&request.kinds)? };
    let unused_after_ms = Some(request.unused_after_ms).filter(|ms| *ms > 0);
    if unused_after_ms.is_some_and(|ms| !(PERIOD_MS_MIN..=PERIOD_MS_MAX).contains(&ms)) {
        return Err(Rejection::invalid("the time after which something is unused must be between one second and ten years"));
    }
    let scope = Scope {
        environment: convert::optional(&request.environment, EnvironmentName::parse)?,
        owner: Some(request.owner.clone()).filter(|owner| !owner.is_empty()),
        kinds: &wanted - &parsed(&request.skipped_kinds)?,
        unused_after_ms,
    };
    if !Kind::all().any(|kind| scope.wants(kind)) {
        return Err(Rejection::invalid(
            "no kind of finding is left to report; an environment or owner limits a report to secrets",
        ));
    }
    Ok(scope)
}

pub(super) fn counts_to_proto(measured: &Measurement) -> v1::PostureCounts {
    let Measurement { critical, warning, note, .. } = *measured;
    v1::PostureCounts { critical, warning, note, by_kind: measured.findings.clone().into_iter().collect() }
}

fn to_proto(finding: Finding) -> v1::PostureFinding {
    v1::PostureFinding {
        kind: finding.kind.word().to_owned(),
        severity: finding.severity.word().to_owned(),
        environment: finding.environment.map(|name| name.to_string()).unwrap_or_default(),
        subject: finding.subject,
        owner: finding.owner,
        detail: finding.detail,
        fix: finding.fix,
        needs: finding.needs.to_owned(),
        due_at_ms: finding.due.map_or(0, Stamp::as_ms),
        action: finding.task.map_or("", |(action, _)| action.word()).to_owned(),
    }
}
