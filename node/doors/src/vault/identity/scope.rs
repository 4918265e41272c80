//! The entities and groups of a namespace. Like its mounts and policies, they are stored under names that begin with that of the namespace.

use super::context::id_of;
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
    pub(super) fn of(namespace: Option<&str>) -> Scope {
        Scope { prefix: namespace.map(|name| format!("{name}/")).unwrap_or_default() }
    }

    /// The name under which an entity or group is stored.
    pub(super) fn stored(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(super) fn stored_policy(&self, name: &str) -> String {
        if CLUSTER_WIDE.iter().any(|known| name.eq_ignore_ascii_case(known)) { name.to_owned() } else { self.stored(name) }
    }

    /// The name in the namespace, if the stored name or path belongs to it.
    pub(super) fn strip<'a>(&self, stored: &'a str) -> Option<&'a str> {
        stored.strip_prefix(&self.prefix)
    }

    /// The name that clients are shown.
    pub(super) fn local<'a>(&self, stored: &'a str) -> &'a str {
        self.strip(stored).unwrap_or(stored)
    }

    pub(super) fn local_policies<'a>(&self, policies: &'a [PolicyName]) -> Vec<&'a str> {
        policies.iter().map(|policy| self.local(policy.as_str())).collect()
    }

    /// Whether an entry belongs to the namespace. An alias belongs where its entity or group does.
    pub(super) fn has(&self, known: &Entities, entry: &Entry) -> bool {
        let owner = entry.alias().and_then(|alias| known.entry(alias.of)).map_or(entry, |owner| &**owner);
        self.strip(owner.name()).is_some()
    }

    /// The entry of the namespace with this id, of whatever kind.
    pub(super) fn entry<'a>(&self, known: &'a Entities, id: &str) -> Option<&'a Arc<Entry>> {
        known.entry(id_of(id)?).filter(|entry| self.has(known, entry))
    }

    /// The entity or group with this id.
    pub(super) fn by_id<'a>(&self, known: &'a Entities, is_group: bool, id: &str) -> Option<&'a Arc<Entry>> {
        self.entry(known, id).filter(|entry| if is_group { entry.group().is_some() } else { entry.entity().is_some() })
    }

    /// The entity or group that has this name in the namespace.
    pub(super) fn by_name<'a>(&self, known: &'a Entities, is_group: bool, name: &str) -> Option<&'a Arc<Entry>> {
        known.named(is_group, &self.stored(name)).filter(|entry| self.has(known, entry))
    }
}
