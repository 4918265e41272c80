//! Converts the text of a project file to version 3, and adds shared folders and required variables to it.

use std::{collections::HashSet, path::Path};

use proto_text::normalize_newlines;
use serde_json::json;

use super::{VERSION_1, document::Document};
use crate::{
    exit::Failure,
    secret_path::project_folder,
    settings::{PROJECT_FILE, PROJECT_HEADER, ProjectFile},
};

/// What the command line adds to the file. Folders end with a slash.
#[derive(Default)]
pub(super) struct Additions {
    /// Used if the file has no `folder`.
    pub(super) folder: Option<String>,
    pub(super) shared: Vec<String>,
    pub(super) required: Vec<String>,
}

/// Returns the new text. `prefixes` becomes `shared`, in the same order, and its last entry is the default for `folder`.
pub(super) fn to_version_3(root: &Path, text: &str, additions: &Additions) -> Result<String, Failure> {
    let file = ProjectFile::parse(root, text)?;
    let prefixes = file.prefixes.iter().flatten().map(|prefix| project_folder(prefix).ok_or_else(|| not_a_folder(prefix)));
    let listed = [prefixes.collect::<Result<Vec<_>, _>>()?, file.shared.clone()].concat();
    let folder = file.folder.as_ref().or(additions.folder.as_ref()).or(listed.last()).ok_or_else(no_folder)?;
    if additions.shared.contains(folder) {
        let hint = "name the project's folder first, as in `holdfast init shop/api --shared shop/shared`";
        return Err(Failure::usage(format!("cannot share {folder}"), "it is the project's own folder", hint));
    }
    let normalized = normalize_newlines(text);
    let mut document = Document(normalized.replacen(&format!("{PROJECT_HEADER}{VERSION_1}"), PROJECT_HEADER, 1));
    document.set("version", "3");
    if file.folder.is_none() {
        document.set("folder", &json!(folder).to_string());
    }
    document.rename("prefixes", "shared");
    // Of two entries for one folder, only the later one has an effect.
    let mut seen = HashSet::from([folder]);
    let mut kept: Vec<_> = listed.iter().rev().map(|entry| seen.insert(entry).then(|| entry.clone())).collect();
    kept.reverse();
    let added: Vec<_> = additions.shared.iter().filter(|entry| seen.insert(entry)).cloned().collect();
    if file.prefixes.is_some() || !added.is_empty() {
        document.set_list("shared", &kept, &added);
    }
    let mut seen: HashSet<_> = file.required.iter().collect();
    let added: Vec<_> = additions.required.iter().filter(|name| seen.insert(name)).cloned().collect();
    if !added.is_empty() {
        document.set_list("required", &Vec::from_iter(file.required.iter().cloned().map(Some)), &added);
    }
    Ok(if normalized.len() < text.len() { document.0.replace('\n', "\r\n") } else { document.0 })
}

/// Notes on what behaves differently once this file has version 3.
pub(super) fn consequences(old: &ProjectFile) -> Vec<&'static str> {
    let notes = [
        (true, "the file now has version 3, which holdfast 0.5.0 cannot read; export, ls and diff show the project's variables"),
        (old.folder.is_none(), "a name without a slash now means a variable of the project; for the top level, write /NAME"),
        (old.has_no_selection(), "`run` now passes on only the project's folders, instead of the whole environment"),
        (old.version == 0, "`run` no longer sets variables that are named after full paths"),
        (old.env_files.is_some(), "in another environment, only those lines of env_files apply that refer to it"),
    ];
    notes.into_iter().filter(|(applies, _)| *applies && !old.has_variables()).map(|(_, note)| note).collect()
}

fn not_a_folder(prefix: &str) -> Failure {
    let why = format!("`prefixes` has \"{prefix}\", but a shared folder is a path in the environment in use");
    let hint =
        "remove that entry or its environment; an env file can refer to another environment with holdfast://ENVIRONMENT/PATH";
    Failure::usage(format!("cannot convert {PROJECT_FILE} to version 3"), why, hint)
}

fn no_folder() -> Failure {
    let hint = "name the project's folder before the options, as in `holdfast init app --upgrade`";
    Failure::usage(format!("cannot convert {PROJECT_FILE} to version 3"), "it names no folder", hint)
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;
    use crate::commands::archive::tests::seeded;

    fn upgraded(text: &str, additions: &Additions) -> String {
        to_version_3(Path::new("."), text, additions).unwrap_or_else(|failure| panic!("{failure}"))
    }

    #[test]
    fn the_last_prefix_becomes_the_folder_and_tables_stay_below() {
        let old = "environment = 'qa' # ours\nprefixes = ['a', 'b']\n\n[[template]]\ncontents = 'x'\ndestination = 'y'";
        let new = upgraded(old, &Additions { required: vec!["KEY".into()], ..Additions::default() });
        let settings = "shared = [\"a/\"]\nversion = 3\nfolder = \"b/\"\nrequired = [\"KEY\"]\n";
        assert_eq!(new, old.replace("prefixes = ['a', 'b']\n", settings) + "\n");
    }

    #[test]
    fn a_file_that_version_3_cannot_express_is_refused() {
        for (setting, why) in [("", "names no folder"), ("prefixes = ['staging:a', 'b']", "staging:a")] {
            let text = format!("environment = 'qa'\n{setting}");
            let failure = to_version_3(Path::new("."), &text, &Additions::default()).unwrap_err();
            assert!(failure.why().contains(why), "{failure}");
        }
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
            for folder in items.iter().filter_map(|(folder, ..)| project_folder(folder)).filter(|folder| folder != "a/") {
                expected.retain(|other| *other != folder);
                expected.push(folder);
            }
            for folder in added {
                if !expected.contains(&folder) {
                    expected.push(folder);
                }
            }
            let file = ProjectFile::parse(Path::new("."), &new).unwrap_or_else(|failure| panic!("{new}\n{failure}"));
            prop_assert_eq!((file.version, file.shared, file.ttl), (3, expected, Some("1h".to_owned())));
            let comments = |text: &str| Vec::from_iter(text.lines().filter_map(|line| Some(line.split_once('#')?.1.to_owned())));
            prop_assert_eq!(comments(&new), comments(&old));
            prop_assert_eq!(upgraded(&new, &additions), new);
        }
    }
}
