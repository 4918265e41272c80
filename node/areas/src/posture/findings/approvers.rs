//! Findings about protected folders whose changes too few people can approve.

use super::access::section;
use super::finding::{Finding, Kind};
use super::{Inputs, Survey};
use node_domain::areas::changes::ChangeRule;
use node_domain::decide::Headcount;
use node_domain::guard::Severity;
use node_domain::policy::Capability;
use proto_text::shell_word;

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let (viewer, state) = (inputs.viewer, inputs.viewer.state());
    let is_wanted = section(inputs, &[Kind::TooFewApprovers], ("users", Capability::Identities), survey);
    if !is_wanted || !viewer.may_see(Capability::Identities, "") || !state.areas().changes.has_rules() {
        return;
    }
    let (approvers, rules) = (state.approvers(viewer.now), state.areas().changes.rules());
    let visible = rules.filter(|rule| viewer.asking().is_none_or(|asking| state.may_see_change_rule(&asking, rule)));
    survey.findings.extend(visible.filter_map(|rule| too_few(rule, approvers.headcount(rule))));
}

fn too_few(rule: &ChangeRule, count: Headcount) -> Option<Finding> {
    if count.is_enough() {
        return None;
    }
    let (severity, whose) = if count.people < rule.approvals as usize {
        (Severity::Warning, "changes")
    } else {
        (Severity::Note, "an approver's own changes")
    };
    let detail = format!("too few people can approve {whose} in this folder ({} known, {} needed)", count.people, count.needed);
    let fix = format!("holdfast audit access {} --capability approve", shell_word(&format!("{}any", rule.place())));
    let found = Finding::new(Kind::TooFewApprovers, severity, &rule.place(), detail, fix);
    Some(found.needs("another person with `approve` there: a confirmed user, or one who has logged in through SSO or LDAP"))
}
