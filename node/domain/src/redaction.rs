//! Sanitizes user input before it is recorded: limits its length, and redacts anything that looks like a token.
//!
//! Users paste tokens in place of accessors, and key files in place of paths. The refusal stays in the journal permanently, so it
//! must not contain that input.
//!
//! A path or environment name that does not parse may be any secret, so none of it is quoted. The parsers' errors give only its
//! length, and code that records or echoes unparsed text passes it through this module.

use crate::event::Event;
use crate::folder::Folder;
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::ids::EnvironmentName;
use crate::limits;
use crate::recovery::RecoveryEvent;
use crate::rejection::Rejection;
pub use crate::token_text::{contains_token, mask_tokens};
use crate::vault_paths::folder_to_holdfast;

/// Replaces text that does not parse. No path or name begins like this.
pub const PLACEHOLDER: &str = "[redacted]";

/// The text, if it is empty, a path or a folder. A folder may be written as `app/*`.
#[must_use]
pub fn path_or_placeholder(text: &str) -> &str {
    let folder = text.strip_suffix('*').filter(|stem| stem.is_empty() || stem.ends_with('/'));
    if Folder::parse(folder.unwrap_or(text)).is_ok() { text } else { PLACEHOLDER }
}

/// Like [`path_or_placeholder`], for a Vault API path, which can contain any character.
#[must_use]
pub fn vault_path_or_placeholder(text: &str) -> &str {
    if Folder::parse(&folder_to_holdfast(text)).is_ok() { text } else { path_or_placeholder(text) }
}

/// The text, if it is empty or could be the name of an environment.
#[must_use]
pub fn environment_or_placeholder(text: &str) -> &str {
    if text.is_empty() || EnvironmentName::parse(text).is_ok() { text } else { PLACEHOLDER }
}

/// The text, if a path could begin with it. Otherwise it matches nothing, and neither does the placeholder.
///
/// # Errors
/// If it is longer than any path.
pub fn prefix_or_placeholder(text: &str) -> Result<String, Rejection> {
    if text.len() > limits::PATH_BYTES_MAX {
        return Err(Rejection::invalid(format!("a prefix is at most {} bytes", limits::PATH_BYTES_MAX)));
    }
    // `app/.` is not a path, but `app/.env` begins with it.
    let prefix = if Folder::parse(&format!("{text}x")).is_ok() { text } else { path_or_placeholder(text) };
    Ok(prefix.to_owned())
}

impl Rejection {
    /// Redacts tokens and truncates all texts, so that the refusal can be returned and recorded.
    #[must_use]
    pub fn sanitize(mut self) -> Rejection {
        for text in self.texts() {
            *text = limits::truncate(mask_tokens(std::mem::take(text)), limits::REFUSAL_TEXT_BYTES_MAX);
        }
        self
    }
}

impl Event {
    /// Redacts anything that looks like a token in the event's user-supplied texts.
    pub(crate) fn redact_tokens(&mut self) {
        let clean = |text: &mut String| *text = mask_tokens(std::mem::take(text));
        match self {
            Event::Refused { environment, subject, rejection, .. } => {
                [environment, subject].into_iter().chain(rejection.texts()).for_each(clean);
            }
            Event::Observed { subject, .. } | Event::AnsweredAgain { subject, .. } => clean(subject),
            Event::Guard(
                GuardEvent::AlertRaised { subject, text, .. } | GuardEvent::AlertRaisedWithFacts { subject, text, .. },
            ) => [subject, text].into_iter().for_each(clean),
            Event::Identity(IdentityEvent::Wrapped { wrapped } | IdentityEvent::SecretWrapped { wrapped, .. }) => {
                clean(&mut wrapped.about);
            }
            Event::Recovery(RecoveryEvent::DrillReported(drill)) => clean(&mut drill.from),
            Event::Rotation(event) => event.texts().into_iter().for_each(clean),
            Event::Area(event) => event.recorded_mut().texts().into_iter().for_each(clean),
            _ => {}
        }
    }
}
