//! Reads the protobuf descriptors to list all gRPC methods and to generate a plausible request for each, so that every method has a seed.

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// A gRPC method.
pub(crate) struct Method {
    /// `/holdfast.v1.Secrets/Put`.
    pub(crate) path: String,
    /// The full name of its request type.
    pub(crate) input: String,
    /// Whether its requests or its responses are streamed.
    pub(crate) is_streaming: bool,
}

struct Schema {
    methods: Vec<Method>,
    messages: BTreeMap<String, DescriptorProto>,
}

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    let files = FileDescriptorSet::decode(proto::DESCRIPTORS).expect("the embedded descriptors are valid");
    let mut schema = Schema { methods: Vec::new(), messages: BTreeMap::new() };
    for file in files.file {
        let package = file.package().to_owned();
        for message in &file.message_type {
            schema.add(&package, message);
        }
        for service in &file.service {
            for method in &service.method {
                schema.methods.push(Method {
                    path: format!("/{package}.{}/{}", service.name(), method.name()),
                    input: method.input_type().trim_start_matches('.').to_owned(),
                    is_streaming: method.client_streaming() || method.server_streaming(),
                });
            }
        }
    }
    schema
});

impl Schema {
    fn add(&mut self, outer: &str, message: &DescriptorProto) {
        let name = format!("{outer}.{}", message.name());
        for inner in &message.nested_type {
            self.add(&name, inner);
        }
        self.messages.insert(name, message.clone());
    }
}

/// The methods of the client API, in the order of the descriptors.
pub(crate) fn methods() -> impl Iterator<Item = &'static Method> {
    SCHEMA.methods.iter().filter(|method| method.path.starts_with("/holdfast.v1."))
}

/// Whether a message of this type can contain a network destination, judging by the names of its fields.
pub(crate) fn has_destination(name: &str) -> bool {
    let is_destination = |field: &FieldDescriptorProto| {
        let words = ["url", "address", "endpoint", "webhook"];
        field.r#type() == Type::String && words.iter().any(|word| field.name().ends_with(word))
    };
    let mut pending = vec![name];
    let mut seen = BTreeSet::new();
    while let Some(name) = pending.pop() {
        let Some(message) = SCHEMA.messages.get(name).filter(|_| seen.insert(name)) else { continue };
        if message.field.iter().any(is_destination) {
            return true;
        }
        pending.extend(message.field.iter().map(|field| field.type_name().trim_start_matches('.')));
    }
    false
}

/// Encodes a sample message of this type. Each field occurs once, with a value that suits its name. Other strings are `filler`.
pub(crate) fn sample_message(name: &str, filler: &str) -> Vec<u8> {
    encode_sample(name, filler, 0)
}

fn encode_sample(name: &str, filler: &str, depth: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    let Some(message) = SCHEMA.messages.get(name).filter(|_| depth < 4) else { return bytes };
    for field in &message.field {
        let number = u64::try_from(field.number()).unwrap_or(0);
        match field.r#type() {
            Type::String => length_delimited(&mut bytes, number, sample_string(field, filler).as_bytes()),
            Type::Bytes => length_delimited(&mut bytes, number, filler.as_bytes()),
            Type::Message => {
                let inner = encode_sample(field.type_name().trim_start_matches('.'), filler, depth + 1);
                length_delimited(&mut bytes, number, &inner);
            }
            Type::Double | Type::Fixed64 | Type::Sfixed64 => {
                varint(&mut bytes, number << 3 | 1);
                bytes.extend_from_slice(&1u64.to_le_bytes());
            }
            Type::Float | Type::Fixed32 | Type::Sfixed32 => {
                varint(&mut bytes, number << 3 | 5);
                bytes.extend_from_slice(&1u32.to_le_bytes());
            }
            Type::Group => {}
            // Flags stay unset, because a set flag often contradicts the other fields. Numbers are 1.
            Type::Bool if field.label() != Label::Repeated => {}
            _ => {
                varint(&mut bytes, number << 3);
                varint(&mut bytes, 1);
            }
        }
    }
    bytes
}

fn sample_string(field: &FieldDescriptorProto, filler: &str) -> String {
    let text = match field.name() {
        "environment" | "environments" => "development",
        "to_environment" | "target" => "production",
        "path" | "prefix" | "from" | "paths" => "db/password",
        "to" => "db/other",
        "capability" | "capabilities" => "read",
        "address" | "networks" | "addresses" => "10.0.0.0/8",
        "accessor" => "0123456789abcdef01234567",
        "hours" => "mon-fri/08:00-18:00",
        "policies" | "policy" => "root",
        "value" | "json" => "{\"a\":1}",
        "url" => "https://example.com/",
        "type" => "password",
        "password" => "correct horse battery",
        _ => filler,
    };
    text.to_owned()
}

fn length_delimited(bytes: &mut Vec<u8>, number: u64, contents: &[u8]) {
    varint(bytes, number << 3 | 2);
    varint(bytes, contents.len() as u64);
    bytes.extend_from_slice(contents);
}

fn varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}
