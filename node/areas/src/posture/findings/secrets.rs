//! Walks the secrets that a viewer may list, and collects their findings.

use super::finding::{Kind, time_between};
use super::subject::Subject;
use super::values::{self, Reuses};
use super::{Inputs, Survey, no_rotation};
use crate::posture::timing::Timings;
use node_domain::guard::Severity;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use node_domain::state::Environment;

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let Inputs { viewer, scope, .. } = inputs;
    if !Kind::all().any(|kind| kind.is_about_secret() && scope.wants(kind)) {
        return;
    }
    if scope.wants(Kind::Exposed) {
        super::exposures::check(inputs, survey);
    }
    let reuses = Reuses::collect(inputs);
    for env in
        viewer.state().environments().filter(|env| scope.environment.as_ref().is_none_or(|only| *only == env.metadata.name))
    {
        let name = &env.metadata.name;
        if viewer.state().keys().sealed(name).is_some() {
            survey.skip_in(name, "secrets of sealed environments");
        } else if viewer.may_list(name) {
            survey.checked.push(format!("secrets of {name}"));
            note_missing_permissions(inputs, name, survey);
            check_environment(inputs, env, &reuses, survey);
        } else {
            survey.skip_in(name, "secrets that you may not list");
        }
    }
}

fn note_missing_permissions(Inputs { viewer, scope, .. }: &Inputs<'_>, name: &EnvironmentName, survey: &mut Survey) {
    let lacks = |capability| !viewer.may_everywhere(capability, name);
    let has_rules = viewer.state().guard().rules.rules().any(|rule| rule.checks_content());
    let gaps = [
        (lacks(Capability::List) && (!viewer.is_auditor() || lacks(Capability::Audit)), "secrets that you may not list"),
        (scope.wants(Kind::Unused) && lacks(Capability::Audit), "use of secrets without `audit`"),
        (
            scope.wants(Kind::Exposed) && lacks(Capability::Audit) && lacks(Capability::Update),
            "exposure of secrets without `audit` or `update`",
        ),
        (scope.wants(Kind::RuleViolation) && has_rules && lacks(Capability::Read), "values against changed rules without `read`"),
        (
            scope.wants(Kind::Reused) && lacks(Capability::Read) && !values::may_compare_all(viewer),
            "reuse of values without `read`",
        ),
    ];
    gaps.into_iter().filter(|(is_missing, _)| *is_missing).for_each(|(_, what)| survey.skip_in(name, what));
}

fn check_environment(inputs: &Inputs<'_>, env: &Environment, reuses: &Reuses<'_>, survey: &mut Survey) {
    let Inputs { viewer, scope, usage } = inputs;
    let state = viewer.state();
    let environment = &env.metadata.name;
    let now = viewer.now;
    let mut timings = Timings::new(state, &viewer.dates, environment, now);
    let [wants_undated, wants_unused, wants_violations] =
        [Kind::NoRotation, Kind::Unused, Kind::RuleViolation].map(|kind| scope.wants(kind));
    for secret in viewer.secrets(env).filter(|secret| scope.owner.as_ref().is_none_or(|owner| *owner == secret.about.owner)) {
        let Some(version) = secret.live() else { continue };
        let subject = Subject { state, environment, secret, version };
        let may = |capability| viewer.may(capability, Some(environment), secret.path.as_str());
        survey.secrets_checked += 1;
        let timing = timings.for_secret(secret);
        survey.findings.extend(subject.stuck_finding(now).or_else(|| subject.timing_finding(timing, now)));
        if wants_undated {
            survey.findings.extend(no_rotation::finding(&subject, timing, scope.kinds.len() == 1));
        }
        let could_be_unused =
            wants_unused && secret.created < usage.since && !timings.internal.contains(&secret.path) && !subject.is_synced();
        if could_be_unused && may(Capability::Audit) {
            match usage.was_read_or_used(secret.id) {
                Ok(true) => {}
                Ok(false) => {
                    let detail = format!("it was not read in the last {}", time_between(usage.since, now));
                    survey.findings.push(subject.finding(Kind::Unused, Severity::Note, detail, subject.write_command("rm", "")));
                }
                Err(why) => survey.skip(format!("unused secrets, because {why}")),
            }
        }
        survey.findings.extend(reuses.finding(viewer, &subject));
        if wants_violations && !viewer.is_cluster() {
            survey.findings.extend(values::too_long(&subject));
            if values::predates_a_rule(&subject) && may(Capability::Read) {
                survey.uninspected.entry(environment.clone()).or_default().push(secret.clone());
            }
        }
    }
}
