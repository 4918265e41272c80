//! Shows people by name in texts that are stored with their principals: alerts, denials and the subjects of audit records.
//!
//! Stored texts keep the principal, which is unambiguous and does not change. The names are added when a text is shown, so a new alert
//! or denial needs no code of its own.

use super::groups::parse_id;
use crate::areas::entities::{ENTITIES_FOLDER, GENERATED_NAME_PREFIX};
use crate::rejection::{Reason, Rejection};
use crate::state::State;

impl State {
    /// How to show a name that means nothing to people: a provider's principal, a generated entity name, or the id of a group. `None` for
    /// all others.
    #[must_use]
    pub fn readable_name(&self, name: &str) -> Option<String> {
        match name.strip_prefix(ENTITIES_FOLDER) {
            Some(entity) => self.entity_label(entity).map(|label| format!("entity of {label}")),
            None => self.display_name(name).or_else(|| self.entity_label(name)).or_else(|| self.group_label(name)),
        }
    }

    /// Replaces each such name in a text. Commands in backticks stay as they must be typed, and so does a name that the text explains
    /// itself.
    #[must_use]
    pub fn label_text(&self, text: &str) -> String {
        let is_separator = |character: char| !(character.is_ascii_alphanumeric() || "-_.@:/".contains(character));
        let mut labelled = String::with_capacity(text.len());
        let mut is_command = false;
        for piece in text.split_inclusive(is_separator) {
            let name = piece.trim_end_matches(is_separator).trim_end_matches(['.', ':']);
            let label = self.readable_name(name).filter(|label| !is_command && !text.contains(label.as_str()));
            labelled.push_str(label.as_deref().unwrap_or(name));
            labelled.push_str(&piece[name.len()..]);
            is_command ^= piece.ends_with('`');
        }
        labelled
    }

    /// Names the caller in the message of a denial. Its code and fields do not change.
    ///
    /// The rest of the message is left alone, because it quotes the request: a caller could otherwise look up anyone's name.
    #[must_use]
    pub fn label_denial(&self, rejection: Rejection) -> Rejection {
        let principal = match rejection.reason() {
            Some(Reason::NoAccess { principal, .. }) => Some(principal),
            _ => rejection.denied_access().map(|access| access.principal),
        };
        let message = principal.and_then(|principal| {
            let label = self.display_name(&principal)?;
            Some(format!("{label}{}", rejection.to_string().strip_prefix(principal.as_str())?))
        });
        match message {
            Some(message) => rejection.unrecorded().clone().into_recorded(message),
            None => rejection,
        }
    }

    /// Who is behind a generated entity name. The name contains the id, so it is still understood after a rename.
    fn entity_label(&self, name: &str) -> Option<String> {
        let entities = &self.areas.entities;
        let digits = name.rsplit('/').next()?.strip_prefix(GENERATED_NAME_PREFIX)?;
        let entry = entities.find(false, name).or_else(|| Some(entities.entity(parse_id(digits)?)?.0))?;
        let logins = entities.principals_below(vec![entry.id]);
        let by_provider = logins.iter().find_map(|login| self.display_name(login.as_str()));
        by_provider.or_else(|| logins.first().map(ToString::to_string))
    }
}
