//! Risks that a command finds before it changes anything, and the one way to accept them.
//!
//! A terminal asks. Anywhere else the command is refused, unless `--yes` or the risk's own option was given. A mistake that is never
//! intended is not a risk: refuse it with [`Failure::usage`].

use std::io;

use super::{mask::sanitize, to_stderr};
use crate::{exit::Failure, terminal};

/// What could go wrong if a command continues. A variant's `String` is its text: whole sentences, or a question.
pub(crate) enum Risk {
    /// Something is deleted, revoked or replaced.
    Loss(String),
    /// Clients or people lose service or access.
    Disruption(String),
    /// Holdfast relies on something that only the user can verify.
    Unverified(String),
    /// These values or fields are empty.
    EmptyValue(String),
    /// The risks that the server has found in an edit.
    Edit(Vec<String>),
}

impl Risk {
    fn text(&self) -> String {
        match self {
            Risk::Loss(text) | Risk::Disruption(text) | Risk::Unverified(text) => text.clone(),
            Risk::EmptyValue(what) => {
                format!("This would store an empty value in {what}, which may come from an unset variable.")
            }
            Risk::Edit(risks) => format!("This change is risky: {}.", sanitize(&risks.join("; "))),
        }
    }

    /// The option that accepts the risk. `--yes` does not replace another one, and a command that was given its own option does not
    /// call [`Consent::confirm`].
    fn option(&self) -> &'static str {
        match self {
            Risk::EmptyValue(_) => "--allow-empty",
            Risk::Loss(_) | Risk::Disruption(_) | Risk::Unverified(_) | Risk::Edit(_) => YES,
        }
    }
}

const YES: &str = "--yes";

/// How the user of a command can accept a risk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Consent {
    /// `--yes` was given.
    Given,
    Prompt,
    NoTerminal,
    /// Some CI runners give unattended jobs a terminal.
    Ci,
}

impl Consent {
    pub(crate) fn confirm(self, risk: &Risk) -> Result<(), Failure> {
        let text = risk.text();
        let option = risk.option();
        let why = match self {
            Consent::Given if option == YES => return Ok(()),
            Consent::Given => format!("{text} {YES} does not confirm this"),
            Consent::NoTerminal => format!("{text} This needs confirmation, but there is no terminal"),
            Consent::Ci => format!("{text} This needs confirmation, but CI is set"),
            Consent::Prompt if is_answer_yes(&text)? => return Ok(()),
            Consent::Prompt => "the answer was not yes".to_owned(),
        };
        Err(Failure::usage("nothing was done", why, format!("if this is intended, pass {option}")))
    }
}

fn is_answer_yes(text: &str) -> io::Result<bool> {
    to_stderr(&format!("{text} Type yes to continue:"));
    let answer = terminal::read_visible()?.unwrap_or_default();
    Ok(matches!(answer.to_lowercase().as_str(), "y" | "yes"))
}
