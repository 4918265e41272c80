//! Matches the users that a provider has sent by SCIM with the logins at its mount.

use super::State;
use crate::areas::entities::Alias;
use crate::areas::offboarding::Leaver;
use crate::areas::scim::{LoginKeys, MatchKind, ScimConnection, ScimUser};
use crate::identity::{Issuer, jwt_principal};
use crate::ids::PrincipalName;
use crate::token::Token;
use std::collections::BTreeSet;

/// The people whom a user may mean.
#[derive(Clone, Debug, Default)]
pub(crate) struct Matches {
    /// Each is another person.
    pub(crate) people: Vec<Leaver>,
    /// Another active user matches one of them equally well.
    pub(crate) is_contested: bool,
}

/// A login, or an alias that has none yet.
struct Candidate<'a> {
    kind: MatchKind,
    keys: LoginKeys<'a>,
    person: Leaver,
}

impl State {
    /// The provider's token, unless it has expired or was revoked.
    #[must_use]
    pub fn scim_token(&self, connection: &ScimConnection) -> Option<&Token> {
        self.token_by_accessor(&connection.token).filter(|token| self.is_active_at(token, self.stamp))
    }

    /// The enabled logins of people at this mount whom no user matches, so that the provider cannot report that they have left.
    #[must_use]
    pub fn logins_without_scim(&self, mount: &str) -> Vec<&PrincipalName> {
        let scim = &self.areas.scim;
        let roles = self.roles_at(mount);
        // A principal may have a hash in place of its subject, so subjects cannot be looked up among the users.
        let by_subject = |user: &ScimUser| principals_with_subject(&roles, &user.attributes.external_id);
        let covered: BTreeSet<PrincipalName> = scim.listed_from(mount, 0).flat_map(by_subject).collect();
        let is_covered = |login: &PrincipalName| {
            covered.contains(login) || scim.matching(mount, self.login_keys(login)).iter().any(|(_, user)| !user.is_deleted)
        };
        let logins = self.areas.people.profiles().filter(|profile| profile.provider == mount).map(|profile| &profile.principal);
        logins.filter(|login| self.can_log_in(login) && !is_covered(login)).collect()
    }

    /// The enabled logins whose departure a provider can report: a user matches them, at a mount whose token is valid.
    #[must_use]
    pub fn logins_with_scim(&self) -> BTreeSet<&PrincipalName> {
        let mut covered = BTreeSet::new();
        for connection in self.areas.scim.connections().filter(|connection| self.scim_token(connection).is_some()) {
            let unmatched: BTreeSet<&PrincipalName> = self.logins_without_scim(&connection.mount).into_iter().collect();
            let profiles = self.areas.people.profiles().filter(|profile| profile.provider == connection.mount);
            let logins = profiles.map(|profile| &profile.principal);
            covered.extend(logins.filter(|login| self.can_log_in(login) && !unmatched.contains(login)));
        }
        covered
    }

    /// The people whom a user means: by the external id, or else by the best of its names and addresses. `was_active` says whether
    /// the user was active until now. If not, an active user who matches equally well has taken over the login.
    pub(crate) fn people_matching(&self, user: &ScimUser, was_active: bool) -> Matches {
        let mut candidates = self.candidates_by_id(user);
        if candidates.is_empty() {
            candidates = self.candidates_by_name(user);
        }
        let best_other = |candidate: &Candidate<'_>| {
            let others = self.areas.scim.matching(&user.mount, candidate.keys).into_iter();
            let others = others
                .filter(|(kind, other)| other.id != user.id && (other.deactivation.is_none() || *kind == MatchKind::ExternalId));
            others.map(|(kind, _)| kind).min().filter(|_| candidate.kind != MatchKind::ExternalId)
        };
        candidates.retain(|own| best_other(own).is_none_or(|other| own.kind < other || (own.kind == other && was_active)));
        let best = candidates.iter().map(|candidate| candidate.kind).min();
        candidates.retain(|candidate| Some(candidate.kind) == best);
        let is_contested = candidates.iter().any(|candidate| best_other(candidate) == best);
        Matches { people: distinct_people(candidates), is_contested }
    }

    fn candidates_by_id(&self, user: &ScimUser) -> Vec<Candidate<'_>> {
        let id = &user.attributes.external_id;
        let is_known = |login: &PrincipalName| {
            self.areas.entities.alias_for(login).is_some() || self.areas.people.profile(login).is_some() || self.has_tokens(login)
        };
        let mut logins = principals_with_subject(&self.roles_at(&user.mount), id);
        logins.retain(is_known);
        // One subject is one person, whichever roles they use.
        let principals: BTreeSet<PrincipalName> = logins.iter().flat_map(|login| self.leaver(login).principals).collect();
        let entity = logins.iter().find_map(|login| self.leaver(login).entity);
        let by_subject = (!logins.is_empty()).then_some(Leaver { principals, entity });
        let by_alias = self.alias_named(&user.mount, id).map(|alias| self.owner_of_alias(alias));
        let candidate = |person| Candidate { kind: MatchKind::ExternalId, keys: LoginKeys::default(), person };
        by_subject.into_iter().chain(by_alias).map(candidate).collect()
    }

    /// Addresses have no index, so this compares each profile. Only a deactivation whose external id matches nobody gets here.
    fn candidates_by_name(&self, user: &ScimUser) -> Vec<Candidate<'_>> {
        let names: BTreeSet<String> = user.names().collect();
        let aliases: Vec<&Alias> = names.iter().filter_map(|name| self.alias_named(&user.mount, name)).collect();
        let is_named = |text: &str| names.iter().any(|name| name.eq_ignore_ascii_case(text)) || !text.is_ascii();
        let profiles = self.areas.people.profiles().filter(|profile| profile.provider == user.mount);
        let by_profile =
            profiles.filter(|profile| is_named(&profile.attributes.email) || is_named(subject_of(&profile.principal)));
        let logins =
            by_profile.map(|profile| &profile.principal).chain(aliases.iter().copied().flat_map(|alias| &alias.principals));
        let logins = logins.map(|login| (self.login_keys(login), self.leaver(login)));
        let unused = aliases.iter().copied().filter(|alias| alias.principals.is_empty());
        let unused = unused.map(|alias| (LoginKeys { account: &alias.name, ..LoginKeys::default() }, self.owner_of_alias(alias)));
        logins.chain(unused).filter_map(|(keys, person)| Some(Candidate { kind: user.match_kind(keys)?, keys, person })).collect()
    }

    /// An address that the provider marks as unverified is left out: anyone could have chosen it.
    fn login_keys<'a>(&'a self, login: &'a PrincipalName) -> LoginKeys<'a> {
        let stated = self.areas.people.profile(login).map(|profile| &profile.attributes);
        LoginKeys {
            subject: subject_of(login),
            account: self.areas.entities.alias_for(login).map_or("", |(_, alias)| &alias.name),
            email: stated.filter(|stated| stated.email_verified != Some(false)).map_or("", |stated| &stated.email),
        }
    }

    fn roles_at(&self, mount: &str) -> Vec<&Issuer> {
        self.identity.issuers().filter(|issuer| self.mount_of_role(issuer).is_some_and(|own| own.path == mount)).collect()
    }

    fn alias_named(&self, mount: &str, name: &str) -> Option<&Alias> {
        let mount = self.auth_mounts().into_iter().find(|own| own.path == mount)?;
        Some(self.areas.entities.alias_at(false, &mount.accessor(), name)?.1)
    }

    fn owner_of_alias(&self, alias: &Alias) -> Leaver {
        Leaver { principals: self.areas.entities.principals_below(vec![alias.of]), entity: Some(alias.of) }
    }
}

fn principals_with_subject(roles: &[&Issuer], subject: &str) -> Vec<PrincipalName> {
    roles.iter().filter(|_| !subject.is_empty()).filter_map(|role| jwt_principal(&role.name, subject).ok()).collect()
}

fn subject_of(login: &PrincipalName) -> &str {
    login.as_str().splitn(3, '/').nth(2).unwrap_or_default()
}

/// Joins the candidates that share an entity, a login or a subject.
fn distinct_people(candidates: Vec<Candidate<'_>>) -> Vec<Leaver> {
    let mut people: Vec<Candidate<'_>> = Vec::new();
    for candidate in candidates {
        let is_same = |other: &&mut Candidate<'_>| {
            (other.person.entity.is_some() && other.person.entity == candidate.person.entity)
                || !other.person.principals.is_disjoint(&candidate.person.principals)
                || (!other.keys.subject.is_empty() && other.keys.subject == candidate.keys.subject)
        };
        match people.iter_mut().find(is_same) {
            Some(other) => other.person.principals.extend(candidate.person.principals),
            None => people.push(candidate),
        }
    }
    people.into_iter().map(|candidate| candidate.person).collect()
}
