//! The settings that version 3 of the project file adds.

use std::{collections::BTreeSet, path::Path};

use super::{ProjectFile, SETTINGS, VARIABLES_VERSION};
use crate::{
    documents::node::{Kind, Member, Node},
    exit::Failure,
    expression::{Expression, NAME_BYTES_MAX, is_valid_name},
    secret_path::project_folder,
    settings::ProxyName,
};

/// Each shared folder costs every command two calls.
const SHARED_MAX: usize = 32;
/// The entries of `required`, and those of `[variables]`.
const NAMES_MAX: usize = 1_000;
/// The proxies of one program. Each costs a call and a certificate at its start.
pub(crate) const PROXIES_MAX: usize = 32;

/// Refuses settings that do not fit the file's version or are misplaced, with more help than a type error would give.
pub(super) fn check_settings(root: &Path, document: &Node, version: u32) -> Result<(), Failure> {
    let refuse = |member: &Member, why: &str, hint: &str| {
        Err(ProjectFile::invalid(root, format!("line {}: {} {why}", member.line, member.name)).hint(hint))
    };
    // This comes first, because an unreadable version makes the settings of version 3 look misplaced.
    let is_number = |member: &Member| matches!(&member.value.kind, Kind::Plain(text) if text.parse::<u32>().is_ok());
    if let Some(member) = members(document).iter().find(|member| member.name == "version" && !is_number(member)) {
        return refuse(member, "must be a whole number", "write it without quotes, as in version = 3");
    }
    for member in members(document) {
        match member.name.as_str() {
            "shared" | "required" | "proxies" | "variables" if version < VARIABLES_VERSION => {
                return refuse(member, "needs version = 3", "run `holdfast init --upgrade`, or write version = 3 and a folder");
            }
            "prefixes" if version >= VARIABLES_VERSION => {
                return refuse(
                    member,
                    "is not a setting of version 3",
                    "list those folders in shared, as in shared = [\"common/\"]",
                );
            }
            "variables" => {
                // In TOML, every line after a table's header belongs to that table.
                if let Some(inner) = members(&member.value).iter().find(|inner| SETTINGS.contains(&inner.name.as_str())) {
                    return refuse(inner, "is a setting, but it is in the table [variables]", "move that line above [variables]");
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// Whether the document has a setting that this release does not know.
pub(super) fn has_unknown_setting(document: &Node) -> bool {
    members(document).iter().any(|member| !SETTINGS.contains(&member.name.as_str()))
}

impl ProjectFile {
    /// Normalizes `shared` and `required`, and parses `[variables]`.
    pub(super) fn validate_variables(&mut self) -> Result<(), String> {
        let Some(own) = &self.folder else { return Err("version 3 needs a folder, as in folder = \"app/\"".to_owned()) };
        check_count("shared", self.shared.len(), SHARED_MAX)?;
        check_count("required", self.required.len(), NAMES_MAX)?;
        check_count("[variables]", self.variables.len(), NAMES_MAX)?;
        check_count("proxies", self.proxies.len(), PROXIES_MAX)?;
        if !self.proxies.iter().all(|name| ProxyName::is_valid(name)) {
            return Err("each entry of proxies must be the name of a proxy, as in proxies = [\"production:openai\"]".to_owned());
        }
        let mut folders = BTreeSet::from([own.clone()]);
        for text in &mut self.shared {
            *text = project_folder(text).ok_or("each entry of shared must be a path such as common/, without an environment")?;
            if !folders.insert(text.clone()) {
                return Err(format!("shared lists {text}, which the project already has"));
            }
        }
        let mut seen = BTreeSet::new();
        self.required.retain(|name| seen.insert(name.clone()));
        self.required.iter().try_for_each(|name| check_name("required", name))?;
        for (name, text) in &self.variables {
            check_name("[variables]", name)?;
            let expression = Expression::parse(text).map_err(|error| format!("{name} in [variables]: {}", error.message()))?;
            self.composed.insert(name.clone(), expression);
        }
        Ok(())
    }

    /// The composed variables whose text has a `holdfast://` reference, which is not resolved there.
    pub(crate) fn names_with_references(&self) -> impl Iterator<Item = &String> {
        self.variables.iter().filter(|(_, text)| text.contains("holdfast://")).map(|(name, _)| name)
    }
}

fn members(node: &Node) -> &[Member] {
    if let Kind::Object(members) = &node.kind { members } else { &[] }
}

fn check_count(setting: &str, count: usize, max: usize) -> Result<(), String> {
    if count <= max { Ok(()) } else { Err(format!("{setting} has {count} entries, and the limit is {max}")) }
}

fn check_name(setting: &str, name: &str) -> Result<(), String> {
    match name.len() {
        _ if is_valid_name(name) => Ok(()),
        length if length > NAME_BYTES_MAX => Err(format!("a name in {setting} is longer than {NAME_BYTES_MAX} bytes")),
        // What follows `=` may be a secret.
        _ if name.contains('=') => Err(format!("a name in {setting} contains =; write only the name")),
        _ => Err(format!("{name:?} in {setting} is not a variable's name: use letters, digits and _, and no digit first")),
    }
}
