//! Resolves `group:NAME`, which stands for a group's members wherever a list of people is accepted.

use crate::areas::entities::{EntityId, Entry, GROUP_PREFIX};
use crate::ids::{PrincipalName, Stamp};
use crate::rejection::Rejection;
use crate::state::State;
use data_encoding::HEXLOWER;
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// The group with this name or id, or else the only one that an identity provider calls so.
    #[must_use]
    pub fn find_group(&self, name: &str) -> Option<&Arc<Entry>> {
        self.group_by_name_or_id(name).or_else(|| {
            let entities = &self.areas.entities;
            let wanted = name.to_lowercase();
            let aliases = entities.entries().filter_map(|entry| entry.alias());
            let mut matching = aliases.filter(|alias| alias.is_of_group && alias.name.to_lowercase() == wanted);
            matching.next().filter(|_| matching.next().is_none()).and_then(|alias| entities.entry(alias.of))
        })
    }

    /// The logins of a group's direct and indirect members. A provider's group has those who were in it at their last login.
    #[must_use]
    pub fn group_logins(&self, group: &Entry) -> BTreeSet<PrincipalName> {
        self.areas.entities.principals_below(vec![group.id])
    }

    /// The group that a list, written at `written`, refers to. A group that was created again under the same name is another one.
    pub(crate) fn referenced_group(&self, reference: &PrincipalName, written: Stamp) -> Option<&Arc<Entry>> {
        let group = self.group_by_name_or_id(reference.as_str().strip_prefix(GROUP_PREFIX)?)?;
        (group.created <= written).then_some(group)
    }

    /// Whether a login belongs to the group that a list, written at `written`, refers to.
    ///
    /// A membership does not apply if it comes from an alias that was changed later. Its author could have pointed it at a provider
    /// at which they can log in as anyone.
    pub(crate) fn is_referenced_member(&self, reference: &PrincipalName, written: Stamp, login: &PrincipalName) -> bool {
        let entities = &self.areas.entities;
        let Some(group) = self.referenced_group(reference, written) else { return false };
        let Some((entity, _)) = entities.entity_for(login) else { return false };
        entities.groups_of(entity.id).any(|(direct, _)| {
            (direct.id == group.id || entities.ancestor_groups(direct.id).contains(&group.id))
                && !self.has_newer_alias(direct, written)
        })
    }

    /// Whether a group's alias was added or changed after `since`.
    pub(crate) fn has_newer_alias(&self, group: &Entry, since: Stamp) -> bool {
        self.areas.entities.aliases_of(group.id).any(|(alias, _)| alias.updated > since)
    }

    /// How to show a reference that has a group's id instead of its name.
    pub(super) fn group_label(&self, reference: &str) -> Option<String> {
        let (_, group) = self.areas.entities.group(parse_id(reference.strip_prefix(GROUP_PREFIX)?)?)?;
        Some(format!("{GROUP_PREFIX}{}", group.name.replace(char::is_control, "")))
    }

    fn group_by_name_or_id(&self, name: &str) -> Option<&Arc<Entry>> {
        let entities = &self.areas.entities;
        entities.find(true, name).or_else(|| Some(entities.group(parse_id(name)?)?.0))
    }
}

/// How a stored list of people refers to a group: by its name, or by its id if the name is too long or has other characters than a
/// principal.
pub(super) fn reference_to(group: &Entry) -> Result<PrincipalName, Rejection> {
    let parse = |name: &str| PrincipalName::parse(&format!("{GROUP_PREFIX}{name}"));
    Ok(parse(group.name()).or_else(|_| parse(&HEXLOWER.encode(&group.id.0)))?)
}

/// Parses an id in 32 hexadecimal digits.
pub(super) fn parse_id(digits: &str) -> Option<EntityId> {
    HEXLOWER.decode(digits.as_bytes()).ok()?.try_into().ok().map(EntityId)
}
