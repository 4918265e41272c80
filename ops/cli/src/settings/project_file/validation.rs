//! Validates and normalizes the settings of a project file.

use std::{collections::BTreeSet, path::Path};

use super::{ProjectFile, SETTINGS};
use crate::{
    documents::node::{Kind, Member, Node},
    exit::Failure,
    expression::{Expression, NAME_BYTES_MAX, is_valid_name},
    secret_path::{may_be_environment, project_folder, shared_folder},
    settings::ProxyName,
};

/// Each shared folder costs every command two calls.
const SHARED_MAX: usize = 32;
/// The entries of `required`, and those of `[variables]`.
const NAMES_MAX: usize = 1_000;
/// The proxies of one program. Each costs a call and a certificate at its start.
pub(crate) const PROXIES_MAX: usize = 32;

/// Refuses a malformed version and misplaced settings, with more help than a type error would give.
pub(super) fn check_settings(root: &Path, document: &Node) -> Result<(), Failure> {
    let refuse = |member: &Member, why: &str, hint: &str| {
        Err(ProjectFile::invalid(root, format!("line {}: {} {why}", member.line, member.name)).hint(hint))
    };
    let is_number = |member: &Member| matches!(&member.value.kind, Kind::Plain(text) if text.parse::<u32>().is_ok());
    if let Some(member) = members(document).iter().find(|member| member.name == "version" && !is_number(member)) {
        return refuse(member, "must be a whole number", "write it without quotes, as in version = 3");
    }
    // In TOML, every line after a table's header belongs to that table.
    let mut variables =
        members(document).iter().filter(|member| member.name == "variables").flat_map(|table| members(&table.value));
    if let Some(inner) = variables.find(|inner| is_setting(inner)) {
        return refuse(inner, "is a setting, but it is in the table [variables]", "move that line above [variables]");
    }
    Ok(())
}

/// Whether the document has a setting that this release does not know.
pub(super) fn has_unknown_setting(document: &Node) -> bool {
    members(document).iter().any(|member| !is_setting(member))
}

impl ProjectFile {
    /// Normalizes the environment, the folders and `required`, and parses `[variables]`.
    pub(super) fn validate(&mut self) -> Result<(), String> {
        self.environment = self.environment.trim().to_owned();
        if !may_be_environment(&self.environment) {
            return Err("environment must be a name of lower-case letters, digits and dashes".to_owned());
        }
        if let Some(text) = &mut self.folder {
            *text = project_folder(text).ok_or("folder must be a path such as app/, without an environment")?;
        }
        check_count("shared", self.shared.len(), SHARED_MAX)?;
        check_count("required", self.required.len(), NAMES_MAX)?;
        check_count("[variables]", self.variables.len(), NAMES_MAX)?;
        check_count("proxies", self.proxies.len(), PROXIES_MAX)?;
        if !self.proxies.iter().all(|name| ProxyName::is_valid(name)) {
            return Err("each entry of proxies must be the name of a proxy, as in proxies = [\"production:openai\"]".to_owned());
        }
        let mut folders = BTreeSet::from_iter(self.folder.clone());
        for text in &mut self.shared {
            *text = shared_folder(text).ok_or("each entry of shared must be a folder such as common/")?;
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

fn is_setting(member: &Member) -> bool {
    SETTINGS.contains(&member.name.as_str()) || member.name == "prefixes"
}

pub(super) fn members(node: &Node) -> &[Member] {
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
