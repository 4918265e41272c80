//! Operations of entities and groups (Vault's identity engine).
//!
//! Policies refer to them by system paths such as `entity/ana` and `group/ops`.

macro_rules! entities {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Create or change an entity: one identity for a person or program across auth methods.
            EntityPut = 360 "entity.put" Identities AccessChange Admin,
            /// Delete entities.
            EntityDelete = 361 "entity.delete" Identities AccessChange Admin,
            /// Merge several entities into one.
            EntityMerge = 362 "entity.merge" Identities AccessChange Admin,
            /// Show entities.
            EntityRead = 363 "entity.read" Identities Query Allowed,
            /// Record the alias under which a client logged in. Recorded by the node that handled the login.
            EntityMet = 364 "entity.met" nothing Progress Admin Replayed,
            /// Create or change a group of entities.
            GroupPut = 365 "group.put" Identities AccessChange Admin,
            /// Delete a group.
            GroupDelete = 366 "group.delete" Identities AccessChange Admin,
            /// Show groups.
            GroupRead = 367 "group.read" Identities Query Allowed,
            /// Update a user's external groups to those that the identity provider reported. Recorded by the node that handled the login.
            GroupSync = 620 "group.sync" nothing AccessChange Admin,
        }
    };
}
