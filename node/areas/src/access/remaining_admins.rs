//! Whether an administrator and enough approvers remain after an edit.

use super::changes::{Holders, NAMES_MAX, names};
use super::holders::{self, Holder, Source};
use super::permissions::Permission;
use super::rules;
use node_domain::State;
use node_domain::areas::break_glass::profile_path;
use node_domain::decide::Approvers;
use node_domain::ids::PrincipalName;
use node_domain::policy::{AccessContext, Capability, Conditions};
use node_services::request::Transition;
use proto::v1::{self, RiskKind};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

const NO_ADMINISTRATOR: &str = "no administrator remains: nobody can manage policies and identities, and a new root token needs the \
                                seal (`holdfast operator root`)";
const ALL_RESTRICTED: &str = "every administrator becomes restricted: none can undo this alone, and granting policies or changing logins \
                              may need an approval";
const NO_SECOND_ADMINISTRATOR: &str =
    "too few approvers remain for changes of access: they need two administrators who have `approve`";

/// The state before or after the edit. Its approvers are computed lazily, because most edits do not need them.
struct ApprovalState<'a> {
    state: &'a State,
    approvers: OnceCell<Approvers<'a>>,
}

impl<'a> ApprovalState<'a> {
    fn approvers(&self) -> &Approvers<'a> {
        self.approvers.get_or_init(|| self.state.approvers(self.state.stamp()))
    }

    fn count_people(&self, names: &[&PrincipalName], enough: usize) -> usize {
        self.state.different_people(names.to_vec(), enough).0.len()
    }
}

pub(super) fn report(
    transition: &Transition,
    before: &Holders<'_>,
    after: &Holders<'_>,
    lost: &BTreeSet<Permission>,
    report: &mut v1::EditReport,
) {
    let (groups, individuals): (Vec<_>, Vec<_>) =
        after.values().filter(|holder| is_administrator(holder)).partition(|holder| is_group(holder));
    let had = |of_groups: bool| before.values().any(|holder| is_group(holder) == of_groups && is_administrator(holder));
    match (individuals.is_empty(), groups.is_empty()) {
        (false, _) if !lost.is_empty() => report.remaining.push(format!("administrators: {}", names(transition, &individuals))),
        (true, true) if had(false) || had(true) => report.add_risk(RiskKind::Administrators, NO_ADMINISTRATOR),
        (true, false) if had(false) => {
            let groups = names(transition, &groups);
            report.add_risk(
                RiskKind::Administrators,
                format!("no known administrator remains: only {groups}, of which no enabled member has logged in"),
            );
        }
        _ => {}
    }
    let sides = [transition.before(), transition.after()].map(|state| ApprovalState { state, approvers: OnceCell::new() });
    report_administration(&sides, before, &individuals, report);
    if let Some(risk) = folder_risk(transition, &sides) {
        report.add_risk(RiskKind::Approvers, risk);
    }
    for ((are_too_few, who), paths) in path_approvers(transition, &sides, after, lost) {
        match are_too_few {
            // The edit requires more approvals, which is on purpose, and may come before their approvers are set up.
            true if lost.is_empty() => transition.warn(format!("there are too few approvers for {}: {who}", paths.join(", "))),
            true => report.add_risk(RiskKind::Approvers, format!("too few approvers remain for {}: {who}", paths.join(", "))),
            false => report.remaining.push(format!("approvers for {}: {who}", paths.join(", "))),
        }
    }
    report_break_glass(transition, report);
}

/// Whether the holder can grant any access, and does not expire.
fn is_administrator(holder: &Holder<'_>) -> bool {
    let state = holder.state;
    let token = &holder.token;
    let mfa = match holder.source {
        Source::User(_) | Source::Alias(_) if !is_group(holder) => state.has_second_factor(&token.principal),
        _ => holder.has_mfa(),
    };
    let applies = |deny: bool, when: &Conditions| if deny { when.is_empty() } else { !when.mfa || mfa != Some(false) };
    let can = |capability| {
        state.evaluate_assuming(&AccessContext::at(token, state.stamp()), (capability, None, ""), applies).is_allowed()
    };
    can_log_in(holder) && can(Capability::Policies) && (can(Capability::Identities) || can(Capability::Tokens))
}

/// Whether the holder is a group or an interactive login role, which may have no members at its identity provider. Members who
/// have logged in are separate holders.
fn is_group(holder: &Holder<'_>) -> bool {
    holder.kind() == v1::AccessKind::Group || matches!(holder.source, Source::Issuer(issuer) if issuer.is_interactive())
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

/// Reports what the remaining administrators can no longer do, alone or together.
fn report_administration(
    [old, new]: &[ApprovalState<'_>; 2],
    before: &Holders<'_>,
    remaining: &[&Holder<'_>],
    report: &mut v1::EditReport,
) {
    let is_unrestricted = |holder: &&Holder<'_>| holder.state.is_unrestricted(&holder.token);
    if remaining.is_empty() || remaining.iter().any(is_unrestricted) {
        return;
    }
    // Ignore the root token: every setup revokes it, and that must not be reported as a risk.
    let is_root_token = |holder: &Holder<'_>| holder.is_root() && matches!(holder.source, Source::Token(_));
    let former: Vec<_> =
        before.values().filter(|holder| !is_group(holder) && !is_root_token(holder) && is_administrator(holder)).collect();
    let is_denied = |holder: &&Holder<'_>| rules::for_holder(holder).into_iter().any(|rule| rule.deny);
    let are_restricted = former.iter().any(is_unrestricted) || (remaining.iter().all(is_denied) && !former.iter().all(is_denied));
    let count = |side: &ApprovalState<'_>| side.count_people(&side.approvers().of_administration(), 2);
    let left = count(new);
    if are_restricted {
        report.add_risk(RiskKind::Administrators, ALL_RESTRICTED);
    }
    if left < 2 && (are_restricted || left < count(old)) {
        report.add_risk(RiskKind::Approvers, NO_SECOND_ADMINISTRATOR);
    }
}

/// Names the protected folders that lose an approver whom they need.
fn folder_risk(transition: &Transition, [old, new]: &[ApprovalState<'_>; 2]) -> Option<String> {
    let affected = new.state.areas().changes.rules().filter(|rule| {
        let left = new.approvers().headcount(rule);
        !left.is_enough() && left.people < old.approvers().headcount(rule).people
    });
    let folders: Vec<String> = affected.map(|rule| rule.location()).take(NAMES_MAX + 1).collect();
    let may_see = transition.caller_may(Capability::Audit, "") || transition.caller_may(Capability::Governance, "");
    let description = match folders.len() {
        0 => return None,
        _ if !may_see => "a protected folder".to_owned(),
        count if count > NAMES_MAX => format!("{} and more", folders[..NAMES_MAX].join(", ")),
        _ => folders.join(", "),
    };
    Some(format!("too few approvers remain for changes in {description}"))
}

/// Returns the affected path patterns in environments that require approvals. They are grouped by whether too few approvers
/// remain, and by the text that names the remaining approvers.
fn path_approvers(
    transition: &Transition,
    [old, new]: &[ApprovalState<'_>; 2],
    after: &Holders<'_>,
    lost: &BTreeSet<Permission>,
) -> BTreeMap<(bool, String), Vec<String>> {
    let mut found = BTreeMap::<_, Vec<String>>::new();
    let word = Capability::Approve.word();
    for environment in new.state.environments().map(|environment| &environment.metadata.name) {
        let required = |state: &State| {
            state.guard().settings.get(environment).approvals.max(state.rotation().environment(environment).approvals)
        };
        let was_required = required(old.state) as usize;
        let required = required(new.state) as usize;
        let affected =
            lost.iter().filter(|lost| lost.environment == environment.as_str() && (lost.allows(word) || lost.capability == word));
        let mut patterns: BTreeSet<&str> = affected.filter(|_| required > 0).map(|lost| lost.path.as_str()).collect();
        patterns.extend((required > was_required).then_some("*"));
        for pattern in patterns {
            let path = pattern.replace(['*', '+'], "any");
            let left = new.approvers().of_path(environment, &path);
            let missing = required - new.count_people(&left, required);
            let are_too_few = missing > 0
                && missing > was_required - old.count_people(&old.approvers().of_path(environment, &path), was_required);
            let who = format!("{} ({required} required)", approver_names(transition, after, &left));
            found.entry((are_too_few, who)).or_default().push(format!("{environment}:{pattern}"));
        }
    }
    found
}

/// Names each principal once: by their login, or else by a token.
fn approver_names(transition: &Transition, holders: &Holders<'_>, approvers: &[&PrincipalName]) -> String {
    let mut unnamed: BTreeSet<&PrincipalName> = approvers.iter().copied().collect();
    let (tokens, logins): (Vec<&Holder<'_>>, Vec<_>) =
        holders.values().partition(|holder| matches!(holder.source, Source::Token(_)));
    let lasting = logins.into_iter().chain(tokens).filter(|holder| can_log_in(holder));
    let named: Vec<_> = lasting.filter(|holder| unnamed.remove(&holder.token.principal)).collect();
    match approvers.len() {
        0 => "nobody".to_owned(),
        _ if named.is_empty() => "only certificate or JWT logins".to_owned(),
        _ => names(transition, &named),
    }
}

/// Reports new warnings for break-glass profiles that the edit affects indirectly, for example by removing an approver.
fn report_break_glass(transition: &Transition, report: &mut v1::EditReport) {
    let before = transition.before();
    let after = transition.after();
    for profile in after.areas().break_glass.profiles() {
        if before.areas().break_glass.profile(&profile.name).is_none_or(|old| old.version != profile.version) {
            continue;
        }
        let old_warnings = before.break_glass_warnings(profile);
        let name = &profile.name;
        let new: Vec<_> =
            after.break_glass_warnings(profile).into_iter().filter(|warning| !old_warnings.contains(warning)).collect();
        if transition.caller_may(Capability::Governance, &profile_path(name.as_str())) {
            for warning in &new {
                report.add_risk(RiskKind::Approvers, format!("break-glass profile {name}: {warning}"));
            }
        } else if !new.is_empty() {
            report.add_risk(RiskKind::Approvers, "a break-glass profile loses an approver, a reviewer or a policy");
        }
    }
}
