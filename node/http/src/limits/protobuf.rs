//! Checks an encoded protobuf message against the limits of its fields, without decoding it.
//!
//! Two bytes on the wire can decode to a struct of hundreds. The scan allocates only a counter for each field of the messages that it
//! is inside of. Malformed input ends the scan of that message; the decoder refuses it at the same place.

use super::{bytes_max_by_name, items_max_by_name};
use crate::descriptors::Declarations;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, MessageOptions};

/// Fields in one request, at all depths. A full batch for transit has 50,000.
const FIELDS_MAX: usize = 200_000;
/// How often a singular field may occur. Protobuf merges the occurrences, which multiplies the limits of the lists inside.
const OCCURRENCES_MAX: usize = 2;
/// Deeper messages are limited like strings. This stops the recursion if the API ever gets a recursive message.
const DEPTH_MAX: usize = 8;
/// Fields that identify a request's target. Only the first `NAMES_SEARCHED` fields of a message are searched for them.
const NAMES: [&str; 8] = ["authority", "environment", "from", "name", "path", "prefix", "principal", "role"];
const NAMES_SEARCHED: usize = 64;

/// The limits of a message, by field number.
pub(super) struct Schema(Vec<Option<Field>>);

struct Field {
    name: String,
    is_repeated: bool,
    count_max: usize,
    content: Content,
}

enum Content {
    Number,
    /// A string or bytes of at most this length.
    Text(usize),
    Message(Schema),
}

/// What the limits of a field are looked up by.
#[derive(Clone, Copy)]
struct FieldName<'a> {
    message: &'a str,
    field: &'a str,
}

impl Schema {
    /// `message` is a key of [`Declarations::messages`].
    pub(super) fn new(declarations: &Declarations, message: &str) -> Schema {
        Schema::nested(declarations, &declarations.messages[message], None, 0)
    }

    /// Builds the schema of a nested message. If the message is a map entry, `map` is the map field, whose name and byte limit
    /// apply.
    fn nested(declarations: &Declarations, message: &DescriptorProto, map: Option<FieldName<'_>>, depth: usize) -> Schema {
        let mut fields = Vec::new();
        for field in &message.field {
            let own = FieldName { message: message.name(), field: field.name() };
            let named = map.unwrap_or(own);
            let content = match field.r#type() {
                Type::Message if depth < DEPTH_MAX => {
                    let inner = &declarations.messages[field.type_name()];
                    let is_map = inner.options.as_ref().is_some_and(MessageOptions::map_entry);
                    Content::Message(Schema::nested(declarations, inner, is_map.then_some(own), depth + 1))
                }
                Type::Message | Type::String | Type::Bytes => Content::Text(bytes_max_by_name(named.message, named.field)),
                _ => Content::Number,
            };
            let is_repeated = field.label() == Label::Repeated;
            let count_max = if is_repeated { items_max_by_name(own.message, own.field) } else { OCCURRENCES_MAX };
            let number = usize::try_from(field.number()).expect("field numbers are positive");
            fields.resize_with(fields.len().max(number + 1), || None);
            fields[number] = Some(Field { name: named.field.to_owned(), is_repeated, count_max, content });
        }
        Schema(fields)
    }

    /// # Errors
    /// If a limit is exceeded. The message is a clause for the end of a sentence.
    pub(super) fn check(&self, message: &[u8]) -> Result<(), String> {
        self.check_within(message, &mut 0)
    }

    fn check_within(&self, mut message: &[u8], total: &mut usize) -> Result<(), String> {
        let mut counts = vec![0; self.0.len()];
        while let Some((number, payload)) = next_field(&mut message) {
            *total += 1;
            if *total > FIELDS_MAX {
                return Err(format!("it has more than {FIELDS_MAX} fields"));
            }
            let Some(Some(field)) = self.0.get(number) else { continue };
            let Field { name, is_repeated, count_max, content } = field;
            counts[number] += match (content, payload) {
                // Packed numbers. The last byte of each has the high bit clear.
                (Content::Number, Some(packed)) => packed.iter().filter(|byte| **byte < 0x80).take(count_max + 1).count(),
                _ => 1,
            };
            if counts[number] > *count_max {
                let what = if *is_repeated { "items" } else { "occurrences" };
                return Err(format!("field {name:?} has more than {count_max} {what}"));
            }
            match (content, payload) {
                (Content::Text(max), Some(text)) if text.len() > *max => {
                    return Err(format!("field {name:?} has more than {max} bytes"));
                }
                (Content::Message(schema), Some(inner)) => schema.check_within(inner, total)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// The message reduced to the names that the record of its refusal shows.
    pub(super) fn names_only(&self, mut message: &[u8]) -> Vec<u8> {
        let mut reduced = Vec::new();
        for _ in 0..NAMES_SEARCHED {
            let start = message;
            let Some((number, payload)) = next_field(&mut message) else { break };
            let field = self.0.get(number).and_then(Option::as_ref);
            let is_name =
                field.is_some_and(|field| matches!(field.content, Content::Text(_)) && NAMES.contains(&field.name.as_str()));
            if is_name && payload.is_some_and(|text| text.len() <= node_domain::limits::PATH_BYTES_MAX) {
                reduced.extend_from_slice(&start[..start.len() - message.len()]);
            }
        }
        reduced
    }
}

/// Reads the next field: its number, and its bytes if it is length-delimited. A group's fields are treated as fields of the
/// enclosing message.
fn next_field<'a>(message: &mut &'a [u8]) -> Option<(usize, Option<&'a [u8]>)> {
    let tag = varint(message)?;
    let length = match tag % 8 {
        0 => varint(message).map(|_| 0)?,
        1 => 8,
        2 => varint(message)?,
        3 | 4 => 0,
        5 => 4,
        _ => return None,
    };
    let (payload, rest) = message.split_at_checked(usize::try_from(length).ok()?)?;
    *message = rest;
    Some((usize::try_from(tag / 8).ok()?, (tag % 8 == 2).then_some(payload)))
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    let mut shift = 0;
    while let [byte, rest @ ..] = *bytes
        && shift < u64::BITS
    {
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if *byte < 0x80 {
            return Some(value);
        }
        shift += 7;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::{ITEMS_MAX, bytes_max, items_max};
    use prost::Message;
    use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
    use proto::v1;
    use storage_crypto::SeededEntropy;
    use storage_crypto::entropy::random;

    fn schema(name: &str) -> Schema {
        Schema::new(&Declarations::decode(), &format!(".holdfast.v1.{name}"))
    }

    fn tagged(count: usize) -> Vec<u8> {
        let metadata = v1::Metadata { tags: Some(v1::Tags { tags: vec!["a".into(); count] }), ..Default::default() };
        v1::PutRequest { environment: "staging".into(), path: "db".into(), metadata: Some(metadata), ..Default::default() }
            .encode_to_vec()
    }

    fn assert_limits(schema: &Schema, message: &MessageDescriptor, map: Option<&FieldDescriptor>) {
        for field in message.fields() {
            let found = schema.0[field.number() as usize].as_ref().unwrap();
            let named = map.unwrap_or(&field);
            let is_repeated = field.is_list() || field.is_map();
            let count_max = if is_repeated { items_max(&field) } else { OCCURRENCES_MAX };
            assert_eq!((&*found.name, found.is_repeated, found.count_max), (named.name(), is_repeated, count_max));
            match (field.kind(), &found.content) {
                (Kind::Message(inner), Content::Message(nested)) => {
                    assert_limits(nested, &inner, field.is_map().then_some(&field))
                }
                (Kind::String | Kind::Bytes, Content::Text(max)) => assert_eq!(*max, bytes_max(named)),
                (Kind::Message(_) | Kind::String | Kind::Bytes, _) => panic!("{} has the wrong kind of limit", field.full_name()),
                (_, content) => assert!(matches!(content, Content::Number), "{}", field.full_name()),
            }
        }
    }

    #[test]
    fn every_field_of_every_request_has_the_limit_of_its_descriptor() {
        let declarations = Declarations::decode();
        assert_eq!(declarations.services.len(), crate::descriptors::services().count());
        for service in crate::descriptors::services() {
            for input in service.methods().map(|method| method.input()) {
                assert_limits(&Schema::new(&declarations, &format!(".{}", input.full_name())), &input, None);
            }
        }
    }

    #[test]
    fn a_nested_list_is_limited_and_the_refused_message_keeps_its_names() {
        let put = schema("PutRequest");
        assert_eq!(put.check(&tagged(ITEMS_MAX)), Ok(()));
        assert_eq!(put.check(&tagged(ITEMS_MAX + 1)), Err("field \"tags\" has more than 1024 items".into()));
        let reduced = v1::PutRequest::decode(&*put.names_only(&tagged(ITEMS_MAX + 1))).unwrap();
        assert_eq!((&*reduced.environment, &*reduced.path, reduced.metadata), ("staging", "db", None));
    }

    #[test]
    fn merged_messages_groups_and_packed_numbers_do_not_get_around_a_limit() {
        let put = schema("PutRequest");
        assert!(put.check(&tagged(ITEMS_MAX).repeat(100)).is_err());
        // An empty group with the unknown number 15, which the decoder skips.
        assert!(put.check(&[&[0x7b, 0x7c][..], &tagged(ITEMS_MAX + 1)].concat()).is_err());
        let versions = v1::VersionsRequest { versions: vec![300; ITEMS_MAX + 1], ..Default::default() };
        assert!(schema("VersionsRequest").check(&versions.encode_to_vec()).is_err());
    }

    #[test]
    fn no_damaged_message_that_passes_decodes_to_more_than_the_limit() {
        let put = schema("PutRequest");
        let dice = SeededEntropy::new(35);
        let whole = tagged(ITEMS_MAX + 8);
        for _ in 0..500 {
            let [at, byte] = random::<2>(&dice);
            let mut damaged = whole.clone();
            damaged[usize::from(at) % 32] = byte;
            put.names_only(&damaged);
            let decoded = v1::PutRequest::decode(&*damaged).ok().and_then(|put| put.metadata?.tags);
            assert!(put.check(&damaged).is_err() || decoded.is_none_or(|tags| tags.tags.len() <= ITEMS_MAX));
        }
    }
}
