//! Resolves a name to a person. Every command that takes a person uses this, so that all accept the same names.

use super::names::LoginNames;
use crate::areas::entities::EntityId;
use crate::areas::pipelines::PRINCIPAL_PREFIX;
use crate::identity::{Issuer, LoginSource};
use crate::ids::PrincipalName;
use crate::limits;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Most candidates that the error about an ambiguous name lists.
const CANDIDATES_MAX: usize = 5;

/// The person, machine or other principal that a name resolves to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundPerson {
    /// All logins of the person, or only one if the name was a principal that contains a slash.
    pub principals: BTreeSet<PrincipalName>,
    /// Their entity.
    pub entity: Option<EntityId>,
    /// How the name was matched.
    pub matched: NameMatch,
}

/// How far a name can be trusted to mean the person who was found, from most to least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameMatch {
    /// It is a principal.
    Principal,
    /// It is the name of an entity or an alias, an LDAP name, or an email address.
    Name,
    /// The user may have chosen it: a username, a full name, an address that is not verified, or a former name.
    SelfAsserted,
    /// It is a principal of an issuer or certificate role, but the state knows of no such login. It may be mistyped.
    Unseen,
}

impl State {
    /// The person with this principal, entity name, alias name, email address, username or full name. Only principals are case-sensitive.
    ///
    /// # Errors
    /// If the name is ambiguous. The error lists the candidates, so the caller's permission must be checked first.
    pub fn find_person(&self, name: &str) -> Result<Option<FoundPerson>, Rejection> {
        let name = name.trim();
        if name.is_empty() || name.len() > limits::ENTITY_NAME_BYTES_MAX {
            return Ok(None);
        }
        let principal = PrincipalName::parse(name).ok();
        if let Some(found) = principal.as_ref().and_then(|principal| self.find_by_principal(principal)) {
            return Ok(Some(found));
        }
        let mut found = self.find_by_other_name(name)?;
        // Token creators can choose any principal name, so a token's name is added to the match and never replaces a person.
        if let Some(principal) = principal.filter(|principal| self.tokens_named(principal).next().is_some()) {
            let token_only = || FoundPerson { principals: BTreeSet::new(), entity: None, matched: NameMatch::Principal };
            found.get_or_insert_with(token_only).principals.insert(principal);
        }
        Ok(found)
    }

    /// Like `find_person`, but fails if there is no match.
    ///
    /// # Errors
    /// If the name is unknown or ambiguous.
    pub fn person_named(&self, name: &str) -> Result<FoundPerson, Rejection> {
        self.find_person(name)?.ok_or_else(|| FoundPerson::unknown(name))
    }

    /// Like `person_named`, for a command that gives the person a permission or a duty.
    ///
    /// # Errors
    /// If the name is unknown or ambiguous, or is one that users can choose themselves.
    pub fn person_to_trust(&self, name: &str) -> Result<FoundPerson, Rejection> {
        let found = self.person_named(name)?;
        if found.matched == NameMatch::SelfAsserted {
            return Err(Rejection::invalid(format!(
                "users can choose the name {name:?} themselves: name this person by a verified email address, or as {}",
                self.describe_person(&found)
            )));
        }
        Ok(found)
    }

    /// The person behind an entity's name or any name of its logins. Unlike `find_person`, it ignores users without an entity.
    ///
    /// # Errors
    /// If the name is ambiguous.
    pub fn find_entity(&self, name: &str) -> Result<Option<FoundPerson>, Rejection> {
        if let Some(entry) = self.areas.entities.find(false, name) {
            return Ok(Some(self.person_for_entity(entry.id, NameMatch::Name)));
        }
        let by_principal = PrincipalName::parse(name).ok().and_then(|principal| self.areas.entities.entity_for(&principal));
        match by_principal {
            Some((entry, _)) => Ok(Some(self.person_for_entity(entry.id, NameMatch::Principal))),
            None => self.at_most_one(name, self.candidates(name).into_iter().filter(|found| found.entity.is_some()).collect()),
        }
    }

    fn find_by_principal(&self, principal: &PrincipalName) -> Option<FoundPerson> {
        let entities = &self.areas.entities;
        let entity = entities.entity_for(principal).map(|(entry, _)| entry.id);
        let is_pipeline = |name: &str| self.areas.pipelines.all().any(|pipeline| pipeline.name.as_str() == name);
        let matched = match self.identity.login_source(principal) {
            Some(LoginSource::User(_)) => return Some(self.person_for_login(principal, NameMatch::Principal)),
            _ if !principal.as_str().contains('/') => return entity.map(|id| self.person_for_entity(id, NameMatch::Principal)),
            _ if entity.is_some() || self.areas.people.profile(principal).is_some() => NameMatch::Principal,
            Some(LoginSource::Machine(_)) => NameMatch::Principal,
            Some(_) if self.tokens_named(principal).next().is_some() => NameMatch::Principal,
            Some(_) => NameMatch::Unseen,
            None if principal.as_str().strip_prefix(PRINCIPAL_PREFIX).is_some_and(is_pipeline) => NameMatch::Principal,
            None => return None,
        };
        Some(FoundPerson { principals: [principal.clone()].into(), entity, matched })
    }

    fn find_by_other_name(&self, name: &str) -> Result<Option<FoundPerson>, Rejection> {
        let mut candidates = self.candidates(name);
        let Some(entry) = self.areas.entities.find(false, name) else { return self.at_most_one(name, candidates) };
        // An entity with this name must not hide another person who has it.
        let named = self.person_for_entity(entry.id, NameMatch::Name);
        if named.principals.is_empty() {
            return Ok(self.at_most_one(name, candidates)?.or(Some(named)));
        }
        candidates.retain(|other| other.entity != named.entity && other.matched == NameMatch::Name);
        candidates.insert(0, named);
        self.at_most_one(name, candidates)
    }

    /// Everyone who has this name. It looks at all people.
    fn candidates(&self, name: &str) -> Vec<FoundPerson> {
        let wanted = name.trim().to_lowercase();
        let by_login = self.personal_logins().filter_map(|(principal, names)| {
            let matched = self.match_of(&principal, &names, &wanted)?;
            Some(self.person_for_login(&principal, matched))
        });
        // An alias can be written before its first login. At an AppRole mount its name is a credential.
        let mounts = self.auth_mounts().into_iter().filter(|mount| crate::state::has_groups(&mount.kind));
        let aliases = mounts.filter_map(|mount| self.areas.entities.alias_at(false, &mount.accessor(), &wanted));
        let by_alias = aliases.map(|(_, alias)| self.person_for_entity(alias.of, NameMatch::Name));
        let mut people: BTreeMap<(Option<EntityId>, Option<PrincipalName>), FoundPerson> = BTreeMap::new();
        for found in by_login.chain(by_alias) {
            let matched = found.matched;
            let existing = people.entry((found.entity, found.principals.first().cloned())).or_insert(found);
            existing.matched = existing.matched.min(matched);
        }
        people.into_values().collect()
    }

    fn match_of(&self, principal: &PrincipalName, names: &LoginNames<'_>, wanted: &str) -> Option<NameMatch> {
        let is_wanted = |name: &str| !name.is_empty() && name.to_lowercase() == wanted;
        let is_display_name =
            || wanted.ends_with(')') && self.display_name(principal.as_str()).is_some_and(|display| is_wanted(&display));
        let has_trusted_email = !names.email.is_empty() && !names.is_unverified;
        let is_ldap = || self.issuer_of(principal).is_some_and(Issuer::is_ldap);
        if is_wanted(names.account) || (has_trusted_email && is_wanted(names.email)) {
            Some(NameMatch::Name)
        } else if is_wanted(names.username) {
            Some(if is_ldap() { NameMatch::Name } else { NameMatch::SelfAsserted })
        } else if is_display_name() {
            Some(if has_trusted_email || is_ldap() { NameMatch::Name } else { NameMatch::SelfAsserted })
        } else {
            (is_wanted(names.email) || is_wanted(names.full_name) || names.former.iter().any(|name| is_wanted(name)))
                .then_some(NameMatch::SelfAsserted)
        }
    }

    fn at_most_one(&self, name: &str, mut candidates: Vec<FoundPerson>) -> Result<Option<FoundPerson>, Rejection> {
        if candidates.len() <= 1 {
            return Ok(candidates.pop());
        }
        let listed: Vec<String> = candidates.iter().take(CANDIDATES_MAX).map(|found| self.describe_person(found)).collect();
        Err(Rejection::invalid(format!(
            "{name:?} is ambiguous: it is a name of {} people. Name one by its principal, or link them if they are one person: {}",
            candidates.len(),
            listed.join("; ")
        )))
    }

    /// A name that selects the person for certain, and who that is.
    fn describe_person(&self, found: &FoundPerson) -> String {
        let Some(principal) = found.principals.first() else {
            return found
                .entity
                .and_then(|id| self.areas.entities.entry(id))
                .map(|entry| entry.name().to_owned())
                .unwrap_or_default();
        };
        self.display_name(principal.as_str())
            .map_or_else(|| principal.to_string(), |display| format!("{principal}, who is {display}"))
    }

    fn person_for_login(&self, principal: &PrincipalName, matched: NameMatch) -> FoundPerson {
        let entity = self.areas.entities.entity_for(principal).map(|(entry, _)| entry.id);
        FoundPerson { principals: self.areas.entities.all_logins_of(principal), entity, matched }
    }

    fn person_for_entity(&self, id: EntityId, matched: NameMatch) -> FoundPerson {
        FoundPerson { principals: self.areas.entities.principals_below(vec![id]), entity: Some(id), matched }
    }
}

impl FoundPerson {
    /// The error for a name that nobody has.
    #[must_use]
    pub fn unknown(name: &str) -> Rejection {
        Rejection::missing(ObjectKind::Person, limits::truncate(name.trim().to_owned(), limits::ENTITY_NAME_BYTES_MAX))
    }
}
