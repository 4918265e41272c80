//! Entities and groups.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, entities_client::EntitiesClient, groups_client::GroupsClient};

service! {
    /// Entities: one identity for a person or program across all its logins.
    Entities as EntitiesClient, raw entities;
    calls {
        /// Creates an entity, or replaces its settings.
        put(PutEntityRequest) -> Entity;
        /// Shows an entity.
        get(EntityRequest) -> Entity;
        /// Lists entities by name, one page.
        list(ListEntitiesRequest) -> ListEntitiesResponse;
        /// Deletes an entity with its aliases.
        delete(EntityRequest) -> DeleteEntityResponse;
        /// Ties a login to an entity.
        link(LinkEntityRequest) -> Entity;
        /// Deletes the alias that ties a login to an entity.
        unlink(UnlinkEntityRequest) -> Entity;
        /// Merges other entities into one.
        merge(MergeEntitiesRequest) -> Entity;
        /// Lists logins that probably belong to one person, but are not linked.
        list_duplicates(ListDuplicatesRequest) -> ListDuplicatesResponse;
        /// Records that two likely duplicates are different people.
        mark_distinct(MarkDistinctRequest) -> MarkDistinctResponse;
    }
    streams {}
}

service! {
    /// Groups of entities.
    Groups as GroupsClient, raw groups;
    calls {
        /// Creates or replaces a group.
        put(PutGroupRequest) -> Group;
        /// Shows a group with its members.
        get(GroupRequest) -> Group;
        /// Lists groups by name, one page.
        list(ListGroupsRequest) -> ListGroupsResponse;
        /// Deletes a group.
        delete(GroupRequest) -> DeleteGroupResponse;
    }
    streams {}
}
