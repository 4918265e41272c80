//! The entities and groups of a namespace. Like its mounts and policies, they are stored under names that begin with that of the namespace.

use super::context::parse_id;
use node_domain::areas::entities::{Entities, Entry};
use node_domain::ids::PolicyName;
use std::sync::Arc;

/// Policies that are the same in every namespace.
const CLUSTER_WIDE: [&str; 2] = ["default", "root"];

/// The namespace of a request. A request without one sees all entries, under their stored names.
#[derive(Clone, Default)]
pub(super) struct Scope {
    prefix: String,
}

impl Scope {
    pub(super) fn new(namespace: Option<&str>) -> Scope {
        Scope { prefix: namespace.map(|name| format!("{name}/")).unwrap_or_default() }
    }

    /// The name under which an entity or group is stored.
    pub(super) fn stored_name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(super) fn stored_policy(&self, name: &str) -> String {
        if CLUSTER_WIDE.iter().any(|policy| name.eq_ignore_ascii_case(policy)) { name.to_owned() } else { self.stored_name(name) }
    }

    /// The name in the namespace, if the stored name or path belongs to it.
    pub(super) fn strip<'a>(&self, stored: &'a str) -> Option<&'a str> {
        stored.strip_prefix(&self.prefix)
    }

    /// The name that clients are shown.
    pub(super) fn local_name<'a>(&self, stored: &'a str) -> &'a str {
        self.strip(stored).unwrap_or(stored)
    }

    pub(super) fn local_policies<'a>(&self, policies: &'a [PolicyName]) -> Vec<&'a str> {
        policies.iter().map(|policy| self.local_name(policy.as_str())).collect()
    }

    /// Whether an entry belongs to the namespace. An alias belongs where its entity or group does.
    pub(super) fn contains(&self, entities: &Entities, entry: &Entry) -> bool {
        let owner = entry.alias().and_then(|alias| entities.entry(alias.of)).map_or(entry, |owner| &**owner);
        self.strip(owner.name()).is_some()
    }

    /// The entry of the namespace with this id, of whatever kind.
    pub(super) fn entry<'a>(&self, entities: &'a Entities, id: &str) -> Option<&'a Arc<Entry>> {
        entities.entry(parse_id(id)?).filter(|entry| self.contains(entities, entry))
    }

    /// The entity or group with this id.
    pub(super) fn by_id<'a>(&self, entities: &'a Entities, is_group: bool, id: &str) -> Option<&'a Arc<Entry>> {
        self.entry(entities, id).filter(|entry| if is_group { entry.group().is_some() } else { entry.entity().is_some() })
    }

    /// The entity or group that has this name in the namespace.
    pub(super) fn by_name<'a>(&self, entities: &'a Entities, is_group: bool, name: &str) -> Option<&'a Arc<Entry>> {
        entities.find(is_group, &self.stored_name(name)).filter(|entry| self.contains(entities, entry))
    }
}
