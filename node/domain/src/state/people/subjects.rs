//! The subjects under which the audit log records what was done to a person or a group.

use super::FoundPerson;
use crate::areas::entities::{ENTITIES_FOLDER, GENERATED_NAME_PREFIX, GROUPS_FOLDER, group_name};
use crate::rejection::Rejection;
use crate::state::State;
use data_encoding::HEXLOWER;
use std::collections::BTreeSet;

impl State {
    /// The subjects of the records about the person or group with this name. Empty if there is none, and for a path or a principal with a
    /// slash, which is a subject itself.
    ///
    /// # Errors
    /// If the name is ambiguous.
    pub fn audit_subjects(&self, name: &str) -> Result<BTreeSet<String>, Rejection> {
        if let Some(group) = group_name(name).and_then(|name| self.find_group(name)) {
            return Ok([format!("{GROUPS_FOLDER}{}", group.name())].into());
        }
        if name.contains('/') {
            return Ok(BTreeSet::new());
        }
        Ok(self.find_person(name)?.map(|person| self.subjects_of(&person)).unwrap_or_default())
    }

    fn subjects_of(&self, person: &FoundPerson) -> BTreeSet<String> {
        let mut subjects: BTreeSet<String> = person.principals.iter().map(ToString::to_string).collect();
        // Grants write a user as `user/NAME`.
        subjects
            .extend(person.principals.iter().filter(|login| !login.as_str().contains('/')).map(|user| format!("user/{user}")));
        if let Some((entry, entity)) = person.entity.and_then(|id| self.areas.entities.entity(id)) {
            // Records from before a rename or a merge have the generated names.
            let ids = std::iter::once(&entry.id).chain(&entity.merged);
            let generated = ids.map(|id| format!("{GENERATED_NAME_PREFIX}{}", HEXLOWER.encode(&id.0)));
            subjects.extend(generated.chain([entity.name.clone()]).map(|name| format!("{ENTITIES_FOLDER}{name}")));
        }
        subjects
    }
}
