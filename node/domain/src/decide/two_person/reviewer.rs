//! Decides whether someone may review a subject's access.
//!
//! An invitation is no tie here, unlike for approvals: otherwise nobody could review the administrator who invited everyone. The
//! decision records it instead.

use super::control::Party;
use super::is_root;
use super::table::Purpose;
use crate::areas::reviews::{ReviewOutcome, ReviewSubject, SubjectKind};
use crate::decide::RequestContext;
use crate::identity::LoginSource;
use crate::ids::PrincipalName;

impl RequestContext<'_> {
    /// Why the caller cannot make this decision. `None` if they are a person who is independent of the subject.
    pub(crate) fn why_not_reviewer(&self, subject: &ReviewSubject, outcome: ReviewOutcome) -> Option<String> {
        let state = self.state;
        // Nobody can tell who uses the root token or runs a workload.
        let name = &self.token.principal;
        if is_root(name) || state.workload_named(name).is_some() || state.workload_of(self.token).is_some() {
            return Some("a review needs a person's own login: run `holdfast login`".to_owned());
        }
        let caller = Party::holding(self.token);
        if let Some(tie) = subject.logins.iter().find_map(|login| state.tie(Purpose::AccessReview, caller, Party::named(login))) {
            return Some(format!("nobody reviews their own access, and {}", state.explain_tie(&tie, ". Ask another reviewer")));
        }
        (outcome == ReviewOutcome::Keep && self.has_created(subject))
            .then(|| "you created it, so its access is yours too. Ask another reviewer".to_owned())
    }

    /// Whether the subject created the caller's login, and nobody has confirmed that they are two people.
    pub(crate) fn was_invited_by(&self, subject: &ReviewSubject) -> bool {
        !self.state.possible_holders(Party::named(&self.token.principal)).is_disjoint(&subject.logins)
    }

    /// Whether the caller created a machine, or all tokens of a token holder. Others may have credentials for it too, but excluding
    /// them as well could leave nobody to review it.
    fn has_created(&self, subject: &ReviewSubject) -> bool {
        let state = self.state;
        let is_caller = |creator: &PrincipalName| state.is_same_person(creator, &self.token.principal);
        match (subject.kind, state.identity.login_source(&subject.name)) {
            (SubjectKind::Machine, Some(LoginSource::Machine(machine))) => is_caller(&machine.created_by),
            (SubjectKind::Token, _) => {
                state.standalone_tokens(&subject.name, self.context.stamp).all(|token| is_caller(&state.origin(token).created_by))
            }
            _ => false,
        }
    }
}
