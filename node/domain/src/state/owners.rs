//! Who owns each route, store, connection, schedule, pipeline and proxy. Owners are recorded only here, from the records that write these objects.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::offboarding::{Item, ItemId, ItemKind, OwnerState, Ownership};
use crate::areas::pipelines::{PipelinesEvent, pipeline_path};
use crate::areas::proxies::{ProxiesEvent, proxy_path};
use crate::areas::stores::{RouteStep, StoreStep, StoresEvent, route_path, store_path};
use crate::event::Event;
use crate::ids::{PrincipalName, SecretPath};
use crate::rotation::{RotationEvent, Target};
use crate::secret::SecretType;

impl State {
    /// The name of an object's owner, which is empty if it is unknown, and the owner's status.
    #[must_use]
    pub fn owner_of(&self, item: &ItemId) -> (String, OwnerState) {
        let Some(ownership) = self.ownership(item) else { return (String::new(), OwnerState::Unknown) };
        let state = match ownership.is_owner_deleted {
            true => OwnerState::Deleted,
            false if self.is_principal_disabled(&ownership.owner) => OwnerState::Disabled,
            false => OwnerState::Active,
        };
        (ownership.owner.to_string(), state)
    }

    /// All objects that can have an owner.
    pub fn owned_objects(&self) -> impl Iterator<Item = Item> {
        ItemKind::OWNED.into_iter().flat_map(|kind| self.objects_of_kind(kind))
    }

    /// The owner and last editor of an object. For connections and schedules from earlier releases, the last writer is treated as
    /// the owner.
    pub(super) fn ownership(&self, item: &ItemId) -> Option<Ownership> {
        if let Some(recorded) = self.areas.offboarding.ownership(item) {
            return Some(recorded.clone());
        }
        let rotations = self.rotation.environment(item.environment.as_ref()?);
        match item.kind {
            ItemKind::Connection => Some(Ownership::new(&rotations.connections.get(item.name.as_str())?.updated_by)),
            ItemKind::Schedule => Some(Ownership::new(&rotations.schedules.get(&schedule_target(&item.name)?)?.updated_by)),
            _ => None,
        }
    }

    pub(super) fn objects_of_kind(&self, kind: ItemKind) -> Vec<Item> {
        if kind == ItemKind::Pipeline {
            let items = self.areas.pipelines.all().map(|pipeline| Item {
                id: ItemId::global(kind, &pipeline.name),
                subject: pipeline_path(pipeline.name.as_str()),
                is_active: !self.areas.offboarding.is_pipeline_paused(pipeline.name.as_str()),
                expires: None,
                detail: format!("gives {} jobs access to {}", pipeline.provider.word(), pipeline.environment),
            });
            return items.collect();
        }
        let mut items = Vec::new();
        for environment in self.environments.keys() {
            let stores = self.areas.stores.of(environment);
            let rotation = self.rotation.environment(environment);
            match kind {
                ItemKind::Route => items.extend(stores.routes.values().map(|route| Item {
                    id: ItemId::within(kind, environment, &route.name),
                    subject: route_path(route.name.as_str()),
                    is_active: !route.status.is_paused,
                    expires: None,
                    detail: format!("{} {}*, store {}", route.direction.word(), route.prefix, route.store),
                })),
                ItemKind::Store => items.extend(stores.stores.values().map(|store| Item {
                    id: ItemId::within(kind, environment, &store.name),
                    subject: store_path(store.name.as_str()),
                    is_active: !store.is_paused,
                    expires: None,
                    detail: store.options.get("endpoint").map_or(store.kind.word(), String::as_str).to_owned(),
                })),
                ItemKind::Connection => items.extend(rotation.connections.values().map(|connection| Item {
                    id: ItemId::within(kind, environment, &connection.name),
                    subject: connection.name.to_string(),
                    is_active: !connection.is_paused,
                    expires: None,
                    detail: format!("{} at {}", connection.kind.word(), connection.address),
                })),
                ItemKind::Schedule => items.extend(rotation.schedules.values().map(|schedule| Item {
                    id: ItemId::schedule(environment, &schedule.target),
                    subject: schedule.target.prefix().to_owned(),
                    is_active: true,
                    expires: None,
                    detail: match &schedule.outside {
                        Some(binding) => format!("sends values to connection {}", binding.connection),
                        None => "has no connection".to_owned(),
                    },
                })),
                ItemKind::Proxy => items.extend(self.areas.proxies.of(environment).map(|proxy| Item {
                    id: ItemId::within(kind, environment, &proxy.name),
                    subject: proxy_path(proxy.name.as_str()),
                    is_active: !proxy.is_paused,
                    expires: None,
                    detail: format!("sends {} to {}", self.proxy_secret_path(proxy), proxy.settings.origin),
                })),
                _ => {}
            }
        }
        items
    }

    /// Follows a record that writes or deletes an object, before that record is folded. An object without an owner goes to its writer.
    pub(super) fn track_owner(&mut self, event: &Event, actor: Option<&PrincipalName>) {
        let Some((item, exists)) = changed_object(event) else { return };
        let ownership = actor.filter(|_| exists).map(|actor| match self.ownership(&item) {
            Some(existing) if !existing.is_owner_deleted => Ownership { editor: actor.clone(), ..existing },
            _ => Ownership::new(actor),
        });
        self.areas.offboarding.set_ownership(&item, ownership, &mut self.digest);
        if item.kind == ItemKind::Pipeline {
            self.areas.offboarding.set_pipeline_paused(&item.name, false, &mut self.digest);
        }
    }

    pub(super) fn mark_owner_deleted(&mut self, principal: &PrincipalName) {
        for item in self.owned_objects().collect::<Vec<_>>() {
            if let Some(existing) = self.ownership(&item.id).filter(|existing| existing.owner == *principal) {
                let deleted = Ownership { is_owner_deleted: true, ..existing };
                self.areas.offboarding.set_ownership(&item.id, Some(deleted), &mut self.digest);
            }
        }
    }
}

/// The object that a record writes or deletes, and whether it exists afterwards.
pub(super) fn changed_object(event: &Event) -> Option<(ItemId, bool)> {
    use ItemKind as K;
    Some(match event {
        Event::Area(AreaEvent::Stores(event)) => match event {
            StoresEvent::Store { environment, step: step @ (StoreStep::Put | StoreStep::Deleted), store, .. } => {
                (ItemId::within(K::Store, environment, &store.name), *step == StoreStep::Put)
            }
            StoresEvent::Route {
                environment,
                step: step @ (RouteStep::Put | RouteStep::Deleted | RouteStep::Removed),
                route,
                ..
            } => (ItemId::within(K::Route, environment, &route.name), *step == RouteStep::Put),
            _ => return None,
        },
        Event::Area(AreaEvent::Pipelines(event)) => match event {
            PipelinesEvent::Put { pipeline, .. } => (ItemId::global(K::Pipeline, &pipeline.name), true),
            PipelinesEvent::Deleted { name, .. } => (ItemId::global(K::Pipeline, name), false),
            _ => return None,
        },
        Event::Area(AreaEvent::Proxies(event)) => match event {
            ProxiesEvent::Put { proxy, .. } => (ItemId::within(K::Proxy, &proxy.environment, &proxy.name), true),
            ProxiesEvent::Deleted { environment, name, .. } => (ItemId::within(K::Proxy, environment, name), false),
            _ => return None,
        },
        Event::Rotation(event) => match event {
            RotationEvent::ConnectionPut { environment, connection } => {
                (ItemId::within(K::Connection, environment, &connection.name), true)
            }
            RotationEvent::ConnectionDeleted { environment, name } => (ItemId::within(K::Connection, environment, name), false),
            RotationEvent::SchedulePut { environment, schedule } => (ItemId::schedule(environment, &schedule.target), true),
            RotationEvent::ScheduleDeleted { environment, target } => (ItemId::schedule(environment, target), false),
            _ => return None,
        },
        _ => return None,
    })
}

/// The reverse of [`ItemId::schedule`].
fn schedule_target(name: &str) -> Option<Target> {
    match name.strip_prefix("/type/") {
        Some(kind) => SecretType::parse(kind).ok().map(Target::Kind),
        None if name.ends_with('/') => Some(Target::Folder(name.to_owned())),
        None => SecretPath::parse(name).ok().map(Target::Secret),
    }
}
