//! The fields of a reason as a JSON object, and that object as the value of a header.

use serde_json::Value;

/// The fields of a reason by name. Each is a string, a number or a boolean.
pub type Fields = serde_json::Map<String, Value>;

/// The size of a header above which its texts are shortened. gRPC libraries and proxies refuse a response whose headers, the
/// message included, exceed 4 to 8 KiB.
const HEADER_BYTES_MAX: usize = 1280;
/// What remains of each text in such a header.
const SHORT_TEXT_BYTES: usize = 128;

/// A type that a reason can have as a field.
pub(crate) trait Field: Sized {
    fn write(&self, name: &str, fields: &mut Fields);

    fn read(name: &str, fields: &Fields) -> Option<Self>;

    /// The texts in it, which may quote what a user typed.
    fn texts_mut(&mut self) -> Vec<&mut String> {
        Vec::new()
    }
}

impl Field for String {
    fn write(&self, name: &str, fields: &mut Fields) {
        fields.insert(name.to_owned(), self.as_str().into());
    }

    fn read(name: &str, fields: &Fields) -> Option<String> {
        fields.get(name)?.as_str().map(str::to_owned)
    }

    fn texts_mut(&mut self) -> Vec<&mut String> {
        vec![self]
    }
}

impl Field for u64 {
    fn write(&self, name: &str, fields: &mut Fields) {
        fields.insert(name.to_owned(), (*self).into());
    }

    fn read(name: &str, fields: &Fields) -> Option<u64> {
        fields.get(name)?.as_u64()
    }
}

impl Field for bool {
    fn write(&self, name: &str, fields: &mut Fields) {
        fields.insert(name.to_owned(), (*self).into());
    }

    fn read(name: &str, fields: &Fields) -> Option<bool> {
        fields.get(name)?.as_bool()
    }
}

/// Encodes fields as JSON in printable ASCII. If that is too long for a header, long texts are cut and end with `...`.
#[must_use]
pub fn fields_to_header(mut fields: Fields) -> String {
    let header = ascii_json(&fields);
    if header.len() <= HEADER_BYTES_MAX {
        return header;
    }
    for value in fields.values_mut() {
        if let Value::String(text) = value {
            shorten(text);
        }
    }
    ascii_json(&fields)
}

/// Decodes the result of [`fields_to_header`], or any other JSON object. Anything else has no fields.
#[must_use]
pub fn fields_from_header(header: &str) -> Fields {
    serde_json::from_str(header).unwrap_or_default()
}

fn shorten(text: &mut String) {
    let mut bytes = 0;
    let end = text.find(|character: char| {
        bytes += if character == ' ' || character.is_ascii_graphic() { 1 } else { r"\u0000".len() * character.len_utf16() };
        bytes > SHORT_TEXT_BYTES
    });
    if let Some(end) = end {
        text.replace_range(end.., "...");
    }
}

fn ascii_json(fields: &Fields) -> String {
    let json = serde_json::to_string(fields).unwrap_or_default();
    let mut ascii = String::with_capacity(json.len());
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') => ascii.push(char::from(byte)),
            _ => ascii.push_str(&format!("\\u{unit:04x}")),
        }
    }
    ascii
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn fields(value: Value) -> Fields {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn any_text_survives_a_header() {
        let sent = fields(json!({ "subject": "Größe \"🔑\"\r\n\u{7f}\\", "version": u64::MAX, "only_secrets": true }));
        let header = fields_to_header(sent.clone());
        assert!(header.bytes().all(|byte| (b' '..=b'~').contains(&byte)), "{header}");
        assert_eq!(fields_from_header(&header), sent);
    }

    #[test]
    fn long_texts_are_cut_and_the_other_fields_stay() {
        let header = fields_to_header(fields(json!({ "a": "ü".repeat(1024), "b": "x".repeat(1024), "c": "short", "d": 7 })));
        assert!(header.len() <= HEADER_BYTES_MAX, "{}", header.len());
        let received = fields_from_header(&header);
        assert_eq!(received["b"], format!("{}...", "x".repeat(SHORT_TEXT_BYTES)));
        assert_eq!(received["c"], "short");
        assert_eq!(received["d"], 7);
    }

    #[test]
    fn a_damaged_header_has_no_fields() {
        for header in ["", "{", "[1]", "null"] {
            assert!(fields_from_header(header).is_empty(), "{header}");
        }
    }
}
