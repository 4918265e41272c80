//! The two-person rule: which principals are different people, and whose approval counts.
//!
//! `control` finds everyone who may act in a name, `table` says which of their links count for a purpose, `ties` compares two
//! parties by it, and `wording` explains the result. `verdict` has the one function that decides whether an approval counts.

mod admissions;
mod control;
mod owners;
mod provider;
mod reviewer;
mod splits;
mod table;
mod ties;
mod verdict;
mod wording;
mod workload;

pub use control::{Controller, Party};
pub(crate) use splits::confirm_split;
pub use table::{Link, Meeting, Purpose, Row, TIES};
pub use ties::Tie;
pub(crate) use verdict::{ApprovalKind, ApprovalRequest, Assurance};

use crate::areas::pipelines::PRINCIPAL_PREFIX;
use crate::decide::{RequestContext, SYSTEM_PRINCIPAL};
use crate::event::Event;
use crate::identity::{Grants, IdentityState, Issuer, LoginSource, PERSON, jwt_principal, machine_principal, user_principal};
use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::limits;
use crate::policy::{Capability, ROOT};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token};
use std::collections::BTreeSet;

/// Adds the records of how a decision changes admissions, and of the logins that it links or unlinks.
pub(super) fn record_effects(ctx: &RequestContext<'_>, events: &mut Vec<Event>) -> Result<(), Rejection> {
    let logins = splits::edited_logins(ctx.state, events);
    let workloads = admissions::affected(ctx, events, &logins);
    if logins.is_empty() && workloads.is_empty() {
        return Ok(());
    }
    let after = ctx.state.after_events(events, ctx.context.stamp, &ctx.token.principal)?;
    let updates = admissions::updates(ctx, events, &after, &workloads);
    events.extend(updates.into_iter().chain(splits::records(ctx, &after, &logins)?));
    events.extend(owners::records(ctx, &after, &logins)?);
    Ok(())
}

impl RequestContext<'_> {
    /// Whether the caller has the root token, or a child of it in the same name. Merely holding the policy `root` is not enough.
    pub(crate) fn is_root_token(&self) -> bool {
        self.state.lineage_principals(self.token).into_iter().all(is_root) && self.holds_root()
    }
}

impl State {
    /// What a request records about its token: the creator chain and the authors of provider changes behind it, excluding its own name.
    #[must_use]
    pub fn recorded_creators(&self, token: &Token) -> Vec<PrincipalName> {
        let mut creators = self.creator_chain(token);
        creators.extend(self.provider_authors(token).into_iter().cloned());
        creators.into_iter().filter(|creator| *creator != token.principal).collect()
    }

    /// Everyone in a token's creator chain, under all their login names.
    pub(crate) fn controllers(&self, token: &Token) -> BTreeSet<PrincipalName> {
        self.with_all_logins(&self.creator_chain(token))
    }

    /// Whether a person's child token has a policy for approving that their login has lost, as by leaving a group. A token of
    /// an earlier release keeps such a policy, because it does not record which ones it inherited.
    pub(crate) fn has_outlived_approval(&self, token: &Token) -> bool {
        let Some(login) = self.lineage(token).skip(1).last() else { return false };
        let approves = |name: &&PolicyName| {
            let rules = self.policy(name).map(|policy| policy.native_rules()).unwrap_or_default();
            rules.iter().any(|rule| !rule.deny && rule.capabilities.has(Capability::Approve))
        };
        login.login.is_auth_method()
            && login.principal == token.principal
            && token.policies.iter().filter(approves).any(|name| !self.has_policy(login, name))
            && !(self.has_root(login) || self.is_unrestricted(login))
    }

    /// Like `controllers`, for a future login of this principal.
    pub(crate) fn login_controllers(&self, principal: &PrincipalName) -> BTreeSet<PrincipalName> {
        self.with_all_logins(&self.with_creators(vec![principal]))
    }

    /// The principals named on a token and its ancestors and, transitively, the creators of those users and machines.
    pub(crate) fn creator_chain(&self, token: &Token) -> BTreeSet<PrincipalName> {
        self.with_creators(self.lineage_principals(token))
    }

    /// Expands principals to all logins of their entities. The creators of those other logins are not added: they do not control
    /// this token.
    fn with_all_logins(&self, people: &BTreeSet<PrincipalName>) -> BTreeSet<PrincipalName> {
        people.iter().flat_map(|name| self.areas.entities.all_logins_of(name)).collect()
    }

    fn with_creators<'a>(&'a self, mut pending: Vec<&'a PrincipalName>) -> BTreeSet<PrincipalName> {
        let mut found = BTreeSet::new();
        while let Some(name) = pending.pop().filter(|_| found.len() < limits::CONTROLLERS_MAX) {
            if found.insert(name.clone()) {
                pending.extend(direct_creators(self, name));
            }
        }
        found
    }

    /// Whether the token derives from a certificate, issuer or machine login, so that the state cannot tell which person is
    /// behind it (expired secret ids are forgotten). It may be anyone who manages logins.
    pub(crate) fn has_indirect_login(&self, token: &Token) -> bool {
        let by_login = |token: &Token| matches!(token.login, Login::Certificate | Login::Jwt | Login::Machine);
        self.lineage(token).any(by_login) || self.creator_chain(token).iter().any(is_indirect_principal)
    }

    /// Whether the token has the root policy, directly or through a role.
    #[must_use]
    pub fn has_root(&self, token: &Token) -> bool {
        // Entities cannot have root.
        PolicyName::parse(ROOT).is_ok_and(|root| self.names_policy(token, &root))
    }

    /// Whether the token has the policy directly, or through a role or its entity.
    pub(crate) fn has_policy(&self, token: &Token, name: &PolicyName) -> bool {
        self.names_policy(token, name) || self.policies_by_entity(token).contains(name)
    }

    /// Whether the token has the policy directly or through a role.
    pub(crate) fn names_policy(&self, token: &Token, name: &PolicyName) -> bool {
        self.own_policies(token).contains(name) || token.roles.iter().any(|role| self.role_has_policy(role, name))
    }

    /// Whether the next LDAP login of the token's holder may get grants that match `is_granted_by`.
    ///
    /// Only the LDAP server knows their groups. A valid LDAP login token has the policies of all roles that matched then, so only
    /// roles changed since are considered. Without such a token, any group role may match.
    pub(crate) fn may_gain_by_ldap(&self, token: &Token, now: Stamp, is_granted_by: impl Fn(&Grants) -> bool) -> bool {
        let own: BTreeSet<_> = [Some(&token.principal), self.holder_of(token)].into_iter().flatten().cloned().collect();
        self.with_all_logins(&own).iter().any(|who| {
            let base = match self.identity.login_source(who) {
                Some(LoginSource::Issuer(base)) if base.is_ldap() => base,
                _ => return false,
            };
            let is_other_user = |(claim, wanted): (&String, &String)| {
                claim == PERSON && jwt_principal(&base.name, wanted).is_ok_and(|principal| principal != *who)
            };
            let may_apply = |role: &&Issuer| {
                role.keys == base.keys && is_granted_by(&role.grants) && !role.bound_claims.iter().any(is_other_user)
            };
            let Some(changed) = self.identity.issuers().filter(may_apply).map(|role| role.updated).max() else { return false };
            let is_login = |token: &&Token| token.login.is_auth_method() && token.principal == *who && token.is_valid_at(now);
            self.tokens().filter(is_login).map(|token| token.created).max().is_none_or(|last| last < changed)
        })
    }

    /// Whether any of a token's rules allows managing logins, ignoring conditions and deny rules.
    pub(crate) fn may_manage_logins(&self, token: &Token) -> bool {
        if token.is_scoped() {
            return false;
        }
        let grants = self.grants_of(token);
        let mut rules = grants.policies().flat_map(|policy| &policy.rules);
        rules.any(|rule| !rule.deny && rule.capabilities.has(Capability::Identities))
            || grants.vault_policies().filter_map(|name| self.areas.acl.get(name)).any(|policy| policy.controls_logins())
    }
}

/// Whether this is the name of the root token, or of the cluster itself.
fn is_root(name: &PrincipalName) -> bool {
    [ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str())
}

/// Whether this is a machine, certificate, JWT or pipeline principal, for which the state cannot tell which person logs in.
fn is_indirect_principal(principal: &PrincipalName) -> bool {
    ["machine/", "cert/", "jwt/", PRINCIPAL_PREFIX].iter().any(|prefix| principal.as_str().starts_with(prefix))
}

/// The creators of this user or machine, and of the machine's secret ids. A confirmed user is independent of their creator.
fn direct_creators<'a>(state: &'a State, principal: &PrincipalName) -> BTreeSet<&'a PrincipalName> {
    let identity = &state.identity;
    let created = match identity.login_source(principal) {
        Some(LoginSource::Machine(machine)) => {
            let secret_ids = identity.secret_ids_of(&machine.name).map(|secret| (&secret.created_by, secret.created));
            secret_ids.chain([(&machine.created_by, machine.created)]).collect()
        }
        Some(LoginSource::User(user)) if state.confirmed_at(principal).is_none() => vec![(&user.created_by, user.created)],
        _ => Vec::new(),
    };
    let mut creators = BTreeSet::new();
    for (mut by, mut at) in created {
        creators.insert(by);
        // What a user created before being confirmed may be the work of their inviter.
        while state.confirmed_at(by).is_some_and(|confirmed| at < confirmed)
            && let Some(LoginSource::User(user)) = identity.login_source(by)
            && user.created < at
        {
            by = &user.created_by;
            at = user.created;
            creators.insert(by);
        }
    }
    creators
}

/// The grants of this principal's next login; `None` if the state shows that it cannot log in.
pub(crate) fn next_login<'a>(identity: &'a IdentityState, principal: &PrincipalName) -> Option<&'a Grants> {
    match identity.login_source(principal)? {
        LoginSource::User(user) => (!user.disabled).then_some(&user.grants),
        LoginSource::Machine(machine) => identity.secret_ids_of(&machine.name).next().map(|_| &machine.grants),
        LoginSource::CertRole(role) => Some(&role.grants),
        LoginSource::Issuer(issuer) => Some(&issuer.grants),
    }
}

/// Every user and machine that can log in, with its grants.
pub(super) fn logins(identity: &IdentityState) -> impl Iterator<Item = (PrincipalName, &Grants)> {
    let users = identity.users().map(|user| (user_principal(&user.name), &user.grants));
    users.chain(identity.machines().map(|machine| (machine_principal(&machine.name), &machine.grants)))
}
