//! Tells an approver who gains or loses which rules by an administrative request, and for how long.

use super::holder::Holder;
use super::requests::check_fresh;
use crate::areas::administration::{AccessGrant, AdminChange, AdminRequest, DELEGATION_TTL_MS, Grantee, PolicyEdit};
use crate::decide::two_person::logins;
use crate::identity::Grants;
use crate::ids::{PolicyName, PrincipalName};
use crate::policy::{AccessContext, Capability, PolicyView, Rule};
use crate::state::State;
use proto_time::duration;
use std::collections::BTreeSet;

/// The maximum number of names listed in one sentence, and of rules listed for granted or removed policies. An edit always lists
/// every changed rule.
const CONSEQUENCE_ITEMS_MAX: usize = 30;

impl State {
    /// The consequences of a request, as sentences. The first repeats only what was requested; the others reveal rules and members.
    #[must_use]
    pub fn admin_consequences(&self, change: &AdminChange) -> Vec<String> {
        let request = &change.request;
        let mut sentences = vec![headline(self, change)];
        // After it was applied or has gone stale, the state no longer shows what was reviewed.
        if request.policies().is_empty() || check_fresh(self, change).is_err() {
            return sentences;
        }
        if let AdminRequest::Edit(edit) = request {
            sentences.extend(describe_edit(self, edit));
        } else if let AdminRequest::Access(access) = request {
            sentences.extend(describe_scope(self, &access.grant.to, true));
            sentences.extend(access.rule().ok().map(|rule| describe_rule(&rule, true)));
        } else {
            let is_added = request.grant().is_some();
            sentences.extend(request.target().and_then(|target| describe_scope(self, &target, is_added)));
            sentences.extend(describe_policies(self, request.policies(), is_added));
        }
        sentences
    }

    /// Like `admin_consequences`, but returns only the headline if the caller may not see the details. Anyone can request a
    /// policy, and doing so must not reveal its rules.
    #[must_use]
    pub fn admin_consequences_for(&self, access: Option<&AccessContext<'_>>, change: &AdminChange) -> Vec<String> {
        if self.may_know_consequences(access, change) { self.admin_consequences(change) } else { vec![headline(self, change)] }
    }

    pub(in crate::decide) fn may_know_consequences(&self, access: Option<&AccessContext<'_>>, change: &AdminChange) -> bool {
        let may = |capability: Capability, subject: &str| {
            access.is_some_and(|access| self.authorize(access, capability, None, subject).is_ok())
        };
        let administers = may(Capability::Identities, &change.request.subject())
            && change.request.policies().iter().all(|policy| may(Capability::Policies, policy.as_str()));
        administers || may(Capability::Audit, "")
    }
}

fn headline(state: &State, change: &AdminChange) -> String {
    let names = change.request.policies().iter().map(PolicyName::as_str).collect::<Vec<_>>().join(", ");
    let who = change.request.target().map(|target| label(state, &target)).unwrap_or_default();
    match &change.request {
        AdminRequest::Grant(grant) if grant.ttl_ms == 0 => format!("{who} gains {names} permanently."),
        AdminRequest::Grant(grant) => {
            format!("{who} gains {names} for {}, from when this is applied.", duration::exact(grant.ttl_ms))
        }
        AdminRequest::Delegate(_) => format!(
            "For {}, the requester can give {names} to {who} permanently, and choose its credentials or members.",
            duration::exact(DELEGATION_TTL_MS)
        ),
        AdminRequest::Edit(PolicyEdit { rules: Some(_), .. }) => format!("The policy {names} changes permanently."),
        AdminRequest::Edit(_) => format!("The policy {names} is deleted permanently."),
        AdminRequest::Remove(_) => format!("{who} loses {names} permanently."),
        AdminRequest::Access(access) => describe_access(access, &who, &names),
        _ => change.summary(),
    }
}

fn describe_access(access: &AccessGrant, who: &str, policy: &str) -> String {
    let location = access.location();
    let what = if access.is_folder() {
        format!("list and read all present and future secrets in {location}")
    } else {
        format!("read all versions of {location}")
    };
    let logins = match access.grant.to {
        Grantee::Entity(_) | Grantee::Group(_) => "",
        _ => " They must log in again to get it, and are logged out when it ends.",
    };
    let time = duration::exact(access.grant.ttl_ms);
    format!("{who} may {what} for {time}, from when this is applied. The policy {policy} exists only for that time.{logins}")
}

/// An entity is shown by its logins, because its own name may be generated.
fn label(state: &State, grantee: &Grantee) -> String {
    let logins = if matches!(grantee, Grantee::Entity(_)) { members(state, grantee) } else { BTreeSet::new() };
    if logins.is_empty() { grantee.to_string() } else { join_labels(state, &logins) }
}

fn members(state: &State, grantee: &Grantee) -> BTreeSet<PrincipalName> {
    state.areas.entities.principals_below(Vec::from_iter(Holder::find(state, grantee).and_then(Holder::entry_id)))
}

fn describe_scope(state: &State, grantee: &Grantee, is_added: bool) -> Option<String> {
    match grantee {
        Grantee::Group(_) => Some(format!(
            "This applies to future members, and to the current ones: {}.",
            join_labels(state, &members(state, grantee))
        )),
        Grantee::Issuer(_) | Grantee::CertRole(_) => Some(format!("This applies to everyone who logs in through {grantee}.")),
        Grantee::User(_) | Grantee::Machine(_) => (!is_added).then(|| format!("The tokens of {grantee} are revoked.")),
        Grantee::Entity(_) => None,
    }
}

fn describe_policies(state: &State, names: &[PolicyName], is_added: bool) -> Vec<String> {
    let policies = || names.iter().filter_map(|name| state.policy(name));
    let rules: Vec<&Rule> = policies().flat_map(PolicyView::native_rules).collect();
    let mut sentences: Vec<String> = rules.iter().take(CONSEQUENCE_ITEMS_MAX).map(|rule| describe_rule(rule, is_added)).collect();
    if rules.len() > sentences.len() {
        sentences.push(format!("These are {CONSEQUENCE_ITEMS_MAX} of {} rules: see `holdfast policy get`.", rules.len()));
    }
    sentences.extend(policies().filter_map(vault_notice));
    sentences.extend(lockout_warning(rules.into_iter().filter(|rule| rule.deny == is_added)));
    sentences
}

fn describe_edit(state: &State, edit: &PolicyEdit) -> Vec<String> {
    let stored = state.policy(&edit.name);
    let old = stored.map(PolicyView::native_rules).unwrap_or_default();
    let new = edit.rules.as_deref().unwrap_or_default();
    let added = difference(new, old);
    let removed = difference(old, new);
    let mut sentences = describe_holders(state, &edit.name);
    sentences.extend(stored.and_then(vault_notice).map(|notice| format!("{notice} All of them are removed.")));
    sentences.extend(added.iter().map(|rule| describe_rule(rule, true)));
    sentences.extend(removed.iter().map(|rule| describe_rule(rule, false)));
    sentences.extend(lockout_warning(added.iter().filter(|rule| rule.deny).chain(removed.iter().filter(|rule| !rule.deny))));
    sentences
}

/// `rules`, without the capabilities that `others` have with the same effect, paths and conditions.
fn difference(rules: &[Rule], others: &[Rule]) -> Vec<Rule> {
    let remainder = |rule: &Rule| {
        let alike = others.iter().filter(|other| {
            (other.deny, &other.environment, &other.path, &other.conditions)
                == (rule.deny, &rule.environment, &rule.path, &rule.conditions)
        });
        let capabilities = alike.fold(rule.capabilities, |left, other| left.without(other.capabilities));
        capabilities.words().next().map(|_| Rule { capabilities, ..rule.clone() })
    };
    rules.iter().filter_map(remainder).collect()
}

/// Who has a policy, and through which groups and login roles.
struct Holders {
    principals: BTreeSet<PrincipalName>,
    sources: BTreeSet<String>,
}

/// Whether a login, token, entity or group names the policy, which need not exist.
pub(super) fn has_holders(state: &State, name: &PolicyName) -> bool {
    let Holders { principals, sources } = find_holders(state, name);
    !principals.is_empty() || !sources.is_empty()
}

fn find_holders(state: &State, name: &PolicyName) -> Holders {
    let gives =
        |grants: &Grants| grants.policies.contains(name) || grants.roles.iter().any(|role| state.role_has_policy(role, name));
    let mut principals = state.areas.entities.principals_with(name);
    principals.extend(logins(&state.identity).filter(|(_, grants)| gives(grants)).map(|(who, _)| who));
    let tokens = state.tokens().filter(|token| state.names_policy(token, name) && token.is_valid_at(state.stamp()));
    principals.extend(tokens.map(|token| token.principal.clone()));
    let groups = state.areas.entities.entries().filter(|entry| entry.group().is_some() && entry.policies().contains(name));
    let mut sources: BTreeSet<String> = groups.map(|entry| Grantee::from_entry(entry).to_string()).collect();
    sources.extend(state.identity.issuers().filter(|role| gives(&role.grants)).map(|role| format!("issuer/{}", role.name)));
    sources.extend(state.identity.cert_roles().filter(|role| gives(&role.grants)).map(|role| format!("cert-role/{}", role.name)));
    Holders { principals, sources }
}

fn describe_holders(state: &State, name: &PolicyName) -> Vec<String> {
    let Holders { principals, sources } = find_holders(state, name);
    let mut sentences = vec![format!("This applies at once to its holders: {}.", join_labels(state, &principals))];
    if !sources.is_empty() {
        sentences.push(format!("It is granted through {}.", join_truncated(&sources)));
    }
    sentences
}

fn describe_rule(rule: &Rule, is_added: bool) -> String {
    let verb = match (rule.deny, is_added) {
        (false, true) => "Allows",
        (false, false) => "No longer allows",
        (true, true) => "Denies",
        (true, false) => "No longer denies",
    };
    let when = if rule.conditions.is_empty() { String::new() } else { format!(" when {}", rule.conditions) };
    format!("{verb} {}{when}.", rule.as_argument())
}

fn vault_notice(policy: PolicyView<'_>) -> Option<String> {
    let name = policy.name();
    policy.native().is_none().then(|| format!("{name} is a Vault policy: `holdfast policy get {name}` shows its rules."))
}

/// `losses` are the allow rules that are removed and the deny rules that are added.
fn lockout_warning<'a>(mut losses: impl Iterator<Item = &'a Rule>) -> Option<String> {
    let needed = [Capability::Policies, Capability::Identities, Capability::Approve];
    let is_risky =
        losses.any(|rule| rule.environment.is_none() && needed.iter().any(|capability| rule.capabilities.has(*capability)));
    let warning = "Warning: this can lock out administrators. Unless two people keep policies, identities and approve, undoing it may \
                   need a root token.";
    is_risky.then(|| warning.to_owned())
}

fn join_labels(state: &State, principals: &BTreeSet<PrincipalName>) -> String {
    join_truncated(&principals.iter().map(|who| state.label(who)).collect())
}

fn join_truncated(names: &BTreeSet<String>) -> String {
    let joined = names.iter().take(CONSEQUENCE_ITEMS_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(CONSEQUENCE_ITEMS_MAX) {
        0 if names.is_empty() => "nobody".to_owned(),
        0 => joined,
        more => format!("{joined} and {more} more"),
    }
}
