//! How the request path finds the configuration object that an edit changes.

use super::{ServiceContext, Transition};
use node_domain::State;
use node_domain::ids::{EnvironmentName, IdentityName};
use proto::edits::ObjectKind;
use proto::v1;
use std::collections::BTreeMap;
use zeroize::Zeroizing;

/// Callbacks into `node-areas`, which the API crates do not depend on.
#[derive(Clone, Copy)]
pub struct ObjectCatalog {
    pub find: fn(&ServiceContext, &State, ObjectKind, &ObjectKey) -> Option<StoredObject>,
    /// Adds to the report who gains, loses and retains access.
    pub report_access: fn(&Transition, &mut v1::EditReport),
}

/// The fields that identify an object.
#[derive(Clone)]
pub struct ObjectKey(pub BTreeMap<String, String>);

impl ObjectKey {
    pub fn get(&self, field: &str) -> &str {
        self.0.get(field).map_or("", String::as_str)
    }

    pub fn environment(&self) -> Option<EnvironmentName> {
        EnvironmentName::parse(self.get("environment")).ok()
    }

    pub fn identity(&self) -> Option<IdentityName> {
        IdentityName::parse(self.get("name")).ok()
    }
}

/// An encoded protobuf message. It may contain credentials.
pub struct StoredObject {
    pub message_name: &'static str,
    pub bytes: Zeroizing<Vec<u8>>,
}

impl StoredObject {
    pub fn encode<T: prost::Message>(message: &T) -> StoredObject {
        let message_name = std::any::type_name::<T>().rsplit("::").next().unwrap_or_default();
        StoredObject { message_name, bytes: message.encode_to_vec().into() }
    }
}
