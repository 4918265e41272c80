//! Who gains and loses which permissions by an edit.

use super::holders::{self, Holder, Source};
use super::permissions::{self, Permission, Permissions};
use super::{remaining_admins, strings};
use node_domain::State;
use node_domain::policy::Capability;
use node_services::request::Transition;
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum identities named in one line, and maximum groups of them in one report. The others are counted.
pub(super) const NAMES_MAX: usize = 10;
const GROUPS_MAX: usize = 100;
/// Comparing more tokens could delay a revocation until it times out.
const TOKENS_MAX: usize = 20_000;

/// Holders by their kind and name.
pub(super) type Holders<'a> = BTreeMap<String, Holder<'a>>;

pub(crate) fn report(transition: &Transition, report: &mut v1::EditReport) {
    let has_all_tokens = transition.before().tokens().filter(|token| !token.login.is_auth_method()).nth(TOKENS_MAX).is_none();
    let before = active_holders(transition.before(), has_all_tokens);
    let after = active_holders(transition.after(), has_all_tokens);
    if !has_all_tokens {
        transition.warn(format!("there are more than {TOKENS_MAX} issued tokens, so only those of administrators are compared"));
    }
    // Holders with the same policies and bindings are compared once.
    let mut groups = BTreeMap::<_, Vec<&String>>::new();
    for key in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let old = before.get(key).map(fingerprint);
        let new = after.get(key).map(fingerprint);
        if old != new {
            groups.entry((old, new)).or_default().push(key);
        }
    }
    let may_read =
        |policy: &str| transition.caller_may(Capability::Policies, policy) || transition.caller_may(Capability::Audit, "");
    let describe = |some: &[Permission]| permissions::describe(some, transition.after().environments().count(), &may_read);
    let mut changes = BTreeMap::<_, Vec<&Holder<'_>>>::new();
    let mut all_lost = BTreeSet::new();
    let mut denied_before = BTreeMap::<String, Vec<&Holder<'_>>>::new();
    for keys in groups.values() {
        let [old, new] = [&before, &after].map(|holders| holders.get(keys[0]).map(Permissions::from_holder).unwrap_or_default());
        let holders = || keys.iter().filter_map(|key| after.get(*key).or(before.get(*key)));
        let (mut gained, mut lost): (Vec<_>, Vec<_>) = old.difference(&new).into_iter().partition(|permission| permission.deny);
        for policy in gained.iter().map(|permission| &permission.policy).collect::<BTreeSet<_>>() {
            denied_before.entry(policy.clone()).or_default().extend(holders());
        }
        for permission in new.difference(&old) {
            if permission.deny { lost.push(permission) } else { gained.push(permission) }
        }
        if !gained.is_empty() || !lost.is_empty() {
            changes.entry((describe(&gained), describe(&lost))).or_default().extend(holders());
        }
        all_lost.extend(lost);
    }
    let mut changes = changes.into_iter();
    for ((gained, lost), holders) in changes.by_ref().take(GROUPS_MAX) {
        report.access.push(v1::AccessChange { identities: names(transition, &holders), gained, lost });
    }
    let others: Vec<_> = changes.flat_map(|(_, holders)| holders).collect();
    if !others.is_empty() {
        transition.warn(format!("the access of {} also changes, which is too much to list", names(transition, &others)));
    }
    for (policy, holders) in denied_before {
        report.add_risk(
            v1::RiskKind::DenyRule,
            format!("a deny rule of the policy {policy} no longer applies to {}", names(transition, &holders)),
        );
    }
    remaining_admins::report(transition, &before, &after, &all_lost, report);
}

/// Returns the holders that are not blocked: all login identities, and the valid tokens that were not issued by a login. Without
/// `has_all_tokens`, only non-expiring administrator tokens are included.
fn active_holders(state: &State, has_all_tokens: bool) -> Holders<'_> {
    let tokens = state.tokens().filter(|token| !token.login.is_auth_method() && token.is_valid_at(state.stamp()));
    let tokens = tokens.filter(|token| has_all_tokens || (token.expires.is_none() && state.is_administrative(token)));
    let all = holders::logins(state).chain(tokens.map(|token| Holder::from_token(state, token)));
    let key = |holder: &Holder<'_>| match holder.source {
        Source::Token(token) => token.accessor.to_string(),
        _ => format!("{} {}", holder.kind(), holder.name),
    };
    all.filter(|holder| holder.blocked_reason().is_none()).map(|holder| (key(&holder), holder)).collect()
}

/// All that a holder's permissions depend on.
fn fingerprint(holder: &Holder<'_>) -> [Vec<String>; 3] {
    let policies =
        holder.policies().into_keys().filter_map(|name| Some(format!("{name}@{}", holder.state.policy(&name)?.updated().0)));
    [policies.collect(), strings(&holder.token.terms.environments), strings(&holder.token.terms.networks)]
}

/// Formats a list of holders: the names of up to `NAMES_MAX` that the caller may see, and the number of the others.
pub(super) fn names(transition: &Transition, holders: &[&Holder<'_>]) -> String {
    let is_auditor = transition.caller_may(Capability::Audit, "");
    let visible = holders.iter().filter(|holder| {
        let capability = if matches!(holder.source, Source::Token(_)) { Capability::Tokens } else { Capability::Identities };
        is_auditor || transition.caller_may(capability, &holder.name)
    });
    let shown: Vec<String> = visible.take(NAMES_MAX).map(|holder| label(holder)).collect();
    match (shown.join(", "), holders.len() - shown.len()) {
        (names, 0) => names,
        (names, 1) if names.is_empty() => "1 identity".to_owned(),
        (names, others) if names.is_empty() => format!("{others} identities"),
        (names, others) => format!("{names} and {others} more"),
    }
}

fn label(holder: &Holder<'_>) -> String {
    match holder.source {
        Source::Token(token) => format!("token {:.8} of {}", token.accessor.to_string(), holder.name),
        Source::Issuer(issuer) if issuer.is_ldap() => format!("LDAP mapping {}", issuer.name),
        Source::Machine(machine) => format!("machine {}", machine.name),
        Source::Pipeline(pipeline) => format!("pipeline {}", pipeline.name),
        Source::Alias(alias) if !alias.is_of_group => {
            holder.state.display_name(&holder.name).unwrap_or_else(|| holder.name.clone())
        }
        _ => format!("{} {}", holder.kind(), holder.name),
    }
}
