//! Exceptions to the rule that callers may grant exactly the policies that they hold: an approved delegation allows more, and a
//! temporary grant cannot be passed on. Also builds the hints that denials carry.

use crate::areas::administration::{GrantTerms, Grantee};
use crate::areas::pipelines::Pipeline;
use crate::decide::RequestContext;
use crate::ids::PolicyName;
use crate::limits;
use crate::policy::{Capabilities, PolicyView, ROOT, Rule};
use crate::state::State;
use crate::token::Token;

impl State {
    /// The user of a token, or else its entity.
    #[must_use]
    pub fn own_grantee(&self, token: &Token) -> Option<Grantee> {
        let user = Grantee::from_principal(&token.principal).filter(|own| matches!(own, Grantee::User(_)));
        user.or_else(|| self.entity_of(token).map(|(entry, _)| Grantee::from_entry(entry)))
    }

    /// Whether the token has every capability everywhere, without conditions. No policy but `root` could give its holder more, so they
    /// gain nothing by granting or editing one.
    #[must_use]
    pub fn is_unrestricted(&self, token: &Token) -> bool {
        let names = [self.own_policies(token).into_owned(), self.policies_by_entity(token)].concat();
        let policies = || self.policies_of(&names, &token.roles);
        let rules = policies().filter(|policy| !self.holds_temporarily(token, policy.name())).flat_map(PolicyView::native_rules);
        let everywhere =
            rules.filter(|rule| rule.environment.is_none() && rule.path.matches_all_under("") && rule.conditions.is_empty());
        everywhere.fold(Capabilities::default(), |all, rule| all.union(rule.capabilities)).covers(Capabilities::EVERY)
            && !policies().any(PolicyView::has_denials)
            && token.terms.environments.is_empty()
            && self.restricting_grant(&token.accessor).is_none()
    }

    /// Whether the token has the policy from a temporary grant. Passing it on would outlast that grant.
    pub(crate) fn holds_temporarily(&self, token: &Token, policy: &PolicyName) -> bool {
        let is_in = |id| {
            self.entity_of(token)
                .is_some_and(|(own, _)| own.id == id || self.areas.entities.ancestor_groups(own.id).contains(&id))
        };
        self.areas.administration.temporary().filter(|record| record.policy == *policy).any(|record| match record.entry {
            Some(id) => !self.names_policy(token, policy) && is_in(id),
            None => Grantee::from_principal(&token.principal).as_ref() == Some(&record.to),
        })
    }
}

impl RequestContext<'_> {
    /// Whether an approval lets the caller grant the policy to this grantee.
    pub(in crate::decide) fn is_delegated(&self, to: &Grantee, policy: &PolicyName) -> bool {
        let is_valid = |term: GrantTerms| {
            matches!(term, GrantTerms::Delegated { expires, written }
                if self.context.stamp < expires && self.state.policy(policy).map(PolicyView::updated) == Some(written))
        };
        let mut records = self.state.areas.administration.grants();
        // Another administrator can create a token in the requester's name, but not a login.
        records.any(|record| {
            record.to == *to && record.policy == *policy && record.by == self.token.principal && is_valid(record.term)
        }) && self.is_own_login()
    }

    /// Whether the token comes from a login of its own principal.
    pub(in crate::decide) fn is_own_login(&self) -> bool {
        !self.state.outlives_resets(self.token)
            && self.state.lineage(self.token).all(|token| token.principal == self.token.principal)
    }

    /// Whether a login role got this policy at the caller's request.
    pub(in crate::decide) fn has_requested_for_role(&self, policy: &PolicyName) -> bool {
        let mut records = self.state.areas.administration.grants();
        records.any(|record| {
            record.term == GrantTerms::Requested
                && record.policy == *policy
                && self.state.controllers(self.token).contains(&record.by)
        })
    }

    /// What to append to a refusal to grant these policies.
    pub(in crate::decide) fn grant_hint(to: Option<&Grantee>, policies: &[&PolicyName], flags: &str) -> String {
        let names: Vec<&str> = policies.iter().map(|policy| policy.as_str()).collect();
        if names.contains(&ROOT) {
            return String::new();
        }
        let Some(to) = to.map(ToString::to_string) else {
            return ". To give it to a login or group with an approval, use `holdfast policy grant --propose`".to_owned();
        };
        format!(". Ask for approval with `holdfast policy grant {} --to {} {flags}`", names.join(" "), shell_quote(&to))
    }

    /// What to append to a refusal to write a policy or, without `rules`, to delete it.
    pub(in crate::decide) fn edit_hint(&self, name: &PolicyName, rules: Option<&[Rule]>) -> String {
        if Pipeline::name_of_policy(name).is_some() {
            return String::new();
        }
        let Some(rules) = rules else { return format!(". Ask for approval with `holdfast policy delete {name} --propose`") };
        match self.state.policy(name).and_then(PolicyView::native).and_then(|old| update_flags(&old.rules, rules)) {
            Some(flags) => format!(". Ask for approval with `holdfast policy update {name} {flags} --propose`"),
            None => format!(". To ask for approval, add --propose, as in `holdfast policy put {name} FILE --propose`"),
        }
    }

    /// What to append to a refusal to replace the policies of a grantee. Empty unless that removes a deny rule.
    pub(in crate::decide) fn removal_hint(&self, from: &Grantee, before: &[PolicyName], after: &[PolicyName]) -> String {
        let removed = before.iter().filter(|policy| !after.contains(policy) && self.state.has_denials(policy));
        let flags: Vec<String> = removed.map(|policy| format!("--remove-policy {policy}")).collect();
        if flags.is_empty() {
            return String::new();
        }
        let (kind, name) = from.parts();
        format!(
            ". Ask to remove the deny rules with `holdfast {kind} update {} {} --propose`",
            shell_quote(name),
            flags.join(" ")
        )
    }
}

/// The flags of `holdfast policy update` that turn `old` into `new`, if they need no conditions and fit into a refusal.
fn update_flags(old: &[Rule], new: &[Rule]) -> Option<String> {
    let removed = old.iter().filter(|rule| !new.contains(rule)).map(|rule| ("remove", rule));
    let added = new.iter().filter(|rule| !old.contains(rule)).map(|rule| ("add", rule));
    let flags = removed.chain(added).map(|(action, rule)| {
        rule.conditions.is_empty().then(|| format!("--{action}-{} {}", rule.effect(), shell_quote(&rule.as_argument())))
    });
    let flags = flags.collect::<Option<Vec<String>>>()?.join(" ");
    (1..limits::REFUSAL_TEXT_BYTES_MAX / 2).contains(&flags.len()).then_some(flags)
}

fn shell_quote(text: &str) -> String {
    let is_plain = text.chars().all(|character| character.is_ascii_alphanumeric() || "/._-@".contains(character));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
