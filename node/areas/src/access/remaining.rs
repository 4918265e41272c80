//! Whether an administrator and enough approvers remain after an edit.

use super::changes::{Holders, names};
use super::holders::{self, Holder, Source};
use super::permissions::Permission;
use node_domain::State;
use node_domain::areas::break_glass::profile_path;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use node_services::request::Transition;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

const NO_ADMINISTRATOR: &str = "no administrator remains: nobody can manage policies and identities, and a new root token needs the \
                                seal (`holdfast operator root`)";

pub(super) fn report(
    transition: &Transition,
    (before, after): (&Holders<'_>, &Holders<'_>),
    lost: &BTreeSet<Permission>,
    report: &mut v1::EditReport,
) {
    let (groups, known): (Vec<_>, Vec<_>) =
        after.values().filter(|holder| is_administrator(holder)).partition(|holder| is_group(holder));
    let had = |of_groups: bool| before.values().any(|holder| is_group(holder) == of_groups && is_administrator(holder));
    match (known.is_empty(), groups.is_empty()) {
        (false, _) if !lost.is_empty() => report.remaining.push(format!("administrators: {}", names(transition, &known))),
        (true, true) if had(false) || had(true) => report.risks.push(NO_ADMINISTRATOR.to_owned()),
        (true, false) if had(false) => {
            let groups = names(transition, &groups);
            report.risks.push(format!("no known administrator remains: only {groups}, of which no enabled member has logged in"));
        }
        _ => {}
    }
    let mut approvers = Approvers::new();
    for environment in transition.after().environments().map(|environment| &environment.about.name) {
        find_approvers(transition, (before, after), environment, lost, &mut approvers);
    }
    for ((are_too_few, who), paths) in approvers {
        match are_too_few {
            true => report.risks.push(format!("too few approvers remain for {}: {who}", paths.join(", "))),
            false => report.remaining.push(format!("approvers for {}: {who}", paths.join(", "))),
        }
    }
    report_break_glass(transition, report);
}

/// It can give any access to someone, and does not expire.
fn is_administrator(holder: &Holder<'_>) -> bool {
    let can = |capability| holder.state.token_could(&holder.token, capability, None, "");
    can_log_in(holder) && can(Capability::Policies) && (can(Capability::Identities) || can(Capability::Tokens))
}

/// It may have no members at its identity provider. Those who have logged in are holders of their own.
fn is_group(holder: &Holder<'_>) -> bool {
    holder.kind() == "group" || matches!(holder.source, Source::Issuer(issuer) if issuer.is_interactive())
}

fn can_log_in(holder: &Holder<'_>) -> bool {
    match holder.source {
        Source::User(user) => !user.is_invited() && (!user.requires_totp || user.totp.is_some()),
        Source::Machine(machine) => holders::secret_ids(holder.state, machine, holder.state.stamp()).next().is_some(),
        Source::Token(token) => token.expires.is_none(),
        Source::CertRole(_) | Source::Issuer(_) | Source::Alias(_) => true,
        Source::Pipeline(_) | Source::BreakGlass(_) => false,
    }
}

/// Paths, by whether their approvers have become too few, and who they are.
type Approvers = BTreeMap<(bool, String), Vec<String>>;

fn find_approvers(
    transition: &Transition,
    (before, after): (&Holders<'_>, &Holders<'_>),
    environment: &EnvironmentName,
    lost: &BTreeSet<Permission>,
    found: &mut Approvers,
) {
    let required =
        |state: &State| state.guard().settings.of(environment).approvals.max(state.rotation().of(environment).approvals);
    let (was_required, required) = (required(transition.before()) as usize, required(transition.after()) as usize);
    let word = Capability::Approve.word();
    let affected =
        lost.iter().filter(|lost| lost.environment == environment.as_str() && (lost.allows(word) || lost.capability == word));
    let mut paths: BTreeSet<&str> = affected.filter(|_| required > 0).map(|lost| lost.path.as_str()).collect();
    paths.extend((required > was_required).then_some("*"));
    for path in paths {
        let (old, new) = (approvers(before, environment, path), approvers(after, environment, path));
        let who = if new.is_empty() { "nobody".to_owned() } else { names(transition, &new) };
        let are_too_few = count_people(&new) < required && count_people(&new) + was_required < count_people(&old) + required;
        found.entry((are_too_few, format!("{who} ({required} required)"))).or_default().push(format!("{environment}:{path}"));
    }
}

fn approvers<'a, 'state>(holders: &'a Holders<'state>, environment: &EnvironmentName, pattern: &str) -> Vec<&'a Holder<'state>> {
    let path = pattern.replace(['*', '+'], "any");
    let can_approve =
        |holder: &Holder<'_>| holder.state.token_could(&holder.token, Capability::Approve, Some(environment), &path);
    holders.values().filter(|holder| !is_group(holder) && can_log_in(holder) && can_approve(holder)).collect()
}

/// The logins of one entity are one person.
fn count_people(holders: &[&Holder<'_>]) -> usize {
    let people =
        holders.iter().map(|holder| holder.state.entity_of(&holder.token).map(|(entry, _)| entry.id.0).ok_or(&holder.name));
    people.collect::<BTreeSet<_>>().len()
}

/// The warnings that a profile gets although it is not changed itself.
fn report_break_glass(transition: &Transition, report: &mut v1::EditReport) {
    let (before, after) = (transition.before(), transition.after());
    for profile in after.areas().break_glass.profiles() {
        if before.areas().break_glass.profile(&profile.name).is_none_or(|old| old.version != profile.version) {
            continue;
        }
        let (known, name) = (before.break_glass_warnings(profile), &profile.name);
        let new: Vec<_> = after.break_glass_warnings(profile).into_iter().filter(|warning| !known.contains(warning)).collect();
        if transition.caller_may(Capability::Governance, &profile_path(name.as_str())) {
            report.risks.extend(new.iter().map(|warning| format!("break-glass profile {name}: {warning}")));
        } else if !new.is_empty() {
            report.risks.push("a break-glass profile loses an approver, a reviewer or a policy".to_owned());
        }
    }
}
