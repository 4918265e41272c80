//! Saves the converted settings of a project file in its text, and adds folders and required variables to it.

use std::{collections::HashSet, path::Path};

use proto_text::normalize_newlines;
use serde_json::json;

use super::document::Document;
use crate::{
    exit::Failure,
    secret_path::shared_folder,
    settings::{PROJECT_HEADER, PROJECT_VERSION, ProjectFile},
};

/// What the command line adds to the file. Folders end with a slash.
#[derive(Default)]
pub(super) struct Additions {
    /// Used if the file has no `folder`.
    pub(super) folder: Option<String>,
    pub(super) shared: Vec<String>,
    pub(super) required: Vec<String>,
}

/// Returns the new text, which means what [`ProjectFile::parse`] makes of the old one, with the additions.
pub(super) fn rewrite(root: &Path, text: &str, additions: &Additions) -> Result<String, Failure> {
    let file = ProjectFile::parse(root, text)?;
    let folder = file.folder.as_ref().or(additions.folder.as_ref());
    if let Some(folder) = folder.filter(|folder| additions.shared.contains(folder)) {
        let hint = "name the project's folder first, as in `holdfast init shop/api --shared shop/shared`";
        return Err(Failure::usage(format!("cannot share {folder}"), "it is the project's own folder", hint));
    }
    let normalized = normalize_newlines(text);
    let mut document = Document(normalized.replacen(&format!("{PROJECT_HEADER} (version 1)"), PROJECT_HEADER, 1));
    document.set("version", &PROJECT_VERSION.to_string());
    if let Some(folder) = folder.filter(|_| file.folder.is_none()) {
        document.set("folder", &json!(folder).to_string());
    }
    document.rename("prefixes", "shared");
    let written = document.list("shared").unwrap_or_default();
    // Each folder stays at its last position, with its comment.
    let mut wanted: HashSet<&String> = file.shared.iter().filter(|entry| Some(*entry) != folder).collect();
    let mut kept: Vec<_> = written.iter().rev().map(|text| shared_folder(text).filter(|entry| wanted.remove(entry))).collect();
    kept.reverse();
    let mut seen: HashSet<_> = file.shared.iter().collect();
    let added: Vec<_> = additions.shared.iter().filter(|entry| seen.insert(entry)).cloned().collect();
    if !added.is_empty() || kept.contains(&None) {
        document.set_list("shared", &kept, &added);
    }
    let mut seen: HashSet<_> = file.required.iter().collect();
    let added: Vec<_> = additions.required.iter().filter(|name| seen.insert(name)).cloned().collect();
    if !added.is_empty() {
        document.set_list("required", &Vec::from_iter(file.required.iter().cloned().map(Some)), &added);
    }
    Ok(if normalized.len() < text.len() { document.0.replace('\n', "\r\n") } else { document.0 })
}

/// What the user confirms by saving this file.
pub(super) fn consequence(old: &ProjectFile) -> Option<&'static str> {
    let applies = old.lost_meaning.env_files_everywhere && !old.env_files.is_empty();
    applies.then_some("in another environment, only those lines of env_files apply that refer to it")
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;
    use crate::commands::archive::tests::seeded;

    fn upgraded(text: &str, additions: &Additions) -> String {
        rewrite(Path::new("."), text, additions).unwrap_or_else(|failure| panic!("{failure}"))
    }

    #[test]
    fn prefixes_become_shared_and_tables_stay_below() {
        let old = "environment = 'qa' # ours\nprefixes = ['a', 'b']\n\n[[template]]\ncontents = 'x'\ndestination = 'y'";
        let new = upgraded(old, &Additions { required: vec!["KEY".into()], ..Additions::default() });
        let settings = "shared = ['a', 'b']\nversion = 3\nrequired = [\"KEY\"]\n";
        assert_eq!(new, old.replace("prefixes = ['a', 'b']\n", settings) + "\n");
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn an_upgrade_keeps_the_precedence_of_folders_and_every_comment(
            items in vec(("[a-d]/?", prop::sample::select(&["", " ", "\n", " # one, \"two\" ]\n  "][..]), any::<bool>()), 0..5),
            has_last_comma: bool, is_crlf: bool, added in vec("[c-f]/", 0..3),
        ) {
            let mut list = String::new();
            for (index, (folder, gap, is_comma_first)) in items.iter().enumerate() {
                let comma = if index + 1 < items.len() || has_last_comma { "," } else { "" };
                list += &if *is_comma_first { format!("'{folder}'{comma}{gap}") } else { format!("\"{folder}\"{gap}{comma}") };
            }
            let old = format!("# top\nversion = 2\nprefixes = [{list}] # end\nfolder = 'a'\nenvironment = 'qa'\nttl = '1h'");
            let old = if is_crlf { old.replace('\n', "\r\n") } else { old };
            let additions = Additions { shared: added.clone(), ..Additions::default() };
            let new = upgraded(&old, &additions);
            let mut expected: Vec<String> = Vec::new();
            for folder in items.iter().filter_map(|(folder, ..)| shared_folder(folder)).filter(|folder| folder != "a/") {
                expected.retain(|other| *other != folder);
                expected.push(folder);
            }
            for folder in added {
                if !expected.contains(&folder) {
                    expected.push(folder);
                }
            }
            let file = ProjectFile::parse(Path::new("."), &new).unwrap_or_else(|failure| panic!("{new}\n{failure}"));
            prop_assert!(!file.lost_meaning.env_files_everywhere);
            prop_assert_eq!((file.shared, file.ttl), (expected, Some("1h".to_owned())));
            let comments = |text: &str| Vec::from_iter(text.lines().filter_map(|line| Some(line.split_once('#')?.1.to_owned())));
            prop_assert_eq!(comments(&new), comments(&old));
            prop_assert_eq!(upgraded(&new, &additions), new);
        }
    }
}
