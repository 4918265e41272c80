//! What an alert says: a text for people, and typed facts for code.

use crate::ids::SecretPath;
use serde::{Deserialize, Serialize};

/// What code needs to know about an alert. Like the text, it is that of the first occurrence.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertFacts {
    /// The section of the manual that helps, such as `operate/alerts.md#a-disk-fills-up`.
    pub manual: Option<String>,
    /// The secrets that it reports, if a new leader must not report them again. At most `limits::ALERT_SECRETS_MAX` are stored.
    pub secrets: Vec<SecretPath>,
}

/// The content of an alert before it is raised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct AlertMessage {
    pub text: String,
    pub facts: AlertFacts,
}

/// `text` with a reference to a section of the manual.
#[must_use]
pub fn with_manual(text: &str, section: &str) -> AlertMessage {
    // While the facts cannot be stored, notifications find the section in this wording.
    let text = format!("{text} (manual: {section})");
    AlertMessage { text, facts: AlertFacts { manual: Some(section.to_owned()), secrets: Vec::new() } }
}

impl From<String> for AlertMessage {
    fn from(text: String) -> AlertMessage {
        AlertMessage { text, facts: AlertFacts::default() }
    }
}

impl From<&str> for AlertMessage {
    fn from(text: &str) -> AlertMessage {
        text.to_owned().into()
    }
}
