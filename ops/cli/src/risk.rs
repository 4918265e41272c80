//! Has the user of a command accept a [`Risk`].

use std::io::{self, IsTerminal};

pub(crate) use crate::output::consent::{Consent, Risk};
use crate::{
    exit::Failure,
    settings::{Session, is_ci},
};

/// Succeeds if the user accepts the risk, or the command is the dry run of an edit.
pub(crate) fn confirm(session: &Session, risk: &Risk) -> Result<(), Failure> {
    if session.out.is_dry_run() { Ok(()) } else { Consent::of(session).confirm(risk) }
}

impl Consent {
    pub(crate) fn of(session: &Session) -> Consent {
        if session.yes {
            Consent::Given
        } else if !io::stdin().is_terminal() {
            Consent::NoTerminal
        } else if is_ci() {
            Consent::Ci
        } else {
            Consent::Prompt
        }
    }
}
