//! Matches the names in a file to existing secrets: `export --variables` writes `db/api-key` as `DB_API_KEY`.

use std::collections::{BTreeMap, HashSet};

use crate::project_view::VariableList;

/// For each of `names` that is not itself a secret of `folder`, the paths below that folder of the secrets with that variable.
/// A secret that the file also names is left out. With `any_spelling`, `api-key` matches `API_KEY` too.
pub(crate) fn match_file_names<'a>(
    list: &VariableList,
    folder: &str,
    names: impl IntoIterator<Item = &'a str>,
    any_spelling: bool,
) -> BTreeMap<String, Vec<String>> {
    let in_file: HashSet<&str> = names.into_iter().collect();
    let mut matches = BTreeMap::new();
    for &name in in_file.iter().filter(|name| any_spelling || list.variable_name(name) == **name) {
        let own: Vec<&str> = list.own_paths(name).into_iter().filter_map(|path| path.strip_prefix(folder)).collect();
        let others: Vec<String> =
            own.iter().filter(|other| !in_file.contains(**other)).map(|other| (*other).to_owned()).collect();
        if !own.contains(&name) && !others.is_empty() {
            matches.insert(name.to_owned(), others);
        }
    }
    matches
}
