//! Matches the users that a provider has sent by SCIM with the logins at its mount.

use super::State;
use crate::areas::entities::Alias;
use crate::areas::offboarding::Leaver;
use crate::areas::scim::{LoginKeys, MatchKind, ScimConnection, ScimUser};
use crate::identity::{Issuer, jwt_principal};
use crate::ids::PrincipalName;
use crate::token::Token;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// A person for whom a user stands, or has stood.
#[derive(Clone, Debug)]
pub(crate) struct ScimMatch {
    pub(crate) person: Leaver,
    /// The most reliable attribute that names one of their logins.
    pub(crate) kind: MatchKind,
    /// Another active user matches that login too.
    pub(crate) is_shared: bool,
    /// That user matches it equally well.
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

    /// Whether someone who has seen this token, because they created it, has left.
    #[must_use]
    pub fn has_creator_left(&self, token: &Token) -> bool {
        let has_left = |name: &PrincipalName| self.areas.offboarding.left(name).is_some() || self.is_principal_disabled(name);
        self.lineage_principals(token).into_iter().filter(|name| **name != token.principal).any(has_left)
    }

    /// The enabled logins of people at this mount whom no user matches, so that the provider cannot report that they have left.
    #[must_use]
    pub fn logins_without_scim(&self, mount: &str) -> Vec<&PrincipalName> {
        let scim = &self.areas.scim;
        let roles = self.roles_at(mount);
        // A principal may have a hash in place of its subject, so subjects cannot be looked up among the users.
        let by_subject = |user: &ScimUser| principals_with_subject(&roles, &user.attributes.external_id);
        let covered = LazyCell::new(|| scim.listed_from(mount, 0).flat_map(by_subject).collect::<BTreeSet<PrincipalName>>());
        let is_covered = |login: &PrincipalName| {
            scim.matching(mount, self.login_keys(login)).iter().any(|(_, user)| !user.is_deleted) || covered.contains(login)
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

    /// Everyone whom a present or former attribute of the user names, best match first, unless an active user matches their login
    /// better. `was_active` says whether the user was active until now. If not, an equally good match is enough for the other user.
    pub(crate) fn people_matching(&self, user: &ScimUser, was_active: bool) -> Vec<ScimMatch> {
        let mut candidates = self.scim_candidates(user);
        candidates.sort_by_key(|candidate| candidate.kind);
        let mut people: Vec<(&str, ScimMatch)> = Vec::new();
        for Candidate { kind, keys, person } in candidates {
            let others = self.areas.scim.matching(&user.mount, keys).into_iter();
            let rival = others.filter(|(_, other)| is_other_active(other, user)).map(|(kind, _)| kind).min();
            let is_contested = rival == Some(kind) && kind != MatchKind::ExternalId;
            if rival.is_some_and(|rival| rival < kind) || (is_contested && !was_active) {
                continue;
            }
            // One subject is one person, whichever roles they use.
            let same = people.iter_mut().find(|(subject, other)| {
                (other.person.entity.is_some() && other.person.entity == person.entity)
                    || !other.person.principals.is_disjoint(&person.principals)
                    || (!subject.is_empty() && *subject == keys.subject)
            });
            match same {
                Some((_, other)) => other.person.principals.extend(person.principals),
                None => people.push((keys.subject, ScimMatch { person, kind, is_shared: rival.is_some(), is_contested })),
            }
        }
        people.into_iter().map(|(_, found)| found).collect()
    }

    /// Addresses have no index, so this compares each profile.
    fn scim_candidates(&self, user: &ScimUser) -> Vec<Candidate<'_>> {
        let names: BTreeSet<String> = user.names().collect();
        let former_ids: Vec<&String> = user.former_names.iter().filter(|name| !self.is_name_taken(user, name)).collect();
        let by_subject = self.logins_by_subject(user, &former_ids);
        let aliases: Vec<&Alias> = names.iter().filter_map(|name| self.alias_named(&user.mount, name)).collect();
        let is_named = |text: &str| names.iter().any(|name| name.eq_ignore_ascii_case(text)) || !text.is_ascii();
        let profiles = self.areas.people.profiles().filter(|profile| profile.provider == user.mount);
        let by_profile =
            profiles.filter(|profile| is_named(&profile.attributes.email) || is_named(subject_of(&profile.principal)));
        let mut logins: BTreeSet<&PrincipalName> = by_profile.map(|profile| &profile.principal).collect();
        logins.extend(aliases.iter().copied().flat_map(|alias| &alias.principals));
        let kind_of = |keys: LoginKeys<'_>| {
            let is_former = |id: &&String| id.eq_ignore_ascii_case(keys.subject) || id.eq_ignore_ascii_case(keys.account);
            let kind = user.match_kind(keys)?;
            Some(if former_ids.iter().any(is_former) { kind.min(MatchKind::FormerId) } else { kind })
        };
        let mut candidates = Vec::new();
        for (login, kind) in by_subject {
            let stored = self.areas.people.profile(&login).map(|profile| &profile.principal);
            let keys = stored.map(|login| self.login_keys(login)).unwrap_or_default();
            candidates.push(Candidate { kind, keys, person: self.leaver(&login) });
        }
        for login in logins {
            let keys = self.login_keys(login);
            candidates.extend(kind_of(keys).map(|kind| Candidate { kind, keys, person: self.leaver(login) }));
        }
        for alias in aliases.into_iter().filter(|alias| alias.principals.is_empty()) {
            let keys = LoginKeys { account: &alias.name, ..LoginKeys::default() };
            candidates.extend(kind_of(keys).map(|kind| Candidate { kind, keys, person: self.owner_of_alias(alias) }));
        }
        candidates
    }

    /// The known logins whose subject is the user's external id, or one of `former_ids`.
    fn logins_by_subject(&self, user: &ScimUser, former_ids: &[&String]) -> BTreeMap<PrincipalName, MatchKind> {
        let roles = self.roles_at(&user.mount);
        let former = former_ids.iter().flat_map(|id| principals_with_subject(&roles, id));
        let present = principals_with_subject(&roles, &user.attributes.external_id).into_iter();
        let logins = former.map(|login| (login, MatchKind::FormerId)).chain(present.map(|login| (login, MatchKind::ExternalId)));
        let is_known = |login: &PrincipalName| {
            self.areas.entities.alias_for(login).is_some() || self.areas.people.profile(login).is_some() || self.has_tokens(login)
        };
        logins.filter(|(login, _)| is_known(login)).collect()
    }

    /// Whether another active user has this name now.
    fn is_name_taken(&self, user: &ScimUser, name: &str) -> bool {
        let mut others = self.areas.scim.named(&user.mount, name).filter(|other| is_other_active(other, user));
        others.any(|other| other.attributes.keys().any(|key| key.to_lowercase() == name.to_lowercase()))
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

fn is_other_active(other: &ScimUser, user: &ScimUser) -> bool {
    other.id != user.id && other.deactivation.is_none()
}
