//! Checks the risks of an edit whose own method a gRPC or REST client calls. Vault's API has no way to accept one, and is not checked.

use super::report::{self, Subject};
use super::schema::Schema;
use crate::descriptors::{self, PACKAGE};
use bytes::Bytes;
use node_services::request::{Edit, ServiceContext, Transition};
use prost_reflect::DynamicMessage;
use proto::edits::{OBJECTS, ObjectMethods};
use proto::v1;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

/// The methods that are edits, each with its kind of object, by their gRPC path.
static METHODS: LazyLock<HashMap<String, (&'static str, &'static ObjectMethods)>> = LazyLock::new(|| {
    let methods = OBJECTS.iter().flat_map(|object| object.edits().map(move |method| (method, object)));
    methods.map(|(method, object)| (format!("/{PACKAGE}.{}", method.replace('.', "/")), (method, object))).collect()
});

/// A call that is an edit.
pub(crate) struct DirectEdit {
    services: Arc<ServiceContext>,
    method: &'static str,
    object: &'static ObjectMethods,
}

impl DirectEdit {
    /// Returns `None` if the method at `path` is not an edit, or the node is sealed.
    pub(crate) fn find(services: Option<&Arc<ServiceContext>>, path: &str) -> Option<DirectEdit> {
        let (method, object) = *METHODS.get(path)?;
        Some(DirectEdit { services: services?.clone(), method, object })
    }

    /// The request extension that makes the service check the call. `payload` is decoded only for a caller who may make the edit.
    pub(crate) fn with_payload(self, payload: Bytes) -> Arc<Edit> {
        let DirectEdit { services, method, object } = self;
        let describe = move |transition: &Transition| {
            let input = descriptors::method(method).expect("the contract has every edit").input();
            let message = DynamicMessage::decode(input.clone(), payload.clone()).unwrap_or_else(|_| DynamicMessage::new(input));
            let key = Schema::for_kind(object.kind).extract_key(&message);
            report::describe(&services, &Subject { object, key, is_update: false, is_direct: true }, transition)
        };
        Arc::new(Edit {
            options: v1::EditOptions::default(),
            is_direct: true,
            merged_with: None,
            only_adds_grants: false,
            describe: Box::new(describe),
            outcome: Default::default(),
        })
    }
}
