//! Vault policies that release 0.1.0 stored as native rules, and whose upgrade no operator has confirmed.
//!
//! Those rules cover the mounts and environments that existed when they were stored. At any other, a denial in the policy's text
//! would not apply.

use crate::rejection::Rejection;
use crate::state::State;

const ADVICE: &str = "Review them with `holdfast policy check-upgrade`, then run `holdfast policy confirm-upgrade --all`";

impl State {
    /// Checks that an environment may be created, and that mounts and namespaces may be changed.
    ///
    /// # Errors
    /// While such a policy exists.
    pub fn check_policies_confirmed(&self) -> Result<(), Rejection> {
        if self.translated_policies().next().is_none() {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "no environment can be created, and no mount or namespace changed, while Vault policies that release 0.1.0 stored are \
             unconfirmed, because their denials would not follow the change. {ADVICE}"
        )))
    }

    /// The warning for someone who may expect the denials of such a policy to cover a newer environment.
    #[must_use]
    pub fn unconfirmed_policies_warning(&self) -> Option<String> {
        self.translated_policies().next().map(|_| {
            format!("Vault policies that release 0.1.0 stored are unconfirmed, so their denials may not cover newer environments. {ADVICE}")
        })
    }
}
