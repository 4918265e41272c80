//! Protobuf descriptors of the gRPC API: its services, messages and doc comments.

use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorSet, ServiceDescriptorProto};
use prost_reflect::{DescriptorPool, MessageDescriptor, MethodDescriptor};
use std::collections::HashMap;
use std::sync::LazyLock;

/// The package that clients see.
pub(crate) const PACKAGE: &str = "holdfast.v1";

/// The descriptors of the API. Source locations are removed, because a pool keeps two copies of them, which would double its
/// size.
static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let mut descriptors = descriptor_set();
    descriptors.file.iter_mut().for_each(|file| file.source_code_info = None);
    DescriptorPool::from_file_descriptor_set(descriptors).expect("the contract was compiled")
});

/// The leading comment of each element, by file name and descriptor path.
static COMMENTS: LazyLock<HashMap<(String, Vec<i32>), String>> = LazyLock::new(|| {
    let files = descriptor_set().file;
    let comments = files.iter().flat_map(|file| {
        let locations = file.source_code_info.iter().flat_map(|info| &info.location);
        locations.map(move |location| (file.name().to_owned(), location.path.clone(), location.leading_comments()))
    });
    let non_empty = comments.filter(|(_, _, comment)| !comment.is_empty());
    non_empty.map(|(file, path, comment)| ((file, path), comment.split_whitespace().collect::<Vec<_>>().join(" "))).collect()
});

/// The messages and services as plain data, without comments. Every node needs them, and they cost a fraction of [`POOL`], which
/// only REST and edits need.
pub(crate) struct Declarations {
    /// By the name that a field's type or a method's input has, such as `.holdfast.v1.PutRequest`.
    pub(crate) messages: HashMap<String, DescriptorProto>,
    /// Those of [`PACKAGE`].
    pub(crate) services: Vec<ServiceDescriptorProto>,
}

/// A `FileDescriptorSet`, of whose files only some fields are decoded.
#[derive(Message)]
struct PartialSet {
    #[prost(message, repeated, tag = "1")]
    file: Vec<PartialFile>,
}

#[derive(Message)]
struct PartialFile {
    #[prost(string, tag = "2")]
    package: String,
    #[prost(message, repeated, tag = "4")]
    message_type: Vec<DescriptorProto>,
    #[prost(message, repeated, tag = "6")]
    service: Vec<ServiceDescriptorProto>,
}

impl Declarations {
    pub(crate) fn decode() -> Declarations {
        let mut declarations = Declarations { messages: HashMap::new(), services: Vec::new() };
        for file in PartialSet::decode(proto::DESCRIPTORS).expect("the contract was compiled").file {
            declarations.add_messages(&format!(".{}", file.package), file.message_type);
            if file.package == PACKAGE {
                declarations.services.extend(file.service);
            }
        }
        declarations
    }

    fn add_messages(&mut self, scope: &str, messages: Vec<DescriptorProto>) {
        for mut message in messages {
            let name = format!("{scope}.{}", message.name());
            self.add_messages(&name, std::mem::take(&mut message.nested_type));
            self.messages.insert(name, message);
        }
    }
}

#[cfg(test)]
pub(crate) fn services() -> impl Iterator<Item = prost_reflect::ServiceDescriptor> {
    POOL.services().filter(|service| service.package_name() == PACKAGE)
}

pub(crate) fn messages() -> impl Iterator<Item = MessageDescriptor> {
    POOL.all_messages().filter(|message| message.package_name() == PACKAGE && !message.is_map_entry())
}

pub(crate) fn message(name: &str) -> Option<MessageDescriptor> {
    POOL.get_message_by_name(&format!("{PACKAGE}.{name}"))
}

/// Looks up a method by a name such as `Secrets.Get`.
pub(crate) fn method(call: &str) -> Option<MethodDescriptor> {
    let (service, name) = call.split_once('.')?;
    POOL.get_service_by_name(&format!("{PACKAGE}.{service}"))?.methods().find(|method| method.name() == name)
}

/// Returns the doc comment of the element at this descriptor path.
pub(crate) fn comment(file: &str, path: &[i32]) -> Option<&'static str> {
    COMMENTS.get(&(file.to_owned(), path.to_vec())).map(String::as_str)
}

fn descriptor_set() -> FileDescriptorSet {
    FileDescriptorSet::decode(proto::DESCRIPTORS).expect("the contract was compiled")
}
