//! Lists *holders*: users, machines, login roles, tokens and anything else that has permissions. Each is represented by the token
//! that it has, or that its next login would get.

use super::strings;
use node_domain::State;
use node_domain::areas::break_glass::Profile;
use node_domain::areas::entities::{Alias, EntityId};
use node_domain::areas::people::LoginProfile;
use node_domain::areas::pipelines::{PRINCIPAL_PREFIX, Pipeline};
use node_domain::identity::{CertRole, Grants, Issuer, LoginSource, Machine, SecretId, User, machine_principal, user_principal};
use node_domain::ids::{IdentityName, PolicyName, PrincipalName, Stamp};
use node_domain::token::{Login, Token};
use proto::v1;
use std::collections::BTreeMap;

/// What a holder's permissions come from.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    User(&'a User),
    Machine(&'a Machine),
    CertRole(&'a CertRole),
    Issuer(&'a Issuer),
    /// An external group, or an entity whose logins are not those of a user or machine.
    Alias(&'a Alias),
    Pipeline(&'a Pipeline),
    BreakGlass(&'a Profile),
    Token(&'a Token),
}

/// One identity with permissions.
pub(crate) struct Holder<'a> {
    pub(super) state: &'a State,
    pub(crate) source: Source<'a>,
    pub(crate) name: String,
    pub(super) token: Token,
}

/// Returns a holder for every way to obtain a token without already having one.
pub(crate) fn logins(state: &State) -> impl Iterator<Item = Holder<'_>> {
    let identity = state.identity();
    let areas = state.areas();
    let sources = (identity.users().map(Source::User))
        .chain(identity.machines().map(Source::Machine))
        .chain(identity.cert_roles().map(Source::CertRole))
        .chain(identity.issuers().map(Source::Issuer))
        .chain(areas.entities.entries().filter_map(|entry| entry.alias()).map(Source::Alias))
        .chain(areas.pipelines.all().map(|pipeline| Source::Pipeline(pipeline)))
        .chain(areas.break_glass.profiles().map(|profile| Source::BreakGlass(profile)));
    sources.flat_map(move |source| Holder::for_source(state, source))
}

/// The tokens that have not expired.
pub(crate) fn tokens(state: &State, now: Stamp) -> impl Iterator<Item = Holder<'_>> {
    state.tokens().filter(move |token| token.is_valid_at(now)).map(move |token| Holder::from_token(state, token))
}

/// The secret ids with which a machine can log in.
pub(crate) fn secret_ids<'a>(state: &'a State, machine: &'a Machine, now: Stamp) -> impl Iterator<Item = &'a SecretId> {
    state.identity().secret_ids_of(&machine.name).filter(move |secret| secret.expires.is_none_or(|end| now < end))
}

impl<'a> Holder<'a> {
    pub(crate) fn from_token(state: &'a State, token: &'a Token) -> Holder<'a> {
        Holder { state, source: Source::Token(token), name: token.principal.to_string(), token: token.clone() }
    }

    /// Returns the holders for `source`. Only an alias can have several.
    pub(super) fn for_source(state: &'a State, source: Source<'a>) -> Vec<Holder<'a>> {
        let named = |principal: &PrincipalName, grants: &Grants| {
            Some(Holder { state, source, name: principal.to_string(), token: state.login_token(Some(principal), grants)? })
        };
        let anyone = |name: &str, grants: &Grants| {
            Some(Holder { state, source, name: name.to_owned(), token: state.login_token(None, grants)? })
        };
        let grants_with = |policies: Vec<PolicyName>| Grants { policies, ..Grants::default() };
        let entities = &state.areas().entities;
        Vec::from_iter(match source {
            Source::User(user) => named(&user_principal(&user.name), &user.grants),
            Source::Machine(machine) => named(&machine_principal(&machine.name), &machine.grants),
            Source::CertRole(role) => anyone(role.name.as_str(), &role.grants),
            Source::Issuer(issuer) => anyone(issuer.name.as_str(), &issuer.grants),
            Source::Pipeline(pipeline) => {
                let policies = std::iter::once(pipeline.policy_name()).chain(pipeline.policies.iter().cloned()).collect();
                let networks = pipeline.networks.clone();
                let environments = vec![pipeline.environment.clone()];
                named(&pipeline.principal(), &Grants { networks, environments, ..grants_with(policies) })
            }
            Source::BreakGlass(profile) => anyone(profile.name.as_str(), &grants_with(profile.policies.clone())),
            Source::Token(token) => Some(Holder::from_token(state, token)),
            Source::Alias(alias) if alias.principals.is_empty() => entities
                .entry(alias.of)
                .and_then(|owner| anyone(owner.name(), &grants_with(Vec::from_iter(entities.policies_of(alias.of))))),
            Source::Alias(alias) => {
                let to_holder = |principal: &PrincipalName| match source_of(state, principal)? {
                    Source::CertRole(_) | Source::Issuer(_) => named(principal, &state.next_grants(principal)?),
                    _ => None,
                };
                return alias.principals.iter().filter_map(to_holder).collect();
            }
        })
    }

    pub(crate) fn kind(&self) -> v1::AccessKind {
        match self.source {
            Source::User(_) => v1::AccessKind::User,
            Source::Machine(_) => v1::AccessKind::Machine,
            Source::CertRole(_) => v1::AccessKind::CertRole,
            Source::Issuer(_) => v1::AccessKind::Issuer,
            Source::Alias(alias) if alias.is_of_group => v1::AccessKind::Group,
            Source::Alias(_) => v1::AccessKind::Entity,
            Source::Pipeline(_) => v1::AccessKind::Pipeline,
            Source::BreakGlass(_) => v1::AccessKind::BreakGlass,
            Source::Token(token) if token.login.is_auth_method() => v1::AccessKind::Session,
            Source::Token(_) => v1::AccessKind::Token,
        }
    }

    pub(crate) fn is_root(&self) -> bool {
        self.state.has_root(&self.token)
    }

    /// Why the identity cannot be used, if it is blocked.
    pub(crate) fn blocked_reason(&self) -> Option<v1::BlockedReason> {
        let state = self.state;
        let areas = self.state.areas();
        match self.source {
            Source::User(user) if user.disabled => Some(v1::BlockedReason::Disabled),
            Source::Alias(alias) if areas.entities.entity(alias.of).is_some_and(|(_, entity)| entity.disabled) => {
                Some(v1::BlockedReason::Disabled)
            }
            Source::Pipeline(pipeline) if areas.offboarding.is_pipeline_paused(pipeline.name.as_str()) => {
                Some(v1::BlockedReason::Paused)
            }
            _ if !self.has_principal() => None,
            _ if state.is_disabled(&self.token) => Some(v1::BlockedReason::Disabled),
            _ => state.suspension(&self.token, state.stamp()).map(|_| v1::BlockedReason::Suspended),
        }
    }

    /// Whether this is a login token with the same access as a new login of its user, machine or pipeline, so that it needs no
    /// separate inventory entry.
    pub(super) fn is_covered_by_login(&self) -> bool {
        let own = &self.token;
        let source = source_of(self.state, &own.principal).filter(|_| own.login.is_auth_method());
        source.into_iter().flat_map(|source| Holder::for_source(self.state, source)).any(|login| {
            let next = &login.token;
            (&next.principal, &next.policies, &next.roles) == (&own.principal, &own.policies, &own.roles)
                && (&next.terms.environments, &next.terms.networks) == (&own.terms.environments, &own.terms.networks)
                && login.has_mfa().is_none_or(|mfa| mfa == own.mfa)
                && login.blocked_reason() == self.blocked_reason()
        })
    }

    /// Whether its requests have a second factor; `None` if that depends on the login.
    pub(super) fn has_mfa(&self) -> Option<bool> {
        match self.source {
            Source::User(user) => (user.totp.is_some() || user.requires_totp).then_some(true),
            Source::BreakGlass(profile) => profile.require_mfa.then_some(true),
            Source::Alias(alias) if alias.is_of_group && !self.state.provider_proves_mfa(&alias.mount) => Some(false),
            Source::Alias(_) if !self.has_principal() => None,
            Source::Alias(_) | Source::Issuer(_) if self.issuer().is_some_and(|issuer| self.state.proves_mfa(issuer)) => None,
            _ => Some(self.token.mfa),
        }
    }

    pub(super) fn is_break_glass(&self) -> bool {
        matches!(self.source, Source::BreakGlass(_)) || self.state.areas().break_glass.origin_of(&self.token.accessor).is_some()
    }

    /// Returns its policies, each with how it is attached, such as directly or through a role or group.
    pub(super) fn policies(&self) -> BTreeMap<PolicyName, Vec<String>> {
        let state = self.state;
        let mut all = BTreeMap::<PolicyName, Vec<String>>::new();
        let mut add = |names: &[PolicyName], via: String| {
            names.iter().for_each(|name| all.entry(name.clone()).or_default().push(via.clone()))
        };
        match (self.source, state.restricting_grant(&self.token.accessor)) {
            (Source::Alias(_), _) if !self.has_principal() => {}
            (_, Some(incident)) => add(&self.token.policies, format!("break-glass request {}", incident.id())),
            _ => add(&self.token.policies, "direct".to_owned()),
        }
        if let Some(scope) = state.token_scope(&self.token) {
            let grants = state.grants_of(&self.token);
            let names: Vec<_> = grants.policies().map(|policy| policy.name.clone()).collect();
            add(&names, format!("parent token, {scope}"));
        }
        for role in self.token.roles.iter().filter_map(|name| state.role(name)) {
            add(&role.policies, format!("role {}", role.name));
        }
        for id in self.memberships() {
            if let Some((_, entity)) = state.areas().entities.entity(id) {
                add(&entity.policies, format!("entity {}", entity.name));
            } else if let Some((_, group)) = state.areas().entities.group(id) {
                add(&group.policies, format!("group {}", group.name));
            }
        }
        all
    }

    /// Returns how `policy` is attached, such as `direct`; empty if it is not.
    pub(crate) fn policy_sources(&self, policy: &str) -> Vec<String> {
        self.policies().into_iter().find(|(name, _)| name.as_str() == policy).map(|(_, sources)| sources).unwrap_or_default()
    }

    /// Builds the holder's inventory entry, without rules.
    pub(super) fn entry(&self) -> v1::AccessEntry {
        let state = self.state;
        let groups = self.memberships().into_iter().filter_map(|id| state.areas().entities.group(id));
        let mut entry = v1::AccessEntry {
            kind: self.kind().to_string(),
            name: self.name.clone(),
            policies: strings(self.policies().keys()),
            roles: strings(&self.token.roles),
            groups: groups.map(|(_, group)| group.name.clone()).chain(self.directory_groups()).collect(),
            conditions: self.conditions(),
            blocked: self.blocked_reason().map_or("", v1::BlockedReason::as_str).to_owned(),
            root: self.is_root(),
            administrator: state.is_administrative(&self.token),
            display_name: self.person().and_then(|who| state.display_name(who.as_str())).unwrap_or_default(),
            email: self.profile().map(|profile| profile.attributes.email.clone()).unwrap_or_default(),
            second_factor: self.provider_factor().map_or("", v1::SecondFactorState::as_str).to_owned(),
            ..Default::default()
        };
        let (created, by) = match self.source {
            Source::User(user) => {
                entry.second_factor = if user.totp.is_some() {
                    v1::SecondFactorState::Active
                } else if user.requires_totp {
                    v1::SecondFactorState::Required
                } else {
                    v1::SecondFactorState::Missing
                }
                .to_string();
                (user.created, &user.created_by)
            }
            Source::Machine(machine) => {
                entry.secret_ids = u32::try_from(secret_ids(state, machine, state.stamp()).count()).unwrap_or(u32::MAX);
                (machine.created, &machine.created_by)
            }
            Source::Token(token) if !token.login.is_auth_method() => {
                entry.accessor = token.accessor.to_string();
                entry.expires_at_ms = token.expires.map_or(0, Stamp::as_ms);
                (token.created, &token.created_by)
            }
            _ => return entry,
        };
        v1::AccessEntry { created_at_ms: created.as_ms(), created_by: by.to_string(), ..entry }
    }

    /// Describes the conditions for obtaining the holder's token, and for using it.
    fn conditions(&self) -> Vec<String> {
        let mut all = match self.source {
            Source::User(_) | Source::Machine(_) | Source::Token(_) => Vec::new(),
            Source::CertRole(role) => {
                let names = [strings(role.names()), role.common_names.clone()].concat();
                vec![format!("a client certificate for {}", names.join(" or "))]
            }
            Source::Issuer(issuer) => {
                let proof = if issuer.is_ldap() {
                    "an LDAP login".to_owned()
                } else if issuer.is_aws_iam() {
                    "an AWS IAM login".to_owned()
                } else {
                    format!("a JWT from {}", issuer.url)
                };
                std::iter::once(proof)
                    .chain(issuer.bound_claims.iter().map(|(claim, value)| format!("{claim} is {value}")))
                    .collect()
            }
            Source::Alias(alias) if alias.is_of_group => {
                vec![format!("{} reports membership of {}", self.provider(alias), alias.name)]
            }
            // The name of the alias may be a role id, which is a credential.
            Source::Alias(alias) => vec![format!("a login at {}", self.provider(alias))],
            Source::Pipeline(pipeline) => {
                let claims = pipeline.bound_claims.iter().map(|(claim, values)| format!("{claim} is {}", values.join(" or ")));
                std::iter::once(format!("a job of {}", pipeline.url)).chain(claims).collect()
            }
            Source::BreakGlass(profile) => {
                let approvers = strings(profile.approvers.iter().map(|approver| &approver.name)).join(", ");
                let request = format!("a request by {}", strings(&profile.requesters).join(" or "));
                let approvals = format!("{} approvals from {approvers}", profile.approvals);
                [request, approvals].into_iter().chain(profile.require_mfa.then(|| "mfa".to_owned())).collect()
            }
        };
        let networks = &self.token.terms.networks;
        all.extend((!networks.is_empty()).then(|| format!("address in {}", strings(networks).join(" or "))));
        all
    }

    /// The path of an alias's auth mount, or its accessor if the mount was disabled.
    fn provider(&self, alias: &Alias) -> String {
        let stored = self.profile().map(|profile| profile.provider.clone());
        let current = || self.state.auth_mount_path(&alias.mount).map(str::to_owned);
        stored.or_else(current).unwrap_or_else(|| alias.mount.clone())
    }

    /// Its entity or group, and the groups above that.
    fn memberships(&self) -> Vec<EntityId> {
        let own = match self.source {
            Source::Alias(alias) => Some(alias.of),
            _ => self.state.entity_of(&self.token).map(|(entry, _)| entry.id),
        };
        own.into_iter().flat_map(|id| std::iter::once(id).chain(self.state.areas().entities.ancestor_groups(id))).collect()
    }

    /// Returns the second factor status of interactive logins through an external identity provider, where that applies.
    fn provider_factor(&self) -> Option<v1::SecondFactorState> {
        let issuer = self.issuer().filter(|issuer| issuer.is_interactive())?;
        match (self.source, self.state.proves_mfa(issuer), self.profile()) {
            (Source::Alias(_), true, Some(profile)) if profile.attributes.mfa => Some(v1::SecondFactorState::Active),
            (Source::Alias(_), true, Some(_)) => Some(v1::SecondFactorState::Missing),
            (Source::Alias(_), ..) => Some(v1::SecondFactorState::Unknown),
            // Exclude LDAP group and user mappings, which only add policies and are not a way to log in.
            (Source::Issuer(_), false, _) if !issuer.is_ldap() || issuer.bound_claims.is_empty() => {
                Some(v1::SecondFactorState::Unknown)
            }
            _ => None,
        }
    }

    /// The groups of an LDAP user's last login.
    fn directory_groups(&self) -> Vec<String> {
        let profile = self.profile().filter(|_| self.issuer().is_some_and(Issuer::is_ldap));
        profile.and_then(|profile| profile.attributes.groups.clone()).unwrap_or_default()
    }

    fn issuer(&self) -> Option<&'a Issuer> {
        match self.source {
            Source::Issuer(issuer) => Some(issuer),
            _ => self.state.issuer_of(self.person()?),
        }
    }

    fn profile(&self) -> Option<&'a LoginProfile> {
        self.state.areas().people.profile(self.person()?)
    }

    fn person(&self) -> Option<&PrincipalName> {
        self.has_principal().then_some(&self.token.principal)
    }

    /// If false, the holder represents anyone who meets its conditions.
    fn has_principal(&self) -> bool {
        matches!(self.source, Source::Token(_)) || self.token.login != Login::Token
    }
}

fn source_of<'a>(state: &'a State, principal: &PrincipalName) -> Option<Source<'a>> {
    if let Some(name) = principal.as_str().strip_prefix(PRINCIPAL_PREFIX) {
        return state.areas().pipelines.get(&IdentityName::parse(name).ok()?).map(|pipeline| Source::Pipeline(pipeline));
    }
    Some(match state.identity().login_source(principal)? {
        LoginSource::User(user) => Source::User(user),
        LoginSource::Machine(machine) => Source::Machine(machine),
        LoginSource::CertRole(role) => Source::CertRole(role),
        LoginSource::Issuer(issuer) => Source::Issuer(issuer),
    })
}
