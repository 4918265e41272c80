//! What a record may quote of what somebody typed: so much of it at most, and nothing that looks like a token.
//!
//! People paste a token where its accessor belongs, and a file of keys where a path belongs. What is refused for it stands in the
//! journal for ever, so the text of it may not.

use crate::event::Event;
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::limits;
use crate::recovery::RecoveryEvent;
use crate::rejection::Rejection;
pub use crate::token_text::{holds_token, without_tokens};

impl Rejection {
    /// The refusal as it is told and recorded: none of its texts is long, and none holds a token.
    #[must_use]
    pub fn quotable(mut self) -> Rejection {
        for text in self.texts() {
            *text = limits::cut(without_tokens(std::mem::take(text)), limits::REFUSAL_TEXT_BYTES_MAX);
        }
        self
    }
}

impl Event {
    /// The event as it is recorded: nothing in it that somebody typed looks like a token.
    pub(crate) fn make_quotable(&mut self) {
        let clean = |text: &mut String| *text = without_tokens(std::mem::take(text));
        match self {
            Event::Refused { environment, subject, rejection, .. } => {
                [environment, subject].into_iter().chain(rejection.texts()).for_each(clean);
            }
            Event::Observed { subject, .. } | Event::AnsweredAgain { subject, .. } => clean(subject),
            Event::Guard(GuardEvent::AlertRaised { subject, text, .. }) => [subject, text].into_iter().for_each(clean),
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
