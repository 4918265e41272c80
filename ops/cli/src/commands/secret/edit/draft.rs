//! Secrets as text for an editor, and the changes that the edited text means.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::{
    commands::location::Location,
    documents::{
        Flaw, Remark,
        node::{Kind, Member, Node},
        text, yaml, yaml_text,
    },
    exit::Failure,
    transfer::check_brackets,
    value::Plain,
};

/// By name below the folder. The name of a single secret is empty.
type Values = BTreeMap<String, Plain>;

pub(super) struct Draft {
    pub(super) text: Zeroizing<Vec<u8>>,
    layout: Layout,
    /// What the unedited text reads as. An entry that still reads the same is never written.
    original: Values,
}

#[derive(Clone, Copy)]
enum Layout {
    /// One value as it is. Editors end a file with a line break, so a value without one gets one while it is edited.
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
            let entries = if values.is_empty() { "# NAME: value\n".to_owned() } else { yaml_text::write(&node) };
            format!("# {location}\n# Removing an entry deletes it. An empty file cancels.\n{entries}").into_bytes()
        };
        let (layout, text) = match values.get("") {
            _ if location.is_folder() => {
                (Layout::Folder, as_yaml(values.iter().map(|(name, value)| (name.clone(), value.node())).collect()))
            }
            Some(fields @ Plain::Fields(_)) => (Layout::Fields, as_yaml(fields.node())),
            Some(Plain::Bytes(bytes)) if bytes.contains(&0) || str::from_utf8(bytes).is_err() => {
                return Err(refuse("its value is not text".to_owned()));
            }
            Some(Plain::Bytes(bytes)) if bytes.ends_with(b"\n") => (Layout::Text { is_padded: false }, bytes.to_vec()),
            Some(Plain::Bytes(bytes)) => (Layout::Text { is_padded: true }, [bytes.as_slice(), b"\n"].concat()),
            None => (Layout::Text { is_padded: true }, Vec::new()),
        };
        let original = layout.parse(&text).map_err(|flaw| refuse(flaw.to_string()))?;
        Ok(Draft { text: Zeroizing::new(text), layout, original })
    }

    pub(super) fn file_name(&self) -> &'static str {
        if matches!(self.layout, Layout::Text { .. }) { "secret.txt" } else { "secrets.yaml" }
    }

    /// The new values by name, and `None` for each removed entry.
    pub(super) fn changes(&self) -> Result<BTreeMap<String, Option<Plain>>, Failure> {
        let unreadable = |flaw: Flaw| Failure::usage("cannot read the edited text", flaw.to_string(), "correct that line");
        let edited = self.layout.parse(&self.text).map_err(unreadable)?;
        if edited.is_empty() {
            return Ok(BTreeMap::new());
        }
        let removed = self.original.keys().filter(|name| !edited.contains_key(*name)).map(|name| (name.clone(), None));
        let written = edited.iter().filter(|(name, value)| self.original.get(*name) != Some(value));
        Ok(written.map(|(name, value)| (name.clone(), Some(value.clone()))).chain(removed).collect())
    }
}

impl Layout {
    fn parse(self, bytes: &[u8]) -> Result<Values, Flaw> {
        let single = |value: Option<Plain>| value.map(|value| (String::new(), value)).into_iter().collect();
        match self {
            Layout::Text { is_padded } => {
                let unpadded = bytes.strip_suffix(b"\r\n").or_else(|| bytes.strip_suffix(b"\n")).unwrap_or(bytes);
                Ok(single((!unpadded.is_empty()).then(|| Plain::bytes(if is_padded { unpadded } else { bytes }))))
            }
            Layout::Fields => members(bytes).map(|members| single((!members.is_empty()).then(|| Plain::fields(&members)))),
            Layout::Folder => {
                let entry = |Member { name, line, column, value }| {
                    Plain::from_node(&value).map(|value| (name, value)).map_err(|why| Flaw::new(line, column, why))
                };
                members(bytes)?.into_iter().map(entry).collect()
            }
        }
    }
}

fn members(bytes: &[u8]) -> Result<Vec<Member>, Flaw> {
    let text = text::decode(bytes)?;
    if text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#')) {
        return Ok(Vec::new());
    }
    let (node, remarks) = yaml::read(&text)?;
    if let Some((_, line)) = remarks.iter().find(|(remark, _)| *remark == Remark::Comment) {
        return Err(Flaw::new(*line, 0, "` #` starts a comment, which would be lost: put the value in quotes, or remove it"));
    }
    let Kind::Members(members) = node.kind else {
        return Err(Flaw::new(node.line, node.column, "expected NAME: value, with a space after the colon"));
    };
    members.iter().try_for_each(check_brackets)?;
    Ok(members)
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
        fn a_folder_reads_back_exactly_and_only_the_edited_entry_is_written(stored in btree_map("[a-z0-9@:=,~./-]{1,8}", values(), 0..5)) {
            let mut draft = draft("app/", stored.clone());
            prop_assert!(stored.iter().all(|(name, value)| draft.original[name].is_equivalent(value)));
            draft.text.extend(b"NEW: 1.10\n");
            prop_assert_eq!(draft.changes().unwrap(), BTreeMap::from([("NEW".to_owned(), Some(Plain::bytes("1.10")))]));
        }
    }

    #[test]
    fn the_final_line_break_of_an_editor_does_not_change_a_value() {
        let cases =
            [("a", "a\n", None), ("a", "a", None), ("a", "b\r\n", Some("b")), ("a\n", "b\n", Some("b\n")), ("a", "\n", None)];
        for (stored, saved, expected) in cases {
            let mut draft = draft("key", [(String::new(), Plain::bytes(stored))].into());
            *draft.text = saved.into();
            assert_eq!(draft.changes().unwrap().remove(""), expected.map(|text| Some(Plain::bytes(text))), "{saved:?}");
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
