//! Renders secrets as text for an editor, and derives the changes from the edited text.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::{
    commands::location::Location,
    documents::{ParseError, node::Node, text, yaml_writer},
    exit::Failure,
    transfer::{Contents, edited},
    value::Plain,
};

/// Values by name relative to the folder. The name of a single secret is empty.
type Values = BTreeMap<String, Plain>;

pub(super) struct Draft {
    pub(super) text: Zeroizing<Vec<u8>>,
    location: Location,
    layout: Layout,
    /// The parsed values of the unedited text. An entry that still parses to the same value is never written.
    original: Values,
}

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The new values by name, and `None` for each removed entry.
    pub(super) values: BTreeMap<String, Option<Plain>>,
    pub(super) notes: Vec<String>,
    /// The values and fields that are newly empty.
    pub(super) emptied: Vec<String>,
}

#[derive(Clone, Copy)]
enum Layout {
    /// A single raw value. Editors add a final line break, so a value without one is padded with it during the edit
    /// (`is_padded`).
    Text { is_padded: bool },
    /// The fields of one secret, as YAML.
    Fields,
    /// Names and values, as YAML.
    Folder,
}

impl Draft {
    pub(super) fn new(location: &Location, values: Values) -> Result<Draft, Failure> {
        let refuse = |why: String| Failure::usage(format!("cannot edit {location}"), why, "use `holdfast put PATH @FILE`");
        let as_yaml = |node: Node| {
            let entries = if values.is_empty() { "# NAME: value\n".to_owned() } else { yaml_writer::write(&node) };
            format!("# {location}\n# Removing an entry deletes it. An empty file cancels.\n{entries}").into_bytes()
        };
        let (layout, text) = match values.get("") {
            _ if location.is_folder() => {
                (Layout::Folder, as_yaml(values.iter().map(|(name, value)| (name.clone(), value.to_node())).collect()))
            }
            Some(fields @ Plain::Fields(_)) => (Layout::Fields, as_yaml(fields.to_node())),
            Some(Plain::Bytes(bytes)) if bytes.contains(&0) || str::from_utf8(bytes).is_err() => {
                return Err(refuse("its value is not text".to_owned()));
            }
            Some(Plain::Bytes(bytes)) if bytes.ends_with(b"\n") => (Layout::Text { is_padded: false }, bytes.to_vec()),
            Some(Plain::Bytes(bytes)) => (Layout::Text { is_padded: true }, [bytes.as_slice(), b"\n"].concat()),
            None => (Layout::Text { is_padded: true }, Vec::new()),
        };
        let original = Values::from_iter(layout.parse(&text, &values).map_err(|error| refuse(error.to_string()))?.entries);
        Ok(Draft { text: Zeroizing::new(text), location: location.clone(), layout, original })
    }

    pub(super) fn file_name(&self) -> &'static str {
        if matches!(self.layout, Layout::Text { .. }) { "secret.txt" } else { "secrets.yaml" }
    }

    pub(super) fn changes(&self) -> Result<Changes, Failure> {
        let unreadable =
            |error: ParseError| Failure::usage("cannot read the edited text", error.to_string(), "correct that line");
        let Contents { entries, warnings: mut notes, .. } = self.layout.parse(&self.text, &self.original).map_err(unreadable)?;
        if entries.is_empty() {
            return Ok(Changes::default());
        }
        let mut values: BTreeMap<String, Option<Plain>> = self.original.keys().map(|name| (name.clone(), None)).collect();
        let mut emptied = Vec::new();
        for (name, value) in entries {
            let old = self.original.get(&name);
            if old.is_some_and(|old| old.is_equivalent(&value)) {
                values.remove(&name);
            } else {
                notes.extend(edited::review(&self.location.join(&name), old, &value).map_err(unreadable)?);
                emptied.extend(value.emptied(&self.location.join(&name), old));
                values.insert(name, Some(value));
            }
        }
        Ok(Changes { values, notes, emptied })
    }
}

impl Layout {
    fn parse(self, bytes: &[u8], stored: &Values) -> Result<Contents, ParseError> {
        let text = text::decode(bytes)?;
        let value = match self {
            Layout::Folder => return edited::parse_folder(&text, stored),
            Layout::Fields => {
                let members = edited::parse_members(&text)?;
                (!members.is_empty()).then(|| Plain::fields(&members))
            }
            Layout::Text { is_padded } => {
                // A byte order mark comes from the editor, unless the stored value has one.
                let keeps_bom = stored.get("").is_some_and(|value| proto_text::has_bom(&value.raw()));
                let bytes = if keeps_bom && str::from_utf8(bytes).is_ok() { bytes } else { text.as_bytes() };
                let unpadded = bytes.strip_suffix(b"\r\n").or_else(|| bytes.strip_suffix(b"\n")).unwrap_or(bytes);
                (!unpadded.is_empty()).then(|| Plain::bytes(if is_padded { unpadded } else { bytes }))
            }
        };
        Ok(Contents { entries: Vec::from_iter(value.map(|value| (String::new(), value))), ..Contents::default() })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::btree_map, prelude::*};

    use super::*;
    use crate::commands::archive::tests::{seeded, values};

    fn draft(path: &str, values: Values) -> Draft {
        Draft::new(&Location { environment: "staging".into(), path: path.into() }, values).unwrap()
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn a_folder_reads_back_exactly_and_only_the_edited_entry_is_written(stored in btree_map("[a-z0-9@:=,~.-][a-z0-9@:=,~./-]{0,7}", values(), 0..5)) {
            let mut draft = draft("app/", stored.clone());
            prop_assert!(stored.iter().all(|(name, value)| draft.original[name].is_equivalent(value)));
            draft.text.extend(b"NEW: 1.10\n");
            prop_assert_eq!(draft.changes().unwrap().values, BTreeMap::from([("NEW".to_owned(), Some(Plain::bytes("1.10")))]));
        }
    }

    #[test]
    fn the_final_line_break_of_an_editor_does_not_change_a_value() {
        let cases =
            [("a", "a\n", None), ("a", "a", None), ("a", "b\r\n", Some("b")), ("a\n", "b\n", Some("b\n")), ("a", "\n", None)];
        for (stored, saved, expected) in cases {
            let mut draft = draft("key", [(String::new(), Plain::bytes(stored))].into());
            *draft.text = saved.into();
            assert_eq!(draft.changes().unwrap().values.remove(""), expected.map(|text| Some(Plain::bytes(text))), "{saved:?}");
        }
    }

    #[test]
    fn what_an_editor_adds_to_a_value_is_removed_or_noted() {
        for (saved, changed, noted) in
            [("\u{feff}a b\nc\n", 0, 0), ("a b\nd\n", 1, 0), ("a b\nc\n\n", 1, 1), ("a b\r\nc\r\n", 1, 1)]
        {
            let mut draft = draft("key", [(String::new(), Plain::bytes("a b\nc"))].into());
            *draft.text = saved.into();
            let changes = draft.changes().unwrap();
            assert_eq!((changes.values.len(), changes.notes.len()), (changed, noted), "{saved:?}");
        }
    }

    #[test]
    fn text_that_yaml_would_change_is_refused_without_showing_it() {
        for saved in ["A: hunter2 #3\n", "A: [hunter2]\n", "A=hunter2\n", "A: \"hunter2\n", "A: hunter2\nA: b\n"] {
            let mut draft = draft("app/", Values::new());
            *draft.text = saved.into();
            assert!(!draft.changes().expect_err(saved).to_string().contains("hunter2"), "{saved}");
        }
    }
}
