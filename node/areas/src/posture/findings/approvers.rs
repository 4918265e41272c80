//! Findings about protected folders that have too few approvers.

use super::access::begin_section;
use super::finding::{Finding, Kind};
use super::{Inputs, Survey};
use node_domain::State;
use node_domain::areas::changes::ChangeRule;
use node_domain::decide::Headcount;
use node_domain::guard::Severity;
use node_domain::policy::Capability;
use proto_text::shell_word;

/// Leaves space for a prefix and a number in a policy name.
const FOLDER_CHARS_MAX: usize = 45;

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    let state = inputs.viewer.state();
    let is_wanted = begin_section(inputs, &[Kind::TooFewApprovers], "users", Capability::Identities, survey);
    if !is_wanted || !viewer.may_see(Capability::Identities, "") || !state.areas().changes.has_rules() {
        return;
    }
    let approvers = state.approvers(viewer.now);
    let rules = state.areas().changes.rules();
    let visible = rules.filter(|rule| viewer.access_context().is_none_or(|access| state.may_see_change_rule(&access, rule)));
    survey.findings.extend(visible.filter_map(|rule| too_few(state, rule, approvers.headcount(rule))));
}

fn too_few(state: &State, rule: &ChangeRule, count: Headcount) -> Option<Finding> {
    if count.is_enough() {
        return None;
    }
    let (severity, changes) = if count.people < rule.approvals as usize {
        (Severity::Warning, "changes")
    } else {
        (Severity::Note, "an approver's own changes")
    };
    let detail = format!("too few people can approve {changes} in this folder ({} known, {} needed)", count.people, count.needed);
    let found = Finding::new(Kind::TooFewApprovers, severity, &rule.location(), detail, add_approver_command(state, rule));
    Some(
        found.needs(
            "another person in that variable: user/NAME of a confirmed user, or the email address of an SSO or LDAP login",
        ),
    )
}

/// Returns the shell command that grants an approve-only policy for the folder. It reuses a matching policy or creates one under
/// an unused name.
fn add_approver_command(state: &State, rule: &ChangeRule) -> String {
    let folder = rule.location();
    let allow = format!("{folder}*:approve");
    let words = folder.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let stem = format!("approver-{:.FOLDER_CHARS_MAX$}", Vec::from_iter(words).join("-").to_ascii_lowercase());
    let grant = |name: &str| format!("holdfast policy grant {name} --to \"${{APPROVER:?}}\"");
    let mut name = stem.clone();
    let mut number = 1_u32;
    while let Some(policy) = state.policies().find(|policy| policy.name().as_str() == name) {
        if matches!(policy.native_rules(), [only] if !only.deny && only.conditions.is_empty() && only.as_argument() == allow) {
            return grant(&name);
        }
        number += 1;
        name = format!("{stem}-{number}");
    }
    format!("holdfast policy put {name} --allow {} --if-version 0 && {}", shell_word(&allow), grant(&name))
}
