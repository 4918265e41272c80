//! Writing, granting and testing policies and roles.
//!
//! Permission to write policies must not allow self-escalation. A caller without root cannot write or delete a policy or role
//! held by their own token, by its ancestors or descendants, or by another token they control (`two_person`). They cannot put
//! root into a role, and can grant a role only if their token names it. Escalation therefore takes two people. The exceptions,
//! for approved requests and for callers who already have every capability, are in `areas/administration`.

use super::two_person::{logins, next_login};
use super::{CommandReply, DecideResult, RequestContext};
use crate::areas::administration::Grantee;
use crate::event::Event;
use crate::identity::Grants;
use crate::ids::{PolicyName, PrincipalName, RoleName};
use crate::limits;
use crate::operation::Operation;
use crate::policy::acl::{DEFAULT_POLICY, Scope};
use crate::policy::{AccessRequest, Capability, ROOT, Rule, TestedCaller};
use crate::redaction::{mask_tokens, path_or_placeholder};
use crate::rejection::{ObjectKind, Reason, Rejection};
use crate::state::acl::Delegation;
use crate::token::Token;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The `holdfast policy grant` flags that a denial suggests: `PROPOSE` to add a policy, and `DELEGATE` to create a grantee or
/// give someone access to it.
pub(super) const PROPOSE: &str = "--propose";
pub(super) const DELEGATE: &str = "--delegate --propose";

impl RequestContext<'_> {
    pub(super) fn put_policy(&self, name: PolicyName, rules: Vec<Rule>) -> DecideResult {
        self.permit_system(Capability::Policies, name.as_str())?;
        self.check_changeable(&name).map_err(|denial| denial.with_detail(&self.edit_hint(&name, Some(rules.as_slice()))))?;
        self.write_policy(name, rules)
    }

    /// Writes a policy for a caller who may change it, alone or with an approval.
    pub(super) fn write_policy(&self, name: PolicyName, rules: Vec<Rule>) -> DecideResult {
        self.state.check_not_access_policy(&name)?;
        check_rules(&rules)?;
        let old = self.state.policies.get(&name);
        if old.is_none() && self.state.policies.len() >= limits::POLICIES_MAX {
            return Err(Rejection::Limit(format!("the limit of {} policies is reached", limits::POLICIES_MAX)));
        }
        let version = old.map_or(1, |policy| policy.version + 1);
        Ok((vec![Event::PolicyPut { name, rules, version }], CommandReply::Versions(vec![version])))
    }

    pub(super) fn ensure_policy(&self, name: PolicyName) -> DecideResult {
        if !self.state.policies.contains_key(&name) {
            return self.put_policy(name, Vec::new());
        }
        self.permit_system(Capability::Policies, name.as_str())?;
        Ok(observed(Operation::PolicyRead, name.to_string()))
    }

    pub(super) fn read_policy(&self, name: &PolicyName) -> DecideResult {
        // A policy's holder may read it.
        if !self.holds_policy(name) {
            self.permit_system_read(Capability::Policies, name.as_str())?;
        }
        self.state.policies.get(name).ok_or_else(|| Rejection::missing(ObjectKind::Policy, name))?;
        Ok(observed(Operation::PolicyRead, name.to_string()))
    }

    pub(super) fn delete_policy(&self, name: PolicyName) -> DecideResult {
        self.permit_system(Capability::Policies, name.as_str())?;
        self.check_changeable(&name).map_err(|denial| denial.with_detail(&self.edit_hint(&name, None)))?;
        self.remove_policy(name)
    }

    /// As `write_policy`, for a deletion.
    pub(super) fn remove_policy(&self, name: PolicyName) -> DecideResult {
        self.state.policies.get(&name).ok_or_else(|| Rejection::missing(ObjectKind::Policy, &name))?;
        Ok((vec![Event::PolicyDeleted { name }], CommandReply::Done))
    }

    pub(super) fn put_role(&self, name: RoleName, description: String, policies: Vec<PolicyName>) -> DecideResult {
        self.permit_system(Capability::Policies, name.as_str())?;
        self.check_not_held("role", name.as_str(), |token| token.roles.contains(&name))?;
        self.check_not_in_logins("role", name.as_str(), |grants| grants.roles.contains(&name), None)?;
        if description.len() > limits::TEXT_BYTES_MAX || policies.len() > limits::TOKEN_POLICIES_MAX {
            let bytes = limits::TEXT_BYTES_MAX;
            let max = limits::TOKEN_POLICIES_MAX;
            return Err(Rejection::invalid(format!(
                "a role has a description of at most {bytes} bytes and at most {max} policies"
            )));
        }
        if !self.holds_root() && policies.iter().any(|policy| policy.as_str() == ROOT) {
            return Err(self.write_denied("role", name.as_str(), "only a holder of the policy root may put it into a role"));
        }
        if let Some(unknown) = policies.iter().find(|policy| !self.state.policies.contains_key(*policy)) {
            return Err(Rejection::missing(ObjectKind::Policy, unknown));
        }
        let old = self.state.roles.get(&name);
        if old.is_none() && self.state.roles.len() >= limits::ROLES_MAX {
            return Err(Rejection::Limit(format!("the limit of {} roles is reached", limits::ROLES_MAX)));
        }
        let version = old.map_or(1, |role| role.version + 1);
        Ok((vec![Event::RolePut { name, description, policies, version }], CommandReply::Versions(vec![version])))
    }

    pub(super) fn read_role(&self, name: &RoleName) -> DecideResult {
        if !self.token.roles.contains(name) {
            self.permit_system_read(Capability::Policies, name.as_str())?;
        }
        self.state.roles.get(name).ok_or_else(|| Rejection::missing(ObjectKind::Role, name))?;
        Ok(observed(Operation::RoleRead, name.to_string()))
    }

    pub(super) fn delete_role(&self, name: RoleName) -> DecideResult {
        self.permit_system(Capability::Policies, name.as_str())?;
        self.check_not_held("role", name.as_str(), |token| token.roles.contains(&name))?;
        self.check_not_in_logins("role", name.as_str(), |grants| grants.roles.contains(&name), None)?;
        self.state.roles.get(&name).ok_or_else(|| Rejection::missing(ObjectKind::Role, &name))?;
        Ok((vec![Event::RoleDeleted { name }], CommandReply::Done))
    }

    /// Authorizes a policy test. Testing one's own access needs no permission, because trying would reveal the same.
    pub(super) fn test_policy(&self, request: &AccessRequest) -> DecideResult {
        if request.whom != TestedCaller::Oneself {
            self.permit_system(Capability::Policies, "")?;
        }
        if request.subject.len() > limits::PATH_BYTES_MAX {
            return Err(Rejection::invalid(format!("a path is at most {} bytes", limits::PATH_BYTES_MAX)));
        }
        if let TestedCaller::Holder { policies, roles } = &request.whom {
            check_counts(policies, roles)?;
        }
        let subject = format!("{} {} as {}", request.capability.word(), path_or_placeholder(&request.subject), request.whom);
        let subject = limits::truncate(mask_tokens(subject), limits::TEXT_BYTES_MAX);
        let environment = request.environment.clone();
        Ok((vec![Event::Observed { operation: Operation::PolicyTest, environment, subject }], CommandReply::Done))
    }

    /// Authorizes a simulation of a policy change, which reads both policies and the journal.
    pub(super) fn simulate_policy(&self, name: &PolicyName, rules: &[Rule]) -> DecideResult {
        self.permit_system_read(Capability::Policies, name.as_str())?;
        self.permit_system(Capability::Audit, "")?;
        check_rules(rules)?;
        Ok(observed(Operation::PolicySimulate, name.to_string()))
    }

    /// Checks that the caller may grant these policies and roles. A denial does not reveal which ones exist.
    ///
    /// # Errors
    /// If the caller may not grant one, one does not exist, a deny rule would be dropped, or there are none or too many.
    pub(crate) fn check_grants(&self, policies: &[PolicyName], roles: &[RoleName]) -> Result<(), Rejection> {
        self.check_grants_to(None, policies, roles, PROPOSE)
    }

    /// As `check_grants`, where an approved delegation for the grantee applies too. A refusal advises `flags`.
    pub(super) fn check_grants_to(
        &self,
        to: Option<&Grantee>,
        policies: &[PolicyName],
        roles: &[RoleName],
        flags: &str,
    ) -> Result<(), Rejection> {
        self.check_grantable(to, policies, flags)?;
        if let Some(unknown) = policies.iter().find(|policy| !self.state.policies.contains_key(*policy)) {
            return Err(Rejection::missing(ObjectKind::Policy, unknown));
        }
        let grants_root = |name: &RoleName| {
            self.state.role(name).is_some_and(|role| role.policies.iter().any(|policy| policy.as_str() == ROOT))
        };
        for role in roles {
            // The caller must hold the role itself, not only its policies, because those can change.
            let may_grant = self.holds_root()
                || self.token.roles.contains(role)
                || (self.state.is_unrestricted(self.token) && !grants_root(role));
            if !may_grant {
                return Err(self.grant_denied("role", role.as_str()));
            }
            if !self.state.roles.contains_key(role) {
                return Err(Rejection::missing(ObjectKind::Role, role));
            }
        }
        check_counts(policies, roles)?;
        self.check_denials_kept(policies, roles, &BTreeSet::new())
    }

    pub(super) fn check_grantable(&self, to: Option<&Grantee>, policies: &[PolicyName], flags: &str) -> Result<(), Rejection> {
        if self.holds_root() {
            return Ok(());
        }
        let may_grant = self.grantable();
        let mut missing: Vec<&PolicyName> =
            policies.iter().filter(|policy| !may_grant(policy) && !to.is_some_and(|to| self.is_delegated(to, policy))).collect();
        if !missing.is_empty() && self.state.is_unrestricted(self.token) {
            missing.retain(|policy| policy.as_str() == ROOT);
        }
        let Some(first) = missing.first() else { return Ok(()) };
        let denial = if self.holds_policy(first) {
            self.grant_denied_because(
                "policy",
                first.as_str(),
                "a policy that is held for a limited time cannot be passed on".into(),
            )
        } else {
            self.grant_denied("policy", first.as_str())
        };
        Err(denial.with_detail(&Self::grant_hint(to, &missing, flags)))
    }

    /// Which policies the caller may grant: their own, and Vault policies in a request that Vault would let grant them.
    fn grantable(&self) -> impl Fn(&PolicyName) -> bool {
        let delegation = self.delegation();
        move |policy| {
            let by_request = delegation.is_some_and(|Delegation { request, has_sudo }| {
                let is_limited = matches!(request.scope, Scope::NewToken { has_role_policies: false, .. }) && !has_sudo;
                (!is_limited || policy.as_str() == DEFAULT_POLICY) && self.state.is_grantable(request, policy)
            });
            by_request || (self.holds_policy(policy) && !self.state.holds_temporarily(self.token, policy))
        }
    }

    /// Returns the entity policies of users who log in through an issuer or CA, one set for each, and fails unless the caller may
    /// grant them all. A caller who controls a login role can log in as any of these users.
    pub(super) fn check_federated_policies(&self, role: Option<&Grantee>) -> Result<BTreeSet<BTreeSet<PolicyName>>, Rejection> {
        let granted = self.state.areas.entities.external_policy_sets();
        let all: BTreeSet<PolicyName> = granted.iter().flatten().cloned().collect();
        self.check_grantable(role, &Vec::from_iter(all), DELEGATE)?;
        Ok(granted)
    }

    /// Rejects granting permissions without their deny rules: a policy that denies the caller part of the grant must be granted
    /// too.
    ///
    /// `entity_policies` has each grantee's additional entity policies. A deny rule in one of these sets applies only to that
    /// grantee.
    pub(super) fn check_denials_kept(
        &self,
        policies: &[PolicyName],
        roles: &[RoleName],
        entity_policies: &BTreeSet<BTreeSet<PolicyName>>,
    ) -> Result<(), Rejection> {
        if self.holds_root() {
            return Ok(());
        }
        let granted: Vec<_> = self.state.policies_of(policies, roles).collect();
        let by_entity = self.state.policies_by_entity(self.token);
        let held = self.state.policies_of(&self.token.policies, &self.token.roles).chain(self.state.policies_of(&by_entity, &[]));
        let left_out = held.filter(|held| granted.iter().all(|policy| policy.name() != held.name()));
        let mut compared = 0;
        for held in left_out.filter(|held| held.has_denials()) {
            let more: BTreeSet<_> = entity_policies.iter().filter(|policies| !policies.contains(held.name())).flatten().collect();
            let more = more.into_iter().filter_map(|name| self.state.policy(name));
            let (vault, native): (Vec<_>, Vec<_>) =
                granted.iter().copied().chain(more).partition(|policy| policy.native().is_none());
            let allowed: Vec<_> = native.iter().flat_map(|policy| policy.native_rules()).filter(|rule| !rule.deny).collect();
            // Past the comparison limit, every deny rule is assumed to overlap.
            let rules_overlap = held.native_rules().iter().filter(|rule| rule.deny).any(|denial| {
                allowed.iter().any(|rule| {
                    compared += 1;
                    compared > limits::DENIALS_COMPARED_MAX || rule.may_overlap(denial)
                })
            });
            // Native and Vault rules cannot be compared, so they are assumed to overlap. If only Vault policies are involved, a
            // Vault API request may omit a deny rule, as in Vault.
            let overlaps = match held.native().is_none() {
                true => !allowed.is_empty() || (!vault.is_empty() && self.delegation().is_none()),
                false => rules_overlap || !vault.is_empty(),
            };
            if overlaps {
                let why = format!(
                    "policy {} denies {} part of what this would grant: grant that policy, too",
                    held.name(),
                    self.token.principal
                );
                return Err(self.grant_denied_because("fewer denials than", held.name().as_str(), why));
            }
        }
        Ok(())
    }

    /// Checks that the caller may remove these policies from their holders. Removing a deny rule could lift the caller's own
    /// restriction.
    ///
    /// # Errors
    /// If one has deny rules, and the caller could not change it.
    pub(crate) fn check_policy_removal(&self, policies: &BTreeSet<PolicyName>) -> Result<(), Rejection> {
        let mut denying = policies.iter().filter(|name| self.state.has_denials(name));
        denying
            .try_for_each(|name| self.check_changeable(name))
            .map_err(|denial| denial.with_access(|access| access.capability = "remove".into()))
    }

    fn grant_denied(&self, what: &str, name: &str) -> Rejection {
        self.grant_denied_because(what, name, format!("only the holder of a {what} may grant it"))
    }

    fn grant_denied_because(&self, what: &str, name: &str, why: String) -> Rejection {
        Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: "grant".into(),
            subject: format!("{what} {name}"),
            environment: "the system".into(),
            why,
        }
    }

    /// Whether the caller has the root policy.
    pub(crate) fn holds_root(&self) -> bool {
        self.state.has_root(self.token)
    }

    /// Whether the caller has the policy directly, or through a role or entity.
    pub(crate) fn holds_policy(&self, name: &PolicyName) -> bool {
        self.state.has_policy(self.token, name)
    }

    /// Rejects a change of a policy that the caller holds, through this token or another token or login that they control.
    pub(super) fn check_changeable(&self, name: &PolicyName) -> Result<(), Rejection> {
        check_not_root(name)?;
        // In Vault, a caller may write a policy that their own token has.
        if self.delegation().is_some_and(|delegation| self.state.manages_policy(delegation.request, name.as_str())) {
            return Ok(());
        }
        if self.has_requested_for_role(name) && !self.holds_root() && !self.state.is_unrestricted(self.token) {
            let why = "a login role got it at your request: another administrator must change it";
            return Err(self.write_denied("policy", name.as_str(), why));
        }
        // Once for all tokens: there may be many.
        let entities = self.state.areas.entities.principals_with(name);
        let has_by_entity = |token: &Token| self.state.holder_of(token).is_some_and(|holder| entities.contains(holder));
        self.check_not_held("policy", name.as_str(), |token| self.state.names_policy(token, name) || has_by_entity(token))?;
        let is_granted_by = |grants: &Grants| {
            grants.policies.contains(name) || grants.roles.iter().any(|role| self.state.role_has_policy(role, name))
        };
        self.check_not_in_logins("policy", name.as_str(), is_granted_by, entities.iter().cloned())
    }

    /// Rejects a change of a policy or role held by the caller's token or a related one: an ancestor, a descendant, or a token of
    /// a principal who controls, or is controlled by, the caller. Scans all live tokens, which is acceptable because policy
    /// writes are rare.
    fn check_not_held(&self, what: &str, name: &str, holds: impl Fn(&Token) -> bool) -> Result<(), Rejection> {
        if self.holds_root() {
            return Ok(());
        }
        if holds(self.token) {
            return Err(self.write_denied(
                what,
                name,
                "you cannot change a policy that you hold, unless you hold the policy root",
            ));
        }
        if self.state.is_unrestricted(self.token) {
            return Ok(());
        }
        let own = self.token;
        let controllers = self.state.controllers(own);
        let is_indirect = self.state.has_indirect_login(own);
        // Cached by name, because many tokens share few principals.
        let controlled = RefCell::new(BTreeMap::new());
        let is_controlled = |token: &Token| {
            let mut cache = controlled.borrow_mut();
            let controls = |name: &PrincipalName| {
                let find = || self.state.login_controllers(name).contains(&own.principal);
                cache.get(name).copied().unwrap_or_else(|| *cache.entry(name.clone()).or_insert_with(find))
            };
            self.state.lineage_principals(token).into_iter().any(controls)
        };
        let is_related = |token: &Token| {
            controllers.contains(&token.principal)
                || is_controlled(token)
                || self.state.lineage(token).any(|ancestor| ancestor.accessor == own.accessor)
                || self.state.lineage(own).any(|ancestor| ancestor.accessor == token.accessor)
        };
        for token in self.state.tokens().filter(|token| token.is_valid_at(self.context.stamp) && holds(token)) {
            if is_related(token) {
                let why = "it is held by a token with your name, or by a parent or child of your token: another administrator must \
                     change it";
                return Err(self.write_denied(what, name, why));
            }
            if is_indirect && self.state.may_manage_logins(token) {
                let why = "it is held by someone who controls logins by machine, certificate or issuer, and so could log in as you: a \
                     user must change it";
                return Err(self.write_denied(what, name, why));
            }
        }
        Ok(())
    }

    /// Like `check_not_held`, for what a future login would grant. `by_entity` lists the principals who get it through an entity.
    fn check_not_in_logins(
        &self,
        what: &str,
        name: &str,
        is_granted_by: impl Fn(&Grants) -> bool,
        by_entity: impl IntoIterator<Item = PrincipalName>,
    ) -> Result<(), Rejection> {
        if self.holds_root() || self.state.is_unrestricted(self.token) {
            return Ok(());
        }
        let own = &self.token.principal;
        let controllers = self.state.controllers(self.token);
        let identity = &self.state.identity;
        // `logins` covers users and machines. `controllers` also has principals of issuers and certificate roles.
        let by_own = controllers.iter().any(|who| next_login(identity, who).is_some_and(&is_granted_by));
        let grantees = logins(identity).filter(|(_, grants)| is_granted_by(grants)).map(|(who, _)| who);
        let is_related = |who: &PrincipalName| {
            controllers.contains(who)
                || self.state.login_controllers(who).contains(own)
                || self.state.resetters(who, None).contains(&own)
        };
        if by_own || grantees.chain(by_entity).any(|who| is_related(&who)) {
            let why = "it is granted by a login with your name, or with the name of a parent or child of your token: another \
                 administrator must change it";
            return Err(self.write_denied(what, name, why));
        }
        if self.state.may_gain_by_ldap(self.token, self.context.stamp, &is_granted_by) {
            let why = "one of your LDAP groups may grant it to you: log in through LDAP again, or ask another administrator to change \
                 it";
            return Err(self.write_denied(what, name, why));
        }
        Ok(())
    }

    pub(super) fn write_denied(&self, what: &str, name: &str, why: &str) -> Rejection {
        Rejection::Denied {
            principal: self.token.principal.to_string(),
            capability: "write".into(),
            subject: format!("{what} {name}"),
            environment: "the system".into(),
            why: why.into(),
        }
    }
}

fn observed(operation: Operation, subject: String) -> (Vec<Event>, CommandReply) {
    (vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done)
}

pub(super) fn check_not_root(name: &PolicyName) -> Result<(), Rejection> {
    if name.as_str() == ROOT {
        return Err(Rejection::invalid("the policy root cannot be changed"));
    }
    Ok(())
}

pub(super) fn check_counts(policies: &[PolicyName], roles: &[RoleName]) -> Result<(), Rejection> {
    if (policies.is_empty() && roles.is_empty()) || policies.len() > limits::TOKEN_POLICIES_MAX {
        return Err(Reason::NoPolicy { policies_max: limits::TOKEN_POLICIES_MAX as u64 }.into());
    }
    if roles.len() > limits::TOKEN_ROLES_MAX {
        return Err(Rejection::invalid(format!("a token has at most {} roles", limits::TOKEN_ROLES_MAX)));
    }
    Ok(())
}

fn check_rules(rules: &[Rule]) -> Result<(), Rejection> {
    if rules.len() > limits::POLICY_RULES_MAX {
        return Err(Rejection::invalid(format!("a policy has at most {} rules", limits::POLICY_RULES_MAX)));
    }
    rules.iter().try_for_each(|rule| rule.conditions.check())
}
