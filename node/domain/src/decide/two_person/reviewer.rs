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
        let creator = self.own_creator(subject).filter(|_| outcome == ReviewOutcome::Keep)?;
        Some(
            match state.tie(Purpose::AccessReview, Party::named(name), Party::named(creator)).filter(|tie| !tie.is_same_entity())
            {
                Some(tie) => format!("you may have created it, because {}", state.explain_tie(&tie, ". Ask another reviewer")),
                None => "you created it, so its access is yours too. Ask another reviewer".to_owned(),
            },
        )
    }

    /// Whether the subject created the caller's login, and nobody has confirmed that they are two people.
    pub(crate) fn was_invited_by(&self, subject: &ReviewSubject) -> bool {
        !self.state.possible_holders(Party::named(&self.token.principal)).is_disjoint(&subject.logins)
    }

    /// The creator of a machine, or of all tokens of a token holder, if that may be the caller. Others may have credentials for it
    /// too, but excluding them as well could leave nobody to review it.
    fn own_creator<'a>(&'a self, subject: &'a ReviewSubject) -> Option<&'a PrincipalName> {
        let state = self.state;
        let creators: Vec<&PrincipalName> = match (subject.kind, state.identity.login_source(&subject.name)) {
            (SubjectKind::Machine, Some(LoginSource::Machine(machine))) => vec![&machine.created_by],
            (SubjectKind::Token, _) => {
                state.standalone_tokens(&subject.name, self.context.stamp).map(|token| &state.origin(token).created_by).collect()
            }
            _ => Vec::new(),
        };
        creators.first().copied().filter(|_| creators.iter().all(|by| state.likeness(by, &self.token.principal).is_some()))
    }
}
