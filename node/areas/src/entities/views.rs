//! Converts entities and groups to API messages.

use node_domain::State;
use node_domain::areas::entities::{Alias, Entities, EntityId, Entry, Provider};
use node_domain::areas::people::LoginProfile;
use node_domain::identity::Attributes;
use node_domain::mount_names::APPROLE;
use node_services::api::people;
use proto::v1;
use std::collections::BTreeMap;
use uuid::Uuid;

pub(crate) struct Views<'a> {
    state: &'a State,
    entities: &'a Entities,
    /// The paths of auth mounts, by accessor.
    mounts: BTreeMap<String, String>,
}

impl Views<'_> {
    pub(crate) fn new(state: &State) -> Views<'_> {
        let mounts = state.auth_mounts().into_iter().map(|mount| (mount.accessor(), mount.path)).collect();
        Views { state, entities: &state.areas().entities, mounts }
    }

    pub(crate) fn entity(&self, entry: &Entry) -> Option<v1::Entity> {
        let entity = entry.entity()?;
        let logins = || self.entities.aliases_of(entry.id).flat_map(|(_, alias)| &alias.principals);
        Some(v1::Entity {
            name: entity.name.clone(),
            id: uuid(entry.id),
            policies: strings(&entity.policies),
            disabled: entity.disabled,
            metadata: entity.metadata.clone(),
            aliases: self.entities.aliases_of(entry.id).map(|(entry, alias)| self.entity_alias(entry, alias)).collect(),
            groups: self.parents(entry),
            effective_policies: strings(self.entities.policies_of(entry.id)),
            version: entry.version,
            created_at_ms: entry.created.as_ms(),
            updated_at_ms: entry.updated.as_ms(),
            last_used_at_ms: 0,
            warnings: Vec::new(),
            display_name: logins().find_map(|login| self.state.display_name(login.as_str())).unwrap_or_default(),
            profiles: logins().filter_map(|login| self.state.areas().people.profile(login)).map(profile).collect(),
        })
    }

    pub(crate) fn group(&self, entry: &Entry) -> Option<v1::Group> {
        let members = self.names(entry.group()?.entities.iter().copied());
        Some(v1::Group { display_names: people::display_names(self.state, &members), members, ..self.group_summary(entry)? })
    }

    /// A group without the names of its members.
    pub(super) fn group_summary(&self, entry: &Entry) -> Option<v1::Group> {
        let group = entry.group()?;
        let alias = self.entities.aliases_of(entry.id).next().map(|(_, alias)| v1::GroupAlias {
            name: alias.name.clone(),
            issuer: Provider::issuer_in(&alias.mount).unwrap_or_default().to_owned(),
            mount: self.mount(alias),
        });
        Some(v1::Group {
            name: group.name.clone(),
            id: uuid(entry.id),
            policies: strings(&group.policies),
            metadata: group.metadata.clone(),
            members: Vec::new(),
            display_names: BTreeMap::new(),
            member_count: u32::try_from(group.entities.len()).unwrap_or(u32::MAX),
            subgroups: self.names(group.groups.iter().copied()),
            parents: self.parents(entry),
            external: group.is_external,
            alias,
            version: entry.version,
            created_at_ms: entry.created.as_ms(),
            updated_at_ms: entry.updated.as_ms(),
        })
    }

    fn entity_alias(&self, entry: &Entry, alias: &Alias) -> v1::EntityAlias {
        let principals = strings(&alias.principals);
        // The name of an AppRole alias is its role id, which can be enough to log in. Show the principals instead.
        let name = if alias.mount.starts_with(APPROLE) { principals.concat() } else { alias.name.clone() };
        v1::EntityAlias { id: uuid(entry.id), mount: self.mount(alias), name, principals }
    }

    fn mount(&self, alias: &Alias) -> String {
        self.mounts.get(&alias.mount).cloned().unwrap_or_default()
    }

    fn parents(&self, entry: &Entry) -> Vec<String> {
        self.names(self.entities.groups_of(entry.id).map(|(parent, _)| parent.id))
    }

    fn names(&self, ids: impl Iterator<Item = EntityId>) -> Vec<String> {
        let mut names: Vec<String> = ids.filter_map(|id| Some(self.entities.entry(id)?.name().to_owned())).collect();
        names.sort();
        names
    }
}

fn profile(LoginProfile { principal, provider, attributes, updated, .. }: &LoginProfile) -> v1::LoginProfile {
    let Attributes { name, username, email, email_verified, groups, factors, mfa, .. } = attributes.clone();
    v1::LoginProfile {
        principal: principal.to_string(),
        provider: provider.clone(),
        name,
        username,
        email,
        email_verified,
        groups: groups.unwrap_or_default(),
        factors,
        mfa,
        updated_at_ms: updated.as_ms(),
    }
}

fn uuid(id: EntityId) -> String {
    Uuid::from_bytes(id.0).to_string()
}

fn strings(items: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}
